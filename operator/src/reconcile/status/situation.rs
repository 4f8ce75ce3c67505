//! The input of all conditions, and functions that several of them need.

use bindproxy_status::{PodCertificate, PodStatus};
use k8s_openapi::api::apps::v1::{StatefulSetSpec, StatefulSetStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;

use super::judgement::{Judgement, Status, clipped};
use crate::crd::{BindProxySpec, BindProxyStatus, Mode};
use crate::reconcile::build::is_current;
use crate::reconcile::observation::{Observation, PodAnswer, PodObservation, Workload};
use crate::reconcile::outcome::{ConditionType, Refusal};
use crate::reconcile::validated::ValidatedBindProxy;

/// The longest message from a pod, a kubelet or the scheduler that a condition quotes, in bytes.
const MAX_QUOTATION_BYTES: usize = 1000;

#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    pub previous: &'a BindProxyStatus,
    pub generation: i64,
    pub spec: &'a BindProxySpec,
    pub validation: Result<&'a ValidatedBindProxy, &'a Refusal>,
    pub observation: &'a Observation,
    pub now: Timestamp,
}

impl<'a> Situation<'a> {
    /// Returns true if the operator changes no objects, because the spec is refused or paused.
    pub(super) fn is_frozen(&self) -> bool {
        self.validation.is_err() || self.spec.paused
    }

    /// The number of replicas in the spec, or in the StatefulSet if the spec was rejected.
    pub(super) fn desired_replicas(&self) -> usize {
        match self.spec.mode {
            Mode::StatefulSet if self.validation.is_ok() => count(self.spec.replicas),
            Mode::StatefulSet | Mode::Sidecar => self.applied_replicas(),
        }
    }

    /// The number of pods in the StatefulSet. It differs from the spec while the BindProxy is refused or paused.
    pub(super) fn applied_replicas(&self) -> usize {
        let applied = self.set_spec().and_then(|set| set.replicas);
        match (self.spec.mode, applied) {
            (Mode::StatefulSet, Some(replicas)) if self.is_frozen() => count(replicas),
            (Mode::StatefulSet, Some(_) | None) => count(self.spec.replicas),
            (Mode::Sidecar, _) => self.live().count(),
        }
    }

    /// The configuration hash that pods should report: that of the spec or, if it is refused, the last applied one.
    pub(super) fn desired_hash(&self) -> Option<&'a str> {
        match self.validation {
            Ok(validated) => Some(validated.configuration.hash.as_str()),
            Err(_) => self.previous.config_hash.as_deref(),
        }
    }

    /// Returns true if a pod that reports `hash` runs the desired configuration.
    pub(super) fn is_desired(&self, hash: &str) -> bool {
        self.desired_hash() == Some(hash)
    }

    pub(super) fn set_status(&self) -> Option<&'a StatefulSetStatus> {
        self.observation.workload.stateful_set()?.status.as_ref()
    }

    fn set_spec(&self) -> Option<&'a StatefulSetSpec> {
        self.observation.workload.stateful_set()?.spec.as_ref()
    }

    /// Returns true if the StatefulSet's status is older than its spec. That is also the case if its number of replicas
    /// differs from the one just applied, because watches lag behind.
    pub(super) fn is_set_status_stale(&self) -> bool {
        let Some(set) = self.observation.workload.stateful_set() else { return false };
        let seen = set.status.as_ref().and_then(|status| status.observed_generation);
        let applied = self.set_spec().and_then(|set| set.replicas);
        let replicas_differ = !self.is_frozen() && applied.is_some_and(|applied| applied != self.spec.replicas);
        replicas_differ || seen < set.metadata.generation
    }

    /// Returns true if pods of an older revision stay until the user deletes them.
    pub(super) fn replaces_on_delete(&self) -> bool {
        let strategy = self.set_spec().and_then(|set| set.update_strategy.as_ref());
        match self.spec.mode {
            Mode::StatefulSet => strategy.and_then(|strategy| strategy.type_.as_deref()) == Some("OnDelete"),
            Mode::Sidecar => true,
        }
    }

    pub(super) fn has_old_revision(&self, pod: &PodObservation) -> bool {
        let Some(revision) = pod.revision.as_deref() else { return false };
        match &self.observation.workload {
            Workload::Absent => false,
            Workload::StatefulSet(set) => {
                let newest = set.status.as_ref().and_then(|status| status.update_revision.as_deref());
                newest.is_some_and(|newest| newest != revision)
            }
            Workload::Sidecars(sidecars) => !is_current(revision, &sidecars.published),
        }
    }

    pub(super) fn old_pods(&self) -> impl Iterator<Item = &'a PodObservation> {
        let situation = *self;
        self.live().filter(move |pod| situation.has_old_revision(pod))
    }

    /// Returns true if pods are being replaced, or will be as soon as the StatefulSet controller reacts.
    pub(super) fn is_rolling(&self) -> bool {
        !self.replaces_on_delete() && self.old_pods().next().is_some()
    }

    /// Pods that are not being deleted.
    pub(super) fn live(&self) -> impl Iterator<Item = &'a PodObservation> {
        self.observation.pods.iter().filter(|pod| !pod.terminating)
    }

    pub(super) fn ready(&self) -> impl Iterator<Item = &'a PodObservation> {
        self.live().filter(|pod| pod.ready)
    }

    /// The pods that answered, with their status.
    pub(super) fn answers(&self) -> impl Iterator<Item = (&'a PodObservation, &'a PodStatus)> {
        self.live().filter_map(|pod| match &pod.answer {
            PodAnswer::Status(status) => Some((pod, &**status)),
            PodAnswer::NotAsked | PodAnswer::NoAnswer(_) => None,
        })
    }

    pub(super) fn expired_certificates(&self) -> impl Iterator<Item = &'a PodCertificate> {
        let now = self.now;
        let all = self.answers().flat_map(|(_, status)| &status.certificates);
        all.filter(move |certificate| certificate.not_after.parse::<Timestamp>().is_ok_and(|end| end < now))
    }

    /// The pods that did not answer, with the reason.
    pub(super) fn silent(&self) -> impl Iterator<Item = (&'a PodObservation, &'a str)> {
        self.live().filter_map(|pod| match &pod.answer {
            PodAnswer::NoAnswer(why) => Some((pod, why.as_str())),
            PodAnswer::NotAsked | PodAnswer::Status(_) => None,
        })
    }

    /// Returns the status `Unknown` with one of these reasons while no pod answers, and `None` if one does.
    pub(super) fn unknown_without_answers<R>(&self, no_pods: R, not_answered: R) -> Option<Judgement<R>> {
        if self.answers().next().is_some() {
            return None;
        }
        Some(match self.silent().next() {
            None => Judgement::unknown(no_pods, "no pod is running"),
            Some((pod, why)) => {
                Judgement::unknown(not_answered, format!("no pod answers the operator; {}: {}", pod.name, quoted(why)))
            }
        })
    }

    /// The reason why a pod is missing or not ready.
    pub(super) fn first_trouble(&self) -> Option<String> {
        self.kept_unready().or_else(|| self.failed_create()).or_else(|| self.pod_trouble())
    }

    /// The first pod that is kept unready and is not about to be replaced, with the reason.
    pub(super) fn kept_unready(&self) -> Option<String> {
        if self.is_set_status_stale() {
            return None;
        }
        let mut staying = self.live().filter(|pod| self.replaces_on_delete() || !self.has_old_revision(pod));
        staying.find_map(|pod| Some(format!("{}: {}", pod.name, quoted(&pod.kept_unready()?))))
    }

    pub(super) fn failed_create(&self) -> Option<String> {
        Some(format!("FailedCreate: {}", quoted(self.observation.failed_create.as_ref()?)))
    }

    /// Pods of the newest revision come first, because a rollout waits for them.
    fn pod_trouble(&self) -> Option<String> {
        let troubled = || self.live().filter(|pod| !pod.ready && pod.trouble.is_some());
        let pod = troubled().find(|pod| !self.has_old_revision(pod)).or_else(|| troubled().next())?;
        let trouble = pod.trouble.as_ref()?;
        Some(format!("{}: {}", pod.name, quoted(&trouble.to_string())))
    }

    /// The message of the reason `NothingApplied`.
    pub(super) fn nothing_applied(&self) -> &'static str {
        match self.spec.mode {
            Mode::StatefulSet => "there is no StatefulSet yet",
            Mode::Sidecar => "there is no sidecar yet",
        }
    }

    /// Returns the previous state of a condition.
    pub(super) fn previous_condition(&self, condition: ConditionType) -> Option<&'a Condition> {
        self.previous.conditions.iter().find(|one| one.type_ == condition.as_str())
    }

    pub(super) fn was_ready(&self) -> bool {
        self.previous_condition(ConditionType::Ready).is_some_and(|before| before.status == Status::True.as_str())
    }
}

/// Truncates a quoted message, so that a long one leaves room for others.
pub(super) fn quoted(text: &str) -> String {
    clipped(text, MAX_QUOTATION_BYTES)
}

/// Converts a number of pods to the type that the API uses.
pub(super) fn number(pods: usize) -> i32 {
    i32::try_from(pods).unwrap_or(i32::MAX)
}

fn count(replicas: i32) -> usize {
    usize::try_from(replicas).unwrap_or(0)
}
