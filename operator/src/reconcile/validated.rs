//! A BindProxy that has passed validation: the input of the build step.

use bindproxy_config::ConfigHash;

use super::outcome::Refusal;
use crate::crd::{BindProxySpec, IssuerRef, PullPolicy};
use crate::identity::Identity;
use crate::rights::{Denied, Right};
pub use crate::sidecar_pod::CONFIG_VOLUME;

/// The folder below which a pod has all its volumes.
pub const FILES_FOLDER: &str = "/etc/bindproxy";
/// The folder of the configuration file in a pod.
pub const CONFIG_FOLDER: &str = "/etc/bindproxy/config";
/// The name of the configuration file, and its key in the ConfigMap.
pub const CONFIG_FILE: &str = "bindproxy.yaml";
/// The port for health checks, metrics and the JSON API.
pub const ADMIN_PORT: i32 = 9390;
/// The port for the status page.
pub const STATUS_PORT: i32 = 8443;

#[derive(Clone, Debug)]
pub struct ValidatedBindProxy {
    pub identity: Identity,
    pub spec: BindProxySpec,
    pub image: PodImage,
    pub ports: Vec<ListenerPort>,
    /// The Secrets and ConfigMaps that a pod mounts, apart from the configuration.
    pub mounts: Vec<Mount>,
    pub configuration: Configuration,
    /// Whether the operator creates the Secret NAME-cluster.
    pub makes_cluster_secret: bool,
    pub certificate: Option<CertificateRequest>,
    /// The names in the server certificate, if the operator issues it. Its Secret is added to `mounts` once it exists.
    pub issued_names: Option<Vec<String>>,
    pub monitoring: MonitoringKinds,
    pub cluster_domain: String,
    /// The NetworkPolicy lets the operator in this namespace reach the pods.
    pub operator_namespace: String,
    pub runbook_base_url: String,
    /// Options that are ignored, with the reason, for the condition `Accepted`.
    pub warnings: Vec<String>,
    /// Parts of the spec that need a permission which the operator lacks. Their objects are left alone; everything else
    /// is applied.
    pub denied: Vec<Denied>,
    /// Objects that the API server has refused, while the others were applied. Empty until the objects have been
    /// applied.
    pub refused: Vec<Refusal>,
}

impl ValidatedBindProxy {
    pub fn is_fully_accepted(&self) -> bool {
        self.denied.is_empty() && self.refused.is_empty()
    }

    pub fn is_denied(&self, right: Right) -> bool {
        self.denied.iter().any(|denied| denied.right == right)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodImage {
    pub reference: String,
    /// `None`: Kubernetes decides by the tag.
    pub pull_policy: Option<PullPolicy>,
    pub pull_secrets: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerPort {
    /// The name of the listener, and of the ports of Service and container.
    pub name: String,
    /// The port of the Service.
    pub service: i32,
    /// The port of the container, at least 1024, because lower ports need privileges in some clusters.
    pub container: i32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// Unique in the pod, and a DNS label.
    pub volume: String,
    pub folder: String,
    pub source: MountSource,
    /// Keys to mount, each with its file name. If the list is empty, all keys are mounted under their own names.
    pub items: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MountSource {
    Secret(String),
    ConfigMap(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    pub text: String,
    /// The hash of the file, as pods report it.
    pub hash: ConfigHash,
    /// The hash of the options that need a restart. When it changes, pods are replaced.
    pub restart_hash: String,
    /// What `bindproxy check` would warn of, for the condition `Accepted`.
    pub warnings: Vec<String>,
}

/// The request for a certificate from cert-manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateRequest {
    pub issuer: IssuerRef,
    pub dns_names: Vec<String>,
}

/// The kinds of the Prometheus operator that the API server has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MonitoringKinds {
    pub pod_monitor: bool,
    pub service_monitor: bool,
    pub prometheus_rule: bool,
}
