//! The addresses of one server. A name such as `corp.example` resolves to all its domain controllers, so each address
//! has a health of its own.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::{Mutex, MutexGuard};

use super::after_refusal::AfterRefusal;
use super::distance::{Distance, SafeIdleTime};
use crate::codec::bind::{Bind, Method};
use crate::directory_server::health::address::AddressHealth;
use crate::directory_server::health::degradation::Degradation;
use crate::directory_server::health::outage::MAX_SERVER_PAUSE;
use crate::directory_server::health::view::BindAnswer;

/// The resolution of `last_heard`. All workers update it, so writing it for every answer would make them contend for
/// it.
const LAST_HEARD_RESOLUTION_MILLISECONDS: u64 = 100;

/// A request that is sent to a server after a long silence still gets this time for its answer.
pub const MIN_WAIT_FOR_SILENT_SERVER: Duration = Duration::from_secs(1);
/// The time within which an open connection is tested, to learn whether a server that accepts no new connections still
/// serves its existing ones.
const SIGN_OF_LIFE_TIME: Duration = Duration::from_secs(10);

/// One address, as all workers see it.
#[derive(Debug)]
pub struct Address {
    /// `None` is a unix socket.
    pub socket: Option<SocketAddr>,
    health: Mutex<AddressHealth>,
    /// This and the following flags copy parts of the address's health state, so that a login can read them without
    /// locking a mutex.
    is_healthy: AtomicBool,
    awaits_binds: AtomicBool,
    /// True if a client's bind has ended in an error or a timeout since the address was last healthy.
    has_failed_bind: AtomicBool,
    /// The number of connections to this address that serve clients.
    connections: AtomicU32,
    /// When a connection that serves clients last received something.
    last_heard: AtomicU64,
    /// When a connection last broke under a request. Whatever broke it may have broken the idle connections too.
    last_break: AtomicU64,
    pub after_refusal: AfterRefusal,
    pub distance: Distance,
    pub safe_idle_time: Mutex<SafeIdleTime>,
    /// If set, the next health check sends a test bind, to see whether the server fails all binds.
    pub suspicious_bind: Mutex<Option<SuspiciousBind>>,
    /// When the first of the certificates in the last full handshake expires, in seconds since 1970.
    pub certificate_expiry: Mutex<Option<i64>>,
}

/// A client's bind that ended in an error or a timeout, instead of its password being accepted or rejected.
#[derive(Clone, Debug)]
pub struct SuspiciousBind {
    pub name: Arc<[u8]>,
    pub answer: BindAnswer,
}

#[derive(Debug, Default)]
pub struct Addresses(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// The addresses from the last DNS lookup, in its order.
    listed: Vec<Arc<Address>>,
    /// The addresses that DNS no longer lists, but that still have connections.
    former: Vec<Arc<Address>>,
    /// True if DNS has said, since the last successful lookup, that the host name does not exist.
    is_name_gone: bool,
    /// The address of the last successful connection.
    preferred: Option<SocketAddr>,
}

impl Address {
    /// Returns true for a loopback address or a unix socket.
    #[inline]
    pub fn is_local(&self) -> bool {
        self.socket.is_none_or(|socket| socket.ip().to_canonical().is_loopback())
    }

    fn new(socket: Option<SocketAddr>) -> Arc<Self> {
        Arc::new(Self {
            socket,
            health: Mutex::default(),
            is_healthy: AtomicBool::new(true),
            awaits_binds: AtomicBool::new(false),
            has_failed_bind: AtomicBool::new(false),
            connections: AtomicU32::new(0),
            last_heard: AtomicU64::new(0),
            last_break: AtomicU64::new(0),
            after_refusal: AfterRefusal::default(),
            distance: Distance::default(),
            safe_idle_time: Mutex::default(),
            suspicious_bind: Mutex::default(),
            certificate_expiry: Mutex::default(),
        })
    }

    pub fn health(&self) -> impl std::ops::Deref<Target = AddressHealth> {
        self.health.lock()
    }

    /// See [`super::Target::observe`], which also keeps the state of the server current.
    pub(super) fn update<R>(&self, change: impl FnOnce(&mut AddressHealth) -> R) -> R {
        let mut health: MutexGuard<'_, AddressHealth> = self.health.lock();
        let result = change(&mut health);
        self.is_healthy.store(health.is_healthy(), Ordering::Relaxed);
        self.awaits_binds.store(health.awaits_binds(), Ordering::Relaxed);
        self.has_failed_bind.fetch_and(!health.is_healthy(), Ordering::Relaxed);
        result
    }

    pub fn is_healthy(&self) -> bool {
        self.is_healthy.load(Ordering::Relaxed)
    }

    pub fn lacks_entries(&self) -> bool {
        !self.is_healthy() && self.health().degradation().is_some_and(Degradation::lacks_entries)
    }

    /// Returns true if the server answers reads of its rootDSE, but not of its base entry.
    pub fn is_stalled(&self) -> bool {
        !self.is_healthy() && matches!(self.health().degradation(), Some(Degradation::BaseUnanswered(_)))
    }

    /// See [`AddressHealth::outranks_empty`].
    pub fn outranks_empty(&self, now: ProcessTick) -> bool {
        self.health().outranks_empty(self.last_heard(), now)
    }

    /// Returns true if a client's bind has ended in an error or a timeout since this address was last healthy.
    pub fn has_failed_bind(&self) -> bool {
        self.has_failed_bind.load(Ordering::Relaxed)
    }

    pub(super) fn awaits_binds(&self) -> bool {
        self.awaits_binds.load(Ordering::Relaxed)
    }

    /// Asks the next health check to send a test bind below the same base as `bind`, unless the server has checked the
    /// password. The client's own error does not count against the server, because a client could provoke one with an
    /// odd name.
    pub fn note_suspicious_bind(&self, bind: &Bind, answer: BindAnswer) {
        if answer != BindAnswer::Checked && bind.method() == Method::Password {
            self.note_failed_login();
            self.suspicious_bind.lock().get_or_insert_with(|| SuspiciousBind { name: bind.name().into(), answer });
        }
    }

    pub fn note_failed_login(&self) {
        self.has_failed_bind.store(true, Ordering::Relaxed);
    }

    pub fn has_connections(&self) -> bool {
        self.connections.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn count_in(&self) {
        self.connections.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_out(&self) {
        self.connections.fetch_sub(1, Ordering::Relaxed);
    }

    pub fn note_received(&self, now: ProcessTick) {
        if now.0 >= self.last_heard.load(Ordering::Relaxed) + LAST_HEARD_RESOLUTION_MILLISECONDS {
            self.last_heard.store(now.0, Ordering::Relaxed);
        }
    }

    /// Notes that a connection has broken. The server may have restarted, or a firewall may have lost its table, so the
    /// other connections are probed before their next use, and what was learned about them is forgotten.
    pub fn note_broken_connection(&self, now: ProcessTick) {
        self.after_refusal.forget();
        self.last_break.store(now.0, Ordering::Relaxed);
        *self.safe_idle_time.lock() = SafeIdleTime::default();
    }

    /// Returns true if the address has failed, or if a connection has broken and no client has received anything from
    /// it since.
    pub(crate) fn has_recent_failure(&self) -> bool {
        self.has_break_since(self.last_heard()) || self.health().has_recent_failure()
    }

    /// Returns the time since a client or a health check last got an answer.
    pub fn silence(&self, now: ProcessTick) -> Duration {
        now.since(self.last_heard().max(self.health().last_checked().unwrap_or_default()))
    }

    /// Returns true if the address refuses new connections, and serves no client on an open one either. A server at its
    /// connection limit still serves open connections, and any client can bring a server to that limit.
    fn is_gone(&self, now: ProcessTick) -> bool {
        let is_silent = self.silence(now) >= MAX_SERVER_PAUSE;
        let health = self.health();
        let is_tested = health.failing_since().is_some_and(|since| now.since(since) >= SIGN_OF_LIFE_TIME);
        let may_serve = self.has_connections() && !(is_silent && is_tested);
        health.rejects_connections() && (!may_serve || health.is_untrusted())
    }

    /// Returns true if the server has left requests unanswered for longer than a temporary pause could explain. The
    /// time since its last answer does not show that, because it may have had no requests.
    pub fn has_outlasted_pause(&self, now: ProcessTick) -> bool {
        let since = self.health().unanswered_since();
        since.is_some_and(|since| now.since(since).min(self.silence(now)) >= MAX_SERVER_PAUSE)
    }

    /// Returns true if a request that was sent at `since` will get no answer.
    pub fn has_lost_request(&self, since: ProcessTick, now: ProcessTick) -> bool {
        let patience = if self.has_outlasted_pause(now) { MIN_WAIT_FOR_SILENT_SERVER } else { MAX_SERVER_PAUSE };
        self.silence(now) >= MAX_SERVER_PAUSE && self.health().has_recent_failure() && now.since(since) >= patience
    }

    /// Returns true if the address will soon count as unreachable, unless an open connection shows that it still serves
    /// its clients.
    pub(crate) fn needs_sign_of_life(&self, now: ProcessTick) -> bool {
        self.silence(now) + SIGN_OF_LIFE_TIME >= MAX_SERVER_PAUSE && self.health().has_recent_failure()
    }

    pub(crate) fn has_break_since(&self, time: ProcessTick) -> bool {
        self.last_break.load(Ordering::Relaxed) >= time.0.max(1)
    }

    pub(crate) fn last_heard(&self) -> ProcessTick {
        ProcessTick(self.last_heard.load(Ordering::Relaxed))
    }
}

impl Addresses {
    pub fn has_local(&self) -> bool {
        self.0.lock().listed.iter().any(|address| address.is_local())
    }

    /// Takes the result of a lookup, and returns its addresses, the best first.
    pub fn in_order(&self, found: &[Option<SocketAddr>]) -> Vec<Arc<Address>> {
        let Known { listed, former, is_name_gone, preferred } = &mut *self.0.lock();
        *is_name_gone = false;
        former.append(listed);
        for socket in found {
            if listed.iter().all(|address| address.socket != *socket) {
                let known = former.iter().position(|address| address.socket == *socket);
                listed.push(known.map_or_else(|| Address::new(*socket), |place| former.swap_remove(place)));
            }
        }
        former.retain(|address| address.has_connections());
        let mut order = listed.clone();
        order.sort_by_cached_key(|address| address.health().rank(address.socket == *preferred));
        order
    }

    /// Returns the addresses from the last DNS lookup, unless DNS has since said that the host name does not exist.
    pub fn last_answer(&self) -> Vec<Option<SocketAddr>> {
        let known = self.0.lock();
        known.listed.iter().filter(|_| !known.is_name_gone).map(|address| address.socket).collect()
    }

    pub fn forget_last_answer(&self) {
        self.0.lock().is_name_gone = true;
    }

    /// Returns true if an address of the last lookup has worked, and has not failed since.
    pub fn has_working_one(&self) -> bool {
        let known = self.0.lock();
        let works = |address: &Arc<Address>| {
            let health = address.health();
            !health.has_recent_failure() && health.has_answered(address.last_heard())
        };
        !known.is_name_gone && known.listed.iter().any(works)
    }

    pub fn prefer(&self, address: &Address) {
        self.0.lock().preferred = address.socket;
    }

    pub fn listed(&self) -> Vec<Arc<Address>> {
        self.0.lock().listed.clone()
    }

    pub fn all(&self) -> Vec<Arc<Address>> {
        let known = self.0.lock();
        [&known.listed[..], &known.former].concat()
    }

    /// Returns the addresses that have the directory's entries and are at worst slow. Binds go to them rather than to
    /// an empty server.
    pub fn complete(&self, now: ProcessTick) -> Vec<Arc<Address>> {
        let known = self.0.lock();
        known.listed.iter().filter(|address| !known.is_name_gone && address.outranks_empty(now)).cloned().collect()
    }

    pub fn have_connections(&self) -> bool {
        self.all().iter().any(|address| address.has_connections())
    }

    /// Takes over `former`, an address from the previous configuration, with its health and its connections. Returns
    /// false if this server has no such address.
    pub(super) fn adopt(&self, former: &Arc<Address>) -> bool {
        let mut known = self.0.lock();
        let same = known.listed.iter_mut().find(|address| address.socket == former.socket);
        same.map(|address| *address = former.clone()).is_some()
    }

    /// Returns false if all addresses are down or degraded.
    pub fn may_be_healthy(&self) -> bool {
        let known = self.0.lock();
        known.listed.is_empty() || known.listed.iter().any(|address| address.is_healthy())
    }

    /// Returns true if there are addresses, and none of them can serve a client.
    pub(super) fn are_gone(&self, now: ProcessTick) -> bool {
        let is_name_gone = self.0.lock().is_name_gone;
        let is_gone = |it: &Arc<Address>| it.is_gone(now) || (is_name_gone && it.silence(now) >= MAX_SERVER_PAUSE);
        let listed = self.listed();
        !listed.is_empty() && listed.iter().all(is_gone)
    }

    /// Returns true if an attempt to connect would only make its client wait: all addresses are failing, and one has
    /// been silent for longer than a temporary pause could explain. An address that refuses connections keeps nobody
    /// waiting, so that alone is no reason to stop trying. The result is also true for a host name that has never
    /// resolved.
    pub(super) fn are_long_silent(&self, now: ProcessTick) -> bool {
        let listed = self.listed();
        let is_long_silent = |address: &Arc<Address>| address.health().is_long_silent(address.last_heard(), now);
        listed.iter().all(|address| address.health().has_recent_failure())
            && (listed.is_empty() || listed.iter().any(is_long_silent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::HealthCheck;
    use crate::directory_server::health::address::Observation;
    use crate::directory_server::health::outage::Failure;

    fn order(addresses: &Addresses, ports: &[u16]) -> Vec<u16> {
        let found: Vec<_> = ports.iter().map(|port| Some(SocketAddr::from(([127, 0, 0, 1], *port)))).collect();
        addresses.in_order(&found).iter().map(|address| address.socket.unwrap().port()).collect()
    }

    #[test]
    fn the_address_that_worked_last_comes_first_until_it_fails() {
        let addresses = Addresses::default();
        assert_eq!(order(&addresses, &[1, 2, 3, 2]), [1, 2, 3]);
        let listed = addresses.listed();
        listed[2].update(|health| health.observe(Observation::Answered));
        assert_eq!(order(&addresses, &[1, 2, 3]), [3, 1, 2]);
        addresses.prefer(&listed[1]);
        assert_eq!(order(&addresses, &[3, 1, 2]), [2, 3, 1]);
        let (failure, policy) = (Failure::Timeout, &HealthCheck::default());
        listed[1].update(|health| health.observe(Observation::Failed { failure, policy, now: ProcessTick(0) }));
        assert_eq!(order(&addresses, &[1, 2, 3]), [3, 1, 2]);
    }

    #[test]
    fn an_address_that_dns_no_longer_lists_is_kept_while_it_has_connections() {
        let addresses = Addresses::default();
        order(&addresses, &[1, 2]);
        addresses.listed()[0].count_in();
        assert_eq!(order(&addresses, &[3]), [3]);
        assert_eq!(addresses.all().iter().map(|it| it.socket.unwrap().port()).collect::<Vec<_>>(), [3, 1]);
    }
}
