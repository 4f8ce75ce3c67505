//! Adds up the members' counts of the last days.

use std::collections::BTreeMap;

use bindproxy_core::account::LockoutPolicy;
use bindproxy_core::stats::days::{Counts, Day};
use bindproxy_core::stats::events::{Event, RecordedEvent};
use bindproxy_help_desk::api::{DayReport, ShadowLockouts};
use bindproxy_help_desk::words::rfc3339;
use serde::{Deserialize, Serialize};

use super::packed_events::{PackedEvents, prefix};
use super::query::{self, Hex};
use crate::gate::{Date, Extent, Gate};

/// A release up to 0.4.0 that lists so many events may have left some out.
const MAX_EVENTS_OF_EARLIER_RELEASES: usize = 2_800;

type EventCounts = BTreeMap<(Day, Event), u64>;

/// One member's counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    /// The start of the counts.
    since: Date,
    days: Vec<(Day, Counts)>,
    /// The latest, each with its name and its time in seconds since 1970.
    events: Vec<(Event, Hex, u64)>,
    /// Instead of `events`. Releases up to 0.4.0 do not send this and the next two fields.
    #[serde(default)]
    packed_events: PackedEvents,
    /// Of all events, listed or not.
    #[serde(default)]
    event_counts: Option<Vec<(Day, Event, u64)>>,
    #[serde(default)]
    may_have_missed_lockouts: bool,
    /// Set by a member that hands its counts over, and counts lockouts together with the others. Releases up to 0.5.0 do
    /// neither.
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
            event_counts: Some(counts),
            may_have_missed_lockouts: gate.may_have_missed_lockouts(first),
        }
    }

    pub(super) fn packed(self) -> Self {
        Self { packed_events: PackedEvents::of(&self.events), events: Vec::new(), ..self }
    }

    /// Drops the oldest events that do not fit into a reply to a member of an earlier release.
    pub(super) fn bounded(mut self) -> Self {
        self.event_counts = None;
        self.events.reverse();
        self.events.truncate(query::fitting(&self.events));
        self
    }
}

/// The counts of all members.
#[derive(Debug, Default)]
pub(super) struct Sums {
    /// The time since which every member has counted.
    pub(super) since: Date,
    pub(super) total: Counts,
    pub(super) by_day: Vec<(Day, Counts)>,
    /// The events by day, each only once.
    events: EventCounts,
    /// True if there may have been more events.
    pub(super) at_least: bool,
}

impl Sums {
    /// Adds up the views, and counts an event that several members have recorded only once.
    ///
    /// Members that count lockouts together record each once. With releases up to 0.5.0, nothing tells which of the events
    /// that are no longer listed are the same, and the cluster had at least as many as its busiest member.
    pub(super) fn of(views: impl IntoIterator<Item = View>, policy: Option<&LockoutPolicy>) -> Self {
        let (mut sums, mut days, mut listed) = (Self::default(), BTreeMap::<Day, Counts>::new(), Vec::new());
        let mut of_members = BTreeMap::<(Day, Event), Vec<u64>>::new();
        let mut joint = EventCounts::new();
        for View { since, days: counted, events, packed_events, event_counts, may_have_missed_lockouts, extent } in
            views
        {
            sums.since = sums.since.max(since);
            for (day, counts) in counted {
                days.entry(day).or_default().add(counts);
                sums.total.add(counts);
            }
            sums.at_least |= may_have_missed_lockouts;
            sums.at_least |= event_counts.is_none() && events.len() >= MAX_EVENTS_OF_EARLIER_RELEASES;
            let mut own = packed_events.unpack();
            own.extend(events.into_iter().map(|(event, name, at)| (event, prefix(name), at)));
            let counts = match event_counts {
                Some(counts) => counts.into_iter().map(|(day, event, count)| ((day, event), count)).collect(),
                None => count_by_day(&each_once(own.clone(), policy)),
            };
            for (key, count) in counts {
                if extent.is_some() {
                    let sum = joint.entry(key).or_default();
                    *sum = sum.saturating_add(count);
                } else {
                    of_members.entry(key).or_default().push(count);
                }
            }
            listed.extend(own);
        }
        sums.by_day = days.into_iter().collect();
        let with_duplicates = count_by_day(&listed);
        sums.events = count_by_day(&each_once(listed, policy));
        for (key, count) in joint {
            let duplicates = with_duplicates.get(&key).unwrap_or(&0) - sums.events.get(&key).unwrap_or(&0);
            of_members.entry(key).or_default().push(count.saturating_sub(duplicates));
        }
        for (key, counts) in of_members {
            if counts.iter().copied().fold(0, u64::saturating_add) > with_duplicates.get(&key).copied().unwrap_or(0) {
                sums.at_least |= counts.len() > 1;
                let count = sums.events.entry(key).or_default();
                *count = counts.into_iter().fold(*count, u64::max);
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
        let report = |day, Counts { refused, held_back, forwarded, in_shadow: _, avoidable: _ }, prevented: u64| {
            DayReport { day, refused, held_back, forwarded, lockouts_prevented: knows_lockouts.then_some(prevented) }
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
fn date(Day(day): Day) -> String {
    let mut date = rfc3339(i64::from(day) * 86_400);
    date.truncate("2026-12-22".len());
    date
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::gate::MAX_EVENTS;

    const DAY: u64 = 86_400;
    const ALICE: Hex = Hex([1; 16]);

    #[test]
    fn counts_are_added_and_a_lockout_seen_by_two_members_counts_once() {
        let counts = Counts { refused: 5, held_back: 3, forwarded: 2, in_shadow: 1, avoidable: 1 };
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
            held_back: 6,
            forwarded: 4,
            lockouts_prevented: Some(1),
        };
        assert_eq!(by_day, [day("1970-01-02"), day("1970-01-03")]);
        assert_eq!(sums.shadow_lockouts(), ShadowLockouts { total: 4, preventable: 2 });
        assert_eq!(sums.report(false).0.lockouts_prevented, None);
    }

    #[test]
    fn beyond_their_lists_one_member_is_exact_and_a_cluster_has_at_least_as_many_as_its_busiest() {
        let sum = |counts: &[u64]| {
            let member = |count: &u64| View {
                events: vec![(Event::LockoutPrevented, ALICE, DAY)],
                event_counts: Some(vec![(Day(1), Event::LockoutPrevented, *count)]),
                ..View::default()
            };
            let sums = Sums::of(counts.iter().map(member), None);
            (sums.count(Event::LockoutPrevented), sums.at_least)
        };
        assert_eq!([sum(&[1, 1]), sum(&[480_000]), sum(&[70, 90])], [(1, false), (480_000, false), (90, true)]);
    }

    #[test]
    fn members_that_count_together_are_exact_beyond_their_lists() {
        let member = |count| View {
            events: vec![(Event::LockoutPrevented, ALICE, DAY)],
            event_counts: Some(vec![(Day(1), Event::LockoutPrevented, count)]),
            extent: Some(Extent { began: crate::gate::Age(0), gap: None, members: 2 }),
            ..View::default()
        };
        let sums = Sums::of([member(70), member(90)], None);
        assert_eq!((sums.count(Event::LockoutPrevented), sums.at_least), (159, false));
    }

    #[test]
    fn all_listed_events_fit_into_a_packed_reply() {
        let (many, days) = (u64::MAX, (20_000..20_031).map(Day));
        let counts = Counts { refused: many, held_back: many, forwarded: many, in_shadow: many, avoidable: many };
        let view = View {
            days: days.clone().map(|day| (day, counts)).collect(),
            events: (0..MAX_EVENTS as u64).map(|at| (Event::RightPassword, ALICE, at * 163)).collect(),
            event_counts: Some(days.flat_map(|day| [(day, Event::LockoutPreventable, many); 4]).collect()),
            ..View::default()
        };
        let reply = view.packed();
        assert!(query::encoded(&reply).len() < query::LIST_BYTES);
        assert_eq!(reply.packed_events.unpack().len(), MAX_EVENTS);
    }

    #[test]
    fn a_reply_is_bounded_and_keeps_the_latest() {
        let events = (0..100_000).map(|at| (Event::RightPassword, ALICE, at)).collect();
        let reply = View { events, ..View::default() }.bounded();
        assert!(query::encoded(&reply).len() < query::LIST_BYTES + 200);
        assert_eq!(reply.events.first().map(|(_, _, at)| *at), Some(99_999));
    }
}
