//! The states of accounts that were read lately, and their effect on a remembered failure.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;

use super::{Attempt, Gate, WaitFor};
use crate::account::decide::{self, Decision};
use crate::account::{AccountId, AccountState, StateMark};
use crate::bind::{Conclusion, Credential, NameKey, Remembered, Verdict};
use crate::clock::Tick;
use crate::stats::PasswordCounter;

/// Names whose last state is kept. Two that share a slot replace each other, which costs one more read.
const SLOTS: usize = 4096;
/// Time for which a flush lets the next password through.
const FLUSH_COUNTS: Duration = Duration::from_secs(600);

/// The states that were read lately.
pub struct Accounts {
    /// Half a megabyte, which a proxy that reads no accounts never allocates.
    seen: LazyLock<Box<[Mutex<Option<Seen>>]>>,
}

struct Seen {
    name: NameKey,
    state: AccountState,
    at: Tick,
    /// True if it was logged that passwords are held back. Reset when no failure counts.
    logged: bool,
    /// The passwords that were held back, the latest first. 0 stands for none.
    held_back: [u32; HELD_BACK],
}

/// More than one person's devices with old passwords.
const HELD_BACK: usize = 8;

impl Default for Accounts {
    fn default() -> Self {
        Self { seen: LazyLock::new(|| (0..SLOTS).map(|_| Mutex::new(None)).collect()) }
    }
}

impl Accounts {
    /// Returns the state of an account if it was read less than `within` ago.
    #[must_use]
    pub fn seen(&self, name: &NameKey, within: Duration, now: Tick) -> Option<StateMark> {
        let seen = self.slot(name).lock();
        let fresh = seen.as_ref().filter(|seen| seen.name == *name && now < seen.at.after(within));
        fresh.map(|seen| seen.state.credential)
    }

    /// Returns the account that has this name, if it was read before.
    #[must_use]
    pub fn id(&self, name: &NameKey) -> Option<AccountId> {
        let seen = self.slot(name).lock();
        seen.as_ref().filter(|seen| seen.name == *name).map(|seen| seen.state.account)
    }

    /// Notes what the directory said about an account.
    pub fn read(&self, name: NameKey, state: AccountState, now: Tick) {
        let mut slot = self.slot(&name).lock();
        let (logged, held_back) = match &*slot {
            Some(seen) if seen.name == name => (seen.logged && state.failures > Some(0), seen.held_back),
            Some(_) | None => (false, [0; HELD_BACK]),
        };
        *slot = Some(Seen { name, state, at: now, logged, held_back });
    }

    /// Notes that a password was held back. Returns true if this has to be logged.
    pub fn hold_back(&self, Credential { name, digest, previous: _ }: &Credential) -> bool {
        let mut slot = self.slot(name).lock();
        let Some(seen) = slot.as_mut().filter(|seen| seen.name == *name) else { return false };
        let held_back = &mut seen.held_back;
        let known = held_back.iter().position(|known| *known == digest.short());
        held_back[..=known.unwrap_or(HELD_BACK - 1)].rotate_right(1);
        held_back[0] = digest.short();
        !std::mem::replace(&mut seen.logged, true)
    }

    /// Returns true if this password was held back before.
    #[must_use]
    pub fn has_held_back(&self, Credential { name, digest, previous: _ }: &Credential) -> bool {
        let seen = self.slot(name).lock();
        seen.as_ref().is_some_and(|seen| seen.name == *name && seen.held_back.contains(&digest.short()))
    }

    /// Returns true if a password of this name was held back before.
    #[must_use]
    pub fn has_held_back_any(&self, name: &NameKey) -> bool {
        self.slot(name).lock().as_ref().is_some_and(|seen| seen.name == *name && seen.held_back[0] != 0)
    }

    /// Returns the names under which clients have lately tried these accounts.
    #[must_use]
    pub fn names_of(&self, accounts: &[AccountId]) -> Vec<(AccountId, NameKey)> {
        if accounts.is_empty() {
            return Vec::new();
        }
        let all = self.seen.iter().filter_map(|slot| slot.lock().as_ref().map(|seen| (seen.state.account, seen.name)));
        all.filter(|(account, _)| accounts.contains(account)).collect()
    }

    fn slot(&self, name: &NameKey) -> &Mutex<Option<Seen>> {
        &self.seen[name.short() as usize % SLOTS]
    }
}

/// A password that failed before, under a state of the account that may have changed since.
pub struct Recheck {
    pub(super) attempt: Attempt,
    pub(super) remembered: Remembered,
}

impl Recheck {
    /// Returns the password for the report about devices.
    #[must_use]
    pub fn password(&self) -> PasswordCounter {
        self.attempt.password()
    }

    /// Decides after the account was read. `state` is `None` if that was not possible.
    ///
    /// # Errors
    /// The password is still wrong, and this is the answer.
    pub fn settle(self, state: Option<&AccountState>) -> Result<WaitFor, Arc<Verdict>> {
        let Self { attempt, remembered: Remembered { verdict, failure } } = self;
        let gate = attempt.gate().clone();
        let Some(credential) = attempt.credential().copied() else { return Err(verdict) };
        if gate.is_still_wrong(&credential, &failure, state) {
            attempt.conclude(Conclusion::Verdict(Arc::clone(&verdict)));
            return Err(verdict);
        }
        Ok(WaitFor::Owner(attempt))
    }
}

impl Gate {
    /// Returns true if no password of the name has failed since a recent flush or change of its password.
    #[must_use]
    pub fn is_after_flush(&self, name: &NameKey) -> bool {
        self.cache.is_fresh(name, FLUSH_COUNTS, self.time.now())
    }

    /// Decides about a password that failed before by the state of its account, and notes what that shows.
    pub(super) fn is_still_wrong(
        &self,
        credential: &Credential,
        failure: &decide::Remembered,
        state: Option<&AccountState>,
    ) -> bool {
        let (now, decision) = (self.time.now(), decide::repeated(failure, state));
        match (decision, state) {
            (Decision::Refuse, Some(_)) => self.cache.confirm(credential, now),
            // Otherwise the owner of the name would answer with the failure that is in doubt.
            (Decision::Forward, Some(_)) => {
                self.learned(self.cache.account_changed(credential, now).into_iter().collect());
            }
            (Decision::Refuse | Decision::Forward, None) => {}
        }
        decision == Decision::Refuse
    }
}
