//! `status`, as the operator reports it.

use bindproxy_status::UpstreamReason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state that the operator observed. It is written only when something changes.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BindProxyStatus {
    /// The generation of the spec that this status describes; -1 until the operator has seen the BindProxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Number of pods.
    #[serde(default)]
    pub replicas: i32,
    /// Number of ready pods.
    #[serde(default)]
    pub ready_replicas: i32,
    /// Number of pods of the newest revision.
    #[serde(default)]
    pub updated_replicas: i32,
    /// Number of pods of the previous revision, or of the only one.
    #[serde(default)]
    pub current_replicas: i32,
    /// The label selector of the pods, for autoscalers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// The hash of the configuration that the pods should run, as in the metric bindproxy_config_info.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_hash: Option<String>,
    /// The number of directory servers that all pods reach, and their total: "2/3". A pod that is held back
    /// does not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upstream_summary: Option<String>,
    /// URLs that clients connect to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub endpoints: Vec<String>,
    /// The earliest expiry date among the pods' certificates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_not_after: Option<Time>,
    /// Connections between the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peers: Option<PeerCount>,
    /// The directory servers, as seen from the pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub upstreams: Vec<UpstreamStatus>,
    /// Ready, Accepted, Available, Progressing, ConfigApplied, UpstreamsHealthy, PeersConnected, RelaysHealthy,
    /// AccountStateReadable, LockoutSafe and CertificatesValid, each with status, reason and message as in
    /// `kubectl explain deployment.status.conditions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// Connections between the pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeerCount {
    /// Number of pods that should be connected to each other.
    pub expected: i32,
    /// Number of pods, including itself, that the worst-connected pod sees.
    pub alive: i32,
}

/// A directory server, as seen from the pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpstreamStatus {
    /// The name of the directory server in the spec.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// Number of pods that reach the directory server and have free connections to it.
    pub healthy_pods: i32,
    /// Number of pods that answered.
    pub total_pods: i32,
    /// Healthy, or the problem.
    pub reason: UpstreamReason,
    /// Time of the last change of the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
}
