//! Waits for the answer to a login of the service account, even after its account read has given up.
//!
//! The directory counts a login whether or not the proxy waits. If a slow rejection were not recorded, each account read
//! would try the password again, and together they would lock the service account.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::Verdict;
use futures_util::FutureExt as _;
use tokio::sync::OwnedSemaphorePermit;

use super::ServiceAccount;
use super::coordinator::Report;
use super::login_state::ServiceAccountLogin;
use super::server_key::{Group, ServerKey};
use crate::codec::bind::Bind;
use crate::directory_server::connection::{ExchangeError, PendingBind, UpstreamConnection};

/// How often a waiting login looks at the state of its server.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_millis(50);
/// A login is given up after this many request timeouts. It may have been lost, and it delays all others at its server.
const MAX_TIMEOUTS: u32 = 3;
/// How much longer a login keeps the lease at a server that lacked the account at the last login. Such a login is
/// repeated every few seconds, and would otherwise keep the health checks of the other servers from logging in.
const MISSING_ACCOUNT_LEASE: Duration = Duration::from_secs(2);

/// The right to try the password, in this process and in the cluster.
#[derive(Default)]
pub(super) struct Lease {
    pub(super) _local: Option<OwnedSemaphorePermit>,
    pub(super) report: Option<Report>,
}

pub(super) struct SentLogin {
    pub(super) login: Arc<ServiceAccountLogin>,
    pub(super) group: Group,
    pub(super) lease: Lease,
    pub(super) bind: Bind,
    pub(super) pending: PendingBind,
    /// The value in the plan of its server when the login was sent.
    pub(super) timed_out_checks: u32,
}

/// Continues a login in a task of its own if it is dropped before the answer has arrived.
pub(super) struct Awaited<'a> {
    pub(super) service_account: &'a ServiceAccount,
    pub(super) connection: &'a mut UpstreamConnection,
    pub(super) sent: Option<SentLogin>,
}

impl SentLogin {
    pub(super) async fn answer(
        &mut self,
        connection: &mut UpstreamConnection,
    ) -> Result<(u32, Option<Verdict>), ExchangeError> {
        connection.login_answer(&mut self.pending, &self.bind, self.login.id).await
    }

    async fn finish(mut self, service_account: Arc<ServiceAccount>, mut connection: UpstreamConnection) {
        let (server, began) = (ServerKey::of(&connection), service_account.clock.now());
        let lacked_account = self.login.attempts.lock().missing_account_at(&server).is_some();
        let lease_time = if lacked_account { MISSING_ACCOUNT_LEASE } else { service_account.request_timeout };
        let answer = loop {
            if let Ok(answer) = tokio::time::timeout(REVIEW_INTERVAL, self.answer(&mut connection)).await {
                break answer.ok();
            }
            let (plan, waited) = (connection.address.plan(), service_account.clock.now().since(began));
            // A server that only delays its rejections still answers the health checks. Earlier timeouts prove nothing,
            // because the server may be back, and would count each login that is given up too soon.
            if plan.timed_out_checks != self.timed_out_checks
                || waited >= MAX_TIMEOUTS * service_account.request_timeout
            {
                break None;
            }
            // One server whose binds hang must not keep the service account from the others of its group.
            if waited >= lease_time {
                self.lease = Lease::default();
            }
        };
        let login = self.login.clone();
        // Another member may be waiting for the same slow rejection, and holds the lease that a report needs.
        let patience = MAX_TIMEOUTS * service_account.request_timeout;
        let mut taken =
            pin!(async { service_account.take_answer(&mut connection, self, answer?, patience).await.ok() });
        // The first poll records the answer. Other logins need not wait while a rejection is diagnosed and reported.
        let is_done = (&mut taken).now_or_never().is_some();
        login.unanswered.lock().extract_if(.., |it| *it == server).next();
        if !is_done {
            taken.await;
        }
    }
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        if let Some(sent) = self.sent.take()
            && let Some(service_account) = self.service_account.this.upgrade()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            sent.login.unanswered.lock().push(ServerKey::of(self.connection));
            runtime.spawn(sent.finish(service_account, self.connection.take()));
        }
    }
}
