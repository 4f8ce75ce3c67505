//! The reasons for which an account cannot be read.

use bindproxy_core::account::Unreadable;
use bindproxy_status::{Access, AccessReason, UnprotectedReason};
use thiserror::Error;

use super::refusal::Refusal;
use super::search_limit::SearchLimit;
use crate::directory_server::connection::ExchangeError;

/// Why the state of an account is not known. Binds go on without it.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error("the directory has no account of this name")]
    NotFound,
    /// The directory has rejected the service account's login. The password is sent again only if that cannot lock the
    /// service account.
    #[error("{0}")]
    CredentialsRefused(Refusal),
    /// The directory accepts the service account's login, but answers none of its searches.
    #[error(
        "the password of directory.bindDN must be changed; change it as that account, and save the new password in \
         directory.passwordFile"
    )]
    MustChange,
    #[error("{cause}; {advice}")]
    NoRights { cause: Unreadable, advice: String },
    #[error(
        "only OpenLDAP, 389 Directory Server, FreeIPA, OpenDJ and Active Directory expose the state of accounts; with \
         any other directory, remove directory and softLockout"
    )]
    UnknownDirectory,
    #[error("this is AD LDS, whose accounts cannot be read; remove directory and softLockout, and set lockoutPolicy")]
    Lightweight,
    #[error("the directory rejects anonymous clients; set directory.bindDN and directory.passwordFile")]
    AnonymousRefused,
    #[error("the directory answered with result {0}")]
    Failed(u32),
    /// A search for users or locked accounts hit a directory limit before it had found anything.
    #[error(transparent)]
    Limit(SearchLimit),
    #[error("reading the directory's kind and lockout policy failed a moment ago")]
    NotSurveyed,
    #[error("the read timed out while it waited for other reads")]
    Busy,
    #[error("the connection to the server that answered the bind was lost")]
    OtherServer,
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
    /// The service account's login for policy discovery was neither accepted nor rejected.
    #[error(transparent)]
    TakesNoBinds(Box<Self>),
}

impl ReadError {
    /// Returns true if the same read may succeed in a moment.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Failed(_) | Self::NotSurveyed | Self::Busy | Self::Exchange(_) | Self::TakesNoBinds(_) => true,
            Self::NotFound
            | Self::Limit(_)
            | Self::OtherServer
            | Self::CredentialsRefused(_)
            | Self::MustChange
            | Self::NoRights { .. }
            | Self::UnknownDirectory
            | Self::Lightweight
            | Self::AnonymousRefused => false,
        }
    }

    /// Returns why the account is unprotected, if it has an entry that cannot be read.
    pub fn gap(&self) -> Option<UnprotectedReason> {
        matches!(self, Self::NoRights { cause: Unreadable::Hidden(_), .. }).then_some(UnprotectedReason::Unreadable)
    }

    /// Returns the reason for API clients without a token. It contains no names, and is the same for every attempt.
    pub(super) fn access(&self) -> Access {
        let (reason, message) = match self {
            Self::TakesNoBinds(cause) => return cause.access(),
            Self::CredentialsRefused(_) | Self::MustChange => (AccessReason::CredentialsRefused, self.to_string()),
            Self::NoRights { cause, advice: _ } => (AccessReason::NoRights, cause.to_string()),
            Self::AnonymousRefused => (AccessReason::NoRights, self.to_string()),
            Self::NotFound | Self::UnknownDirectory | Self::Lightweight | Self::Failed(_) | Self::Limit(_) => {
                (AccessReason::Failed, self.to_string())
            }
            Self::NotSurveyed | Self::Busy | Self::OtherServer | Self::Exchange(_) => {
                (AccessReason::Failed, "the directory did not answer a search for accounts".to_owned())
            }
        };
        Access { reason, message: Some(message) }
    }
}
