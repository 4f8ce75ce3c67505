//! `spec.limits`, `spec.drain` and `spec.rollout`.

use bindproxy_config as config;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Limits for clients, per pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Limits {
    /// The most client connections to one pod.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_connections_per_pod: i32,
    /// The most client connections from one address; 0 = unlimited.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_connections_per_client: i32,
    /// The longest request in bytes. Before a client has logged in, at most 262144.
    /// Default: 16777216 (16 MiB).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 4096, max = 1_073_741_824))]
    pub max_message_bytes: Option<i32>,
    /// Seconds in which a request must arrive completely. Each further 64 KiB may take as long again.
    #[schemars(range(min = 1, max = 3600))]
    pub message_timeout_seconds: i32,
    /// The most unanswered requests of one client. The proxy reads no more until it has answered some.
    #[schemars(range(min = 1, max = 65536))]
    pub max_pipelined_requests: i32,
    /// Seconds after which a silent client is disconnected; 0 = never.
    /// Default: 900 while connections of clients or to the directory are short, otherwise never.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 31_622_400))]
    pub idle_timeout_seconds: Option<i32>,
    /// Seconds for the PROXY header and the TLS handshake together.
    #[schemars(range(min = 1, max = 3600))]
    pub handshake_timeout_seconds: i32,
    /// Seconds after which a connection is closed as soon as it is idle, so that clients spread to new pods; 0 = never.
    /// A client with a pool of connections, such as Keycloak, can then fail a login.
    #[schemars(range(min = 0, max = 31_622_400))]
    pub max_connection_age_seconds: i32,
}

impl Default for Limits {
    fn default() -> Self {
        let proxy = config::Limits::default();
        Self {
            max_connections_per_pod: proxy.max_connections.cast_signed(),
            max_connections_per_client: proxy.max_connections_per_client.cast_signed(),
            max_message_bytes: None,
            message_timeout_seconds: proxy.message_timeout_seconds.0.cast_signed(),
            max_pipelined_requests: proxy.max_pipelined_requests.cast_signed(),
            idle_timeout_seconds: None,
            handshake_timeout_seconds: proxy.handshake_timeout_seconds.0.cast_signed(),
            max_connection_age_seconds: proxy.max_connection_age_seconds.0.cast_signed(),
        }
    }
}

/// Shutdown of a pod: it leaves the Service, finishes its open requests and passes its cache on to the other pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Drain {
    /// Seconds for which a pod still accepts clients while Kubernetes takes it out of the Service.
    #[schemars(range(min = 0, max = 300))]
    pub pre_stop_seconds: i32,
    /// Seconds in which open requests must finish.
    #[schemars(range(min = 0, max = 3600))]
    pub timeout_seconds: i32,
    /// Seconds after which the pod is killed.
    #[schemars(range(min = 1, max = 3901))]
    pub termination_grace_period_seconds: i32,
}

impl Default for Drain {
    fn default() -> Self {
        let proxy = config::Drain::default();
        Self {
            pre_stop_seconds: 5,
            timeout_seconds: proxy.timeout_seconds.0.cast_signed(),
            termination_grace_period_seconds: 45,
        }
    }
}

/// Rollout of changes that need new pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// RollingUpdate (one pod after the other) or OnDelete (only when you delete them).
    #[serde(rename = "type")]
    pub strategy: RolloutType,
    /// Seconds for which a new pod must be ready before the next one is replaced.
    #[schemars(range(min = 0, max = 600))]
    pub min_ready_seconds: i32,
    /// A pod that has never reached a directory server is not ready if another pod reaches one, so a rollout with a
    /// wrong CA stops at its first pod. And running pods take a change of their servers only when one of them answers.
    /// Turning this on or off replaces the pods.
    pub require_directory: bool,
}

impl Default for Rollout {
    fn default() -> Self {
        Self { strategy: RolloutType::RollingUpdate, min_ready_seconds: 5, require_directory: true }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RolloutType {
    #[default]
    RollingUpdate,
    OnDelete,
}
