//! Reduces an application's pod to its sidecar.
//!
//! A pod that is reduced to its sidecar looks like a pod of the StatefulSet, so that both are observed by the same
//! code. It also keeps the application's settings, which may contain passwords, out of the operator's memory.

pub mod files;
pub mod remedy;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMapVolumeSource, Container, Pod, PodSpec, PodStatus, Volume};
use kube::core::ObjectMeta;

use crate::identity::SIDECAR_LABEL;

/// The name of the sidecar's container, as in the StatefulSet.
pub const CONTAINER: &str = "bindproxy";
/// The name of the configuration's volume in the StatefulSet.
pub const CONFIG_VOLUME: &str = "config";
/// The name of the sidecar's only volume.
pub const FILES_VOLUME: &str = "bindproxy-files";
/// The variable with hashes of the sidecar's definition. Injection adds only the container, so it cannot be a label.
pub const REVISION_VARIABLE: &str = "SIDECAR_REVISION";
/// The label by which the StatefulSet controller marks a pod's revision.
pub const REVISION_LABEL: &str = "controller-revision-hash";
/// The annotation that `kubectl bindproxy inject` adds, with the options that it was given.
const INJECT_ANNOTATION: &str = "bindproxy.io/inject-options";
const TEMPLATE_HASH_LABEL: &str = "pod-template-hash";
/// The name of the condition that, after a pod is reduced to its sidecar, still tells whether the application's
/// containers are ready.
const ALL_READY: &str = "ContainersReady";

/// Removes everything but the operator's sidecar from a pod. A pod without that sidecar is left with no container. The
/// remaining init containers are those that the pod's author has put before the sidecar.
pub fn reduce(pod: &mut Pod) {
    let Pod { metadata, spec, status } = std::mem::take(pod);
    let spec = spec.unwrap_or_default();
    let sidecar = spec.init_containers.iter().flatten().find(|container| container.name == CONTAINER);
    let variables = sidecar.into_iter().flat_map(|container| container.env.iter().flatten());
    let revision = variables.filter(|it| it.name == REVISION_VARIABLE).find_map(|it| it.value.clone());
    let image = sidecar.and_then(|container| container.image.clone());
    let container = revision.is_some().then(|| Container { name: CONTAINER.to_owned(), image, ..Container::default() });
    let volumes: Vec<Volume> = config_volume(&spec).into_iter().chain(files_volume(&spec)).collect();
    pod.spec = Some(PodSpec {
        containers: container.into_iter().collect(),
        init_containers: before_sidecar(&spec, &metadata),
        volumes: Some(volumes),
        host_network: spec.host_network,
        service_account_name: spec.service_account_name,
        node_name: spec.node_name,
        ..PodSpec::default()
    });
    pod.status = status.map(reduced_status);
    pod.metadata = reduced_metadata(metadata, revision);
}

fn config_volume(pod: &PodSpec) -> Option<Volume> {
    let files = pod.volumes.iter().flatten().find(|volume| volume.name == FILES_VOLUME)?;
    let name = files.projected.as_ref()?.sources.as_ref()?.first()?.config_map.as_ref()?.name.clone();
    let config_map = Some(ConfigMapVolumeSource { name, ..ConfigMapVolumeSource::default() });
    Some(Volume { name: CONFIG_VOLUME.to_owned(), config_map, ..Volume::default() })
}

/// Returns the sidecar's volume if it has more than the configuration.
fn files_volume(pod: &PodSpec) -> Option<Volume> {
    let files = pod.volumes.iter().flatten().find(|volume| volume.name == FILES_VOLUME)?;
    (files.projected.as_ref()?.sources.as_ref()?.len() > 1).then(|| files.clone())
}

fn before_sidecar(pod: &PodSpec, metadata: &ObjectMeta) -> Option<Vec<Container>> {
    let before = pod.init_containers.iter().flatten().take_while(|container| container.name != CONTAINER);
    let declared = before.filter(|container| !is_injected(&container.name, metadata));
    let names: Vec<_> = declared.map(|it| Container { name: it.name.clone(), ..Container::default() }).collect();
    (!names.is_empty()).then_some(names)
}

/// Returns true if a webhook, such as that of a service mesh, has added this init container. The user cannot move it.
/// The API server records the managed fields before admission, so they list only the containers of the template.
fn is_injected(init_container: &str, metadata: &ObjectMeta) -> bool {
    let pointer = format!("/f:spec/f:initContainers/k:{{\"name\":\"{init_container}\"}}");
    metadata.managed_fields.as_ref().is_some_and(|managers| {
        managers.iter().filter_map(|manager| manager.fields_v1.as_ref()).all(|it| it.0.pointer(&pointer).is_none())
    })
}

/// The pod counts as ready if its sidecar is, whatever the state of the application.
fn reduced_status(status: PodStatus) -> PodStatus {
    let sidecar = status.init_container_statuses.into_iter().flatten().find(|container| container.name == CONTAINER);
    let is_ready = sidecar.as_ref().is_some_and(|container| container.ready);
    let mut conditions = status.conditions.unwrap_or_default();
    conditions.retain(|condition| ["PodScheduled", "Ready", ALL_READY].contains(&condition.type_.as_str()));
    for ready in conditions.iter_mut().filter(|condition| condition.type_ == "Ready") {
        (if is_ready { "True" } else { "False" }).clone_into(&mut ready.status);
    }
    PodStatus {
        conditions: Some(conditions),
        container_statuses: sidecar.map(|container| vec![container]),
        phase: status.phase,
        pod_ip: status.pod_ip,
        start_time: status.start_time,
        ..PodStatus::default()
    }
}

fn reduced_metadata(metadata: ObjectMeta, revision: Option<String>) -> ObjectMeta {
    let only = |all: &Option<BTreeMap<String, String>>, keys: &[&str]| -> BTreeMap<String, String> {
        let kept = all.iter().flatten().filter(|(key, _)| keys.contains(&key.as_str()));
        kept.map(|(key, value)| (key.clone(), value.clone())).collect()
    };
    let mut labels = only(&metadata.labels, &[SIDECAR_LABEL, TEMPLATE_HASH_LABEL]);
    labels.extend(revision.map(|revision| (REVISION_LABEL.to_owned(), revision)));
    let annotations = Some(only(&metadata.annotations, &[INJECT_ANNOTATION]));
    ObjectMeta { labels: Some(labels), annotations, managed_fields: None, ..metadata }
}

pub fn has_finished(pod: &Pod) -> bool {
    matches!(pod.status.as_ref().and_then(|status| status.phase.as_deref()), Some("Succeeded" | "Failed"))
}
