//! `status.directoryReached`: whether a pod has ever reached a directory server.
//!
//! Before a pod has reached a directory server, an incorrect CA, host, or port makes every login fail, and nothing else
//! distinguishes such a mistake from an outage.

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::{UpstreamHealth, UpstreamReason};

use super::member::{self, State};
use super::situation::{Situation, quoted};

pub(super) fn is_reached(situation: &Situation<'_>) -> bool {
    // A status from an earlier operator lacks `directoryReached`. If it was `Ready`, the directory counts as reached,
    // even if the operator is upgraded during an outage.
    situation.previous.directory_reached.unwrap_or(situation.was_ready())
        || reports(situation).any(|it| it.up && !it.pending)
}

/// Returns the reason why `Ready` has to wait, if it does.
pub(super) fn obstacle(situation: &Situation<'_>) -> Option<String> {
    if situation.spec.upstreams.is_empty() || is_reached(situation) {
        return None;
    }
    if situation.live().next().is_none() && only_a_sidecar_can_tell(situation) {
        return None;
    }
    let cause = reports(situation).find_map(|report| Some((&report.name, report.message.as_deref()?)));
    let cause = cause.map(|(name, message)| format!("; {name}: {}", quoted(&in_terms_of_spec(message))));
    Some(format!("no pod has reached a directory server yet{}", cause.unwrap_or_default()))
}

/// Returns true if `Ready` must not wait for the operator's extra proxy pod to reach the directory. The application's
/// pod may have a route or a hostname that the extra pod lacks. A deployment that creates the application only after
/// `Ready` would then wait forever.
fn only_a_sidecar_can_tell(situation: &Situation<'_>) -> bool {
    use UpstreamReason::{ConnectFailed, ConnectTimeout, DNSFailed};
    let has_no_route = |it: &UpstreamHealth| matches!(it.reason, ConnectFailed | ConnectTimeout | DNSFailed);
    match member::state(situation) {
        State::Missing(_) => true,
        State::Running(_, status) => status.upstreams.iter().any(has_no_route),
        State::NotNeeded | State::Starting => false,
    }
}

fn reports<'a>(situation: &Situation<'a>) -> impl Iterator<Item = &'a UpstreamHealth> {
    let of_member = match member::state(situation) {
        State::Running(_, status) => Some(status),
        State::NotNeeded | State::Starting | State::Missing(_) => None,
    };
    situation.answers().map(|(_, status)| status).chain(of_member).flat_map(|status| &status.upstreams)
}
