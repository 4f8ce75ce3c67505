//! Models a "twin" directory that receives the same incorrect passwords without the proxy. It determines which sources
//! may be blocked.
//!
//! The failure count of the modeled directory starts over one observation window after the last failure, as in Active
//! Directory. It goes on counting while the account is locked. A login clears the count, but does not end a lockout.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use bindproxy_core::time::Tick;

use super::Terms;

/// Each event is a time range: the event happened no earlier than the start, and all members know of it by the end.
#[derive(Debug)]
pub struct Twin<Source, Password> {
    terms: Terms,
    /// The latest consecutive failures, up to the lockout threshold.
    failures: VecDeque<Tick>,
    /// The events that cleared the failure count, by server.
    cleared: Vec<Vec<Range<Tick>>>,
    flushes: Vec<Range<Tick>>,
    changes: Vec<Range<Tick>>,
    /// The last failure that would have locked the account.
    locked: Option<Tick>,
    last_right_throttled: Option<Password>,
    /// For each source, its latest distinct passwords that have not logged in.
    refused: BTreeMap<Source, VecDeque<(Password, Tick)>>,
}

impl<Source: Ord, Password: Clone + PartialEq> Twin<Source, Password> {
    pub fn new(terms: Terms) -> Self {
        Self {
            terms,
            failures: VecDeque::new(),
            cleared: vec![Vec::new(); terms.counters as usize],
            flushes: Vec::new(),
            changes: Vec::new(),
            locked: None,
            last_right_throttled: None,
            refused: BTreeMap::new(),
        }
    }

    /// Counts a wrong password. It might have gone to any server.
    pub fn failed(&mut self, during: Range<Tick>) {
        self.end_window(during.start);
        self.failures.push_back(during.end);
        if self.failures.len() > self.terms.threshold as usize {
            self.failures.pop_front();
        }
        self.lock_at_threshold(during);
    }

    /// Notes that soft lockout throttles the correct password. That is not a failure, but the manual counts a prevented
    /// lockout (one that would have happened without the proxy) "from the password that exceeds the threshold, which
    /// may be Alice's own". Only the user's first attempt can be that password.
    pub fn throttled_right(&mut self, password: &Password, at: Tick) {
        if self.last_right_throttled.as_ref() != Some(password) {
            self.last_right_throttled = Some(password.clone());
            self.end_window(at);
            self.lock_at_threshold(at..at);
        }
    }

    fn end_window(&mut self, now: Tick) {
        let Terms { window, rounding, .. } = self.terms;
        if self.failures.back().zip(window).is_some_and(|(last, window)| now.since(*last) > window + rounding) {
            self.failures.clear();
        }
    }

    fn lock_at_threshold(&mut self, during: Range<Tick>) {
        let counts_all = |cleared: &Vec<Range<Tick>>| last_known(cleared, during.start) <= self.failures[0];
        if self.failures.len() == self.terms.threshold as usize && self.cleared.iter().any(counts_all) {
            self.locked = self.locked.max(Some(during.end));
        }
    }

    /// Notes a password that has not logged in, even the correct one, because the members cannot distinguish it from a
    /// guess.
    pub fn refused(&mut self, source: Source, password: Password, at: Tick) {
        // A source is blocked at half of the guess limit, so whatever it sends after that must not block other sources.
        let most = (self.terms.extra_guesses.unwrap_or_default() / 2).max(3) + 2 * self.terms.members;
        let passwords = self.refused.entry(source).or_default();
        passwords.retain(|(other, _)| *other != password);
        passwords.push_back((password, at));
        if passwords.len() > most as usize {
            passwords.pop_front();
        }
    }

    pub fn counter_cleared(&mut self, server: usize, during: Range<Tick>) {
        self.cleared[server].push(during);
    }

    pub fn flushed(&mut self, during: Range<Tick>) {
        self.flushes.push(during);
    }

    /// Notes a password change, which a member sees only by reading the account.
    pub fn changed(&mut self, during: Range<Tick>) {
        self.changes.push(during);
    }

    /// Returns true if the account would be locked when a bind begins, and there have been enough guesses to block its
    /// source.
    pub fn may_block(&self, source: &Source, began: Tick) -> bool {
        self.may_block_since(last_known(&self.flushes, began).max(last_known(&self.changes, began)), source, began)
    }

    /// Returns whether a source may be blocked at a member that has not read the account, and so cannot have seen a
    /// password change.
    pub fn may_block_unread(&self, source: &Source, began: Tick) -> bool {
        self.may_block_since(last_known(&self.flushes, began), source, began)
    }

    fn may_block_since(&self, freed: Tick, source: &Source, began: Tick) -> bool {
        let Some(extra_guesses) = self.terms.reserve.and(self.terms.extra_guesses) else { return false };
        let lock_time = self.terms.lock_time() + self.terms.rounding;
        let since = freed.max(Tick(began.0.saturating_sub(lock_time.as_millis() as u64)));
        let count = |passwords: &VecDeque<(Password, Tick)>| passwords.iter().filter(|(_, at)| *at >= since).count();
        let all = self.refused.values().map(count).sum::<usize>() as u32;
        let is_guessing = self.refused.get(source).is_some_and(|passwords| count(passwords) >= 3);
        self.locked >= Some(since) && (all >= extra_guesses || (is_guessing && all >= extra_guesses / 2))
    }
}

/// Returns the time of the last of these events that all members know of.
fn last_known(events: &[Range<Tick>], now: Tick) -> Tick {
    events.iter().rfind(|event| event.end < now).map_or(Tick(0), |event| event.start)
}
