//! Lets one member search for locked accounts, so that each lockout produces one audit event.
//!
//! The task stays with the member that knows which lockouts were reported, and passes to its successor when it leaves.
//! If no member has the task, the member whose name sorts first takes it, and reports all lockouts that it finds.

use std::collections::BTreeMap;

use bindproxy_core::cluster::message::MemberPhase;
use bindproxy_help_desk::api::{LockedAccount, LockedAccounts, Person};
use futures_util::future::join_all;

use super::Statistics;
use super::message::{LockedPerson, Reply, Request};

const LOCKS_PER_MESSAGE: usize = 100;

/// The users whose accounts were locked at the last search, by DN.
#[derive(Debug, Default)]
pub(super) struct ReportedLocks(BTreeMap<String, Person>);

#[derive(Debug, Default)]
pub(crate) struct LockChanges {
    pub(crate) locked: Vec<LockedAccount>,
    pub(crate) unlocked: Vec<Person>,
}

impl Statistics {
    /// Returns true if this member is responsible for searching for locked accounts.
    pub(crate) async fn claim_lock_watch(&self, own_name: &str) -> bool {
        let peers = self.gate.cluster().map(|cluster| cluster.peers()).unwrap_or_default();
        // A leaving member may be about to hand over its list of reported lockouts.
        if peers.iter().any(|peer| peer.phase == MemberPhase::Leaving) {
            return false;
        }
        let asked = self.peers();
        let replies = join_all(asked.iter().map(|peer| self.ask(peer, &Request::WatchesLocks))).await;
        let mut state = self.state.lock();
        let mut watchers = asked.iter().zip(&replies).filter(|(_, reply)| **reply == Some(Reply::Yes));
        let is_first = peers.iter().all(|peer| peer.name.as_str() >= own_name);
        if watchers.any(|(peer, _)| peer.name.as_str() < own_name) {
            // After a network partition, each side has its own member that searches for locked accounts. The one whose
            // name sorts first keeps the task.
            state.reported_locks = None;
        } else if is_first && !state.is_leaving && replies.iter().all(|reply| *reply == Some(Reply::No)) {
            state.reported_locks.get_or_insert_default();
        }
        state.reported_locks.is_some()
    }

    /// Gives up the search for locked accounts, so that a member that writes audit events can take it.
    pub(crate) fn resign_lock_watch(&self) {
        self.state.lock().reported_locks = None;
    }

    /// Records the locked accounts that a search has found, and returns the changes. Returns no changes if another
    /// member took over the task of searching in the meantime.
    pub(crate) fn note_locks(&self, found: LockedAccounts) -> LockChanges {
        self.state.lock().reported_locks.as_mut().map(|reported| reported.update(found)).unwrap_or_default()
    }

    pub(super) fn take_reported_locks(&self) -> Vec<Request> {
        let Some(ReportedLocks(people)) = self.state.lock().reported_locks.take() else { return Vec::new() };
        let mut locked = Vec::new();
        for Person { dn, login, display_name, mail } in people.into_values() {
            locked.push(LockedPerson { dn, login, display_name, mail });
        }
        locked.chunks(LOCKS_PER_MESSAGE).map(|part| Request::Locks(part.to_vec())).collect()
    }
}

impl ReportedLocks {
    pub(super) fn inherit(&mut self, locked: Vec<LockedPerson>) {
        for LockedPerson { dn, login, display_name, mail } in locked {
            self.0.insert(dn.clone(), Person { dn, login, display_name, mail });
        }
    }

    fn update(&mut self, found: LockedAccounts) -> LockChanges {
        let LockedAccounts { accounts, truncated, error, .. } = found;
        let mut changes = LockChanges::default();
        if error.is_some() {
            return changes;
        }
        let mut earlier = std::mem::take(&mut self.0);
        for account in accounts {
            let is_repeated = self.0.insert(account.person.dn.clone(), account.person.clone()).is_some();
            if earlier.remove(&account.person.dn).is_none() && !is_repeated {
                changes.locked.push(account);
            }
        }
        // An account that is missing from a truncated list may still be locked.
        if truncated {
            self.0.append(&mut earlier);
        }
        changes.unlocked.extend(earlier.into_values());
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_lockout_that_a_search_finds_is_reported_once() {
        let mut locks = ReportedLocks::default();
        let mut read = |logins: &[&str], error: Option<&str>| -> Vec<String> {
            let account = |login: &&str| LockedAccount {
                person: Person { login: (*login).to_owned(), dn: format!("uid={login}"), ..Person::default() },
                ..LockedAccount::default()
            };
            let accounts = logins.iter().map(account).collect();
            let found = LockedAccounts { accounts, error: error.map(str::to_owned), ..LockedAccounts::default() };
            let LockChanges { locked, unlocked } = locks.update(found);
            let locked = locked.iter().map(|account| format!("+{}", account.person.login));
            locked.chain(unlocked.iter().map(|person| format!("-{}", person.login))).collect()
        };
        assert_eq!(read(&["a", "b"], None), ["+a", "+b"]);
        assert!(read(&["a", "b"], None).is_empty());
        assert!(read(&[], Some("the directory is down")).is_empty());
        assert_eq!(read(&["b", "c"], None), ["+c", "-a"]);
    }
}
