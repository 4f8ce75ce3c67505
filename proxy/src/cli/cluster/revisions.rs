//! Distinguishes a configuration change that an invitation brings from one that was made only on this host. Does no
//! I/O.
//!
//! Each host records the sections and files that it has last sent or received. Sending a changed one increments its
//! revision number.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use crate::cli::output::NewFile;
use crate::config::Config;

pub(super) const REVISIONS_FILE: &str = "bindproxy-revisions.json";
/// This option is compared separately, because each invitation contains the address of its own host.
const OWN_ADDRESS: &str = "/cluster/address";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Section(String),
    File(String),
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Section(name) => write!(f, "section {name}"),
            Self::File(name) => write!(f, "file {name}"),
        }
    }
}

/// The hash of each existing part (a configuration section or a file).
pub(super) type Hashes = BTreeMap<Part, String>;

/// `files` are those that the configuration refers to.
pub(super) fn hashes(config: &Config, files: &[NewFile]) -> Hashes {
    let mut fields = serde_json::to_value(config).unwrap_or_default();
    fields.pointer_mut(OWN_ADDRESS).map(serde_json::Value::take);
    let sections = fields.as_object().into_iter().flatten();
    let sections = sections.map(|(name, value)| (Part::Section(name.clone()), hash(value.to_string().as_bytes())));
    sections.chain(files.iter().map(|file| (Part::File(file.name.clone()), hash(&file.contents)))).collect()
}

pub(super) fn hash(contents: &[u8]) -> String {
    blake3::hash(contents).to_hex().to_string()
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Revisions {
    /// A random ID of this record, which its copies on other hosts keep. The revision numbers of two records are
    /// comparable only if one was derived from the other.
    origin: u32,
    parts: BTreeMap<String, Revision>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Revision {
    number: u64,
    /// The hash of the configuration section or file. `None` after it was deleted.
    hash: Option<String>,
}

/// What `join --update` does with a configuration section or file that differs between the two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Difference {
    /// Only the inviting host has changed the section or file.
    Incoming,
    /// Only this host has changed the section or file.
    Local,
    Both,
    /// The inviting host has missed a change, for example because it was restored from a backup.
    Outdated,
    /// The hosts have no common revision record, so it is unknown which of them made the change.
    Unknown,
    /// The change comes from the inviting host, but may be meant only for that host.
    OwnAddress,
}

impl Revisions {
    /// Returns the revision record after the sections and files with these hashes were sent in an invitation.
    pub(super) fn after_sending(record: Option<Self>, hashes: &Hashes) -> Self {
        let Self { origin, mut parts } =
            record.unwrap_or(Self { origin: rand::rng().random(), parts: BTreeMap::new() });
        let hashes: BTreeMap<String, &String> = hashes.iter().map(|(part, hash)| (part.to_string(), hash)).collect();
        for name in hashes.keys() {
            parts.entry(name.clone()).or_default();
        }
        for (name, revision) in &mut parts {
            let hash = hashes.get(name).map(|hash| (*hash).clone());
            if revision.hash != hash {
                *revision = Revision { number: revision.number.saturating_add(1), hash };
            }
        }
        Self { origin, parts }
    }

    fn of(&self, part: &Part) -> Revision {
        self.parts.get(&part.to_string()).cloned().unwrap_or_default()
    }
}

/// The hashes of one host's configuration sections and files, and its revision record.
pub(super) type Side<'a> = (&'a Hashes, Option<&'a Revisions>);

/// Returns the configuration sections and files that differ between the two hosts.
pub(super) fn compare((own, own_record): Side<'_>, (sent, sent_record): Side<'_>) -> Vec<(Part, Difference)> {
    let records = own_record.zip(sent_record).filter(|(own, sent)| own.origin == sent.origin);
    let difference = |part: &Part| {
        let is_absent = !own.contains_key(part);
        let Some((before, incoming)) = records.map(|(own, sent)| (own.of(part), sent.of(part))) else {
            return if is_absent { Difference::Incoming } else { Difference::Unknown };
        };
        match (own.get(part) != before.hash.as_ref(), incoming.number > before.number) {
            _ if is_absent && matches!(part, Part::File(_)) => Difference::Incoming,
            (false, true) => Difference::Incoming,
            (true, _) if incoming == before => Difference::Local,
            (true, true) => Difference::Both,
            (_, false) => Difference::Outdated,
        }
    };
    let parts: BTreeSet<&Part> = own.keys().chain(sent.keys()).collect();
    parts.into_iter().filter(|part| own.get(part) != sent.get(part)).map(|it| (it.clone(), difference(it))).collect()
}

#[cfg(test)]
mod tests {
    use super::Difference::{Both, Incoming, Local, Outdated, Unknown};
    use super::*;

    /// An empty value stands for a host without the section.
    fn with(value: &str) -> Hashes {
        (!value.is_empty()).then(|| (Part::Section("softLockout".to_owned()), value.to_owned())).into_iter().collect()
    }

    fn between(own: (&str, Option<&Revisions>), sent: (&str, &Revisions)) -> Option<Difference> {
        let record = Revisions::after_sending(Some(sent.1.clone()), &with(sent.0));
        compare((&with(own.0), own.1), (&with(sent.0), Some(&record))).first().map(|(_, difference)| *difference)
    }

    #[test]
    fn a_joining_host_takes_a_change_from_an_invitation_only_if_the_inviting_host_alone_made_it() {
        let common = Revisions::after_sending(None, &with("a"));
        for (own, sent, expected) in [
            ("a", "a", None),
            ("b", "b", None),
            ("a", "b", Some(Incoming)),
            ("a", "", Some(Incoming)),
            ("b", "a", Some(Local)),
            ("", "a", Some(Local)),
            ("b", "c", Some(Both)),
            ("", "c", Some(Both)),
        ] {
            assert_eq!(between((own, Some(&common)), (sent, &common)), expected, "{own} {sent}");
        }
    }

    #[test]
    fn a_cluster_invitation_from_a_host_that_missed_a_change_does_not_overwrite_that_change() {
        let backup = Revisions::after_sending(None, &with("a"));
        let current = Revisions::after_sending(Some(backup.clone()), &with("b"));
        for sent in ["a", "c"] {
            assert_eq!(between(("b", Some(&current)), (sent, &backup)), Some(Outdated));
        }
        assert_eq!(between(("a", Some(&backup)), ("b", &current)), Some(Incoming));
    }

    #[test]
    fn a_cluster_invitation_only_adds_missing_values_if_the_hosts_share_no_revision_history() {
        let record = Revisions::after_sending(None, &with("a"));
        let unrelated = Revisions { origin: record.origin.wrapping_add(1), ..record.clone() };
        for own in [None, Some(&unrelated)] {
            assert_eq!(between(("a", own), ("b", &record)), Some(Unknown));
            assert_eq!(between(("", own), ("b", &record)), Some(Incoming));
        }
    }
}
