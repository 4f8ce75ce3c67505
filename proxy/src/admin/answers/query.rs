//! The queries that members send each other for the admin API, as JSON.
//!
//! The field `kind` names the query. A member with an earlier version answers an unknown kind with an error, and counts
//! as missing. Unknown fields are ignored, so later versions can add some.

use std::time::Duration;

use bindproxy_core::cluster::wire::MAX_QUERY_BYTES;
use bindproxy_core::stats::days::Day;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bypass::BypassOrder;
use crate::cluster::overview::KnownMembers;
use crate::saves::Changed;
use crate::spent_tokens::Token;

/// The longest query that this member accepts.
pub(super) const MAX_ACCEPTED_QUERY_BYTES: usize = 16 * 1024;
/// The longest reply that this member accepts. Leaves room for additions by later versions.
pub(super) const MAX_ACCEPTED_REPLY_BYTES: usize = 1024 * 1024;
/// The longest list that this version sends.
pub(super) const LIST_BYTES: usize = MAX_QUERY_BYTES - REPLY_OVERHEAD_BYTES;
/// The room for everything in a reply except its list.
const REPLY_OVERHEAD_BYTES: usize = 4 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(super) enum Query {
    /// Explain the name with these keyed hashes.
    Explain { keys: Vec<Hex> },
    /// Explain the name with this short hash.
    ExplainShort { short: String },
    /// List the devices that keep sending wrong passwords.
    Offenders {
        limit: usize,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        wanted: Option<Wanted>,
        /// Leaves out the devices that were silent for longer.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        within_seconds: Option<u64>,
    },
    /// Return the counts from this day on.
    Report { first: Day },
    /// Return a part of the soft lockout preview from this day on. Releases up to 0.10.0 do not know this query.
    Preview { first: Day, part: usize },
    /// List the sprayed passwords and the successful logins with them.
    Sprays,
    /// Report how many seconds ago a sprayed password was rejected for a name with one of these short hashes.
    SprayRefusal { names: Vec<u32> },
    /// Flush the failed binds of the name with this short hash, at every member.
    FlushShort { short: String },
    /// Report which listeners are in shadow mode.
    Mode,
    /// Report whether the member can reach a directory server.
    Reach,
    /// List the names of the accounts that are blocked under this guess limit.
    #[serde(rename = "stopped")]
    Blocked { extra_guesses: u32 },
    /// Tell how many milliseconds ago a health check last succeeded.
    LastCheck,
    /// Apply this `bindproxy bypass` command and these membership changes, and reply with the receiving member's
    /// description of itself (its profile).
    Profile { bypass: BypassOrder, members: KnownMembers },
    /// Reject the status page session or form with this token from now on.
    Spend { token: Token },
    /// Save what a command has changed, and reply when that is done. Releases up to 0.10.0 do not know this query.
    Save { changed: Changed },
    /// A query of a later version.
    #[serde(other)]
    Unknown,
}

/// The devices that a query is about: those that match any of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Wanted {
    /// The short hashes of bind names, as they appear in the log.
    pub(super) names: Vec<u32>,
    /// The IDs of accounts, whatever name was sent for them.
    pub(super) accounts: Vec<Hex>,
    /// A part of a name, normalized and in lower case.
    pub(super) containing: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum QueryError {
    #[error("unknown query")]
    Unknown,
    #[error("malformed query")]
    Malformed,
}

/// The reply to a query that cannot be answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ErrorReply {
    pub(super) error: String,
}

/// The answer to a flush by short hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FlushShortReply {
    /// True if this member knows a name with this short hash.
    pub(super) known: bool,
    /// The number of removed entries.
    pub(super) removed: u64,
}

/// Sixteen bytes of a keyed hash, written as hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct Hex(pub(super) [u8; 16]);

impl From<Hex> for String {
    fn from(Hex(bytes): Hex) -> Self {
        format!("{:032x}", u128::from_be_bytes(bytes))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not 32 hexadecimal digits")]
pub(super) struct NoHex;

impl TryFrom<String> for Hex {
    type Error = NoHex;

    fn try_from(text: String) -> Result<Self, NoHex> {
        if text.len() != 32 || !text.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(NoHex);
        }
        u128::from_str_radix(&text, 16).map(|number| Self(number.to_be_bytes())).map_err(|_| NoHex)
    }
}

impl Query {
    pub(super) fn parse(body: &[u8]) -> Result<Self, QueryError> {
        if body.len() > MAX_ACCEPTED_QUERY_BYTES {
            return Err(QueryError::Malformed);
        }
        match serde_json::from_slice(body) {
            Ok(Self::Unknown) => Err(QueryError::Unknown),
            Ok(query) => Ok(query),
            Err(_) => Err(QueryError::Malformed),
        }
    }
}

/// Encodes a query or a reply.
pub(super) fn encoded(value: &impl Serialize) -> Vec<u8> {
    // Cannot fail: these types have no maps with keys that are not strings.
    serde_json::to_vec(value).unwrap_or_default()
}

/// Decodes a member's reply. Returns `None` if it is too long or does not match the query.
pub(super) fn decoded<T: DeserializeOwned>(body: &[u8]) -> Option<T> {
    if body.len() > MAX_ACCEPTED_REPLY_BYTES {
        return None;
    }
    serde_json::from_slice(body).ok()
}

/// Returns how many of `items` fit into a list of [`LIST_BYTES`].
pub(super) fn fitting<T: Serialize>(items: &[T]) -> usize {
    fitting_beside(items, 0)
}

/// Returns how many of `items` fit if another list already takes `taken` bytes.
pub(super) fn fitting_beside<T: Serialize>(items: &[T], taken: usize) -> usize {
    let mut total = taken;
    let fits = |item: &&T| {
        total += encoded(item).len() + 1;
        total <= LIST_BYTES
    };
    items.iter().take_while(fits).count()
}

pub(super) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_json_encoding_of_queries_between_members_stays_the_same() {
        let known = [
            (
                Query::Explain { keys: vec![Hex([0xAB; 16])] },
                r#"{"kind":"explain","keys":["abababababababababababababababab"]}"#,
            ),
            (Query::ExplainShort { short: "~1a2b3c4d".to_owned() }, r#"{"kind":"explainShort","short":"~1a2b3c4d"}"#),
            (Query::Save { changed: Changed::Cache }, r#"{"kind":"save","changed":"cache"}"#),
            (Query::Mode, r#"{"kind":"mode"}"#),
            (Query::Reach, r#"{"kind":"reach"}"#),
            (Query::Report { first: Day(20_809) }, r#"{"kind":"report","first":20809}"#),
            (
                Query::Offenders { limit: 1000, wanted: None, within_seconds: None },
                r#"{"kind":"offenders","limit":1000}"#,
            ),
            (Query::FlushShort { short: "~1a2b3c4d".to_owned() }, r#"{"kind":"flushShort","short":"~1a2b3c4d"}"#),
        ];
        for (query, text) in known {
            assert_eq!(String::from_utf8(encoded(&query)).unwrap(), text);
            assert_eq!(Query::parse(text.as_bytes()), Ok(query));
        }
    }

    #[test]
    fn unknown_fields_are_ignored_and_an_unknown_kind_is_reported() {
        let more = br#"{"kind":"offenders","limit":5,"since":{"hours":[1,2]}}"#;
        assert_eq!(Query::parse(more), Ok(Query::Offenders { limit: 5, wanted: None, within_seconds: None }));
        let other = br#"{"kind":"audit","limit":"all"}"#;
        assert_eq!(Query::parse(other), Err(QueryError::Unknown));
    }

    #[test]
    fn malformed_queries_are_refused() {
        let long = format!(r#"{{"kind":"offenders","limit":5,"x":"{}"}}"#, "x".repeat(MAX_ACCEPTED_QUERY_BYTES));
        let deep = format!(r#"{{"kind":"offenders","limit":5,"x":{}"#, "[".repeat(MAX_ACCEPTED_QUERY_BYTES / 2));
        let wrong = [
            "",
            "{}",
            "[]",
            "null",
            r#"{"limit":5}"#,
            r#"{"kind":5}"#,
            r#"{"kind":"offenders"}"#,
            r#"{"kind":"offenders","limit":-1}"#,
            r#"{"kind":"explain","keys":["ab"]}"#,
            r#"{"kind":"explain","keys":["+babababababababababababababababa"]}"#,
            &long,
            &deep,
        ];
        for text in wrong {
            assert_eq!(Query::parse(text.as_bytes()), Err(QueryError::Malformed), "{:.60}", text);
        }
    }

    proptest! {
        #[test]
        fn decoding_arbitrary_input_never_panics(body in proptest::collection::vec(any::<u8>(), 0..300), cut in 0_usize..80) {
            let _ = Query::parse(&body);
            let _ = decoded::<FlushShortReply>(&body);
            let mut text = encoded(&Query::Explain { keys: vec![Hex([1; 16])] });
            text.truncate(cut.min(text.len() - 1));
            prop_assert_eq!(Query::parse(&text), Err(QueryError::Malformed));
        }
    }
}
