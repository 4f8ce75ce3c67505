//! Records the accounts that were locked earlier than expected, and ends the safe verdict once the evidence is complete.
//!
//! An early lockout changes no threshold. It does not show which other accounts have the hidden policy, and it may be a
//! manual lock during a failed bind, so a lower threshold would reject correct passwords that the directory accepts.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bindproxy_status::UnprotectedReason;

use super::directory::Directory;
use super::early_lockout::EarlyLockout;
use super::invisible::CONFIRMATION_DELAY;
use super::state::{AccountState, AccountStatus};
use super::time::DirectoryTime;
use crate::time::ProcessTick;

const MAX_WITNESSES: usize = 32;

/// The account state that was read before a rejected bind, from the same server.
#[derive(Clone, Copy, Debug)]
pub struct BeforeRejection {
    last_failure: Option<DirectoryTime>,
    was_locked: bool,
    stored_lock_time: Option<DirectoryTime>,
}

/// An account that a forwarded bind has locked, according to the reads around that bind.
#[derive(Debug)]
struct LockoutWitness {
    server: Arc<str>,
    dn: Arc<str>,
    lockout: Arc<EarlyLockout>,
    /// When the directory first rejected a bind without counting it, which shows that it enforces the lock.
    enforced_at: Option<ProcessTick>,
    is_confirmed: bool,
}

/// The lockouts, at all servers, that came after fewer failures than expected. Replicas have the same policies, so what
/// one shows applies to all.
#[derive(Debug, Default)]
pub struct EarlyLockouts(Vec<LockoutWitness>);

impl BeforeRejection {
    pub fn of(state: &AccountState) -> Self {
        let was_locked = state.lock.is_in_force() || state.early_lockout.is_some();
        Self { last_failure: state.last_failure, was_locked, stored_lock_time: state.stored_lock_time }
    }

    /// Returns true if the account was not locked before, has lost no failures, and has gained only this one. With an
    /// additional failure, the lock may have been replicated from a server that has counted more.
    fn has_locked(self, lockout: &EarlyLockout) -> bool {
        let lock = &lockout.lock;
        // slapd keeps counting failures under a lock that it ignores, so one may get the same timestamp as a manual lock.
        let is_new = self.stored_lock_time.is_none_or(|time| time.unix_seconds() < lock.last.unix_seconds());
        is_new
            && !self.was_locked
            && lock.count_after(self.last_failure) == 1
            && self.last_failure.is_none_or(|last| lock.first <= last)
    }
}

impl LockoutWitness {
    fn has_evidence(&self) -> bool {
        !self.lockout.may_be_ignored || self.enforced_at.is_some()
    }

    fn is_pending(&self, server: &str) -> bool {
        *self.server == *server && self.has_evidence() && !self.is_confirmed
    }
}

impl EarlyLockouts {
    /// Records a read of an account. `before` is set if the read followed a rejected bind. Returns true if the server's
    /// policies should be read again soon.
    pub fn note(
        &mut self,
        server: &Arc<str>,
        state: &AccountState,
        before: Option<BeforeRejection>,
        now: ProcessTick,
    ) -> bool {
        let Some(lockout) = &state.early_lockout else { return false };
        if self.0.iter().any(|it| it.is_confirmed && it.lockout.covers(lockout)) {
            return false;
        }
        let is_same =
            |it: &LockoutWitness| it.server == *server && it.dn == state.dn && it.lockout.lock == lockout.lock;
        if let Some(known) = self.0.iter_mut().find(|it| is_same(it)) {
            let had_evidence = known.has_evidence();
            if state.status == AccountStatus::Usable && before.is_some_and(|it| it.last_failure == state.last_failure) {
                known.enforced_at.get_or_insert(now);
            }
            return !had_evidence && known.has_evidence();
        }
        if !before.is_some_and(|before| before.has_locked(lockout)) || !self.make_room() {
            return false;
        }
        let witness = LockoutWitness {
            server: server.clone(),
            dn: state.dn.clone(),
            lockout: lockout.clone(),
            enforced_at: None,
            is_confirmed: false,
        };
        let has_evidence = witness.has_evidence();
        self.0.push(witness);
        has_evidence
    }

    fn make_room(&mut self) -> bool {
        if self.0.len() >= MAX_WITNESSES
            && let Some(oldest) = self.0.iter().position(|it| !it.has_evidence())
        {
            self.0.remove(oldest);
        }
        self.0.len() < MAX_WITNESSES
    }

    /// Returns true if the next policy discovery of this server should come early.
    pub fn is_pending(&self, server: &str) -> bool {
        self.0.iter().any(|it| it.is_pending(server))
    }

    /// Returns the policies that the policy discovery must have read before [`Self::apply`].
    pub fn policy_dns(&self) -> Vec<String> {
        self.0.iter().filter(|it| it.has_evidence()).filter_map(|it| it.lockout.policy_dn.clone()).collect()
    }

    /// Returns the accounts that the policy discovery must read for [`Self::note_second_read`].
    ///
    /// A consumer that forwards failures to its provider shows them a moment later. Until then, a lock that it ignores
    /// looks enforced.
    pub fn to_read_again(&self, server: &str, now: ProcessTick) -> Vec<Arc<str>> {
        let is_due = |it: &LockoutWitness| it.enforced_at.is_some_and(|at| now.since(at) >= CONFIRMATION_DELAY);
        self.0.iter().filter(|it| it.is_pending(server) && is_due(it)).map(|it| it.dn.clone()).collect()
    }

    pub fn note_second_read(&mut self, server: &str, dn: &str, last_failure: Option<DirectoryTime>) {
        self.0.retain_mut(|it| {
            if !it.is_pending(server) || *it.dn != *dn {
                return true;
            }
            it.is_confirmed = last_failure == Some(it.lockout.lock.last);
            it.is_confirmed
        });
    }

    /// Notes the gap at a server whose policies have just been read, unless these explain the lockouts.
    ///
    /// Unlocking the account does not close the gap, because the next account can be locked in the same way.
    pub fn apply(&mut self, server: &str, directory: &mut Directory) {
        self.0.retain_mut(|it| {
            let is_own = *it.server == *server;
            if is_own && !it.is_confirmed && directory.policies.last_change > it.lockout.policies_changed {
                return false;
            }
            if it.lockout.is_explained_by(&directory.policies) {
                return !is_own;
            }
            it.is_confirmed |= it.is_pending(server) && !it.lockout.may_be_ignored;
            true
        });
        let unexplained = |it: &&LockoutWitness| it.is_confirmed && !it.lockout.is_explained_by(&directory.policies);
        if let Some(witness) = self.0.iter().find(unexplained) {
            directory.note_gap(UnprotectedReason::EarlyLockout, &witness.dn);
        }
    }

    pub fn retain_servers(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|it| is_kept(&it.server));
    }
}
