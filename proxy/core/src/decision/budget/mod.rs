//! The soft lockout: how many failures an account has spent, and who gets the attempts that are left.
//!
//! Anybody may try until one attempt is left before the reserve. That one is kept for the owner. Beyond it there is one
//! more after a flush, after a change of the password, and whenever the directory's own lock would have ended; but never
//! one whose failure would lock the account.

use std::time::Duration;

use crate::account::{AccountState, DirectoryTime, Kind, Lock, LockoutPolicy, PasswordChange, ROUNDING};
use crate::store::record::{FailedAttempt, Record, ServerTag, SourceTag};
use crate::store::{FLUSH_ATTEMPT_LIFETIME, PasswordTags};
use crate::time::Tick;

/// A person needs at least this long to send a password again. A guesser does not send it again at all.
const MIN_RETYPE_PAUSE: Duration = Duration::from_secs(1);
/// Guessing is over when no other password was held back for this time.
const GUESSING_ENDS_AFTER: Duration = Duration::from_secs(10);
/// Where a lock has no end, the attempt that is kept for the owner is free for anybody after this time.
const MAX_RESERVATION: Duration = Duration::from_secs(900);

/// The time for which a failure may be on its way to the counter that is read: from another server, ...
const REPLICATION_DELAY: Duration = Duration::from_secs(60);
/// ... from the provider of an OpenLDAP consumer, which does not count by itself, ...
const CONSUMER_DELAY: Duration = Duration::from_secs(300);
/// ... and from a plugin that counts after the answer.
const PLUGIN_DELAY: Duration = Duration::from_secs(2);

/// The budget of one account at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Budget<'a> {
    pub policy: LockoutPolicy,
    /// As configured. See [`LockoutPolicy::reserve`].
    pub reserve: u32,
    pub record: &'a Record,
    /// `None` if the account could not be read.
    pub state: Option<&'a AccountState>,
    /// The server that was read.
    pub server: ServerTag,
    /// The last flush, or change of the password through a member.
    pub failures_forgotten_at: Option<Tick>,
    pub now: Tick,
}

/// A password that is not known to be right.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub password: PasswordTags,
    pub source: SourceTag,
    /// True if it was right before the last change of the account, and has not failed since.
    pub was_right: bool,
    /// See [`Record::is_stale`].
    pub is_stale: bool,
}

/// The attempts that are left in a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptsLeft {
    /// Every password is tried.
    Free,
    /// One attempt, for the owner.
    Reserved,
    Nothing,
}

impl Budget<'_> {
    /// Returns the number of failures from which passwords are held back.
    #[must_use]
    pub fn limit(&self) -> u32 {
        self.policy.max_failures.saturating_sub(self.policy.reserve(self.reserve))
    }

    /// Returns the larger of the directory's counter and of what it must be, by failures that it cannot show yet.
    #[must_use]
    pub fn spent(&self) -> u32 {
        let pending = self.record.failures().filter(|(at, wrong)| self.is_pending(*at, wrong));
        // Two members may have given their failures the same number.
        let forwarded = pending.fold(0_u32, |spent, (_, wrong)| wrong.spent.max(spent.saturating_add(1)));
        forwarded.max(self.counter().unwrap_or(0))
    }

    #[must_use]
    pub fn left(&self) -> AttemptsLeft {
        let spent = self.spent();
        // The directory counts nothing during a lock, and OpenLDAP does not lock again for the first failure after it.
        let is_first =
            || self.record.failures().all(|(at, wrong)| wrong.shown_by.is_some() || !self.is_pending(at, &wrong));
        let is_harmless =
            self.state.is_some_and(|state| state.lock.is_in_force() || (state.lock == Lock::Over && is_first()));
        if is_harmless || spent == 0 || spent.saturating_add(1) < self.limit() {
            AttemptsLeft::Free
        } else if self.would_lock(spent) {
            // The members' own count misses unlocks and logins elsewhere, so there an administrator knows better.
            let is_overruled = self.counter().is_none()
                && self.failures_forgotten_at >= self.last_failure()
                && self.has_extra_attempt();
            if is_overruled { AttemptsLeft::Reserved } else { AttemptsLeft::Nothing }
        } else if spent < self.limit() || self.has_extra_attempt() || self.has_held_long_enough(spent) {
            AttemptsLeft::Reserved
        } else {
            AttemptsLeft::Nothing
        }
    }

    /// Returns true if the password may be tried.
    #[must_use]
    pub fn allows(&self, candidate: &Candidate) -> bool {
        let (left, spent) = (self.left(), self.spent());
        if left == AttemptsLeft::Free || (candidate.was_right && !self.would_lock(spent)) {
            return true;
        }
        if left == AttemptsLeft::Nothing {
            return false;
        }
        let has_waited = self.has_held_long_enough(spent);
        let is_open = (has_waited || self.has_extra_attempt()) && self.is_quiet(candidate);
        if candidate.is_stale {
            // Most likely a device, which must leave an attempt to the owner.
            let leaves_one = !self.would_lock(spent.saturating_add(1));
            return is_open && (leaves_one || (has_waited && spent < self.limit()));
        }
        is_open || (self.welcomes_newcomers() && !self.has_been_failing(candidate)) || self.is_repeated(candidate)
    }

    /// Returns true if the attempt that is kept goes to a source that has not been failing. One that a shrunken reserve has
    /// given up does not, unless only devices have failed: guessers stay within the configured reserve.
    #[must_use]
    pub fn welcomes_newcomers(&self) -> bool {
        let only_devices = !self.record.has_no_attempts_since_success()
            && self.record.attempts_since_success().all(|other| other.is_stale);
        self.policy.reserve(self.reserve) == self.reserve || self.has_extra_attempt() || only_devices
    }

    fn counter(&self) -> Option<u32> {
        self.state?.failures
    }

    fn would_lock(&self, spent: u32) -> bool {
        spent.saturating_add(1) >= self.policy.max_failures
    }

    fn tick_of(&self, state: &AccountState, time: DirectoryTime) -> Tick {
        let ago = u64::try_from(state.read_at.since(time).as_millis()).unwrap_or(u64::MAX);
        Tick(self.now.0.saturating_sub(ago))
    }

    /// Returns true if a failure still counts, and the counter that was read may lack it.
    fn is_pending(&self, at: Tick, wrong: &FailedAttempt) -> bool {
        let age = self.now.since(at);
        if wrong.spent == 0 || self.policy.window.is_some_and(|window| age > window + ROUNDING) {
            return false;
        }
        let has_succeeded_since = self.record.last_success() > Some(at);
        let Some(state) = self.state else { return !has_succeeded_since };
        let was_cleared = match state.changed {
            PasswordChange::Password(time) if !state.directory.keeps_failures_after_change() => {
                wrong.presented.version != Some(state.password_version)
                    && self.tick_of(state, time).after(ROUNDING) >= at
            }
            _ => false,
        };
        match (state.failures, wrong.shown_by, state.directory) {
            _ if was_cleared => false,
            // A login at a consumer clears only the failures that have come back to it.
            (Some(_), None, Kind::OpenLdap) => age < CONSUMER_DELAY,
            _ if has_succeeded_since => false,
            (None, _, _) => true,
            (Some(_), Some(server), _) if server == self.server => false,
            // The failures at all controllers add up at the PDC emulator, and no other one learns the sum.
            (Some(_), Some(_), Kind::ActiveDirectory) => true,
            (Some(_), Some(_), _) => age < REPLICATION_DELAY,
            (Some(_), None, _) => age < PLUGIN_DELAY,
        }
    }

    /// Returns true if a flush or a new password has given an attempt that no new password has used yet.
    fn has_extra_attempt(&self) -> bool {
        let new = || self.record.failures().filter(|(_, wrong)| !wrong.presented.is_stale);
        let is_unused =
            |flushed: Tick| self.now < flushed.after(FLUSH_ATTEMPT_LIFETIME) && new().all(|(at, _)| at <= flushed);
        let has_new_password = |state: &AccountState| {
            let PasswordChange::Password(changed) = state.changed else { return false };
            let is_recent = self.policy.window.is_none_or(|window| state.read_at.since(changed) <= window);
            // Failures since then are known to be those of old passwords only if they passed here.
            let is_known =
                state.last_failure <= Some(changed) || self.last_failure() >= Some(self.tick_of(state, changed));
            is_recent && is_known && new().all(|(_, wrong)| wrong.presented.version != Some(state.password_version))
        };
        self.failures_forgotten_at.is_some_and(is_unused)
            || self.state.is_some_and(|state| state.directory.keeps_failures_after_change() && has_new_password(state))
    }

    fn last_failure(&self) -> Option<Tick> {
        self.record.failures().next_back().map(|(at, _)| at)
    }

    /// Returns true if the directory's own lock would be over, had the last failure set it.
    fn has_held_long_enough(&self, spent: u32) -> bool {
        let Some(lock) = self.policy.lockout.or((spent < self.limit()).then_some(MAX_RESERVATION)) else {
            return false;
        };
        let shown = self.state.and_then(|state| Some(self.tick_of(state, state.last_failure?)));
        let is_last_ours = self.record.failures().next_back().is_some_and(|(_, wrong)| wrong.spent >= spent);
        let since = if shown.is_some() || is_last_ours {
            shown.max(self.last_failure())
        } else {
            self.record.hold_began(spent)
        };
        since.is_some_and(|since| self.now >= since.after(lock))
    }

    /// Returns true if no other new password was held back lately.
    fn is_quiet(&self, candidate: &Candidate) -> bool {
        let time = self.policy.lockout.map_or(GUESSING_ENDS_AFTER, |lock| GUESSING_ENDS_AFTER.min(lock / 2));
        let mut lately = self.record.held_back().take_while(|(at, _)| self.now < at.after(time));
        lately.all(|(_, held)| held.is_stale || candidate.password.has(held.password))
    }

    /// The old passwords of devices do not count: they often come from the same server as the owner's.
    fn has_been_failing(&self, candidate: &Candidate) -> bool {
        let mut others = self.record.attempts_since_success().filter(|other| !candidate.password.has(other.password));
        others.any(|other| other.source == candidate.source && !other.is_stale)
    }

    fn is_repeated(&self, candidate: &Candidate) -> bool {
        let before = self.record.held_back().find(|(_, held)| candidate.password.has(held.password));
        before.is_some_and(|(at, _)| self.now >= at.after(MIN_RETYPE_PAUSE) || self.failures_forgotten_at >= Some(at))
    }
}

#[cfg(test)]
mod tests;
