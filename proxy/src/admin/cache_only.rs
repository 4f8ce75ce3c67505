//! States the risks of a proxy that has only the negative cache, without account state tracking.

use std::time::Duration;

use bindproxy_core::account::{Directory, Lockout};
use bindproxy_help_desk::api::{CheckFinding, CheckResult};
use bindproxy_help_desk::words;
use futures_util::future::join_all;

use crate::config::Config;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::ServiceAccount;
use crate::upstream::targets::Targets;
use crate::upstream::unpooled_reads;

pub const RISKS: &str = "an old password is forwarded again whenever its TTL ends, which can still lock an account, and \
                         a correct password can keep failing after an unlock or a password reset";

/// Returns true if the proxy forwards binds without account state tracking.
pub fn applies_to(config: &Config) -> bool {
    config.directory.is_none() && !config.upstreams.is_empty()
}

pub fn summary() -> String {
    format!("only the negative cache is enabled: {RISKS}; to avoid both, configure directory (account state tracking)")
}

/// Returns the check result for a configuration without account state tracking. It is not a warning, because the cache
/// alone is a valid choice, and the only choice for some directories.
pub(super) fn finding(config: &Config) -> Option<CheckFinding> {
    applies_to(config).then(|| CheckFinding {
        result: CheckResult::Good,
        about: "protection".to_owned(),
        message: Some(summary()),
    })
}

/// Warns if `anonymous` can read a lockout policy under which one old password locks an account despite the cache.
pub async fn lockout_warning(dialer: &Dialer, targets: &Targets, anonymous: &ServiceAccount) -> Option<CheckFinding> {
    let limit = targets.policy.connect_timeout_seconds.duration();
    let servers = targets.representatives().into_iter().filter(|target| target.has_answered());
    let risks = servers.map(|target| async move {
        let permit = Permits::new(1).try_take()?;
        let directory = unpooled_reads::survey(dialer, target, permit, anonymous, limit).await.ok()?;
        let policy = directory.lockout.and_then(Lockout::policy)?;
        let time = targets.ttls.time_until_lockout(&policy, directory.kind)?;
        Some((time, policy.max_failures, directory, target))
    });
    let (time, failures, directory, target) = join_all(risks).await.into_iter().flatten().min_by_key(|risk| risk.0)?;
    let message = format!(
        "one device with an old password locks an account after about {}, because the lockout threshold is {failures}; {}",
        rounded(time),
        fix(failures, &directory, anonymous)
    );
    Some(CheckFinding::warning(format!("old passwords at {}", target.name), &message))
}

fn fix(threshold: u32, directory: &Directory, anonymous: &ServiceAccount) -> &'static str {
    if threshold <= 1 {
        "no proxy can prevent the first failure, so raise the threshold"
    } else if anonymous.access_to(directory).is_readable() {
        "add this line to the configuration: directory: {}"
    } else {
        "create a service account, and add this line to the configuration: \
         directory: {bindDN: \"SERVICE-ACCOUNT\", passwordFile: directory.password}"
    }
}

fn rounded(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 60..10_800 => words::counted(seconds.div_ceil(60), "minute"),
        seconds => words::length(seconds),
    }
}
