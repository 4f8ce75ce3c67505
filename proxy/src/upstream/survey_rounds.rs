//! Surveys the directory servers regularly, and keeps the log and the lockout gauges current. A survey finds out how a
//! directory locks accounts, and whether their state can be read.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::assessment::Survey;
use bindproxy_core::account::invisible::CONFIRMATION_DELAY;
use bindproxy_core::account::policy_discovery::POLICY_DISCOVERY_INTERVAL;
use bindproxy_core::account::{Directory, Lockout};
use bindproxy_status::{Access, AccessReason, Safety};

use super::safety::{self, Circumstances};
use super::targets::Targets;
use super::unpooled_reads::InquiryError;
use super::{concurrent_surveys, pdc_emulator};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::metrics::Metrics;
use crate::service_account::{ReadError, own_expiry};

/// The interval at which the servers' lockout policy is read again while the service account is rejected, so that the
/// end of that account's lockout is noticed soon.
const INTERVAL_WHILE_REFUSED: Duration = Duration::from_secs(15);
/// How often this task looks for new observations, reloads, and requests to read a directory's lockout policy again (a
/// survey). Clients cause such requests, so without a pause they could keep the directory busy with surveys.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

struct Surveyed<'a> {
    target: &'a Arc<Target>,
    /// What was found out about the server's lockout policy and account state. `None` if the proxy reads no accounts,
    /// or the server is stalled.
    result: Option<Result<Arc<Directory>, InquiryError>>,
    is_down: bool,
}

/// What was last logged about a server: whether account state can be read, whether an old password can lock an account,
/// and further warnings.
type Logged = (Access, Safety, Vec<String>);

/// Until the task is aborted, regularly finds out how the directories that `current` returns lock accounts, and reports
/// what changes. `tell` receives the lockout policy that holds for all of them, if it is known.
pub async fn run(
    current: impl Fn() -> Arc<Targets>,
    circumstances: impl Fn() -> Circumstances,
    dialer: Arc<Dialer>,
    metrics: Arc<Metrics>,
    tell: impl Fn(Option<Lockout>),
) {
    let mut logged: HashMap<Arc<str>, Logged> = HashMap::new();
    loop {
        let targets = current();
        let round = survey_all(&dialer, &targets).await;
        let lockout = |it: &Surveyed<'_>| it.directory().map_or(targets.lockout, Directory::known_lockout);
        let lockouts: Option<Vec<Lockout>> = round.iter().map(lockout).collect();
        tell(lockouts.and_then(|lockouts| lockouts.into_iter().reduce(Lockout::strictest)));
        logged.retain(|name, _| targets.iter().any(|target| target.name == *name));
        let interval = round.iter().map(|it| it.interval(&targets)).min().unwrap_or(POLICY_DISCOVERY_INTERVAL);
        let is_current = async {
            while Arc::ptr_eq(&current(), &targets) {
                publish(&targets, &round, circumstances(), &dialer, &metrics, &mut logged);
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let is_requested = async {
            let Some(service_account) = &targets.service_account else { return std::future::pending().await };
            tokio::time::sleep(POLL_INTERVAL).await;
            service_account.survey_request().await;
        };
        tokio::select! {
            biased;
            () = is_current => {}
            () = is_requested => {}
            () = tokio::time::sleep(interval) => {}
        }
    }
}

async fn survey_all<'a>(dialer: &Dialer, targets: &'a Targets) -> Vec<Surveyed<'a>> {
    let limit = targets.policy.request_timeout_seconds.duration();
    // Skip a stalled server. The service account's login there would keep the permission to try that account's password
    // until it timed out, and delay the account reads at the other servers.
    let is_stalled = |target: &Target| target.plan().is_stalled && targets.has_working_server();
    let servers = targets.representatives().into_iter();
    let mut round: Vec<_> =
        servers.map(|target| Surveyed { target, result: None, is_down: is_stalled(target) }).collect();
    let Some(service_account) = &targets.service_account else { return round };
    let asked: Vec<_> = round.iter().filter(|it| !it.is_down).map(|it| it.target).collect();
    if asked.len() < round.len() {
        service_account.note_survey_attempt();
    }
    let results = concurrent_surveys::run(dialer, &asked, service_account, limit).await;
    for (surveyed, result) in round.iter_mut().filter(|it| !it.is_down).zip(results) {
        surveyed.is_down = matches!(&result, Some(Err(error)) if error.is_outage(surveyed.target));
        surveyed.result = result;
    }
    round
}

impl Surveyed<'_> {
    fn directory(&self) -> Option<&Directory> {
        self.result.as_ref()?.as_deref().ok()
    }

    fn interval(&self, targets: &Targets) -> Duration {
        let service_account = targets.service_account.as_ref();
        if matches!(self.result, Some(Err(InquiryError::Read(ReadError::CredentialsRefused(_))))) {
            INTERVAL_WHILE_REFUSED
        } else if service_account.is_some_and(|it| it.awaits_confirmation(&self.target.name)) {
            CONFIRMATION_DELAY
        } else {
            POLICY_DISCOVERY_INTERVAL
        }
    }

    fn to_log(&self, targets: &Targets, safety: Safety, dialer: &Dialer) -> Option<Logged> {
        Some(match self.result.as_ref()? {
            Err(error) => {
                (Access { reason: AccessReason::Failed, message: Some(error.to_string()) }, safety, Vec::new())
            }
            Ok(directory) => {
                let role = pdc_emulator::warning(targets, self.target, directory);
                let warnings = role.into_iter().chain(own_expiry::urgent_warning(directory, dialer.clock));
                (targets.service_account.as_ref()?.access_to(directory), safety, warnings.collect())
            }
        })
    }
}

fn publish(
    targets: &Targets,
    round: &[Surveyed<'_>],
    circumstances: Circumstances,
    dialer: &Dialer,
    metrics: &Metrics,
    logged: &mut HashMap<Arc<str>, Logged>,
) {
    let has_no_server = targets.iter().len() == 0 && !targets.upstreams().is_empty();
    let mut all = Vec::from_iter(has_no_server.then(|| safety::assess(targets, None, Survey::Down, circumstances)));
    for surveyed in round {
        let unread = if surveyed.is_down { Survey::Down } else { Survey::Unread };
        let survey = surveyed.directory().map_or(unread, Survey::Known);
        let safety = safety::assess(targets, Some(surveyed.target), survey, circumstances);
        all.push(safety);
        let name = &surveyed.target.name;
        if let Some(result) = surveyed.to_log(targets, safety, dialer).filter(|it| logged.get(name) != Some(it)) {
            log(name, &result);
            logged.insert(name.clone(), result);
        }
    }
    metrics.lockout_at_risk(!targets.in_shadow && all.iter().any(|it| it.is_at_risk()));
    metrics.lockout_safe(all.iter().all(|it| it.is_safe()));
}

fn log(upstream: &str, (access, safety, warnings): &Logged) {
    match &access.message {
        Some(problem) if access.is_readable() => {
            tracing::warn!(upstream, "the state of accounts can be read, but {problem}");
        }
        Some(problem) => tracing::warn!(upstream, "the state of accounts cannot be read: {problem}"),
        None => tracing::info!(upstream, "the state of accounts can be read"),
    }
    if safety.is_safe() {
        tracing::info!(upstream, "{safety}");
    } else {
        tracing::warn!(upstream, "{safety}");
    }
    for warning in warnings {
        tracing::warn!(upstream, "{warning}");
    }
}
