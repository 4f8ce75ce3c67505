//! Guarantee A: no bind that passes through the proxies locks the account. Where the proxies cannot guarantee that,
//! they do not report "safe".

use super::Said;
use super::history::{Event, Failure, History, Login, SLOW};
use crate::setup::Rights;
use crate::tap::Forwarded;

/// Checks whether a lockout that was caused by binds through the proxies violates the guarantee.
pub(super) fn judge(history: &History, said: Said) -> Result<(), String> {
    let setup = &history.setup;
    let newest = history.failures.last().expect("a failure before the lock");
    if newest.has_raced && setup.reserve.is_some() && excuses_logins_in_flight(history, said) {
        return Ok(());
    }
    // The password that last worked is always forwarded. If the service account cannot see a password change, the
    // proxies still take the old password to be correct, and its failure may lock the account. That is acceptable only
    // if they have warned about it.
    let was_good = history.successes.iter().any(|success| success.password == newest.password);
    if was_good && setup.rights == Rights::NoChange && said.last_attempt && !said.safe {
        return Ok(());
    }
    // If the directory's failure count is hidden, the proxies have only their own count. A flush, or a restart that
    // loses their state, resets their count while the directory may go on counting.
    let overruled = history.last(|event| event == Event::Flush);
    let before = before_the_lock(history).map_or(0.0, |failure| failure.span.began);
    let lost_count = setup.rights == Rights::NoCounter && (history.forgot() > 0.0 || overruled > before);
    if setup.reserve.is_some() && history.knows_policy() && !lost_count {
        return Err("A: the account is locked".to_owned());
    }
    // Without the soft lockout, "safe" promises only that one old password, sent one bind at a time, cannot lock the
    // account.
    let mut last = history.failures.iter().rev().filter(|failure| failure.counts).take(setup.policy.threshold as usize);
    let is_one_password = last.all(|failure| {
        failure.password == newest.password
            && !failure.may_lack_read
            && !failure.has_raced
            && failure.span.began > history.last(|_| true)
    });
    if said.safe && (setup.reserve.is_some() || is_one_password) {
        return Err("the account is locked, and bindproxy_lockout_safe was 1".to_owned());
    }
    Ok(())
}

/// Returns true if the proxies forwarded this burst of guesses without protection for the reason that the manual
/// documents, and reported it: the user's last login did not read the account, and no guess was forwarded before the
/// time limit for the account read had run out.
pub(super) fn was_first_read_late(history: &History, burst: &[Login], forwarded: &[Forwarded], said: Said) -> bool {
    let Some(last_login) = history.logins.iter().rfind(|login| login.code == 0) else { return false };
    let began = burst.iter().map(|login| login.span.began).fold(f64::MAX, f64::min);
    said.too_many_guesses
        && !last_login.had_service_account
        && forwarded.iter().all(|asked| asked.span.began > began + SLOW)
}

/// Returns true if a lock by concurrent logins has one of the two causes that the manual documents, and the proxies
/// have reported that cause: too many members for the threshold, or too many logins in flight.
pub(super) fn excuses_logins_in_flight(history: &History, said: Said) -> bool {
    let room = history.setup.policy.threshold.saturating_sub(2) as usize;
    let newest = history.failures.last().expect("a failure before the lock");
    let sent_together = history.failures.iter().rev().take_while(|failure| failure.password == newest.password).count();
    (said.too_little_room && history.setup.members > room) || (said.too_many_logins && sent_together > room)
}

/// Returns the last failure that left the account unlocked. That need not be the second-to-last failure: of several
/// concurrent logins, some may have arrived after the lock.
fn before_the_lock(history: &History) -> Option<&Failure> {
    let mut failures = history.failures.iter().rev().skip(1);
    match history.readings.last() {
        Some((_, read)) if history.is_close_to_lock(1) => failures.find(|failure| failure.span.began < read.began),
        Some(_) | None => failures.next(),
    }
}
