//! How FreeIPA handles an expired password (`ipa_graceperiod.c`).
//!
//! The `passwordGraceLimit` of the account's policy is the number of further binds that FreeIPA checks, whether their
//! password is correct or not. After those, it rejects every password as expired, and counts each as a failure. By
//! default there is no limit, and binds keep succeeding with an expired password.

use std::collections::BTreeMap;

use bindproxy_codec::search::{Entry, Search};

use super::state::ExpiredPassword;
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;
use super::{free_ipa, policy};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GraceLimit {
    Unlimited,
    Logins(u32),
    /// The limit is hidden, or the server is older than 4.9.10 and has no such limit.
    Unknown,
}

/// The grace limit of each policy, by its folded DN.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GraceLimits(BTreeMap<Vec<u8>, GraceLimit>);

impl GraceLimits {
    pub fn add(&mut self, policy: &Entry) {
        let limit = match policy.text(free_ipa::GRACE_LIMIT) {
            Some("-1") => GraceLimit::Unlimited,
            Some(number) => number.parse().map_or(GraceLimit::Unknown, GraceLimit::Logins),
            None => GraceLimit::Unknown,
        };
        self.0.insert(policy::folded(&policy.dn), limit);
    }

    /// Returns the search for the account's grace limit, if the value from the last policy discovery is too old to rely
    /// on.
    ///
    /// When an administrator raises the limit to let a user in, the user must not have to wait a minute for it to
    /// apply. But every password that the help desk has set is expired, so under the default policy the search is
    /// skipped until a login fails.
    pub fn search(&self, visible: VisibleEntry<'_>, now: DirectoryTime) -> Option<Search> {
        let since = expired_since(visible, now)?;
        let dn = self.policy_of(visible)?;
        let may_have_limit = matches!(self.0.get(&dn), Some(GraceLimit::Logins(_)) | None);
        if !may_have_limit && visible.time("krbLastFailedAuth") < Some(since) {
            return None;
        }
        let named = visible.entry.text(free_ipa::POLICY_REFERENCE);
        Some(Search::of_entry(named.or(str::from_utf8(&dn).ok())?, &[free_ipa::GRACE_LIMIT]))
    }

    pub(super) fn expired_password(&self, visible: VisibleEntry<'_>, now: DirectoryTime) -> Option<ExpiredPassword> {
        let since = expired_since(visible, now)?;
        let grace_limit = match self.policy_of(visible).and_then(|dn| self.0.get(&dn)) {
            Some(GraceLimit::Unlimited) => return None,
            Some(GraceLimit::Logins(logins)) => Some(*logins),
            Some(GraceLimit::Unknown) | None => None,
        };
        Some(ExpiredPassword { since, grace_limit })
    }

    fn policy_of(&self, visible: VisibleEntry<'_>) -> Option<Vec<u8>> {
        match visible.entry.text(free_ipa::POLICY_REFERENCE) {
            Some(dn) => Some(policy::folded(dn)),
            None if visible.hides(free_ipa::POLICY_REFERENCE) => None,
            None => self.0.keys().find(|dn| free_ipa::is_global_policy(dn)).cloned(),
        }
    }
}

/// A password that an administrator has set expires at once, also if our clock is a little behind the directory's.
fn expired_since(visible: VisibleEntry<'_>, now: DirectoryTime) -> Option<DirectoryTime> {
    let end = visible.time("krbPasswordExpiration")?;
    let has_expired = end <= now || Some(end) == visible.time("krbLastPwdChange");
    has_expired.then_some(end)
}
