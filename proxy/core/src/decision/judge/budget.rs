//! The failed attempts that soft lockout still allows for an account.
//!
//! The failure budget is the threshold minus the reserve. Its last attempt is kept for the user's new password. One
//! extra attempt is granted after a flush, after a password change, and whenever the directory's own lockout would have
//! ended, but never one whose failure would lock the account. Failures that bypassed the members use up the budget, but
//! not the attempt that is kept for the user.

use std::time::Duration;

use super::evidence::{Evidence, is_held_as_stale};
use super::limit::GuessLimit;
use super::spent::FailureCount;
use crate::account::decide::SETTLING_TIME;
use crate::account::{AccountState, Lock, PasswordChange, safety};
use crate::store::record::{FailedAttempt, HeldPassword, PresentedPassword, SourceTag};
use crate::store::{FLUSH_ATTEMPT_LIFETIME, PasswordTags};
use crate::time::Tick;

/// A person needs at least this long to send a password again. An attacker does not send it again at all.
const MIN_RETYPE_PAUSE: Duration = Duration::from_secs(1);
/// A source is no longer considered to be guessing when none of its passwords was throttled for this time.
const GUESSING_ENDS_AFTER: Duration = Duration::from_secs(10);
/// Where lockouts do not expire, the failure budget's last attempt, which is kept for the user, becomes available to
/// any source after this time. Otherwise, one typo too many would leave the user's own address marked as guessing
/// forever.
const MAX_RESERVATION: Duration = Duration::from_secs(900);
/// The number of attempts below the lockout threshold that retries of failed passwords must leave unused when
/// `softLockout` is not set.
pub(in crate::decision) const RETRY_RESERVE: u32 = 2;

/// The failure budget of one account (how many more failures soft lockout allows) at one moment.
#[derive(Clone, Copy, Debug)]
pub(in crate::decision) struct Budget<'a> {
    pub count: FailureCount<'a>,
    /// The configured reserve. See [`crate::account::LockoutPolicy::reserve`].
    pub reserve: u32,
    /// The last flush of this account. A write counts as a flush only through [`Self::after_write`].
    pub flushed_at: Option<Tick>,
    /// `None` if guessing is not limited.
    pub limit: Option<GuessLimit<'a>>,
}

/// The attempts that are left for unknown passwords.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptsLeft {
    /// Every unknown password is forwarded.
    Free,
    /// The last attempt of the failure budget, or the one that a password change or a flush has added.
    OneForUser,
    /// The failure budget is spent, partly by failures that bypassed the members.
    SpentElsewhere,
    /// The members have themselves forwarded as many failures as the failure budget allows.
    SpentByProxy,
}

impl Budget<'_> {
    /// Treats the last write to the account through a member like a flush, which grants one extra attempt, if no read
    /// shows what the write changed.
    ///
    /// For example, while the proxy's service account is locked, a user mistypes twice, a portal resets the password,
    /// and the user's phone sends the old one. By the members' own count the budget is spent, and the new password
    /// would be throttled for the lockout duration.
    ///
    /// Unlike a flush, a write never grants an attempt whose failure would lock the account. The write may have left
    /// the failure count unchanged, and an attacker can make a write seem to succeed. For the same reason, the guess
    /// limit ignores writes.
    pub(in crate::decision) fn after_write(self, written_at: Option<Tick>) -> Self {
        if self.count.state.is_some() || self.would_lock() {
            return self;
        }
        Self { flushed_at: self.flushed_at.max(written_at), ..self }
    }

    /// Returns the failure count at which throttling begins.
    fn size(&self) -> u32 {
        self.count.policy.budget(self.reserve)
    }

    pub(super) fn left(&self) -> AttemptsLeft {
        let spent = self.count.spent();
        if self.is_harmless(spent) || spent.saturating_add(1) < self.size() || self.leaves_attempt_of_change(spent) {
            return AttemptsLeft::Free;
        }
        let has_attempt = if self.would_lock() {
            self.is_own_count_overruled() || self.has_attempt_of_exempt_account()
        } else {
            spent < self.size() || self.has_extra_attempt() || self.has_held_long_enough(spent)
        };
        if has_attempt {
            AttemptsLeft::OneForUser
        } else if self.count.forwarded() < self.size() {
            AttemptsLeft::SpentElsewhere
        } else {
            AttemptsLeft::SpentByProxy
        }
    }

    /// Returns true if a stale password that has failed is sent again where there is no soft lockout.
    ///
    /// The directory's failure count decides. The members' own count may miss an unlock, and would then reject a
    /// password that has become correct, at a site that has not enabled throttling. It only keeps the spare failure
    /// from being used again at a replica that does not show it yet.
    pub(super) fn allows_retry(&self, evidence: &Evidence<'_>) -> bool {
        let Some((state, counter)) = self.count.state.zip(self.count.counter()) else { return true };
        let spare = safety::spare_failures(&self.count.policy, state.directory);
        self.is_harmless(counter) || (counter < self.size() && evidence.fits_verdict(self.count.spent(), spare))
    }

    /// Returns true if the next failure locks the account.
    pub(super) fn would_lock(&self) -> bool {
        self.count.policy.would_lock(self.count.spent())
    }

    /// Returns true if every password is sent, whatever the failure budget says.
    ///
    /// This applies at a count of 0, or no user could log in at a threshold of 1. It also applies while the account is
    /// locked, because the directory counts nothing then, and to the first failure after [`Lock::Over`], which does not
    /// lock the account again. Throttling in those cases would protect nothing.
    fn is_harmless(&self, spent: u32) -> bool {
        let lock = self.count.state.map_or(Lock::Open, |state| state.lock);
        spent == 0 || lock.is_in_force() || (lock == Lock::Over && !self.count.has_unshown_failure())
    }

    /// Any password may take the last attempt of the failure budget while a password change has added an extra attempt
    /// for the user. A flush does not have this effect: its extra attempt expires after ten minutes, and the user would
    /// then have none.
    fn leaves_attempt_of_change(&self, spent: u32) -> bool {
        spent < self.size()
            && !self.count.policy.would_lock(spent.saturating_add(1))
            && self
                .count
                .state
                .is_some_and(|state| self.is_change_on_record(state) && self.has_attempt_of_change(state))
    }

    /// Returns true if a flush grants an attempt to this stale password. A job may have set the same password again,
    /// which makes the correct password stale, and the help desk must be able to let the user in.
    ///
    /// No attempt is granted while an unknown password is waiting, that is, has been throttled twice since the last
    /// login. That password is more likely the user's, and a phone's old password would take the attempt from it.
    pub(super) fn is_stale_freed_by_flush(&self, password: PasswordTags) -> bool {
        let FailureCount { record, state, now, .. } = self.count;
        let Some((flushed, state)) = self.flushed_at.zip(state) else { return false };
        let is_unused = record.last_success().max(self.last_failure()) < Some(flushed);
        let is_waiting =
            |held: HeldPassword| !held.presented.is_stale && held.tries > 1 && self.is_since_change(&held.presented);
        let mut held_since_login = record.throttled().take_while(|held| Some(held.at) > record.last_success());
        now < flushed.after(FLUSH_ATTEMPT_LIFETIME)
            && is_unused
            && self.is_flush_after_change(flushed, state, password)
            && !held_since_login.any(is_waiting)
    }

    /// The help desk often sets a new password and flushes immediately afterward. If that flush let stale passwords
    /// through, a phone's old password would take the attempt that the change granted to the new one.
    fn is_flush_after_change(&self, flushed: Tick, state: &AccountState, password: PasswordTags) -> bool {
        let record = self.count.record;
        let unseen = record.last_unseen_change();
        let dated = state.changed.time().map(|changed| self.count.tick_of(state, changed));
        let was_refused_in_between = record
            .held(password)
            .is_some_and(|held| self.is_since_change(&held.presented) && unseen < Some(held.at) && held.at <= flushed);
        was_refused_in_between || unseen.max(dated).is_none_or(|changed| changed.after(SETTLING_TIME) < flushed)
    }

    /// Returns true if a flush grants an attempt although, by the members' own count, its failure would lock the
    /// account.
    ///
    /// If the failure count cannot be read, the members cannot see that the help desk has unlocked the account, and
    /// would keep the user out. So they trust a flush that comes after the last failure.
    fn is_own_count_overruled(&self) -> bool {
        self.count.counter().is_none() && self.flushed_at >= self.last_failure() && self.has_attempt_of_flush()
    }

    /// Returns true if an account that is exempt from lockout gets the extra attempt that follows a password change or
    /// a flush, although its failure count is at the threshold.
    ///
    /// The logins of an exempt account are not limited, so a change of a busy service's password makes twenty of them
    /// fail at once. The directory does not lock the account for that, and its new password must be forwarded.
    fn has_attempt_of_exempt_account(&self) -> bool {
        self.count.state.is_some_and(|state| state.policy.is_exempt()) && self.has_extra_attempt()
    }

    fn has_extra_attempt(&self) -> bool {
        self.has_attempt_of_flush() || self.count.state.is_some_and(|state| self.has_attempt_of_change(state))
    }

    /// Returns true if a flush has added an attempt beyond the failure budget, and no login or failure has used it.
    ///
    /// This is how the help desk lets a user try a new password after an attack has spent the budget. The attempt
    /// expires, so that it is not left for the next attack.
    fn has_attempt_of_flush(&self) -> bool {
        let (Some(flushed), FailureCount { record, now, .. }) = (self.flushed_at, self.count) else { return false };
        let is_used = record.last_success() > Some(flushed)
            || record.failures().any(|(at, failed)| at > flushed && self.is_beyond_budget(&failed));
        now < flushed.after(FLUSH_ATTEMPT_LIFETIME) && !is_used
    }

    /// Returns true if a change of the password has added an attempt beyond the failure budget, and no failure has used
    /// it.
    ///
    /// In Active Directory and FreeIPA, a change does not reset the failure count. If the budget was spent before the
    /// help desk set a new password, that password would otherwise be throttled.
    fn has_attempt_of_change(&self, state: &AccountState) -> bool {
        let (record, current) = (self.count.record, state.password_version);
        let mut since_change = record.failures().filter(|(_, failed)| failed.presented.version == Some(current));
        if since_change.any(|(_, failed)| self.is_beyond_budget(&failed)) {
            return false;
        }
        // Members that have no record of the account can tell that the extra attempt after a password change is unused
        // only from the entry: no failure has come since the change.
        let follows_failures = match (state.changed, state.last_failure) {
            (PasswordChange::Password(changed), Some(failed)) => failed <= changed,
            _ => false,
        };
        follows_failures || self.is_change_on_record(state)
    }

    /// Returns true if the members themselves have seen a password change that no login has followed. They still know
    /// about such a change after the next failure.
    fn is_change_on_record(&self, state: &AccountState) -> bool {
        let (record, current) = (self.count.record, state.password_version);
        record.awaits_login_after_change(current) || record.changed_unseen(current) > record.last_success()
    }

    /// Returns true if this failure has used the extra attempt that a password change or a flush grants. A stale
    /// password does not: a service's logins that were in flight at the change would otherwise use up the attempt of
    /// its new password.
    fn is_beyond_budget(&self, failed: &FailedAttempt) -> bool {
        failed.spent > self.size() && !failed.presented.is_stale
    }

    fn last_failure(&self) -> Option<Tick> {
        self.count.record.failures().next_back().map(|(at, _)| at)
    }

    /// Returns true if passwords have been throttled for as long as the directory itself would have locked the account,
    /// counted from the last failure whose time is known.
    ///
    /// A real lockout ends after that time. If throttling did not, a few guesses would keep the user's new password out
    /// for longer than a lockout does.
    fn has_held_long_enough(&self, spent: u32) -> bool {
        let FailureCount { policy, record, now, .. } = self.count;
        let Some(lock_time) = policy.lockout.or((spent < self.size()).then_some(MAX_RESERVATION)) else { return false };
        let since = self.count.last_dated().max(self.last_failure()).or_else(|| record.hold_began(spent));
        since.is_some_and(|since| now >= since.after(lock_time))
    }

    /// Returns true if another unknown password from this source was throttled recently, or has failed since the last
    /// success, password change, or flush. Such a source gets the failure budget's last attempt only by repeating a
    /// password; otherwise, an attacker would use it up with the next guess.
    ///
    /// Stale passwords do not count. A mail server sends the phone's old password and the user's new one from the same
    /// address, and the first must not make the second look like a guess.
    pub(super) fn is_source_guessing(&self, source: SourceTag, password: PasswordTags) -> bool {
        let FailureCount { policy, record, state, now, .. } = self.count;
        let is_other = |it: &PresentedPassword| it.source == source && !password.has(it.password);
        let is_guess = |held: HeldPassword| {
            let comes_from_device = u32::from(held.tries) >= policy.max_failures;
            is_other(&held.presented) && !is_held_as_stale(held.presented, state, comes_from_device)
        };
        // With a short lockout duration, wait at most half of it. Otherwise, the user would wait longer here than for a
        // real lockout.
        let lately = policy.lockout.map_or(GUESSING_ENDS_AFTER, |lock_time| GUESSING_ENDS_AFTER.min(lock_time / 2));
        if record.throttled().take_while(|held| now < held.at.after(lately)).any(is_guess) {
            return true;
        }
        // Passwords from a blocked source are not recorded as throttled, so check for a recent block too. Otherwise,
        // that source's next guess would take the attempt that a flush or the end of the lockout duration grants to the
        // user.
        if self.limit.is_some_and(|limit| limit.has_blocked_within(source, lately)) {
            return true;
        }
        let renewed = record.last_success().max(self.flushed_at);
        let mut failed = record.failures().filter(|(at, _)| Some(*at) > renewed).map(|(_, failed)| failed.presented);
        failed.any(|it| is_other(&it) && !it.is_stale && self.is_since_change(&it))
            && !self.has_held_long_enough(self.count.spent())
    }

    /// Returns true if this password was throttled before, and is sent again after a pause, as when the user retypes
    /// it.
    ///
    /// Without the pause, a tool that sends each guess twice in a row would be mistaken for the user. A flush in
    /// between counts as a pause. An attempt from before the last change does not count, or a device's old password
    /// would take the new password's attempt.
    pub(super) fn is_repeated(&self, password: PasswordTags) -> bool {
        let Some(held) = self.count.record.held(password) else { return false };
        let has_paused = self.count.now >= held.at.after(MIN_RETYPE_PAUSE) || self.flushed_at >= Some(held.at);
        has_paused && self.is_since_change(&held.presented)
    }

    fn is_since_change(&self, presented: &PresentedPassword) -> bool {
        self.count.state.zip(presented.version).is_none_or(|(state, version)| version == state.password_version)
    }
}
