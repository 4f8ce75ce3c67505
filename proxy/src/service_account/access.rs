//! Tells administrators if the state of accounts can be read, and what to do if not.

use bindproxy_core::account::assessment::{has_other_domains, worst_gap};
use bindproxy_core::account::grant::Grantee;
use bindproxy_core::account::{Directory, Kind, Unreadable, grant, local_policies};
use bindproxy_status::{Access, AccessReason, UnprotectedReason};

use crate::config::SoftLockout;

const GLOBAL_CATALOG: &str = "this port is the global catalog, which lacks badPwdCount and the other attributes of the \
    account state, so no access rule helps; use port 389 or 636";

/// Returns whether the service account can read account state, as policy discovery has found it. `service_account` is
/// used in the suggested access rule.
pub fn of(directory: &Directory, service_account: &Grantee, soft_lockout: Option<&SoftLockout>) -> Access {
    let kind = directory.kind;
    let no_rights = |message| Access { reason: AccessReason::NoRights, message: Some(message) };
    let gap = worst_gap(directory, soft_lockout);
    match (directory.readable, gap) {
        (Err(cause @ Unreadable::NoBase), _) => Access {
            reason: AccessReason::Failed,
            message: Some(format!("{cause}; put each full DN in quotes, as in ['dc=corp,dc=example']")),
        },
        (Err(_), _) | (_, Some(UnprotectedReason::HiddenCounter | UnprotectedReason::HiddenChange))
            if directory.is_global_catalog =>
        {
            no_rights(GLOBAL_CATALOG.to_owned())
        }
        (Err(cause), _) => no_rights(format!("{cause}; {}", advice(cause, kind, service_account))),
        // A hidden lockout policy matters only with soft lockout. Without it, no decision depends on the policy.
        (Ok(()), Some(gap @ UnprotectedReason::HiddenPolicy)) if soft_lockout.is_some() => {
            let advice = grant::policy_advice(kind, service_account, !directory.policies.covers_default_policy());
            no_rights(format!("{gap}, so softLockout cannot follow it; {advice}"))
        }
        (
            Ok(()),
            None
            | Some(
                UnprotectedReason::HiddenPolicy
                | UnprotectedReason::EarlyLockout
                | UnprotectedReason::ReadOnlyController
                | UnprotectedReason::MaskedPolicy,
            ),
        ) => {
            let tracks = match kind {
                Kind::DirectoryServer389 => directory.tracks_passwords,
                Kind::OpenLdap | Kind::FreeIpa | Kind::ActiveDirectory | Kind::OpenDj => true,
            };
            let mut remarks = Vec::from_iter((!tracks).then(|| untracked(soft_lockout)));
            remarks.extend(directory.is_read_only().then(|| read_only(soft_lockout)));
            remarks.extend(has_other_domains(directory, soft_lockout).then(other_domains));
            remarks.extend(directory.masking_subtrees.iter().map(|subtree| masked(subtree)));
            remarks.extend(directory.has_early_lockout().then(early_lockout));
            remarks.extend(remarks_on_policies(directory, service_account, soft_lockout));
            remarks.extend(without_accounts(directory, service_account));
            Access {
                reason: if tracks { AccessReason::Readable } else { AccessReason::NotTracked },
                message: (!remarks.is_empty()).then(|| remarks.join("; also, ")),
            }
        }
        // Other accounts can be read, so the service account's access rule exists. This account may use pass-through
        // authentication.
        (Ok(()), Some(gap @ UnprotectedReason::Unreadable)) if kind.passes_binds_through() => no_rights(format!(
            "{gap}; if it has pass-through authentication, no access rule helps, and guesses can lock it at the other \
             directory; otherwise put the service account's access rule on the suffix"
        )),
        (Ok(()), Some(gap)) => no_rights(format!("{gap}; {}", grant::advice(kind, service_account))),
    }
}

/// Returns what to do about accounts that cannot be read.
///
/// A directory answers `noSuchObject` both for `ou=peple` and for an entry that the service account may not see, so the
/// proxy cannot tell a typo from a missing right.
pub(super) fn advice(cause: Unreadable, kind: Kind, service_account: &Grantee) -> String {
    let grant = grant::advice(kind, service_account);
    match cause {
        Unreadable::NoEntry => format!(
            "if directory.baseDNs is set, check that the accounts are below these DNs; otherwise access rules hide them: \
             {grant}"
        ),
        Unreadable::OnlyDisabled => format!("if there are enabled accounts, access rules hide them: {grant}"),
        Unreadable::NoBase | Unreadable::Hidden(_) => grant,
    }
}

fn untracked(soft_lockout: Option<&SoftLockout>) -> String {
    let harm = soft_lockout
        .map_or("", |_| ", and softLockout then throttles a known-good password if its failure would lock the account");
    format!(
        "no entry shows when its password was changed, so any change counts as one{harm}; set passwordTrackUpdateTime \
         to on in cn=config"
    )
}

fn read_only(soft_lockout: Option<&SoftLockout>) -> String {
    let harm = soft_lockout.map_or("", |_| {
        ", and softLockout may miss failures that the proxies have not forwarded, and may not notice an unlock \
            until a flush"
    });
    format!(
        "{}, so an incorrect password may be forwarded again after cache.ttlSeconds{harm}; to avoid that, use only \
         writable controllers as upstreams",
        UnprotectedReason::ReadOnlyController
    )
}

fn other_domains() -> String {
    format!(
        "{}, so guesses under several spellings of a name can lock those accounts; run a separate proxy for each \
         domain, and only then set softLockout.unresolvedNames: Refuse, because it also rejects their correct \
         passwords",
        UnprotectedReason::OtherDomains
    )
}

fn without_accounts(directory: &Directory, service_account: &Grantee) -> Option<String> {
    let bases = directory.bases_without_accounts.join("; ");
    let if_empty =
        if directory.has_configured_bases { "stop listing it" } else { "list only the others in directory.baseDNs" };
    (!bases.is_empty()).then(|| {
        format!(
            "no account is visible below the base DN {bases}, so any accounts there are not protected; if there are \
             none, {if_empty}; otherwise {}",
            grant::advice(directory.kind, service_account)
        )
    })
}

fn masked(subtree: &str) -> String {
    format!(
        "{}, so softLockout and `explain` use the wrong policy; {}",
        UnprotectedReason::MaskedPolicy,
        local_policies::fix(subtree)
    )
}

fn early_lockout() -> String {
    format!(
        "{}; more accounts can be locked until you set lockoutPolicy to that policy, or let the service account read it",
        UnprotectedReason::EarlyLockout
    )
}

fn remarks_on_policies(
    directory: &Directory,
    service_account: &Grantee,
    soft_lockout: Option<&SoftLockout>,
) -> Vec<String> {
    let mut remarks = Vec::new();
    if let Some(gap @ UnprotectedReason::HiddenPolicy) = worst_gap(directory, soft_lockout)
        && directory.policies.covers_default_policy()
    {
        remarks.push(format!("{gap}; {}", grant::policy_advice(directory.kind, service_account, false)));
    }
    let Some((settings, strictest)) = soft_lockout.zip(directory.policy()) else { return remarks };
    let (threshold, reserve) = (strictest.max_failures, strictest.reserve(settings.reserve));
    if directory.hides_policy_references {
        remarks.push(format!(
            "the directory hides which policy applies to an account, so softLockout assumes a threshold of \
             {threshold} for all, and misses a stricter policy that it cannot see; {}",
            grant::advice(directory.kind, service_account)
        ));
    } else if directory.policies.is_ambiguous() {
        remarks.push(format!(
            "the directory does not show which of its policies is the default, so softLockout assumes a threshold of \
             {threshold} for accounts without an explicit policy; set lockoutPolicy to the default policy"
        ));
    }
    if !remarks.is_empty() && settings.guess_limit().is_some() {
        let minutes = strictest.prevented_lock_time().as_secs().div_ceil(60);
        remarks.push(format!(
            "a block after too many guesses for such an account lasts {minutes} min, following the strictest policy, \
             even if its own lockout duration is shorter"
        ));
    }
    if reserve < settings.reserve {
        remarks.push(format!(
            "softLockout.reserve shrinks from {} to {reserve} for accounts with a lockout threshold of {threshold}; \
             raise the directory's threshold, or lower the reserve to match",
            settings.reserve
        ));
    }
    remarks
}
