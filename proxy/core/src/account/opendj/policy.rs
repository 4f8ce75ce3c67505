//! The password policies of OpenDJ: those below `cn=config`, which require the privilege `config-read`, and subentries.

use std::time::Duration;

use bindproxy_codec::search::{Entry, Filter};

use crate::account::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use crate::account::policy::{PasswordPolicy, Policies, folded};
use crate::account::visible_entry::searchable;

/// The server computes this attribute for each account, regardless of how the policy was assigned.
pub(in crate::account) const REFERENCE: &str = "pwdPolicySubentry";

const USUAL_DEFAULT: &str = "cn=Default Password Policy,cn=Password Policies,cn=config";
const NAME_OF_DEFAULT: &str = "ds-cfg-default-password-policy";

const THRESHOLD: &str = "ds-cfg-lockout-failure-count";
const WINDOW: &str = "ds-cfg-lockout-failure-expiration-interval";
const LOCK_TIME: &str = "ds-cfg-lockout-duration";
pub(in crate::account) const CONFIGURATION_ATTRIBUTES: &[&str] = &[NAME_OF_DEFAULT, THRESHOLD, WINDOW, LOCK_TIME];
pub(in crate::account) const SUBENTRY_ATTRIBUTES: &[&str] =
    &["objectClass", "pwdMaxFailure", "pwdFailureCountInterval", "pwdLockoutDuration"];

pub(in crate::account) fn is_usual_default(dn: &str) -> bool {
    folded(dn) == folded(USUAL_DEFAULT)
}

/// Matches `cn=config`, and the policies below it in which nothing is hidden.
pub(in crate::account) fn configuration_filter() -> Filter {
    let classes = ["ds-cfg-root-config", "ds-cfg-password-policy"].map(|class| Filter::equals("objectClass", class));
    let visible = [THRESHOLD, WINDOW, LOCK_TIME].map(searchable);
    Filter::all([Filter::any(classes)].into_iter().chain(visible))
}

/// Matches the entries under another policy than the usual one, and one in a thousand of all others.
///
/// No index helps here, and OpenDJ checks the time limit of a search only when it has found an entry. Without the extra
/// matches, it would scan a million accounts, and the policy discovery would time out.
pub(in crate::account) fn other_policy_filter() -> Filter {
    let now_and_then = Filter::at_least("entryUUID", "ffc00000-0000-0000-0000-000000000000");
    Filter::any([!Filter::equals(REFERENCE, USUAL_DEFAULT), now_and_then])
}

/// Notes the policies that [`configuration_filter`] has found, and returns the default one.
pub(in crate::account) fn learn_configuration(policies: &mut Policies, entries: &[Entry]) -> Option<PasswordPolicy> {
    for entry in entries.iter().filter(|entry| folded(&entry.dn) != folded("cn=config")) {
        policies.add(&entry.dn, of_configuration(entry));
    }
    policies.get(entries.iter().find_map(|entry| entry.text(NAME_OF_DEFAULT))?)
}

fn of_configuration(entry: &Entry) -> Option<PasswordPolicy> {
    let time = |name| entry.text(name).map_or(Some(Duration::ZERO), duration);
    Some(policy(entry.text(THRESHOLD).unwrap_or("0").parse().ok()?, time(WINDOW)?, time(LOCK_TIME)?))
}

/// A subentry inherits what it leaves out from the default policy. Unlike at OpenLDAP, `pwdLockout` has no effect.
///
/// The proxy does not store the observation window of a default policy that never locks, so a subentry that inherits it
/// is assumed never to expire failures.
pub(in crate::account) fn of_subentry(entry: &Entry, policies: &Policies) -> Option<PasswordPolicy> {
    if !entry.has_value("objectClass", "pwdPolicy") {
        return None;
    }
    let default = policies.read_default().or(policies.configured.map(PasswordPolicy::from));
    let limits = default.and_then(|default| default.lockout.policy());
    let number = |name| entry.text(name).and_then(|text| text.parse::<u32>().ok());
    let seconds = |name| number(name).map(|seconds| Duration::from_secs(seconds.into()));
    let inherited_threshold = default.map(|_| limits.map_or(0, |limits| limits.max_failures));
    let threshold = number("pwdMaxFailure").or(inherited_threshold)?;
    let window = seconds("pwdFailureCountInterval").or_else(|| limits?.window);
    let lock_time = seconds("pwdLockoutDuration").or_else(|| default?.lock_time);
    Some(policy(threshold, window.unwrap_or_default(), lock_time.unwrap_or_default()))
}

fn policy(max_failures: u32, window: Duration, lock_time: Duration) -> PasswordPolicy {
    let lock_time = some_unless_zero(lock_time);
    let lockout = match max_failures {
        0 => Lockout::Never,
        _ => Lockout::After(LockoutPolicy { max_failures, window: some_unless_zero(window), lockout: lock_time }),
    };
    PasswordPolicy { lock_time, ..lockout.into() }
}

/// Parses a duration of the configuration, as in `300 s`, `1.5 hours` or `1h30m`.
pub(super) fn duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_lowercase();
    let mut rest = text.trim();
    let mut seconds = 0.0;
    while !rest.is_empty() {
        let (number, tail) = rest.split_at(rest.find(|it: char| it.is_ascii_alphabetic())?);
        let (unit, tail) = tail.split_at(tail.find(|it: char| !it.is_ascii_alphabetic()).unwrap_or(tail.len()));
        let unit = match unit {
            "ms" | "milliseconds" => 0.001,
            "s" | "seconds" => 1.0,
            "m" | "minutes" => 60.0,
            "h" | "hours" => 3_600.0,
            "d" | "days" => 86_400.0,
            "w" | "weeks" => 604_800.0,
            _ => return None,
        };
        seconds += number.trim().parse::<f64>().ok()? * unit;
        rest = tail;
    }
    Duration::try_from_secs_f64(seconds).ok()
}
