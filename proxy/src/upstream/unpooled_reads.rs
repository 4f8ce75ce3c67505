//! Reads accounts on new connections outside the pool: for the metrics and the log, for `check --connect` and for
//! `explain`.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{AccountState, Directory};
use thiserror::Error;

use crate::codec::search::Search;
use crate::directory_server::connection::connect::{ConnectError, Dialer};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permit;
use crate::service_account::search::Found;
use crate::service_account::{ReadError, ServiceAccount};

#[derive(Debug, Error)]
pub enum InquiryError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl InquiryError {
    /// Returns true if reading the lockout policy of `target` has failed because the server is out of service, so that
    /// no client could log in there either.
    pub(super) fn is_outage(&self, target: &Target) -> bool {
        match self {
            Self::Connect(_) | Self::Read(ReadError::TakesNoBinds(_)) => true,
            // When accounts are read anonymously, no bind is sent that would reveal the outage.
            Self::Read(ReadError::Exchange(_)) => !target.plan().is_up,
            Self::Read(_) => false,
        }
    }
}

/// Finds out how the directory locks accounts, and whether they can be read.
pub async fn survey(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    limit: Duration,
) -> Result<Arc<Directory>, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(service_account.survey(&mut connection, limit).await?)
}

/// Reads the state of an account.
pub async fn account(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    name: &[u8],
    limit: Duration,
) -> Result<AccountState, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(service_account.read(&mut connection, name, limit).await?)
}

/// Runs the searches that `searches` returns for the directory of `target`.
pub async fn ask(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    searches: impl FnOnce(&Directory) -> Vec<Search>,
    limit: Duration,
) -> Result<Found, InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(service_account.ask(&mut connection, searches, limit).await?)
}

/// Waits until `target` answers a search, with any result.
pub async fn probe(
    dialer: &Dialer,
    target: &Arc<Target>,
    permit: Permit,
    service_account: &ServiceAccount,
    limit: Duration,
) -> Result<(), InquiryError> {
    let mut connection = dialer.connect(target, permit, limit).await?;
    Ok(service_account.probe(&mut connection, limit).await?)
}
