//! The sessions of one identity on one worker, and the connections that they share.
//!
//! Invariant: a logged-in session uses only connections that were bound no earlier than itself. Active Directory fixes
//! the rights of a connection at its bind, so an older one could have rights that the account has lost.

pub mod anonymous;
mod claim;
pub mod paging;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, Waker};

use super::line::{Line, PagingPlace, Role, TURN_BYTES};
use super::seat::{Backlog, Seat, Serial};
use crate::config::SharingMode;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::pool::Pool;
use crate::upstream::target::Target;
use crate::upstream::target::session_slots::Hold;
use crate::upstream::targets::Targets;

/// Sessions that have lost their last connection are disconnected in this many batches.
const DISMISSAL_BATCHES: u32 = 30;

/// The part of `upstreamPolicy.sharing` that applies to one worker.
#[derive(Clone, Copy)]
pub struct Limits {
    pub mode: SharingMode,
    /// For each identity and server.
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

/// The resources of a worker that all its groups use.
pub struct Resources {
    pub pool: Rc<Pool>,
    pub limits: Cell<Limits>,
    last_serial: Cell<u64>,
    backlog: Rc<Backlog>,
    buffer: RefCell<Box<[u8]>>,
}

impl Resources {
    pub fn new(pool: Rc<Pool>, limits: Limits) -> Rc<Self> {
        let buffer = RefCell::new(vec![0; TURN_BYTES].into_boxed_slice());
        Rc::new(Self { pool, limits: Cell::new(limits), last_serial: Cell::new(0), backlog: Rc::default(), buffer })
    }

    /// Removes the answers that have passed from memory.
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
    /// The group opens connections as it needs them.
    Anonymous,
    /// The group has only the connections that its members brought.
    LoggedIn,
}

pub struct Group {
    pub kind: Kind,
    pub resources: Rc<Resources>,
    /// The number of sessions, including those that still have their own connection.
    pub members: Cell<usize>,
    /// The idle members that still have their own connection.
    pub to_remind: RefCell<BTreeMap<Serial, Waker>>,
    pub has_reminder: Cell<bool>,
    seats: RefCell<BTreeMap<Serial, Rc<Seat>>>,
    /// The newest first.
    lines: RefCell<Vec<Rc<Line>>>,
    /// The sessions that wait for a paging place.
    pagers: RefCell<VecDeque<Rc<Seat>>>,
    opening: anonymous::Opening,
}

impl Group {
    pub fn new(kind: Kind, resources: Rc<Resources>) -> Rc<Self> {
        Rc::new(Self {
            kind,
            resources,
            members: Cell::new(0),
            to_remind: RefCell::default(),
            has_reminder: Cell::new(false),
            seats: RefCell::default(),
            lines: RefCell::default(),
            pagers: RefCell::default(),
            opening: anonymous::Opening::default(),
        })
    }

    /// Returns whether sharing is allowed and would save connections.
    pub fn is_crowded(&self) -> bool {
        let limits = self.resources.limits.get();
        let is_allowed = match limits.mode {
            SharingMode::Off => false,
            SharingMode::Anonymous => self.kind == Kind::Anonymous,
            SharingMode::SameCredentials => true,
        };
        is_allowed && self.members.get() > limits.connections
    }

    pub fn add_seat(&self, login: Serial, server: &Arc<Target>) -> Rc<Seat> {
        let seat = Seat::new(login, server.clone(), self.resources.backlog.clone());
        let mut seats = self.seats.borrow_mut();
        self.resources.pool.metrics.sharing.identities.add(i64::from(seats.is_empty()));
        seats.insert(login, seat.clone());
        seat
    }

    pub fn remove_seat(&self, seat: &Seat) {
        self.seats.borrow_mut().remove(&seat.login);
        self.resources.pool.metrics.sharing.identities.sub(i64::from(self.seats.borrow().is_empty()));
        self.stop_paging(seat);
    }

    /// Shares a connection whose last bind had the number `bound`.
    pub fn add_line(self: &Rc<Self>, bound: Serial, connection: UpstreamConnection) -> Rc<Line> {
        let line = Line::new(bound, connection, self.resources.limits.get().in_flight);
        line.is_wanted.set(self.wants(&line.target));
        let mut lines = self.lines.borrow_mut();
        let place = lines.partition_point(|newer| newer.bound > bound);
        lines.insert(place, line.clone());
        tokio::task::spawn_local(self.clone().run(line.clone()));
        line
    }

    fn wants(&self, server: &Arc<Target>) -> bool {
        let targets = self.resources.pool.targets();
        match self.kind {
            Kind::Anonymous => targets.takes_new_clients(server),
            Kind::LoggedIn => targets.has_server_of(server),
        }
    }

    /// Returns how well a line suits a session, the lowest being best, or `None` if the session must not use it.
    ///
    /// A logged-in session stays with its server as long as it can, because a replica may not have its writes yet.
    fn rank(&self, line: &Line, seat: &Seat) -> Option<(bool, bool)> {
        let is_good = line.has_good_server();
        match self.kind {
            _ if !line.is_serving() => None,
            Kind::Anonymous => is_good.then_some((false, false)),
            Kind::LoggedIn => (line.bound >= seat.login).then(|| (!is_good, !line.leads_to(&seat.server.borrow()))),
        }
    }

    /// Returns the line for the next request of a session.
    pub fn choose(&self, seat: &Seat) -> Option<Rc<Line>> {
        let lines = self.lines.borrow();
        let ranked = lines.iter().filter_map(|line| Some(((self.rank(line, seat)?, line.load.get()), line)));
        ranked.min_by_key(|(order, _)| *order).map(|(_, line)| line.clone())
    }

    /// Returns a line to `server` that was bound after `login`.
    pub fn newer_line(&self, login: Serial, server: &Target) -> Option<Rc<Line>> {
        self.lines
            .borrow()
            .iter()
            .find(|line| line.is_serving() && line.leads_to(server) && line.bound > login)
            .cloned()
    }

    /// Retires the oldest line to `server` in favour of a newer connection, and returns its hold.
    pub fn make_way(&self, newer: Serial, server: &Target) -> Option<Hold> {
        let lines = self.lines.borrow();
        let oldest = lines.iter().rfind(|line| line.is_serving() && line.leads_to(server) && line.bound < newer)?;
        // A line that stays in use without a hold would take a connection that is reserved for binds.
        if matches!(*oldest.paging.borrow(), PagingPlace::Taken(..)) {
            return None;
        }
        oldest.take_hold().inspect(|_| oldest.role.set(Role::Retiring))
    }

    /// Retires the lines that the group does not need, gives them back when they are unused, and serves the sessions that
    /// wait for a paging place.
    pub fn tidy(&self) {
        let lines = self.lines.borrow().clone();
        for (place, line) in lines.iter().enumerate() {
            if line.is_serving() && !self.needs(line, &lines[..place]) {
                line.role.set(Role::Retiring);
            }
            if line.role.get() == Role::Retiring
                && !line.is_used()
                && let Some(connection) = line.end()
            {
                self.resources.pool.take_back_surplus(connection, self.resources.limits.get().connections);
            }
        }
        self.lines.borrow_mut().retain(|line| line.role.get() != Role::Ended);
        self.serve_pagers();
    }

    fn needs(&self, line: &Line, newer: &[Rc<Line>]) -> bool {
        let seats = self.seats.borrow();
        let mut newer = newer.iter().filter(|newer| newer.is_serving());
        match self.kind {
            Kind::Anonymous => line.is_wanted.get() && newer.count() < self.most_anonymous_lines().min(seats.len()),
            Kind::LoggedIn => {
                let is_usable = seats.first_key_value().is_some_and(|(oldest, _)| *oldest <= line.bound);
                let most = self.resources.limits.get().connections.min(seats.len());
                let has_room = newer.clone().filter(|newer| newer.leads_to(&line.target)).count() < most;
                is_usable && has_room && (line.is_wanted.get() || !newer.any(|newer| newer.is_wanted.get()))
            }
        }
    }

    /// Follows changes of the configuration and of the servers. Called every second.
    pub fn sweep(&self) {
        let pool = &self.resources.pool;
        for line in self.lines.borrow().iter() {
            line.is_wanted.set(self.wants(&line.target));
            let max_idle = pool.targets().policy.idle_timeout_seconds.duration();
            line.sweep(pool.now(), self.resources.limits.get().in_flight, max_idle);
        }
        self.free_forgotten_places();
        self.tidy();
    }

    async fn run(self: Rc<Self>, line: Rc<Line>) {
        let Resources { pool, limits, backlog, buffer, last_serial: _ } = &*self.resources;
        let ended = poll_fn(|cx| {
            // Before the read, so that only answers count that the sessions had a chance to pass on.
            if let cut @ 1.. = backlog.enforce(limits.get().backlog_bytes) {
                pool.metrics.sharing.backlog_closed.inc_by(cut);
            }
            let polled = line.poll(cx, &mut buffer.borrow_mut(), |notification| {
                let seats = self.seats.borrow();
                seats.values().filter(|seat| seat.line.get() == line.bound).for_each(|seat| seat.deliver(notification));
            });
            let may_be_free = line.role.get() == Role::Retiring || matches!(*line.paging.borrow(), PagingPlace::Left);
            if may_be_free && matches!(polled, Poll::Pending) {
                self.tidy();
            }
            polled
        });
        if let Err(error) = ended.await {
            tracing::debug!(upstream = %line.target.name, %error, "shared connection lost");
            drop(line.end());
            self.tidy();
            Box::pin(self.dismiss_stranded()).await;
        }
    }

    /// Interrupts the sessions that have no connection left. It takes `connectTimeoutSeconds`, so that thousands of
    /// clients do not return at once.
    async fn dismiss_stranded(&self) {
        let is_stranded = |seat: &&Rc<Seat>| self.kind == Kind::LoggedIn && self.choose(seat).is_none();
        let stranded: Vec<Rc<Seat>> = self.seats.borrow().values().filter(is_stranded).cloned().collect();
        let pause = self.resources.pool.targets().policy.connect_timeout_seconds.duration() / DISMISSAL_BATCHES;
        for batch in stranded.chunks(stranded.len().div_ceil(DISMISSAL_BATCHES as usize).max(1)) {
            // A new login may have brought a connection meanwhile. A busy session finds out at its next request.
            batch.iter().filter(is_stranded).filter(|seat| !seat.is_busy()).for_each(|seat| seat.lose());
            tokio::time::sleep(pause).await;
        }
    }
}
