//! Reports in `check --connect` how many guesses one account allows, with soft lockout and without it, and how long a
//! block lasts.

use std::time::Duration;

use bindproxy_core::account::{Lockout, LockoutPolicy, guess_rate};
use bindproxy_help_desk::words::{counted, number};

use crate::config::SoftLockout;

const HOUR: u64 = 3600;
const LONG_BLOCK: Duration = Duration::from_secs(2 * HOUR);

/// `lockout` is the strictest policy of the directory, if one is known.
///
/// # Errors
/// The error is a warning that the proxy sets no guess limit.
pub(super) fn allowed(lockout: Option<Lockout>, settings: &SoftLockout) -> Result<String, String> {
    let policy = match lockout {
        Some(Lockout::After(policy)) => policy,
        Some(Lockout::Never) => {
            let message = "no limit, because the directory never locks an account, so nothing is throttled";
            return Err(message.to_owned());
        }
        None => {
            let message = "only the directory limits them, because its lockout policy is not known; set lockoutPolicy";
            return Err(message.to_owned());
        }
    };
    let directly = at_directory(&policy);
    let Some(extra_guesses) = settings.guess_limit() else {
        let message = format!(
            "no limit, because softLockout.extraGuesses is -1, whereas the directory alone allows {directly}; remove \
             that option, unless something else limits guessing"
        );
        return Err(message);
    };
    let rate = guess_rate::through_soft_lockout(&policy, settings.reserve, extra_guesses);
    let message = format!(
        "one account allows about {} from one address and {} from many, and the directory alone {directly}; in both \
         cases, each successful login allows a few more",
        in_words(rate.one_address),
        in_words(rate.many_addresses)
    );
    Ok(message)
}

/// Says how long a source stays blocked after too many guesses, if that can be hours.
pub(super) fn long_block(policy: &LockoutPolicy, settings: &SoftLockout) -> Option<String> {
    let extra_guesses = settings.guess_limit()?;
    let duration = policy.prevented_lock_time();
    if duration < LONG_BLOCK {
        return None;
    }
    Some(format!(
        "after too many guesses, a user cannot log in through the attacked application for up to {}; to avoid such long \
         blocks, shorten the directory's lockout duration, or raise softLockout.extraGuesses from {extra_guesses}, which \
         also gives an attacker more guesses",
        counted(duration.as_secs().div_ceil(HOUR), "hour")
    ))
}

fn at_directory(policy: &LockoutPolicy) -> String {
    match guess_rate::at_directory(policy) {
        Some(in_a_day) => in_words(in_a_day),
        None => format!("{} until an administrator unlocks it", number(policy.max_failures.into())),
    }
}

/// Formats a daily rate as an hourly rate, unless rounding would distort it too much.
fn in_words(in_a_day: u64) -> String {
    if in_a_day < 3 * 24 {
        format!("{in_a_day} a day")
    } else {
        format!("{} an hour", number(in_a_day.saturating_add(12) / 24))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_lockout_check_mentions_how_long_a_source_is_blocked_only_if_that_is_two_hours_or_more() {
        for (lockout, extra_guesses, expected) in [
            (None, 40, Some("up to 24 hours;")),
            (Some(7 * 24 * HOUR), 1000, Some("up to 24 hours;")),
            (Some(2 * HOUR), 0, Some("up to 2 hours;")),
            (Some(2 * HOUR + 1), 40, Some("up to 3 hours;")),
            (Some(2 * HOUR - 1), 40, None),
            (None, -1, None),
        ] {
            let policy = LockoutPolicy { max_failures: 5, window: None, lockout: lockout.map(Duration::from_secs) };
            let said = long_block(&policy, &SoftLockout { extra_guesses, ..SoftLockout::default() });
            match (&said, expected) {
                (Some(message), Some(words)) => assert!(message.contains(words), "{message}"),
                _ => assert_eq!(said.as_deref(), expected),
            }
        }
    }

    #[test]
    fn the_soft_lockout_check_compares_guess_rates_with_and_without_the_proxy_and_warns_if_unlimited() {
        let after_five = |window: Option<u64>, lock_time: Option<u64>| {
            let window = window.map(Duration::from_secs);
            Some(Lockout::After(LockoutPolicy { max_failures: 5, window, lockout: lock_time.map(Duration::from_secs) }))
        };
        let usual = after_five(Some(1800), Some(1800));
        for (lockout, extra_guesses, is_limited, words) in [
            (usual, 40, true, "52 an hour from one address and 92 an hour from many, and the directory alone 10 an"),
            (usual, 0, true, "12 an hour from one address and 12 an hour from many"),
            (after_five(Some(600), Some(1800)), 40, true, "64 an hour from one address and 104 an hour from many"),
            (after_five(None, None), 40, true, "46 a day from many, and the directory alone 5 until an administrator"),
            (
                usual,
                -1,
                false,
                "no limit, because softLockout.extraGuesses is -1, whereas the directory alone allows 10",
            ),
            (Some(Lockout::Never), 40, false, "no limit, because the directory never locks"),
            (None, 40, false, "its lockout policy is not known"),
        ] {
            let said = allowed(lockout, &SoftLockout { extra_guesses, ..SoftLockout::default() });
            let (Ok(message) | Err(message)) = &said;
            assert!(said.is_ok() == is_limited && message.contains(words), "{said:?}");
        }
    }
}
