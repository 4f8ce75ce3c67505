//! `status.directoryReached`: whether a pod has ever reached a directory server.
//!
//! Until then, a wrong CA, host, or port makes every login fail, and nothing else tells it from an outage.

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::UpstreamHealth;

use super::judgement::Status;
use super::member::{self, State};
use super::situation::{Situation, quoted};
use crate::reconcile::outcome::ConditionType;

pub(super) fn is_reached(situation: &Situation<'_>) -> bool {
    // A stored status without the field keeps its `Ready`, even if the operator is upgraded during an outage.
    let was_ready =
        situation.previous_condition(ConditionType::Ready).is_some_and(|it| it.status == Status::True.as_str());
    situation.previous.directory_reached.unwrap_or(was_ready) || reports(situation).any(|it| it.up && !it.pending)
}

/// Returns the reason why `Ready` has to wait, if it does.
pub(super) fn obstacle(situation: &Situation<'_>) -> Option<String> {
    if situation.spec.upstreams.is_empty() || is_reached(situation) {
        return None;
    }
    // Otherwise, a deployment that creates the application only after `Ready` would depend on the member.
    if situation.live().next().is_none() && matches!(member::state(situation), State::Missing(_)) {
        return None;
    }
    let cause = reports(situation).find_map(|report| Some((&report.name, report.message.as_deref()?)));
    let cause = cause.map(|(name, message)| format!("; {name}: {}", quoted(&in_terms_of_spec(message))));
    Some(format!("no pod has reached a directory server yet{}", cause.unwrap_or_default()))
}

fn reports<'a>(situation: &Situation<'a>) -> impl Iterator<Item = &'a UpstreamHealth> {
    let of_member = match member::state(situation) {
        State::Running(_, status) => Some(status),
        State::NotNeeded | State::Starting | State::Missing(_) => None,
    };
    situation.answers().map(|(_, status)| status).chain(of_member).flat_map(|status| &status.upstreams)
}
