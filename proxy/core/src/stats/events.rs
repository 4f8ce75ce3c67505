//! Counts lockouts and rejected correct passwords by day, and lists the latest ones.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::days::{Day, MAX_DAYS};
use super::lockouts;
use crate::account::LockoutPolicy;
use crate::store::NameKey;

const SAME_EVENT_WITHIN: Duration = Duration::from_secs(10);

/// An event that the report counts individually, because several members may see the same event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Event {
    /// The account would have been locked without the cache.
    LockoutPrevented,
    /// The directory locked the account in shadow mode. `Enforce` would have prevented it.
    LockoutPreventable,
    /// The directory locked the account in shadow mode, and would have with `Enforce`.
    LockoutInevitable,
    /// `Enforce` would have rejected a correct password.
    RightPassword,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedEvent {
    pub event: Event,
    pub name: NameKey,
    /// Seconds since 1970.
    pub at: u64,
}

impl Event {
    /// Returns the interval in seconds within which two such events for one account count as one. A phone may be seen
    /// at two members or under two names, but the account could have been locked only once within the lockout duration.
    pub fn same_within(self, policy: Option<&LockoutPolicy>) -> u64 {
        let time = match self {
            Self::LockoutPrevented => policy.map_or(SAME_EVENT_WITHIN, lockouts::duration),
            Self::LockoutPreventable | Self::LockoutInevitable | Self::RightPassword => SAME_EVENT_WITHIN,
        };
        time.as_secs()
    }
}

/// The events of one member.
#[derive(Debug)]
pub struct EventLog {
    /// The number of events by day and kind, including the events that are no longer in `latest`.
    counts: BTreeMap<(Day, Event), u64>,
    latest: VecDeque<RecordedEvent>,
    /// The last time of each event and name in `latest`.
    last_times: HashMap<(Event, NameKey), u64>,
    capacity: usize,
}

impl EventLog {
    /// The list grows to `capacity` events.
    pub fn new(capacity: usize) -> Self {
        Self { counts: BTreeMap::new(), latest: VecDeque::new(), last_times: HashMap::new(), capacity }
    }

    pub fn record(&mut self, recorded: RecordedEvent, policy: Option<&LockoutPolicy>) {
        let RecordedEvent { event, name, at } = recorded;
        let last_time = self.last_times.get(&(event, name));
        if last_time.is_some_and(|last| at < last.saturating_add(event.same_within(policy))) {
            return;
        }
        if self.latest.len() >= self.capacity
            && let Some(oldest) = self.latest.pop_front()
            && self.last_times.get(&(oldest.event, oldest.name)) == Some(&oldest.at)
        {
            self.last_times.remove(&(oldest.event, oldest.name));
        }
        self.latest.push_back(recorded);
        self.last_times.insert((event, name), at);
        let today = Day::of_unix(at);
        *self.counts.entry((today, event)).or_default() += 1;
        self.counts.retain(|(day, _), _| *day >= today.first_of(MAX_DAYS as u32));
    }

    /// Adds the listed events of another process. An event that both processes have recorded counts once.
    pub fn add_listed(&mut self, mut events: Vec<RecordedEvent>, policy: Option<&LockoutPolicy>) {
        let unlisted = self.unlisted();
        events.extend(self.latest.drain(..));
        events.sort_by_key(|recorded| recorded.at);
        self.counts.clear();
        self.last_times.clear();
        self.add_unlisted(&unlisted);
        for recorded in events {
            self.record(recorded, policy);
        }
    }

    /// Adds events of which only the number is known.
    pub fn add_unlisted(&mut self, counts: &[(Day, Event, u64)]) {
        for &(day, event, count) in counts {
            let sum = self.counts.entry((day, event)).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    /// Returns the numbers of the events that are no longer listed.
    pub fn unlisted(&self) -> Vec<(Day, Event, u64)> {
        let mut counts = self.counts.clone();
        for recorded in &self.latest {
            if let Some(count) = counts.get_mut(&(Day::of_unix(recorded.at), recorded.event)) {
                *count = count.saturating_sub(1);
            }
        }
        counts.into_iter().filter(|(_, count)| *count > 0).map(|((day, event), count)| (day, event, count)).collect()
    }

    /// Returns the number of each event on each day from `first` on.
    pub fn counts(&self, first: Day) -> Vec<(Day, Event, u64)> {
        let all = self.counts.iter().map(|(&(day, event), &count)| (day, event, count));
        all.filter(|(day, ..)| *day >= first).collect()
    }

    /// Returns the listed events from the day `first` on, the oldest first.
    pub fn latest(&self, first: Day) -> Vec<RecordedEvent> {
        self.latest.iter().filter(|recorded| Day::of_unix(recorded.at) >= first).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_taken_over_from_another_member_counts_once_if_it_is_already_known() {
        let log_of = |names: &[u8]| {
            let mut log = EventLog::new(3);
            for &name in names {
                let at = 100 * u64::from(name);
                log.record(RecordedEvent { event: Event::RightPassword, name: NameKey([name; 16]), at }, None);
            }
            log
        };
        let mut heir = log_of(&[1, 3, 5, 7]);
        let leaver = log_of(&[2, 4, 5, 6, 7]);
        heir.add_unlisted(&leaver.unlisted());
        heir.add_listed(leaver.latest(Day(0)), None);
        assert_eq!(heir.counts(Day(0)), [(Day(0), Event::RightPassword, 7)]);
        assert_eq!(heir.latest(Day(0)).iter().map(|event| event.at).collect::<Vec<_>>(), [500, 600, 700]);
    }

    #[test]
    fn events_are_counted_for_31_days_even_after_they_drop_out_of_the_list() {
        let mut events = EventLog::new(3);
        for day in 0..40 {
            for name in [1, 1, 2, 3, 4, 5, 4] {
                let name = NameKey([name; 16]);
                events.record(RecordedEvent { event: Event::RightPassword, name, at: day * 86_400 }, None);
            }
        }
        assert_eq!(events.counts(Day(0)), (9..40).map(|day| (Day(day), Event::RightPassword, 5)).collect::<Vec<_>>());
        assert_eq!((events.latest(Day(0)).len(), events.last_times.len()), (3, 3));
    }
}
