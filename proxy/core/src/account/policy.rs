//! The password policies of a directory, and the one that applies to an account.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_codec::name::FoldedName;

use super::lockout::{AccountPolicy, Lockout};

/// A policy as the directory has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PasswordPolicy {
    pub(super) lockout: Lockout,
    /// False if a lock in an entry has no effect. OpenLDAP may heed locks although it sets none.
    pub(super) heeds_locks: bool,
    /// `None`: until an administrator unlocks the account.
    pub(super) lock_time: Option<Duration>,
    /// False if 389 DS does not write `pwdUpdateTime` under it.
    pub(super) tracks_passwords: bool,
}

impl From<Lockout> for PasswordPolicy {
    fn from(lockout: Lockout) -> Self {
        let lock_time = lockout.policy().and_then(|policy| policy.lockout);
        Self { lockout, heeds_locks: lockout != Lockout::Never, lock_time, tracks_passwords: true }
    }
}

/// The policy of the accounts that name none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum DefaultPolicy {
    Read(PasswordPolicy),
    /// OpenLDAP names it in `cn=config` only. It is one of those that were read.
    OneOfSeveral,
    #[default]
    Unread,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// `lockoutPolicy` of the configuration.
    pub(super) written: Option<Lockout>,
    /// True if it stands for the policies that cannot be read.
    pub(super) written_covers_hidden: bool,
    pub(super) usual: DefaultPolicy,
    /// By folded DN. `None`: it cannot be read.
    pub(super) named: BTreeMap<Vec<u8>, Option<PasswordPolicy>>,
    /// True if the usual policy holds for all accounts, whichever they name.
    pub(super) ignores_names: bool,
}

/// What an entry says about its policy.
#[derive(Clone, Copy, Debug)]
pub(super) enum PolicyReference<'e> {
    Usual,
    Named(&'e str),
    Hidden,
    /// It is hidden, at a directory whose policies can all be listed.
    OneOfListed,
}

/// The policy of one account.
#[derive(Clone, Copy, Debug)]
pub(super) struct AppliedPolicy {
    /// What the proxy keeps to. A written policy may make it stricter than `read`.
    pub(super) kept: AccountPolicy,
    pub(super) read: Option<PasswordPolicy>,
    /// True if the directory may lock the account sooner than `kept` says.
    pub(super) may_be_stricter: bool,
}

impl AppliedPolicy {
    /// Returns the best knowledge of what the directory itself does.
    pub(super) fn in_force(self) -> Option<PasswordPolicy> {
        let told = match self.kept {
            AccountPolicy::Own(lockout) | AccountPolicy::Assumed(lockout) => Some(PasswordPolicy::from(lockout)),
            AccountPolicy::Unknown => None,
        };
        self.read.or(told.map(|policy| PasswordPolicy { heeds_locks: true, ..policy }))
    }
}

impl Policies {
    /// Notes the policy with this DN, or that it cannot be read.
    pub fn add(&mut self, dn: &str, policy: Option<PasswordPolicy>) {
        self.named.insert(folded(dn), policy);
    }

    /// Returns true if the directory was asked for the policy with this DN.
    #[must_use]
    pub fn has(&self, dn: &str) -> bool {
        self.named.contains_key(&folded(dn))
    }

    /// Returns true if accounts that name no policy are known to lock no sooner than the strictest one says.
    #[must_use]
    pub fn covers_usual(&self) -> bool {
        self.written.is_some() || self.usual != DefaultPolicy::Unread
    }

    /// Returns true if accounts that name no policy get the strictest, because it is not known which is theirs.
    #[must_use]
    pub fn is_ambiguous(&self) -> bool {
        self.written.is_none() && self.usual == DefaultPolicy::OneOfSeveral
    }

    /// Returns the policy with this DN, if it could be read.
    #[must_use]
    pub fn get(&self, dn: &str) -> Option<PasswordPolicy> {
        *self.named.get(&folded(dn))?
    }

    /// Returns true if an account under the policy with this DN is known to lock no sooner than the proxy expects.
    #[must_use]
    pub fn covers(&self, dn: &str) -> bool {
        self.get(dn).is_some() || self.written_covers_hidden
    }

    /// Returns the longest time for which a policy locks. `None` if one locks for good, or is not known.
    pub(super) fn longest_lock(&self) -> Option<Duration> {
        let mut all = self.named.values().copied().chain([self.read_usual()]);
        all.try_fold(Duration::ZERO, |longest, policy| match policy? {
            PasswordPolicy { heeds_locks: false, .. } => Some(longest),
            PasswordPolicy { lock_time, .. } => Some(longest.max(lock_time?)),
        })
    }

    /// Merges all that is known into a policy that is safe for every account under one of them.
    pub(super) fn strictest(&self) -> Option<Lockout> {
        let named = self.named.values().flatten().filter(|_| !self.ignores_names).copied();
        named.chain(self.read_usual()).map(|policy| policy.lockout).chain(self.written).reduce(Lockout::strictest)
    }

    pub(super) fn has_named_that_tracks(&self) -> bool {
        self.named.values().flatten().any(|policy| policy.tracks_passwords)
    }

    pub(super) fn read_usual(&self) -> Option<PasswordPolicy> {
        if let DefaultPolicy::Read(policy) = self.usual { Some(policy) } else { None }
    }

    /// `strictest` is that of the last survey, so that reading one account changes nothing for another.
    pub(super) fn applied(&self, reference: PolicyReference<'_>, strictest: Option<Lockout>) -> AppliedPolicy {
        let own = |lockout, read| AppliedPolicy { kept: AccountPolicy::Own(lockout), read, may_be_stricter: false };
        let read = |policy: PasswordPolicy| {
            own(self.written.unwrap_or(Lockout::Never).strictest(policy.lockout), Some(policy))
        };
        // An administrator exempts a busy service account by giving it a policy that never locks. The written one stands for the
        // ordinary accounts, and would make its logins wait for each other again.
        let named = |policy: PasswordPolicy| {
            if policy.lockout == Lockout::Never { own(Lockout::Never, Some(policy)) } else { read(policy) }
        };
        let kept = strictest.map_or(AccountPolicy::Unknown, AccountPolicy::Assumed);
        let assumed = AppliedPolicy { kept, read: None, may_be_stricter: true };
        match (if self.ignores_names { PolicyReference::Usual } else { reference }, self.usual, self.written) {
            (PolicyReference::Named(dn), _, Some(written)) if self.written_covers_hidden => {
                self.get(dn).map_or(own(written, None), named)
            }
            (PolicyReference::Named(dn), _, _) => self.get(dn).map_or(assumed, named),
            (PolicyReference::Usual, DefaultPolicy::Read(policy), _) => read(policy),
            (PolicyReference::Usual, DefaultPolicy::OneOfSeveral, Some(written)) => {
                own(self.no_laxer_than_all(written), None)
            }
            (PolicyReference::Usual, DefaultPolicy::OneOfSeveral, None) => {
                AppliedPolicy { may_be_stricter: false, ..assumed }
            }
            (PolicyReference::Usual, DefaultPolicy::Unread, Some(written)) => own(written, None),
            (PolicyReference::Hidden | PolicyReference::OneOfListed, _, Some(written)) => {
                own(strictest.unwrap_or(written), None)
            }
            (PolicyReference::OneOfListed, DefaultPolicy::Read(_) | DefaultPolicy::OneOfSeveral, None)
                if self.has_read_all() =>
            {
                self.strictest().map_or(assumed, |lockout| own(lockout, None))
            }
            (PolicyReference::Usual | PolicyReference::Hidden | PolicyReference::OneOfListed, _, None) => assumed,
        }
    }

    fn has_read_all(&self) -> bool {
        self.named.values().all(Option::is_some)
    }

    /// A written policy that is none of the directory's, and locks later than each of them, cannot be the usual one.
    fn no_laxer_than_all(&self, written: Lockout) -> Lockout {
        let all = || self.named.values().flatten().map(|policy| policy.lockout);
        let is_laxer = all().all(|policy| policy.locks_before(written));
        all().filter(|_| is_laxer).fold(written, Lockout::strictest)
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
    fn an_account_gets_its_own_policy_or_the_safest_known() {
        use AccountPolicy::{Assumed, Own};
        use PolicyReference::{Hidden, Named};
        let five = DefaultPolicy::Read(after(5).into());
        for (usual, written, reference, kept, may_be_stricter) in [
            (five, None, PolicyReference::Usual, Own(after(5)), false),
            (five, None, Named("CN=Lax"), Own(after(9)), false),
            (five, None, Named("cn=closed"), Assumed(after(4)), true),
            (five, None, Hidden, Assumed(after(4)), true),
            (five, Some(6), PolicyReference::Usual, Own(after(5)), false),
            (five, Some(6), Named("cn=lax"), Own(after(6)), false),
            (five, Some(6), Named("cn=closed"), Assumed(after(4)), true),
            (five, Some(6), Hidden, Own(after(4)), false),
            (DefaultPolicy::Unread, None, PolicyReference::Usual, Assumed(after(4)), true),
            (DefaultPolicy::Unread, Some(6), PolicyReference::Usual, Own(after(6)), false),
            (DefaultPolicy::OneOfSeveral, None, PolicyReference::Usual, Assumed(after(4)), false),
            (DefaultPolicy::OneOfSeveral, Some(9), PolicyReference::Usual, Own(after(9)), false),
            (DefaultPolicy::OneOfSeveral, Some(10), PolicyReference::Usual, Own(after(4)), false),
        ] {
            let mut policies = Policies { written: written.map(after), usual, ..Policies::default() };
            policies.add("cn=strict", Some(after(4).into()));
            policies.add("cn=lax", Some(after(9).into()));
            policies.add("cn=closed", None);
            let applied = policies.applied(reference, policies.strictest());
            assert_eq!((applied.kept, applied.may_be_stricter), (kept, may_be_stricter), "{policies:?} {reference:?}");
        }
        assert_eq!(Policies::default().applied(PolicyReference::Usual, None).kept, AccountPolicy::Unknown);
    }

    #[test]
    fn an_account_whose_own_policy_never_locks_is_exempt_from_the_written_one() {
        let usual = DefaultPolicy::Read(Lockout::Never.into());
        let mut policies = Policies { written: Some(after(5)), usual, ..Policies::default() };
        policies.add("cn=exempt", Some(Lockout::Never.into()));
        let kept =
            [PolicyReference::Named("cn=exempt"), PolicyReference::Usual].map(|it| policies.applied(it, None).kept);
        assert_eq!(kept, [Lockout::Never, after(5)].map(AccountPolicy::Own));
    }
}
