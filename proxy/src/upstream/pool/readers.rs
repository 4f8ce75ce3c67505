//! Keeps a few idle connections logged in as the service account, at servers where that login is slow.
//!
//! Reading an account then does not have to wait for a login. The client's bind follows on the same connection and ends
//! the service account's login, so each connection that is used must be replaced.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::time::ProcessTick;

use super::{Need, Pool};
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::{Target, idle_limit};
use crate::service_account::ServiceAccount;
use crate::upstream::targets::Targets;

/// A worker replaces each service account connection that an account read uses up, until it has this many idle ones at
/// the server.
pub(super) const MAX_SPARES_OF_WORKER: usize = 4;
/// The bounds for the number of spare connections that are logged in as the service account. Without account reads, a
/// process keeps one per worker at each server, within these bounds. A worker can use only its own connections, and one
/// that has none gets a spare after its first account read.
const SPARES_OF_PROCESS: RangeInclusive<usize> = 8..=32;

impl Pool {
    /// Returns the index of the most recently active idle connection to a slow server. The parameter selects
    /// connections that can read accounts, or those that cannot.
    pub(super) fn freshest_slow(
        &self,
        idle: &[UpstreamConnection],
        origin: ClientOrigin,
        can_read: bool,
    ) -> Option<usize> {
        if !idle.last()?.address.distance.has_slow_logins() {
            return None;
        }
        let service_account = self.routing.borrow_targets().service_account.as_ref()?.id();
        freshest(idle, self.now(), |_, it| it.serves(origin) && it.can_read(service_account) == can_read)
    }

    /// Returns the index of the best idle connection to a slow server for a bind that is not preceded by an account
    /// read.
    ///
    /// The function avoids the service account's connections, because the bind would end their login. It takes one of
    /// them only if every other connection would need a probe first, which costs the client a round trip. That happens
    /// after some mistyped passwords, when only the connections that reread those accounts have answered recently.
    pub(super) fn best_slow_for_bind(
        &self,
        idle: &[UpstreamConnection],
        origin: ClientOrigin,
        now: ProcessTick,
    ) -> Option<usize> {
        let is_ready = |place: &usize| !idle[*place].needs_idle_probe(now);
        let other = self.freshest_slow(idle, origin, false);
        other.filter(is_ready).or_else(|| self.freshest_slow(idle, origin, true).filter(is_ready)).or(other)
    }

    /// Returns true if an account read would be faster on a connection of the pool than on this one.
    pub fn reads_faster_than(&self, own: &ExclusiveConnection, origin: ClientOrigin) -> bool {
        let Some(service_account) =
            self.routing.targets().service_account.clone().filter(|_| own.address().distance.has_slow_logins())
        else {
            return false;
        };
        !own.connection.can_read(service_account.id()) && self.idle_readers(own.target(), origin, &service_account) > 0
    }

    /// Starts opening a service account connection to replace the one on which a session reads an account. Service
    /// account logins that are still under way are not counted, so under load the number of these connections grows
    /// with the demand.
    pub fn replace_reader(self: &Rc<Self>, own: &ExclusiveConnection, origin: ClientOrigin) {
        if let Some(service_account) =
            self.routing.targets().service_account.clone().filter(|_| own.address().distance.has_slow_logins())
            && self.idle_readers(own.target(), origin, &service_account) < MAX_SPARES_OF_WORKER
            && self.may_add_reader(own.target(), &service_account)
        {
            let (pool, target) = (self.clone(), own.target().clone());
            tokio::task::spawn_local(
                async move { pool.log_service_account_in(&target, origin, &service_account).await },
            );
        }
    }

    /// Tops up the service account's connections to the servers that get new clients, and keeps them open. Called every
    /// second.
    pub fn refill_service_account_connections(self: &Rc<Self>, workers: usize) {
        let wanted = spares_of_worker(self.worker, workers);
        let targets = self.routing.targets();
        let Some(service_account) = targets.service_account.clone() else { return };
        if with_origins(&targets).any(|(target, origin)| self.lacks_readers(target, origin, &service_account, wanted))
            && !self.is_refilling.replace(true)
        {
            tokio::task::spawn_local(self.clone().refill(service_account, wanted));
        }
    }

    /// Opens spare connections for the service account. The workers take turns. No client waits for a refill, so
    /// refills must not behave like a burst of clients, in which the service account logs in concurrently and a changed
    /// password would fail several times.
    async fn refill(self: Rc<Self>, service_account: Arc<ServiceAccount>, wanted: usize) {
        for (target, origin) in with_origins(&self.routing.targets()) {
            self.keep_readers_open(target, origin, &service_account, wanted).await;
            for _ in 0..wanted {
                // Do not wait for a turn to refill if this worker has enough spare connections. The wait could make it
                // miss the next keepalive on those that it has.
                if self.idle_readers(target, origin, &service_account) >= wanted
                    || !self.lacks_readers(target, origin, &service_account, wanted)
                {
                    break;
                }
                let _turn = service_account.refill_turn.acquire().await;
                if !self.lacks_readers(target, origin, &service_account, wanted)
                    || self.log_service_account_in(target, origin, &service_account).await.is_none()
                {
                    break;
                }
            }
        }
        self.is_refilling.set(false);
    }

    /// Probes the spare connections that are about to be closed as idle. Those beyond `wanted` are left to expire.
    async fn keep_readers_open(
        &self,
        target: &Arc<Target>,
        origin: ClientOrigin,
        service_account: &Arc<ServiceAccount>,
        wanted: usize,
    ) {
        let limit = self.routing.targets().policy.connect_timeout_seconds.duration();
        for _ in 0..wanted {
            if !self.lacks_readers(target, origin, service_account, wanted) {
                return;
            }
            let expiring = self.take_chosen(target, self.now(), |idle| {
                idle.iter().position(|connection| {
                    connection.serves(origin)
                        && connection.can_read(service_account.id())
                        && self.needs_keepalive(connection)
                })
            });
            let Some(mut connection) = expiring else { return };
            if connection.probe(limit).await.is_ok() {
                self.take_back(connection);
            }
        }
    }

    fn needs_keepalive(&self, connection: &UpstreamConnection) -> bool {
        let now = self.now();
        let configured = self.routing.targets().policy.idle_timeout_seconds.duration();
        idle_limit::needs_keepalive(connection.idle_for(now), connection.target.state.keep_idle(configured, now))
    }

    fn lacks_readers(
        &self,
        target: &Arc<Target>,
        origin: ClientOrigin,
        service_account: &Arc<ServiceAccount>,
        wanted: usize,
    ) -> bool {
        let targets = self.routing.targets();
        target.state.addresses.listed().iter().all(|address| address.distance.has_slow_logins())
            // A reload may have replaced the service account or the server while the refill waited for its turn.
            && targets.service_account.as_ref().is_some_and(|current| Arc::ptr_eq(current, service_account))
            && targets.is_current(target)
            && targets.takes_new_clients(target)
            && self.lasting_readers(target, origin, service_account) < wanted
            && self.may_add_reader(target, service_account)
    }

    fn idle_readers(&self, target: &Target, origin: ClientOrigin, service_account: &ServiceAccount) -> usize {
        let idle = self.idle.borrow();
        idle.get(&target.name)
            .into_iter()
            .flatten()
            .filter(|connection| connection.serves(origin) && connection.can_read(service_account.id()))
            .count()
    }

    /// Returns the number of the service account's idle connections that need no keepalive yet.
    fn lasting_readers(&self, target: &Target, origin: ClientOrigin, service_account: &ServiceAccount) -> usize {
        let idle = self.idle.borrow();
        let connections = idle.get(&target.name).into_iter().flatten();
        connections
            .filter(|connection| {
                connection.serves(origin)
                    && connection.can_read(service_account.id())
                    && !self.needs_keepalive(connection)
            })
            .count()
    }

    fn may_add_reader(&self, target: &Target, service_account: &ServiceAccount) -> bool {
        target.plan().is_working() && service_account.can_read_at(&target.name) && self.queued() == 0
    }

    async fn log_service_account_in(
        &self,
        target: &Arc<Target>,
        origin: ClientOrigin,
        service_account: &ServiceAccount,
    ) -> Option<()> {
        let limit = self.routing.targets().policy.connect_timeout_seconds.duration();
        // Leave the most recently used connection that is not the service account's alone. Without it, the next client
        // login would have to wait for a probe, or use up one of the service account's connections.
        let idle = self.take_chosen(target, self.now(), |idle| {
            let stays = self.freshest_slow(idle, origin, false)?;
            freshest(idle, self.now(), |place, it| {
                place != stays && it.serves(origin) && !it.can_read(service_account.id())
            })
        });
        let mut connection = match idle {
            Some(mut idle) => self.passes_probe(&mut idle, limit, &mut None).await.then_some(idle)?,
            // During a burst, each client that finds no idle connection opens one, which the pool then keeps. Opening
            // another one for each of them would double the directory's TLS handshakes when it is busiest.
            None => {
                let _connecting = self.spare_connects.try_acquire().ok()?;
                let permit = target.state.capacity.permits.try_take()?;
                self.open(target, permit, Need::Read(None).connect_options(origin), self.timeouts(limit)).await.ok()?
            }
        };
        service_account.log_in_ahead(&mut connection, limit).await;
        self.take_back(connection);
        Some(())
    }
}

/// Iterates over the servers, once for each kind of connection that their clients need.
fn with_origins(targets: &Targets) -> impl Iterator<Item = (&Arc<Target>, ClientOrigin)> {
    let remote = targets.iter().filter(|it| targets.has_both_origins(it)).map(|it| (it, ClientOrigin::Remote));
    targets.iter().map(|it| (it, ClientOrigin::Local)).chain(remote)
}

/// Returns this worker's share of the spare connections of the process.
fn spares_of_worker(worker: usize, workers: usize) -> usize {
    let workers = workers.max(1);
    let total = workers.clamp(*SPARES_OF_PROCESS.start(), *SPARES_OF_PROCESS.end());
    (total / workers + usize::from(worker < total % workers)).min(MAX_SPARES_OF_WORKER)
}

/// Returns the index of the candidate connection on which the server has answered most recently.
fn freshest(
    idle: &[UpstreamConnection],
    now: ProcessTick,
    is_candidate: impl Fn(usize, &UpstreamConnection) -> bool,
) -> Option<usize> {
    (0..idle.len())
        .rev()
        .filter(|&place| is_candidate(place, &idle[place]))
        .min_by_key(|&place| idle[place].idle_for(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spare_connections_of_a_process_are_bounded_whatever_the_number_of_workers() {
        let total = |workers| (0..workers).map(|worker| spares_of_worker(worker, workers)).sum::<usize>();
        assert_eq!([1, 2, 3, 8, 16, 32, 256].map(total), [4, 8, 8, 8, 16, 32, 32]);
    }
}
