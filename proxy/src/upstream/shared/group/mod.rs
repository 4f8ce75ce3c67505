//! The sessions of one identity on one worker, and the connections that they share.
//!
//! Invariant: a logged-in session uses only connections that were bound no earlier than its own login. Active Directory
//! determines the rights of a connection at its bind, so an older connection could have rights that the account has
//! lost.

pub mod anonymous;
mod claim;
pub mod paging;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, Waker};

use bindproxy_core::client_origin::ClientOrigin;

use super::connection::{PagingPlace, Role, SharedConnection, YIELD_AFTER_BYTES};
use super::queue::{Backlog, ChannelQueue, Serial};
use crate::config::SharingMode;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::session_slots::SessionSlot;
use crate::upstream::pool::Pool;
use crate::upstream::targets::Targets;
use bindproxy_core::failover::Advice;

/// The part of `upstreamPolicy.sharing` that applies to one worker.
#[derive(Clone, Copy)]
pub struct Limits {
    pub mode: SharingMode,
    /// The number of shared connections for each identity and server.
    pub connections: usize,
    pub after: std::time::Duration,
    in_flight: usize,
    backlog_bytes: usize,
}

impl Limits {
    pub fn of(targets: &Targets, workers: usize) -> Self {
        let sharing = &targets.policy.sharing;
        Self {
            mode: sharing.effective_mode(targets.request_password_policy),
            connections: (sharing.connections as usize).div_ceil(workers),
            after: std::time::Duration::from_millis(sharing.after_milliseconds.into()),
            in_flight: sharing.max_in_flight as usize,
            backlog_bytes: sharing.max_backlog_bytes as usize,
        }
    }
}

/// The resources of a worker that all its groups of connection-sharing sessions use.
pub struct Resources {
    pub pool: Rc<Pool>,
    pub limits: Cell<Limits>,
    last_serial: Cell<u64>,
    backlog: Rc<Backlog>,
    buffer: RefCell<Box<[u8]>>,
}

impl Resources {
    pub fn new(pool: Rc<Pool>, limits: Limits) -> Rc<Self> {
        let buffer = RefCell::new(vec![0; YIELD_AFTER_BYTES].into_boxed_slice());
        Rc::new(Self { pool, limits: Cell::new(limits), last_serial: Cell::new(0), backlog: Rc::default(), buffer })
    }

    /// Erases from memory the answers that have been passed on to clients.
    pub fn wipe(&self) {
        self.buffer.borrow_mut().fill(0);
        self.backlog.free_spare_buffers();
    }

    pub fn next_serial(&self) -> Serial {
        self.last_serial.set(self.last_serial.get() + 1);
        Serial(self.last_serial.get())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A group of anonymous sessions. It opens connections as it needs them.
    Anonymous,
    /// A group of logged-in sessions. It has only the connections on which its sessions have logged in.
    LoggedIn,
}

pub struct Group {
    pub kind: Kind,
    /// The origin of all its sessions.
    origin: ClientOrigin,
    pub resources: Rc<Resources>,
    /// The number of sessions, including those that still have their own connection. Other workers read it.
    pub members: Arc<AtomicUsize>,
    /// The idle sessions of the group that still have their own connection.
    pub to_remind: RefCell<BTreeMap<Serial, Waker>>,
    pub has_reminder: Cell<bool>,
    queues: RefCell<BTreeMap<Serial, Rc<ChannelQueue>>>,
    /// The newest first.
    connections: RefCell<Vec<Rc<SharedConnection>>>,
    /// The sessions that wait for their turn to run paged searches on one of the shared connections.
    pagers: RefCell<VecDeque<Rc<ChannelQueue>>>,
    opening: anonymous::Opening,
    /// True if the last periodic check found a shared connection whose sessions must move to another server.
    was_leaving: Cell<bool>,
}

impl Group {
    pub fn new(kind: Kind, origin: ClientOrigin, resources: Rc<Resources>) -> Rc<Self> {
        Rc::new(Self {
            kind,
            origin,
            resources,
            members: Arc::default(),
            to_remind: RefCell::default(),
            has_reminder: Cell::new(false),
            queues: RefCell::default(),
            connections: RefCell::default(),
            pagers: RefCell::default(),
            opening: anonymous::Opening::default(),
            was_leaving: Cell::new(false),
        })
    }

    /// Returns whether sharing is allowed and would save connections.
    pub fn is_crowded(&self) -> bool {
        let limits = self.resources.limits.get();
        let is_allowed = match limits.mode {
            SharingMode::Off => false,
            SharingMode::Anonymous => self.kind == Kind::Anonymous,
            SharingMode::SameCredentials | SharingMode::WhenNeeded => true,
        };
        is_allowed && self.members.load(Ordering::Relaxed) > limits.connections
    }

    pub fn add_queue(&self, login: Serial, server: &Arc<Target>) -> Rc<ChannelQueue> {
        let queue = ChannelQueue::new(login, server.clone(), self.resources.backlog.clone());
        let mut queues = self.queues.borrow_mut();
        self.resources.pool.metrics.sharing.identities.add(i64::from(queues.is_empty()));
        queues.insert(login, queue.clone());
        queue
    }

    pub fn remove_queue(&self, queue: &ChannelQueue) {
        self.queues.borrow_mut().remove(&queue.login);
        self.resources.pool.metrics.sharing.identities.sub(i64::from(self.queues.borrow().is_empty()));
        self.stop_paging(queue);
    }

    /// Adds a connection to the group. `bound` is the serial number of its last bind.
    pub fn add_connection(self: &Rc<Self>, bound: Serial, connection: UpstreamConnection) -> Rc<SharedConnection> {
        let shared = SharedConnection::new(bound, connection, self.resources.limits.get().in_flight);
        shared.is_wanted.set(self.wants(&shared.target, &shared.address));
        let mut connections = self.connections.borrow_mut();
        let place = connections.partition_point(|newer| newer.bound > bound);
        connections.insert(place, shared.clone());
        tokio::task::spawn_local(self.clone().run(shared.clone()));
        shared
    }

    fn wants(&self, server: &Arc<Target>, address: &Address) -> bool {
        let targets = self.resources.pool.routing.targets();
        if address.plan().has_better {
            return false;
        }
        match self.kind {
            Kind::Anonymous => targets.takes_new_clients(server),
            Kind::LoggedIn => targets.has_server_of(server),
        }
    }

    /// Returns how well a connection suits a session, the lowest being best, or `None` if the session must not use it.
    ///
    /// A logged-in session stays with its server as long as it can, because a replica may not have its writes yet.
    fn rank(&self, shared: &SharedConnection, queue: &ChannelQueue) -> Option<(bool, bool)> {
        let is_good = shared.has_good_server();
        match self.kind {
            _ if !shared.is_serving() => None,
            Kind::Anonymous => is_good.then_some((false, false)),
            Kind::LoggedIn => {
                (shared.bound >= queue.login).then(|| (!is_good, !shared.leads_to(&queue.server.borrow())))
            }
        }
    }

    /// Returns the connection for the next request of a session. Among equally good connections it is the oldest,
    /// because the newest logins can use no other connection if a slow client occupies theirs.
    pub fn choose(&self, queue: &ChannelQueue) -> Option<Rc<SharedConnection>> {
        let connections = self.connections.borrow();
        let order = |shared: &SharedConnection| {
            Some((self.rank(shared, queue)?, shared.slow_reader.get().is_some(), shared.load.get()))
        };
        let ranked = connections.iter().rev().filter_map(|shared| Some((order(shared)?, shared)));
        ranked.min_by_key(|(order, _)| *order).map(|(_, shared)| shared.clone())
    }

    /// Returns a connection to `server` that was bound after `login`.
    pub fn newer_connection(&self, login: Serial, server: &Target) -> Option<Rc<SharedConnection>> {
        self.connections
            .borrow()
            .iter()
            .find(|shared| shared.is_serving() && shared.leads_to(server) && shared.bound > login)
            .cloned()
    }

    /// Stops using the oldest shared connection to `server` in favor of a newer one. Returns the old connection's slot,
    /// which is the permission to keep a connection.
    pub fn make_way(&self, newer: Serial, server: &Target) -> Option<SessionSlot> {
        let connections = self.connections.borrow();
        let oldest = connections
            .iter()
            .rfind(|shared| shared.is_serving() && shared.leads_to(server) && shared.bound < newer)?;
        // A connection with a paged search stays in use, so it must keep its slot (the permission to keep a
        // connection). Otherwise, it would use up one of the connections that are reserved for binds.
        if matches!(*oldest.paging.borrow(), PagingPlace::Taken(..)) {
            return None;
        }
        oldest.take_slot().inspect(|_| oldest.role.set(Role::Retiring))
    }

    /// Stops sending requests on the shared connections that the sessions do not need, and returns them to the pool
    /// when they are unused. Also serves the sessions that wait for their turn to run paged searches.
    pub fn tidy(&self) {
        let connections = self.connections.borrow().clone();
        for (place, shared) in connections.iter().enumerate() {
            if shared.is_serving() && !self.needs(shared, &connections[..place]) {
                shared.role.set(Role::Retiring);
            }
            if shared.role.get() == Role::Retiring
                && !shared.is_used()
                && let Some(connection) = shared.end()
            {
                self.resources.pool.take_back_surplus(connection, self.resources.limits.get().connections);
            }
        }
        self.connections.borrow_mut().retain(|shared| shared.role.get() != Role::Ended);
        self.serve_pagers();
    }

    fn needs(&self, shared: &SharedConnection, newer: &[Rc<SharedConnection>]) -> bool {
        let queues = self.queues.borrow();
        let mut newer = newer.iter().filter(|newer| newer.is_serving());
        match self.kind {
            Kind::Anonymous => {
                shared.is_wanted.get() && newer.count() < self.max_anonymous_connections().min(queues.len())
            }
            Kind::LoggedIn => {
                let is_usable = queues.first_key_value().is_some_and(|(oldest, _)| *oldest <= shared.bound);
                let most = self.resources.limits.get().connections.min(queues.len());
                let has_room = newer.clone().filter(|newer| newer.leads_to(&shared.target)).count() < most;
                is_usable && has_room && (shared.is_wanted.get() || !newer.any(|newer| newer.is_wanted.get()))
            }
        }
    }

    /// Follows changes of the configuration and of the servers. Called every second.
    pub fn sweep(&self) {
        let pool = &self.resources.pool;
        for shared in self.connections.borrow().iter() {
            shared.is_wanted.set(self.wants(&shared.target, &shared.address));
            let max_idle = pool.routing.targets().policy.idle_timeout_seconds.duration();
            if self.kind == Kind::Anonymous && shared.is_serving() && shared.is_due_for_probe(pool.now()) {
                // Return the connection to the pool, which probes it before its next use.
                shared.role.set(Role::Retiring);
            }
            shared.sweep(pool.now(), self.resources.limits.get().in_flight, max_idle);
        }
        self.free_forgotten_places();
        self.follow_servers();
    }

    fn follow_servers(&self) {
        let (pool, connections) = (&self.resources.pool, self.connections.borrow().clone());
        let mut has_left = false;
        for shared in connections {
            let Some(route) = &shared.route else { continue };
            match pool.routing.targets().advice(route, shared.opened, pool.now()) {
                Advice::Stay => continue,
                Advice::CutOff if !self.is_finishing(&shared) => drop(shared.end()),
                Advice::Leave if self.is_overdue(&shared) => {
                    shared.vacate_paging_place();
                    shared.role.set(Role::Retiring);
                }
                Advice::Leave | Advice::CutOff if shared.is_serving() => shared.role.set(Role::Retiring),
                Advice::Leave | Advice::CutOff => {}
            }
            has_left = true;
        }
        self.tidy();
        // A session that was still busy during the last periodic check may have lost its connection since.
        if self.was_leaving.replace(has_left) || has_left {
            self.dismiss_stranded();
        }
    }

    async fn run(self: Rc<Self>, shared: Rc<SharedConnection>) {
        let Resources { pool, limits, backlog, buffer, last_serial: _ } = &*self.resources;
        let ended = poll_fn(|cx| {
            let limit = limits.get().backlog_bytes;
            backlog.enforce(limit);
            let may_read = shared.may_read(cx, backlog, limit, || pool.now());
            if let cut @ 1.. = backlog.cut_off.take() {
                pool.metrics.sharing.backlog_closed.inc_by(cut);
            }
            if self.kind == Kind::Anonymous && shared.slow_reader.get().is_some() && shared.is_serving() {
                // The group opens another connection to replace this one.
                shared.role.set(Role::Retiring);
            }
            let polled = shared.poll(cx, may_read.then_some(&mut **buffer.borrow_mut()), |notification| {
                let queues = self.queues.borrow();
                queues
                    .values()
                    .filter(|queue| queue.connection.get() == shared.bound)
                    .for_each(|queue| queue.deliver(notification));
            });
            let may_be_free =
                shared.role.get() == Role::Retiring || matches!(*shared.paging.borrow(), PagingPlace::Left);
            if may_be_free && matches!(polled, Poll::Pending) {
                self.tidy();
            }
            polled
        });
        if let Err(error) = ended.await {
            tracing::debug!(upstream = %shared.target.name, %error, "shared connection lost");
            drop(shared.end());
            self.tidy();
            self.dismiss_stranded();
        }
    }

    /// Interrupts the sessions that have no connection left. A session that is busy with something else finds out at
    /// its next request.
    fn dismiss_stranded(&self) {
        if self.kind == Kind::LoggedIn {
            let queues = self.queues.borrow();
            let stranded = queues.values().filter(|queue| !queue.is_busy() && self.choose(queue).is_none());
            stranded
                .filter(|queue| !self.paged_by(queue).is_some_and(|shared| self.is_finishing(&shared)))
                .for_each(|queue| queue.lose());
        }
    }
}
