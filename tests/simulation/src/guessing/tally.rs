//! Counts the passwords that an attacker was able to test, and compares the count with the guess limit in every time
//! interval.

use std::collections::HashSet;
use std::hash::Hash;
use std::ops::Range;
use std::time::Duration;

use bindproxy_core::time::Tick;

use super::Terms;

/// Time intervals with more tested passwords than this are not examined. It is several times the default guess limit.
const MAX_CHECKS: usize = 400;

/// The evidence that an attacker was able to test a wrong password, meaning that it would have logged in had it been
/// correct.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// The directory has checked the password.
    Forwarded,
    /// A member has reported that it throttled the password.
    Throttled,
    /// The attacker then sent the correct password in the same way, and it reached the directory.
    RightOneFollowed,
}

/// Times in ascending order.
#[derive(Debug, Default)]
struct Times(Vec<Tick>);

impl Times {
    fn add(&mut self, at: Tick) {
        self.0.insert(self.0.partition_point(|other| *other <= at), at);
    }

    fn since(&self, from: Tick) -> &[Tick] {
        &self.0[self.0.partition_point(|at| *at < from)..]
    }
}

#[derive(Debug)]
pub struct Tally<Password> {
    terms: Terms,
    /// The time for which the members cannot reach each other, so that each counts independently.
    parted: Range<Tick>,
    passwords: HashSet<Password>,
    /// The passwords that an attacker was able to test, ordered by the time at which they were sent.
    checks: Vec<(Tick, Proof)>,
    cleared: Times,
    freed: Times,
    /// The times of rejected binds. Only at one of them can the account have become locked without the proxy.
    failures: Times,
}

impl<Password: Eq + Hash> Tally<Password> {
    pub fn new(terms: Terms, parted: Range<Tick>) -> Self {
        Self {
            terms,
            parted,
            passwords: HashSet::new(),
            checks: Vec::new(),
            cleared: Times::default(),
            freed: Times::default(),
            failures: Times::default(),
        }
    }

    /// Notes a login, or anything else that clears the directory's failure count. All members know of it at `known`.
    pub fn counter_cleared(&mut self, known: Tick) {
        self.cleared.add(known);
    }

    /// Notes a flush or a password change, which unblocks sources. All members know of it at `known`.
    pub fn freed(&mut self, known: Tick) {
        self.freed.add(known);
    }

    /// Notes a rejection that may have locked the account, or would have done so without the proxy.
    pub fn failed(&mut self, at: Tick) {
        self.failures.add(at);
    }

    /// Returns true if a source that was blocked during this interval may be unblocked by its end. If the source's last
    /// password then logs in, that does not show that its earlier guesses could have.
    pub fn may_have_been_freed(&self, during: &Range<Tick>) -> bool {
        self.was_freed_since(during.start) || self.lock_ends(during) > 0
    }

    /// Returns true if a member may have learned of a flush or a password change since this time.
    pub fn was_freed_since(&self, since: Tick) -> bool {
        !self.freed.since(since).is_empty()
    }

    /// Counts a password that an attacker tested at `at`, and returns whether it is a new one.
    ///
    /// # Errors
    /// The error says by how much the guess limit is exceeded.
    pub fn checked(&mut self, password: Password, proof: Proof, at: Tick, now: Tick) -> Result<bool, String> {
        let is_unlimited = self.terms.reserve.is_some() && self.terms.extra_guesses.is_none();
        if is_unlimited || !self.passwords.insert(password) {
            return Ok(false);
        }
        self.checks.insert(self.checks.partition_point(|(other, _)| *other <= at), (at, proof));
        for first in (0..self.checks.len()).rev().take(MAX_CHECKS) {
            let checks = &self.checks[first..];
            let during = checks[0].0..now;
            let limit = self.limit(&during);
            if checks.len() > limit {
                let by = |proof| checks.iter().filter(|(_, other)| *other == proof).count();
                return Err(format!(
                    "{} passwords are checked in {:?}, and the limit is {limit}: {} were forwarded, {} held back, and {} \
                     followed by the right one",
                    checks.len(),
                    now.since(during.start),
                    by(Proof::Forwarded),
                    by(Proof::Throttled),
                    by(Proof::RightOneFollowed),
                ));
            }
        }
        Ok(true)
    }

    fn limit(&self, during: &Range<Tick>) -> usize {
        let Terms { threshold, window, reserve, extra_guesses, members, counters, .. } = self.terms;
        let (of_run, of_lock) = match reserve.zip(extra_guesses) {
            Some((reserve, extra)) => ((threshold + reserve) * counters, extra + reserve + 2 + 2 * members),
            None => (threshold * counters, threshold * counters),
        };
        let window_ends = window.map_or(0, |window| 1 + self.whole(window, during));
        let runs = 1 + window_ends + self.cleared.since(during.start).len();
        let locks = usize::from(reserve.is_some()) + self.lock_ends(during) + self.freed.since(during.start).len();
        let is_parted = !self.parted.is_empty() && self.parted.start <= during.end && during.start <= self.parted.end;
        let sides = if is_parted { members } else { 1 };
        sides as usize * (runs * of_run as usize + locks * of_lock as usize)
    }

    /// Returns the maximum number of lockouts that can have ended in this interval.
    fn lock_ends(&self, during: &Range<Tick>) -> usize {
        let lock_time = self.terms.lock_time();
        let rounding = self.terms.rounding;
        let earliest = Tick(during.start.0.saturating_sub((lock_time + rounding).as_millis() as u64));
        match self.failures.since(earliest).first() {
            Some(began) if began.after(lock_time) <= during.end.after(rounding) => 1 + self.whole(lock_time, during),
            Some(_) | None => 0,
        }
    }

    /// Returns how often a period fits into this time.
    fn whole(&self, period: Duration, during: &Range<Tick>) -> usize {
        ((during.end.since(during.start) + self.terms.rounding).as_millis() / period.as_millis()) as usize
    }
}
