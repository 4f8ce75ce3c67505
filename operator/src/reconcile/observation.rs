//! The observed state of the pods, from which the status is computed.

use std::fmt;

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::PodStatus;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::Sidecar;

#[derive(Clone, Debug, Default)]
pub struct Observation {
    pub workload: Workload,
    pub pods: Vec<PodObservation>,
    /// The message of the StatefulSet's event `FailedCreate`, while a pod is missing.
    pub failed_create: Option<String>,
    /// With `mode: Sidecar`, the extra cluster member that the operator runs to keep the sidecars' cache.
    pub member: Option<Member>,
}

#[derive(Clone, Debug)]
pub enum Member {
    Applied(Box<Observation>),
    /// The StatefulSet of the operator's extra cluster member cannot be applied, for this reason.
    Refused(String),
}

/// What runs the proxies.
#[derive(Clone, Debug, Default)]
pub enum Workload {
    /// Nothing has been applied yet.
    #[default]
    Absent,
    StatefulSet(Box<StatefulSet>),
    Sidecars(Sidecars),
}

impl Workload {
    pub fn stateful_set(&self) -> Option<&StatefulSet> {
        match self {
            Self::StatefulSet(set) => Some(set),
            Self::Absent | Self::Sidecars(_) => None,
        }
    }
}

impl From<StatefulSet> for Workload {
    fn from(set: StatefulSet) -> Self {
        Self::StatefulSet(Box::new(set))
    }
}

#[derive(Clone, Debug)]
pub struct Sidecars {
    /// The sidecar that new pods receive.
    pub published: Sidecar,
    /// The labeled pods that have no sidecar of this BindProxy.
    pub missing: Vec<PodToUpdate>,
    pub outdated: Vec<PodToUpdate>,
    /// The pods that mount other Secrets or ConfigMaps than `published`, including those that are still stopping.
    pub with_other_files: Vec<PodToUpdate>,
    /// The pods in which another init container starts before the sidecar.
    pub starting_late: Vec<PodToUpdate>,
    pub on_host_network: Vec<PodToUpdate>,
}

#[derive(Clone, Debug)]
pub struct PodToUpdate {
    pub name: String,
    pub remedy: String,
}

/// The workload as it was last applied.
#[derive(Clone, Debug)]
pub enum AppliedWorkload {
    StatefulSet(Box<StatefulSet>),
    Sidecar(Sidecar),
}

#[derive(Clone, Debug)]
pub struct PodObservation {
    pub name: String,
    /// The label `controller-revision-hash`, or the revision of the sidecar.
    pub revision: Option<String>,
    /// Creation of the pod; a restart of its container does not change it.
    pub created: Option<Time>,
    pub ready: bool,
    pub terminating: bool,
    pub answer: PodAnswer,
    pub trouble: Option<PodTrouble>,
}

impl PodObservation {
    /// Returns why the proxy deliberately reports its pod as unready, and how to fix it. A pod is also unready during
    /// its first health checks, but that is not reported as a problem.
    pub fn kept_unready(&self) -> Option<String> {
        let PodAnswer::Status(status) = &self.answer else { return None };
        if self.ready || !status.kept_unready || status.upstreams.iter().any(|upstream| upstream.up) {
            return None;
        }
        let server = status.upstreams.first()?;
        Some(format!(
            "kept unready, because only other pods reach a directory server. Correct the spec or the network, delete \
             or evict this pod, or set spec.rollout.requireDirectory to false. {}: {}",
            server.name,
            in_terms_of_spec(server.message.as_deref().unwrap_or("it does not answer"))
        ))
    }
}

/// The pod's answer to `/statusz`.
#[derive(Clone, Debug)]
pub enum PodAnswer {
    /// The pod has no address yet, its container is not running, or enough other sidecars were asked.
    NotAsked,
    /// The pod did not answer, for this reason.
    NoAnswer(String),
    Status(Box<PodStatus>),
}

/// The reason why a pod does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodTrouble {
    /// The proxy exited with this termination message. Status 2 means an invalid configuration, 1 any other error.
    Exited { status: i32, message: String },
    /// The message of the kubelet's event `FailedMount`.
    MountFailed(String),
    /// The kubelet's message for `ErrImagePull`, `ImagePullBackOff` and similar reasons.
    Image(String),
    /// The scheduler's message.
    Unschedulable(String),
    /// The kubelet's message for any other reason.
    Waiting(String),
}

impl fmt::Display for PodTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited { status, message } => write!(f, "the proxy exited with status {status}: {message}"),
            Self::MountFailed(message) => write!(f, "cannot mount a volume: {message}"),
            Self::Image(message) => write!(f, "cannot pull the image: {message}"),
            Self::Unschedulable(message) => write!(f, "cannot be scheduled: {message}"),
            Self::Waiting(message) => write!(f, "waiting: {message}"),
        }
    }
}
