//! Whether the state of accounts can be read.

use serde::{Deserialize, Serialize};

/// The placeholder for the name of the service account in messages that can be read without a token.
pub const READER: &str = "READER";

/// Whether the proxy can read the state of accounts at one upstream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Access {
    pub reason: AccessReason,
    /// The problem and its remedy. `null` if there is none.
    pub message: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AccessReason {
    /// The state of accounts can be read.
    Readable,
    /// The state of accounts can be read, but the directory does not record when a password was changed, so any change
    /// of an entry counts as a password change.
    NotTracked,
    /// The service account may not read the state of other accounts.
    NoRights,
    /// The directory rejects the name or the password of the service account.
    CredentialsRefused,
    /// The directory cannot be asked, or does not tell the state of accounts. Unknown reasons of later versions are read
    /// as this one.
    #[serde(other)]
    Failed,
}

impl Access {
    pub fn is_readable(&self) -> bool {
        match self.reason {
            AccessReason::Readable | AccessReason::NotTracked => true,
            AccessReason::NoRights | AccessReason::CredentialsRefused | AccessReason::Failed => false,
        }
    }
}
