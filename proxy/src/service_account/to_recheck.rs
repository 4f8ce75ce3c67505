//! The accounts whose reads have revealed something that policy discovery missed in its sample of accounts.
//!
//! The client chooses which account is read, so a read does not change what is reported about a server. The read only
//! passes the account's name to policy discovery, which reads the account again. An entry counts only within the base
//! DNs, and for a gap in protection only after a login. Otherwise, any client could raise the alarm with the DN of a
//! contact.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bindproxy_core::account::suffixes;
use bindproxy_status::UnprotectedReason;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::ServiceAccount;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Gap(UnprotectedReason),
    /// A lockout policy that locks sooner than any that policy discovery could list.
    StricterPolicy,
}

#[derive(Default)]
pub(super) struct AccountsToRecheck {
    /// For each server name and each finding, the bind name of one account that shows the finding.
    known: Mutex<HashMap<Arc<str>, BTreeMap<Finding, String>>>,
    /// Requests a new run of policy discovery.
    pub(super) survey_request: Notify,
}

impl ServiceAccount {
    /// Notes what a read has found hidden in an account that has logged in.
    pub fn note_gap(&self, server: &Arc<str>, name: &[u8], gap: UnprotectedReason) {
        if self.directory(server).is_some_and(|directory| !directory.gaps.contains(&gap)) {
            self.to_recheck.note(server, Finding::Gap(gap), &String::from_utf8_lossy(name));
        }
    }

    pub fn is_in_bases(&self, server: &str, dn: &str) -> bool {
        self.directory(server).is_some_and(|directory| suffixes::is_in_bases(dn, &directory))
    }
}

impl AccountsToRecheck {
    /// Records an account that shows something that the last policy discovery did not find.
    pub(super) fn note(&self, server: &Arc<str>, finding: Finding, dn: &str) {
        self.known.lock().entry(server.clone()).or_default().insert(finding, dn.to_owned());
        self.survey_request.notify_one();
    }

    pub(super) fn of(&self, server: &str) -> BTreeMap<Finding, String> {
        self.known.lock().get(server).cloned().unwrap_or_default()
    }

    /// Forgets an account that no longer shows the problem for which it was recorded.
    pub(super) fn dismiss(&self, server: &str, finding: Finding, dn: &str) {
        if let Some(known) = self.known.lock().get_mut(server) {
            known.retain(|other, witness| (*other, witness.as_str()) != (finding, dn));
        }
    }

    pub(super) fn retain_servers(&self, is_kept: impl Fn(&str) -> bool) {
        self.known.lock().retain(|server, _| is_kept(server));
    }
}
