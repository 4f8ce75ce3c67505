//! The evidence that a server has the entries that it reports as missing to the health check, and merely hides them.
//!
//! An empty slapd and one whose access rules hide its entries give the check the same answer. Without a way to tell
//! them apart, a primary with stricter rules than its standby would be skipped for ever. Logins tell them apart: nobody
//! can log in at an empty server except its `rootdn`, which needs no entry. So it takes two different names.

use super::view::{ServiceAccountView, View};
use crate::codec::dn::Dn;
use crate::directory_server::affinity::NameHash;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    Incomplete {
        /// The only name that has logged in. It may be the `rootdn`, for example of the script that fills the server.
        login: Option<NameHash>,
        /// The base entries that were shown to be hidden before another one disappeared.
        hidden_bases: Vec<String>,
    },
    /// Two different names have logged in, or one client has read an entry, so the server is not empty.
    HasEntries,
}

impl Default for Proof {
    fn default() -> Self {
        Self::NONE
    }
}

impl Proof {
    pub(super) const NONE: Self = Self::Incomplete { login: None, hidden_bases: Vec::new() };

    /// Returns true if the server is known to have this base entry, even if it reports the entry as missing.
    pub(super) fn covers(&self, base: &String) -> bool {
        match self {
            Self::Incomplete { hidden_bases, login: _ } => hidden_bases.contains(base),
            Self::HasEntries => true,
        }
    }

    /// Returns the base entries that the server reports as missing, and is not known to have.
    pub(super) fn doubtful_bases<'a>(&self, view: &'a View) -> impl Iterator<Item = &'a String> {
        view.missing_bases().filter(|base| !self.covers(base))
    }

    /// Records a successful login. `view` is what the health check sees at the server.
    pub(super) fn note_login(&mut self, name: &[u8], view: &View) {
        if self.is_below_other_suffix(name, view) {
            return;
        }
        let name = NameHash::of(name);
        if let Self::Incomplete { login, hidden_bases: _ } = self
            && *login.get_or_insert(name) != name
        {
            *self = Self::HasEntries;
        }
    }

    /// Records a health check.
    ///
    /// The evidence is discarded when the server no longer reports any entry as missing, so that it cannot mask a later
    /// loss of the entries. It is also discarded when the server begins to reject the service account: that is what a
    /// rebuilt server looks like, whatever it has hidden before. An unanswered read shows neither. If such a read
    /// discarded the evidence, one busy moment would cause the primary to be skipped until the standby rejects a write.
    ///
    /// The evidence does not extend to a base entry that disappears later. Otherwise, a server that hides one suffix
    /// would stay in use after another suffix was emptied, and reject every correct password there.
    pub(super) fn note_check(&mut self, before: Option<&View>, view: &View) {
        let had_service_account = before.is_some_and(|before| before.service_account != ServiceAccountView::Missing);
        let has_lost_service_account = had_service_account && view.service_account == ServiceAccountView::Missing;
        let shows_everything = !view.denies_something() && !view.has_unanswered_base();
        if has_lost_service_account || shows_everything {
            *self = Self::NONE;
        } else if let Some(before) = before.filter(|before| view.has_lost_base_since(before)) {
            let hidden_bases = before.missing_bases().filter(|base| self.covers(base)).cloned().collect();
            *self = Self::Incomplete { login: None, hidden_bases };
        }
    }

    /// Discards the evidence that the server merely hides its entries, if it may have restarted and it rejects the
    /// service account. That rejection is the sign of a rebuilt server, so the health checks could not notice if this
    /// server came back empty.
    ///
    /// Any other server keeps the evidence, because its access rules hide the same entries after a restart. Otherwise,
    /// each restart would make such a primary look empty, and send its clients to the standby.
    pub(super) fn note_restart(&mut self, last: Option<&View>) {
        if last.is_some_and(|view| view.service_account == ServiceAccountView::Missing) {
            *self = Self::NONE;
        }
    }

    /// Returns true if this login proves nothing. If a server is known to have `dc=staff` and reports `dc=students` as
    /// missing, logins of staff do not show that it has the students.
    fn is_below_other_suffix(&self, name: &[u8], view: &View) -> bool {
        let Some(name) = Dn::parse(name).filter(|_| view.service_account != ServiceAccountView::Missing) else {
            return false;
        };
        let holds_name = |base: &String| Dn::parse(base).is_some_and(|base| name.is_within(&base));
        let mut known_bases = view.shown_bases().chain(view.missing_bases().filter(|base| self.covers(base)));
        known_bases.any(holds_name) && !self.doubtful_bases(view).any(holds_name)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::comparison::tests::view;
    use super::super::view::BaseAnswer::{self, Entry, Missing};
    use super::*;
    use crate::codec::code;

    fn after_checks(views: &[View]) -> Proof {
        let mut proof = Proof::HasEntries;
        for [before, view] in views.array_windows() {
            proof.note_check(Some(before), view);
        }
        proof
    }

    #[test]
    fn evidence_that_a_server_hides_entries_is_kept_after_a_failed_read_until_its_base_entry_appears() {
        let after = |answer| after_checks(&[view(&[Missing]), view(&[answer])]);
        for fault in
            [BaseAnswer::Unanswered(Duration::from_secs(3)), BaseAnswer::Dropped, BaseAnswer::Fails(code::BUSY)]
        {
            assert_eq!(after(fault), Proof::HasEntries, "{fault:?}");
        }
        assert_eq!(after(Entry), Proof::NONE);
    }

    #[test]
    fn evidence_that_a_server_hides_entries_is_kept_if_a_suffix_is_added_or_only_anonymous_checks_remain() {
        assert_eq!(after_checks(&[view(&[Missing]), view(&[Missing, Missing])]), Proof::HasEntries);
        let anonymous = view(&[Missing, Missing]);
        let service_account = ServiceAccountView::LoggedIn(view(&[Missing, Entry]).anonymous);
        assert_eq!(after_checks(&[View { service_account, ..anonymous.clone() }, anonymous]), Proof::HasEntries);
    }

    #[test]
    fn a_hidden_base_entry_that_appears_and_disappears_again_needs_new_evidence() {
        let last = view(&[Missing, Missing]);
        let proof = after_checks(&[view(&[Missing, Entry]), last.clone(), view(&[Entry, Missing]), last.clone()]);
        assert_eq!(proof.doubtful_bases(&last).collect::<Vec<_>>(), ["dc=0", "dc=1"]);
    }
}
