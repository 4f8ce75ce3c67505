//! The accounts whose last read has shown that the directory rejects every password unchecked, because the account is
//! locked or disabled.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;

use crate::account::AccountId;
use crate::time::Tick;

/// An account that has had no bind for this time may be dropped, so that deleted accounts do not pile up.
const RETENTION: Duration = Duration::from_secs(86_400);
/// The time for which a successful login outweighs the lockout that the entry shows.
const TRUST_IN_LOGIN: Duration = Duration::from_secs(60);

/// The set of locked accounts. Unlike in the cache of account reads, an entry here cannot be displaced by binds for
/// other names.
#[derive(Default)]
pub(super) struct LockedAccounts {
    /// Lets every bind skip the lookup while no account is locked.
    has_entries: AtomicBool,
    entries: RwLock<HashMap<AccountId, Reads>>,
}

/// The first and the last of the consecutive reads that have shown the lockout.
#[derive(Clone, Copy)]
struct Reads {
    first: Tick,
    last: Tick,
    /// The last login that succeeded although those reads showed a lockout.
    login: Option<Tick>,
}

impl LockedAccounts {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        !self.has_entries.load(Ordering::Relaxed)
    }

    /// Returns when this member first read the account's present lockout.
    pub(super) fn since(&self, account: AccountId, now: Tick) -> Option<Tick> {
        let is_disproved = |reads: &Reads| reads.login.is_some_and(|at| now.since(at) < TRUST_IN_LOGIN);
        self.entries.read().get(&account).filter(|reads| !is_disproved(reads)).map(|reads| reads.first)
    }

    /// OpenLDAP keeps a lockout in the entry even if the account's policy, which the proxy may not know, ignores it. The
    /// logins of such an account must not go one at a time forever.
    pub(super) fn note_login(&self, account: AccountId, now: Tick) {
        if let Some(reads) = self.entries.write().get_mut(&account) {
            reads.login = Some(now);
        }
    }

    pub(super) fn note(&self, account: AccountId, now: Tick) {
        let mut entries = self.entries.write();
        if entries.len() == entries.capacity() {
            entries.retain(|_, reads| now.since(reads.last) < RETENTION);
        }
        entries.entry(account).or_insert(Reads { first: now, last: now, login: None }).last = now;
        self.has_entries.store(true, Ordering::Relaxed);
    }

    pub(super) fn remove(&self, account: AccountId) {
        if self.is_empty() {
            return;
        }
        let mut entries = self.entries.write();
        entries.remove(&account);
        self.has_entries.store(!entries.is_empty(), Ordering::Relaxed);
    }
}

#[cfg(test)]
impl Clone for LockedAccounts {
    fn clone(&self) -> Self {
        Self { has_entries: AtomicBool::new(!self.is_empty()), entries: RwLock::new(self.entries.read().clone()) }
    }
}
