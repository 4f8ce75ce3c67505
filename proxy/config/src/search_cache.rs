//! `searchCache`: the searches whose answers are cached.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DAY, Seconds};

/// The search cache, which stores search results separately for each client identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct SearchCache {
    /// The maximum memory that each proxy uses for cached results, in bytes.
    #[schemars(range(min = 1 << 16, max = 1 << 30))]
    pub max_bytes: u32,
    /// The maximum size of a result that can be cached, in bytes.
    #[schemars(range(min = 1 << 8, max = 1 << 22))]
    pub max_answer_bytes: u32,
    /// Shares results of up to 16 KiB with the other cluster members, if there are no more than five members.
    pub share: bool,
    /// What the proxy assumes about clients that use a SASL security layer, whose requests it cannot read.
    pub sealed_clients: SealedClients,
    /// The rules that select which searches are cached. The first matching rule applies.
    pub rules: Vec<SearchRule>,
}

impl SearchCache {
    /// Members tell each other which rules a write affects in a 64-bit mask, with one bit for each rule.
    pub const MAX_RULES: usize = u64::BITS as usize;
}

impl Default for SearchCache {
    fn default() -> Self {
        Self {
            max_bytes: 64 << 20,
            max_answer_bytes: 64 << 10,
            share: true,
            sealed_clients: SealedClients::default(),
            rules: Vec::new(),
        }
    }
}

/// What the proxy assumes about clients that use a SASL security layer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SealedClients {
    /// These clients may write, so no search is served from the cache while one of them is active.
    #[default]
    MayWrite,
    /// These clients only read. If one does write, cached results reflect the change only after their TTL expires.
    OnlyRead,
}

/// A rule that selects searches to cache.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct SearchRule {
    /// The name that identifies the rule in metrics.
    pub name: String,
    /// Matches searches whose base is this DN or an entry below it, such as `ou=groups,dc=example,dc=org`.
    pub base: String,
    /// Matches searches with this filter, in which an asterisk stands for any value, such as `(memberUid=*)`. Default:
    /// any filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<String>,
    /// Matches searches that request only attributes from this list. Default: any attributes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attributes: Option<Vec<String>>,
    /// Matches clients that logged in with one of these names. Use `Anonymous` for clients that have not logged in.
    /// Default: any client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identities: Option<Vec<String>>,
    /// How long a result stays cached, in seconds.
    #[serde(default = "ttl")]
    #[schemars(range(min = 1, max = DAY))]
    pub ttl_seconds: Seconds,
    /// How long a result with no entries stays cached, in seconds. 0 disables caching of empty results. Default: 10 or
    /// `ttlSeconds`, whichever is less.
    #[serde(rename = "negativeTTLSeconds", default, skip_serializing_if = "Option::is_none")]
    pub negative_ttl_seconds: Option<Seconds>,
    /// The subtrees that the results depend on. Adding or modifying an entry outside these subtrees does not invalidate
    /// the cached results. Default: every write invalidates them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depends_on: Option<Vec<String>>,
}

impl SearchRule {
    /// Stands in `identities` for clients that have not logged in.
    pub const ANONYMOUS: &str = "Anonymous";

    pub fn effective_negative_ttl(&self) -> Seconds {
        self.negative_ttl_seconds.unwrap_or(Seconds(10).min(self.ttl_seconds))
    }
}

fn ttl() -> Seconds {
    Seconds(60)
}
