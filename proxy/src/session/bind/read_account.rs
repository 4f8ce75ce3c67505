//! Reads the state of an account on the connection that carries its bind, so that both reach the same server.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::lockout_witnesses::BeforeRejection;
use bindproxy_core::account::{AccountState, ClockSample, Lockout};
use bindproxy_core::decision::ask_coordinator::RETRY_PAUSE;
use bindproxy_core::decision::{Found, Read};
use bindproxy_core::store::record::ServerTags;

use super::BindExchange;
use crate::directory_server::connection::ExchangeError;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::net::stream::Transport;
use crate::refusal::Unanswered;
use crate::service_account::{ReadError, ServiceAccount, is_patient};
use crate::session::link::OwnConnection;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::probing_read::{FailedProbe, ProbedRead};
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::routing::Destination;
use bindproxy_core::failover::Degradation;
use bindproxy_core::failover::view::BindAnswer;

/// Time limit for a read that the bind can do without.
const OPTIONAL_READ_TIMEOUT: Duration = Duration::from_millis(500);
/// A read that has timed out is repeated with a longer time limit, and once more if its server is given up meanwhile.
const MAX_REPEATED_READS: u32 = 2;

/// How much a bind depends on an account read, which decides how long it waits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadNeed {
    Optional,
    /// The soft lockout needs the read, but the client gets an answer without it. The request timeout applies.
    Needed,
    /// The soft lockout sends no bind without the read. The bind's deadline applies.
    BeforeSend,
}

impl BindExchange<'_> {
    /// Reads the account that the bind names.
    ///
    /// Afterwards the connection is bound as the proxy's service account, until the bind is sent or the session becomes
    /// anonymous.
    ///
    /// A failed read does not mark the server as unreadable; only the service account's policy discovery does. The
    /// client chooses the entry, so it could otherwise disable the protection of all accounts by naming one that cannot
    /// be read.
    ///
    /// `refused_at` is the address that has refused the bind, if it was sent already. The read must go there too,
    /// because another server may not show that failure.
    ///
    /// # Errors
    /// An error means that there is no connection to a directory.
    pub(super) async fn read_account(
        &mut self,
        need: ReadNeed,
        refused_at: Option<&Arc<Address>>,
    ) -> Result<Read, Unanswered> {
        let worker = self.session.worker.clone();
        let (service_account, timeout, configured) = worker.with_settings(|settings| {
            let configured = settings.config.lockout_policy.as_ref().map(Lockout::from);
            (settings.targets.service_account.clone(), settings.request_timeout, configured)
        });
        let Some(service_account) = service_account else {
            // A reload has removed the `directory` section of the configuration since the bind began, so the account
            // cannot be read.
            let server = ServerTags::of_read(&self.attach(Need::SimpleBind).await?.target().name, None);
            return Ok(Read { found: Found::Unreadable, server, kind: None, lockout: configured });
        };
        let (began, mut pause, mut failed_probe) = (worker.now(), Duration::ZERO, None);
        let is_needed = need != ReadNeed::Optional;
        // The first read has the request timeout even if the bind may wait longer, so that its timeout counts against
        // the server in time.
        let mut limit = if is_needed || is_patient() { timeout } else { OPTIONAL_READ_TIMEOUT };
        let mut repetitions = if need == ReadNeed::BeforeSend { MAX_REPEATED_READS } else { 0 };
        loop {
            let (server, read) = self.read_once(&service_account, limit, refused_at, failed_probe.take()).await?;
            let read = match read {
                Ok(read) => read,
                Err(failed) => {
                    failed_probe = Some(failed);
                    continue;
                }
            };
            self.note_read(&service_account, &server, read.as_ref(), refused_at.is_some());
            let tags = ServerTags::of_read(&server, read.as_ref().ok());
            let found = match read.inspect_err(|error| tracing::debug!(%error, "cannot read the state of an account")) {
                Ok(state) => Found::Account(state),
                Err(ReadError::NotFound) => Found::Nobody,
                Err(ReadError::OtherServer) => Found::Late,
                Err(error) if !error.is_temporary() => Found::Unreadable,
                Err(ReadError::Busy | ReadError::Exchange(ExchangeError::Timeout(_)))
                    if repetitions > 0 && !self.deadline.is_over(&worker, &self.session.client.transport) =>
                {
                    tokio::time::sleep(RETRY_PAUSE).await;
                    repetitions -= 1;
                    limit = self.deadline.left(&worker);
                    continue;
                }
                Err(_) if !is_needed || worker.now().since(began) >= timeout => Found::Late,
                Err(_) => {
                    pause += RETRY_PAUSE;
                    tokio::time::sleep(pause.min(worker.now().until(began.after(timeout)))).await;
                    continue;
                }
            };
            self.account_found_at = matches!(found, Found::Account(_)).then(|| server.clone());
            let directory = service_account.directory(&server);
            let (kind, lockout) = (directory.as_ref().map(|it| it.kind), directory.and_then(|it| it.lockout));
            return Ok(Read { found, server: tags, kind, lockout: lockout.or(configured) });
        }
    }

    /// Records what a read shows about the account's protection, and compares it with the read made before a rejection.
    fn note_read(
        &mut self,
        service_account: &ServiceAccount,
        server: &Arc<str>,
        read: Result<&AccountState, &ReadError>,
        was_rejected: bool,
    ) {
        self.gap = read.map_or_else(ReadError::gap, |state| state.gap);
        let Ok(state) = read else { return };
        let before = self.last_read.replace(BeforeRejection::of(state));
        let is_comparable = was_rejected && self.account_found_at.as_ref() == Some(server);
        service_account.note_lockout(server, state, before.filter(|_| is_comparable));
        if state.gap.is_some() && !service_account.is_in_bases(server, &state.dn) {
            self.gap = None;
        }
    }

    /// Gives the service account a sample of the server's clock, taken from the timestamp of a failed bind, for the
    /// server that has just answered.
    pub(super) fn measure_clock(&self, sample: ClockSample) {
        let service_account = self.session.worker.with_settings(|settings| settings.targets.service_account.clone());
        if let Some((service_account, attached)) = service_account.zip(self.session.link.attached()) {
            service_account.measure_clock(&attached.target().name, sample);
        }
    }

    /// Returns the session's connection to the pool if the pool has one that is already bound as the service account.
    /// The session's connection still has the client's last login, so a read on it would first need another round trip
    /// to bind as the service account.
    fn leave_slower_connection(&mut self) {
        if let Some(Attachment::Own(own, _)) = self.session.link.attached()
            && self.session.worker.pool.reads_faster_than(own, self.session.link.origin())
        {
            self.session.prepare_to_wait();
        }
    }

    /// Tries to read the account once, and returns the server's name with the result. `failed_probe` is set if the
    /// previous try found its idle connection dead.
    async fn read_once(
        &mut self,
        service_account: &ServiceAccount,
        limit: Duration,
        refused_at: Option<&Arc<Address>>,
        failed_probe: Option<FailedProbe>,
    ) -> Result<(Arc<str>, ProbedRead), Unanswered> {
        let bind = self.request;
        let (deadline, origin) = (self.deadline, self.session.link.origin());
        let (worker, is_dedicated) = (self.session.worker.clone(), self.session.link.is_dedicated());
        let is_other = |own: &ExclusiveConnection| refused_at.is_some_and(|it| !Arc::ptr_eq(it, own.address()));
        let read_on = async |own: &mut OwnConnection<'_>, client: &Transport| {
            if let Some(failed) = &failed_probe {
                worker.pool.note_replacement(failed, own);
            }
            if limit <= worker.with_settings(|settings| settings.request_timeout) {
                return own.read_account(&worker.pool, service_account, bind.name(), limit).await;
            }
            let in_vain = deadline.until_read_is_in_vain(&worker, client, Destination::of(own), bind);
            tokio::select! {
                biased;
                read = Box::pin(own.read_account(&worker.pool, service_account, bind.name(), limit)) => read,
                () = Box::pin(in_vain) => Ok(Err(ReadError::Exchange(ExchangeError::Timeout(limit)))),
            }
        };
        let read_elsewhere = async |target: &Arc<Target>, client: &Transport| {
            let Some(mut other) = worker.pool.checkout_for_reading(target, origin, limit).await else {
                return Ok(Err(ReadError::Busy));
            };
            let read = if is_other(&other) {
                Ok(Err(ReadError::OtherServer))
            } else {
                read_on(&mut other.as_mut().into(), client).await
            };
            if !is_broken(&read) {
                worker.pool.give_back(*other);
            }
            read
        };
        if refused_at.is_none() && !is_dedicated {
            self.leave_slower_connection();
        }
        // After a rejection, stay on the connection that carried the bind. That rejection may have marked the server as
        // degraded, and `attach` would then choose another server, which cannot say why the bind was rejected.
        let has_refusing_connection = refused_at.is_some()
            && matches!(self.session.link.attached(), Some(Attachment::Own(own, _)) if own.is_clean());
        if !has_refusing_connection {
            self.attach(Need::Read).await?;
        }
        let mut attached = self.session.link.own().ok_or(CheckoutError::Unavailable)?;
        let server = attached.target().name.clone();
        // If a reload has removed the server since the bind was sent, the service account's password may now be the one
        // for the new servers. That password would fail at the removed server, and would then not be tried at the new
        // ones.
        let is_removed =
            refused_at.is_some() && worker.with_settings(|settings| settings.targets.has_removed(attached.target()));
        if is_removed || is_other(&attached) {
            return Ok((server, Ok(Err(ReadError::OtherServer))));
        }
        if is_dedicated {
            // Read on another connection. An MFA gateway treats the first bind of a connection differently, so the
            // service account must not bind on the client's connection.
            return Ok((server, read_elsewhere(attached.target(), &self.session.client.transport).await));
        }
        if refused_at.is_none() {
            worker.pool.replace_reader(&attached, origin);
        }
        let read = read_on(&mut attached, &self.session.client.transport).await;
        // Report a failed read like a failed bind. The soft lockout sends no bind after it, so a broken server would
        // otherwise never see a bind fail, and would keep its clients.
        match read {
            Ok(Err(ReadError::Failed(code))) => {
                attached.address().note_suspicious_bind(bind, BindAnswer::Errs(Degradation::BindsFail(code)))
            }
            Ok(Err(ReadError::Exchange(ExchangeError::Lost(_)))) => {
                attached.address().note_suspicious_bind(bind, BindAnswer::DROPPED)
            }
            Ok(_) | Err(_) => {}
        }
        if is_broken(&read) {
            self.session.link.drop_connection();
        }
        Ok((server, read))
    }
}

fn is_broken(read: &ProbedRead) -> bool {
    matches!(read, Err(_) | Ok(Err(ReadError::Exchange(_))))
}
