//! Recognizes an OpenLDAP account that was locked after fewer failures than its assumed policy allows.
//!
//! No search shows that a policy is hidden, so such a lockout is the only sign of it. The account's entry proves
//! little, however: an administrator writes the same attribute, a replica may lack failures, the policy may have
//! changed since, and slapd also writes locks that it ignores. [`super::lockout_witnesses`] collects the evidence that
//! rules these out.

use bindproxy_codec::search::Entry;

use super::lockout::LockoutPolicy;
use super::policy::{AppliedPolicy, Policies, PolicyChange, PolicyReference};
use super::time::DirectoryTime;
use super::visible_entry;

pub(super) const LOCKED_SINCE: &str = "pwdAccountLockedTime";
/// A lock with a single failure almost always has another cause, such as a replica that lacks the other failures.
const FEWEST_FAILURES: u32 = 2;

/// A lock whose timestamp is in the same second as the entry's last failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureLock {
    failures: Vec<DirectoryTime>,
    pub(super) first: DirectoryTime,
    pub(super) last: DirectoryTime,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EarlyLockout {
    pub(super) lock: FailureLock,
    /// The policy that the entry names.
    pub(super) policy_dn: Option<String>,
    /// True if a policy without `pwdLockout` may have written the lock, in which case slapd ignores it.
    pub(super) may_be_ignored: bool,
    pub(super) policies_changed: PolicyChange,
}

impl FailureLock {
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        let since = DirectoryTime::from_generalized(entry.text(LOCKED_SINCE)?)?;
        let failures: Vec<DirectoryTime> = visible_entry::times(entry, "pwdFailureTime").collect();
        let (first, last) = (*failures.iter().min()?, *failures.iter().max()?);
        (last.unix_seconds() == since.unix_seconds()).then_some(Self { failures, first, last })
    }

    /// Returns true if this lock cannot have been written under a visible policy without `pwdLockout`, whose locks
    /// slapd ignores.
    pub(super) fn contradicts_lax_policies(&self, policies: &Policies) -> bool {
        !self.may_be_ignored(policies) && policies.last_change.is_before(self.last)
    }

    fn count(&self) -> u32 {
        u32::try_from(self.failures.len()).unwrap_or(u32::MAX)
    }

    fn may_be_ignored(&self, policies: &Policies) -> bool {
        policies.lowest_ignored_threshold.is_some_and(|threshold| threshold <= self.count())
    }

    fn is_allowed_by(&self, policy: Option<LockoutPolicy>) -> bool {
        policy.is_some_and(|policy| {
            let counting = self.failures.iter().filter(|failed| policy.counts(**failed, self.last));
            counting.count() >= policy.max_failures as usize
        })
    }

    pub(super) fn count_after(&self, time: Option<DirectoryTime>) -> usize {
        self.failures.iter().filter(|failed| Some(**failed) > time).count()
    }
}

impl EarlyLockout {
    pub(super) fn of(
        entry: &Entry,
        reference: PolicyReference<'_>,
        applied: AppliedPolicy,
        policies: &Policies,
    ) -> Option<Self> {
        let lock = FailureLock::of(entry)?;
        if lock.count() < FEWEST_FAILURES || lock.is_allowed_by(applied.enforced.limits()) {
            return None;
        }
        // An account that names a readable policy has no hidden one, so its lock has another cause.
        if reference.dn().is_some_and(|dn| policies.get(dn).is_some()) {
            return None;
        }
        Some(Self {
            policy_dn: reference.dn().map(str::to_owned),
            may_be_ignored: lock.may_be_ignored(policies) || policies.is_known_to_be_hidden(reference),
            policies_changed: policies.last_change,
            lock,
        })
    }

    /// Returns true if the account's present policy allows the lockout.
    pub(super) fn is_explained_by(&self, policies: &Policies) -> bool {
        let reference = self.policy_dn.as_deref().map_or(PolicyReference::Default, PolicyReference::Generated);
        let applied = policies.applied(reference, policies.strictest());
        self.lock.is_allowed_by(applied.enforced.limits())
    }

    /// Returns true if `other` is no sign of a lower threshold, or of another policy, than this lockout.
    pub(super) fn covers(&self, other: &Self) -> bool {
        self.policy_dn == other.policy_dn && self.lock.count() <= other.lock.count()
    }
}
