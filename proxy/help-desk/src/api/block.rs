//! The sources (client addresses or applications) that are blocked for an account after too many guesses, as `explain`
//! reports them.

use serde::{Deserialize, Serialize};

/// Every password of the account is refused from some sources, or from all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlockReport {
    pub all_sources: bool,
    /// The blocked sources. Empty if all sources are blocked.
    pub sources: Vec<BlockedSource>,
    /// The end of the block, which is when the directory's lockout would have ended without the proxy. In RFC 3339,
    /// UTC.
    pub until: String,
    /// The time remaining until `until`.
    pub remaining_seconds: u64,
    /// The password guesses that were counted during the lockout that the proxy has prevented.
    pub guesses: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlockedSource {
    /// The address, or `local` for a unix socket.
    pub source: String,
    /// The source's name in `applications` or `sources` of the configuration, as in `Mail server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_name: Option<String>,
    /// True if `source_name` is one of `applications`. The application is then blocked at every address, and `source`
    /// is an address from which it has guessed, or `::` if that is not known.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_application: bool,
    /// How to find the client behind the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
