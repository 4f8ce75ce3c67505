//! The request to `/api/v1/flush`, and its answer.

use serde::{Deserialize, Serialize};

use super::block::BlockReport;
use super::cluster::Unsaved;
use super::explain::BlockedAccount;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlushRequest {
    /// The failed binds of one name, written as in a bind or as a short hash.
    Name(String),
    All,
}

/// The result of a flush.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FlushReport {
    /// The bind names that were flushed. Empty when flushing all names or a short hash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// Node names of the members that have flushed, the queried one first.
    pub acknowledged: Vec<String>,
    /// Node names of the members that did not answer.
    pub unreachable: Vec<String>,
    /// The number of entries that the queried process removed. If only other members know the short hash, the largest
    /// number that one of them removed.
    pub removed: u64,
    /// True if members that did not answer will flush when they are back. False only if the name was given as a short
    /// hash from the log, and no member that answered knows that hash.
    #[serde(default)]
    pub lasting: bool,
    /// A message for the user if neither an account nor a cached failure has exactly this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_match: Option<String>,
    /// The effect of the flush on blocked sources. Missing if the configuration never blocks a source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocks: Option<FlushedBlocks>,
    /// A message if the block of the flushed user remains, or may remain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub still_blocked: Option<String>,
    /// The members that have flushed, but have not saved the flush.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<Unsaved>,
}

impl FlushReport {
    pub fn is_complete(&self) -> bool {
        self.unreachable.is_empty() && self.still_blocked.is_none() && self.unsaved.is_empty()
    }
}

/// The effect of a flush on the sources that are blocked after too many guesses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FlushedBlocks {
    /// The blocks of sources that the flush has ended, as they were before the flush.
    pub ended: Vec<BlockReport>,
    /// The accounts that are still blocked, whichever name was flushed.
    pub remaining: Vec<BlockedAccount>,
    /// True if `remaining` may be incomplete.
    pub more_may_remain: bool,
}

impl BlockReport {
    /// Says that a flush has ended this block.
    pub fn ended_sentence(&self) -> String {
        format!("Ended the block on logins {}. An attacker can now guess again.", self.place())
    }
}
