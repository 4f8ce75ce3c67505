//! `spec.searchCache`.

use bindproxy_config as config;
use bindproxy_config::SealedClients;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// Remembers the answers to searches, for each identity separately.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(validation = Rule::new("self.maxAnswerBytes <= self.maxBytes")
    .message("searchCache.maxAnswerBytes is over maxBytes: write less, or raise maxBytes"))]
#[serde(rename_all = "camelCase")]
pub struct SearchCache {
    /// Memory for the answers in each pod, in bytes.
    #[serde(default = "max_bytes")]
    #[schemars(range(min = 65_536, max = 1_073_741_824))]
    pub max_bytes: i32,
    /// The longest answer that is kept, in bytes.
    #[serde(default = "max_answer_bytes")]
    #[schemars(range(min = 256, max = 4_194_304))]
    pub max_answer_bytes: i32,
    /// Send answers of up to 16 KiB to the other pods, if there are at most five pods.
    #[serde(default = "share")]
    pub share: bool,
    /// What to assume about clients with a SASL security layer, whose requests the pods cannot read. MayWrite: no search is
    /// answered from memory while such a client is active. OnlyRead: their writes are seen when the TTL ends.
    #[serde(default)]
    pub sealed_clients: SealedClients,
    /// The searches whose answers are kept. The first rule that matches applies.
    #[schemars(length(min = 1, max = 64))]
    pub rules: Vec<SearchRule>,
}

/// Searches whose answers are kept.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(validation = Rule::new("!has(self.negativeTTLSeconds) || self.negativeTTLSeconds <= self.ttlSeconds")
    .message("searchCache.rules[].negativeTTLSeconds is longer than ttlSeconds: write less, or raise ttlSeconds"))]
#[serde(rename_all = "camelCase")]
pub struct SearchRule {
    /// The name of the rule in metrics.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// The base of the search is this entry or below, as in ou=groups,dc=example,dc=org.
    #[schemars(length(min = 1, max = 1024))]
    pub base: String,
    /// The filter of the search, with an asterisk for any value, as in (memberUid=*). Default: any filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub filter: Option<String>,
    /// All requested attributes are among these. Default: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128), inner(length(min = 1, max = 128)))]
    pub attributes: Option<Vec<String>>,
    /// The client has logged in with one of these names, or is Anonymous. Default: any client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 1024)))]
    pub identities: Option<Vec<String>>,
    /// Seconds for which an answer is used.
    #[serde(default = "ttl_seconds")]
    #[schemars(range(min = 1, max = 86_400))]
    pub ttl_seconds: i32,
    /// Seconds for which an answer without an entry is used; 0 = not at all. Default: 10, or ttlSeconds if that is less.
    #[serde(rename = "negativeTTLSeconds", default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 86_400))]
    pub negative_ttl_seconds: Option<i32>,
    /// Adding or modifying an entry outside these subtrees leaves the answers alone. Default: every write removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 1024)))]
    pub depends_on: Option<Vec<String>>,
}

fn max_bytes() -> i32 {
    config::SearchCache::default().max_bytes.cast_signed()
}

fn max_answer_bytes() -> i32 {
    config::SearchCache::default().max_answer_bytes.cast_signed()
}

fn share() -> bool {
    config::SearchCache::default().share
}

fn ttl_seconds() -> i32 {
    config::SearchRule::TTL.0.cast_signed()
}
