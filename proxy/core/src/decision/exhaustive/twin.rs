//! The guarantees about blocking: replays the same incorrect passwords against a directory without the proxy, to
//! determine which sources may be blocked.

use std::collections::{BTreeMap, BTreeSet};

use super::directory::Password;

#[derive(Clone, Debug, Hash)]
pub(super) struct Twin {
    threshold: u32,
    extra_guesses: u32,
    members: u32,
    failures: u32,
    /// The incorrect passwords from each source since the account was locked. Empty while it is not locked.
    since_lock: BTreeMap<u8, BTreeSet<Password>>,
}

impl Twin {
    pub(super) fn new(threshold: u32, extra_guesses: u32, members: u32) -> Self {
        Self { threshold, extra_guesses, members, failures: 0, since_lock: BTreeMap::new() }
    }

    pub(super) fn failed(&mut self, source: u8, password: Password) {
        self.failures = self.threshold.min(self.failures + 1);
        if self.failures == self.threshold || !self.since_lock.is_empty() {
            let most = self.most_of_one_source();
            let passwords = self.since_lock.entry(source).or_default();
            if passwords.len() < most {
                passwords.insert(password);
            }
        }
    }

    /// Clears the failure count, as a login or the end of the observation window does. Neither ends a lockout.
    pub(super) fn clear_counter(&mut self) {
        self.failures = 0;
    }

    /// Ends the lockout, as a flush, a password change, or the end of the lockout duration does.
    pub(super) fn unlock(&mut self) {
        self.since_lock.clear();
    }

    /// Returns true if the account would be locked, and there have been enough guesses since to block this source.
    pub(super) fn may_block(&self, source: u8) -> bool {
        let all = self.since_lock.values().map(BTreeSet::len).sum::<usize>() as u32;
        // The user's new password may be the third password from the user's source.
        let is_guessing = self.since_lock.get(&source).is_some_and(|passwords| passwords.len() >= 2);
        all > 0 && (all >= self.extra_guesses || (is_guessing && all >= self.extra_guesses / 2))
    }

    /// A source is blocked at half of the guess limit, so whatever it sends after that must not get other sources
    /// blocked.
    fn most_of_one_source(&self) -> usize {
        ((self.extra_guesses / 2).max(3) + 2 * self.members) as usize
    }
}
