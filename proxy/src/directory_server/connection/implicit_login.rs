//! Ends the implicit login that some directories give the proxy because of its client certificate or unix socket.
//!
//! 389 DS and Active Directory log the proxy in by its client certificate. On a unix socket, the peer credentials have
//! the same effect. Clients that never bind would then act as the proxy's own account.

use std::time::Duration;

use rand::RngExt;
use thiserror::Error;

use super::{ExchangeError, OWN_MESSAGE_ID, UpstreamConnection};
use crate::codec::bind::Bind;
use crate::codec::{build, code, extended, oid, result};

/// The remedy for [`OwnIdentityError::Stays`] and [`OwnIdentityError::AnyPassword`].
const REMEDY: &str = "remove tls.certificateFile from this upstream, or disable this automatic login in the directory \
                      (389 DS: set nsslapd-force-sasl-external to off)";

/// The reason why clients may not use a directory server that logs the proxy in implicitly.
#[derive(Debug, Error)]
pub enum OwnIdentityError {
    /// An anonymous bind does not end the proxy's implicit login.
    #[error("the directory treats every client as {name:?}, the account of the proxy's own certificate: {REMEDY}")]
    Stays {
        /// The account name that the directory reports for the proxy.
        name: String,
    },
    /// The directory accepts any password, because it authenticates the connection instead.
    #[error("the directory accepts any password on a connection with the proxy's own certificate: {REMEDY}")]
    AnyPassword,
    /// The requests that test for an implicit login failed.
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
}

impl OwnIdentityError {
    /// Returns the message without the account name.
    pub fn public_text(&self) -> String {
        match self {
            Self::Stays { name: _ } => {
                format!("the directory treats every client as the account of the proxy's own certificate: {REMEDY}")
            }
            Self::AnyPassword | Self::Exchange(_) => self.to_string(),
        }
    }
}

/// The message that explains why anonymous clients are rejected at a server that does not answer "Who am I?".
pub const WHO_AM_I_UNANSWERED: &str = "the directory does not answer \"Who am I?\", so a client that has not logged in might act \
                            with the rights of the proxy's own certificate or socket";
pub const WHO_AM_I_UNANSWERED_REMEDY: &str =
    "configure the client to log in, or set insecureAllowAnonymous: true on the upstream";

/// What a new connection is opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstUse {
    /// Requests that must run as anonymous.
    Anonymous,
    /// A simple bind. Whether it succeeds or not, the connection is made anonymous before it serves a client without a login.
    Bind,
    /// A health check. No client receives its answers.
    Check,
}

/// Whether [`end`] has sent the anonymous bind that ends the login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    Done,
    Skipped,
}

/// Ends the implicit login of a new connection. The first connection to an address verifies that the login has ended,
/// and so does each further anonymous connection until the directory has answered "Who am I?".
///
/// After that verification, connections for binds and health checks keep the implicit login and stay
/// [`super::bound_as::BoundAs::Somebody`]. This saves a bind, which a directory may count against a quota: Google's
/// allows four a second.
///
/// # Errors
/// An error means that clients may not use this server.
pub async fn end(
    connection: &mut UpstreamConnection,
    first_use: FirstUse,
    limit: Duration,
) -> Result<Ending, OwnIdentityError> {
    let target = connection.target.clone();
    if !target.has_own_identity {
        return Ok(Ending::Skipped);
    }
    let proved = target.own_identity.at(connection.address.socket);
    let is_due = match (first_use, proved) {
        (FirstUse::Anonymous, _) | (_, None) => true,
        // Health checks repeat an unanswered "Who am I?". Otherwise, a directory that was merely too busy to answer it
        // would stay unavailable to anonymous clients.
        (FirstUse::Check, Some(true)) => who_am_i(connection, limit).await?.is_some(),
        (FirstUse::Check, Some(false)) | (FirstUse::Bind, Some(_)) => false,
    };
    if !is_due {
        return Ok(Ending::Skipped);
    }
    // If the directory refuses anonymous binds, the connection can still serve binds.
    connection.become_anonymous(limit).await?;
    let hides_login = proved != Some(false) && !shows_no_login(connection, limit).await?;
    if proved.is_none() {
        prove_password_check(connection, limit).await?;
    }
    target.own_identity.note(connection.address.socket, hides_login);
    Ok(Ending::Done)
}

/// Returns true if the directory says that the connection is anonymous, and false if it says nothing.
async fn shows_no_login(connection: &mut UpstreamConnection, limit: Duration) -> Result<bool, OwnIdentityError> {
    match who_am_i(connection, limit).await? {
        Some(name) if !name.is_empty() => Err(OwnIdentityError::Stays { name }),
        told => Ok(told.is_some()),
    }
}

/// Returns the account, an empty name for anonymous, or `None` if the directory does not say.
pub async fn who_am_i(connection: &mut UpstreamConnection, limit: Duration) -> Result<Option<String>, ExchangeError> {
    let request = build::extended_request(OWN_MESSAGE_ID, oid::WHO_AM_I, None);
    let (answer, peek) = connection.exchange(&request, limit).await?;
    let name = extended::response_value(&answer, &peek).unwrap_or_default();
    let has_told = !name.is_empty() || result::code_of(&answer, &peek) == Some(code::SUCCESS);
    Ok(has_told.then(|| String::from_utf8_lossy(name).into_owned()))
}

async fn prove_password_check(connection: &mut UpstreamConnection, limit: Duration) -> Result<(), OwnIdentityError> {
    let (name, password): (u64, u64) = crate::random::rng().random();
    let bind = Bind::simple(OWN_MESSAGE_ID, &format!("cn=bindproxy-{name:016x}"), &password.to_be_bytes());
    let (answer, peek) = connection.bind(&bind, limit).await?;
    if result::code_of(&answer, &peek) == Some(code::SUCCESS) {
        return Err(OwnIdentityError::AnyPassword);
    }
    Ok(())
}
