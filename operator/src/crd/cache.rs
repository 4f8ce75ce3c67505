//! `spec.cache` and `spec.cluster`.

use bindproxy_config as config;
use bindproxy_config::{CacheMode, Coordination, RequestPasswordPolicy, Verdicts};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{KeyRef, ObjectName};

/// The negative cache, which stores failed binds.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("self.firstTTLSeconds <= self.ttlSeconds")
        .message("cache.firstTTLSeconds must be at most cache.ttlSeconds: lower the one or raise the other"),
    validation = Rule::new("self.ttlSeconds <= self.maxTTLSeconds")
        .message("cache.ttlSeconds must be at most cache.maxTTLSeconds: lower the one or raise the other")
)]
#[serde(rename_all = "camelCase")]
pub struct Cache {
    /// `Enforce` rejects known-bad passwords. `Shadow` forwards every bind and only counts the binds that would have
    /// been rejected.
    #[serde(default)]
    pub mode: CacheMode,
    /// How long an incorrect password stays cached after its first failure, in seconds. Each additional failure doubles
    /// this time.
    #[serde(default = "ttl_seconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub ttl_seconds: i32,
    /// The maximum time that an incorrect password stays cached, in seconds.
    #[serde(default = "max_ttl_seconds", rename = "maxTTLSeconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub max_ttl_seconds: i32,
    /// How long an inconclusive failure stays cached, in seconds. A failure is inconclusive if the directory rejected
    /// the last known-good password, or if the password may be the one that was just set for the account.
    #[serde(default = "first_ttl_seconds", rename = "firstTTLSeconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub first_ttl_seconds: i32,
    /// The maximum number of cached failures per pod, and also of names with a known-good password. Set it to at least
    /// twice the number of names that log in. Only entries in use consume memory, about 100 bytes each.
    #[serde(default = "max_entries")]
    #[schemars(range(min = 1000, max = 100_000_000))]
    pub max_entries: i32,
    /// The key for hashing passwords. Default: a key that the operator generates in the Secret `NAME-cluster`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_secret_ref: Option<KeyRef>,
    /// The previous hashing key. Set it during a key rotation so that failures cached with that key remain valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_key_secret_ref: Option<KeyRef>,
    /// The delay added to responses from the cache, in milliseconds. The actual delay varies randomly by 25%.
    #[serde(default)]
    #[schemars(range(min = 0, max = 60_000))]
    pub answer_delay_milliseconds: i32,
    /// Treats different spellings of a DN as the same name. Disable this option if your naming attributes are
    /// case-sensitive.
    #[serde(default = "fold_names")]
    pub fold_names: bool,
    /// The rules that determine which bind failures indicate an incorrect password.
    #[serde(default)]
    pub verdicts: Verdicts,
    /// Whether the proxy adds the password policy control to binds: `Auto` (if the server supports it), `Always`, or
    /// `Never`.
    #[serde(default)]
    pub request_password_policy: RequestPasswordPolicy,
    /// Rejects binds that have a name but an empty password, instead of forwarding them.
    #[serde(default)]
    pub reject_unauthenticated: bool,
}

impl Default for Cache {
    fn default() -> Self {
        let proxy = config::Cache::default();
        Self {
            mode: CacheMode::default(),
            ttl_seconds: proxy.ttl_seconds.0.cast_signed(),
            max_ttl_seconds: proxy.max_ttl_seconds.0.cast_signed(),
            first_ttl_seconds: proxy.first_ttl_seconds.0.cast_signed(),
            // Lower than the default outside Kubernetes, because the pods' memory limit is derived from this value.
            max_entries: 100_000,
            key_secret_ref: None,
            previous_key_secret_ref: None,
            answer_delay_milliseconds: proxy.answer_delay_milliseconds.cast_signed(),
            fold_names: proxy.fold_names,
            verdicts: Verdicts::default(),
            request_password_policy: RequestPasswordPolicy::default(),
            reject_unauthenticated: proxy.reject_unauthenticated,
        }
    }
}

/// How the pods share their caches with each other.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// The port for connections between pods. You cannot change it after creating the BindProxy.
    #[serde(default = "port")]
    #[schemars(range(min = 1024, max = 65535))]
    #[x_kube(
        validation = Rule::new("self == oldSelf").message("cluster.port is immutable: delete the BindProxy and make a new one to change it"),
        validation = Rule::new("self != 9390").message("cluster.port must not be 9390, which is for health and metrics: choose another port")
    )]
    pub port: i32,
    /// A Secret with `ca.crt`, `tls.crt`, and `tls.key` for connections between pods. The certificate must contain the
    /// URI `bindproxy://NAMESPACE/NAME`. Default: the Secret `NAME-cluster`, which the operator creates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<ObjectName>,
    /// Whether a pod, before forwarding a bind, asks the coordinating pod for that name if the same bind is already in
    /// progress. `Lease` waits up to 100 ms for a response, `Strict` rejects the bind if there is no response, and
    /// `Local` does not ask.
    #[serde(default)]
    pub coordination: Coordination,
}

impl Default for Cluster {
    fn default() -> Self {
        Self { port: 7946, secret_ref: None, coordination: Coordination::default() }
    }
}

fn ttl_seconds() -> i32 {
    Cache::default().ttl_seconds
}

fn max_ttl_seconds() -> i32 {
    Cache::default().max_ttl_seconds
}

fn first_ttl_seconds() -> i32 {
    Cache::default().first_ttl_seconds
}

fn max_entries() -> i32 {
    Cache::default().max_entries
}

fn fold_names() -> bool {
    Cache::default().fold_names
}

fn port() -> i32 {
    Cluster::default().port
}
