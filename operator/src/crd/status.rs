//! `status`, as the operator reports it.

use bindproxy_status::UpstreamReason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ServerTlsStatus, Sidecar};

/// The state observed by the operator, which updates it only when something changes.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BindProxyStatus {
    /// The generation of the spec that this status describes. It is -1 until the operator has seen the BindProxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The number of pods.
    #[serde(default)]
    pub replicas: i32,
    /// The number of ready pods.
    #[serde(default)]
    pub ready_replicas: i32,
    /// The number of pods that run the newest revision.
    #[serde(default)]
    pub updated_replicas: i32,
    /// The number of pods that run the previous revision, or the only revision if there is just one.
    #[serde(default)]
    pub current_replicas: i32,
    /// With `mode: Sidecar`, the number of pods that have the label `bindproxy.io/sidecar`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labeled_pods: Option<i32>,
    /// The label selector of the pods, for use by autoscalers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// The hash of the configuration that the pods should be running. The metric `bindproxy_config_info` reports the
    /// same kind of hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_hash: Option<String>,
    /// The number of directory servers that all pods can reach, out of the total, such as `2/3`. Pods that are kept
    /// unready are not considered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upstream_summary: Option<String>,
    /// The URLs that clients connect to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub endpoints: Vec<String>,
    /// The earliest expiration date of the pods' certificates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_not_after: Option<Time>,
    /// The certificates that the operator has issued for the listeners and the status page.
    #[serde(rename = "serverTLS", default, skip_serializing_if = "Option::is_none")]
    pub server_tls: Option<ServerTlsStatus>,
    /// Whether a pod has ever reached a directory server. `Ready` is false until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory_reached: Option<bool>,
    /// The state of the connections between the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peers: Option<PeerCount>,
    /// The state of the directory servers, as seen from the pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub upstreams: Vec<UpstreamStatus>,
    /// With `mode: Sidecar`, the sidecar that new pods receive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sidecar: Option<Sidecar>,
    /// The conditions `Ready`, `Accepted`, `Available`, `Progressing`, `ConfigApplied`, `UpstreamsHealthy`,
    /// `PeersConnected`, `RelaysHealthy`, `AccountStateReadable`, `LockoutSafe`, and `CertificatesValid`. Each has a
    /// status, a reason, and a message; see `kubectl explain deployment.status.conditions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// The state of the connections between the pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeerCount {
    /// The number of pods that should be connected to each other.
    pub expected: i32,
    /// The number of pods that the least-connected pod can see, including itself.
    pub alive: i32,
}

/// The state of a directory server, as seen from the pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpstreamStatus {
    /// The name of the directory server in the spec.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// The number of pods that can reach the directory server and have free connections to it.
    pub healthy_pods: i32,
    /// The number of pods that responded to the operator.
    pub total_pods: i32,
    /// `Healthy`, or the problem that affects the directory server.
    pub reason: UpstreamReason,
    /// The time at which the reason last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
}
