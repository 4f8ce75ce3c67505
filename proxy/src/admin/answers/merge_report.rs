//! Adds up the members' counts of the last days.

use std::collections::BTreeMap;

use bindproxy_core::account::LockoutPolicy;
use bindproxy_core::stats::days::{Counts, Day};
use bindproxy_core::stats::events::{Event, RecordedEvent};
use bindproxy_help_desk::api::{DayReport, ShadowLockouts};
use bindproxy_help_desk::words::rfc3339;
use serde::{Deserialize, Serialize};

use super::packed_events::{PackedEvents, prefix};
use super::query::Hex;
use crate::gate::{Date, Extent, Gate};

type EventCounts = BTreeMap<(Day, Event), u64>;

/// One member's counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    /// The time at which counting began.
    since: Date,
    days: Vec<(Day, Counts)>,
    /// The latest events, such as prevented lockouts, each with the hash of its name and its time in seconds
    /// since 1970. Empty in a reply, but members of 0.10.0 require the field.
    #[serde(default)]
    events: Vec<(Event, Hex, u64)>,
    /// A compact encoding of `events`, which replaces that field in a reply.
    packed_events: PackedEvents,
    /// The counts of all events, whether or not they are listed.
    event_counts: Vec<(Day, Event, u64)>,
    may_have_missed_lockouts: bool,
    /// `None` without a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) extent: Option<Extent>,
}

impl View {
    pub(super) fn of(gate: &Gate, first: Day) -> Self {
        let (counts, latest) = gate.events(first);
        Self {
            since: gate.counted_since(),
            days: gate.days(first),
            extent: gate.cluster().map(|_| gate.extent_of_counts()),
            events: latest.into_iter().map(|RecordedEvent { event, name, at }| (event, Hex(name.0), at)).collect(),
            packed_events: PackedEvents::default(),
            event_counts: counts,
            may_have_missed_lockouts: gate.may_have_missed_lockouts(first),
        }
    }

    pub(super) fn packed(self) -> Self {
        Self { packed_events: PackedEvents::of(&self.events), events: Vec::new(), ..self }
    }
}

/// The counts of all members.
#[derive(Debug, Default)]
pub(super) struct Sums {
    /// The time since which every member has counted.
    pub(super) since: Date,
    pub(super) total: Counts,
    pub(super) by_day: Vec<(Day, Counts)>,
    /// The number of events, such as prevented lockouts, on each day. An event that several members recorded counts
    /// once.
    events: EventCounts,
    /// True if there may have been more events, such as prevented lockouts, than were counted.
    pub(super) at_least: bool,
}

impl Sums {
    /// Adds up the members' counts, and counts an event that several members have recorded only once.
    pub(super) fn of(views: impl IntoIterator<Item = View>, policy: Option<&LockoutPolicy>) -> Self {
        let (mut sums, mut days, mut listed) = (Self::default(), BTreeMap::<Day, Counts>::new(), Vec::new());
        let (mut totals, mut is_cluster) = (EventCounts::new(), false);
        for View { since, days: counted, events, packed_events, event_counts, may_have_missed_lockouts, extent } in
            views
        {
            sums.since = sums.since.max(since);
            for (day, counts) in counted {
                days.entry(day).or_default().add(counts);
                sums.total.add(counts);
            }
            sums.at_least |= may_have_missed_lockouts;
            is_cluster |= extent.is_some();
            for (day, event, count) in event_counts {
                let total = totals.entry((day, event)).or_default();
                *total = total.saturating_add(count);
            }
            listed.extend(packed_events.unpack());
            listed.extend(events.into_iter().map(|(event, name, at)| (event, prefix(name), at)));
        }
        sums.by_day = days.into_iter().collect();
        let with_duplicates = count_by_day(&listed);
        sums.events = count_by_day(&each_once(listed, policy));
        for (key, total) in totals {
            let listed = with_duplicates.get(&key).copied().unwrap_or(0);
            let duplicates = if is_cluster { listed - sums.events.get(&key).unwrap_or(&0) } else { 0 };
            let total = total.saturating_sub(duplicates);
            if total > listed {
                sums.events.insert(key, total);
            }
        }
        sums
    }

    pub(super) fn count(&self, event: Event) -> u64 {
        let counts = self.events.iter().filter(|((_, counted), _)| *counted == event);
        counts.map(|(_, count)| *count).fold(0, u64::saturating_add)
    }

    /// Returns the totals of each day. `knows_lockouts` is true if the lockout policy is known.
    pub(super) fn report(&self, knows_lockouts: bool) -> (DayReport, Vec<DayReport>) {
        let report = |day, Counts { refused, throttled, forwarded, in_shadow: _, avoidable: _ }, prevented: u64| {
            DayReport { day, refused, throttled, forwarded, lockouts_prevented: knows_lockouts.then_some(prevented) }
        };
        let by_day = self.by_day.iter().map(|&(day, counts)| {
            report(date(day), counts, self.events.get(&(day, Event::LockoutPrevented)).copied().unwrap_or(0))
        });
        (report(String::new(), self.total, self.count(Event::LockoutPrevented)), by_day.collect())
    }

    /// Returns the lockouts in shadow mode.
    pub(super) fn shadow_lockouts(&self) -> ShadowLockouts {
        let preventable = self.count(Event::LockoutPreventable);
        ShadowLockouts { total: preventable + self.count(Event::LockoutInevitable), preventable }
    }
}

fn each_once(mut events: Vec<(Event, u64, u64)>, policy: Option<&LockoutPolicy>) -> Vec<(Event, u64, u64)> {
    events.sort_unstable();
    events.dedup_by(|&mut (event, name, at), &mut (earlier, of, before)| {
        (event, name) == (earlier, of) && at < before.saturating_add(event.same_within(policy))
    });
    events
}

fn count_by_day(events: &[(Event, u64, u64)]) -> EventCounts {
    let mut counts = EventCounts::new();
    events.iter().for_each(|&(event, _, at)| *counts.entry((Day::of_unix(at), event)).or_default() += 1);
    counts
}

/// Returns a day as in `2026-12-22`.
pub(super) fn date(Day(day): Day) -> String {
    let mut date = rfc3339(i64::from(day) * 86_400);
    date.truncate("2026-12-22".len());
    date
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::query;
    use super::*;
    use crate::gate::MAX_EVENTS;

    const DAY: u64 = 86_400;
    const ALICE: Hex = Hex([1; 16]);

    #[test]
    fn counts_are_added_and_a_lockout_seen_by_two_members_counts_once() {
        let counts = Counts { refused: 5, throttled: 3, forwarded: 2, in_shadow: 1, avoidable: 1 };
        let member = |since, offset, bob: u8| View {
            since,
            days: vec![(Day(1), counts), (Day(2), counts)],
            events: vec![
                (Event::LockoutPrevented, ALICE, DAY + offset),
                (Event::LockoutPrevented, ALICE, 2 * DAY + offset),
                (Event::LockoutPreventable, Hex([bob; 16]), 2 * DAY + offset),
                (Event::LockoutInevitable, ALICE, 2 * DAY + 5 * offset),
            ],
            ..View::default()
        };
        let policy = LockoutPolicy { max_failures: 5, window: None, lockout: Some(Duration::from_secs(1800)) };
        let sums = Sums::of([member(Date(7), 0, 1), member(Date(9), 900, 2).packed()], Some(&policy));
        let (total, by_day) = sums.report(true);
        assert_eq!((sums.since, total.refused, total.forwarded, total.lockouts_prevented), (Date(9), 20, 8, Some(2)));
        let day = |day: &str| DayReport {
            day: day.to_owned(),
            refused: 10,
            throttled: 6,
            forwarded: 4,
            lockouts_prevented: Some(1),
        };
        assert_eq!(by_day, [day("1970-01-02"), day("1970-01-03")]);
        assert_eq!(sums.shadow_lockouts(), ShadowLockouts { total: 4, preventable: 2 });
        assert_eq!(sums.report(false).0.lockouts_prevented, None);
    }

    #[test]
    fn a_single_proxy_reports_an_exact_lockout_count_even_if_its_event_list_is_truncated() {
        for count in [1, 480_000] {
            let view = View {
                events: vec![(Event::LockoutPrevented, ALICE, DAY)],
                event_counts: vec![(Day(1), Event::LockoutPrevented, count)],
                ..View::default()
            };
            let sums = Sums::of([view], None);
            assert_eq!((sums.count(Event::LockoutPrevented), sums.at_least), (count, false));
        }
    }

    #[test]
    fn members_with_shared_statistics_report_an_exact_lockout_count_despite_truncated_event_lists() {
        let member = |count| View {
            events: vec![(Event::LockoutPrevented, ALICE, DAY)],
            event_counts: vec![(Day(1), Event::LockoutPrevented, count)],
            extent: Some(Extent { began: crate::gate::Age(0), gap: None, members: 2 }),
            ..View::default()
        };
        let sums = Sums::of([member(70), member(90)], None);
        assert_eq!((sums.count(Event::LockoutPrevented), sums.at_least), (159, false));
    }

    #[test]
    fn the_longest_list_of_report_events_fits_into_a_reply_in_its_compact_encoding() {
        let (many, days) = (u64::MAX, (20_000..20_031).map(Day));
        let counts = Counts { refused: many, throttled: many, forwarded: many, in_shadow: many, avoidable: many };
        let view = View {
            days: days.clone().map(|day| (day, counts)).collect(),
            events: (0..MAX_EVENTS as u64).map(|at| (Event::RightPassword, ALICE, at * 163)).collect(),
            event_counts: days.flat_map(|day| [(day, Event::LockoutPreventable, many); 4]).collect(),
            ..View::default()
        };
        let reply = view.packed();
        assert!(query::encoded(&reply).len() < query::LIST_BYTES);
        assert_eq!(reply.packed_events.unpack().len(), MAX_EVENTS);
    }
}
