//! Builds the objects of a validated BindProxy. Pure: no client, no clock.
//!
//! Objects are applied with server-side apply, so fields that are not set here keep the values of others: assigned node
//! ports, the annotation of `kubectl rollout restart`, injected sidecars.

mod certificate;
mod client_service;
pub mod cluster_secret;
mod config_map;
mod member;
mod monitoring;
mod network_policy;
mod objects;
mod peers_service;
mod pod_disruption_budget;
mod pod_template;
mod resources;
mod service_account;
mod sidecar;
mod stateful_set;
mod status_service;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod golden;

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{DynamicObject, ObjectMeta, TypeMeta};

use super::validated::ValidatedBindProxy;
use crate::rights::Right;

pub use cluster_secret::{ClusterMaterial, cluster_secret};
pub use member::member;
pub use objects::{Objects, SidecarObjects};
pub use pod_template::{OWN_PORT_NAMES, RESTART_HASH, pod_template};
pub use sidecar::{is_current, revision_of, sidecar, token_of, with_token};

pub use crate::sidecar_pod::CONTAINER;

/// The alerts for the proxies. The chart uses the same file for all BindProxies.
const ALERTS: &str = include_str!("../../../../charts/bindproxy-operator/files/proxy-alerts.yaml");

#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    #[error("cannot parse the alert rules")]
    Alerts(#[source] Box<serde_saphyr::Error>),
}

/// Builds all objects of a BindProxy that runs a StatefulSet.
pub fn build(proxy: &ValidatedBindProxy) -> Result<Objects, BuildError> {
    Ok(Objects {
        service_account: service_account::service_account(proxy),
        config_map: config_map::config_map(proxy),
        peers_service: peers_service::peers_service(proxy),
        any_peer_service: peers_service::any_peer_service(proxy),
        client_service: (!proxy.is_denied(Right::ExternalServices)).then(|| client_service::client_service(proxy)),
        status_service: status_service::status_service(proxy),
        certificate: certificate::certificate(proxy),
        stateful_set: stateful_set::stateful_set(proxy),
        pod_disruption_budget: pod_disruption_budget::pod_disruption_budget(proxy),
        network_policy: network_policy::network_policy(proxy).filter(|_| !proxy.is_denied(Right::NetworkPolicies)),
        pod_monitor: monitoring::pod_monitor(proxy),
        service_monitor: monitoring::service_monitor(proxy),
        prometheus_rule: monitoring::prometheus_rule(proxy, ALERTS)?,
    })
}

/// Builds all objects of a BindProxy that provides sidecars.
pub fn build_for_sidecars(proxy: &ValidatedBindProxy) -> Result<SidecarObjects, BuildError> {
    Ok(SidecarObjects {
        config_map: config_map::config_map(proxy),
        peers_service: peers_service::peers_service(proxy),
        any_peer_service: peers_service::any_peer_service(proxy),
        pod_monitor: monitoring::pod_monitor(proxy),
        service_monitor: monitoring::service_monitor(proxy),
        prometheus_rule: monitoring::prometheus_rule(proxy, ALERTS)?,
    })
}

/// Merges the user's labels or annotations with the operator's, which win, because objects are selected by them.
fn merged(users: &BTreeMap<String, String>, ours: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut all = users.clone();
    all.extend(ours);
    all
}

fn label_selector(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), match_expressions: None }
}

/// Builds an object of a kind that is not part of Kubernetes.
fn dynamic_object(api_version: &str, kind: &str, metadata: ObjectMeta, spec: serde_json::Value) -> DynamicObject {
    DynamicObject {
        types: Some(TypeMeta { api_version: api_version.to_owned(), kind: kind.to_owned() }),
        metadata,
        data: serde_json::json!({ "spec": spec }),
    }
}
