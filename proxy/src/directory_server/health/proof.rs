//! The evidence that a server has the entries that it reports as missing to the health check, and merely hides them.
//!
//! An empty slapd and one whose access rules hide its entries give the check the same answer. Without a way to tell
//! them apart, a primary with stricter rules than its standby would be skipped for ever. Logins tell them apart: nobody
//! can log in at an empty server except its `rootdn`, which needs no entry. So it takes two different names.

use super::view::{ServiceAccountView, View};
use crate::codec::dn::Dn;
use crate::directory_server::affinity::NameHash;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Proof {
    #[default]
    None,
    /// One name has logged in. It may be the `rootdn`, for example of the script that fills the new server.
    OneLogin(NameHash),
    /// Two different names have logged in, or one client has read an entry, so the server is not empty.
    HasEntries,
}

impl Proof {
    /// Returns the evidence that the server has its entries, updated for a successful login. `view` is what the health
    /// check sees there.
    pub(super) fn after_login(self, name: &[u8], view: &View) -> Self {
        if is_below_other_suffix(name, view) {
            return self;
        }
        let name = NameHash::of(name);
        match self {
            Self::OneLogin(first) if first != name => Self::HasEntries,
            Self::None | Self::OneLogin(_) => Self::OneLogin(name),
            Self::HasEntries => Self::HasEntries,
        }
    }

    /// Returns the evidence that the server has its entries, updated for a health check.
    ///
    /// The evidence is discarded when the server no longer reports any entry as missing, so that it cannot mask a later
    /// loss of the entries. It is also discarded when the server begins to reject the service account: that is what a
    /// rebuilt server looks like, whatever it has hidden before. An unanswered read shows neither. If such a read
    /// discarded the evidence, one busy moment would cause the primary to be skipped until the standby rejects a write.
    pub(super) fn after_check(self, before: Option<&View>, view: &View) -> Self {
        let had_service_account = before.is_some_and(|before| before.service_account != ServiceAccountView::Missing);
        let has_lost_service_account = had_service_account && view.service_account == ServiceAccountView::Missing;
        let shows_everything = !view.denies_something() && !view.has_unanswered_base();
        if has_lost_service_account || shows_everything { Self::None } else { self }
    }

    /// Returns the evidence that the server has its entries, updated for a restart of the server.
    ///
    /// The evidence usually stays valid, because the access rules hide the same entries after a restart. Otherwise, each
    /// restart would make such a primary look empty, and send its clients to the standby. The exception is a server that
    /// rejects the service account. That rejection is the sign of a rebuilt server, so the checks could not notice if
    /// this server came back empty.
    pub(super) fn after_restart(self, last: Option<&View>) -> Self {
        if last.is_some_and(|view| view.service_account == ServiceAccountView::Missing) { Self::None } else { self }
    }
}

/// Returns true if this login proves nothing. If a server shows `dc=staff` and reports `dc=students` as missing, logins
/// of staff do not show that it has the students.
fn is_below_other_suffix(name: &[u8], view: &View) -> bool {
    let Some(name) = Dn::parse(name).filter(|_| view.service_account != ServiceAccountView::Missing) else {
        return false;
    };
    let holds_name = |base: &String| Dn::parse(base).is_some_and(|base| name.is_within(&base));
    view.shown_bases().any(holds_name) && !view.missing_bases().any(holds_name)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::view::BaseAnswer;
    use super::*;
    use crate::codec::code;

    #[test]
    fn evidence_that_a_server_hides_entries_is_kept_after_a_failed_read_until_its_base_entry_appears() {
        let view = |answer| View { anonymous: vec![("dc=corp".to_owned(), answer)], ..View::default() };
        let after = |answer| Proof::HasEntries.after_check(Some(&view(BaseAnswer::Missing)), &view(answer));
        for fault in
            [BaseAnswer::Unanswered(Duration::from_secs(3)), BaseAnswer::Dropped, BaseAnswer::Fails(code::BUSY)]
        {
            assert_eq!(after(fault), Proof::HasEntries, "{fault:?}");
        }
        assert_eq!(after(BaseAnswer::Entry), Proof::None);
    }
}
