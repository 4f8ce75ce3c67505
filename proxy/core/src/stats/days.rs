//! Counts failed binds by day.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::failed::Failed;

/// The maximum number of days that are kept.
pub const MAX_DAYS: usize = 31;

/// A day in UTC, counted from 1970-01-01.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Day(pub u32);

impl Day {
    pub fn of_unix(seconds: u64) -> Self {
        Self(u32::try_from(seconds / 86_400).unwrap_or(u32::MAX))
    }

    /// Returns the first day of a period of `days` days that ends with this day.
    pub fn first_of(self, days: u32) -> Self {
        Self(self.0.saturating_sub(days.saturating_sub(1)))
    }
}

/// The failed binds of one day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Counts {
    /// The binds that the proxy rejected.
    pub refused: u64,
    /// The part of `refused` that was throttled.
    #[serde(rename = "heldBack")]
    pub throttled: u64,
    /// The binds that the directory rejected.
    pub forwarded: u64,
    /// The part of `forwarded` that came in shadow mode.
    pub in_shadow: u64,
    /// The part of `in_shadow` that `Enforce` would have kept from the directory.
    pub avoidable: u64,
}

impl Counts {
    fn record(&mut self, failed: Failed) {
        match failed {
            Failed::Here(_) => self.refused += 1,
            Failed::Throttled(_) => {
                self.refused += 1;
                self.throttled += 1;
            }
            Failed::Forwarded(_) => self.forwarded += 1,
            Failed::LockedOrDisabled { passwords: _, is_in_shadow } => {
                self.forwarded += 1;
                self.in_shadow += u64::from(is_in_shadow);
            }
            Failed::InShadow { passwords: _, avoidable } => {
                self.forwarded += 1;
                self.in_shadow += 1;
                self.avoidable += u64::from(avoidable);
            }
        }
    }

    pub fn add(&mut self, other: Self) {
        let Self { refused, throttled, forwarded, in_shadow, avoidable } = other;
        self.refused = self.refused.saturating_add(refused);
        self.throttled = self.throttled.saturating_add(throttled);
        self.forwarded = self.forwarded.saturating_add(forwarded);
        self.in_shadow = self.in_shadow.saturating_add(in_shadow);
        self.avoidable = self.avoidable.saturating_add(avoidable);
    }
}

/// The counts of the last [`MAX_DAYS`] days that had any.
#[derive(Clone, Debug, Default)]
pub struct Days(VecDeque<(Day, Counts)>);

impl Days {
    pub fn record(&mut self, today: Day, failed: Failed) {
        match self.0.back_mut() {
            // If the clock was set back, count the bind for the latest day.
            Some((latest, counts)) if *latest >= today => counts.record(failed),
            Some(_) | None => {
                if self.0.len() == MAX_DAYS {
                    self.0.pop_front();
                }
                let mut counts = Counts::default();
                counts.record(failed);
                self.0.push_back((today, counts));
            }
        }
    }

    /// Adds the counts of another process.
    pub fn add(&mut self, day: Day, counts: Counts) {
        match self.0.binary_search_by_key(&day, |(day, _)| *day) {
            Ok(at) => self.0[at].1.add(counts),
            Err(at) => self.0.insert(at, (day, counts)),
        }
        if self.0.len() > MAX_DAYS {
            self.0.pop_front();
        }
    }

    /// Returns the days from `first` on, the oldest first.
    pub fn since(&self, first: Day) -> impl Iterator<Item = (Day, Counts)> + '_ {
        self.0.iter().copied().filter(move |(day, _)| *day >= first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stats::PasswordCounter;

    #[test]
    fn the_counts_of_the_last_31_days_are_kept() {
        let mut days = Days::default();
        let passwords = PasswordCounter::default();
        for day in 0..40 {
            days.record(Day(day), Failed::Here(passwords));
            days.record(Day(day), Failed::InShadow { passwords, avoidable: day % 2 == 0 });
        }
        days.record(Day(7), Failed::Forwarded(passwords));
        let counts = |day| days.since(Day(day)).map(|(_, counts)| counts).collect::<Vec<_>>();
        assert_eq!(counts(0).len(), MAX_DAYS);
        let yesterday = Counts { refused: 1, throttled: 0, forwarded: 1, in_shadow: 1, avoidable: 1 };
        let today = Counts { forwarded: 2, avoidable: 0, ..yesterday };
        assert_eq!(counts(38), [yesterday, today]);
        assert_eq!((Day::of_unix(86_399), Day::of_unix(86_400)), (Day(0), Day(1)));
        assert_eq!((Day(9).first_of(1), Day(9).first_of(7), Day(2).first_of(31)), (Day(9), Day(3), Day(0)));
    }
}
