//! `ConfigApplied`: every pod runs the current configuration.
//!
//! The condition becomes true when every pod is ready and has reported the hash of the current configuration. After
//! that, a pod that restarts or does not answer changes nothing, because it starts with the same file. A pod with
//! another hash, a rollout or a scaling makes it false.

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::HOW_TO_INSIST;

use super::judgement::{Judgement, Status};
use super::progressing;
use super::sidecars::{other_files, outdated};
use super::situation::{Situation, quoted};
use crate::names::named;
use crate::reconcile::build::sidecar;
use crate::reconcile::observation::{PodAnswer, PodObservation, PodTrouble, Sidecars, Workload};
use crate::reconcile::outcome::ConditionType;
use crate::reconcile::revisions::releases::Release;
use crate::sidecar_pod::files::Files;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Applied,
    /// Some pods have not loaded the configuration yet. The kubelet updates the file within about a minute; options
    /// that need a restart come with a rollout, and sidecars get other Secrets and ConfigMaps only in new pods. The
    /// message names the pods.
    Pending,
    /// A pod rejected the configuration; the message has its reason. Running pods keep their previous configuration.
    Rejected,
    /// A Secret or ConfigMap cannot be mounted; the message has the kubelet's reason.
    MountFailed,
    ScaledToZero,
    NothingApplied,
    /// No pod has the sidecar.
    NoPods,
}

named!(Reason { Applied, Pending, Rejected, MountFailed, ScaledToZero, NothingApplied, NoPods });

pub fn judge(situation: &Situation<'_>, progress: progressing::Reason) -> Judgement<Reason> {
    let Some(hash) = situation.desired_hash() else {
        return Judgement::unknown(Reason::NothingApplied, "no configuration has been applied yet");
    };
    let sidecars = match &situation.observation.workload {
        Workload::Absent => return Judgement::unknown(Reason::NothingApplied, situation.nothing_applied()),
        Workload::StatefulSet(_) if situation.desired_replicas() == 0 && situation.applied_replicas() == 0 => {
            return Judgement::holds(Reason::ScaledToZero, "spec.replicas is 0, so no pod needs the configuration");
        }
        Workload::StatefulSet(_) => None,
        Workload::Sidecars(sidecars) => Some(sidecars),
    };
    // After the user has corrected the spec, a pod that cannot start keeps its sidecar until it is replaced.
    let with_remedy =
        |faults: Vec<String>| faults.into_iter().chain(sidecars.and_then(outdated)).collect::<Vec<_>>().join("; ");
    let refusals = refusals(situation);
    if !refusals.is_empty() {
        return Judgement::fails(Reason::Rejected, with_remedy(refusals));
    }
    let mounts: Vec<String> = situation.live().filter_map(failed_mount).collect();
    if !mounts.is_empty() {
        return Judgement::fails(Reason::MountFailed, with_remedy(mounts));
    }
    if let Some(sidecars) = sidecars {
        return of_sidecars(situation, sidecars, hash);
    }
    if all_pods_run_it(situation) || stays_applied(situation, progress) {
        return Judgement::holds(Reason::Applied, format!("all pods run configuration {hash}"));
    }
    Judgement::fails(Reason::Pending, pending_message(situation, hash))
}

/// Lists the pods that reject the configuration, with their reasons.
///
/// A pod that is about to be replaced does not count: it only reports that the change needs a restart, which the
/// rollout takes care of. While the StatefulSet's status is stale, we cannot tell which pods those are, so none counts.
fn refusals(situation: &Situation<'_>) -> Vec<String> {
    if situation.is_set_status_stale() {
        return Vec::new();
    }
    let is_rolling = situation.is_rolling();
    let relevant = situation.live().filter(|pod| !(is_rolling && situation.has_old_revision(pod)));
    relevant.filter_map(|pod| Some(format!("{}: {}", pod.name, for_bind_proxy(refusal(pod)?)))).collect()
}

/// Quotes a pod's reason for rejecting the configuration. If the change is waiting for its servers to become reachable,
/// the message names the fields of the spec.
fn for_bind_proxy(refusal: &str) -> String {
    match refusal.strip_suffix(HOW_TO_INSIST) {
        Some(faults) => {
            format!(
                "{} to apply it anyway, set spec.rollout.requireDirectory to false",
                quoted(&in_terms_of_spec(faults))
            )
        }
        None => quoted(refusal),
    }
}

/// Returns the reason why a pod rejects the configuration. Its current answer wins over its last exit.
fn refusal(pod: &PodObservation) -> Option<&str> {
    const BAD_CONFIGURATION: i32 = 2;
    match (&pod.answer, &pod.trouble) {
        (PodAnswer::Status(status), _) if Release::of_schema(status.config_schema).is_none() => {
            Some("releases before 0.10.0 are not supported; choose a later spec.image")
        }
        (PodAnswer::Status(status), _) => status.config_error.as_deref(),
        (_, Some(PodTrouble::Exited { status: BAD_CONFIGURATION, message })) => Some(message),
        (PodAnswer::NotAsked | PodAnswer::NoAnswer(_), _) => None,
    }
}

fn failed_mount(pod: &PodObservation) -> Option<String> {
    match &pod.trouble {
        Some(PodTrouble::MountFailed(message)) => Some(format!("{}: {}", pod.name, quoted(message))),
        Some(
            PodTrouble::Exited { .. } | PodTrouble::Image(_) | PodTrouble::Unschedulable(_) | PodTrouble::Waiting(_),
        )
        | None => None,
    }
}

fn all_pods_run_it(situation: &Situation<'_>) -> bool {
    let wanted = situation.desired_replicas();
    !situation.is_set_status_stale()
        && !situation.is_rolling()
        && situation.observation.pods.len() == wanted
        && situation.live().filter(|pod| pod.ready && runs_desired_config(situation, pod) == Some(true)).count()
            == wanted
}

/// Returns true if the condition was true before, the requested state has not changed, and no pod reports another
/// configuration hash.
fn stays_applied(situation: &Situation<'_>, progress: progressing::Reason) -> bool {
    let before = situation.previous_condition(ConditionType::ConfigApplied);
    before.is_some_and(|before| before.status == Status::True.as_str() && before.reason == Reason::Applied.as_str())
        && situation.previous.config_hash.as_deref().is_some_and(|hash| situation.is_desired(hash))
        && !progress.is_under_way()
        && situation.desired_replicas() == situation.applied_replicas()
        && situation.live().all(|pod| runs_desired_config(situation, pod) != Some(false))
}

/// Returns whether the pod runs the desired configuration, or `None` if it did not answer.
fn runs_desired_config(situation: &Situation<'_>, pod: &PodObservation) -> Option<bool> {
    match &pod.answer {
        PodAnswer::Status(status) => Some(situation.is_desired(&status.config_hash) && status.config_error.is_none()),
        PodAnswer::NotAsked | PodAnswer::NoAnswer(_) => None,
    }
}

/// Lists the pods that lack the configuration, with the reasons.
fn pending_message(situation: &Situation<'_>, hash: &str) -> String {
    let mut reasons = Vec::new();
    if situation.spec.paused && situation.validation.is_ok() {
        reasons.push("spec.paused is true, so nothing is applied".to_owned());
    }
    for pod in &situation.observation.pods {
        let name = &pod.name;
        if pod.terminating {
            reasons.push(format!("{name} is being deleted"));
        } else if situation.has_old_revision(pod) {
            reasons.push(format!("{name} has an older revision"));
        } else {
            match &pod.answer {
                PodAnswer::Status(status) if !situation.is_desired(&status.config_hash) => {
                    reasons.push(format!("{name} runs configuration {}", status.config_hash));
                }
                PodAnswer::Status(_) if !pod.ready => reasons.push(format!("{name} is not ready")),
                PodAnswer::Status(_) => {}
                PodAnswer::NoAnswer(why) => reasons.push(format!("{name} does not answer: {}", quoted(why))),
                PodAnswer::NotAsked => reasons.push(format!("{name} is not running yet")),
            }
        }
    }
    let (existing, wanted) = (situation.live().count(), situation.desired_replicas());
    if existing != wanted {
        reasons.push(format!("{existing} of {wanted} pods exist"));
        reasons.extend(situation.failed_create());
    }
    if reasons.is_empty() {
        reasons.push("the StatefulSet has just changed".to_owned());
    }
    format!("waiting for configuration {hash}: {}", reasons.join("; "))
}

/// Only a sample of the pods is queried. All pods of a revision mount the same file, so the sample represents the
/// others.
fn of_sidecars(situation: &Situation<'_>, sidecars: &Sidecars, hash: &str) -> Judgement<Reason> {
    if situation.live().next().is_none() {
        return Judgement::holds(Reason::NoPods, "no sidecar needs the configuration");
    }
    // The configuration hash covers only the paths of files, which stay the same when the spec names another Secret or
    // ConfigMap.
    if let Some(message) = other_files(sidecars) {
        return Judgement::fails(Reason::Pending, message);
    }
    if has_unpublished_files(situation, sidecars) {
        return Judgement::fails(
            Reason::Pending,
            "the sidecars mount Secrets or ConfigMaps that differ from those in the spec",
        );
    }
    let mut reasons: Vec<String> = situation
        .answers()
        .filter(|(_, status)| !situation.is_desired(&status.config_hash))
        .map(|(pod, status)| format!("{} runs configuration {}", pod.name, status.config_hash))
        .collect();
    let was_applied = situation.previous.config_hash.as_deref().is_some_and(|hash| situation.is_desired(hash))
        && situation
            .previous_condition(ConditionType::ConfigApplied)
            .is_some_and(|before| before.status == Status::True.as_str() && before.reason == Reason::Applied.as_str());
    if !was_applied {
        reasons.extend(situation.silent().map(|(pod, why)| format!("{} does not answer: {}", pod.name, quoted(why))));
        if situation.live().all(|pod| matches!(pod.answer, PodAnswer::NotAsked)) {
            reasons.push("no sidecar is running yet".to_owned());
        }
    }
    if reasons.is_empty() {
        return Judgement::holds(Reason::Applied, format!("the sidecars run configuration {hash}"));
    }
    let reasons: Vec<String> = outdated(sidecars).into_iter().chain(reasons).collect();
    Judgement::fails(Reason::Pending, format!("waiting for configuration {hash}: {}", reasons.join("; ")))
}

/// Returns true if the BindProxy is paused and its spec names other Secrets or ConfigMaps than the published sidecar,
/// which is that of an earlier spec.
fn has_unpublished_files(situation: &Situation<'_>, sidecars: &Sidecars) -> bool {
    let Ok(validated) = situation.validation else { return false };
    situation.spec.paused && Files::of_sidecar(&sidecar(validated, "")) != Files::of_sidecar(&sidecars.published)
}
