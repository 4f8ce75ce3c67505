//! What is known about one password of the service account.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bindproxy_core::account::{Directory, TIMESTAMP_ROUNDING};
use parking_lot::Mutex;

use super::ReadError;
use super::attempts::{Attempts, LoginPermission};
use super::local_lease::LocalLease;
use super::server_key::{Group, ServerKey};
use super::server_set::ServerSet;
use crate::clock::Clock;
use crate::config::DirectoryLogin;
use crate::directory_server::connection::bound_as::ServiceAccountId;

/// The service account with one password. It survives a reload that changes neither the name nor the password.
pub(super) struct ServiceAccountLogin {
    pub(super) id: ServiceAccountId,
    pub(super) account: DirectoryLogin,
    pub(super) attempts: Mutex<Attempts>,
    /// The server of each login that is still awaited after its account read has given up.
    pub(super) unanswered: Mutex<Vec<ServerKey>>,
    /// Has one more reference for each rejection that may still turn out to mean a missing account.
    pub(super) diagnoses: Arc<()>,
    /// True once a reload has replaced this state, which was not working.
    pub(super) is_retired: AtomicBool,
    /// This login state has its own clock, because it outlives the `ServiceAccount` that created it.
    pub(super) clock: Clock,
    /// The locks that let one login at a time proceed in this process, one for each [`Group`] of servers.
    pub(super) leases: [LocalLease; 2],
}

impl ServiceAccountLogin {
    pub(super) fn new(account: DirectoryLogin, moved_to: Option<ServerSet>) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self {
            id: ServiceAccountId(NEXT.fetch_add(1, Ordering::Relaxed)),
            account,
            attempts: Mutex::new(Attempts::new(moved_to)),
            unanswered: Mutex::default(),
            diagnoses: Arc::default(),
            is_retired: AtomicBool::new(false),
            clock: Clock::start(),
            leases: [LocalLease::new(), LocalLease::new()],
        }
    }

    /// Notes what policy discovery has shown about how long the directory counts a failure.
    pub(super) fn note_policy(&self, directory: &Directory) {
        let time = directory.policy().and_then(|policy| Some(policy.lockout?.max(policy.window?) + TIMESTAMP_ROUNDING));
        self.attempts.lock().set_forgotten_after(time);
    }

    /// Returns true if the login may be sent without waiting for other service account logins to finish.
    pub(super) fn may_bypass_lease(&self, server: &ServerKey, group: Group) -> Result<bool, ReadError> {
        if self.is_retired.load(Ordering::Relaxed) {
            return Err(ReadError::Busy);
        }
        match self.attempts.lock().permission(server, group, self.clock.now()) {
            LoginPermission::WithoutLease => Ok(true),
            LoginPermission::WithLease => Ok(false),
            LoginPermission::Refused(refusal) => Err(ReadError::CredentialsRefused(refusal)),
        }
    }
}
