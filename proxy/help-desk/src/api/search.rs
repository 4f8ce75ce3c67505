//! The answer to `/api/v1/explain-search`.

use serde::Serialize;

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SearchExplanation {
    /// What causes the answer to this search to be cached. `None` if the search always goes to the directory.
    pub cached_by: Option<CachedBy>,
    pub passed_over: Vec<PassedOver>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CachedBy {
    pub rule: String,
    pub ttl_seconds: u32,
    #[serde(rename = "negativeTTLSeconds")]
    pub negative_ttl_seconds: u32,
    /// The subtrees in which a write removes the cached answer. `None` if every write removes it.
    pub depends_on: Option<Vec<String>>,
}

#[derive(Serialize)]
pub struct PassedOver {
    pub rule: String,
    pub because: &'static str,
}
