//! Sorts the labeled pods of an application by the sidecar that they have.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

use crate::crd::Sidecar;
use crate::identity::Identity;
use crate::reconcile::build::is_current;
use crate::reconcile::observation::{PodToUpdate, Sidecars};
use crate::reconcile::pod_facts::{has_condition, mounted_config_map};
use crate::sidecar_pod::REVISION_LABEL;
use crate::sidecar_pod::files::Files;
use crate::sidecar_pod::remedy::{how_to_leave_host_network, how_to_start_first, how_to_update};

/// An application may have hundreds of pods, so the operator queries at most this many of each kind: ready or not,
/// current or outdated.
const MAX_ASKED: usize = 10;

/// Returns the pods that have a sidecar of this BindProxy, each with whether to ask it.
pub(super) fn sort(
    identity: &Identity,
    published: Sidecar,
    mut pods: Vec<Arc<Pod>>,
    now: Timestamp,
) -> (Sidecars, Vec<(Arc<Pod>, bool)>) {
    pods.sort_by_cached_key(|pod| pod.name_any());
    let has_sidecar = |pod: &Arc<Pod>| {
        pod.labels().contains_key(REVISION_LABEL)
            && pod.spec.as_ref().and_then(mounted_config_map).is_some_and(|name| identity.is_config_map(name))
    };
    let (with, without): (Vec<_>, Vec<_>) = pods.into_iter().partition(has_sidecar);
    let is_outdated = |pod: &Pod| !pod.labels().get(REVISION_LABEL).is_some_and(|it| is_current(it, &published));
    let update = |pod: &Pod| how_to_update(pod, &identity.name, &published);
    let missing = to_update(&without, |pod| Some(update(pod)));
    let outdated = to_update(&with, |pod| is_outdated(pod).then(|| update(pod)));
    let starting_late = to_update(&with, how_to_start_first);
    let on_host_network = to_update(&with, how_to_leave_host_network);

    let wanted = Files::of_sidecar(&published);
    // The revision covers the volume sources, so a current pod mounts different ones only if a deployment tool has
    // renamed them.
    let has_other_files = |pod: &Pod| is_outdated(pod) && Files::of_pod(pod, &wanted) != wanted;
    let mut with_other_files = to_update(&with, |pod| has_other_files(pod).then(|| update(pod)));
    for pod in with.iter().filter(|pod| is_stopping(pod, now) && has_other_files(pod)) {
        with_other_files.push(PodToUpdate { name: pod.name_any(), remedy: "wait for the shutdown".to_owned() });
    }

    let mut asked = BTreeMap::new();
    let mut is_asked = |pod: &Pod| {
        let kind = (has_condition(pod, "Ready"), is_outdated(pod), pod.metadata.deletion_timestamp.is_some());
        let count = asked.entry(kind).or_insert(0);
        *count += 1;
        *count <= MAX_ASKED
    };
    let pods = with.into_iter().map(|pod| (Arc::clone(&pod), is_asked(&pod))).collect();
    (Sidecars { published, missing, outdated, with_other_files, starting_late, on_host_network }, pods)
}

/// Lists the pods that are not being deleted and for which `remedy` returns a fix.
fn to_update(pods: &[Arc<Pod>], remedy: impl Fn(&Pod) -> Option<String>) -> Vec<PodToUpdate> {
    let staying = pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none());
    staying.filter_map(|pod| Some(PodToUpdate { name: pod.name_any(), remedy: remedy(pod)? })).collect()
}

/// A deleted pod may serve logins until the end of its grace period, which is its deletion timestamp. On a lost node,
/// it stays much longer than that.
fn is_stopping(pod: &Pod, now: Timestamp) -> bool {
    pod.metadata.deletion_timestamp.as_ref().is_some_and(|end| now < end.0)
}

#[cfg(test)]
mod tests;
