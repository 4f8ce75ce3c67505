//! Answers `offenders`, for the whole cluster.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use bindproxy_core::stats;
use bindproxy_core::store::ShortHash;
use bindproxy_help_desk::api::{Offender, Offenders};

use super::merge_offenders::{self, MAX_PAIRS, TYPING_ERRORS, View};
use super::query::{Query, Wanted};
use super::{Answers, Api, blocked};
use crate::gate::Age;
use crate::worker::Shared;

/// The devices of this many names fit into one reply, if each device uses only a few addresses.
const NAMES_PER_QUERY: usize = 100;

impl Api {
    /// Lists the first `limit` devices, optionally only those whose last attempt was at most `within_seconds` ago.
    pub(super) async fn offenders_of_all(&self, limit: usize, within_seconds: Option<u64>) -> Offenders {
        let query = Query::Offenders { limit: MAX_PAIRS, wanted: None, within_seconds };
        let Answers { mut views, missing } = self.ask_all(&query, view(&self.shared, MAX_PAIRS, within_seconds)).await;
        let mut list = self.merge_devices(&mut views, missing);
        // By default, a lost table of devices matters for only a day, because a phone that keeps trying is in the list
        // again by then.
        let period = within_seconds.map_or(stats::ACTIVE_FOR, Duration::from_secs);
        let gap = latest_gap(&views).filter(|gap| gap.duration() < period);
        list.counted_since = gap.map(|gap| gap.date(self.shared.clock.since_1970()).rfc3339());
        let are_counts_partial = views.len() > 1 && (list.truncated || within_seconds.is_some());
        list.offenders.retain(|device| within_seconds.is_none_or(|within| device.last_seen_seconds_ago <= within));
        list.truncated |= list.offenders.len() > limit;
        list.lacks_only_typing_errors &=
            list.offenders.iter().skip(limit).all(|it| it.certain_failures() <= TYPING_ERRORS);
        list.offenders.truncate(limit);
        // Skip the second query if a member did not answer, or the request would wait for that member twice.
        if are_counts_partial && list.missing.is_empty() {
            self.complete_counts(&mut list.offenders).await;
        }
        list
    }

    pub(super) fn merge_devices(&self, views: &mut [(String, View)], missing: Vec<String>) -> Offenders {
        let key_of = |name: &[u8]| self.shared.gate.cache().hasher().name_key(name);
        merge_offenders::drop_outdated(views);
        merge_offenders::merged(views, missing, key_of, &self.settings.load().applications)
    }

    /// Asks all members for their counts of these devices. Each has sent only its busiest ones, so among 10,000 phones,
    /// Alice's may be in one member's list only, and her row would lack the tries at the others.
    async fn complete_counts(&self, devices: &mut [Offender]) {
        let names = devices.iter().filter_map(|device| device.short_hash.parse().ok()).map(|ShortHash(short)| short);
        let names = Vec::from_iter(names.collect::<BTreeSet<_>>());
        let mut answers = Vec::new();
        // Send the queries sequentially, because binds that wait for another member's permission use the same
        // connection as these replies.
        for names in names.chunks(NAMES_PER_QUERY) {
            let wanted = Wanted { names: names.to_vec(), ..Wanted::default() };
            if !answers.push_mut(self.look_up(wanted).await).have_all_answered {
                break;
            }
        }
        let mut found = HashMap::<&str, Vec<&Offender>>::new();
        for device in answers.iter().flat_map(|answer| &answer.devices) {
            found.entry(&device.short_hash).or_default().push(device);
        }
        for device in &mut *devices {
            for &other in found.get(device.short_hash.as_str()).into_iter().flatten() {
                if other.source_key() == device.source_key() && other.certain_failures() >= device.certain_failures() {
                    device.clone_from(other);
                }
            }
        }
        merge_offenders::rank(devices);
    }
}

/// Returns the last time at which a member's table of devices was lost. After a restart, that is the start of the
/// earliest remaining table.
fn latest_gap(views: &[(String, View)]) -> Option<Age> {
    let views = || views.iter().map(|(_, view)| view);
    let began = views().filter_map(|view| view.began).max().filter(|_| views().any(|view| view.has_restarted));
    views().filter_map(|view| view.gap).chain(began).min()
}

/// Returns this member's part of the answer.
pub(super) fn view(shared: &Shared, limit: usize, within_seconds: Option<u64>) -> View {
    let now = shared.gate.time().now();
    let is_recent = |last| within_seconds.is_none_or(|within| now.since(last).as_secs() <= within);
    let mut ranking = shared.gate.devices(|pair: &stats::Offender| is_recent(pair.last_seen), limit.min(MAX_PAIRS));
    let has_forgotten = ranking.forgotten_until.is_some_and(is_recent);
    ranking.truncated |= has_forgotten;
    shared.gate.drop_accepted_passwords(&mut ranking);
    let mut view = View::of(&ranking, now);
    if has_forgotten {
        view.most_left_out = None;
    }
    let extent = shared.gate.extent();
    view.gap = extent.gap;
    view.began = Some(extent.began);
    view.has_restarted = shared.gate.has_restored_counts();
    view.blocked = blocked::list(&shared.gate, |bind| bind.blocked > 0);
    view
}
