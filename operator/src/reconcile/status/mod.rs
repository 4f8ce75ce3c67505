//! Computes the status of a BindProxy. Pure: takes the time as an argument.
//!
//! Each condition is a function from the [`Situation`] to a [`Judgement`], in its own file. The same situation always
//! gives exactly the same status, so nothing is written while nothing changes.

pub mod accepted;
pub mod account_state_readable;
pub mod available;
pub mod certificates_valid;
pub mod config_applied;
mod first_contact;
mod judgement;
pub mod lockout_safe;
mod member;
pub mod peers_connected;
pub mod progressing;
pub mod ready;
pub mod relays_healthy;
mod requeue;
mod sidecars;
mod situation;
mod upstreams;
pub mod upstreams_healthy;

#[cfg(test)]
mod tests;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

pub use self::judgement::{Judgement, Status};
pub use self::requeue::requeue_after;
pub use self::situation::Situation;
use super::observation::{Observation, Workload};
use super::outcome::{ConditionType, Refusal, RefusalReason};
use super::validate::container_port;
use super::validated::ValidatedBindProxy;
use crate::crd::{BindProxySpec, BindProxyStatus, Mode};
use crate::identity::Identity;
use crate::rights::Right;

/// The API's limit for the message of a condition.
const MAX_MESSAGE_BYTES: usize = 32_768;

/// Computes the new status. If it equals `previous`, nothing has to be written.
///
/// For a refused or paused BindProxy, `configHash` and `endpoints` keep their last applied values.
pub fn status(
    previous: &BindProxyStatus,
    identity: &Identity,
    spec: &BindProxySpec,
    validation: Result<&ValidatedBindProxy, &Refusal>,
    observation: &Observation,
    now: Timestamp,
) -> BindProxyStatus {
    let situation = Situation { previous, generation: identity.generation, spec, validation, observation, now };

    let accepted = accepted::judge(validation);
    let available = available::judge(&situation);
    let progressing = progressing::judge(&situation);
    let config_applied = config_applied::judge(&situation, progressing.reason);
    let upstreams = upstreams::entries(&situation);
    let upstreams_healthy = upstreams_healthy::judge(&situation, &upstreams);
    let (peers_connected, peers) = peers_connected::judge(&situation);
    let relays_healthy = relays_healthy::judge(&situation);
    let account_state_readable = account_state_readable::judge(&situation);
    let lockout_safe = lockout_safe::judge(&situation, peers_connected.reason);
    let was_ready = situation.was_ready();
    let not_reached = first_contact::obstacle(&situation);
    let ready = ready::judge(spec, &accepted, &available, &config_applied, &peers_connected, not_reached, was_ready);

    let conditions = ConditionType::ALL.map(|condition| {
        let judgement = match condition {
            ConditionType::Ready => ready.clone().map(ready::Reason::as_str),
            ConditionType::Accepted => accepted.clone().map(accepted::Reason::as_str),
            ConditionType::Available => available.clone().map(available::Reason::as_str),
            ConditionType::Progressing => progressing.clone().map(progressing::Reason::as_str),
            ConditionType::ConfigApplied => config_applied.clone().map(config_applied::Reason::as_str),
            ConditionType::UpstreamsHealthy => upstreams_healthy.clone().map(upstreams_healthy::Reason::as_str),
            ConditionType::PeersConnected => peers_connected.clone().map(peers_connected::Reason::as_str),
            ConditionType::RelaysHealthy => relays_healthy.clone().map(relays_healthy::Reason::as_str),
            ConditionType::AccountStateReadable => {
                account_state_readable.clone().map(account_state_readable::Reason::as_str)
            }
            ConditionType::LockoutSafe => lockout_safe.clone().map(lockout_safe::Reason::as_str),
            ConditionType::CertificatesValid => {
                certificates_valid::judge(&situation, identity).map(certificates_valid::Reason::as_str)
            }
        };
        to_condition(&situation, identity, condition, &judgement)
    });

    let set = situation.set_status();
    let (replicas, updated, current, sidecar) = match &observation.workload {
        Workload::Absent | Workload::StatefulSet(_) => (
            set.map_or(0, |set| set.replicas),
            set.and_then(|set| set.updated_replicas).unwrap_or(0),
            set.and_then(|set| set.current_replicas).unwrap_or(0),
            None,
        ),
        Workload::Sidecars(sidecars) => {
            let (live, old) = (situation::number(situation.live().count()), situation::number(sidecars.outdated.len()));
            let all = live.saturating_add(situation::number(sidecars.missing.len()));
            (all, live - old, if old > 0 { old } else { live }, Some(sidecars.published.clone()))
        }
    };
    BindProxyStatus {
        observed_generation: Some(identity.generation),
        replicas,
        // Counted from the pods, as in the conditions, because the StatefulSet's own count lags behind.
        ready_replicas: situation::number(situation.ready().count()),
        updated_replicas: updated,
        current_replicas: current,
        labeled_pods: sidecar.is_some().then_some(replicas),
        sidecar,
        selector: Some(identity.selector_text()),
        config_hash: config_hash(&situation),
        upstream_summary: upstreams::summary(&situation, &upstreams),
        endpoints: endpoints(&situation, identity),
        certificate_not_after: certificate_not_after(&situation),
        server_tls: previous.server_tls.clone(),
        directory_reached: Some(first_contact::is_reached(&situation)),
        peers,
        upstreams,
        conditions: conditions.to_vec(),
    }
}

/// Lists the reasons that a condition can have.
pub fn reasons(condition: ConditionType) -> Vec<&'static str> {
    match condition {
        ConditionType::Ready => ready::Reason::ALL.map(ready::Reason::as_str).to_vec(),
        ConditionType::Accepted => [&["Accepted"][..], &RefusalReason::ALL.map(RefusalReason::as_str)].concat(),
        ConditionType::Available => available::Reason::ALL.map(available::Reason::as_str).to_vec(),
        ConditionType::Progressing => progressing::Reason::ALL.map(progressing::Reason::as_str).to_vec(),
        ConditionType::ConfigApplied => config_applied::Reason::ALL.map(config_applied::Reason::as_str).to_vec(),
        ConditionType::UpstreamsHealthy => {
            upstreams_healthy::Reason::ALL.map(upstreams_healthy::Reason::as_str).to_vec()
        }
        ConditionType::PeersConnected => peers_connected::Reason::ALL.map(peers_connected::Reason::as_str).to_vec(),
        ConditionType::RelaysHealthy => relays_healthy::Reason::ALL.map(relays_healthy::Reason::as_str).to_vec(),
        ConditionType::AccountStateReadable => {
            account_state_readable::Reason::ALL.map(account_state_readable::Reason::as_str).to_vec()
        }
        ConditionType::LockoutSafe => lockout_safe::Reason::ALL.map(lockout_safe::Reason::as_str).to_vec(),
        ConditionType::CertificatesValid => {
            certificates_valid::Reason::ALL.map(certificates_valid::Reason::as_str).to_vec()
        }
    }
}

/// Builds a condition. Its time changes with its status, not with its reason.
fn to_condition(
    situation: &Situation<'_>,
    identity: &Identity,
    condition: ConditionType,
    judgement: &Judgement<&'static str>,
) -> Condition {
    let status = judgement.status.as_str();
    let before = situation.previous_condition(condition).filter(|before| before.status == status);
    let since = before.map_or_else(|| Time(whole_seconds(situation.now)), |before| before.last_transition_time.clone());
    Condition {
        type_: condition.as_str().to_owned(),
        status: status.to_owned(),
        reason: judgement.reason.to_owned(),
        message: judgement::clipped(&judgement.message, MAX_MESSAGE_BYTES),
        observed_generation: Some(identity.generation),
        last_transition_time: since,
    }
}

/// The API stores whole seconds. A fraction would make the stored time differ from the computed one.
fn whole_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

fn config_hash(situation: &Situation<'_>) -> Option<String> {
    let desired = situation.desired_hash().map(str::to_owned);
    if situation.is_frozen() { situation.previous.config_hash.clone().or(desired) } else { desired }
}

fn endpoints(situation: &Situation<'_>, identity: &Identity) -> Vec<String> {
    let has_no_service = situation.validation.is_ok_and(|validated| validated.is_denied(Right::ExternalServices));
    if situation.is_frozen() || has_no_service {
        return situation.previous.endpoints.clone();
    }
    let address = |listener: &crate::crd::Listener| match identity.mode {
        Mode::StatefulSet => format!("{}.{}.svc:{}", identity.name, identity.namespace, listener.port),
        Mode::Sidecar => format!("127.0.0.1:{}", container_port(listener.port)),
    };
    let url = |listener: &crate::crd::Listener| {
        let scheme = listener.tls().scheme().filter(|_| listener.relay.is_none()).unwrap_or("tcp");
        format!("{scheme}://{}", address(listener))
    };
    situation.spec.effective_listeners().iter().map(url).collect()
}

/// Returns the earliest expiry date, or the previous one while no pod answers.
fn certificate_not_after(situation: &Situation<'_>) -> Option<Time> {
    if situation.answers().next().is_none() {
        return situation.previous.certificate_not_after.clone();
    }
    let certificates = situation.answers().flat_map(|(_, status)| &status.certificates);
    certificates.filter_map(|one| one.not_after.parse().ok()).min().map(|time| Time(whole_seconds(time)))
}
