//! Checks one server, and reports the result to its health.
//!
//! Each check opens a new connection, as a new client would. A reused connection would go on answering at a server that
//! has reached its limit of connections, or whose certificate has expired, while every new login fails there.
//!
//! Each address has at most one check in flight. More would queue at a server that has paused, and their TLS handshakes
//! would keep it too busy for any login when it returns.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::failover::{Observation, Observer, Reach, ReachFailure, Tier};
use bindproxy_help_desk::words::rfc3339;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;

use super::bases::Inspection;
use super::diagnosis::diagnose;
use super::trial_bind::TrialBind;
use crate::codec::search::Entry;
use crate::config::HealthCheck;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::connect::{ConnectError, Dialer, Handshake};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::upstream::check::{self, CheckError};
use crate::upstream::targets::Targets;

/// During an outage, an unanswered TCP connect is started again after this time. The kernel doubles its own pauses, so
/// it would notice only seconds later that packets are no longer dropped.
const CONNECT_RESTART: Duration = Duration::from_secs(1);
/// The most addresses of one server that are checked, apart from those with connections. The name of a domain may have
/// dozens.
const MAX_ADDRESSES: usize = 4;
const CERTIFICATE_WARNING_SECONDS: i64 = 7 * 86_400;

/// Why a check is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    Regular,
    /// No server works. The check waits as long as a client would, so that even a slow server reopens the proxy's port.
    /// Its timeout counts toward no threshold, because the regular checks count meanwhile.
    Outage,
    /// The same, and the last check has found the port closed. No failure counts.
    ClosedPort,
}

/// One round of checks.
#[derive(Clone)]
pub struct Round {
    pub dialer: Arc<Dialer>,
    pub targets: Arc<Targets>,
    pub policy: HealthCheck,
    /// The connections that were kept open from the previous round of health checks.
    pub kept: Arc<Mutex<Vec<UpstreamConnection>>>,
}

impl Round {
    /// Closes the kept connections that no check has used for this long, or that no check will use.
    pub(super) fn close_unused(&self, limit: Duration) {
        let now = self.dialer.clock.now();
        self.kept.lock().retain(|it| self.targets.is_checked(&it.target) && it.idle_for(now) < limit);
    }

    /// Checks one server, which works if one of its addresses does.
    pub async fn check(self, target: Arc<Target>, pace: Pace) {
        let record = |checked: Result<(), CheckError>| {
            let is_wanted = self.policy.enabled || pace != Pace::Regular || !target.plan().is_up;
            if is_wanted || matches!(checked, Err(CheckError::LeadsBack)) {
                target.record_check(checked.map_err(|error| diagnose(&target, &error)), &self.policy);
            }
        };
        let mut addresses = match self.dialer.addresses(&target, self.limit()).await {
            Ok(addresses) => addresses,
            Err(error) => return record(Err(error.into())),
        };
        if pace == Pace::Regular {
            addresses.truncate(MAX_ADDRESSES);
        }
        let listed = addresses.len();
        for address in target.state.addresses.all() {
            if address.has_connections() && !addresses.iter().any(|other| Arc::ptr_eq(other, &address)) {
                addresses.push(address);
            }
        }
        let (round, server) = (&self, &target);
        let check = |(place, address)| async move { (place, round.check_address(server, address, pace).await) };
        let mut checks: FuturesUnordered<_> = addresses.into_iter().enumerate().map(check).collect();
        let (mut errors, mut has_worked) = (Vec::new(), false);
        while let Some((place, checked)) = checks.next().await {
            match checked.filter(|_| place < listed) {
                Some(Ok(())) if !std::mem::replace(&mut has_worked, true) => record(Ok(())),
                Some(Err(error)) => errors.push((place, error)),
                Some(Ok(())) | None => {}
            }
        }
        if errors.len() == listed {
            errors.sort_by_key(|(place, _)| *place);
            let errors = errors.into_iter().map(|(_, error)| error).collect();
            record(Err(CheckError::most_informative(errors, self.limit())));
        }
        self.warn_of_certificate(&target);
    }

    /// Returns `None` if there is no result that counts toward a threshold.
    pub(super) async fn check_address(
        &self,
        target: &Arc<Target>,
        address: Arc<Address>,
        pace: Pace,
    ) -> Option<Result<(), CheckError>> {
        let is_observed = self.policy.enabled || pace != Pace::Regular || !self.targets.is_current(target);
        let fail = |error: CheckError| {
            let counts =
                pace == Pace::Regular || (pace == Pace::Outage && error.failure() != Some(ReachFailure::Timeout));
            let source = if counts { Observer::Check } else { Observer::EarlyCheck };
            if is_observed {
                error.note(target, &address, source, &self.policy, self.dialer.clock.now());
            }
            counts.then_some(Err(error))
        };
        let _turn = match (pace, address.check_turn.try_acquire()) {
            (Pace::Outage | Pace::ClosedPort, _) if address.plan().tier == Tier::Skipped => return None,
            (_, Ok(turn)) => turn,
            (Pace::Outage | Pace::ClosedPort, Err(_)) => return None,
            (Pace::Regular, Err(_)) => {
                let turn = tokio::time::timeout(self.limit(), address.check_turn.acquire()).await;
                match (turn, address.plan().reach) {
                    // The check in flight has read the rootDSE, and is reading the base entries.
                    (Err(_), Reach::Answering) => return None,
                    // The timeout of the check in flight counts for this one, which would otherwise end late.
                    (Err(_), _) | (Ok(_), Reach::Paused | Reach::Silent) => {
                        return fail(ConnectError::Timeout(self.limit()).into());
                    }
                    (Ok(turn), Reach::Answering | Reach::Full | Reach::Refusing) => turn.ok()?,
                }
            }
        };
        let began = self.dialer.clock.now();
        let read = self.read_root(target, &address, pace).await;
        let is_port_closed = matches!(&read, Err(CheckError::Connect(error)) if error.is_port_closed());
        address.was_port_closed.store(is_port_closed, Ordering::Relaxed);
        let (mut connection, root) = match read {
            Ok(read) => read,
            Err(error) => {
                // Such a failure may close the port before any client has made an attempt that would show the reason.
                let is_definite =
                    matches!(error, CheckError::Connect(_)) && error.failure() != Some(ReachFailure::Timeout);
                if is_definite && pace != Pace::ClosedPort {
                    target.metrics.connect_failure(error.kind());
                }
                return fail(error);
            }
        };
        if is_observed || address.plan().is_down {
            target.observe(&address, Observation::Answered);
        }
        if address.plan().tier != Tier::Skipped {
            self.dialer.reachability.note_success();
        }
        if !self.policy.enabled {
            check::send_unbind(&mut connection).await;
            return Some(Ok(()));
        }
        let all: Vec<_> = self.targets.checked().flat_map(|target| target.state.addresses.listed()).collect();
        // If one server rejects the service account, log it in again at every server. The account may have been deleted
        // from the whole directory, and an old logged-in connection would make only the first server look empty.
        let may_keep = !all.iter().map(|it| it.plan()).any(|it| {
            it.reach == Reach::Answering && it.entries.as_ref().is_some_and(|view| view.lacks_service_account())
        });
        let mut kept = self.take_kept(target, address.socket).filter(|_| may_keep);
        if let Some(connection) = &mut kept
            && !self.has_survived(connection).await
        {
            kept = None;
        }
        let inspection = Inspection {
            root: root.as_ref(),
            service_account: self.targets.service_account.as_deref(),
            trial: TrialBind::due(&address, &all),
            expects_csn: all.iter().any(|it| it.plan().shows_replication),
            limit: self.limit(),
        };
        let reconnect = Box::pin(async { Some(self.read_root(target, &address, pace).await.ok()?.0) });
        let view = inspection.view(connection, &mut kept, reconnect).await;
        self.kept.lock().extend(kept);
        target.observe(&address, Observation::Checked { view, began, policy: &self.policy });
        Some(Ok(()))
    }

    async fn read_root(
        &self,
        target: &Arc<Target>,
        address: &Arc<Address>,
        pace: Pace,
    ) -> Result<(UpstreamConnection, Option<Entry>), CheckError> {
        let (dialer, mark) = (&self.dialer, &self.targets.check_mark);
        let first_use = self.targets.first_use_of_checks();
        if pace == Pace::Regular {
            return check::read_root_at(dialer, target, address.clone(), mark, first_use, self.limit()).await;
        }
        let limit = self.targets.connection_wait();
        let give_up_at = dialer.clock.now().after(limit);
        let opened = loop {
            match dialer.open_at(target, address, ClientOrigin::Local, CONNECT_RESTART).await {
                Err(ConnectError::Timeout(_)) if dialer.clock.now() < give_up_at => {}
                opened => break opened?,
            }
        };
        let deadline = dialer.clock.now().after(limit);
        let connection = dialer.establish(opened, target, address.clone(), Handshake::Full, deadline, limit).await?;
        check::read_root_on(dialer, connection, mark, first_use, limit).await
    }

    /// Probes the connection from the last check. For a distant server, that connection stands in for the pool's idle
    /// connections: while it works, no firewall has dropped them all, and they may be checked out without a probe.
    async fn has_survived(&self, kept: &mut UpstreamConnection) -> bool {
        let is_alive = kept.probe(self.limit()).await.is_ok();
        if is_alive && !kept.is_clean() {
            return false;
        }
        let (address, now) = (&kept.address, self.dialer.clock.now());
        match (address.distance.is_far(), is_alive) {
            (true, true) => {
                address.safe_idle_time.lock().vouch_until(now.after(self.policy.interval_seconds.duration() * 3 / 2))
            }
            (true, false) => address.note_broken_connection(now),
            (false, _) => {}
        }
        is_alive
    }

    fn take_kept(&self, target: &Arc<Target>, socket: Option<SocketAddr>) -> Option<UpstreamConnection> {
        let is_it = |kept: &mut UpstreamConnection| Arc::ptr_eq(&kept.target, target) && kept.address.socket == socket;
        self.kept.lock().extract_if(.., is_it).last()
    }

    fn warn_of_certificate(&self, target: &Target) {
        let (clock, Some(end)) = (self.dialer.clock, self.targets.certificate_expiry(target)) else { return };
        let left = end.saturating_sub_unsigned(clock.since_1970().as_secs());
        if (0..CERTIFICATE_WARNING_SECONDS).contains(&left) && target.state.certificate_log.is_due(clock.now()) {
            tracing::warn!(
                upstream = %target.upstream,
                endpoint = %target.endpoint,
                "the certificate of the directory server expires at {}; renew it there",
                rfc3339(end)
            );
        }
    }

    fn limit(&self) -> Duration {
        self.targets.policy.connect_timeout_seconds.duration()
    }
}
