//! The states of accounts that were read lately, and their effect on a remembered failure.

use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;

use crate::account::decide::{self, CurrentVersion, RetryDecision};
use crate::account::{AccountId, AccountState, Kind, Lockout, PasswordVersion};
use crate::store::record::{RecordKey, ServerTag};
use crate::store::{BindCache, Credential, NameKey, StoreEffect};
use crate::time::Tick;

/// Names whose last state is kept. Two that share a slot replace each other, which costs one more read.
const SLOTS: usize = 4096;

/// One read of an account, on the connection that carries the bind.
#[derive(Clone, Debug)]
pub struct Read {
    pub found: Found,
    pub server: ServerTag,
    /// `None` if the server could not be asked about itself.
    pub kind: Option<Kind>,
    /// The policy that the server has for accounts in general, if it is known.
    pub lockout: Option<Lockout>,
}

#[derive(Clone, Debug)]
pub enum Found {
    Account(AccountState),
    /// No account is found for the name. The directory may take it for one all the same.
    Nobody,
    Unreadable,
    /// The directory did not tell in time.
    Late,
}

impl Read {
    #[must_use]
    pub fn state(&self) -> Option<&AccountState> {
        match &self.found {
            Found::Account(state) => Some(state),
            Found::Nobody | Found::Unreadable | Found::Late => None,
        }
    }
}

/// The states that were read lately.
pub struct Accounts {
    /// A proxy that reads no accounts never allocates it.
    seen: OnceLock<Box<[Mutex<Option<Seen>>]>>,
    slots: usize,
}

#[derive(Clone, Copy)]
struct Seen {
    name: NameKey,
    account: Option<AccountId>,
    present: CurrentVersion,
    at: Tick,
}

impl Default for Accounts {
    fn default() -> Self {
        Self::with_slots(SLOTS)
    }
}

impl Accounts {
    pub(super) fn with_slots(slots: usize) -> Self {
        Self { seen: OnceLock::new(), slots }
    }

    /// Returns what the last read of a name has shown, and its time.
    pub(super) fn last_read(&self, name: &NameKey) -> Option<(CurrentVersion, Tick)> {
        self.slot(name).lock().filter(|seen| seen.name == *name).map(|seen| (seen.present, seen.at))
    }

    /// Returns whether a failure under `version` holds by a read of less than `within` ago, or `None` if its TTL decides.
    #[must_use]
    pub fn holds(&self, name: &NameKey, version: PasswordVersion, within: Duration, now: Tick) -> Option<bool> {
        let fresh = self.last_read(name).filter(|(_, at)| (*at..at.after(within)).contains(&now));
        fresh.map_or(Some(false), |(present, _)| present.holds(version))
    }

    /// Returns the account that has this name, if it was read before.
    #[must_use]
    pub fn id(&self, name: &NameKey) -> Option<AccountId> {
        self.slot(name).lock().as_ref().filter(|seen| seen.name == *name)?.account
    }

    /// Notes what the directory said about a name. Returns that, unless it said nothing.
    pub fn note<W>(&self, cache: &BindCache<W>, name: NameKey, read: &Read, now: Tick) -> Option<CurrentVersion> {
        let (account, present) = match &read.found {
            Found::Account(state) => {
                let unseen = cache.record(RecordKey::Account(state.account)).changed_unseen(state.password_version);
                (Some(state.account), CurrentVersion::of(state, unseen.is_some()))
            }
            Found::Nobody => (None, CurrentVersion::NOBODY),
            Found::Unreadable | Found::Late => return None,
        };
        *self.slot(&name).lock() = Some(Seen { name, account, present, at: now });
        Some(present)
    }

    /// Decides about a password that failed before by a read of its account. Returns true if it is refused again, and
    /// what the other members must know.
    pub fn recheck<W>(
        &self,
        cache: &BindCache<W>,
        (credential, failure): (&Credential, &decide::RememberedFailure),
        read: Option<&Read>,
        now: Tick,
    ) -> (bool, Option<StoreEffect>) {
        let present = read.and_then(|read| self.note(cache, credential.name, read, now));
        match decide::repeated(failure, present) {
            // It waits for room before a lock, unless it is right under another name. Only the record tells that.
            RetryDecision::Refuse if present.is_some() && !failure.is_live => (false, None),
            decision @ (RetryDecision::StillWrong | RetryDecision::Refuse) => {
                cache.confirm(credential, decision == RetryDecision::StillWrong, now);
                (true, None)
            }
            RetryDecision::Retry => (false, None),
            // Otherwise the owner of the name would answer with the failure that is in doubt.
            RetryDecision::NewChance => (false, cache.account_changed(credential, now)),
        }
    }

    /// Returns the names under which clients have lately tried these accounts.
    #[must_use]
    pub fn names_of(&self, accounts: &[AccountId]) -> Vec<(AccountId, NameKey)> {
        if accounts.is_empty() {
            return Vec::new();
        }
        let all =
            self.all_slots().iter().filter_map(|slot| slot.lock().as_ref().and_then(|seen| Some((seen.account?, seen.name))));
        all.filter(|(account, _)| accounts.contains(account)).collect()
    }

    fn slot(&self, name: &NameKey) -> &Mutex<Option<Seen>> {
        &self.all_slots()[name.short() as usize % self.slots]
    }

    fn all_slots(&self) -> &[Mutex<Option<Seen>>] {
        self.seen.get_or_init(|| (0..self.slots).map(|_| Mutex::new(None)).collect())
    }
}

#[cfg(test)]
impl Clone for Accounts {
    fn clone(&self) -> Self {
        let seen: Box<[_]> = self.all_slots().iter().map(|slot| Mutex::new(*slot.lock())).collect();
        Self { seen: seen.into(), slots: self.slots }
    }
}
