//! `Available`: enough pods are ready to serve clients.
//!
//! With two or more replicas, the condition stays true if one pod is missing.

use bindproxy_status::condition_message::SEPARATOR;

use super::judgement::Judgement;
use super::sidecars::{describe, warnings};
use super::situation::Situation;
use crate::identity::SIDECAR_LABEL;
use crate::names::named;
use crate::reconcile::observation::{Sidecars, Workload};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    PodsReady,
    /// No pod is ready, or more than one is missing. The message has the reason for the first of them.
    PodsNotReady,
    ScaledToZero,
    /// There is no StatefulSet: the spec was never accepted, or has not been applied yet.
    NothingApplied,
    /// No pod asks for the sidecar.
    NoPods,
    /// A pod asks for the sidecar, but does not have it.
    SidecarMissing,
}

named!(Reason { PodsReady, PodsNotReady, ScaledToZero, NothingApplied, NoPods, SidecarMissing });

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    match &situation.observation.workload {
        Workload::Absent => return Judgement::fails(Reason::NothingApplied, situation.nothing_applied()),
        Workload::Sidecars(sidecars) => return of_sidecars(situation, sidecars),
        Workload::StatefulSet(_) => {}
    }
    let wanted = situation.applied_replicas();
    if wanted == 0 {
        return Judgement::fails(Reason::ScaledToZero, "spec.replicas is 0");
    }
    let ready = situation.ready().count();
    let mut message = format!("{ready} of {wanted} pods are ready");
    if let Some(trouble) = situation.first_trouble() {
        message = format!("{message}{SEPARATOR}{trouble}");
    }
    if ready >= 1.max(wanted - 1) {
        Judgement::holds(Reason::PodsReady, message)
    } else {
        Judgement::fails(Reason::PodsNotReady, message)
    }
}

/// The application decides how many pods there are, so having none is not a fault. Otherwise, a deployment that waits
/// for `Ready` before it creates the application would never finish.
fn of_sidecars(situation: &Situation<'_>, sidecars: &Sidecars) -> Judgement<Reason> {
    if !sidecars.missing.is_empty() {
        let message = format!(
            "labeled pods have no sidecar: {}. If that does not add one, enable sidecarInjection in the operator's \
             chart, or use `kubectl bindproxy inject`",
            describe(&sidecars.missing)
        );
        return Judgement::fails(Reason::SidecarMissing, message);
    }
    let (ready, all) = (situation.ready().count(), situation.live().count());
    if all == 0 {
        return Judgement::holds(
            Reason::NoPods,
            format!("no pod has the label {SIDECAR_LABEL} with this BindProxy's name"),
        );
    }
    let mut message = format!("{ready} of {all} sidecars are ready");
    for remark in situation.first_trouble().into_iter().chain(warnings(sidecars)) {
        message = format!("{message}{SEPARATOR}{remark}");
    }
    if ready > 0 {
        Judgement::holds(Reason::PodsReady, message)
    } else {
        Judgement::fails(Reason::PodsNotReady, message)
    }
}
