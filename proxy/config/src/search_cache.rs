//! `searchCache`: the searches whose answers are remembered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DAY, Seconds};

/// Remembers the answers to searches, for each identity separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SearchCache {
    /// Memory for the answers of the whole process, in bytes.
    #[schemars(range(min = 1 << 16, max = 1 << 30))]
    pub max_bytes: u32,
    /// The longest answer that is kept, in bytes.
    #[schemars(range(min = 1 << 8, max = 1 << 22))]
    pub max_answer_bytes: u32,
    /// Send answers of up to 16 KiB to the other members, in a cluster of up to five.
    pub share: bool,
    /// What to assume about clients with a SASL security layer, whose requests the proxy cannot read.
    pub sealed_clients: SealedClients,
    /// The searches whose answers are kept. The first rule that matches applies.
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

/// What to assume about clients with a SASL security layer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SealedClients {
    /// No search is answered from memory while such a client is active.
    #[default]
    MayWrite,
    /// A write of such a client is seen when the TTL ends.
    OnlyRead,
}

/// Searches whose answers are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SearchRule {
    /// The name in metrics.
    pub name: String,
    /// The base of the search is this entry, or below it.
    pub base: String,
    /// The filter of the search, with `*` for any value. Default: any filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<String>,
    /// All requested attributes are among these. Default: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attributes: Option<Vec<String>>,
    /// The client has logged in with one of these names, or is `Anonymous`. Default: any client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identities: Option<Vec<String>>,
    /// Seconds for which an answer is used.
    #[serde(default = "ttl")]
    #[schemars(range(min = 1, max = DAY))]
    pub ttl_seconds: Seconds,
    /// Seconds for which an answer without an entry is used; 0 = not at all. Default: 10, or ttlSeconds if that is less.
    #[serde(rename = "negativeTTLSeconds", default, skip_serializing_if = "Option::is_none")]
    pub negative_ttl_seconds: Option<Seconds>,
    /// Adding or modifying an entry outside these subtrees leaves the answers alone. Default: every write removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depends_on: Option<Vec<String>>,
}

impl SearchRule {
    /// Stands in `identities` for clients that have not logged in.
    pub const ANONYMOUS: &str = "Anonymous";
    /// The default of `ttlSeconds`.
    pub const TTL: Seconds = Seconds(60);

    pub fn effective_negative_ttl(&self) -> Seconds {
        self.negative_ttl_seconds.unwrap_or(Seconds(10).min(self.ttl_seconds))
    }
}

fn ttl() -> Seconds {
    SearchRule::TTL
}
