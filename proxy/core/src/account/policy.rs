//! The password policies of a directory, and the one that applies to an account.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_codec::name::FoldedName;

use super::lockout::{AccountPolicy, Lockout};
use super::time::DirectoryTime;

/// A password policy as stored in the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PasswordPolicy {
    pub(super) lockout: Lockout,
    /// False if a lock in an entry has no effect. OpenLDAP may enforce locks even under a policy that never sets them.
    pub(super) honours_locks: bool,
    /// `None`: until an administrator unlocks the account.
    pub(super) lock_time: Option<Duration>,
    /// False if 389 DS does not write `pwdUpdateTime` under this policy.
    pub(super) tracks_passwords: bool,
}

impl From<Lockout> for PasswordPolicy {
    fn from(lockout: Lockout) -> Self {
        let lock_time = lockout.policy().and_then(|policy| policy.lockout);
        Self { lockout, honours_locks: lockout != Lockout::Never, lock_time, tracks_passwords: true }
    }
}

/// The policy for accounts that name no policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum DefaultPolicy {
    Read(PasswordPolicy),
    /// OpenLDAP names the default policy only in `cn=config`. It is one of the policies that were read.
    OneOfSeveral,
    /// The default is either one of the policies that were read, or one that the directory hides or has truncated from
    /// the list.
    PerhapsHidden,
    #[default]
    Unread,
}

/// When the password policies were last modified. The variants are ordered, and the greatest value among all policies
/// is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PolicyChange {
    #[default]
    NoPolicy,
    At(DirectoryTime),
    Hidden,
}

impl PolicyChange {
    /// Returns true if the policies are known to be the same as at `time`.
    pub(super) fn is_before(self, time: DirectoryTime) -> bool {
        matches!(self, Self::At(changed) if changed.unix_seconds() < time.unix_seconds())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// `lockoutPolicy` of the configuration.
    pub(super) configured: Option<Lockout>,
    /// True if the configured policy substitutes for the policies that cannot be read.
    pub(super) configured_covers_hidden: bool,
    pub(super) default_policy: DefaultPolicy,
    /// The policies by folded DN. `None` for a policy that cannot be read.
    pub(super) named: BTreeMap<Vec<u8>, Option<PasswordPolicy>>,
    /// True if the default policy holds for all accounts, whichever policy they name.
    pub(super) ignores_references: bool,
    /// True if the directory has ended the search for policies at a limit.
    pub is_list_truncated: bool,
    /// True if the directory has not said which policy is the default.
    pub(super) is_default_presumed: bool,
    /// True if the server names the policy of each account that has one, even if the entry stores no
    /// `pwdPolicySubentry`.
    pub(super) generates_references: bool,
    pub(super) last_change: PolicyChange,
    /// The lowest `pwdMaxFailure` without `pwdLockout`. slapd writes a lock at that count, but ignores it.
    pub(super) lowest_ignored_threshold: Option<u32>,
}

/// What an entry says about its policy.
#[derive(Clone, Copy, Debug)]
pub(super) enum PolicyReference<'e> {
    Default,
    Named(&'e str),
    /// The server generates the account's `pwdPolicySubentry`, but the entry does not store it. It is usually the
    /// default policy.
    Generated(&'e str),
    /// The server generates `pwdPolicySubentry` values, but returns none for this entry.
    NoPolicy,
    Hidden,
    /// The attribute that names the account's policy is hidden, but all policies of the directory can be listed.
    OneOfListed,
}

impl<'e> PolicyReference<'e> {
    pub(super) fn dn(self) -> Option<&'e str> {
        match self {
            Self::Named(dn) | Self::Generated(dn) => Some(dn),
            Self::Default | Self::NoPolicy | Self::Hidden | Self::OneOfListed => None,
        }
    }
}

/// The policy of one account.
#[derive(Clone, Copy, Debug)]
pub(super) struct AppliedPolicy {
    /// The policy that the proxy applies. The configured one may make it stricter than `read`.
    pub(super) enforced: AccountPolicy,
    /// The policy as stored in the directory, if it could be read.
    pub(super) read: Option<PasswordPolicy>,
    /// True if the directory may lock the account sooner than `enforced` says.
    pub(super) may_be_stricter: bool,
}

impl AppliedPolicy {
    /// Returns the best estimate of the policy that the directory itself enforces.
    pub(super) fn in_force(self) -> Option<PasswordPolicy> {
        let reported = match self.enforced {
            AccountPolicy::Own(lockout) | AccountPolicy::Assumed(lockout) => Some(PasswordPolicy::from(lockout)),
            AccountPolicy::Exempt(policy) => Some(PasswordPolicy::from(Lockout::After(policy))),
            AccountPolicy::Unknown => None,
        };
        self.read.or(reported.map(|policy| PasswordPolicy { honours_locks: true, ..policy }))
    }
}

impl Policies {
    /// Notes the policy with this DN, or that it cannot be read.
    pub fn add(&mut self, dn: &str, policy: Option<PasswordPolicy>) {
        self.named.insert(folded(dn), policy);
    }

    /// Returns true if the directory was asked for the policy with this DN.
    pub fn has(&self, dn: &str) -> bool {
        self.named.contains_key(&folded(dn))
    }

    /// Returns the folded DNs of all policies that were found.
    pub(super) fn dns(&self) -> impl Iterator<Item = String> {
        self.named.keys().map(|dn| String::from_utf8_lossy(dn).into_owned())
    }

    /// Returns true if accounts that name no policy are known to lock no sooner than the strictest known policy says.
    pub fn covers_default_policy(&self) -> bool {
        self.configured.is_some() || self.default_policy != DefaultPolicy::Unread
    }

    /// Returns true if accounts that name no policy get the strictest policy, because the default policy is not known.
    pub fn is_ambiguous(&self) -> bool {
        self.configured.is_none() && self.default_policy == DefaultPolicy::OneOfSeveral && !self.generates_references
    }

    pub fn generates_references(&self) -> bool {
        self.generates_references
    }

    /// Returns true if the policy of an account with this reference is none of the policies that were read.
    pub(super) fn is_known_to_be_hidden(&self, reference: PolicyReference<'_>) -> bool {
        let shows_lockout = self.named.values().flatten().any(|policy| policy.lockout != Lockout::Never);
        reference.dn().map_or(self.configured.is_some() && !shows_lockout, |dn| self.get(dn).is_none())
    }

    /// Returns the policy with this DN, if it could be read.
    pub fn get(&self, dn: &str) -> Option<PasswordPolicy> {
        *self.named.get(&folded(dn))?
    }

    /// Returns true if an account under the policy with this DN is known to lock no sooner than the proxy expects.
    pub fn covers(&self, dn: &str) -> bool {
        self.get(dn).is_some() || self.configured_covers_hidden
    }

    /// Returns the longest time for which a policy locks. `None` if one locks permanently, or is not known.
    pub(super) fn longest_lock(&self) -> Option<Duration> {
        let mut all = self.named.values().copied().chain([self.read_default()]);
        all.try_fold(Duration::ZERO, |longest, policy| match policy? {
            PasswordPolicy { honours_locks: false, .. } => Some(longest),
            PasswordPolicy { lock_time, .. } => Some(longest.max(lock_time?)),
        })
    }

    /// Merges all known policies into one that is safe for every account under any of them.
    pub(super) fn strictest(&self) -> Option<Lockout> {
        let named = self.named.values().flatten().filter(|_| !self.ignores_references).copied();
        let read = named.chain(self.read_default()).map(|policy| policy.lockout);
        read.chain(self.configured).reduce(Lockout::strictest)
    }

    pub(super) fn has_named_that_tracks_passwords(&self) -> bool {
        self.named.values().flatten().any(|policy| policy.tracks_passwords)
    }

    pub(super) fn read_default(&self) -> Option<PasswordPolicy> {
        if let DefaultPolicy::Read(policy) = self.default_policy { Some(policy) } else { None }
    }

    /// Returns the policy of an account. `strictest` is that of the last policy discovery, so that reading one account
    /// changes nothing for another.
    pub(super) fn applied(&self, reference: PolicyReference<'_>, strictest: Option<Lockout>) -> AppliedPolicy {
        let own = |lockout, read| AppliedPolicy { enforced: AccountPolicy::Own(lockout), read, may_be_stricter: false };
        let read = |policy: PasswordPolicy| {
            own(self.configured.unwrap_or(Lockout::Never).strictest(policy.lockout), Some(policy))
        };
        // An administrator exempts a busy service account by giving it a policy that never locks. If only the default
        // policy never locks, the configured policy describes a backend that does, and the account is treated as an
        // ordinary one.
        let named = |policy: PasswordPolicy| match policy.lockout {
            Lockout::Never => AppliedPolicy { enforced: AccountPolicy::exempt_from(self.configured), ..read(policy) },
            Lockout::After(_) => read(policy),
        };
        let enforced = strictest.map_or(AccountPolicy::Unknown, AccountPolicy::Assumed);
        let assumed = AppliedPolicy { enforced, read: None, may_be_stricter: true };
        match (
            if self.ignores_references { PolicyReference::Default } else { reference },
            self.default_policy,
            self.configured,
        ) {
            (PolicyReference::Named(dn), _, Some(configured)) if self.configured_covers_hidden => {
                self.get(dn).map_or(own(configured, None), named)
            }
            (PolicyReference::Named(dn), _, _) => self.get(dn).map_or(assumed, named),
            (PolicyReference::Generated(dn), _, configured) => {
                self.get(dn).map_or(configured.map_or(assumed, |configured| own(configured, None)), read)
            }
            // An account that a `no_policy` rule exempts looks the same as one whose password another directory checks,
            // as with `remoteauth`. If it were exempt from the configured policy, guesses could lock it there.
            (PolicyReference::NoPolicy, _, _) => read(Lockout::Never.into()),
            (PolicyReference::Default, DefaultPolicy::Read(policy), _) => read(policy),
            (
                PolicyReference::Default,
                DefaultPolicy::OneOfSeveral | DefaultPolicy::PerhapsHidden,
                Some(configured),
            ) => own(self.no_laxer_than_all(configured), None),
            (PolicyReference::Default, DefaultPolicy::OneOfSeveral, None) => {
                AppliedPolicy { may_be_stricter: false, ..assumed }
            }
            (PolicyReference::Default, DefaultPolicy::Unread, Some(configured)) => own(configured, None),
            (PolicyReference::Hidden | PolicyReference::OneOfListed, _, Some(configured)) => {
                own(strictest.unwrap_or(configured), None)
            }
            (PolicyReference::OneOfListed, DefaultPolicy::Read(_) | DefaultPolicy::OneOfSeveral, None)
                if self.has_read_all() =>
            {
                self.strictest().map_or(assumed, |lockout| own(lockout, None))
            }
            (PolicyReference::Default | PolicyReference::Hidden | PolicyReference::OneOfListed, _, None) => assumed,
        }
    }

    fn has_read_all(&self) -> bool {
        !self.is_list_truncated && self.named.values().all(Option::is_some)
    }

    /// Returns the configured policy, unless it locks later than every policy of the directory. The default is one of
    /// those, so the configuration must be wrong, and following it would let guesses lock accounts. The strictest
    /// applies then.
    fn no_laxer_than_all(&self, configured: Lockout) -> Lockout {
        let all = || self.named.values().flatten().map(|policy| policy.lockout);
        let is_laxer = all().all(|policy| policy.locks_before(configured));
        all().filter(|_| is_laxer).fold(configured, Lockout::strictest)
    }
}

pub(super) fn folded(dn: &str) -> Vec<u8> {
    FoldedName::new(dn.as_bytes()).as_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::lockout::LockoutPolicy;

    fn after(max_failures: u32) -> Lockout {
        Lockout::After(LockoutPolicy { max_failures, window: None, lockout: None })
    }

    #[test]
    fn an_account_gets_its_own_policy_or_else_the_strictest_known_policy() {
        use AccountPolicy::{Assumed, Own};
        use PolicyReference::{Hidden, Named};
        let five = DefaultPolicy::Read(after(5).into());
        for (default_policy, configured, reference, enforced, may_be_stricter) in [
            (five, None, PolicyReference::Default, Own(after(5)), false),
            (five, None, Named("CN=Lax"), Own(after(9)), false),
            (five, None, Named("cn=closed"), Assumed(after(4)), true),
            (five, None, Hidden, Assumed(after(4)), true),
            (five, Some(6), PolicyReference::Default, Own(after(5)), false),
            (five, Some(6), Named("cn=lax"), Own(after(6)), false),
            (five, Some(6), Named("cn=closed"), Assumed(after(4)), true),
            (five, Some(6), Hidden, Own(after(4)), false),
            (DefaultPolicy::Unread, None, PolicyReference::Default, Assumed(after(4)), true),
            (DefaultPolicy::Unread, Some(6), PolicyReference::Default, Own(after(6)), false),
            (DefaultPolicy::OneOfSeveral, None, PolicyReference::Default, Assumed(after(4)), false),
            (DefaultPolicy::OneOfSeveral, Some(9), PolicyReference::Default, Own(after(9)), false),
            (DefaultPolicy::OneOfSeveral, Some(10), PolicyReference::Default, Own(after(4)), false),
        ] {
            let mut policies = Policies { configured: configured.map(after), default_policy, ..Policies::default() };
            policies.add("cn=strict", Some(after(4).into()));
            policies.add("cn=lax", Some(after(9).into()));
            policies.add("cn=closed", None);
            let applied = policies.applied(reference, policies.strictest());
            assert_eq!(
                (applied.enforced, applied.may_be_stricter),
                (enforced, may_be_stricter),
                "{policies:?} {reference:?}"
            );
        }
        assert_eq!(Policies::default().applied(PolicyReference::Default, None).enforced, AccountPolicy::Unknown);
    }

    #[test]
    fn an_account_without_a_policy_gets_the_configured_policy_or_else_never_locks() {
        for (configured, expected) in [(Some(after(5)), after(5)), (None, Lockout::Never)] {
            let default_policy = DefaultPolicy::Read(after(3).into());
            let policies = Policies { configured, default_policy, ..Policies::default() };
            let applied = policies.applied(PolicyReference::NoPolicy, policies.strictest());
            assert_eq!(applied.enforced, AccountPolicy::Own(expected));
        }
    }

    #[test]
    fn an_account_whose_own_policy_never_locks_is_exempt_from_the_configured_policy() {
        let default_policy = DefaultPolicy::Read(Lockout::Never.into());
        let mut policies = Policies { configured: Some(after(5)), default_policy, ..Policies::default() };
        policies.add("cn=exempt", Some(Lockout::Never.into()));
        let enforced = [PolicyReference::Named("cn=exempt"), PolicyReference::Default]
            .map(|it| policies.applied(it, None).enforced);
        assert_eq!(enforced, [AccountPolicy::Exempt(after(5).policy().unwrap()), AccountPolicy::Own(after(5))]);
    }
}
