//! The connection pool of one worker, from which its sessions check out upstream connections.
//!
//! [`Pool::checkout`] is the entry point. `failover` goes through the servers, `checkout` finds a connection to one of
//! them, and `idle` takes it back. Every open connection needs a *permit*. A connection that a client keeps after its
//! bind also needs a *slot*. There are fewer slots than permits, and the remaining connections are reserved for binds.

mod checkout;
mod failover;
mod idle;
pub(crate) mod probing_read;
mod readers;
mod redispatch;
mod slots;

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::time::ProcessTick;
use thiserror::Error;
use tokio::sync::{Notify, Semaphore};

use self::checkout::ConnectTimeouts;
use super::check::ConnectOptions;
use super::routing::Routing;
use super::targets::Targets;
use crate::codec::bind::Bind;
use crate::directory_server::affinity::NameHash;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::implicit_login::FirstUse;
use crate::directory_server::endpoint::session_slots::{HeldByClients, SlotKind};
use crate::directory_server::endpoint::{Target, TargetState};
use crate::metrics::Metrics;
use bindproxy_core::failover::{MAX_SERVER_PAUSE, Tier};

/// The purpose for which a session wants a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A simple bind is sent first, so the connection may have any identity before it. If the strategy sends all binds
    /// of one name to one server, the variant holds the hash of that name.
    SimpleBind(Option<NameHash>),
    /// Like [`Need::SimpleBind`], but [`Pool::read_account`] comes first. An idle connection may be checked out before
    /// it is probed for liveness, because the probe is then sent together with that account read.
    Read(Option<NameHash>),
    /// Like [`Need::SimpleBind`], on a new connection.
    SecondTry(Option<NameHash>),
    /// A bind of several steps, such as SASL. Between the steps, Samba serves the client as the previous user of the
    /// connection, so the connection must be anonymous.
    OpaqueBind,
    /// Operations of an anonymous session.
    Anonymous,
    /// Like [`Need::Anonymous`], on a connection that no client has used.
    Unused,
    /// A new connection for everything that one client will send. The name hash has the same meaning as in
    /// [`Need::SimpleBind`].
    Dedicated(Option<NameHash>),
}

impl Need {
    fn slot_kind(self) -> SlotKind {
        match self {
            Self::SimpleBind(_) | Self::Read(_) | Self::SecondTry(_) | Self::OpaqueBind => SlotKind::Bind,
            Self::Anonymous | Self::Unused => SlotKind::Unauthenticated,
            Self::Dedicated(_) => SlotKind::Login,
        }
    }

    pub fn name(self) -> Option<NameHash> {
        match self {
            Self::SimpleBind(name) | Self::Read(name) | Self::SecondTry(name) | Self::Dedicated(name) => name,
            Self::OpaqueBind | Self::Anonymous | Self::Unused => None,
        }
    }

    fn connect_options(self, origin: ClientOrigin) -> ConnectOptions {
        let first_use = match self {
            Self::SimpleBind(_) | Self::Read(_) | Self::SecondTry(_) | Self::Dedicated(_) => FirstUse::Bind,
            Self::OpaqueBind | Self::Anonymous | Self::Unused => FirstUse::Anonymous,
        };
        ConnectOptions { origin, first_use, needs_probe: false }
    }

    fn is_met_by(self, connection: &UpstreamConnection) -> bool {
        match self {
            Self::SimpleBind(_) | Self::Read(_) | Self::SecondTry(_) | Self::Dedicated(_) => true,
            Self::OpaqueBind | Self::Anonymous | Self::Unused => connection.is_anonymous(),
        }
    }
}

/// How long idle anonymous sessions may take to give their connections back.
const SLOT_RETURN_WAIT: Duration = Duration::from_millis(20);
/// Each server gets a head start: a share of `connectTimeoutSeconds` that passes before the next server is tried too.
/// The timeout is divided among at most this many servers. With 64 servers from DNS, each would otherwise get 47 ms,
/// and one that merely needs longer for its handshake would be overtaken and counted as failing.
const MAX_HEAD_STARTS: u32 = 4;

/// Why no connection was checked out. No client request was sent to a directory.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum CheckoutError {
    /// Every connection is in use, and none became free in time.
    #[error("all connections to the directory are in use")]
    Busy,
    /// Other clients hold all the connections that may be kept beyond a bind, and none of them gave one back in time.
    #[error("{0}; raise upstreamPolicy.maxConnections")]
    Held(#[from] HeldByClients),
    /// No upstream can be reached.
    #[error("no directory server can be reached")]
    Unavailable,
}

/// A request from a pool that has no connection left.
#[derive(Clone, Debug)]
pub enum ReclaimRequest {
    /// Asks the other workers to close one idle connection to this upstream.
    ShedIdle(Arc<str>),
    /// Asks the idle sessions of every worker to give their connections back, if they are anonymous or can share one.
    ReturnIdle,
}

/// The idle connections of one worker.
pub struct Pool {
    worker: usize,
    dialer: Arc<Dialer>,
    pub(super) metrics: Arc<Metrics>,
    pub routing: Routing,
    reclaim: Box<dyn Fn(ReclaimRequest)>,
    idle: RefCell<HashMap<Arc<str>, Vec<UpstreamConnection>>>,
    /// Connections that are each reserved for one waiting session, by upstream and by that session's serial number.
    set_aside: RefCell<HashMap<(Arc<str>, u64), UpstreamConnection>>,
    closes_surplus: Cell<bool>,
    /// True while a task tops up the spare connections of the service account.
    is_refilling: Cell<bool>,
    /// Limits the spare connections that are being opened at the same time.
    spare_connects: Semaphore,
    /// Notified when a server may be short of connections.
    pub(super) shortage: Notify,
}

impl Pool {
    /// `reclaim` delivers a [`ReclaimRequest`] to the workers.
    pub fn new(
        worker: usize,
        dialer: Arc<Dialer>,
        metrics: Arc<Metrics>,
        targets: Arc<Targets>,
        reclaim: Box<dyn Fn(ReclaimRequest)>,
    ) -> Self {
        Self {
            worker,
            routing: Routing::new(targets, dialer.clock),
            dialer,
            metrics,
            reclaim,
            idle: RefCell::default(),
            set_aside: RefCell::default(),
            closes_surplus: Cell::new(false),
            is_refilling: Cell::new(false),
            spare_connects: Semaphore::new(readers::MAX_SPARES_OF_WORKER),
            shortage: Notify::new(),
        }
    }

    /// Returns the number of sessions, of all workers, that wait for a connection.
    pub fn queued(&self) -> usize {
        self.routing.borrow_targets().iter().map(|target| target.state.capacity.permits.waiting()).sum()
    }

    pub(super) fn now(&self) -> ProcessTick {
        self.dialer.clock.now()
    }

    pub fn need_of(&self, bind: &Bind) -> Need {
        if bind.is_simple() {
            Need::SimpleBind(self.routing.targets().affinity_of(bind.name()))
        } else {
            Need::OpaqueBind
        }
    }

    /// Checks out an idle or a new connection. Each attempt waits for a slow server for the longer of
    /// `connectTimeoutSeconds` and `requestTimeoutSeconds`. The wait for a free connection is limited by the connect timeout.
    ///
    /// Upstreams are tried in the order of the strategy, past those that are unreachable or full. If all are full, the
    /// session waits for the first of them. With `Affinity`, a bind waits for the server of its name, because another
    /// server would count a failure separately.
    ///
    /// Unless `Affinity` decides, the session's `last` server comes first while it is fit for new clients. An
    /// application that has just added an entry would not find it at a replica that is a moment behind.
    pub async fn checkout(
        &self,
        need: Need,
        origin: ClientOrigin,
        last: Option<&TargetState>,
    ) -> Result<Box<ExclusiveConnection>, CheckoutError> {
        self.find(need, origin, last).await.map(ExclusiveConnection::new)
    }

    /// Checks out a connection to `target` on which an account can be read, within `limit`.
    pub async fn checkout_for_reading(
        &self,
        target: &Arc<Target>,
        origin: ClientOrigin,
        limit: Duration,
    ) -> Option<Box<ExclusiveConnection>> {
        let checkout = self.checkout_at(target, Need::Read(None), origin, None, limit, self.timeouts(limit));
        tokio::time::timeout(limit, checkout).await.ok()?.ok().map(ExclusiveConnection::new)
    }

    /// Returns the timeouts for a connection attempt. The attempt times out only after the full wait, even if its
    /// caller has a shorter limit. Otherwise three account reads would mark down a primary that stalls for a moment.
    fn timeouts(&self, head_start: Duration) -> ConnectTimeouts {
        ConnectTimeouts { head_start, deadline: self.now().after(self.routing.borrow_targets().connection_wait()) }
    }

    /// Tries the servers again after a timeout, for as long as they may merely have paused. A direct client would wait
    /// too, and one that never reconnects would otherwise be lost for good.
    pub(super) async fn find(
        &self,
        need: Need,
        origin: ClientOrigin,
        last: Option<&TargetState>,
    ) -> Result<UpstreamConnection, CheckoutError> {
        let began = self.now();
        let mut attempt_began = began;
        loop {
            match self.try_servers(need, origin, last, attempt_began).await {
                Err(CheckoutError::Unavailable) => {}
                found => return found,
            }
            let now = self.now();
            let waited = now.since(attempt_began) + failover::MIN_ATTEMPT_TIME;
            if waited < self.routing.borrow_targets().connection_wait() || now.since(began) >= MAX_SERVER_PAUSE {
                return Err(CheckoutError::Unavailable);
            }
            attempt_began = now;
        }
    }

    async fn try_servers(
        &self,
        need: Need,
        origin: ClientOrigin,
        last: Option<&TargetState>,
        now: ProcessTick,
    ) -> Result<UpstreamConnection, CheckoutError> {
        let current = self.routing.targets();
        let connect_timeout = current.policy.connect_timeout_seconds.duration();
        let deadline = now.after(connect_timeout);
        let left = || self.now().until(deadline);
        let mut servers = current.in_order(need.name());
        let is_last = |(target, tier): &(Arc<Target>, Tier)| {
            last.is_some_and(|last| std::ptr::eq(last, &*target.state))
                && *tier == Tier::Healthy
                && current.takes_new_clients(target)
        };
        if need.name().is_none()
            && let Some(place) = servers.iter().position(is_last)
        {
            servers[..=place].rotate_right(1);
        }
        // The healthiest servers share the connect timeout. With the default of 3 s, the second of two servers is tried
        // 1.5 s after the first.
        let best = servers.iter().take_while(|(_, tier)| *tier == servers[0].1).count();
        let timeouts = ConnectTimeouts {
            head_start: connect_timeout / u32::try_from(best).unwrap_or(u32::MAX).clamp(1, MAX_HEAD_STARTS),
            deadline: now.after(current.connection_wait()),
        };
        let full = match self.first_to_connect(&servers, need, origin, connect_timeout, timeouts).await {
            Ok(connection) => return Ok(connection),
            Err(full) => full,
        };
        let Some(first) = full.first() else { return Err(CheckoutError::Unavailable) };
        let checked_out = match need {
            Need::SimpleBind(_) | Need::Read(_) | Need::SecondTry(_) | Need::OpaqueBind => {
                // Other clients hold all the connections that may be kept, so try those that are reserved for binds.
                // The client may not keep such a connection, but many clients only want to check a password, and they
                // must not fail because others stay connected.
                for target in &full {
                    if let Ok(connection) = self.checkout_at(target, need, origin, None, Duration::ZERO, timeouts).await
                        && !failover::is_skipped(&connection)
                    {
                        return Ok(connection);
                    }
                }
                self.checkout_at(first, need, origin, None, left(), timeouts).await
            }
            Need::Anonymous | Need::Unused | Need::Dedicated(_) => {
                match self.slot(first, need.slot_kind(), left()).await {
                    Some(slot) => self.checkout_at(first, need, origin, Some(slot), left(), timeouts).await,
                    None => Err(Failure::Full),
                }
            }
        };
        let checked_out =
            checked_out.and_then(|it| if failover::is_skipped(&it) { Err(Failure::Unreachable) } else { Ok(it) });
        checked_out.map_err(|failure| match failure {
            Failure::Full => {
                self.metrics.pool_queue().timeouts.inc();
                self.refused(first).map_or(CheckoutError::Busy, CheckoutError::Held)
            }
            Failure::Unreachable => CheckoutError::Unavailable,
        })
    }
}

enum Failure {
    /// The server has no connection to spare, or this process has no file descriptor.
    Full,
    Unreachable,
}

/// Counts a session as waiting for a connection to `target` until dropped.
#[must_use]
struct Waiting<'a> {
    pool: &'a Pool,
    target: &'a Target,
}

impl<'a> Waiting<'a> {
    fn for_connection(pool: &'a Pool, target: &'a Target) -> Self {
        // The request to give idle connections back reaches every session, so it is sent only once. Sessions that
        // become idle later check for themselves whether others are waiting.
        if target.state.capacity.start_waiting() {
            (pool.reclaim)(ReclaimRequest::ReturnIdle);
        }
        pool.metrics.pool_queue().waiting.inc();
        pool.shortage.notify_one();
        Self { pool, target }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.target.state.capacity.stop_waiting();
        self.pool.metrics.pool_queue().waiting.dec();
    }
}
