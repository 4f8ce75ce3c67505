//! `spec.cache` and `spec.cluster`.

use bindproxy_config as config;
use bindproxy_config::{CacheMode, Coordination, RequestPasswordPolicy, VerdictPreset, VerdictRule};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{KeyRef, ObjectName};

/// The cache of failed binds.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("self.firstTTLSeconds <= self.ttlSeconds")
        .message("cache.firstTTLSeconds must be at most cache.ttlSeconds: lower the one or raise the other"),
    validation = Rule::new("self.ttlSeconds <= self.maxTTLSeconds")
        .message("cache.ttlSeconds must be at most cache.maxTTLSeconds: lower the one or raise the other")
)]
#[serde(rename_all = "camelCase")]
pub struct Cache {
    /// Enforce, or Shadow: forward every bind, and only count what the cache would have refused.
    #[serde(default)]
    pub mode: CacheMode,
    /// Seconds for which a wrong password is remembered after its first failure. Each further failure doubles the time.
    #[serde(default = "ttl_seconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub ttl_seconds: i32,
    /// The longest time in seconds for which a wrong password is remembered.
    #[serde(default = "max_ttl_seconds", rename = "maxTTLSeconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub max_ttl_seconds: i32,
    /// Seconds for which a failure is remembered that may soon be out of date: the last good password was refused, or
    /// the password may be the account's new one.
    #[serde(default = "first_ttl_seconds", rename = "firstTTLSeconds")]
    #[schemars(range(min = 1, max = 31_622_400))]
    pub first_ttl_seconds: i32,
    /// The most wrong passwords that one pod remembers, and also the most names with a good password. Allow twice the
    /// number of names that log in. Only those in use take memory, about 100 bytes each.
    #[serde(default = "max_entries")]
    #[schemars(range(min = 1000, max = 100_000_000))]
    pub max_entries: i32,
    /// The key for hashing passwords. Default: a key that the operator creates in the Secret NAME-cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_secret_ref: Option<KeyRef>,
    /// The previous hashing key. Keep it during a key rotation, so that failures remembered under it stay valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_key_secret_ref: Option<KeyRef>,
    /// Milliseconds by which answers from the cache are delayed, randomly varied by a quarter.
    #[serde(default)]
    #[schemars(range(min = 0, max = 60_000))]
    pub answer_delay_milliseconds: i32,
    /// Treat different spellings of one DN as the same name. Turn it off if naming attributes are case-sensitive.
    #[serde(default = "fold_names")]
    pub fold_names: bool,
    /// Rules that decide which failures mean a wrong password.
    #[serde(default)]
    pub verdicts: Verdicts,
    /// Add the password policy control to binds: Auto (if the server supports it), Always or Never.
    #[serde(default)]
    pub request_password_policy: RequestPasswordPolicy,
    /// Reject binds that have a name but an empty password, instead of forwarding them.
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
            // Less than without Kubernetes: the memory limit of the pods follows from it.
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

/// Rules that decide which failures mean a wrong password.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdicts {
    /// The built-in rules for one kind of directory. auto works for all of them.
    #[serde(default)]
    pub preset: VerdictPreset,
    /// Your own rules, checked before the built-in ones. The first match wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub rules: Vec<VerdictRule>,
}

/// Sharing of the caches between pods.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// The port for connections between pods. It cannot be changed later.
    #[serde(default = "port")]
    #[schemars(range(min = 1024, max = 65535))]
    #[x_kube(
        validation = Rule::new("self == oldSelf").message("cluster.port is immutable: delete the BindProxy and make a new one to change it"),
        validation = Rule::new("self != 9390").message("cluster.port must not be 9390, which is for health and metrics: choose another port")
    )]
    pub port: i32,
    /// A Secret with ca.crt, tls.crt and tls.key for connections between pods. The certificate must have the URI
    /// bindproxy://NAMESPACE/NAME. Default: a Secret that the operator creates, NAME-cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<ObjectName>,
    /// Before a pod sends a bind to a directory server, it can ask the pod that owns the name whether the same bind is
    /// already in progress: Lease (wait up to 100 ms for an answer), Strict (reject the bind if there is no answer) or
    /// Local (do not ask).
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
