//! Calculates, for administrators, how many passwords an attacker can test against one account while its user is away.
//!
//! The attacker uses the better of two strategies: guessing as fast as possible and waiting out each lockout, or
//! staying below the threshold in each observation window. With a short window and a long lockout, the slow strategy is
//! better.

use std::time::Duration;

use super::lockout::LockoutPolicy;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// A source with fewer guesses than this is not blocked on its own, so the user may mistype twice while an attacker
/// guesses from another source.
pub(crate) const GUESSES_OF_ATTACKER: u8 = 3;

/// The long-term average number of guesses per day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GuessRate {
    pub one_address: u64,
    pub many_addresses: u64,
}

/// Returns the guesses per day without the proxy, or `None` if an attacker only ever gets as many as the threshold.
pub fn at_directory(policy: &LockoutPolicy) -> Option<u64> {
    let threshold = u64::from(policy.max_failures);
    let fast = policy.lockout.map(|lock_time| in_a_day(threshold, lock_time));
    let slow = policy.window.map(|window| in_a_day(threshold.saturating_sub(1), window));
    if fast.is_none() && threshold <= 1 { None } else { fast.max(slow) }
}

/// Returns the guesses in a day through the soft lockout. `reserve` and `extra_guesses` are as configured.
pub fn through_soft_lockout(policy: &LockoutPolicy, reserve: u32, extra_guesses: u32) -> GuessRate {
    let threshold = u64::from(policy.max_failures);
    let lock_time = policy.prevented_lock_time();
    // An attacker who leaves the last of the `extraGuesses` unused is not blocked. For as long as the directory's
    // lockout would have lasted, each further observation window then lets the attacker use the forwarded failures
    // again, because forwarded passwords do not count toward the guess limit.
    let further_windows = match policy.window {
        Some(window) if extra_guesses > 0 => milliseconds(lock_time).div_ceil(milliseconds(window)) - 1,
        Some(_) | None => 0,
    };
    let forwarded_later = further_windows.saturating_mul(policy.budget(reserve).into());
    // The soft lockout that replaces the directory's lockout begins one failure later than the directory's own lockout
    // would.
    let slow = policy.window.map_or(0, |window| in_a_day(threshold, window));
    let with_extra = |extra: u32| in_a_day(threshold + 1 + u64::from(extra) + forwarded_later, lock_time).max(slow);
    GuessRate {
        one_address: with_extra((extra_guesses / 2).max(GUESSES_OF_ATTACKER.into()).min(extra_guesses)),
        many_addresses: with_extra(extra_guesses),
    }
}

fn in_a_day(guesses: u64, period: Duration) -> u64 {
    guesses.saturating_mul(milliseconds(DAY)).div_ceil(milliseconds(period))
}

/// Never returns 0, so that it can be divided by.
fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::lockout::some_unless_zero;

    #[test]
    fn the_guess_rate_assumes_that_an_attacker_either_locks_the_account_or_avoids_it_whichever_is_faster() {
        // The window and the lockout duration are in minutes, and 0 means unlimited.
        for (why, threshold, window, lock_time, extra, expected, directly) in [
            ("the defaults", 5, 30, 30, 40, (1_248, 2_208), Some(240)),
            ("no extra guesses", 5, 30, 30, 0, (288, 288), Some(240)),
            ("a source is stopped at its third guess", 5, 30, 30, 4, (432, 480), Some(240)),
            ("or with all others", 5, 30, 30, 2, (384, 384), Some(240)),
            ("three windows in a lock", 5, 10, 30, 40, (1_536, 2_496), Some(576)),
            ("a stopped source has no further windows", 5, 10, 30, 0, (720, 720), Some(576)),
            ("failures never expire", 5, 0, 30, 40, (1_248, 2_208), Some(240)),
            ("locks never end", 5, 30, 0, 40, (240, 240), Some(192)),
            ("neither ends", 5, 0, 0, 40, (26, 46), None),
            ("a prevented lock lasts a day at most", 5, 0, 7 * 1_440, 40, (26, 46), Some(1)),
            ("the first failure locks for ever", 1, 30, 0, 0, (48, 48), None),
        ] {
            let minutes = |minutes: u64| some_unless_zero(Duration::from_secs(60 * minutes));
            let policy =
                LockoutPolicy { max_failures: threshold, window: minutes(window), lockout: minutes(lock_time) };
            let GuessRate { one_address, many_addresses } = through_soft_lockout(&policy, 2, extra);
            assert_eq!((one_address, many_addresses), expected, "{why}");
            assert_eq!(at_directory(&policy), directly, "{why}");
        }
    }
}
