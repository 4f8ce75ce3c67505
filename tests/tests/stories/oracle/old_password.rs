//! Guarantee C: one old password costs one failed bind. With account state tracking, it never costs more failures than
//! without.

use super::history::{Event, Failure, History, ROUNDING, SEEN};
use crate::setup::{HOUR, Kind, Rights, SHORT_TTL_SECONDS};
use crate::tap::Forwarded;

/// Checks that the newest failure is not one too many for its password.
pub(super) fn judge(history: &History) -> Result<(), String> {
    if history.may_be_suspect {
        return Ok(());
    }
    let (newest, before) = history.failures.split_last().unwrap();
    let reason_to_ask = history.last(|event| event != Event::Restart || history.setup.forgets());
    let since = reason_to_ask.max(history.cleared.unwrap_or(f64::MIN));
    let is_repeated = |failure: &&Failure| failure.password == newest.password && failure.span.began > since;
    let earlier: Vec<&Failure> = before.iter().filter(is_repeated).filter(|failure| !failure.was_locked).collect();
    let Some(previous) = earlier.last().filter(|_| !newest.was_locked && !newest.has_raced) else { return Ok(()) };

    let settled = history.last(|event| matches!(event, Event::Change(_) | Event::Unlock)) + SEEN;
    let was_certain = previous.span.began > settled || still_shows_former_password(history, previous, newest);
    let is_clear = |failure: &Failure| failure.counts && !failure.may_lack_read;
    let certain = earlier.iter().filter(|failure| failure.span.began > settled && is_clear(failure)).count();
    let is_retry = certain <= 1 && may_retry(history, previous, newest);
    if history.shows_state() && was_certain && is_clear(previous) && is_clear(newest) && !is_retry {
        return Err(format!("C: {} has failed twice, at {:.2} s and now", newest.password, previous.span.began));
    }
    // Without account state tracking, a failure is cached for each spelling of the name: briefly the first time, and
    // then for `ttlSeconds`. So a third failure under one name is always too many.
    let same_name = earlier.iter().filter(|failure| failure.name == newest.name && failure.span.began > settled);
    if !history.setup.has_short_ttls && same_name.count() >= 2 {
        return Err(format!(
            "worse than without `directory`: {} has failed three times under one name",
            newest.password
        ));
    }
    Ok(())
}

/// Whether the proxies must know that the failed password is the one from before the password change, because it was
/// the last to log in. They need not forward that password a second time while its failure is within the policy's
/// observation window.
fn still_shows_former_password(history: &History, previous: &Failure, newest: &Failure) -> bool {
    let known_since = history.last(|event| event == Event::Flush).max(history.forgot());
    let mut logins = history.successes.iter().filter(|success| success.span.began > known_since);
    let was_last_good = logins.next_back().is_some_and(|success| success.password == previous.password);
    let window = history.setup.policy.window_seconds.unwrap_or(HOUR) as f64;
    was_last_good && history.setup.rights == Rights::Full && newest.span.ended + ROUNDING < window
}

/// A password that has never succeeded may get one retry after its TTL, unless another has logged in since.
fn may_retry(history: &History, previous: &Failure, newest: &Failure) -> bool {
    let is_ruled_out = |success: &Forwarded| {
        let is_since = success.span.began > previous.span.ended;
        is_since || (success.password == newest.password && success.span.began > history.forgot())
    };
    history.setup.has_short_ttls
        && newest.span.ended - previous.span.began >= SHORT_TTL_SECONDS as f64
        && !(history.kind.is_active_directory() || history.kind == Kind::FreeIpa)
        && !history.successes.iter().any(is_ruled_out)
}
