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

/// The container image of the pods. Fields that you omit are taken from the operator's default image.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!(has(self.tag) && has(self.digest))")
        .message("image.tag and image.digest are mutually exclusive: remove image.tag, because a digest identifies the image by itself")
)]
#[serde(rename_all = "camelCase")]
pub struct Image {
    /// The registry and image name without a tag, such as `registry.example/bindproxy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("self.matches('^([A-Za-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._/-]+$')")
        .message("image.repository must be a registry and a name, as in registry.example:5000/bindproxy: put a tag in image.tag and a digest in image.digest"))]
    pub repository: Option<String>,
    /// The image tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128), regex(pattern = "^[A-Za-z0-9_][-A-Za-z0-9_.]*$"))]
    pub tag: Option<String>,
    /// The image digest, such as `sha256:1234…`. Use it instead of a tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^sha256:[a-f0-9]{64}$"))]
    pub digest: Option<String>,
    /// The image pull policy: `Always`, `IfNotPresent`, or `Never`.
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

/// Scheduling, labels, and resources of the pods.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pod {
    /// Additional labels for the pods. The operator's own labels take precedence.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Additional annotations for the pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// CPU and memory requests and limits; see `kubectl explain pod.spec.containers.resources`. Your value replaces the
    /// entire default. Default: requests of 50m CPU and 64Mi memory, no CPU limit, and a memory limit that a healthy
    /// pod does not reach, which is 2Gi with the default settings. The memory limit is the sum of 128 MiB, 96 KiB per
    /// connection in `limits.maxConnectionsPerPod`, 256 bytes per entry in `cache.maxEntries`, twice
    /// `searchCache.maxBytes`, and 3 times `limits.maxMessageBytes` (at least 96 MiB). The sum is
    /// rounded up to 1Gi, 2Gi, 4Gi, 8Gi, and so on. A sidecar requests 10m CPU and 32Mi memory, and its limit counts at most
    /// 1000 connections, which gives 512Mi with the default settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// The user and group IDs of the pods. Default: the IDs that the cluster assigns, as OpenShift does, or otherwise
    /// the image's user, 65532.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_context: Option<PodIds>,
    /// The labels that a node must have to run the pods, in addition to `kubernetes.io/os: linux`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// The taints that the pods tolerate; see `kubectl explain pod.spec.tolerations`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub tolerations: Vec<Toleration>,
    /// The affinity rules for scheduling the pods; see `kubectl explain pod.spec.affinity`. Default: the pods prefer
    /// different zones, unless `topologySpreadConstraints` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    /// The constraints for spreading the pods; see `kubectl explain pod.spec.topologySpreadConstraints`. A node that
    /// lacks the label of one constraint is ignored by all constraints. Default: the pods are spread across nodes where
    /// possible.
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
    /// Set to `false` to run the pods in a user namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_users: Option<bool>,
    /// The name servers and search domains of the pods; see `kubectl explain pod.spec.dnsConfig`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_config: Option<PodDNSConfig>,
}

/// The user and group IDs of the pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodIds {
    /// The user ID of the proxy. Required for a custom image whose user is root or is not numeric.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_147_483_647))]
    pub run_as_user: Option<i64>,
    /// The group ID of the proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub run_as_group: Option<i64>,
    /// The group that owns the mounted Secrets. If set, only this group can read them. Default: every user in the
    /// proxy's container can read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 2_147_483_647))]
    pub fs_group: Option<i64>,
}

/// A PodDisruptionBudget, which limits how many pods can be evicted at the same time.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!(has(self.minAvailable) && has(self.maxUnavailable))")
        .message("podDisruptionBudget.minAvailable and podDisruptionBudget.maxUnavailable are mutually exclusive: remove one of them")
)]
#[serde(rename_all = "camelCase")]
pub struct PodDisruptionBudget {
    /// Creates a PodDisruptionBudget if there is more than one pod.
    #[serde(default = "yes")]
    pub enabled: bool,
    /// The number or percentage of pods that must remain available.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = "^[0-9]{1,3}%$"))]
    pub min_available: Option<IntOrString>,
    /// The number or percentage of pods that can be unavailable. Default: 1.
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
