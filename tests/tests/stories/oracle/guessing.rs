//! The guarantees about guessing: an attacker can test no more passwords than the stated guess limit, and that limit
//! rejects the user only if the same failures would have locked the account without the proxy.

use std::ops::Range;
use std::time::Duration;

use bindproxy_core::time::Tick;
use bindproxy_simulation::guessing::{Proof, Tally, Terms, Twin};

use super::history::{Event, History, Login, ROUNDING, SEEN};
use super::user::assumed_policy;
use crate::setup::{Kind, Policy, Rights};
use crate::tap::Span;

/// Checks a sequence of incorrect passwords that ended with the correct one. If the correct one reached the directory,
/// any of the others would have too, so the attacker has effectively tested even those that the proxies answered
/// themselves. Returns how many passwords are known to have been tested.
pub(crate) fn judge_run(history: &History, run: &[Login], has_right_one_passed: bool) -> Result<usize, String> {
    let Some((first, last)) = run.first().zip(run.last()).filter(|_| history.knows_policy()) else { return Ok(0) };
    let mut tally = tally(history, last.span.ended);
    let now = tick(history.logins.last().unwrap_or(last).span.ended);
    let is_proof = has_right_one_passed && !tally.may_have_been_freed(&(tick(first.span.began)..now));
    let mut checked = 0;
    for guess in run {
        let proof = match history.failures.iter().find(|failure| failure.password == guess.password) {
            Some(failure) if !failure.was_locked => Proof::Forwarded,
            None if is_proof && guess.code == 49 => Proof::RightOneFollowed,
            Some(_) | None => continue,
        };
        tally.checked(&guess.password, proof, tick(guess.span.began), now)?;
        checked += 1;
    }
    Ok(checked)
}

/// Returns a tally of the guesses that the account may receive, with all events before this time that raised the guess
/// limit.
fn tally<'h>(history: &History, before: f64) -> Tally<&'h str> {
    let mut tally = Tally::new(terms(history, history.setup.policy), Tick(0)..Tick(0));
    for success in history.successes.iter().filter(|success| success.span.began < before) {
        tally.counter_cleared(tick(success.span.ended + history.hearing()));
    }
    for &(event, span) in &history.events {
        let known = tick(span.ended + SEEN);
        let is_forgotten = event == Event::Restart && history.setup.forgets();
        if is_forgotten || matches!(event, Event::Change(_) | Event::Unlock) {
            tally.counter_cleared(known);
        }
        if is_forgotten || matches!(event, Event::Change(_) | Event::Flush) {
            tally.freed(known);
        }
    }
    let refusals = history.logins.iter().filter(|login| login.code != 0).map(|login| login.span);
    for span in refusals.chain(history.locks_elsewhere.iter().copied()) {
        tally.failed(tick(span.began));
        tally.failed(tick(span.ended));
    }
    tally
}

/// Returns true if the guess limit may have blocked the source of this login. This does not query any proxy.
pub(super) fn may_be_blocked(history: &History, login: &Login) -> bool {
    let policy = assumed_policy(history);
    let mut twin = Twin::new(terms(history, policy));
    let mut cleared: Vec<_> = history.successes.iter().map(|success| known(success.span, history.hearing())).collect();
    // If the proxies can read no failure count, or only that of one controller among several, they cannot see that the
    // failure count was cleared.
    let sees_counter = history.setup.rights != Rights::NoCounter && !history.setup.has_one_address;
    let change_clears =
        matches!(history.kind, Kind::OpenLdap | Kind::DirectoryServer389 | Kind::OpenDj) && history.shows_state();
    for &(event, span) in &history.events {
        match event {
            Event::Flush => twin.flushed(known(span, history.hearing())),
            Event::Change(_) if history.shows_state() => twin.changed(known(span, SEEN)),
            Event::Unlock if sees_counter && history.had_locked(span.began) => cleared.push(known(span, 0.0)),
            Event::Change(_) | Event::Unlock | Event::Restart | Event::Rename => {}
        }
        if matches!(event, Event::Change(_)) && change_clears {
            cleared.push(known(span, SEEN));
        }
    }
    cleared.sort_by_key(|during| during.start);
    cleared.into_iter().for_each(|during| twin.counter_cleared(0, during));

    let mut failures = Vec::new();
    for earlier in history.logins.iter().filter(|earlier| earlier.code != 0 && earlier.span.began < login.span.began) {
        twin.refused(earlier.source, &earlier.password, tick(earlier.span.ended));
        if !history.was_right(earlier) {
            failures.push(earlier.span);
        }
    }
    for span in &history.locks_elsewhere {
        failures.extend(vec![*span; history.setup.policy.threshold as usize]);
    }
    failures.sort_by_key(|span| tick(span.ended));
    failures.into_iter().for_each(|span| twin.failed(known(span, 0.0)));
    // A member whose account read takes too long keeps blocking the source.
    if login.may_lack_read() {
        return twin.may_block_unread(&login.source, tick(login.span.began));
    }
    twin.may_block(&login.source, tick(login.span.began))
}

fn terms(history: &History, policy: Policy) -> Terms {
    Terms {
        threshold: policy.threshold,
        window: policy.window_seconds.map(Duration::from_secs),
        lock: policy.lock_seconds.map(Duration::from_secs),
        reserve: history.setup.reserve,
        extra_guesses: history.setup.guess_limit(),
        members: history.setup.members as u32,
        counters: 1,
        rounding: Duration::from_secs_f64(ROUNDING),
    }
}

/// Returns the time from the start of an event until the proxies must know of it.
fn known(span: Span, delay: f64) -> Range<Tick> {
    tick(span.began)..tick(span.ended + delay)
}

fn tick(seconds: f64) -> Tick {
    Tick((seconds * 1_000.0) as u64)
}
