//! The state of the member that the operator adds to a cluster of sidecars.

use bindproxy_status::PodStatus;

use super::situation::{Situation, quoted};
use crate::crd::Mode;
use crate::reconcile::observation::{Member, PodObservation};

pub(super) enum State<'a> {
    /// The BindProxy has no sidecars.
    NotNeeded,
    Starting,
    /// The member cannot run, or does not respond, for this reason.
    Missing(String),
    Running(&'a PodObservation, &'a PodStatus),
}

/// Returns the input for computing conditions with only one pod observed: the extra member that the operator adds to a
/// cluster of sidecars.
pub(super) fn situation<'a>(all: &Situation<'a>) -> Option<Situation<'a>> {
    match all.observation.member.as_ref()? {
        Member::Applied(observation) => Some(Situation { observation, ..*all }),
        Member::Refused(_) => None,
    }
}

pub(super) fn state<'a>(all: &Situation<'a>) -> State<'a> {
    if let Some(Member::Refused(message)) = &all.observation.member {
        return State::Missing(quoted(message));
    }
    let Some(own) = situation(all) else {
        return match all.spec.mode {
            Mode::StatefulSet => State::NotNeeded,
            Mode::Sidecar => State::Missing("it has not been created".to_owned()),
        };
    };
    if let Some((pod, status)) = own.answers().next() {
        return State::Running(pod, status);
    }
    let silent = own.silent().find(|(pod, _)| pod.ready);
    let silent = silent.map(|(pod, why)| format!("{} does not answer the operator: {}", pod.name, quoted(why)));
    own.first_trouble().or(silent).map_or(State::Starting, State::Missing)
}
