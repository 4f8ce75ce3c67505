//! Observes the pods after the objects were applied: their state in the API server, and their own answers.
//!
//! Pods are asked without a token, and their answers contain no secrets. Nothing here is an error: a pod that does not
//! answer is an observation too.

mod ask;
mod events;
mod sidecars;
mod trouble;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use futures_util::StreamExt as _;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt as _};

pub use self::trouble::{Finding, trouble_of};
use super::build::CONTAINER;
use super::observation::{AppliedWorkload, Observation, PodAnswer, PodObservation, PodTrouble, Workload};
use super::pod_facts::has_condition;
use super::validated::ADMIN_PORT;
use crate::identity::Identity;
use crate::sidecar_pod::REVISION_LABEL;

/// Pods of one BindProxy that are asked at the same time.
const CONCURRENT_REQUESTS: usize = 8;

#[derive(Clone, Debug)]
pub struct Observer {
    port: u16,
}

impl Default for Observer {
    fn default() -> Self {
        Self::new()
    }
}

impl Observer {
    pub fn new() -> Self {
        Self { port: u16::try_from(ADMIN_PORT).unwrap_or_default() }
    }

    /// Observes the pods of `applied`. With 15 pods that do not answer it takes ten seconds.
    pub async fn observe(
        &self,
        client: &Client,
        identity: &Identity,
        applied: Option<AppliedWorkload>,
        pods: Vec<Arc<Pod>>,
        now: Timestamp,
    ) -> Observation {
        let (workload, own) = match applied {
            None => (Workload::Absent, Vec::new()),
            Some(AppliedWorkload::StatefulSet(set)) => {
                let mut own: Vec<Arc<Pod>> =
                    pods.into_iter().filter(|pod| is_controlled_by(pod, set.metadata.uid.as_deref())).collect();
                own.sort_by_cached_key(|pod| ordinal(&pod.name_any()));
                (Workload::StatefulSet(set), own.into_iter().map(|pod| (pod, true)).collect())
            }
            Some(AppliedWorkload::Sidecar(published)) => {
                let (sidecars, own) = sidecars::sort(identity, published, pods, now);
                (Workload::Sidecars(sidecars), own)
            }
        };
        let observations = own
            .into_iter()
            .map(|(pod, is_asked)| async move { self.observe_pod(client, identity, &pod, is_asked, now).await });
        let pods: Vec<_> = futures_util::stream::iter(observations).buffered(CONCURRENT_REQUESTS).collect().await;
        let failed_create = events::failed_create(client, &identity.namespace, workload.stateful_set(), &pods).await;
        Observation { workload, pods, failed_create, member: None }
    }

    async fn observe_pod(
        &self,
        client: &Client,
        identity: &Identity,
        pod: &Pod,
        is_asked: bool,
        now: Timestamp,
    ) -> PodObservation {
        let answer = match self.address(pod).filter(|_| is_asked) {
            Some(address) => ask::ask(address).await,
            None => PodAnswer::NotAsked,
        };
        PodObservation {
            name: pod.name_any(),
            revision: pod.labels().get(REVISION_LABEL).cloned(),
            created: pod.metadata.creation_timestamp.clone(),
            ready: has_condition(pod, "Ready"),
            terminating: pod.metadata.deletion_timestamp.is_some(),
            answer,
            trouble: if is_asked { trouble(client, identity, pod, now).await } else { None },
        }
    }

    /// Returns the address of a pod that is running and not being deleted.
    fn address(&self, pod: &Pod) -> Option<SocketAddr> {
        let status = pod.status.as_ref()?;
        let running = status.container_statuses.iter().flatten().any(|container| {
            container.name == CONTAINER && container.state.as_ref().is_some_and(|state| state.running.is_some())
        });
        let ip: IpAddr = status.pod_ip.as_ref()?.parse().ok()?;
        (running && pod.metadata.deletion_timestamp.is_none()).then_some(SocketAddr::new(ip, self.port))
    }
}

async fn trouble(client: &Client, identity: &Identity, pod: &Pod, now: Timestamp) -> Option<PodTrouble> {
    match trouble_of(pod, now)? {
        Finding::Trouble(trouble) => Some(trouble),
        Finding::MaybeMount => events::failed_mount(client, &identity.namespace, pod).await,
    }
}

/// Returns true if the StatefulSet with this UID controls `pod`. Labels prove nothing, since anybody can set them.
fn is_controlled_by(pod: &Pod, set: Option<&str>) -> bool {
    set.is_some_and(|set| pod.owner_references().iter().any(|owner| owner.controller == Some(true) && owner.uid == set))
}

/// Returns a key that sorts `corp-10` after `corp-9`.
fn ordinal(name: &str) -> (usize, String) {
    let ordinal = name.rsplit_once('-').and_then(|(_, digits)| digits.parse().ok());
    (ordinal.unwrap_or(usize::MAX), name.to_owned())
}

#[cfg(test)]
mod tests;
