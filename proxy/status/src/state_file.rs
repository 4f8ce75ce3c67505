//! The state file.

use serde::{Deserialize, Serialize};

/// The state of `cache.stateFile`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StateFileReport {
    pub path: String,
    /// The state files that could not be read at the start, and were therefore kept under another name.
    pub unread: Vec<UnreadFile>,
    /// The reason why the last write failed, if it did. The file then lacks the latest changes.
    pub write_error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnreadFile {
    pub kept_as: String,
    pub reason: UnreadReason,
    /// The reason as text, with the remedy.
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnreadReason {
    OtherKey,
    OtherVersion,
    Truncated,
    Damaged,
    FromTheFuture,
    NotAStateFile,
    /// Unknown reasons of later versions are read as this one.
    #[serde(other)]
    ReadFailed,
}
