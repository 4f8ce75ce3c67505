//! Works out whether OpenLDAP has let a password expire. The maximum age is in the policy, and the entry may not name
//! its policy.

use std::time::Duration;

use bindproxy_codec::name::FoldedName;
use bindproxy_codec::search::{Entry, Filter};

use super::lockout::some_unless_zero;
use super::state::{AccountStatus, UnknownStatus};
use super::time::DirectoryTime;
use super::visible_entry;

pub(super) const ATTRIBUTES: &[&str] = &["pwdMaxAge", "pwdMaxIdle"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiryPolicy {
    dn: String,
    max_age: Option<Duration>,
    max_idle: Option<Duration>,
}

/// Matches the policies whose `pwdMaxAge` is readable, so that a hidden maximum age is not mistaken for an absent one.
pub(super) fn filter() -> Filter {
    Filter::all([Filter::equals("objectClass", "pwdPolicy"), visible_entry::searchable("pwdMaxAge")])
}

impl ExpiryPolicy {
    pub(super) fn of(entry: &Entry) -> Self {
        let duration = |name: &str| some_unless_zero(Duration::from_secs(entry.text(name)?.parse().ok()?));
        Self { dn: entry.dn.clone(), max_age: duration("pwdMaxAge"), max_idle: duration("pwdMaxIdle") }
    }

    fn is_named(&self, dn: &str) -> bool {
        FoldedName::new(self.dn.as_bytes()).as_bytes() == FoldedName::new(dn.as_bytes()).as_bytes()
    }
}

/// Returns the earliest time at which the password can expire, if it expires under every policy that may apply.
pub(super) fn certain_end(entry: &Entry, policies: &[ExpiryPolicy]) -> Option<DirectoryTime> {
    let changed = entry.text("pwdChangedTime").and_then(DirectoryTime::from_generalized)?;
    let named = entry.text("pwdPolicySubentry");
    let possible = policies.iter().filter(|policy| named.is_none_or(|dn| policy.is_named(dn)));
    let ages: Vec<Duration> = possible.map(|policy| policy.max_age).collect::<Option<_>>()?;
    Some(changed.after(ages.into_iter().min()?))
}

/// Decides by the policy that the entry names. The default policy is named only in `cn=config`, so for an entry that
/// names none, all policies have to agree.
pub(super) fn status(entry: &Entry, policies: &[ExpiryPolicy], now: DirectoryTime) -> AccountStatus {
    let time = |name: &str| entry.text(name).and_then(DirectoryTime::from_generalized);
    let named = entry.text("pwdPolicySubentry");
    let possible = || policies.iter().filter(|policy| named.is_none_or(|dn| policy.is_named(dn)));
    let is_past = |since: Option<DirectoryTime>, limit: Option<Duration>| {
        since.zip(limit).is_some_and(|(since, limit)| now.since(since) > limit)
    };
    let changed = time("pwdChangedTime");
    let has_expired = |policy: &ExpiryPolicy| is_past(changed, policy.max_age);
    if changed.is_some() && possible().next().is_none() {
        AccountStatus::Unsure(UnknownStatus::Hidden("pwdMaxAge"))
    } else if possible().any(has_expired) {
        if possible().all(has_expired) {
            AccountStatus::PasswordExpired
        } else {
            AccountStatus::Unsure(UnknownStatus::WhichPolicy)
        }
    } else if possible().any(|policy| is_past(time("pwdLastSuccess").or(changed), policy.max_idle)) {
        // The idle limit applies only to a database with `lastbind`, which LDAP clients cannot detect.
        AccountStatus::Unsure(UnknownStatus::Idle)
    } else {
        AccountStatus::Usable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(dn: &str, attributes: &[(&str, &str)]) -> Entry {
        let attributes = attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]));
        Entry { dn: dn.to_owned(), attributes: attributes.collect() }
    }

    #[test]
    fn a_password_counts_as_expired_only_if_it_is_expired_under_every_possible_policy() {
        let policy = |dn, attribute, seconds| ExpiryPolicy::of(&entry(dn, &[(attribute, seconds)]));
        let short = || policy("cn=short", "pwdMaxAge", "99");
        let never = || policy("cn=never", "pwdMaxAge", "0");
        let changed = ("pwdChangedTime", "19700101000000Z");
        let under = |dn| ("pwdPolicySubentry", dn);
        let idle = || policy("cn=idle", "pwdMaxIdle", "50");
        let hidden = AccountStatus::Unsure(UnknownStatus::Hidden("pwdMaxAge"));
        for (policies, attributes, expected) in [
            (vec![short()], vec![changed], AccountStatus::PasswordExpired),
            (vec![policy("cn=long", "pwdMaxAge", "100")], vec![changed], AccountStatus::Usable),
            (vec![short()], vec![], AccountStatus::Usable),
            (vec![short(), never()], vec![changed], AccountStatus::Unsure(UnknownStatus::WhichPolicy)),
            (vec![short(), never()], vec![changed, under("CN=Short")], AccountStatus::PasswordExpired),
            (vec![short(), never()], vec![changed, under("cn=never")], AccountStatus::Usable),
            (vec![never()], vec![changed, under("cn=other")], hidden),
            (vec![], vec![changed], hidden),
            (vec![idle()], vec![changed], AccountStatus::Unsure(UnknownStatus::Idle)),
            (vec![idle()], vec![changed, ("pwdLastSuccess", "19700101000100Z")], AccountStatus::Usable),
        ] {
            let found = status(&entry("uid=alice", &attributes), &policies, DirectoryTime::from_unix_seconds(100));
            assert_eq!(found, expected, "{policies:?} {attributes:?}");
        }
    }
}
