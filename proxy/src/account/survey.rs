//! Finds out what kind of directory a server is, and how it locks accounts.

use super::directory::{Directory, Domain};
use super::expiry::{self, ExpiryPolicy};
use super::kind::Kind;
use super::lockout::Lockout;
use super::state::Unreadable;
use super::time::DirectoryTime;
use super::{active_directory, directory_server_389, openldap, read};
use crate::codec::dn::Dn;
use crate::codec::search::{Entry, Filter, Scope, Search, names};

/// The attributes of the rootDSE that [`begin`] needs.
pub const ROOT: &[&str] = &[
    "objectClass",
    "vendorName",
    "supportedCapabilities",
    "namingContexts",
    "defaultNamingContext",
    "configurationNamingContext",
    "currentTime",
];

/// LDAP_CAP_ACTIVE_DIRECTORY_OID ([MS-ADTS] 3.1.1.3.4.3.1).
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";

/// SAM_NORMAL_USER_ACCOUNT ([MS-SAMR] 2.2.1.9).
const NORMAL_USER: &str = "805306368";

/// The most policies that are read.
const MOST_POLICIES: u32 = 100;

/// The administrator's part of the answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configured {
    /// Empty: those of the directory.
    pub base_dns: Vec<String>,
    pub lockout: Option<Lockout>,
}

/// A question to the directory about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    Policy,
    /// The ages at which passwords expire.
    Expiry,
    /// The short name of the domain.
    Domain,
    /// The entry of any account, to find out whether accounts can be read.
    Sample,
    Time,
}

/// Recognises the directory by its rootDSE. Returns `None` if it is none whose accounts can be read.
#[must_use]
pub fn begin(root: &Entry, configured: &Configured, asked_at: DirectoryTime) -> Option<Directory> {
    let kind = if root.has_value("supportedCapabilities", ACTIVE_DIRECTORY) {
        Kind::ActiveDirectory
    } else if root.has_value("vendorName", "389 Project") {
        Kind::DirectoryServer389
    } else if root.has_value("objectClass", "OpenLDAProotDSE") {
        Kind::OpenLdap
    } else {
        return None;
    };
    let default = root.text("defaultNamingContext").map(str::to_owned);
    let domain = Domain { dns: default.as_deref().map(dns_name).unwrap_or_default(), netbios: String::new() };
    let mut directory = Directory {
        kind,
        base_dns: match (configured.base_dns.is_empty(), default) {
            (false, _) => configured.base_dns.clone(),
            (true, Some(default)) => vec![default],
            (true, None) => naming_contexts(root).collect(),
        },
        domain,
        lockout: configured.lockout,
        expiry: Vec::new(),
        readable: Err(if has_no_base(root, configured) { Unreadable::NoBase } else { Unreadable::NoEntry }),
        tracks_passwords: kind != Kind::DirectoryServer389,
        clock_ahead: 0,
    };
    set_clock(&mut directory, root.text("currentTime"), asked_at);
    Some(directory)
}

/// Returns true if there are configured bases, and none is within a naming context of the directory.
fn has_no_base(root: &Entry, configured: &Configured) -> bool {
    let contexts: Option<Vec<Dn>> = root.values("namingContexts").iter().map(Dn::parse).collect();
    let Some(contexts) = contexts.filter(|contexts| !contexts.is_empty()) else { return false };
    let is_outside = |base: Dn| !contexts.iter().any(|context| base.is_within(context));
    !configured.base_dns.is_empty() && configured.base_dns.iter().all(|base| Dn::parse(base).is_some_and(is_outside))
}

/// Returns the further searches for this kind of directory.
#[must_use]
pub fn questions(directory: &Directory, root: &Entry) -> Vec<(Question, Search)> {
    let below = |filter: Filter, attributes: &'static [&str], size_limit| {
        directory.base_dns.iter().map(move |base| Search {
            base: base.clone(),
            scope: Scope::Subtree,
            filter: filter.clone(),
            attributes: names(attributes),
            size_limit,
        })
    };
    let account = match directory.kind {
        Kind::OpenLdap => Filter::present("pwdChangedTime"),
        Kind::DirectoryServer389 | Kind::FreeIpa => Filter::equals("objectClass", "person"),
        Kind::ActiveDirectory => Filter::equals("sAMAccountType", NORMAL_USER),
    };
    let samples = below(account, read::attributes(directory.kind), 1);
    let mut questions: Vec<_> = samples.map(|search| (Question::Sample, search)).collect();
    match directory.kind {
        Kind::OpenLdap => {
            let policies = below(Filter::equals("objectClass", "pwdPolicy"), openldap::POLICY, MOST_POLICIES);
            questions.extend(policies.map(|search| (Question::Policy, search)));
            // Policies often stand beside the accounts, outside of the configured bases.
            questions.extend(naming_contexts(root).map(|base| {
                let (filter, attributes) = (expiry::filter(), names(expiry::ATTRIBUTES));
                (
                    Question::Expiry,
                    Search { base, scope: Scope::Subtree, filter, attributes, size_limit: MOST_POLICIES },
                )
            }));
            let time = Search::of_entry("cn=Current,cn=Time,cn=Monitor", &["monitorTimestamp"]);
            questions.push((Question::Time, time));
        }
        Kind::DirectoryServer389 | Kind::FreeIpa => {
            let changed = below(Filter::present("pwdUpdateTime"), read::attributes(directory.kind), 1);
            questions.extend(changed.map(|search| (Question::Sample, search)));
            questions.push((Question::Policy, Search::of_entry("cn=config", directory_server_389::POLICY)));
            questions.push((Question::Time, Search::of_entry("cn=monitor", &["currentTime"])));
        }
        Kind::ActiveDirectory => {
            let domain = root.text("defaultNamingContext").unwrap_or_default();
            questions.push((Question::Policy, Search::of_entry(domain, active_directory::POLICY)));
            questions.push((
                Question::Domain,
                Search {
                    base: format!("CN=Partitions,{}", root.text("configurationNamingContext").unwrap_or_default()),
                    scope: Scope::Subtree,
                    filter: Filter::equals("nCName", domain),
                    attributes: names(&["nETBIOSName"]),
                    size_limit: 1,
                },
            ));
        }
    }
    // The administrator knows better.
    questions.retain(|(question, _)| *question != Question::Policy || directory.lockout.is_none());
    questions
}

/// Adds the answer to a question. An answer without entries changes nothing.
pub fn learn(directory: &mut Directory, question: Question, entries: &[Entry], asked_at: DirectoryTime) {
    let Some(first) = entries.first() else { return };
    match question {
        Question::Policy => {
            let read = match directory.kind {
                Kind::OpenLdap => openldap::lockout(entries),
                Kind::DirectoryServer389 | Kind::FreeIpa => directory_server_389::lockout(first),
                Kind::ActiveDirectory => active_directory::lockout(first),
            };
            directory.lockout = match (directory.lockout, read) {
                (Some(known), Some(read)) => Some(known.strictest(read)),
                (known, read) => known.or(read),
            };
        }
        Question::Expiry => directory.expiry.extend(entries.iter().map(ExpiryPolicy::of)),
        Question::Domain => directory.domain.netbios = first.text("nETBIOSName").unwrap_or_default().to_owned(),
        Question::Sample => {
            directory.tracks_passwords |= first.text("pwdUpdateTime").is_some();
            if directory.readable.is_err() {
                directory.readable = read::state(first, directory, asked_at).map(|_| ());
            }
        }
        Question::Time => {
            let time = first.text("monitorTimestamp").or_else(|| first.text("currentTime"));
            set_clock(directory, time, asked_at);
        }
    }
}

/// The directory cuts its time down to whole seconds, so failures count up to a second longer.
fn set_clock(directory: &mut Directory, told: Option<&str>, asked_at: DirectoryTime) {
    if let Some(told) = told.and_then(DirectoryTime::from_generalized) {
        directory.clock_ahead = told.0.saturating_sub(asked_at.0);
    }
}

fn naming_contexts(root: &Entry) -> impl Iterator<Item = String> {
    root.values("namingContexts").iter().map(|value| String::from_utf8_lossy(value).into_owned())
}

/// Returns `corp.example` for `DC=corp,DC=example`.
fn dns_name(dn: &str) -> String {
    let labels = dn.split(',').filter_map(|part| part.split_once('=')).map(|(_, label)| label);
    labels.collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::account::lockout::LockoutPolicy;

    fn entry(attributes: &[(&str, &str)]) -> Entry {
        let attributes = attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]));
        Entry { dn: String::new(), attributes: attributes.collect() }
    }

    const ASKED: DirectoryTime = DirectoryTime(1_797_534_000_500_000);

    /// Runs the survey with one answer for each question.
    fn survey(root: &[(&str, &str)], configured: &Configured, answers: &[(Question, &[(&str, &str)])]) -> Directory {
        let root = entry(root);
        let mut directory = begin(&root, configured, ASKED).unwrap();
        for (question, _) in questions(&directory, &root) {
            if let Some((_, answer)) = answers.iter().find(|(answered, _)| *answered == question) {
                learn(&mut directory, question, &[entry(answer)], ASKED);
            }
        }
        directory
    }

    #[test]
    fn every_directory_is_recognised() {
        let policy = |max_failures, window: u64, lockout: Option<u64>| {
            let (window, lockout) = (Some(Duration::from_secs(window)), lockout.map(Duration::from_secs));
            Some(Lockout::After(LockoutPolicy { max_failures, window, lockout }))
        };
        let active_directory = survey(
            &[
                ("supportedCapabilities", "1.2.840.113556.1.4.800"),
                ("defaultNamingContext", "DC=corp,DC=example"),
                ("configurationNamingContext", "CN=Configuration,DC=corp,DC=example"),
                ("currentTime", "20261217190005.0Z"),
            ],
            &Configured::default(),
            &[
                (Question::Domain, &[("nETBIOSName", "CORP")]),
                (
                    Question::Policy,
                    &[
                        ("lockoutThreshold", "5"),
                        ("lockOutObservationWindow", "-18000000000"),
                        ("lockoutDuration", "-9223372036854775808"),
                    ],
                ),
            ],
        );
        let expected = Directory {
            kind: Kind::ActiveDirectory,
            base_dns: vec!["DC=corp,DC=example".to_owned()],
            domain: Domain { dns: "corp.example".to_owned(), netbios: "CORP".to_owned() },
            lockout: policy(5, 1800, None),
            expiry: Vec::new(),
            readable: Err(Unreadable::NoEntry),
            tracks_passwords: true,
            clock_ahead: 4_500_000,
        };
        assert_eq!(active_directory, expected);

        let of_389 = survey(
            &[("vendorName", "389 Project"), ("defaultNamingContext", "dc=corp")],
            &Configured::default(),
            &[(
                Question::Policy,
                &[
                    ("passwordLockout", "on"),
                    ("passwordMaxFailure", "3"),
                    ("passwordResetFailureCount", "600"),
                    ("passwordLockoutDuration", "3600"),
                    ("passwordUnlock", "on"),
                ],
            )],
        );
        assert_eq!((of_389.kind, of_389.lockout), (Kind::DirectoryServer389, policy(3, 600, Some(3600))));
        assert!(!of_389.tracks_passwords, "no entry shows a change");

        let openldap = [("objectClass", "OpenLDAProotDSE"), ("namingContexts", "dc=corp")];
        let written: &[(&str, &str)] =
            &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "4"), ("pwdFailureCountInterval", "60")];
        let read = survey(&openldap, &Configured::default(), &[(Question::Policy, written)]);
        assert_eq!((read.kind, read.lockout), (Kind::OpenLdap, policy(4, 60, None)));
        assert_eq!((read.base_dns, read.readable), (vec!["dc=corp".to_owned()], Err(Unreadable::NoEntry)));

        let configured = Configured { base_dns: vec!["ou=people".to_owned()], lockout: Some(Lockout::Never) };
        let sample: &[(&str, &str)] = &[("entryUUID", "a"), ("pwdChangedTime", "20261217190005Z")];
        let read = survey(&openldap, &configured, &[(Question::Policy, written), (Question::Sample, sample)]);
        assert_eq!((read.base_dns, read.lockout), (configured.base_dns, configured.lockout));
        assert_eq!(read.readable, Ok(()));

        assert_eq!(begin(&entry(&[("vendorName", "somebody")]), &Configured::default(), ASKED), None);
    }
}
