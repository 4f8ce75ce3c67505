//! The result of clearing cached failures. It is carried in the URL of the result page, so that every member can show
//! it, and reloading the page does not clear them again.

use bindproxy_help_desk::api::{BlockReport, FlushReport, Unresolved, Unsaved};
use serde::{Deserialize, Serialize};

use super::cookie::Signer;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Receipt {
    /// In seconds since 1970.
    pub at: u64,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Outcome {
    Cleared {
        unreachable: Vec<String>,
        /// See [`FlushReport::lasting`].
        lasting: bool,
        /// One sentence for each source whose soft lockout block was lifted.
        ended_blocks: Vec<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        unsaved: Vec<Unsaved>,
    },
    /// See [`FlushReport::still_blocked`].
    StillBlocked(String),
    /// The name is not that of exactly one user.
    NoMatch,
    /// The form was submitted before, and this member does not have the result of the first submission.
    Repeated,
}

impl Outcome {
    pub(super) fn of(flushed: Result<FlushReport, Unresolved>) -> Self {
        match flushed {
            Ok(FlushReport { still_blocked: Some(sentence), .. }) => Self::StillBlocked(sentence),
            Ok(FlushReport { no_match: None, unreachable, lasting, blocks, unsaved, .. }) => {
                let ended_blocks = blocks.iter().flat_map(|it| &it.ended).map(BlockReport::ended_sentence).collect();
                Self::Cleared { unreachable, lasting, ended_blocks, unsaved }
            }
            Ok(_) | Err(_) => Self::NoMatch,
        }
    }
}

impl Receipt {
    /// The signature covers `name`, or a link could claim that another user's failures were cleared.
    pub(super) fn sealed(&self, name: &str, signer: &Signer) -> String {
        signer.seal(&purpose(name), self)
    }

    pub(super) fn opened(text: &str, name: &str, signer: &Signer) -> Option<Self> {
        signer.open(&purpose(name), text)
    }
}

fn purpose(name: &str) -> String {
    format!("receipt for {}", name.trim())
}
