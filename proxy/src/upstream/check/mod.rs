//! One health check: a marked read of the rootDSE, which shows whether the server works and which controls it supports.

pub(crate) mod checker;
pub(crate) mod diagnosis;
pub(crate) mod refresh;

use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::connection::connect::{ConnectError, Dialer};
use super::connection::implicit_login::{self, OwnIdentityError};
use super::connection::{ExchangeError, UpstreamConnection};
use super::target::Target;
use super::target::mark::CheckMark;
use super::target::permits::Permit;
use super::targets::Targets;
use crate::codec::search::Entry;
use crate::codec::{build, code, oid};
use crate::metrics::ConnectFailure;

const MESSAGE_ID: u32 = 1;

#[derive(Debug, Error)]
pub enum CheckError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
    #[error("the rootDSE read was answered with result {0}")]
    Unavailable(u32),
    /// The directory logs in the proxy by the connection itself, and clients would inherit that login.
    #[error(transparent)]
    OwnIdentity(#[from] OwnIdentityError),
    /// The check reached this proxy instead of a directory.
    #[error("it leads back to this proxy")]
    LeadsBack,
}

impl CheckError {
    /// Returns the label for the metric of failed connections.
    #[must_use]
    pub fn kind(&self) -> ConnectFailure {
        match self {
            Self::Connect(error) => error.kind(),
            Self::OwnIdentity(_) => ConnectFailure::OwnIdentity,
            Self::Exchange(_) | Self::Unavailable(_) | Self::LeadsBack => ConnectFailure::Other,
        }
    }
}

/// The rootDSE of a working server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RootDse {
    Read {
        /// Set if the rootDSE lists the password policy control, or no control at all.
        password_policy: bool,
        active_directory: bool,
    },
    /// Some servers hide the rootDSE from anonymous clients. They still work.
    Hidden,
}

/// Reads the rootDSE of `target`. `limit` applies to the connection and again to the answer.
pub async fn read_root(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    mark: &CheckMark,
    limit: Duration,
) -> Result<RootDse, CheckError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    let read = ask(&mut connection, mark, limit).await?;
    implicit_login::shed(&mut connection, limit).await?;
    say_goodbye(&mut connection).await;
    Ok(read)
}

/// Opens a connection for a client. A failure returns `permit`.
///
/// The first connection to an address that has not answered a check yet reads the rootDSE before it is lent: the host
/// name may have started to lead to this proxy a moment ago, and then every request sent there comes back. So
/// does a connection to a server that is in doubt, because a bind that was sent cannot go on to the next server.
/// `has_doubt` is the caller's own.
pub async fn connect_for_client(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    targets: &Targets,
    has_doubt: bool,
    limit: Duration,
) -> Result<UpstreamConnection, CheckError> {
    let deadline = dialer.clock.now().after(limit);
    let left = || dialer.clock.now().until(deadline);
    let mut connection = dialer.connect(target, permit, limit).await?;
    let is_new_address = (targets.policy.health_check.enabled || target.has_own_identity)
        && !target.state.has_answered_from(connection.transport.peer_address());
    let needs_proof = is_new_address || has_doubt || target.state.is_in_doubt();
    if needs_proof {
        ask(&mut connection, &targets.check_mark, left()).await?;
    }
    implicit_login::shed(&mut connection, left()).await?;
    if needs_proof {
        target.record_health(Ok(()), &targets.policy.health_check);
    }
    Ok(connection)
}

/// Reads the rootDSE, and notes what it tells about the server. No other request may be outstanding on `connection`.
async fn ask(connection: &mut UpstreamConnection, mark: &CheckMark, limit: Duration) -> Result<RootDse, CheckError> {
    let request = mark.root_search(MESSAGE_ID, "supportedControl");
    let mut root = None;
    let keep_first = |entry: &[u8]| {
        root.get_or_insert_with(|| Entry::parse(entry).unwrap_or_default());
    };
    let result = connection.search(&request, MESSAGE_ID, limit, keep_first).await?;
    let read = match (root, result) {
        (Some(root), _) => {
            // Access rules may hide only the attribute.
            let is_hidden = root.values("supportedControl").is_empty();
            let lists = |control: &[u8]| is_hidden || root.has_value("supportedControl", control);
            RootDse::Read { password_policy: lists(oid::PASSWORD_POLICY), active_directory: lists(oid::SD_FLAGS) }
        }
        (None, Some(code::LOOP_DETECT)) => return Err(CheckError::LeadsBack),
        (None, Some(found)) if found != code::UNAVAILABLE && found != code::BUSY => RootDse::Hidden,
        (None, found) => return Err(CheckError::Unavailable(found.unwrap_or(code::PROTOCOL_ERROR))),
    };
    let (password_policy, active_directory) = match read {
        RootDse::Read { password_policy, active_directory } => (password_policy, active_directory),
        // The safe guesses. Without the control, a user who must change the password would get cached answers.
        RootDse::Hidden => (true, true),
    };
    let state = &connection.target.state;
    state.set_supports_password_policy(password_policy);
    state.set_may_be_active_directory(active_directory);
    // Last, because from then on a client's connection no longer asks for itself.
    state.note_answer_from(connection.transport.peer_address());
    Ok(read)
}

async fn say_goodbye(connection: &mut UpstreamConnection) {
    // Best effort: closing without an unbind is legal, but fills some servers' logs.
    let _ = tokio::io::AsyncWriteExt::write_all(&mut connection.transport, &build::unbind(MESSAGE_ID + 1)).await;
}
