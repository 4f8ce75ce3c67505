//! Guarantee B: the user is rejected only while guesses have used up the failures that soft lockout allows, and for no
//! longer than a lockout would last. A password that has failed once is never rejected for longer than it would be
//! without account state tracking.

use super::guessing::may_be_blocked;
use super::history::{Event, Failure, History, Login, ROUNDING, SEEN};
use crate::fixture::Place;
use crate::setup::{Kind, Policy, Rights, SHORT_MAX_TTL_SECONDS};

/// Two tries that are at least this many seconds apart look like a person who types the password again.
const PAUSE: f64 = 1.1;

/// Checks whether the proxies were allowed to reject a login with the correct password without forwarding it.
pub(super) fn judge(history: &History, login: &Login) -> Result<(), String> {
    let now = login.span.began;
    let gave_up_waiting = login.code != 49 && login.was_slow();
    if gave_up_waiting || lock_end(history).is_some_and(|end| now < end) || may_be_remembered(history, login) {
        return Ok(());
    }
    let Some(reserve) = history.setup.reserve else {
        return Err("B: the owner is refused, and there is no soft lockout".to_owned());
    };
    if is_known_as_right(history, login) {
        return Err("B: the owner is refused with a password that has logged in".to_owned());
    }
    // Without the service account, the proxies count failures themselves, under the strictest policy of all scenarios
    // that share this directory.
    if !login.had_service_account {
        return Ok(());
    }
    match attempt_for(history, login, assumed_policy(history), reserve) {
        Some(attempt) => Err(format!("B: the owner is refused, although {attempt}")),
        None => Ok(()),
    }
}

/// Returns the policy that the proxies go by. If they cannot read which one applies, they assume the strictest that
/// they see.
pub(super) fn assumed_policy(history: &History) -> Policy {
    let (policy, default) = (history.setup.policy, history.default);
    let longer = |one: Option<u64>, other: Option<u64>| one.zip(other).map(|(one, other)| one.max(other));
    match history.setup.rights {
        // The proxies see the policies of all other scenarios in the same directory, and none is stricter than this
        // one.
        Rights::NoCounter if history.kind == Kind::FreeIpa => Policy::for_good(2),
        Rights::NoPolicy if history.kind.is_active_directory() => Policy {
            threshold: policy.threshold.min(default.threshold),
            window_seconds: longer(policy.window_seconds, default.window_seconds),
            lock_seconds: longer(policy.lock_seconds, default.lock_seconds),
        },
        _ => policy,
    }
}

/// Returns when the proxies must have seen the end of the last lock.
fn lock_end(history: &History) -> Option<f64> {
    let lasts = history.setup.policy.lock_seconds.map_or(f64::INFINITY, |seconds| seconds as f64);
    history.locked.map(|since| since + lasts + ROUNDING).or(history.cleared.map(|cleared| cleared + SEEN))
}

fn failure_of<'h>(history: &'h History, login: &Login) -> Option<&'h Failure> {
    history.failures.iter().rfind(|failure| failure.password == login.password)
}

/// Whether the negative cache may still refuse the right password. It can have failed earlier, because it was tried
/// before it was set, or while the account was locked.
fn may_be_remembered(history: &History, login: &Login) -> bool {
    let Some(failure) = failure_of(history, login) else { return false };
    let (now, failed) = (login.span.began, failure.span.ended);
    let is_tied = !failure.may_lack_read
        && if failure.was_locked { history.setup.rights == Rights::Full } else { history.shows_state() };
    let ends_it = |event| match event {
        Event::Change(Place::Proxy) | Event::Flush => is_tied,
        Event::Restart => history.setup.forgets(),
        Event::Change(Place::Elsewhere) | Event::Unlock | Event::Rename => false,
    };
    if (failed..now - history.hearing()).contains(&history.last(ends_it)) {
        return false;
    }
    if is_tied && !login.may_lack_read() {
        return now < history.changed().max(failed) + SEEN;
    }
    let policy = assumed_policy(history);
    let failures = most_failures(history, now, policy);
    let has_expired = history.setup.has_short_ttls && now > failed + SHORT_MAX_TTL_SECONDS as f64 + ROUNDING;
    !has_expired || failures > 0 && failures + 3 > policy.threshold
}

/// Whether the password has logged in since the proxies last lost their state, and gossip has had the time to tell all
/// members.
fn is_known_as_right(history: &History, login: &Login) -> bool {
    let heard = login.span.began - history.hearing();
    let is_heard = |at: f64| at > history.forgot() && at < heard;
    history.last(|event| event == Event::Restart) < heard
        && history.successes.iter().any(|success| success.password == login.password && is_heard(success.span.ended))
}

/// Returns why soft lockout must have an attempt left for this login, or `None` if that is not certain.
fn attempt_for(history: &History, login: &Login, policy: Policy, reserve: u32) -> Option<String> {
    let now = login.span.began;
    let limit = policy.threshold - reserve.min(policy.threshold - 2).max(1);
    let failures = most_failures(history, now, policy);
    let counting = format!("at most {failures} failures count, and the limit is {limit}");
    if failures == 0 || failures + 1 < limit {
        return Some(counting);
    }
    let claim = claim(history, login, policy.threshold)?;
    if failures < limit {
        return Some(format!("{counting}, and {claim}"));
    }
    let failed = history.last_failure();
    // In OpenDJ and FreeIPA, the failure count starts over when a lockout ends. In the other directories the failures
    // outlast the lockout, so one more would lock the account again. OpenLDAP spares the one that clears the lockout.
    let is_failure_harmless = match history.kind {
        Kind::OpenDj | Kind::FreeIpa => true,
        Kind::OpenLdap => history.had_locked(now) || !history.is_close_to_lock(1),
        Kind::DirectoryServer389 | Kind::Samba | Kind::ThreeControllers => false,
    };
    if history.locked.is_some() && history.setup.rights == Rights::Full && is_failure_harmless {
        return Some(format!("the lock is over, and {claim}"));
    }
    let since_failure = |at: f64, seen: f64| at > failed.max(history.forgot()) && at + seen < now;
    let reason = if since_failure(history.last(|event| event == Event::Flush), history.hearing()) {
        "it was flushed"
    } else if history.shows_state() && since_failure(history.changed() - 1.0, SEEN + 1.0) {
        "the password was changed"
    } else if policy.lock_seconds.is_some_and(|seconds| failed + seconds as f64 + ROUNDING < now) {
        "a lock would have ended"
    } else {
        return None;
    };
    (failures + 1 < policy.threshold).then(|| format!("{counting}, {reason}, and {claim}"))
}

/// Returns why the login is entitled to the attempt that soft lockout reserves for the user, if it is.
fn claim(history: &History, login: &Login, threshold: u32) -> Option<&'static str> {
    let mut tries = history.logins.iter().filter(|earlier| earlier.password == login.password);
    // A password is not entitled to the attempt that is reserved for the user if it has failed, unless it failed only
    // once and before the last password change. Nor is it entitled if it was sent as many times as the lockout
    // threshold before that change, because it is then probably stored in a device.
    let earlier = tries.clone().filter(|one| one.span.began < history.changed() + SEEN).count() as u32;
    let is_seen = history.shows_state() && history.changed() + SEEN < login.span.began;
    let failures = || history.failures.iter().filter(|failure| failure.password == login.password);
    let has_second_chance =
        is_seen && failures().count() == 1 && failures().all(|it| it.span.ended < history.changed());
    if earlier >= threshold || (failure_of(history, login).is_some() && !has_second_chance) {
        return None;
    }
    let last_of_source = history.logins.iter().rfind(|earlier| earlier.source == login.source);
    if last_of_source.is_none_or(|last| last.code == 0 && last.password == login.password) {
        return Some("her source has not been failing");
    }
    // An earlier attempt from a blocked source does not count, because no proxy has looked at its password.
    let last = tries.next_back().filter(|last| last.code == 49 && !may_be_blocked(history, last))?;
    let is_remembered =
        last.span.began > history.last(|event| matches!(event, Event::Restart | Event::Flush | Event::Change(_)));
    (is_remembered && last.span.ended + PAUSE < login.span.began).then_some("she tries again after a pause")
}

/// Returns an upper bound for the failures that a proxy may be counting.
fn most_failures(history: &History, now: f64, policy: Policy) -> u32 {
    if policy.window_seconds.is_some_and(|seconds| history.last_failure() + seconds as f64 + ROUNDING < now) {
        return 0;
    }
    let logins = history.successes.iter().map(|success| success.span.began);
    let login = logins.filter(|began| began + history.hearing() < now).fold(f64::MIN, f64::max);
    let recently = login.max(now - SEEN);
    // A proxy may still rely on an older account read, so assume that each failure count that the test saw stayed valid
    // until the test's next read.
    let older = history.readings.iter().rposition(|(_, span)| span.ended < now - SEEN).unwrap_or(0);
    let readings = history.readings[older..].iter().filter(|(_, span)| span.began > login);
    let shown = readings.map(|(counter, _)| counter.failures).max().unwrap_or(0);
    let forwarded = history.failures.iter().filter(|failure| failure.span.ended > login);
    let unshown = forwarded.clone().filter(|failure| failure.span.ended > recently && !failure.counts);
    // The proxies may rely on their own failure count if the directory's is hidden, or if the controllers are behind
    // one address: one controller does not show that an unlock has cleared the failures at another.
    let counts_alone = history.setup.rights == Rights::NoCounter || history.setup.has_one_address;
    let own_count = if counts_alone { forwarded.clone().count() } else { 0 };
    // 389 DS loses failures that coincide with a password change. A proxy counts them until they should have appeared
    // in the directory's failure count.
    let lost = forwarded.clone().filter(|failure| failure.span.ended > recently).count();
    (shown + unshown.count() as u32).max(own_count.max(lost) as u32)
}
