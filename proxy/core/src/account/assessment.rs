//! Decides whether an old password can lock an account, from the configuration, the lockout policy and permissions
//! discovered at a server, and what the running proxy has observed. Every command, page, metric, and condition reports
//! this one result.

use bindproxy_config::{SoftLockout, UnresolvedNames};
use bindproxy_status::{Safety, UnprotectedReason};

use super::directory::Directory;
use super::lockout::Lockout;
use super::safety::{self, Retries, TtlRange};

/// The options that decide how accounts are protected.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    pub reads_accounts: bool,
    pub soft_lockout: Option<&'a SoftLockout>,
    /// `lockoutPolicy`.
    pub lockout: Option<Lockout>,
    pub in_shadow: bool,
    pub ttls: TtlRange,
}

#[derive(Clone, Copy, Debug)]
pub enum Survey<'a> {
    Known(&'a Directory),
    /// Discovering the server's lockout policy has failed, or the proxy reads no accounts.
    Unread,
    /// The server does not accept binds.
    Down,
    /// The first discovery of the server's lockout policy has not finished.
    Pending,
}

/// What real traffic has shown. The periodic policy discovery sees only a sample of the accounts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    pub too_many_logins: bool,
    pub invisible_accounts: bool,
    pub unrecognized_rejection: bool,
    pub different_key: bool,
}

pub fn assess(options: &Options<'_>, survey: Survey<'_>, observed: Observed) -> Safety {
    match survey {
        Survey::Known(directory) => of_server(options, Some(directory), observed),
        // A server that is down gets its own result. It would otherwise be judged as if it hid its policy or its
        // accounts, and the reboot of one domain controller would raise an alarm.
        Survey::Down if options.reads_accounts && !(options.in_shadow && options.lockout.is_some()) => Safety::Down,
        Survey::Unread | Survey::Down => of_server(options, None, observed),
        // Report no risk until the first policy discovery has finished. Otherwise, every start with `softLockout` would
        // report unprotected accounts for a moment.
        Survey::Pending => {
            let unread = of_server(options, None, observed);
            let depends_on_survey = unread.is_at_risk() || unread == Safety::PolicyUnreadable;
            if options.reads_accounts && depends_on_survey { Safety::Pending } else { unread }
        }
    }
}

/// Returns whether accounts are safe from lockouts in the whole cluster. `weakest` is the worst result among the other
/// members, if any of them is not safe.
pub fn of_cluster(own: Safety, weakest: Option<Safety>, is_bypassed: bool) -> Safety {
    match own {
        Safety::NoLockout => own,
        _ if is_bypassed => Safety::Bypass,
        Safety::Safe { .. } | Safety::Unprotected { gap: UnprotectedReason::OtherDomains } => weakest.unwrap_or(own),
        _ => own,
    }
}

fn of_server(options: &Options<'_>, directory: Option<&Directory>, observed: Observed) -> Safety {
    let Observed { too_many_logins, invisible_accounts, unrecognized_rejection, different_key } = observed;
    let unprotected = |gap| Safety::Unprotected { gap };
    let soft_lockout = options.soft_lockout;
    let readable = directory.filter(|directory| options.reads_accounts && directory.readable.is_ok());
    let gap = readable.map_or(soft_lockout.map(|_| UnprotectedReason::Unreadable), |it| worst_gap(it, soft_lockout));
    let lockout = directory.and_then(|directory| directory.lockout).or(options.lockout);
    let lockout = lockout.filter(|_| directory.is_none_or(|it| it.policies.covers_default_policy()));
    // With account state tracking, an old password causes one failure whatever the policy is. The TTL and soft lockout
    // depend on the real threshold, so they must not rely on a policy that only seems never to lock.
    let needs_threshold = soft_lockout.is_some() || !readable.is_some_and(Directory::is_tracked);
    let may_lock_unseen = needs_threshold && directory.is_some_and(Directory::may_lock_unseen);
    // After an early lockout, the risk is known, even if no visible policy locks accounts.
    let has_locked = directory.is_some_and(Directory::has_early_lockout);
    let lockout = lockout.filter(|_| has_locked || !may_lock_unseen);
    // Hidden attributes do not matter if no policy locks accounts.
    let hides_policy = directory.is_some_and(Directory::has_hidden_policy);
    let predicted = match (lockout, gap) {
        (Some(lockout), _) if options.in_shadow && (lockout != Lockout::Never || has_locked) => Safety::Shadow,
        (Some(lockout), Some(gap)) if lockout != Lockout::Never || hides_policy => unprotected(gap),
        _ if too_many_logins => unprotected(UnprotectedReason::TooManyLogins),
        (Some(lockout), _) => safety::of(lockout, retries(options, readable)),
        (None, _) if options.reads_accounts => Safety::PolicyUnreadable,
        (None, _) => Safety::NotAsked,
    };
    let covers_hidden = directory.is_some_and(|it| it.policies.configured_covers_hidden);
    match predicted {
        // The policy of invisible accounts is probably invisible too, so only the configuration can establish that no
        // policy locks them.
        Safety::NoLockout if invisible_accounts && !covers_hidden => unprotected(UnprotectedReason::InvisibleAccounts),
        Safety::Safe { .. } | Safety::PolicyUnreadable if invisible_accounts => {
            unprotected(UnprotectedReason::InvisibleAccounts)
        }
        Safety::Safe { .. } if unrecognized_rejection => unprotected(UnprotectedReason::UnrecognizedRejection),
        Safety::Safe { .. } if different_key => unprotected(UnprotectedReason::DifferentKey),
        // Check other domains last. They are not a known risk, and must not mask a known one, such as a threshold of 1
        // in this domain.
        Safety::Safe { .. } | Safety::NoLockout if readable.is_some_and(|it| has_other_domains(it, soft_lockout)) => {
            unprotected(UnprotectedReason::OtherDomains)
        }
        _ => predicted,
    }
}

fn retries(options: &Options<'_>, readable: Option<&Directory>) -> Retries {
    match readable.filter(|directory| directory.is_tracked()) {
        None => Retries::AfterTtl(options.ttls),
        Some(_) if options.soft_lockout.is_some() => Retries::WithinBudget,
        Some(directory) => Retries::Limited(directory.kind),
    }
}

/// Returns true if each spelling of a name from another domain gets its own failure budget.
pub fn has_other_domains(directory: &Directory, soft_lockout: Option<&SoftLockout>) -> bool {
    directory.gaps.contains(&UnprotectedReason::OtherDomains)
        && soft_lockout.is_some_and(|it| it.unresolved_names == UnresolvedNames::Limit)
}

/// Returns the worst reason why an account of the directory may be locked although the proxy reads it.
pub fn worst_gap(directory: &Directory, soft_lockout: Option<&SoftLockout>) -> Option<UnprotectedReason> {
    let rank = |gap: &UnprotectedReason| match gap {
        UnprotectedReason::HiddenCounter
        | UnprotectedReason::HiddenLock
        | UnprotectedReason::HiddenChange
        | UnprotectedReason::Unreadable
        | UnprotectedReason::TooManyLogins
        | UnprotectedReason::InvisibleAccounts
        | UnprotectedReason::UnrecognizedRejection
        | UnprotectedReason::DifferentKey
        | UnprotectedReason::DifferentSoftLockout
        | UnprotectedReason::SeparatedMember => Some(0),
        UnprotectedReason::HiddenPolicy | UnprotectedReason::EarlyLockout => Some(1),
        // Unreadable accounts of other domains do not affect the accounts of this directory.
        UnprotectedReason::OtherDomains => None,
        // Only soft lockout needs the failure count and each account's own threshold.
        UnprotectedReason::ReadOnlyController | UnprotectedReason::MaskedPolicy => soft_lockout.map(|_| 2),
    };
    directory.gaps.iter().filter_map(|gap| Some((rank(gap)?, *gap))).min().map(|(_, gap)| gap)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::account::{Kind, LockoutPolicy};

    const MINUTE: Duration = Duration::from_secs(60);

    fn after(max_failures: u32) -> Option<Lockout> {
        Some(Lockout::After(LockoutPolicy { max_failures, window: Some(30 * MINUTE), lockout: None }))
    }

    fn assessed(directory: &Directory, observed: Observed) -> Safety {
        let ttls = TtlRange { first_ttl: MINUTE, ttl: 15 * MINUTE, max_ttl: 1440 * MINUTE };
        let options = Options { reads_accounts: true, soft_lockout: None, lockout: None, in_shadow: false, ttls };
        assess(&options, Survey::Known(directory), observed)
    }

    #[test]
    fn an_early_lockout_ends_the_verdict_even_if_no_visible_policy_locks_accounts() {
        let gap = UnprotectedReason::EarlyLockout;
        for (lockout, passes_through) in
            [(after(5), false), (Some(Lockout::Never), false), (Some(Lockout::Never), true)]
        {
            let mut directory = Directory { lockout, passes_through, ..Directory::new(Kind::OpenLdap, lockout) };
            directory.policies.configured = None;
            directory.policies.default_policy = crate::account::policy::DefaultPolicy::OneOfSeveral;
            directory.note_gap(gap, "uid=alice");
            let safety = assessed(&directory, Observed::default());
            assert_eq!(safety, Safety::Unprotected { gap });
            assert!(safety.to_string().contains("set lockoutPolicy"));
        }
    }

    #[test]
    fn a_problem_seen_in_traffic_changes_lockout_safety_to_unprotected_unless_a_risk_is_already_known() {
        use UnprotectedReason::{DifferentKey, InvisibleAccounts, UnrecognizedRejection};
        let nothing = Observed::default();
        for (observed, gap, matters_without_lockout) in [
            (Observed { invisible_accounts: true, ..nothing }, InvisibleAccounts, true),
            (Observed { unrecognized_rejection: true, ..nothing }, UnrecognizedRejection, false),
            (Observed { different_key: true, ..nothing }, DifferentKey, false),
        ] {
            let with = |lockout, observed| assessed(&Directory::new(Kind::OpenLdap, lockout), observed);
            assert!(with(after(5), nothing).is_safe());
            assert_eq!(with(after(5), observed), Safety::Unprotected { gap });
            assert_eq!(with(after(1), observed).reason(), "ThresholdTooLow");
            assert_eq!(with(Some(Lockout::Never), observed).is_at_risk(), matters_without_lockout);
        }
    }

    #[test]
    fn unreadable_accounts_are_no_risk_if_the_configuration_says_that_hidden_policies_never_lock() {
        let observed = Observed { invisible_accounts: true, ..Observed::default() };
        for (lockout, is_at_risk) in [(Some(Lockout::Never), false), (after(5), true)] {
            let mut directory = Directory::new(Kind::OpenLdap, lockout);
            directory.policies.configured_covers_hidden = true;
            assert_eq!(assessed(&directory, observed).is_at_risk(), is_at_risk);
        }
    }

    #[test]
    fn with_pass_through_authentication_lockout_safety_depends_on_the_ttl() {
        let directory = Directory { passes_through: true, ..Directory::new(Kind::OpenLdap, after(3)) };
        assert_eq!(assessed(&directory, Observed::default()).reason(), "ThresholdTooLow");
    }
}
