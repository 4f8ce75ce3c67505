//! Describes the servers that get no logins now. Their state matters only after a failover, so it is just a remark.

use super::diagnosis::Diagnosis;
use crate::api::DirectoryReport;

impl Diagnosis<'_> {
    pub(super) fn remarks_on_standbys(&self) -> impl Iterator<Item = String> {
        self.standbys().filter_map(|DirectoryReport { upstream, account, .. }| {
            let state = match account {
                Some(account) if account.disabled => "shows the account as disabled",
                Some(account) if account.locked => "shows the account as locked",
                Some(_) => return None,
                None => "did not return the account",
            };
            Some(format!("The server {upstream}, which is not in use, {state}."))
        })
    }

    pub(super) fn step_for_standbys(&self) -> Option<String> {
        let is_locked =
            |standby: &&DirectoryReport| standby.account.as_ref().is_some_and(|it| it.locked && !it.disabled);
        let locked: Vec<&str> = self.standbys().filter(is_locked).map(|standby| standby.upstream.as_str()).collect();
        (!locked.is_empty()).then(|| {
            format!("Unlock the account on {}, or the user is locked out after a failover.", locked.join(" and "))
        })
    }

    /// Returns nothing if the servers in use reject the user anyway.
    fn standbys(&self) -> impl Iterator<Item = &DirectoryReport> {
        self.account.standbys().iter().filter(|_| !self.is_refused_by_directory())
    }
}
