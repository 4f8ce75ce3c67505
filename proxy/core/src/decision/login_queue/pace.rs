//! How long the logins of one account usually take at this member, and how often they come.

use std::time::Duration;

use crate::time::ProcessTick;

/// Enough samples that the few logins delayed by a pause of the directory do not change the usual time.
const LOGIN_TIME_SAMPLES: usize = 15;
/// An account is busy after this many consecutive seconds, each with [`BUSY_LOGINS_PER_SECOND`]. A person who opens a
/// page causes a burst of logins too, but not one in every second.
const BUSY_SECONDS: u32 = 10;
const BUSY_LOGINS_PER_SECOND: u32 = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum LoginRate {
    #[default]
    Quiet,
    /// The account has logged in at this member several times a second for ten seconds.
    Busy,
}

/// The durations of the most recent logins.
#[derive(Debug, Default)]
pub(super) struct LoginTimes {
    milliseconds: [u16; LOGIN_TIME_SAMPLES],
    noted: usize,
}

impl LoginTimes {
    pub(super) fn note(&mut self, taken: Duration) {
        self.milliseconds[self.noted % LOGIN_TIME_SAMPLES] = u16::try_from(taken.as_millis()).unwrap_or(u16::MAX);
        self.noted = self.noted.wrapping_add(1);
    }

    /// Returns the time within which the fastest fifth of the logins was answered.
    ///
    /// On a busy machine, half of the logins may wait for the processor although the directory is near. If the median
    /// were used, fifty clients would then be sent all at once, beyond the concurrency limit, and a change of their
    /// password would lock the account.
    pub(super) fn usual(&self) -> Option<Duration> {
        let (mut times, count) = (self.milliseconds, self.noted.min(LOGIN_TIME_SAMPLES));
        times[..count].sort_unstable();
        Some(Duration::from_millis(times[count.checked_sub(1)? / 5].into()))
    }
}

/// Counts the logins of each second.
#[derive(Debug, Default)]
pub(super) struct LoginCounter {
    /// The second of the last login.
    second: u64,
    logins: u32,
    /// The number of consecutive seconds with several logins, immediately before the second of the last login.
    busy_seconds: u32,
}

impl LoginCounter {
    pub(super) fn note(&mut self, now: ProcessTick) {
        if second_of(now) > self.second {
            *self = Self { second: second_of(now), logins: 0, busy_seconds: self.busy_seconds_before(now) };
        }
        self.logins = self.logins.saturating_add(1);
    }

    pub(super) fn rate(&self, now: ProcessTick) -> LoginRate {
        if self.busy_seconds_before(now) >= BUSY_SECONDS { LoginRate::Busy } else { LoginRate::Quiet }
    }

    /// Returns true if a whole second has passed without a login, so that the count would begin anew.
    pub(super) fn has_lapsed(&self, now: ProcessTick) -> bool {
        second_of(now) > self.second + 1
    }

    fn busy_seconds_before(&self, now: ProcessTick) -> u32 {
        // Two threads may report their logins in another order than they have read the clock.
        match second_of(now).saturating_sub(self.second) {
            0 => self.busy_seconds,
            1 if self.logins >= BUSY_LOGINS_PER_SECOND => self.busy_seconds.saturating_add(1),
            _ => 0,
        }
    }
}

fn second_of(tick: ProcessTick) -> u64 {
    tick.0 / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usual_of(times: impl IntoIterator<Item = u64>) -> Option<u128> {
        let mut noted = LoginTimes::default();
        times.into_iter().for_each(|time| noted.note(Duration::from_millis(time)));
        noted.usual().map(|usual| usual.as_millis())
    }

    #[test]
    fn the_usual_login_duration_is_the_20th_percentile_of_the_latest_logins() {
        assert_eq!(usual_of([]), None);
        assert_eq!(usual_of([40]), Some(40));
        assert_eq!(usual_of([7, 900, 3, 8, 5]), Some(3));
        assert_eq!(usual_of([7, 900, 3, 8, 5, 9]), Some(5));
        assert_eq!(usual_of([3; 40].into_iter().chain([900; 12])), Some(3));
        assert_eq!(usual_of([3; 40].into_iter().chain([900; 13])), Some(900));
        assert_eq!(usual_of([100_000]), Some(u16::MAX.into()));
    }

    /// Each number is the logins of one second, beginning with second 100.
    fn counter_after(logins: &[u64]) -> LoginCounter {
        let mut counter = LoginCounter::default();
        for (second, count) in (100..).zip(logins) {
            (0..*count).for_each(|login| counter.note(ProcessTick(second * 1_000 + login)));
        }
        counter
    }

    #[test]
    fn an_account_counts_as_busy_after_ten_consecutive_seconds_with_several_logins_each() {
        let rate = |logins: &[u64], second: u64| counter_after(logins).rate(ProcessTick(second * 1_000));
        assert_eq!([109, 110, 111].map(|at| rate(&[3; 10], at)), [LoginRate::Quiet, LoginRate::Busy, LoginRate::Quiet]);
        assert_eq!([109, 110].map(|at| rate(&[3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 1], at)), [LoginRate::Busy; 2]);
        assert_eq!(rate(&[2; 30], 130), LoginRate::Quiet);
        assert_eq!(rate(&[20, 20, 20, 20, 20, 20, 0, 20, 20, 20, 20, 20, 20], 113), LoginRate::Quiet);
    }

    #[test]
    fn the_login_rate_counter_expires_after_a_whole_second_without_a_login() {
        let has_lapsed = [100_500, 101_999, 102_000].map(|now| counter_after(&[1]).has_lapsed(ProcessTick(now)));
        assert_eq!(has_lapsed, [false, false, true]);
    }
}
