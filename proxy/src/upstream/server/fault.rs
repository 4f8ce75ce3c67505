//! What went wrong at an upstream.

use bindproxy_status::UpstreamReason;

/// A failed check or connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub reason: UpstreamReason,
    /// The full text, for the log and the API with a token. It may quote the directory.
    pub detail: String,
    /// The text for readers without a token. It never quotes the directory, whose messages may contain user names.
    pub open_text: String,
}
