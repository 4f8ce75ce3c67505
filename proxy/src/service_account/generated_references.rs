//! Distinguishes a `pwdPolicySubentry` that is stored in an entry from one that OpenLDAP 2.7 generates.
//!
//! Only a stored one exempts an account from `lockoutPolicy`. A generated one usually names the default policy, which
//! need not lock if a backend does. A filter matches only stored values.

use std::sync::Arc;

use bindproxy_core::account::{default_policy, read, visible_entry};

use super::ReadError;
use super::inquiry::Inquiry;
use crate::codec::search::{Entry, Filter, Search, names};

impl Inquiry<'_> {
    /// Finds out whether the server generates references, and for how many accounts. `search` has found the `sample`.
    pub(super) async fn probe_references(&mut self, search: &Search, sample: &[Entry]) -> Result<(), ReadError> {
        if !self.directory.kind.may_hide_default_policy() {
            return Ok(());
        }
        let attribute = read::reference(self.directory.kind);
        let policies = &mut Arc::make_mut(&mut self.directory).policies;
        for entry in sample {
            policies.count_sampled(entry.text(attribute).is_some());
        }
        let has_reference = sample.iter().any(|entry| entry.text(attribute).is_some());
        if policies.generates_references() || !has_reference || !self.has_time_to_spare() {
            return Ok(());
        }
        let filter = Filter::all([search.filter.clone(), !Filter::present(attribute)]);
        let unstored = Search { filter, attributes: names(&[attribute]), ..search.clone() };
        let found = self.service_account.search_for(self.connection, unstored, 1, self.deadline).await?.entries;
        match found.iter().find_map(|entry| entry.text(attribute)) {
            Some(dn) => self.note_generated(dn).await,
            None => Ok(()),
        }
    }

    /// Returns true if the server has generated the reference of this entry.
    pub(super) async fn probe_reference(&mut self, entry: &Entry) -> Result<bool, ReadError> {
        let attribute = read::reference(self.directory.kind);
        let search = Search { attributes: names(&[attribute]), ..visible_entry::proof_of_absence(entry, &[attribute]) };
        let found = self.entries(search).await?;
        let Some(dn) = found.first().and_then(|entry| entry.text(attribute)) else { return Ok(false) };
        self.note_generated(dn).await?;
        Ok(true)
    }

    pub(super) async fn note_generated(&mut self, dn: &str) -> Result<(), ReadError> {
        if !self.directory.policies.generates_references() {
            self.fetch_policies(&[dn.to_owned()]).await?;
            default_policy::note_generated(Arc::make_mut(&mut self.directory), dn);
        }
        Ok(())
    }
}
