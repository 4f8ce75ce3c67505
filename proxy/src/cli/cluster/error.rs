//! The reasons for which the commands of `cluster` fail.

use crate::cli::Outcome;
use crate::cli::error::InitError;

/// Each text names the problem and its fix.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClusterError {
    /// An option, the configuration, or the invitation cannot be used.
    #[error("{0}")]
    Input(String),
    /// The system has failed, such as a file that cannot be written.
    #[error("{0}")]
    Failed(String),
}

impl ClusterError {
    pub(super) fn outcome(&self) -> Outcome {
        match self {
            Self::Input(_) => Outcome::BadConfiguration,
            Self::Failed(_) => Outcome::Fault,
        }
    }

    /// Adds a line, such as one that says whether anything has changed.
    pub(super) fn and(self, line: &str) -> Self {
        match self {
            Self::Input(text) => Self::Input(format!("{text}\n{line}")),
            Self::Failed(text) => Self::Failed(format!("{text}\n{line}")),
        }
    }
}

impl From<InitError> for ClusterError {
    fn from(error: InitError) -> Self {
        match error {
            InitError::Input(text) => Self::Input(text),
            InitError::Failed(text) => Self::Failed(text),
        }
    }
}
