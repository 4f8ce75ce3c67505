//! What the record of an account says about a password that is neither good nor wrong.

use crate::account::{AccountState, PasswordChange, PasswordVersion, decide};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, Validity};
use crate::store::{BindCache, Credential, PasswordTags, StoreEffect};
use crate::time::Tick;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It succeeded, and what has happened since may have left it right.
    ProbablyGood,
    /// Most likely a device's.
    Stale,
    New,
}

/// All that is known about one password of an account.
pub(super) struct Evidence<'a> {
    pub(super) record: &'a Record,
    pub(super) password: PasswordTags,
    /// `None` if the account could not be read.
    pub(super) state: Option<&'a AccountState>,
    pub(super) threshold: u32,
    /// The last flush, or change of the password through a member.
    pub(super) forgotten_at: Option<Tick>,
    /// True if the name last logged in with it, and did so after the change that `state` shows.
    pub(super) has_succeeded_since_change: bool,
    /// The version of the failure that the name remembers, which guesses may have displaced from the record.
    pub(super) remembered_under: Option<PasswordVersion>,
    /// How often this member has refused it under this name.
    pub(super) hits: u32,
}

impl Evidence<'_> {
    pub(super) fn standing(&self) -> Standing {
        if let Some(good) = self.record.good_password(self.password) {
            return self.standing_after_success(good.version);
        }
        if self.is_good_at_this_server() {
            return Standing::ProbablyGood;
        }
        if self.is_stale() { Standing::Stale } else { Standing::New }
    }

    /// Returns true if it has failed, and no flush has come since.
    pub(super) fn has_failed(&self) -> bool {
        self.failure().map_or(self.remembered_under.is_some(), |(at, _)| self.forgotten_at < Some(at))
    }

    /// Returns its last failure, unless the name may have been at fault: the directory has not counted it then.
    pub(super) fn failure(&self) -> Option<(Tick, FailedAttempt)> {
        self.record
            .failure(self.password)
            .filter(|(_, failed)| failed.validity != Validity::ThisNameOnly || failed.spent > 0)
    }

    fn standing_after_success(&self, version: Option<PasswordVersion>) -> Standing {
        if !self.has_changed_since(version) || self.shows_any_write() || self.has_succeeded_since_change {
            return Standing::ProbablyGood;
        }
        Standing::Stale
    }

    /// A failure belongs to the change that its server showed, and a replica that is behind refuses the new password.
    fn is_good_at_this_server(&self) -> bool {
        let Some(version) = self.state.map(|state| state.password_version) else { return false };
        self.record.has_succeeded_under(self.password, version)
            && self.record.failure_under(self.password, version).is_none()
    }

    fn is_stale(&self) -> bool {
        let failure = self.failure();
        let held = self.record.held(self.password).filter(|held| failure.is_none_or(|(at, _)| at <= held.at));
        if let Some(held) = held {
            return is_held_as_stale(held.presented, self.state, self.comes_from_device());
        }
        let has_second_chance = match (failure, self.remembered_under, self.state) {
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

    fn comes_from_device(&self) -> bool {
        tries(self.record, self.password, self.hits) >= self.threshold
    }

    fn has_changed_since(&self, version: Option<PasswordVersion>) -> bool {
        has_changed(version, self.state)
    }

    /// A job may write to every entry all the time, which is no second chance. A new password clears the counter.
    fn may_be_new_password(&self) -> bool {
        !self.shows_any_write() || self.state.is_some_and(|state| state.failures_began > state.changed.time())
    }

    fn shows_any_write(&self) -> bool {
        self.state.is_some_and(|state| matches!(state.changed, PasswordChange::Entry(_)))
    }
}

pub(super) fn has_changed(since: Option<PasswordVersion>, state: Option<&AccountState>) -> bool {
    since.zip(state).is_some_and(|(then, now)| then != now.password_version)
}

/// A password that was only held back stays new until a change: its owner may have tried it often.
pub(super) fn is_held_as_stale(held: PresentedPassword, state: Option<&AccountState>, comes_from_device: bool) -> bool {
    held.is_stale || (comes_from_device && has_changed(held.version, state))
}

/// Returns how often a password has come at least.
fn tries(record: &Record, password: PasswordTags, hits: u32) -> u32 {
    let failures = record.failures().filter(|(_, failed)| password.has(failed.presented.password)).count() as u32;
    let held_back = record.held(password).map_or(0, |held| held.tries);
    hits.saturating_add(failures).saturating_add(held_back.into())
}

/// Notes in the record that a wrong password has come as often as the threshold. Only this member counts its hits, and a
/// flush forgets them.
pub(super) fn note_device<W>(
    cache: &BindCache<W>,
    credential: &Credential,
    secret: &[u8],
    threshold: u32,
) -> Option<StoreEffect> {
    let (record_key, record) = cache.record_of(credential)?;
    let password = cache.password_tags(record_key, secret);
    let (at, failed) = record.failure(password)?;
    if failed.presented.is_stale || tries(&record, password, cache.hits(credential)) < threshold {
        return None;
    }
    // A record that somebody holds is copied when it changes.
    drop(record);
    let presented = PresentedPassword { is_stale: true, ..failed.presented };
    cache.add_event(record_key, EventKind::Failed(FailedAttempt { presented, ..failed }), at)
}
