//! The reasons for which `init` fails, and for which `cluster` cannot write its files.

use crate::cli::Outcome;

/// Each text names the problem and its fix.
#[derive(Debug, thiserror::Error)]
pub(super) enum InitError {
    /// An option, or a local file that it names, cannot be used.
    #[error("{0}")]
    Input(String),
    /// A server or the file system has failed.
    #[error("{0}")]
    Failed(String),
}

impl InitError {
    pub(super) fn outcome(&self) -> Outcome {
        match self {
            Self::Input(_) => Outcome::BadConfiguration,
            Self::Failed(_) => Outcome::Fault,
        }
    }
}
