//! Lends upstream connections to the sessions of one worker.

pub(crate) mod exclusive;

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thiserror::Error;

use self::exclusive::ExclusiveConnection;
use super::check::diagnosis::{diagnose, silence};
use super::check::{self, CheckError};
use super::connection::UpstreamConnection;
use super::connection::connect::{ConnectError, Dialer};
use super::select::affinity::NameHash;
use super::target::Target;
use super::target::permits::{Grant, Handover, Permit};
use super::target::session_slots::{HeldByClients, SessionSlot, SlotKind};
use super::targets::Targets;
use crate::clock::Tick;
use crate::codec::bind::Bind;
use crate::metrics::Metrics;
use crate::net::stream::Liveness;

/// The purpose for which a session wants a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A simple bind is sent first, so the connection may have any identity before it. If the strategy sends all binds
    /// of one name to one server, this is the name.
    SimpleBind(Option<NameHash>),
    /// A bind of several steps. Between the steps, Samba serves the client as the previous user, so the connection must
    /// be anonymous.
    OpaqueBind,
    /// Operations of an anonymous session.
    Anonymous,
    /// Everything that one client will send, on a new connection. The name is that of [`Need::SimpleBind`].
    Dedicated(Option<NameHash>),
}

impl Need {
    fn slot_kind(self) -> SlotKind {
        match self {
            Self::SimpleBind(_) | Self::OpaqueBind => SlotKind::Bind,
            Self::Anonymous => SlotKind::Stranger,
            Self::Dedicated(_) => SlotKind::Login,
        }
    }

    #[must_use]
    pub fn name(self) -> Option<NameHash> {
        match self {
            Self::SimpleBind(name) | Self::Dedicated(name) => name,
            Self::OpaqueBind | Self::Anonymous => None,
        }
    }

    fn is_met_by(self, connection: &UpstreamConnection) -> bool {
        match self {
            Self::SimpleBind(_) | Self::Dedicated(_) => true,
            Self::OpaqueBind | Self::Anonymous => connection.is_anonymous(),
        }
    }
}

/// How long idle anonymous sessions may take to give their connections back.
const RETURN_GRACE: Duration = Duration::from_millis(20);
/// How long a connection that sharing has made unnecessary waits for the next login.
const SURPLUS_IDLE: Duration = Duration::from_millis(800);
/// The time to connect is divided among at most this many servers. A 64th of it would be too short for any of them.
const MOST_SHARES: u32 = 4;

/// Why no connection was lent. No client request was sent to a directory.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum CheckoutError {
    /// Every connection is in use, and none became free in time: result 51.
    #[error("all connections to the directory are in use")]
    Busy,
    /// The client may not keep a connection, and no other client gave one back in time: result 51.
    #[error("{0}; raise upstreamPolicy.maxConnections")]
    Held(#[from] HeldByClients),
    /// No upstream can be reached: result 52.
    #[error("no directory server can be reached")]
    Unavailable,
}

/// A request from a pool that has no connection left.
#[derive(Clone, Debug)]
pub enum Plea {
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
    targets: RefCell<Arc<Targets>>,
    plead: Box<dyn Fn(Plea)>,
    idle: RefCell<HashMap<Arc<str>, Vec<UpstreamConnection>>>,
    /// Connections reserved for one waiter each, by upstream and the waiter's serial number.
    set_aside: RefCell<HashMap<(Arc<str>, u64), UpstreamConnection>>,
    closes_surplus: Cell<bool>,
}

impl Pool {
    /// `plead` delivers a [`Plea`] to the workers.
    #[must_use]
    pub fn new(
        worker: usize,
        dialer: Arc<Dialer>,
        metrics: Arc<Metrics>,
        targets: Arc<Targets>,
        plead: Box<dyn Fn(Plea)>,
    ) -> Self {
        Self {
            worker,
            dialer,
            metrics,
            targets: RefCell::new(targets),
            plead,
            idle: RefCell::default(),
            set_aside: RefCell::default(),
            closes_surplus: Cell::new(false),
        }
    }

    /// Replaces the upstreams after the configuration was reloaded.
    pub fn use_targets(&self, targets: Arc<Targets>) {
        *self.targets.borrow_mut() = targets;
    }

    pub(super) fn targets(&self) -> Arc<Targets> {
        self.targets.borrow().clone()
    }

    pub(super) fn now(&self) -> Tick {
        self.dialer.clock.now()
    }

    #[must_use]
    pub fn need_of(&self, bind: &Bind) -> Need {
        if bind.is_simple() { Need::SimpleBind(self.targets().affinity_of(bind.name())) } else { Need::OpaqueBind }
    }

    /// Returns whether the strategy lets a session send this bind on the connection that it has.
    #[must_use]
    pub fn is_right_server(&self, attached: &Target, bind: &Bind) -> bool {
        let Some(name) = self.need_of(bind).name() else { return self.targets().has_server_of(attached) };
        // A reload may replace the target of the same server, but not its state.
        match self.targets().upstream_of(name) {
            Some(target) => Arc::ptr_eq(&target.state, &attached.state),
            None => self.targets().has_server_of(attached),
        }
    }

    /// Lends an idle or a new connection, within `connectTimeoutSeconds` in total.
    ///
    /// Upstreams are tried in the order of the strategy, past those that are unreachable or full. If all are full, the
    /// session waits for the first of them. A bind whose name has a server of its own waits for that one, because
    /// another server would count a failure separately.
    pub async fn checkout(&self, need: Need) -> Result<Box<ExclusiveConnection>, CheckoutError> {
        self.find(need).await.map(ExclusiveConnection::new)
    }

    /// Lends a connection to `target` on which an account can be read, within `limit`.
    pub async fn checkout_for_reading(
        &self,
        target: &Arc<Target>,
        limit: Duration,
    ) -> Option<Box<ExclusiveConnection>> {
        self.lend(target, Need::SimpleBind(None), None, limit, limit).await.ok().map(ExclusiveConnection::new)
    }

    pub(super) async fn find(&self, need: Need) -> Result<UpstreamConnection, CheckoutError> {
        let current = self.targets();
        let deadline = self.now().after(current.policy.connect_timeout_seconds.duration());
        let left = || self.now().until(deadline);
        let targets = current.in_order(need.name(), self.now());
        let waits_if_full = need.name().is_some();
        let mut failed: Option<&Arc<Target>> = None;
        let mut full = Vec::new();
        for (index, target) in targets.iter().enumerate() {
            if let Some(failed) = failed.take().filter(|failed| failed.upstream != target.upstream) {
                self.metrics.failover(&failed.upstream, &target.upstream);
            }
            let share = left() / u32::try_from(targets.len() - index).unwrap_or(u32::MAX).min(MOST_SHARES);
            let patience = if targets.len() > 1 { RETURN_GRACE } else { left() };
            let lent = match self.slot_soon(target, need.slot_kind()).await {
                None if !waits_if_full || matches!(need, Need::Dedicated(_)) => Err(Failure::Full),
                slot => self.lend(target, need, slot, patience, share).await,
            };
            match lent {
                Ok(connection) => return Ok(connection),
                Err(Failure::Full) => {
                    full.push(target);
                    if waits_if_full {
                        break;
                    }
                }
                Err(Failure::Unreachable) => failed = Some(target),
            }
        }
        let Some(first) = full.first() else { return Err(CheckoutError::Unavailable) };
        let lent = match need {
            Need::SimpleBind(_) | Need::OpaqueBind => {
                // A login works even if the client cannot keep the connection afterwards.
                for target in &full {
                    if let Ok(connection) = self.lend(target, need, None, Duration::ZERO, left()).await {
                        return Ok(connection);
                    }
                }
                self.lend(first, need, None, left(), left()).await
            }
            Need::Anonymous | Need::Dedicated(_) => match self.slot(first, need.slot_kind(), left()).await {
                Some(slot) => self.lend(first, need, Some(slot), left(), left()).await,
                None => Err(Failure::Full),
            },
        };
        lent.map_err(|failure| match failure {
            Failure::Full => {
                self.metrics.pool_queue().timeouts.inc();
                self.refused(first).map_or(CheckoutError::Busy, CheckoutError::Held)
            }
            Failure::Unreachable => CheckoutError::Unavailable,
        })
    }

    /// Lets the session that has bound on a connection keep it. Returns false if the next bind may need the connection.
    pub(super) async fn keep(
        &self,
        ExclusiveConnection { connection, .. }: &mut ExclusiveConnection,
        kind: SlotKind,
    ) -> bool {
        if connection.slot.is_none() {
            let target = connection.target.clone();
            connection.slot = self.slot_soon(&target, SlotKind::Login).await;
        }
        connection.slot.as_mut().map(|slot| slot.pass_to(kind)).is_some()
    }

    /// Takes a connection from a session that may not keep it.
    pub(super) fn take_away(&self, own: ExclusiveConnection) -> HeldByClients {
        let held = HeldByClients { upstream: own.target().name.clone() };
        self.refused(own.target());
        self.give_back(own);
        held
    }

    /// Takes back a connection that sharing has made unnecessary. Unless a session needs it soon, it is closed, down to
    /// `spare` idle connections to its server.
    pub(super) fn take_back_surplus(self: &Rc<Self>, mut connection: UpstreamConnection, spare: usize) {
        connection.is_surplus = true;
        self.take_back(connection);
        if !self.closes_surplus.replace(true) {
            tokio::task::spawn_local(self.clone().close_surplus(spare));
        }
    }

    async fn close_surplus(self: Rc<Self>, spare: usize) {
        let has_surplus =
            |idle: &Vec<UpstreamConnection>| idle.len() > spare && idle.iter().any(|idle| idle.is_surplus);
        while self.idle.borrow().values().any(has_surplus) {
            tokio::time::sleep(SURPLUS_IDLE / 10).await;
            let now = self.now();
            let is_due = |idle: &mut UpstreamConnection| idle.is_surplus && idle.idle_for(now) >= SURPLUS_IDLE;
            let mut closing = Vec::new();
            for idle in self.idle.borrow_mut().values_mut() {
                let excess = idle.len().saturating_sub(spare);
                closing.extend(idle.extract_if(.., is_due).take(excess));
            }
        }
        self.closes_surplus.set(false);
    }

    /// Takes a connection back, and closes it if it cannot be lent again.
    pub fn give_back(&self, own: ExclusiveConnection) {
        if let Some(connection) = own.release() {
            self.take_back(connection);
        }
    }

    fn take_back(&self, mut connection: UpstreamConnection) {
        let targets = self.targets();
        if !connection.is_reusable() || !targets.is_current(&connection.target) {
            return;
        }
        if !connection.target.state.is_up() {
            // The connection worked, so the upstream counts as reachable.
            connection.target.record_health(Ok(()), &targets.policy.health_check);
        }
        // Dropped last, so that the session that gets the slot also finds the connection.
        let _slot = connection.slot.take();
        let now = self.now();
        let name = connection.target.name.clone();
        match connection.target.state.permits.next_local(self.worker, now) {
            Handover::OtherCore => {}
            Handover::Local { serial, grant } => {
                self.set_aside.borrow_mut().insert((name.clone(), serial), connection);
                if grant.send(Grant::SetAside).is_err() {
                    // The waiter gave up at this moment: serve the next one instead.
                    let returned = self.set_aside.borrow_mut().remove(&(name, serial));
                    if let Some(connection) = returned {
                        self.take_back(connection);
                    }
                }
            }
            Handover::Nobody => {
                connection.rest(now);
                self.idle.borrow_mut().entry(name).or_default().push(connection);
            }
        }
    }

    /// Counts a request that timed out against its server, unless the server has answered others meanwhile: one slow
    /// login, such as one that waits for a second factor, is no outage. `answers` is
    /// [`super::target::TargetState::answers`] before the request.
    pub fn record_timeout(&self, target: &Target, answers: u64, limit: Duration) {
        if target.state.answers() == answers {
            target.record_health(Err(Some(silence(limit))), &self.targets().policy.health_check);
        }
    }

    /// Closes one idle connection to `upstream`, because a session waits for a permit. Returns whether there was one.
    pub fn shed(&self, upstream: &str) -> bool {
        let shed = self.idle.borrow_mut().get_mut(upstream).and_then(|idle| (!idle.is_empty()).then(|| idle.remove(0)));
        shed.is_some()
    }

    /// Closes idle connections that are too old, that the server has closed, or whose upstream is no longer configured.
    /// Called every second.
    pub fn sweep(&self) {
        let now = self.now();
        let targets = self.targets();
        let configured = targets.policy.idle_timeout_seconds.duration();
        let mut closing = Vec::new();
        for idle in self.idle.borrow_mut().values_mut() {
            let mut index = 0;
            while index < idle.len() {
                let connection = &idle[index];
                let age = connection.idle_for(now);
                let gone = match connection.transport.liveness() {
                    Liveness::Quiet => false,
                    Liveness::Readable | Liveness::Closed => {
                        connection.target.state.observe_idle_close(age);
                        true
                    }
                };
                if gone
                    || age >= connection.target.state.keep_idle(configured)
                    || !targets.is_current(&connection.target)
                    || !connection.is_reusable()
                {
                    closing.push(idle.swap_remove(index));
                } else {
                    index += 1;
                }
            }
        }
        self.idle.borrow_mut().retain(|_, idle| !idle.is_empty());
        // Dropped outside the borrow: a permit that is given back may wake a session of this worker.
        drop(closing);
    }

    /// Closes every idle connection.
    pub fn close_all(&self) {
        let all = std::mem::take(&mut *self.idle.borrow_mut());
        drop(all);
    }

    fn take_idle(&self, target: &Arc<Target>, need: Need, now: Tick) -> Option<UpstreamConnection> {
        loop {
            let mut connection = {
                let mut idle = self.idle.borrow_mut();
                let idle = idle.get_mut(&target.name)?;
                let clean = match need {
                    Need::SimpleBind(_) => None,
                    Need::Dedicated(_) => return None,
                    Need::OpaqueBind | Need::Anonymous => idle.iter().rposition(UpstreamConnection::is_anonymous),
                };
                match clean {
                    Some(index) => idle.swap_remove(index),
                    None => idle.pop()?,
                }
            };
            match connection.transport.liveness() {
                Liveness::Quiet if Arc::ptr_eq(&connection.target, target) && connection.is_reusable() => {
                    connection.lend();
                    return Some(connection);
                }
                Liveness::Quiet => {}
                Liveness::Readable | Liveness::Closed => target.state.observe_idle_close(connection.idle_for(now)),
            }
        }
    }

    /// Lends a connection to `target`. Waits up to `patience` while all are in use, then up to `limit` for the server.
    async fn lend(
        &self,
        target: &Arc<Target>,
        need: Need,
        slot: Option<SessionSlot>,
        patience: Duration,
        limit: Duration,
    ) -> Result<UpstreamConnection, Failure> {
        let deadline = self.now().after(limit);
        let left = || self.now().until(deadline);
        // If the directory refuses anonymous binds, a new connection still works.
        if let Some(idle) = self.take_idle(target, need, self.now())
            && let Some(mut connection) = self.prepared(idle, need, left()).await
        {
            connection.slot = slot;
            return Ok(connection);
        }
        let is_dedicated = matches!(need, Need::Dedicated(_));
        let mut connection = loop {
            let granted = match target.state.permits.try_take() {
                Some(permit) => Granted::Permit(permit),
                None if is_dedicated && self.shed(&target.name) => continue,
                None => self.wait(target, patience.min(left())).await?,
            };
            match granted {
                Granted::Permit(permit) => break self.open(target, permit, left()).await?,
                // Closing it makes room for a new one.
                Granted::Connection(_) if is_dedicated => {}
                Granted::Connection(connection) => break connection,
            }
        };
        connection.is_dedicated = is_dedicated;
        let mut connection = self.prepared(connection, need, left()).await.ok_or(Failure::Unreachable)?;
        connection.slot = slot;
        Ok(connection)
    }

    /// Takes a slot of `target` if one is free, or if idle anonymous sessions can give one back in time.
    async fn slot_soon(&self, target: &Target, kind: SlotKind) -> Option<SessionSlot> {
        let patience = if target.state.slots.some_can_be_returned() { RETURN_GRACE } else { Duration::ZERO };
        self.slot(target, kind, patience).await
    }

    async fn slot(&self, target: &Target, kind: SlotKind, patience: Duration) -> Option<SessionSlot> {
        let slots = &target.state.slots;
        if let Some(slot) = slots.try_take(kind) {
            return Some(slot);
        }
        if patience.is_zero() {
            return None;
        }
        let granted = slots.wait(kind).ok()?;
        let _waiting = Waiting::for_connection(self, target);
        tokio::time::timeout(patience, granted).await.ok()?.ok()
    }

    /// Records that a session got no connection to `target`. Returns the reason if clients that stay connected are the
    /// cause.
    fn refused(&self, target: &Target) -> Option<HeldByClients> {
        let slots = &target.state.slots;
        let held = slots.record_refusal().then(|| HeldByClients { upstream: target.name.clone() })?;
        if slots.is_news(self.now()) {
            tracing::warn!("{held}: new clients can log in and do nothing else; raise upstreamPolicy.maxConnections");
        }
        Some(held)
    }

    async fn open(&self, target: &Arc<Target>, permit: Permit, limit: Duration) -> Result<UpstreamConnection, Failure> {
        let targets = self.targets();
        let health_check = &targets.policy.health_check;
        match check::connect_for_client(&self.dialer, target, permit, &targets, limit).await {
            Ok(connection) => Ok(connection),
            Err(error) => {
                target.record_health(Err(diagnose(target, &error)), health_check);
                target.metrics.connect_failure(error.kind());
                tracing::debug!(upstream = %target.name, %error, "cannot connect");
                if matches!(error, CheckError::Connect(ConnectError::NoDescriptor { .. })) {
                    // Idle connections to other directories hold file descriptors that are needed now.
                    self.close_all();
                    return Err(Failure::Full);
                }
                Err(Failure::Unreachable)
            }
        }
    }

    /// Waits in the queue of `target` for a connection.
    async fn wait(&self, target: &Arc<Target>, limit: Duration) -> Result<Granted, Failure> {
        if limit.is_zero() {
            return Err(Failure::Full);
        }
        let place = target.state.permits.wait(self.worker, self.now()).map_err(|_| Failure::Full)?;
        let _waiting = Waiting::for_connection(self, target);
        (self.plead)(Plea::ShedIdle(target.name.clone()));
        match tokio::time::timeout(limit, place.granted).await {
            Ok(Ok(Grant::Permit(permit))) => Ok(Granted::Permit(permit)),
            Ok(Ok(Grant::SetAside)) => {
                let set_aside = self.set_aside.borrow_mut().remove(&(target.name.clone(), place.serial));
                set_aside.map(Granted::Connection).ok_or(Failure::Unreachable)
            }
            Ok(Err(_)) => Err(Failure::Unreachable),
            Err(_) => {
                // A connection may have been set aside between the deadline and this line.
                let late = self.set_aside.borrow_mut().remove(&(target.name.clone(), place.serial));
                late.map(Granted::Connection).ok_or(Failure::Full)
            }
        }
    }

    async fn prepared(
        &self,
        mut connection: UpstreamConnection,
        need: Need,
        limit: Duration,
    ) -> Option<UpstreamConnection> {
        if need.is_met_by(&connection) {
            return Some(connection);
        }
        match connection.become_anonymous(limit).await {
            Ok(true) => Some(connection),
            Ok(false) => {
                tracing::debug!(upstream = %connection.target.name, "the directory refuses an anonymous bind");
                None
            }
            Err(error) => {
                tracing::debug!(upstream = %connection.target.name, %error, "cannot make a connection anonymous");
                None
            }
        }
    }
}

enum Granted {
    Permit(Permit),
    Connection(UpstreamConnection),
}

enum Failure {
    Full,
    Unreachable,
}

/// Counts a session as waiting for a connection to `target` until dropped.
struct Waiting<'a> {
    pool: &'a Pool,
    target: &'a Target,
}

impl<'a> Waiting<'a> {
    fn for_connection(pool: &'a Pool, target: &'a Target) -> Self {
        target.state.waiting.fetch_add(1, Ordering::Relaxed);
        pool.metrics.pool_queue().waiting.inc();
        (pool.plead)(Plea::ReturnIdle);
        Self { pool, target }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.target.state.waiting.fetch_sub(1, Ordering::Relaxed);
        self.pool.metrics.pool_queue().waiting.dec();
    }
}
