//! Keeps a test oracle from checking too little. Its excuses (cases that it lets pass unchecked) make it lenient on a
//! slow machine, and with too many of them it would pass anything.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

/// How many cases a test oracle has checked, and how many it has let pass unchecked, by reason.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    judged: usize,
    excused: BTreeMap<String, usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Run {
    /// A run with the fixed random seeds of CI, whose machine may be very busy.
    Fixed,
    /// A run that tries new random seeds for some minutes.
    Timed,
    /// A replay of one random seed, all of whose cases may pass unchecked.
    Replay,
}

impl Run {
    pub fn of(seed: Option<u64>, minutes: Option<u64>) -> Self {
        match (seed, minutes) {
            (_, Some(_)) => Self::Timed,
            (Some(_), None) => Self::Replay,
            (None, None) => Self::Fixed,
        }
    }

    fn least_percent_judged(self) -> Option<usize> {
        match self {
            Self::Fixed => Some(25),
            Self::Timed => Some(60),
            Self::Replay => None,
        }
    }
}

impl Coverage {
    pub fn add_judged(&mut self, count: usize) {
        self.judged += count;
    }

    pub fn add_excused(&mut self, excuse: &str, count: usize) {
        *self.excused.entry(excuse.to_owned()).or_default() += count;
    }

    fn all(&self) -> usize {
        self.judged + self.excused.values().sum::<usize>()
    }

    fn is_enough(&self, run: Run) -> bool {
        run.least_percent_judged().is_none_or(|percent| self.judged > 0 && 100 * self.judged >= percent * self.all())
    }

    #[track_caller]
    pub fn assert_enough(&self, run: Run) {
        assert!(self.is_enough(run), "the oracle has judged too little: {self}");
    }
}

impl AddAssign for Coverage {
    fn add_assign(&mut self, other: Self) {
        self.judged += other.judged;
        other.excused.iter().for_each(|(excuse, count)| self.add_excused(excuse, *count));
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} of {} judged", self.judged, self.all())?;
        for (excuse, count) in &self.excused {
            write!(formatter, ", {excuse} {count} ({:.2} %)", 100.0 * *count as f64 / self.all().max(1) as f64)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_limited_test_run_may_skip_fewer_checks_than_a_ci_run_and_a_seed_replay_may_skip_all() {
        let is_enough = |judged, excused| {
            let mut coverage = Coverage::default();
            coverage.add_judged(judged);
            coverage.add_excused("slow", excused);
            [Run::Replay, Run::Fixed, Run::Timed].map(|run| coverage.is_enough(run))
        };
        assert_eq!([is_enough(0, 0), is_enough(0, 10), is_enough(2, 8)], [[true, false, false]; 3]);
        assert_eq!([is_enough(5, 5), is_enough(9, 1)], [[true, true, false], [true; 3]]);
    }
}
