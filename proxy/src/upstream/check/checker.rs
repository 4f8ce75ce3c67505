//! Runs the periodic health checks of all upstreams.
//!
//! Each check opens a new connection, as a new client would. A reused connection would go on answering at a server that
//! has reached its limit of connections, or whose certificate has expired, while every new login fails there.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::words::rfc3339;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;

use super::bases::Inspection;
use super::diagnosis::diagnose;
use super::trial_bind::TrialBind;
use crate::config::{HealthCheck, RequestPasswordPolicy, TellClientAddress};
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::connection::implicit_login::FirstUse;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::health::address::Observation;
use crate::directory_server::health::view::{ServiceAccountView, View};
use crate::upstream::check::{self, CheckError};
use crate::upstream::targets::Targets;

/// With health checks disabled, the rootDSE is still read at this interval. `requestPasswordPolicy: Auto` and
/// `tellClientAddress: Auto` depend on the controls that the server supports, which the rootDSE lists. And while a
/// standby works, a primary that is down gets no client that could notice its return.
const INTERVAL_WITHOUT_CHECKS: Duration = Duration::from_secs(30);
/// The check interval for a primary that is down while its standby rejects writes. At the usual interval, writes would
/// keep failing for 10 s after the primary is back.
const URGENT_INTERVAL: Duration = Duration::from_secs(1);
/// Readiness waits for the first successful check, and the network of a new pod may need a moment. So if no server works
/// at first, failed checks are repeated at [`URGENT_INTERVAL`] for this long.
const MAX_STARTUP: Duration = Duration::from_secs(30);
/// The most addresses of one server that are checked, apart from those with connections. The name of a domain may have
/// dozens.
const MAX_ADDRESSES: usize = 4;
const CERTIFICATE_WARNING_SECONDS: i64 = 7 * 86_400;

/// One round of checks.
#[derive(Clone)]
pub struct Round {
    pub dialer: Arc<Dialer>,
    pub targets: Arc<Targets>,
    pub policy: HealthCheck,
    /// The connections that were kept open from the previous round of health checks.
    pub kept: Arc<Mutex<Vec<UpstreamConnection>>>,
}

/// Checks the upstreams that `current` returns until the task is aborted.
pub async fn run(current: impl Fn() -> Arc<Targets>, dialer: Arc<Dialer>) {
    let kept = Arc::<Mutex<Vec<UpstreamConnection>>>::default();
    let mut known_problem = None;
    let mut startup_ends = None;
    let mut unlisted_due = dialer.clock.now();
    loop {
        let targets = current();
        let problem = targets.different_directories();
        if let Some(problem) = problem.as_ref().filter(|_| problem != known_problem) {
            tracing::warn!("the upstreams do not serve the same directory: {problem}");
        }
        known_problem = problem;
        let policy = targets.policy.health_check.clone();
        let wanted = policy.enabled
            || targets.request_password_policy == RequestPasswordPolicy::Auto
            || targets.policy.tell_client_address == TellClientAddress::Auto
            || dialer.routes.has_outdated();
        let interval = if policy.enabled { policy.interval_seconds.duration() } else { INTERVAL_WITHOUT_CHECKS };
        // If one server rejects the service account, log it in again at every server. The account may have been deleted
        // from the whole directory, and an old logged-in connection to another server would make only the first server
        // look empty.
        let may_keep =
            views(targets.checked()).iter().all(|(_, view)| view.service_account != ServiceAccountView::Missing);
        let is_checked = |it: &UpstreamConnection| it.idle_for(dialer.clock.now()) < 2 * interval;
        kept.lock().retain(|connection| may_keep && targets.is_checked(&connection.target) && is_checked(connection));
        // Without health checks one success is enough. Waiting for a second would keep a server that is back out of use
        // for another 30 s.
        let policy = if policy.enabled { policy } else { HealthCheck { success_threshold: 1, ..policy } };
        let round = Round { dialer: dialer.clone(), targets: targets.clone(), policy, kept: kept.clone() };
        let is_partly_down = |target: &Target| target.state.addresses.listed().iter().any(|it| it.health().is_down());
        for target in targets.checked().filter(|target| wanted || !target.state.is_up() || is_partly_down(target)) {
            tokio::spawn(round.clone().check(target.clone()));
        }
        let next_round = dialer.clock.now().after(interval);
        while dialer.clock.now().until(next_round) > URGENT_INTERVAL {
            tokio::time::sleep(URGENT_INTERVAL).await;
            let now = dialer.clock.now();
            let startup_ends = *startup_ends.get_or_insert_with(|| {
                let has_failed = round.policy.enabled && !targets.iter().any(|it| it.state.health().has_served());
                if has_failed { now.after(MAX_STARTUP) } else { now }
            });
            if !round.policy.enabled && now >= unlisted_due {
                unlisted_due = now.after(round.policy.interval_seconds.duration());
                round.check_unlisted();
            }
            for target in targets.iter() {
                // No server counts as up, but this one has answered a probe, which has reopened the proxy's listening
                // port. So its health status should be updated soon.
                let is_back = targets.are_all_down() && target.state.addresses.has_working_one();
                let health = target.state.health();
                if is_back || health.is_awaited_by_writers(now) || (now < startup_ends && health.has_recent_failure()) {
                    tokio::spawn(round.clone().check(target.clone()));
                }
            }
        }
        tokio::time::sleep(dialer.clock.now().until(next_round)).await;
    }
}

/// Checks the servers without waiting between checks, and gives those that have answered the health status that a
/// running proxy would give them. This lets `check --connect` warn of a server that the proxy would skip.
pub async fn check_all_now(dialer: &Arc<Dialer>, targets: &Arc<Targets>) {
    let policy = HealthCheck { failure_threshold: 1, ..targets.policy.health_check.clone() };
    let round = Round { dialer: dialer.clone(), targets: targets.clone(), policy, kept: Arc::default() };
    // Only the second check looks for a `contextCSN`, after the first has found one at some server.
    for _ in 0..2 {
        let checked = targets.iter().filter(|target| round.policy.enabled && target.has_answered());
        join_all(checked.map(|target| round.clone().check(target.clone()))).await;
    }
}

impl Round {
    /// Checks the servers that DNS no longer lists. They get no new connections, so even with health checks disabled,
    /// only a check can reveal to their remaining clients that such a server has frozen.
    fn check_unlisted(&self) {
        for target in self.targets.unlisted().filter(|target| self.targets.is_checked(target)) {
            tokio::spawn(self.clone().check(target.clone()));
        }
    }

    /// Checks one server, which works if one of its addresses does.
    pub async fn check(self, target: Arc<Target>) {
        let record = |checked: Result<(), CheckError>| {
            if self.policy.enabled || !target.state.is_up() || matches!(checked, Err(CheckError::LeadsBack)) {
                target.record_check(checked.map_err(|error| diagnose(&target, &error)), &self.policy);
            }
        };
        let mut addresses = match self.dialer.addresses(&target, self.limit()).await {
            Ok(addresses) => addresses,
            Err(error) => return record(Err(error.into())),
        };
        addresses.truncate(MAX_ADDRESSES);
        let listed = addresses.len();
        for address in target.state.addresses.all() {
            if address.has_connections() && !addresses.iter().any(|other| Arc::ptr_eq(other, &address)) {
                addresses.push(address);
            }
        }
        let (round, server) = (&self, &target);
        let check = |(place, address)| async move { (place, round.check_address(server, address).await) };
        let mut checks: FuturesUnordered<_> = addresses.into_iter().enumerate().map(check).collect();
        let mut errors = Some(Vec::new());
        while let Some((place, checked)) = checks.next().await {
            match (checked, &mut errors) {
                (_, _) if place >= listed => {}
                (Ok(()), errors) => errors.take().into_iter().for_each(|_| record(Ok(()))),
                (Err(error), Some(errors)) => errors.push((place, error)),
                (Err(_), None) => {}
            }
        }
        if let Some(mut errors) = errors {
            errors.sort_by_key(|(place, _)| *place);
            record(Err(CheckError::most_informative(
                errors.into_iter().map(|(_, error)| error).collect(),
                self.limit(),
            )));
        }
        self.warn_of_certificate(&target);
    }

    async fn check_address(&self, target: &Arc<Target>, address: Arc<Address>) -> Result<(), CheckError> {
        let (clock, limit) = (self.dialer.clock, self.limit());
        let began = clock.now();
        // Servers are compared by the entries that they show to the health check, so none may be read with more rights
        // than another. If only one upstream is logged in by a client certificate, the others would look empty beside
        // it.
        let is_alike = self.targets.iter().all(|other| other.has_own_identity);
        let (mark, first_use) =
            (&self.targets.check_mark, if is_alike { FirstUse::Check } else { FirstUse::Anonymous });
        let read = check::read_root_at(&self.dialer, target, address.clone(), mark, first_use, limit).await;
        if !self.policy.enabled {
            let is_unlisted = !self.targets.is_current(target);
            if is_unlisted && let Err(error) = &read {
                error.note(target, &address, &self.policy, clock.now());
            }
            check::send_unbind(&mut read?.0).await;
            if is_unlisted || address.health().is_down() {
                target.observe(&address, Observation::Answered);
            }
            return Ok(());
        }
        let (connection, root) = read.inspect_err(|error| error.note(target, &address, &self.policy, clock.now()))?;
        let mut kept = self.take_kept(target, address.socket);
        if let Some(connection) = &mut kept
            && !self.has_survived(connection).await
        {
            kept = None;
        }
        let views = views(self.targets.checked());
        let inspection = Inspection {
            root: root.as_ref(),
            service_account: self.targets.service_account.as_deref(),
            trial: TrialBind::due(&address, &views),
            expects_csn: self.expects_csn(),
            limit,
        };
        let view = inspection.view(connection, &mut kept).await;
        self.kept.lock().extend(kept);
        target.observe(&address, Observation::Checked { view, began });
        compare(&self.targets, Some((target, &self.policy)), clock.now());
        Ok(())
    }

    fn expects_csn(&self) -> bool {
        let mut addresses = self.targets.iter().flat_map(|target| target.state.addresses.listed());
        addresses.any(|address| address.health().answered_view().is_some_and(View::shows_replication))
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

/// Reevaluates the health of every server address, because one result can change them all: when the primary shows its
/// base entry again, a replica that lacks that entry becomes degraded. `checked` is the server that was just checked,
/// with the policy of that check. It may be a server from DNS that is not in use yet.
///
/// No server is compared with one that DNS no longer lists. After a move from OpenLDAP to 389 DS, the new servers would
/// otherwise count as incomplete for as long as the old ones have clients.
pub fn compare(targets: &Targets, checked: Option<(&Arc<Target>, &HealthCheck)>, now: ProcessTick) {
    let is_checked = |target: &Arc<Target>| checked.is_some_and(|(it, _)| Arc::ptr_eq(target, it));
    let others = targets.checked().filter(|target| !is_checked(target));
    let servers: Vec<_> = others.map(|target| (target, &targets.policy.health_check)).chain(checked).collect();
    let with_view = |address: Arc<Address>| {
        let views = address.health().views_for_comparison(address.last_heard(), now);
        Some((address, views?))
    };
    let witnesses = servers.iter().filter(|(target, _)| target.state.is_listed());
    let views: Vec<_> = witnesses.flat_map(|(it, _)| it.state.addresses.listed()).filter_map(with_view).collect();
    for (target, policy) in servers {
        for address in target.state.addresses.all() {
            let others = views.iter().filter(|(other, _)| !Arc::ptr_eq(other, &address));
            let others: Vec<_> = others.map(|(_, views)| views).collect();
            target.observe(&address, Observation::Others { views: &others, policy, now });
        }
    }
}

/// Returns what the last health check has seen at each address that currently responds.
fn views<'a>(servers: impl Iterator<Item = &'a Arc<Target>>) -> Vec<(Arc<Address>, View)> {
    let view = |address: Arc<Address>| {
        let view = address.health().view().cloned();
        Some((address, view?))
    };
    servers.flat_map(|target| target.state.addresses.listed()).filter_map(view).collect()
}
