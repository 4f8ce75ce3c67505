//! Tells administrators if the state of accounts can be read, and what to do if not.

use serde::{Deserialize, Serialize};

use crate::account::{Directory, Unreadable, grant};

/// Stands for the name of the reading account in texts that need no token.
pub const READER: &str = "READER";

/// The access to the state of accounts at one upstream.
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
    /// The same, but the directory does not record when a password was changed, so any change of an entry counts as one.
    NotTracked,
    /// The reading account may not see the state of the others.
    NoRights,
    /// The directory refuses the name or the password of the reading account.
    CredentialsRefused,
    /// The directory cannot be asked, or does not tell the state of accounts. Unknown reasons of later versions are read
    /// as this one.
    #[serde(other)]
    Failed,
}

impl Access {
    /// Returns the access that a survey has found out. `reader` is the name in the access rule to copy; empty means
    /// anonymous.
    #[must_use]
    pub fn to(directory: &Directory, reader: &str) -> Self {
        match directory.readable {
            Ok(()) if directory.tracks_passwords => Self { reason: AccessReason::Readable, message: None },
            Ok(()) => Self {
                reason: AccessReason::NotTracked,
                message: Some(
                    "no entry shows when its password was changed, so any change counts as one; set \
                     passwordTrackUpdateTime to on in cn=config"
                        .to_owned(),
                ),
            },
            Err(cause @ Unreadable::NoBase) => Self {
                reason: AccessReason::Failed,
                message: Some(format!("{cause}; write each whole DN in quotes, as in ['dc=corp,dc=example']")),
            },
            Err(cause) => Self {
                reason: AccessReason::NoRights,
                message: Some(format!("{cause}; {}", grant::advice(directory.kind, reader))),
            },
        }
    }

    #[must_use]
    pub fn is_readable(&self) -> bool {
        match self.reason {
            AccessReason::Readable | AccessReason::NotTracked => true,
            AccessReason::NoRights | AccessReason::CredentialsRefused | AccessReason::Failed => false,
        }
    }
}
