//! All that is known about one password of an account, and what follows from it.

use std::time::Duration;

use super::spent::REPLICATION_DELAY;
use crate::account::decide::{self, CurrentVersion, RememberedFailure, SETTLING_TIME};
use crate::account::{AccountState, PasswordChange, PasswordVersion};
use crate::store::PasswordTags;
use crate::store::record::{FailedAttempt, PresentedPassword, Record, Validity};
use crate::time::Tick;

#[derive(Clone, Copy)]
pub(in crate::decision) struct Evidence<'a> {
    /// What all members know about the account, under any of its names.
    pub record: &'a Record,
    pub password: PasswordTags,
    /// `None` if the account has not been read, or could not be.
    pub state: Option<&'a AccountState>,
    /// `None` if no policy is known that locks the account.
    pub threshold: Option<u32>,
    /// The time of the last flush (of this account or of everything), or of the last write to the account through a
    /// member.
    pub forgotten_at: Option<Tick>,
    pub name: NameMemory,
    /// `cache.ttlSeconds`.
    pub ttl: Duration,
    pub now: Tick,
}

/// What the negative cache knows about the password under the name of this bind. It may know more than the account's
/// record, from which guesses displace older failures.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::decision) struct NameMemory {
    /// True if the account's latest login was under this name and with this password.
    pub is_latest_login: bool,
    /// True if the name's last login used this password, which has failed since.
    pub was_last_login: bool,
    pub login_since_change: LoginSinceChange,
    pub failure: Option<RememberedFailure>,
    /// What the account read implies for the cached failure. `None` if the read is inconclusive.
    pub current: Option<CurrentVersion>,
    /// How often this member has rejected the password.
    pub hits: u32,
}

/// Whether the name's last login used this password, and came after the password change that the account read shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::decision) enum LoginSinceChange {
    #[default]
    No,
    /// The login came so soon after the change that a replica may still have accepted the former password.
    DuringReplication,
    AfterReplication,
}

impl LoginSinceChange {
    /// `has_succeeded_within` tells whether the name's last login used this password, at most that long ago.
    pub fn of(state: Option<&AccountState>, has_succeeded_within: impl Fn(Duration) -> bool) -> Self {
        match state.and_then(time_since_change).filter(|time| has_succeeded_within(*time)) {
            None => Self::No,
            Some(time) if time.checked_sub(REPLICATION_DELAY).is_some_and(has_succeeded_within) => {
                Self::AfterReplication
            }
            Some(_) => Self::DuringReplication,
        }
    }
}

impl Evidence<'_> {
    /// Returns true if the failure that is cached for this name is still valid, according to the latest read.
    ///
    /// The cache has already let this bind through, but perhaps on a read from a replica that was ahead. The server
    /// that is about to get the bind may not have the change yet, and would count one more failure.
    pub fn is_refused_by_name(&self) -> bool {
        let NameMemory { failure, current, .. } = self.name;
        failure.zip(current).is_some_and(|(failure, current)| decide::repeated(&failure, current).refuses())
            && !self.has_succeeded_before()
    }

    /// Returns true if the directory's last answer to this password was a success.
    pub(super) fn has_succeeded_before(&self) -> bool {
        self.record.good_password(self.password).is_some()
    }

    /// Returns true if the name's cached failure is later than the success in the account's record. The record drops a
    /// failure after two days but keeps the success, so a former password would look as if it had never failed.
    pub(super) fn has_failed_under_name_since_success(&self) -> bool {
        let good = self.record.good_password(self.password);
        good.zip(self.name.failure).is_some_and(|(good, failure)| failure.age < self.now.since(good.at))
    }

    pub fn is_good(&self) -> bool {
        let Some(good) = self.record.good_password(self.password) else {
            return self.is_known_to_name_only() && !self.may_be_older_than_change(None);
        };
        let has_changed_unseen = good.version.and_then(|it| self.record.changed_unseen(it)) > Some(good.at);
        let has_changed = match good.version {
            Some(then) => self.version().is_some_and(|now| now != then),
            None => self.may_be_older_than_change(Some(good.at)),
        };
        // Two password changes within one second show as one. Only a login with another password reveals the second
        // change, except in Active Directory, where the former password stays valid for a while.
        let is_superseded = self.state.is_some_and(|state| !state.directory.spares_former_password())
            && Some(good.at) < self.record.last_success();
        !has_changed_unseen && !has_changed && !is_superseded
    }

    /// Returns the account's password version: the one that the account read shows, or without a read, the last one in
    /// the account's record.
    ///
    /// If the read has failed, the change that an earlier read has shown still applies. The phone's former password
    /// would otherwise be treated as known-good, and be sent although its failure locks the account.
    fn version(&self) -> Option<PasswordVersion> {
        self.state.map(|state| state.password_version).or_else(|| self.record.last_version())
    }

    /// Returns true if only the name's cache entry, and not the account's record, knows that the password is correct.
    /// That happens after a rotation of the hashing key, or a login at which the account could not be read.
    fn is_known_to_name_only(&self) -> bool {
        self.name.is_latest_login && self.record.failure(self.password).is_none()
    }

    /// Returns true if the password may be from before the last password change. It compares times, because its login
    /// has no password version. `recorded_at` is the time of that login in the account's record, if it is there.
    ///
    /// A phone may log in while the account cannot be read, and needs no read after that. Without a version to compare,
    /// its password would stay known-good through a change, and be sent although its failure locks the account.
    fn may_be_older_than_change(&self, recorded_at: Option<Tick>) -> bool {
        let Some(since_change) = self.state.and_then(time_since_change) else { return false };
        let age = recorded_at.map(|at| self.now.since(at));
        match self.name.login_since_change {
            LoginSinceChange::No => age.is_none_or(|age| age > since_change),
            // Such a login proves nothing for a password that clearly worked before the change too.
            LoginSinceChange::DuringReplication => age > Some(since_change + 2 * SETTLING_TIME),
            LoginSinceChange::AfterReplication => false,
        }
    }

    /// Returns true for a password that is no longer known-good, although it is not certain that it was changed.
    pub(super) fn may_still_be_good(&self) -> bool {
        match self.record.good_password(self.password) {
            // Where only `modifyTimestamp` shows a change, a new telephone number looks like a new password.
            Some(good) => {
                !self.has_changed_since(good.version)
                    || (self.shows_any_write() && !self.has_failed_under_name_since_success())
                    || self.name.login_since_change != LoginSinceChange::No
                    || (self.predates_all_changes() && Some(good.at) == self.record.last_success())
            }
            None if self.is_known_to_name_only() => true,
            // The user's new password has worked here, and then failed at a replica that does not have it yet.
            None => self.state.map(|state| state.password_version).is_some_and(|version| {
                self.record.has_succeeded_under(self.password, version)
                    && self.record.failure_under(self.password, version).is_none()
            }),
        }
    }

    /// Returns true if a password that has failed or was throttled is assumed to come from a device.
    ///
    /// A password change or a flush gives such a password a second chance as an unknown one, because the user may have
    /// tried it a moment too early. But a password that has been sent as many times as the threshold is not being typed
    /// by a person, and stays stale.
    pub(super) fn is_stale_without_success(&self) -> bool {
        let failure = self.failure();
        let held = self.record.held(self.password).filter(|held| failure.is_none_or(|(at, _)| at <= held.at));
        if let Some(held) = held {
            return is_held_as_stale(held.presented, self.state, self.comes_from_device());
        }
        let has_second_chance = match (failure, self.name.failure.map(|it| it.password_version), self.state) {
            (Some((_, failed)), _, _) if failed.presented.is_stale => return true,
            (Some((at, _)), _, _) if self.forgotten_at >= Some(at) => true,
            (Some((_, failed)), _, _) => self.has_changed_since(failed.presented.version) && self.may_be_new_password(),
            (None, Some(version), Some(state)) => {
                !decide::is_same(version, state.password_version) && self.may_be_new_password()
            }
            (None, _, _) => return false,
        };
        !has_second_chance || self.comes_from_device()
    }

    /// Returns true if the password has failed, with no flush since.
    pub(super) fn has_failed(&self) -> bool {
        self.failure().map_or(self.name.failure.is_some(), |(at, _)| self.forgotten_at < Some(at))
    }

    /// Returns true if the directory has rejected the password since the last password change, regardless of any later
    /// flush.
    pub(super) fn has_failed_since_change(&self) -> bool {
        self.failure().is_some_and(|(_, failed)| !self.has_changed_since(failed.presented.version))
    }

    /// Returns the password's last failure, unless the name may have been at fault. Active Directory refuses the right
    /// password under a name that it does not accept, without counting it, and that must not make the password stale.
    pub fn failure(&self) -> Option<(Tick, FailedAttempt)> {
        self.record
            .failure(self.password)
            .filter(|(_, failed)| failed.validity != Validity::ThisNameOnly || failed.spent > 0)
    }

    fn comes_from_device(&self) -> bool {
        self.threshold.is_some_and(|threshold| tries(self.record, self.password, self.name.hits) >= threshold)
    }

    fn has_changed_since(&self, version: Option<PasswordVersion>) -> bool {
        has_changed(version, self.state)
    }

    /// Returns true unless the apparent password change was probably just another write to the entry.
    ///
    /// Where only `modifyTimestamp` shows a change, a job that edits every entry would give the phone's old password a
    /// second chance each time, until it locks the account. A new password clears the failure count, so the proxy
    /// assumes a password change only if the failures that now count began after the write.
    fn may_be_new_password(&self) -> bool {
        !self.shows_any_write() || self.state.is_some_and(|state| state.failures_began > state.changed.time())
    }

    /// Returns true if the entry is from before the first password change. Its password version then differs from that
    /// of a login because this replica is lagging, and not because the password has changed since that login.
    fn predates_all_changes(&self) -> bool {
        self.state.is_some_and(|it| it.changed == PasswordChange::Never && !it.directory.may_clear_change_time())
    }

    pub(super) fn shows_any_write(&self) -> bool {
        self.state.is_some_and(|state| matches!(state.changed, PasswordChange::Entry(_)))
    }
}

/// Returns a lower bound for the time since the last password change, allowing for clock errors.
pub(super) fn time_since_change(state: &AccountState) -> Option<Duration> {
    Some(state.read_at.since(state.changed.time()?).saturating_sub(SETTLING_TIME))
}

fn has_changed(since: Option<PasswordVersion>, state: Option<&AccountState>) -> bool {
    since.zip(state).is_some_and(|(then, now)| then != now.password_version)
}

/// Returns true if a throttled password is stale. Frequent attempts are not enough, because the user may have retyped
/// the correct password many times. It is attributed to a device only if the password has been changed since.
pub(super) fn is_held_as_stale(held: PresentedPassword, state: Option<&AccountState>, comes_from_device: bool) -> bool {
    held.is_stale || (comes_from_device && has_changed(held.version, state))
}

/// Returns how often a password has been sent. It is a lower bound, because each member counts only its own cache hits.
pub(in crate::decision) fn tries(record: &Record, password: PasswordTags, hits: u32) -> u32 {
    let failures = record.failures().filter(|(_, failed)| password.has(failed.presented.password)).count() as u32;
    let throttled = record.held(password).map_or(0, |held| held.tries);
    hits.saturating_add(failures).saturating_add(throttled.into())
}
