//! Reads accounts on connections of its own: for the metrics and the log, for `check --connect` and for `explain`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::policy_discovery::POLICY_DISCOVERY_INTERVAL;
use bindproxy_core::account::{AccountState, Directory, Lockout};
use bindproxy_status::{Access, AccessReason, Safety, UnprotectedReason};
use thiserror::Error;

use super::connection::connect::{ConnectError, Dialer};
use super::pdc_emulator;
use super::reader::search::Found;
use super::reader::{ReadError, Reader, access};
use super::server::Target;
use super::server::permits::{Permit, Permits};
use super::targets::Targets;
use crate::codec::search::Search;
use crate::metrics::Metrics;

/// The interval of the surveys while the reader account is refused, so that the end of its lock is noticed soon.
const INTERVAL_WHILE_REFUSED: Duration = Duration::from_secs(15);
/// The shortest time between two surveys. A read can ask for one, and clients cause reads, so without this they could
/// keep the directory busy with surveys.
const MIN_SURVEY_INTERVAL: Duration = Duration::from_secs(1);
/// How often to look for a new configuration. After a reload, the operator waits for the result of the next survey.
const RELOAD_POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Error)]
pub enum InquiryError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl InquiryError {
    /// Returns true if the survey of `target` has failed because no client could log in there either.
    fn is_outage(&self, target: &Target) -> bool {
        match self {
            Self::Connect(_) | Self::Read(ReadError::TakesNoBinds(_)) => true,
            // An anonymous reader sends no bind that would show it.
            Self::Read(ReadError::Exchange(_)) => !target.state.is_up(),
            Self::Read(_) => false,
        }
    }
}

/// Finds out how the directory locks accounts, and whether they can be read.
pub async fn survey(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    reader: &Reader,
    limit: Duration,
) -> Result<Arc<Directory>, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(reader.survey(&mut connection, limit).await?)
}

/// Reads the state of an account.
pub async fn account(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    reader: &Reader,
    name: &[u8],
    limit: Duration,
) -> Result<AccountState, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(reader.read(&mut connection, name, limit).await?)
}

/// Runs the searches that `searches` returns for the directory of `target`.
pub async fn ask(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    reader: &Reader,
    searches: impl FnOnce(&Directory) -> Vec<Search>,
    limit: Duration,
) -> Result<Found, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(reader.ask(&mut connection, searches, limit).await?)
}

/// Surveys the directories that `current` returns until the task is aborted, and reports what changes.
/// `tell` receives the lockout policy that holds for all of them, if it is known.
pub async fn run(
    current: impl Fn() -> Arc<Targets>,
    dialer: Arc<Dialer>,
    metrics: Arc<Metrics>,
    tell: impl Fn(Option<Lockout>),
) {
    let permits = Permits::new(u32::MAX);
    let mut logged: HashMap<Arc<str>, SurveyResult> = HashMap::new();
    loop {
        let targets = current();
        let limit = targets.policy.request_timeout_seconds.duration();
        let has_no_server = targets.iter().len() == 0 && !targets.upstreams().is_empty();
        let mut all_safe = !has_no_server || safety_while_down(&targets).is_safe();
        let mut any_at_risk = has_no_server && safety_while_down(&targets).is_at_risk();
        let (mut lockouts, mut interval) = (Vec::new(), POLICY_DISCOVERY_INTERVAL);
        for target in targets.representatives() {
            let surveyed = match (&targets.reader, permits.try_take()) {
                (Some(reader), Some(permit)) => Some(survey(&dialer, target, permit, reader, limit).await),
                (None, _) | (_, None) => None,
            };
            let directory = surveyed.as_ref().and_then(|surveyed| surveyed.as_deref().ok());
            if matches!(surveyed, Some(Err(InquiryError::Read(ReadError::CredentialsRefused(_))))) {
                interval = INTERVAL_WHILE_REFUSED;
            }
            lockouts.push(lockout(&targets, directory));
            let safety = match &surveyed {
                Some(Err(error)) if error.is_outage(target) => safety_while_down(&targets),
                Some(_) | None => safety(&targets, directory),
            };
            let role_warning = directory.and_then(|directory| pdc_emulator::warning(&targets, target, directory));
            all_safe &= safety.is_safe();
            any_at_risk |= safety.is_at_risk();
            let access = match (surveyed, &targets.reader) {
                (Some(Err(error)), _) => Access { reason: AccessReason::Failed, message: Some(error.to_string()) },
                (Some(Ok(directory)), Some(reader)) => reader.access_to(&directory),
                (None, _) | (Some(Ok(_)), None) => continue,
            };
            let result = (access, safety, role_warning);
            if logged.get(&target.name) != Some(&result) {
                report(&target.name, &result);
                logged.insert(target.name.clone(), result);
            }
        }
        // An account may have had too many logins while a later server was surveyed.
        let too_many_logins_for = targets.reader.as_ref().and_then(|reader| reader.too_many_logins_shown_for());
        metrics.lockout_at_risk(any_at_risk && !targets.in_shadow);
        metrics.lockout_safe(all_safe && too_many_logins_for.is_none());
        let interval = too_many_logins_for.map_or(interval, |left| interval.min(left));
        let lockouts: Option<Vec<Lockout>> = lockouts.into_iter().collect();
        tell(lockouts.and_then(|lockouts| lockouts.into_iter().reduce(Lockout::strictest)));
        logged.retain(|name, _| targets.iter().any(|target| target.name == *name));
        wait_for_next_round(&current, &targets, interval).await;
    }
}

/// Waits for `interval`, until a reload replaces `surveyed`, or until a read asks for a survey.
async fn wait_for_next_round(current: &impl Fn() -> Arc<Targets>, surveyed: &Arc<Targets>, interval: Duration) {
    let is_replaced = async {
        while Arc::ptr_eq(&current(), surveyed) {
            tokio::time::sleep(RELOAD_POLL_INTERVAL).await;
        }
    };
    let is_requested = async {
        let Some(reader) = &surveyed.reader else { return std::future::pending().await };
        tokio::time::sleep(MIN_SURVEY_INTERVAL).await;
        reader.survey_request().await;
    };
    tokio::select! {
        () = is_replaced => {}
        () = is_requested => {}
        () = tokio::time::sleep(interval) => {}
    }
}

/// The access to accounts, the effect of an old password, and the warning about the PDC emulator.
type SurveyResult = (Access, Safety, Option<String>);

fn report(upstream: &str, (access, safety, role_warning): &SurveyResult) {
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
    if let Some(warning) = role_warning {
        tracing::warn!(upstream, "{warning}");
    }
}

/// Returns how a directory locks accounts, if it is known.
fn lockout(targets: &Targets, directory: Option<&Directory>) -> Option<Lockout> {
    directory.and_then(|directory| directory.lockout).or(targets.lockout)
}

/// Returns whether an old password can lock an account of this directory.
pub fn safety(targets: &Targets, directory: Option<&Directory>) -> Safety {
    let soft_lockout = targets.reader.as_ref().and_then(|reader| reader.soft_lockout.as_ref());
    let readable = directory.filter(|directory| targets.reader.is_some() && directory.readable.is_ok());
    let gap = readable.map_or(soft_lockout.map(|_| UnprotectedReason::Unreadable), |it| access::gap(it, soft_lockout));
    let lockout =
        lockout(targets, directory).filter(|_| directory.is_none_or(|it| it.policies.covers_default_policy()));
    // Nothing that is hidden matters where no policy locks.
    let hides_policy = directory.is_some_and(Directory::has_hidden_policy);
    let own = match (lockout, gap) {
        (Some(Lockout::After(_)), _) if targets.in_shadow => Safety::Shadow,
        (Some(lockout), Some(gap)) if lockout != Lockout::Never || hides_policy => Safety::Unprotected { gap },
        _ if has_too_many_logins(targets) => Safety::Unprotected { gap: UnprotectedReason::TooManyLogins },
        // Failures are remembered until the account changes if that can be seen, and that they were counted.
        (Some(lockout), _) => {
            let ttls = readable.is_none_or(Directory::is_read_only).then_some(targets.ttls);
            bindproxy_core::account::safety::of(lockout, ttls)
        }
        (None, _) if targets.reader.is_some() => Safety::PolicyUnreadable,
        (None, _) => Safety::NotAsked,
    };
    // Other domains come last. They are no known risk, and must not hide one, such as a threshold of 1 in this domain.
    if own.is_safe() && readable.is_some_and(|it| access::has_other_domains(it, soft_lockout)) {
        return Safety::Unprotected { gap: UnprotectedReason::OtherDomains };
    }
    own
}

/// Like [`safety`], for a server that takes no binds.
///
/// A written policy would otherwise be judged as if the accounts could not be read, and the reboot of one domain
/// controller would raise the alarm. Without `directory`, nothing depends on the server.
pub fn safety_while_down(targets: &Targets) -> Safety {
    if targets.reader.is_some() && targets.lockout.is_some() && !targets.in_shadow {
        Safety::Down
    } else {
        safety(targets, None)
    }
}

/// Like [`safety`], for a server whose first survey has not ended.
///
/// Not yet read is not unreadable. Otherwise every start with `softLockout` would report unprotected accounts for a
/// moment, and the operator would publish that as a warning.
pub fn safety_before_survey(targets: &Targets) -> Safety {
    let unread = safety(targets, None);
    let depends_on_survey = unread.is_at_risk() || unread == Safety::PolicyUnreadable;
    if targets.reader.is_some() && depends_on_survey { Safety::Pending } else { unread }
}

fn has_too_many_logins(targets: &Targets) -> bool {
    targets.reader.as_ref().is_some_and(|reader| reader.has_too_many_logins())
}
