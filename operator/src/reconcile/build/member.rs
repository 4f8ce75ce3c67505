//! The extra proxy pod that the operator adds to a cluster of sidecars. This member keeps the cache while no sidecar
//! runs.
//!
//! Without this member, each run of a CronJob and each `Recreate` rollout would forward every old password again. It
//! has the sidecars' configuration, whose listeners are on loopback, so it serves no clients.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetSpec};
use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec, Volume};
use kube::core::ObjectMeta;

use super::{label_selector, pod_template, sidecar};
use crate::crd::Pod;
use crate::identity::{INSTANCE, MEMBER_LABEL};
use crate::owned::Ours;
use crate::reconcile::pod_facts::has_condition;
use crate::reconcile::validated::ValidatedBindProxy;
use crate::sidecar_pod::files::copy_generated_names;

/// Builds the StatefulSet NAME-member.
pub fn member(proxy: &ValidatedBindProxy, config_map: &str, ours: &Ours) -> StatefulSet {
    let identity = &proxy.identity;
    let selector = BTreeMap::from([(MEMBER_LABEL.to_owned(), identity.name.clone())]);
    let Pod { mut labels, annotations, .. } = proxy.spec.pod.clone().unwrap_or_default();
    labels.extend(identity.labels());
    // The application often has the BindProxy's name, and its Service must not select this pod.
    labels.insert(INSTANCE.to_owned(), identity.member());
    labels.extend(identity.pod_selector());
    labels.extend(selector.clone());
    let container = sidecar::container(proxy);
    let mut startup_probe = container.startup_probe.clone();
    // The cache is worth keeping even if this pod cannot reach the directory.
    for request in startup_probe.iter_mut().flat_map(|probe| &mut probe.http_get) {
        request.path = Some("/startupz".to_owned());
    }
    let mut volume = sidecar::volume(proxy, config_map);
    use_generated_secrets(&mut volume, ours);
    let pod = PodSpec {
        containers: vec![Container { restart_policy: None, startup_probe, ..container }],
        volumes: Some(vec![volume]),
        service_account_name: None,
        affinity: None,
        topology_spread_constraints: None,
        ..pod_template(proxy).spec.unwrap_or_default()
    };
    StatefulSet {
        metadata: identity.metadata(identity.member()),
        spec: Some(StatefulSetSpec {
            replicas: Some(1),
            service_name: Some(identity.peers()),
            selector: label_selector(selector),
            // With ordered start, a pod that cannot start is not replaced after the spec is corrected.
            pod_management_policy: Some("Parallel".to_owned()),
            revision_history_limit: Some(1),
            template: PodTemplateSpec {
                metadata: Some(ObjectMeta {
                    labels: Some(labels),
                    annotations: (!annotations.is_empty()).then_some(annotations),
                    ..ObjectMeta::default()
                }),
                spec: Some(pod),
            },
            ..StatefulSetSpec::default()
        }),
        status: None,
    }
}

/// Kustomize renames a generated Secret in the workload, but not in the BindProxy. So the member's pod uses the Secret
/// names of the newest ready sidecar, and keeps its present names while no sidecar is ready.
fn use_generated_secrets(volume: &mut Volume, ours: &Ours) {
    let ready = ours.pods.iter().filter(|pod| has_condition(pod, "Ready"));
    let newest = ready.max_by_key(|pod| (&pod.metadata.creation_timestamp, &pod.metadata.name));
    let own = ours.member.as_ref().and_then(|set| set.spec.as_ref()?.template.spec.as_ref());
    if let Some(model) = newest.and_then(|pod| pod.spec.as_ref()).or(own) {
        copy_generated_names(volume, model);
    }
}
