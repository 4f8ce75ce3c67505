//! Keeps a few idle connections to a server that is far away logged in as the reader account.
//!
//! Reading an account then takes one round trip instead of two. The client's bind follows on the same connection and
//! ends the reader's login, so each connection that is used must be replaced.

use std::rc::Rc;
use std::sync::Arc;

use bindproxy_core::time::ProcessTick;

use super::{Need, Pool};
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::connection::exclusive::ExclusiveConnection;
use crate::upstream::reader::Reader;
use crate::upstream::server::Target;

/// The number of idle connections that each worker keeps logged in as the reader account, at each server.
const SPARE_READER_CONNECTIONS: usize = 4;

impl Pool {
    /// Returns the index of the idle connection to a far server that has answered last, among those that can or cannot
    /// read.
    pub(super) fn freshest_far(&self, idle: &[UpstreamConnection], can_read: bool) -> Option<usize> {
        if !idle.last()?.address.distance.is_far() {
            return None;
        }
        let reader = self.routing.borrow_targets().reader.as_ref()?.id();
        freshest(idle, self.now(), |_, connection| connection.can_read(reader) == can_read)
    }

    /// Returns the index of the idle connection to a far server for a bind that needs no read.
    ///
    /// It avoids the reader's connections, because the bind would end their login. It takes one of them only if any
    /// other would need a probe first, which costs the client a round trip. That happens after some mistyped passwords,
    /// when only the connections on which those accounts were read again have answered lately.
    pub(super) fn best_far_for_bind(&self, idle: &[UpstreamConnection], now: ProcessTick) -> Option<usize> {
        let is_ready = |place: &usize| !idle[*place].needs_idle_probe(now);
        let other = self.freshest_far(idle, false);
        other.filter(is_ready).or_else(|| self.freshest_far(idle, true).filter(is_ready)).or(other)
    }

    /// Returns true if a read would be faster on a connection of the pool than on this one.
    pub fn reads_faster_than(&self, own: &ExclusiveConnection) -> bool {
        let Some(reader) = self.routing.targets().reader.clone().filter(|_| own.address().distance.is_far()) else {
            return false;
        };
        !own.connection.can_read(reader.id()) && self.idle_readers(own.target(), &reader) > 0
    }

    /// Starts a replacement for the connection on which a session reads. Logins that are still under way are not
    /// counted, so under load the number of the reader's connections grows with the demand.
    pub fn replace_reader(self: &Rc<Self>, own: &ExclusiveConnection) {
        if let Some(reader) = self.routing.targets().reader.clone().filter(|_| own.address().distance.is_far())
            && self.idle_readers(own.target(), &reader) < SPARE_READER_CONNECTIONS
        {
            self.add_reader(own.target(), &reader);
        }
    }

    /// Tops up the reader's connections to the servers that get new clients. Called every second.
    pub fn refill_reader_connections(self: &Rc<Self>) {
        let targets = self.routing.targets();
        let Some(reader) = targets.reader.as_ref().filter(|_| self.readers_under_way.get() == 0) else { return };
        let is_far = |target: &Target| target.state.addresses.listed().iter().all(|address| address.distance.is_far());
        for target in targets.iter().filter(|target| is_far(target) && targets.takes_new_clients(target)) {
            (self.idle_readers(target, reader)..SPARE_READER_CONNECTIONS).for_each(|_| self.add_reader(target, reader));
        }
    }

    fn idle_readers(&self, target: &Target, reader: &Reader) -> usize {
        let idle = self.idle.borrow();
        idle.get(&target.name).into_iter().flatten().filter(|connection| connection.can_read(reader.id())).count()
    }

    fn add_reader(self: &Rc<Self>, target: &Arc<Target>, reader: &Arc<Reader>) {
        if !target.state.is_healthy() || !reader.can_read_at(&target.name) || self.queued() > 0 {
            return;
        }
        let (pool, target, reader) = (self.clone(), target.clone(), reader.clone());
        self.readers_under_way.set(self.readers_under_way.get() + 1);
        tokio::task::spawn_local(async move {
            pool.log_reader_in(&target, &reader).await;
            pool.readers_under_way.set(pool.readers_under_way.get() - 1);
        });
    }

    async fn log_reader_in(&self, target: &Arc<Target>, reader: &Reader) -> Option<()> {
        let limit = self.routing.targets().policy.connect_timeout_seconds.duration();
        // Leave the freshest ordinary connection alone. Without it, the next ordinary login would have to wait for a
        // probe, or use up one of the reader's connections.
        let idle = self.take_chosen(target, self.now(), |idle| {
            let stays = self.freshest_far(idle, false)?;
            freshest(idle, self.now(), |place, connection| place != stays && !connection.can_read(reader.id()))
        });
        let mut connection = match idle {
            Some(mut idle) => self.passes_probe(&mut idle, limit, &mut None).await.then_some(idle)?,
            None => self
                .open(
                    target,
                    target.state.capacity.permits.try_take()?,
                    Need::Read(None).connect_options(),
                    self.timeouts(limit),
                )
                .await
                .ok()?,
        };
        reader.log_in_ahead(&mut connection, limit).await;
        self.take_back(connection);
        Some(())
    }
}

/// Returns the index of the candidate that has answered last.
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
