//! `Progressing`: a rollout or a scaling is in progress.
//!
//! A rollout or a scaling begins with a change of the StatefulSet and ends when all pods are updated and ready. A pod
//! that is deleted or restarts in between does not count as progress.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use super::judgement::{Judgement, Status};
use super::sidecars::outdated;
use super::situation::Situation;
use crate::names::named;
use crate::reconcile::observation::{PodObservation, Sidecars, Workload};
use crate::reconcile::outcome::ConditionType;

/// The longest time without a new pod, after which a rollout or a scaling counts as stalled.
pub const PROGRESS_DEADLINE: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Complete,
    RollingUpdate,
    Scaling,
    /// A new pod deliberately reports itself as unready, or none was created for ten minutes and some do not become
    /// ready. The message has the reason for the first of them.
    Stalled,
    /// `spec.rollout.type` is OnDelete, and the user has not deleted all pods of an older revision yet.
    WaitingForDelete,
    /// There is no StatefulSet: the spec was never accepted, or has not been applied yet.
    NothingApplied,
    /// Pods keep an earlier sidecar until the user restarts them.
    SidecarOutdated,
}

named!(Reason { Complete, RollingUpdate, Scaling, Stalled, WaitingForDelete, NothingApplied, SidecarOutdated });

impl Reason {
    pub fn is_under_way(self) -> bool {
        match self {
            Self::RollingUpdate | Self::Scaling | Self::Stalled => true,
            Self::Complete | Self::WaitingForDelete | Self::NothingApplied | Self::SidecarOutdated => false,
        }
    }
}

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    match &situation.observation.workload {
        Workload::Absent => return Judgement::unknown(Reason::NothingApplied, situation.nothing_applied()),
        Workload::Sidecars(sidecars) => return of_sidecars(situation, sidecars),
        Workload::StatefulSet(_) => {}
    }
    let begins = situation.is_set_status_stale() || situation.is_rolling() || has_surplus_pods(situation);
    if is_settled(situation) || !(begins || was_under_way(situation)) {
        return not_progressing(situation);
    }
    let last = last_progress(situation);
    let deadline = last.and_then(|last| last.checked_add(PROGRESS_DEADLINE).ok());
    let counts = counts(situation);
    if let Some(kept_unready) = situation.kept_unready() {
        return Judgement::fails(Reason::Stalled, format!("{counts}; {kept_unready}"));
    }
    if deadline.is_some_and(|deadline| situation.now < deadline) {
        return Judgement::holds(progress_reason(situation), counts);
    }
    let cause = situation.first_trouble().unwrap_or_else(|| "not all pods become ready".to_owned());
    let remedy =
        stuck_old_pod(situation).map(|pod| format!("; delete {pod}, which is not replaced although it is outdated"));
    let seconds = PROGRESS_DEADLINE.as_secs();
    Judgement::fails(
        Reason::Stalled,
        format!("no new pod for {seconds} s; {counts}; {cause}{}", remedy.unwrap_or_default()),
    )
}

/// Returns a failed pod of an older revision that holds up a rollout. Early patches of Kubernetes 1.35 wait for it to
/// become ready before they replace it (kubernetes/kubernetes#137409).
fn stuck_old_pod<'a>(situation: &'a Situation<'_>) -> Option<&'a str> {
    let mut failed = situation.live().filter(|pod| !pod.ready).peekable();
    let first = *failed.peek()?;
    failed.all(|pod| situation.has_old_revision(pod)).then_some(first.name.as_str())
}

fn not_progressing(situation: &Situation<'_>) -> Judgement<Reason> {
    match situation.old_pods().count() {
        0 => Judgement::fails(Reason::Complete, "no rollout or scaling is in progress"),
        old => Judgement::fails(
            Reason::WaitingForDelete,
            format!(
                "{old} pods have an older revision and stay until you delete them, because rollout.type is OnDelete"
            ),
        ),
    }
}

fn is_settled(situation: &Situation<'_>) -> bool {
    let wanted = situation.applied_replicas();
    !situation.is_set_status_stale()
        && !situation.is_rolling()
        && situation.observation.pods.len() == wanted
        && situation.ready().count() == wanted
}

/// Returns true if there are too many pods, as during a scale-down. Missing pods are no sign of a scaling: a pod that
/// was evicted is missing too, until Kubernetes has created it again.
fn has_surplus_pods(situation: &Situation<'_>) -> bool {
    let wanted = situation.applied_replicas();
    situation.observation.pods.iter().any(|pod| ordinal(pod).is_some_and(|ordinal| ordinal >= wanted))
}

fn ordinal(pod: &PodObservation) -> Option<usize> {
    pod.name.rsplit_once('-')?.1.parse().ok()
}

/// True also if there is no previous status: the first pods of a BindProxy count as a scaling.
fn was_under_way(situation: &Situation<'_>) -> bool {
    situation
        .previous_condition(ConditionType::Progressing)
        .is_none_or(|before| before.status != Status::False.as_str() || before.reason == Reason::Stalled.as_str())
}

/// Returns the time when the change began or the newest pod was created, whichever is later. `None` if the change has
/// stalled and there is no updated pod.
fn last_progress(situation: &Situation<'_>) -> Option<Timestamp> {
    let newest = situation.live().filter(|pod| !situation.has_old_revision(pod)).filter_map(|pod| pod.created.as_ref());
    let newest = newest.map(|created| created.0).max();
    let began = match situation.previous_condition(ConditionType::Progressing) {
        Some(before) if before.status == Status::True.as_str() => Some(before.last_transition_time.0),
        // A stalled change keeps no start time. If it counted from now, `Stalled` would turn back into a running change
        // at the next reconcile. Only a changed spec or a new pod restarts the deadline.
        Some(before)
            if before.reason == Reason::Stalled.as_str()
                && before.observed_generation == Some(situation.generation) =>
        {
            None
        }
        Some(_) | None => Some(situation.now),
    };
    began.max(newest)
}

fn progress_reason(situation: &Situation<'_>) -> Reason {
    let status = situation.set_status();
    let was_rolling = situation.previous_condition(ConditionType::Progressing).is_some_and(|before| {
        before.status == Status::True.as_str() && before.reason == Reason::RollingUpdate.as_str()
    });
    let pods = status.map(|status| usize::try_from(status.replicas).unwrap_or(0));
    // A change that the StatefulSet controller has not seen yet, and that is not a scaling, is a new template.
    let is_new_template = situation.is_set_status_stale() && pods == Some(situation.applied_replicas());
    if situation.is_rolling() || was_rolling || is_new_template { Reason::RollingUpdate } else { Reason::Scaling }
}

fn counts(situation: &Situation<'_>) -> String {
    let wanted = situation.applied_replicas();
    let new = if situation.is_set_status_stale() {
        0
    } else {
        situation.live().filter(|pod| !situation.has_old_revision(pod)).count()
    };
    let ready = situation.ready().count();
    format!("{new} of {wanted} pods are updated, {ready} are ready")
}

fn of_sidecars(situation: &Situation<'_>, sidecars: &Sidecars) -> Judgement<Reason> {
    match (situation.kept_unready(), outdated(sidecars)) {
        (Some(kept_unready), None) => Judgement::fails(Reason::Stalled, kept_unready),
        (Some(kept_unready), Some(outdated)) => {
            Judgement::fails(Reason::Stalled, format!("{kept_unready}; {outdated}"))
        }
        (None, Some(outdated)) => Judgement::fails(Reason::SidecarOutdated, outdated),
        (None, None) => Judgement::fails(Reason::Complete, "no pod has an outdated sidecar"),
    }
}
