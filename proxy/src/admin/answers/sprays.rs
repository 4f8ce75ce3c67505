//! Gathers the sprayed passwords, and the successful logins with them, from all members.

use std::cmp::Reverse;
use std::time::Duration;

use bindproxy_core::store::NameKey;
use bindproxy_core::store::sprays::{Hit, Spray};
use bindproxy_help_desk::api::{SprayHit, SprayReport, SprayedPassword};

use super::query::{self, LIST_BYTES, Query};
use super::{Answers, Api};
use crate::config::Source;
use crate::worker::Shared;

/// The maximum number of passwords that are listed for one member.
const MAX_PASSWORDS: usize = 100;

impl Api {
    pub(super) async fn sprays_of_all(&self) -> SprayReport {
        let own = view(&self.shared);
        if own.mode.is_none() {
            return SprayReport { answered: vec![self.node_name.clone()], ..own };
        }
        let mut all = SprayReport { mode: own.mode, ..SprayReport::default() };
        let Answers { views, missing } = self.ask_all(&Query::Sprays, own).await;
        let settings = self.settings.load();
        let named = |application, address: &str| match settings.applications.name(application) {
            Some(name) => Some(name.to_owned()),
            None => Source::of_address(&settings.config.sources, address).map(|it| it.name.clone()),
        };
        for (node, view) in views {
            all.passwords.extend(view.passwords.into_iter().map(|password| SprayedPassword {
                node: node.clone(),
                source_name: named(password.application_id, &password.source),
                is_application: settings.applications.name(password.application_id).is_some(),
                application_id: None,
                ..password
            }));
            let hits = view.hits.into_iter();
            all.hits.extend(hits.map(|hit| SprayHit {
                node: node.clone(),
                source_name: named(hit.application_id, &hit.source),
                is_application: settings.applications.name(hit.application_id).is_some(),
                application_id: None,
                ..hit
            }));
            all.sprayed = all.sprayed.max(view.sprayed);
            all.truncated |= view.truncated;
            all.answered.push(node);
        }
        sorted(SprayReport { missing, ..all })
    }

    /// Returns how long ago any member last refused a sprayed password for one of these names.
    ///
    /// After the help desk has flushed Alice's name, her next password is forwarded even if it is sprayed. An earlier
    /// rejection no longer predicts the outcome of her next login, so such a name is left out.
    pub(super) async fn spray_refusal(&self, keys: &[NameKey]) -> Option<Duration> {
        let gate = &self.shared.gate;
        if !gate.sprays().is_on() {
            return None;
        }
        let not_just_flushed = keys.iter().filter(|key| !gate.cache().has_unused_flush(key, gate.time().now()));
        let names: Vec<u32> = not_just_flushed.map(NameKey::short).collect();
        let own = refused_seconds_ago(&self.shared, &names);
        let Answers { views, missing: _ } = self.ask_all(&Query::SprayRefusal { names }, own).await;
        views.into_iter().filter_map(|(_, seconds)| seconds).min().map(Duration::from_secs)
    }
}

pub(super) fn refused_seconds_ago(shared: &Shared, names: &[u32]) -> Option<u64> {
    let now = shared.clock.now();
    let ago = shared.gate.sprays().with(|tables| names.iter().filter_map(|name| tables.refused_ago(*name, now)).min());
    ago.flatten().map(|ago| ago.as_secs())
}

/// Returns this member's part of the report.
pub(super) fn view(shared: &Shared) -> SprayReport {
    let now = shared.clock.now();
    let copied = shared.gate.sprays().with(|tables| {
        (tables.mode(), tables.sprayed(now).collect::<Vec<_>>(), tables.hits().cloned().collect::<Vec<_>>())
    });
    let Some((mode, sprayed, hits)) = copied else { return SprayReport::default() };
    let password = |&Spray { number, names, refused, source, first, last }| SprayedPassword {
        number,
        names,
        refused,
        source: source.to_string(),
        application_id: source.application(),
        first_seen_seconds_ago: now.since(first).as_secs(),
        last_seen_seconds_ago: now.since(last).as_secs(),
        ..SprayedPassword::default()
    };
    let hit = |hit: &Hit| SprayHit {
        name: String::from_utf8_lossy(&hit.name).into_owned(),
        password: hit.password,
        binds: hit.count,
        source: hit.source.to_string(),
        application_id: hit.source.application(),
        listener: hit.listener.to_string(),
        last_seen_seconds_ago: now.since(hit.last).as_secs(),
        ..SprayHit::default()
    };
    let mut view = sorted(SprayReport {
        mode: Some(mode),
        sprayed: sprayed.len() as u64,
        passwords: sprayed.iter().map(password).collect(),
        hits: hits.iter().map(hit).collect(),
        truncated: sprayed.len() > MAX_PASSWORDS,
        ..SprayReport::default()
    });
    view.passwords.truncate(MAX_PASSWORDS);
    view
}

/// Encodes this member's report for another member. The oldest logins with a sprayed password are omitted if not all of
/// them fit.
pub(super) fn reply(mut view: SprayReport) -> Vec<u8> {
    loop {
        let reply = query::encoded(&view);
        if reply.len() <= LIST_BYTES || view.hits.is_empty() {
            return reply;
        }
        view.hits.truncate(view.hits.len() * 3 / 4);
        view.truncated = true;
    }
}

fn sorted(mut report: SprayReport) -> SprayReport {
    report.passwords.sort_by_key(|password| (Reverse(password.names), password.number));
    report.hits.sort_by(|a, b| (a.last_seen_seconds_ago, &a.name).cmp(&(b.last_seen_seconds_ago, &b.name)));
    report
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spraying_report_with_the_longest_names_is_truncated_to_fit_into_a_reply_and_says_so() {
        let hits = vec![SprayHit { name: "\u{1}".repeat(512), ..SprayHit::default() }; 1024];
        let reply = reply(SprayReport { hits, ..SprayReport::default() });
        let read: SprayReport = query::decoded(&reply).unwrap();
        assert!(reply.len() <= LIST_BYTES && read.truncated && !read.hits.is_empty());
    }
}
