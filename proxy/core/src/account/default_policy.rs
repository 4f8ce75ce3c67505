//! Determines the default password policy, which applies to accounts that name no policy.
//!
//! OpenLDAP before 2.7 names it only in `cn=config`, which the service account can rarely read. The proxy then
//! *presumes* that it is one of the policies that it can list.

use bindproxy_status::UnprotectedReason;

use super::directory::Directory;
use super::kind::Kind;
use super::lockout::Lockout;
use super::policy::{self, DefaultPolicy, PasswordPolicy};
use super::{free_ipa, suffixes};

/// Chooses among the policies that were read. `reported` are the DNs that the server's configuration names.
pub fn resolve(directory: &mut Directory, reported: &[String]) {
    let policies = &directory.policies;
    let (dns, is_presumed): (Vec<String>, bool) = match directory.kind {
        Kind::OpenLdap if reported.is_empty() => (policies.dns().collect(), true),
        Kind::OpenLdap => (reported.to_vec(), false),
        Kind::FreeIpa if !policies.ignores_references => {
            (policies.dns().filter(|dn| free_ipa::is_global_policy(dn.as_bytes())).collect(), false)
        }
        Kind::FreeIpa | Kind::DirectoryServer389 | Kind::ActiveDirectory | Kind::OpenDj => (Vec::new(), false),
    };
    let readable: Vec<PasswordPolicy> = dns.iter().filter_map(|dn| policies.get(dn)).collect();
    let omitted = suffixes::omitted(directory);
    let is_excluded = |dn: &str| omitted.iter().any(|context| suffixes::is_within(dn, context));
    let is_incomplete = (is_presumed && policies.is_list_truncated)
        || dns.iter().any(|dn| policies.get(dn).is_none() && !is_excluded(dn));
    if let Some(first) = readable.first() {
        directory.policies.is_default_presumed = is_presumed;
        directory.policies.default_policy = if is_incomplete {
            DefaultPolicy::PerhapsHidden
        } else if readable.iter().all(|policy| policy == first) {
            DefaultPolicy::Read(*first)
        } else {
            DefaultPolicy::OneOfSeveral
        };
    }
    directory.lockout = directory.policies.strictest();
}

/// Notes that the server has generated this `pwdPolicySubentry`, as OpenLDAP 2.7 does for each account that stores none.
/// The directory must have been asked for that policy.
pub fn note_generated(directory: &mut Directory, dn: &str) {
    let policies = &mut directory.policies;
    policies.generates_references = true;
    policies.is_default_presumed = false;
    policies.default_policy = match (policies.get(dn), policies.default_policy) {
        (None, _) => DefaultPolicy::Unread,
        (Some(_), DefaultPolicy::Unread | DefaultPolicy::PerhapsHidden) => DefaultPolicy::OneOfSeveral,
        (Some(_), known @ (DefaultPolicy::Read(_) | DefaultPolicy::OneOfSeveral)) => known,
    };
}

/// Reports a default policy that may be hidden. `named` are the policies that entries reference explicitly.
pub fn report_if_hidden(directory: &mut Directory, named: &[String]) {
    let policies = &mut directory.policies;
    if policies.configured.is_some() {
        return;
    }
    // A policy that never locks, and that an account names, exists to exempt that account from another policy. If it
    // were mistaken for the default, the proxy would throttle no guesses, and would treat locked accounts as not
    // locked. The exception is a policy that writes lock timestamps: if it is the default after all, its accounts would
    // be reported as locked.
    let is_named = |dn: &Vec<u8>| named.iter().any(|other| policy::folded(other) == *dn);
    if policies.is_default_presumed
        && policies.strictest() == Some(Lockout::Never)
        && policies.lowest_ignored_threshold.is_none()
        && policies.named.keys().all(is_named)
    {
        policies.default_policy = DefaultPolicy::Unread;
        directory.gaps.insert(UnprotectedReason::HiddenPolicy);
    } else if policies.default_policy == DefaultPolicy::PerhapsHidden {
        directory.gaps.insert(UnprotectedReason::HiddenPolicy);
    }
}
