//! Promise A: nothing that passes the proxies locks the account. Where they cannot make sure, they do not say "safe".

use super::Said;
use super::history::{Event, Failure, History};
use crate::fixture::Place;
use crate::setup::Rights;

/// Judges a lock that came about through the proxies.
pub(super) fn judge(history: &History, said: Said) -> Result<(), String> {
    let setup = &history.setup;
    let newest = history.failures.last().expect("a failure before the lock");
    if newest.has_raced && setup.reserve.is_some() && excuses_logins_in_flight(history, said) {
        return Ok(());
    }
    // A good password always passes, and a hidden change leaves it good.
    let was_good = history.successes.iter().any(|success| success.password == newest.password);
    if was_good && setup.rights == Rights::NoChange && said.last_attempt && !said.safe {
        return Ok(());
    }
    // With a hidden counter, the proxies have only their own count, and a flush or a new password overrules it.
    let overruled = history.last(|event| matches!(event, Event::Flush | Event::Change(Place::Proxy)));
    let before = before_the_lock(history).map_or(0.0, |failure| failure.span.began);
    let lost_count = setup.rights == Rights::NoCounter && (history.forgot() > 0.0 || overruled > before);
    if setup.reserve.is_some() && history.knows_policy() && !lost_count {
        return Err("A: the account is locked".to_owned());
    }
    // Without the soft lockout, "safe" speaks of one old password that comes one bind at a time.
    let mut last = history.failures.iter().rev().filter(|failure| failure.counts).take(setup.policy.threshold as usize);
    let is_one_password = last.all(|failure| {
        failure.password == newest.password
            && !failure.was_slow
            && !failure.has_raced
            && failure.span.began > history.last(|_| true)
    });
    if said.safe && (setup.reserve.is_some() || is_one_password) {
        return Err("the account is locked, and bindproxy_lockout_safe was 1".to_owned());
    }
    Ok(())
}

/// Returns true if one of the manual's two causes holds for a lock by the logins in flight, and the proxies have named it.
pub(super) fn excuses_logins_in_flight(history: &History, said: Said) -> bool {
    let room = history.setup.policy.threshold.saturating_sub(2) as usize;
    let newest = history.failures.last().expect("a failure before the lock");
    let sent_together = history.failures.iter().rev().take_while(|failure| failure.password == newest.password).count();
    (said.too_little_room && history.setup.members > room) || (said.too_many_logins && sent_together > room)
}

/// Returns the last failure that left the account open. Of logins that were sent together, some may have met the lock.
fn before_the_lock(history: &History) -> Option<&Failure> {
    let mut failures = history.failures.iter().rev().skip(1);
    match history.readings.last() {
        Some((_, read)) if history.is_close_to_lock(1) => failures.find(|failure| failure.span.began < read.began),
        Some(_) | None => failures.next(),
    }
}
