//! Connects to each upstream as the health check does and tries to read accounts, and connects to each target of a
//! relay: for `bindproxy check --connect` and `/api/v1/check`.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::assessment::Survey;
use bindproxy_core::account::{Directory, DirectoryTime, Unreadable, policy_discovery, system_accounts};
use bindproxy_help_desk::api::{CheckFinding, CheckReport, CheckResult};
use bindproxy_help_desk::words::rfc3339;
use futures_util::future::join_all;
use tokio::task::JoinError;

use super::logins::{LoginProblem, Logins};
use super::named_entries::NamedEntries;
use super::{cache_only, guesses, omitted_suffixes, own_certificates, remote_clients};
use crate::clock::Clock;
use crate::config::{Listener, ListenerTls, Pin, Problem, SoftLockout, unwritable_audit_file, unwritable_state_folder};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::connection::implicit_login::{WHO_AM_I_UNANSWERED, WHO_AM_I_UNANSWERED_REMEDY};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::{Permit, Permits};
use crate::relay::Relays;
use crate::service_account::{ReadError, ServiceAccount, own_expiry};
use crate::upstream::check::diagnosis::diagnose;
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::safety::{self, Circumstances};
use crate::upstream::targets::Targets;
use crate::upstream::unpooled_reads::{self, InquiryError};
use crate::upstream::{check, pdc_emulator};
use crate::worker::settings::Settings;

/// A warning, not a failure: from this one host we cannot tell whether the directory lets everybody read accounts
/// anonymously, or only this address. In the second case, every client of the proxy would inherit that right.
const ADDRESS_IS_TRUSTED: &str = "they can read accounts from this host; if the directory's access rules allow this \
    only for this host's address, every client of the proxy inherits the permission, so grant it to an account instead";

/// A domain controller writes `ldap://` or `ldaps://` into its referrals according to the connection that asks, which
/// is the proxy's. If the proxy uses StartTLS or clear text, a client that came by LDAPS gets `ldap://`, follows the
/// referral, and sends its password unencrypted.
const REFERRALS_IN_CLEAR_TEXT: &str = "they begin with ldap://, even for clients of an LDAPS listener, so a client \
    that follows one sends its password in cleartext; set tls.mode: LDAPS on this upstream";

/// Asks all servers at the same time. Each connection and each answer may take `connectTimeoutSeconds`. The reads of the
/// service account may take `requestTimeoutSeconds`, as in a running proxy. No step takes more than `longest`.
pub async fn check_connectivity(
    dialer: &Arc<Dialer>,
    settings: &Settings,
    relays: &Relays,
    circumstances: Circumstances,
    longest: Duration,
) -> CheckReport {
    let (targets, named) = (&settings.targets, NamedEntries::of(&settings.config));
    let is_ldaps = |listener: &Listener| listener.tls == ListenerTls::LDAPS;
    let has_ldaps_listener = settings.config.listeners.iter().any(is_ldaps);
    let logins = Logins::of(&settings.config);
    let ask = |target: &Arc<Target>| {
        let (dialer, targets, target, named) = (dialer.clone(), targets.clone(), target.clone(), named.clone());
        let logins = logins.clone();
        tokio::spawn(async move {
            let context = Context { named: &named, logins: &logins, has_ldaps_listener, circumstances };
            check_server(&dialer, &targets, &target, context, longest).await
        })
    };
    let asked: Vec<_> = targets.iter().map(&ask).collect();
    let relayed = relays.check_connectivity(dialer, longest);
    let mut findings: Vec<_> = targets.upstreams().iter().flat_map(|upstream| discovery_findings(upstream)).collect();
    let answers = join_all(asked).await;
    for (target, mut answer) in targets.iter().zip(answers) {
        if targets
            .service_account
            .as_ref()
            .is_some_and(|service_account| service_account.has_new_evidence_for(&target.name))
        {
            answer = ask(target).await;
        }
        findings.extend(answer.unwrap_or_else(|error| vec![task_failed(&error)]));
    }
    findings
        .extend(targets.different_directories().map(|problem| CheckFinding::failed("upstreams".to_owned(), &problem)));
    for (place, asking) in relayed {
        findings.push(match asking.await {
            Ok(Ok(())) => CheckFinding::good(place),
            Ok(Err(error)) => CheckFinding::failed(place, &error.with_remedy()),
            Err(error) => task_failed(&error),
        });
    }
    let now = dialer.clock.unix_seconds();
    findings.extend(settings.pins.iter().filter(|pin| pin.is_due_for_renewal(now)).map(expiring_pin));
    findings.extend(own_certificates::findings(settings, dialer.clock));
    findings.extend(cache_only::finding(&settings.config));
    findings.extend(unwritable_state_folder(&settings.config).map(as_warning));
    findings.extend(unwritable_audit_file(&settings.config).map(as_warning));
    CheckReport { findings }
}

/// Returns a warning for each server address that the health checks have found degraded, or that differs from the
/// others in a way that costs it no clients.
pub fn degraded_servers(targets: &Targets) -> Vec<CheckFinding> {
    const SKIPPED: &str = "the proxy skips it while another server is healthy";
    let mut findings = Vec::new();
    for target in targets.iter() {
        let listed = target.state.addresses.listed();
        for address in &listed {
            let plan = address.plan();
            let message = match (&plan.diagnosis, &plan.remark) {
                (Some(diagnosis), _) => format!("{SKIPPED}, because {diagnosis}"),
                (None, Some(remark)) => format!("the proxy uses it, although {remark}"),
                (None, None) => continue,
            };
            let place = address.socket.filter(|_| listed.len() > 1).map(|socket| format!(" at {socket}"));
            findings.push(CheckFinding::warning(
                format!("health of {}{}", target.name, place.unwrap_or_default()),
                &message,
            ));
        }
    }
    findings
}

fn expiring_pin(Pin { field, role: _, validity }: &Pin) -> CheckFinding {
    let message = format!(
        "the pinned certificate of {} expires at {}, and a renewal will break the pin, because no other certificate is \
         accepted; add the new one to this file before the server uses it",
        validity.subject,
        rfc3339(validity.not_after_unix)
    );
    CheckFinding::warning(field.clone(), &message)
}

fn as_warning(Problem { path, cause, remedy, files: _ }: Problem) -> CheckFinding {
    CheckFinding::warning(path, &format!("{cause}; {remedy}"))
}

/// Returns what the last lookup for an upstream with `discover` has found.
fn discovery_findings(upstream: &Endpoints) -> Vec<CheckFinding> {
    let Some(listing) = upstream.listing() else { return Vec::new() };
    let about = format!("{} ({})", upstream.configured.name, listing.source.name());
    let finding = |result, message| CheckFinding { result, about: about.clone(), message: Some(message) };
    let (found, result) = match listing.servers.len() {
        0 => (None, CheckResult::Failed),
        count => (Some(finding(CheckResult::Good, format!("servers found: {count}"))), CheckResult::Warning),
    };
    found.into_iter().chain(listing.remarks().into_iter().map(|remark| finding(result, remark))).collect()
}

/// Returns the label of the check result that says whether a server's accounts can be read.
pub fn accounts_of(server: &str) -> String {
    format!("accounts of {server}")
}

fn task_failed(error: &JoinError) -> CheckFinding {
    CheckFinding::failed("this check".to_owned(), &error.to_string())
}

/// What the checks of all servers have in common.
struct Context<'a> {
    named: &'a NamedEntries,
    logins: &'a Logins,
    has_ldaps_listener: bool,
    circumstances: Circumstances,
}

async fn check_server(
    dialer: &Dialer,
    targets: &Targets,
    target: &Arc<Target>,
    Context { named, logins, has_ldaps_listener, circumstances }: Context<'_>,
    longest: Duration,
) -> Vec<CheckFinding> {
    let limit = targets.policy.connect_timeout_seconds.duration().min(longest);
    let place = format!("{} ({})", target.upstream, target.endpoint);
    // The check has separate connection permits, so that it neither waits for the clients' connections nor counts
    // towards their limit.
    let permits = Permits::new(u32::MAX);
    let root = match check::read_root(dialer, target, &targets.check_mark, limit).await {
        Ok(root) => root,
        Err(error) => {
            let message = diagnose(target, &error).map_or_else(|| error.to_string(), |fault| fault.detail);
            return vec![CheckFinding::failed(place, &message)];
        }
    };
    let mut findings = vec![CheckFinding::good(place)];
    let suffixes = root.as_ref().map(policy_discovery::suffixes).unwrap_or_default();
    for problem in logins.check(dialer, targets, target, &suffixes, limit).await {
        let about = format!("logins at {}", target.name);
        findings.push(match problem {
            LoginProblem::Failure(message) => CheckFinding::failed(about, &message),
            LoginProblem::Warning(message) => CheckFinding::warning(about, &message),
        });
    }
    if has_ldaps_listener && !target.is_ldaps() && root.as_ref().is_some_and(check::is_domain_controller) {
        findings.push(CheckFinding::warning(format!("referrals of {}", target.name), REFERRALS_IN_CLEAR_TEXT));
    }
    if target.hides_login() {
        let remedy = if targets.refuses_anonymous(target) {
            format!("the proxy rejects such clients: {WHO_AM_I_UNANSWERED_REMEDY}")
        } else {
            "insecureAllowAnonymous allows that".to_owned()
        };
        let about = format!("clients without a login at {}", target.name);
        findings.push(CheckFinding::warning(about, &format!("{WHO_AM_I_UNANSWERED}; {remedy}")));
    }
    if !targets.refuses_anonymous(target)
        && check::shows_people_to_anonymous(dialer, target, &targets.check_mark, limit).await
    {
        findings.push(CheckFinding::warning(format!("clients without a login at {}", target.name), ADDRESS_IS_TRUSTED));
    }
    let mut directory = None;
    if let (Some(service_account), Some(permit)) = (&targets.service_account, permits.try_take()) {
        let about = accounts_of(&target.name);
        // Each of these steps has many requests. With the limit for a single one, a distant server would fail the check.
        let limit = targets.policy.request_timeout_seconds.duration().min(longest);
        match unpooled_reads::survey(dialer, target, permit, service_account, limit).await {
            Ok(surveyed) => {
                let access = service_account.access_to(&surveyed);
                findings.push(CheckFinding {
                    result: match (&access.message, access.is_readable()) {
                        (None, _) => CheckResult::Good,
                        (Some(_), true) => CheckResult::Warning,
                        // Only a warning, because a newly installed directory has no account other than its disabled
                        // sample account.
                        (Some(_), false) if surveyed.readable == Err(Unreadable::OnlyDisabled) => CheckResult::Warning,
                        (Some(_), false) => CheckResult::Failed,
                    },
                    about,
                    message: access.message.or_else(|| Some("their state can be read".to_owned())),
                });
                if let Some(permit) = permits.try_take() {
                    findings.extend(failing_searches(dialer, target, permit, service_account, limit).await);
                }
                if let Some(permit) = permits.try_take() {
                    findings.extend(
                        hidden_system_accounts(dialer, target, permit, service_account, &surveyed, limit).await,
                    );
                }
                findings.extend(expiring_service_account(&surveyed, &target.name, dialer.clock));
                let omitted = omitted_suffixes::find(dialer, target, service_account, &surveyed, limit).await;
                findings.extend(omitted.iter().map(|suffix| suffix.finding(&surveyed, &target.name)));
                directory = Some(surveyed);
                if let Some(permit) = permits.try_take().filter(|_| !named.is_empty()) {
                    let missing = async {
                        let mut connection = dialer.connect(target, permit, limit).await?;
                        Ok::<_, InquiryError>(named.missing(service_account, &mut connection, limit).await?)
                    };
                    let missing = missing.await.unwrap_or_else(|error| vec![("bases and groups", error.to_string())]);
                    let warning = |(field, message): (_, String)| {
                        CheckFinding::warning(format!("{field} at {}", target.name), &message)
                    };
                    findings.extend(missing.into_iter().map(warning));
                }
            }
            Err(error) => findings.push(CheckFinding::failed(about, &error.to_string())),
        }
    }
    let request_limit = targets.policy.request_timeout_seconds.duration().min(longest);
    findings.extend(remote_clients::finding(dialer, targets, target, directory.as_deref(), request_limit).await);
    // Whether accounts are safe from lockouts is reported only if the directory could be read or the configuration has
    // a lockout policy.
    if directory.is_some() || targets.lockout.is_some() {
        let survey = directory.as_deref().map_or(Survey::Unread, Survey::Known);
        let safety = safety::assess(targets, Some(target), survey, circumstances);
        findings.push(CheckFinding {
            result: if safety.is_safe() { CheckResult::Good } else { CheckResult::Warning },
            about: format!("lockout at {}", target.name),
            message: Some(safety.in_check()),
        });
    }
    if let Some(warning) = directory.as_ref().and_then(|directory| pdc_emulator::warning(targets, target, directory)) {
        findings.push(CheckFinding::warning(format!("priority of {}", target.name), &warning));
    }
    let soft_lockout =
        targets.service_account.as_ref().and_then(|service_account| service_account.soft_lockout.as_ref());
    if let Some((settings, directory)) = soft_lockout.zip(directory) {
        findings.extend(soft_lockout_findings(settings, &directory, &target.name, targets.in_shadow));
    }
    findings
}

/// A distant expiry date is mentioned without a warning, because some sites routinely replace the password every year.
fn expiring_service_account(directory: &Directory, server: &str, clock: Clock) -> Option<CheckFinding> {
    const WARNING_DAYS: u32 = 180;
    let is_near = own_expiry::warning(directory, WARNING_DAYS, clock).is_some();
    Some(CheckFinding {
        result: if is_near { CheckResult::Warning } else { CheckResult::Good },
        about: format!("service account at {server}"),
        message: Some(own_expiry::warning(directory, u32::MAX, clock)?),
    })
}

/// Runs the help desk's searches for locked accounts and for a person. Logins need neither, so a failure is only a
/// warning.
async fn failing_searches(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    limit: Duration,
) -> Option<CheckFinding> {
    let now = DirectoryTime::of_unix(dialer.clock.since_1970());
    let any_name = ["bindproxy-check".to_owned()];
    let searches = |directory: &Directory| {
        [service_account.people.locked(directory, now), service_account.people.called(&any_name, directory)].concat()
    };
    let problem = match unpooled_reads::ask(dialer, target, permit, service_account, searches, limit).await {
        Ok(found) => found.cut_by?.to_string(),
        // The check result about reading accounts already names the missing permission.
        Err(InquiryError::Read(ReadError::Failed(_))) if service_account.directory(&target.name)?.readable.is_err() => {
            return None;
        }
        Err(error) => error.to_string(),
    };
    let message = format!(
        "`explain`, `offenders --locked`, the status page and audit events can miss users or lockouts: {problem}"
    );
    Some(CheckFinding::warning(format!("searches at {}", target.name), &message))
}

/// Looks for an application's account at FreeIPA. A site may have none, so this is only a warning.
async fn hidden_system_accounts(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    directory: &Directory,
    limit: Duration,
) -> Option<CheckFinding> {
    if !directory.kind.has_system_accounts() {
        return None;
    }
    let base = directory.base_dns.first()?;
    let search = system_accounts::search(base)?;
    let found = unpooled_reads::ask(dialer, target, permit, service_account, |_| vec![search], limit).await.ok()?;
    if found.entries.iter().any(system_accounts::is_readable) {
        return None;
    }
    let message = format!(
        "none can be read below cn=sysaccounts, so the proxy cannot tell that FreeIPA never locks them, and \
         softLockout can reject their correct passwords; if applications log in with such accounts, add this \
         permission: {}",
        system_accounts::permission(base)
    );
    Some(CheckFinding::warning(format!("system accounts of {}", target.name), &message))
}

/// Reports how many failures soft lockout forwards under the strictest policy, and how many guesses that allows.
fn soft_lockout_findings(
    settings: &SoftLockout,
    directory: &Directory,
    server: &str,
    in_shadow: bool,
) -> Vec<CheckFinding> {
    let finding = |subject: &str, result, message: String| {
        let about = format!("{subject} at {server}");
        if in_shadow {
            CheckFinding {
                result: CheckResult::Warning,
                about,
                message: Some(format!("only without shadow mode: {message}")),
            }
        } else {
            CheckFinding { result, about, message: Some(message) }
        }
    };
    let mut findings = Vec::new();
    if let Some(policy) = directory.policy() {
        let budget = policy.budget(settings.reserve);
        let message = format!(
            "known-good passwords are forwarded and known-bad ones are not; of the {} failures that lock an account, \
             unknown passwords may cause {budget} and stale ones {}, plus one after a password change or a flush \
             unless it would lock the account",
            policy.max_failures,
            budget.saturating_sub(1).max(1)
        );
        findings.push(finding("budget", CheckResult::Good, message));
    }
    let lockout = directory.known_lockout().filter(|_| !directory.may_lock_unseen());
    findings.push(match guesses::allowed(lockout, settings) {
        Ok(message) => finding("guesses", CheckResult::Good, message),
        Err(message) => finding("guesses", CheckResult::Warning, message),
    });
    // Permanent lockouts are OpenLDAP's default, so this is not a warning, not even in shadow mode.
    if let Some(message) = directory.policy().and_then(|policy| guesses::long_block(&policy, settings)) {
        findings.push(CheckFinding { result: CheckResult::Good, ..finding("blocks", CheckResult::Good, message) });
    }
    findings
}
