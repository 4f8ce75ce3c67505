//! The true state of a site at each moment of a story. Times count from the story's start.

use std::time::Duration;

use super::site::{Event, Site};

pub const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub struct Timeline {
    /// Each state of the site, with its start and the event that has caused it.
    states: Vec<(Duration, Option<Event>, Site)>,
    pub end: Duration,
}

impl Timeline {
    pub fn new(site: &Site, warm_up: Duration, steps: &[(Event, u64)]) -> Self {
        let mut timeline = Self { states: vec![(Duration::ZERO, None, site.clone())], end: warm_up };
        for &(event, length) in steps {
            timeline.states.push((timeline.end, Some(event), timeline.at(timeline.end).clone().after(event)));
            timeline.end += seconds(length);
        }
        timeline
    }

    pub fn first(&self) -> &Site {
        &self.states[0].2
    }

    pub fn at(&self, time: Duration) -> &Site {
        &self.states.iter().rfind(|(since, ..)| *since <= time).unwrap().2
    }

    /// Returns each state with its start and end.
    fn periods(&self) -> impl Iterator<Item = (Duration, Duration, &Site)> {
        let ends = self.states.iter().skip(1).map(|(since, ..)| *since).chain([Duration::MAX]);
        self.states.iter().zip(ends).map(|((since, _, site), end)| (*since, end, site))
    }

    pub fn ever(&self, from: Duration, to: Duration, holds: impl Fn(&Site) -> bool) -> bool {
        self.periods().any(|(since, end, site)| since <= to && from <= end && holds(site))
    }

    pub fn always(&self, from: Duration, to: Duration, holds: impl Fn(&Site) -> bool) -> bool {
        !self.ever(from, to, |site| !holds(site))
    }

    /// Returns true if `holds` has been true for at least `length` without interruption, at some time in this period.
    pub fn lasts(&self, length: Duration, from: Duration, to: Duration, holds: impl Fn(&Site) -> bool) -> bool {
        let mut began = None;
        self.periods().take_while(|(since, ..)| *since <= to).filter(|(since, end, _)| since < end).any(
            |(since, end, site)| {
                began = holds(site).then(|| began.unwrap_or(since));
                from <= end && began.is_some_and(|began| began + length <= end.min(to))
            },
        )
    }

    pub fn has_event(&self, from: Duration, to: Duration, is_meant: impl Fn(Event) -> bool) -> bool {
        self.states.iter().any(|(at, event, _)| (from..=to).contains(at) && event.is_some_and(&is_meant))
    }
}
