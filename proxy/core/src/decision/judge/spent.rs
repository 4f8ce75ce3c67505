//! Computes how many failures count for an account: those in the directory's failure count, and those that it cannot
//! show yet.

use std::time::Duration;

use crate::account::decide::SETTLING_TIME;
use crate::account::{AccountState, DirectoryTime, LockoutPolicy, PasswordChange, TIMESTAMP_ROUNDING};
use crate::store::record::{FailedAttempt, Record, ServerTag, ServerTags};
use crate::time::Tick;

/// The time that a failure or a password change at one server may take to reach another.
pub(super) const REPLICATION_DELAY: Duration = Duration::from_secs(60);
/// The time that a failure may take to come back from the provider to an OpenLDAP consumer, which does not count
/// failures itself.
const CONSUMER_DELAY: Duration = Duration::from_secs(300);
/// The time within which a server may still count a bind that the proxy has given up.
const UNANSWERED_DELAY: Duration = Duration::from_secs(300);

/// The failures of one account, as one server shows them at one moment.
#[derive(Clone, Copy, Debug)]
pub(in crate::decision) struct FailureCount<'a> {
    pub policy: LockoutPolicy,
    pub record: &'a Record,
    /// `None` if the account could not be read.
    pub state: Option<&'a AccountState>,
    pub server: ServerTags,
    pub now: Tick,
}

impl FailureCount<'_> {
    /// Returns the number of failures that count: the directory's failure count, or more if the members have forwarded
    /// failures that it cannot show yet. Going by the directory's count alone, an attacker would get a fresh failure
    /// budget at each replica.
    pub(in crate::decision) fn spent(&self) -> u32 {
        self.by_record(|_| true).max(self.counter().unwrap_or(0))
    }

    /// Like [`Self::spent`], but without the failures that may merely have survived the last login at an OpenLDAP
    /// provider. Throttling passwords because of those costs little, but a user must not be blocked for failures that a
    /// login has cleared.
    pub(super) fn spent_for_certain(&self) -> u32 {
        let before_login = self.by_record(|at| self.record.last_success() > Some(at));
        self.by_record(|_| true).saturating_sub(before_login).max(self.counter().unwrap_or(0))
    }

    /// Returns the failure count, including the failures in the account's record that the directory's count may lack.
    /// `is_meant` selects those failures by their time.
    fn by_record(&self, is_meant: impl Fn(Tick) -> bool) -> u32 {
        let mut adds_up = self.state.is_some_and(|state| state.directory.counts_per_server());
        let mut spent = 0_u32;
        for (at, failed) in self.record.failures().filter(|(at, failed)| is_meant(*at) && !self.has_ended(*at, failed))
        {
            // Each domain controller shows only its own failures, but they add up. So once one failure is missing from
            // this controller's count, all later ones come on top of it: one at DC1 and then two at DC2 are three,
            // although DC2 shows 2. The same holds after a bind that the directory has not answered yet.
            if self.may_be_missing(at, &failed) || (adds_up && spent > 0) {
                adds_up |= failed.shown_by == Some(ServerTag::UNANSWERED);
                // Two members that failed at the same moment may have stored the same count, so each failure adds at
                // least one.
                spent = failed.spent.max(spent.saturating_add(1));
            }
        }
        spent
    }

    /// Returns how many of the counted failures the members have forwarded themselves. Only these use up the attempt
    /// that is kept for the user: if a mapped drive has failed three times with NTLM, the user must still be able to
    /// log in, just as without the proxy.
    pub(super) fn forwarded(&self) -> u32 {
        let counting = self.record.failures().filter(|(at, failed)| !self.has_ended(*at, failed));
        // A failure that was recorded with a lower failure count than the one before shows that the count was reset in
        // between.
        let forwarded = counting.fold(0_u32, |earlier, (_, failed)| failed.spent.min(earlier.saturating_add(1)));
        // If the directory shows no failure count, all known failures are the proxy's own. Use their total, because the
        // account's record may have dropped some of the individual failures.
        if self.counter().is_some() { forwarded } else { self.spent() }
    }

    /// Returns true if a counted failure has not appeared in any server's failure count.
    pub(super) fn has_unshown_failure(&self) -> bool {
        let mut unshown = self.record.failures().filter(|(_, failed)| failed.shown_by.is_none());
        unshown.any(|(at, failed)| !self.has_ended(at, &failed) && self.may_be_missing(at, &failed))
    }

    pub(super) fn counter(&self) -> Option<u32> {
        self.state?.failures
    }

    /// Returns the time of the last failure that the directory shows.
    fn last_shown(&self) -> Option<Tick> {
        Some(self.tick_of(self.state?, self.state?.last_failure?))
    }

    /// Like [`Self::last_shown`], or the time of the first failure where only that one has a time, as at 389 DS.
    pub(super) fn last_dated(&self) -> Option<Tick> {
        self.last_shown().or_else(|| Some(self.tick_of(self.state?, self.state?.failures_began?)))
    }

    pub(in crate::decision) fn tick_of(&self, state: &AccountState, time: DirectoryTime) -> Tick {
        let ago = u64::try_from(state.read_at.since(time).as_millis()).unwrap_or(u64::MAX);
        Tick(self.now.0.saturating_sub(ago))
    }

    /// Returns true if the failure was never counted, or was ended by the observation window, a password change, or a
    /// success.
    fn has_ended(&self, at: Tick, failed: &FailedAttempt) -> bool {
        if failed.spent == 0
            || self.policy.window.is_some_and(|window| self.now.since(at) > window + TIMESTAMP_ROUNDING)
        {
            return true;
        }
        if self.was_cleared_by_change(at, failed) {
            return true;
        }
        // A login clears the failures before it. But an OpenLDAP consumer forwards failures to its provider, and a
        // login there clears only those that have already come back. The others arrive later and still count, so we
        // would allow too many guesses if we took them for cleared.
        self.record.last_success() > Some(at) && !self.may_be_at_provider(failed)
    }

    /// Returns true if the password was changed after this failure, at a directory that clears the failure count with a
    /// change. A failure under the new password version is never cleared, however close the two times are.
    fn was_cleared_by_change(&self, at: Tick, failed: &FailedAttempt) -> bool {
        let Some(state) = self.state.filter(|state| !state.directory.keeps_failures_after_change()) else {
            return false;
        };
        let PasswordChange::Password(changed) = state.changed else { return false };
        failed.presented.version != Some(state.password_version)
            && self.tick_of(state, changed).after(TIMESTAMP_ROUNDING) >= at
    }

    fn may_be_at_provider(&self, failed: &FailedAttempt) -> bool {
        failed.shown_by.is_none()
            && self.state.is_some_and(|it| it.failures.is_some() && it.directory.may_count_at_provider())
    }

    /// Returns true if the failure count that was read may lack this failure, so that the members must count it
    /// themselves. Otherwise the directory's count is trusted, because only it shows that the help desk has unlocked
    /// the account.
    fn may_be_missing(&self, at: Tick, failed: &FailedAttempt) -> bool {
        let Some(state) = self.state.filter(|state| state.failures.is_some()) else { return true };
        let age = self.now.since(at);
        // The entry lists only older failures. Either the server lacks this one, or its clock is behind and its
        // failures look as if they had left the observation window.
        let is_behind = self.last_shown().is_some_and(|last| last.after(TIMESTAMP_ROUNDING) < at);
        match failed.shown_by {
            Some(ServerTag::UNANSWERED) => age < UNANSWERED_DELAY,
            Some(_) if state.directory.lists_failures() && is_behind => true,
            // This server has shown the failure before, so a count that lacks it now was reset.
            Some(server) if self.server.has(server) => false,
            // Another server has shown the failure. Replication takes a while, and `badPwdCount` is never replicated.
            Some(_) => state.directory.counts_per_server() || age < REPLICATION_DELAY,
            None if self.may_be_at_provider(failed) => age < CONSUMER_DELAY,
            // No server has shown the failure. A plugin may be about to count it; after `SETTLING_TIME`, it was
            // evidently not counted.
            None => age < SETTLING_TIME,
        }
    }
}
