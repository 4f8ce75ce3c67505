//! `spec.image`, `spec.pod` and `spec.podDisruptionBudget`.

use std::collections::BTreeMap;

use clap::ValueEnum;
use k8s_openapi::api::core::v1::{Affinity, PodDNSConfig, ResourceRequirements, Toleration, TopologySpreadConstraint};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ObjectName;
use crate::names::named;

/// The image of the pods. Missing fields come from the operator's default image.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!(has(self.tag) && has(self.digest))")
        .message("image.tag and image.digest are mutually exclusive: remove image.tag, because a digest identifies the image by itself")
)]
#[serde(rename_all = "camelCase")]
pub struct Image {
    /// Registry and name without a tag, as in registry.example/bindproxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("self.matches('^([A-Za-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._/-]+$')")
        .message("image.repository must be a registry and a name, as in registry.example:5000/bindproxy: write a tag into image.tag and a digest into image.digest"))]
    pub repository: Option<String>,
    /// The tag of the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128), regex(pattern = "^[A-Za-z0-9_][-A-Za-z0-9_.]*$"))]
    pub tag: Option<String>,
    /// The digest of the image, as in sha256:1234…; use it instead of a tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^sha256:[a-f0-9]{64}$"))]
    pub digest: Option<String>,
    /// The pull policy of the image: Always, IfNotPresent or Never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "PullPolicy")]
    pub pull_policy: Option<PullPolicy>,
    /// Secrets with credentials for the registry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub pull_secrets: Vec<ObjectName>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum PullPolicy {
    Always,
    IfNotPresent,
    Never,
}

named!(PullPolicy { Always, IfNotPresent, Never });

/// Scheduling, labels and resources of the pods.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pod {
    /// More labels for the pods. The operator's own labels win.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// More annotations for the pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// CPU and memory, as in `kubectl explain pod.spec.containers.resources`. Your value replaces the whole default.
    /// Default: requests of 50m and 64Mi, no CPU limit, and a memory limit that a healthy pod does not reach. The limit
    /// is the sum of 96 KiB for each of limits.maxConnectionsPerPod, 256 bytes for each of cache.maxEntries, 3 times
    /// limits.maxMessageBytes (at least 96 MiB; 64 times with image.tag or image.digest) and 128 MiB, rounded up to
    /// 1, 2, 4, 8… Gi: 2Gi if none of the three is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// User and groups of the pods. Default: those that the cluster assigns, as OpenShift does, or else the user of the
    /// image, 65532.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_context: Option<PodIds>,
    /// Labels that a node must have to run the pods, in addition to kubernetes.io/os: linux.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Taints that the pods tolerate, as in `kubectl explain pod.spec.tolerations`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub tolerations: Vec<Toleration>,
    /// Rules for the choice of nodes, as in `kubectl explain pod.spec.affinity`. Default: pods prefer different zones,
    /// unless topologySpreadConstraints is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    /// Rules for spreading the pods, as in `kubectl explain pod.spec.topologySpreadConstraints`. Default: over nodes,
    /// if possible. A node that lacks the label of one constraint is ignored by all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub topology_spread_constraints: Option<Vec<TopologySpreadConstraint>>,
    /// The priority class of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
    /// The runtime class of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub runtime_class_name: Option<String>,
    /// Set to false to run the pods in a user namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_users: Option<bool>,
    /// Name servers and search domains of the pods, as in `kubectl explain pod.spec.dnsConfig`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_config: Option<PodDNSConfig>,
}

/// User and groups of the pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodIds {
    /// The user ID of the proxy. Needed for an image of your own whose user is root or not a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_147_483_647))]
    pub run_as_user: Option<i64>,
    /// The group ID of the proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub run_as_group: Option<i64>,
    /// The group that owns the mounted Secrets, which only this group may then read. Default: every user in the proxy's
    /// container may read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub fs_group: Option<i64>,
}

/// Limits how many pods may be evicted at the same time.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!(has(self.minAvailable) && has(self.maxUnavailable))")
        .message("podDisruptionBudget.minAvailable and podDisruptionBudget.maxUnavailable are mutually exclusive: remove one of them")
)]
#[serde(rename_all = "camelCase")]
pub struct PodDisruptionBudget {
    /// Create a PodDisruptionBudget if there is more than one pod.
    #[serde(default = "yes")]
    pub enabled: bool,
    /// Pods that must stay available, as a number or a percentage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = "^[0-9]{1,3}%$"))]
    pub min_available: Option<IntOrString>,
    /// Pods that may be unavailable, as a number or a percentage. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = "^[0-9]{1,3}%$"))]
    pub max_unavailable: Option<IntOrString>,
}

impl Default for PodDisruptionBudget {
    fn default() -> Self {
        Self { enabled: true, min_available: None, max_unavailable: None }
    }
}

fn yes() -> bool {
    true
}
