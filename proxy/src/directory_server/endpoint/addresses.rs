//! The addresses of one server. A name such as `corp.example` resolves to all its domain controllers, so each address
//! has a health of its own.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::after_refusal::AfterRefusal;
use super::distance::{Distance, SafeIdleTime};
use crate::codec::bind::{Bind, Method};
use bindproxy_core::failover::view::BindAnswer;
use bindproxy_core::failover::{AddressHealth, AddressPlan, Reach};
use bindproxy_core::store::{ProvisionalFailure, ProvisionalFailures};

/// The resolution of `last_heard`. All workers update it, so writing it for every answer would make them contend for
/// it.
const LAST_HEARD_RESOLUTION_MILLISECONDS: u64 = 100;

/// One address, as all workers see it.
#[derive(Debug)]
pub struct Address {
    /// `None` is a unix socket.
    pub socket: Option<SocketAddr>,
    pub(in crate::directory_server) health: Mutex<AddressHealth>,
    pub(in crate::directory_server) plan: ArcSwap<AddressPlan>,
    /// Has one permit, which the health check in flight holds.
    pub(crate) check_turn: Semaphore,
    /// True if the last health check has found the port closed.
    pub(crate) was_port_closed: AtomicBool,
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
pub struct Addresses {
    known: Mutex<Known>,
    /// True if a listed address [is local](Address::is_local). Requests read it without the lock.
    has_local: AtomicBool,
}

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
    /// Returns true for a loopback address or a unix socket. A connection to `0.0.0.0` or `::` leads to loopback too.
    #[inline]
    pub fn is_local(&self) -> bool {
        self.socket.map(|socket| socket.ip().to_canonical()).is_none_or(|ip| ip.is_loopback() || ip.is_unspecified())
    }

    /// Returns this address if it is on IPv4 loopback, where a connection can have more than one source address.
    pub(in crate::directory_server) fn on_ipv4_loopback(&self) -> Option<SocketAddr> {
        let socket = self.socket?;
        match socket.ip().to_canonical() {
            IpAddr::V4(ip) if ip.is_loopback() => Some((ip, socket.port()).into()),
            IpAddr::V4(ip) if ip.is_unspecified() => Some((Ipv4Addr::LOCALHOST, socket.port()).into()),
            IpAddr::V4(_) | IpAddr::V6(_) => None,
        }
    }

    fn new(socket: Option<SocketAddr>) -> Arc<Self> {
        Arc::new(Self {
            socket,
            health: Mutex::default(),
            plan: ArcSwap::default(),
            check_turn: Semaphore::new(1),
            was_port_closed: false.into(),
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

    #[inline]
    pub fn plan(&self) -> Guard<Arc<AddressPlan>> {
        self.plan.load()
    }

    pub fn note_provisional_failure(&self, failure: ProvisionalFailure, sent_at: ProcessTick) {
        self.health.lock().note_provisional_failure(failure, sent_at);
    }

    /// Returns the failed binds to withdraw when a reload removes the server.
    pub fn take_unjudged_failures(&self) -> Option<ProvisionalFailures> {
        self.health.lock().remove(&self.plan())
    }

    /// Asks the next health check to send a test bind below the same base as `bind`, unless the server has checked the
    /// password. The client's own error does not count against the server, because a client could provoke one with an
    /// odd name.
    pub fn note_suspicious_bind(&self, bind: &Bind, answer: BindAnswer) {
        if answer != BindAnswer::Checked && bind.method() == Method::Password {
            self.suspicious_bind.lock().get_or_insert_with(|| SuspiciousBind { name: bind.name().into(), answer });
        }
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
        self.has_break_since(self.last_heard()) || self.plan().reach != Reach::Answering
    }

    /// Returns the time since a client or a health check last got an answer.
    pub fn silence(&self, now: ProcessTick) -> Duration {
        now.since(self.last_heard().max(self.plan().last_checked.unwrap_or_default()))
    }

    pub(crate) fn has_break_since(&self, time: ProcessTick) -> bool {
        self.last_break.load(Ordering::Relaxed) >= time.0.max(1)
    }

    pub(crate) fn last_heard(&self) -> ProcessTick {
        ProcessTick(self.last_heard.load(Ordering::Relaxed))
    }
}

impl Addresses {
    #[inline]
    pub fn has_local(&self) -> bool {
        self.has_local.load(Ordering::Relaxed)
    }

    /// Takes the result of a lookup, and returns its addresses, the best first.
    pub fn in_order(&self, found: &[Option<SocketAddr>]) -> Vec<Arc<Address>> {
        let Known { listed, former, is_name_gone, preferred } = &mut *self.known.lock();
        *is_name_gone = false;
        former.append(listed);
        for socket in found {
            if listed.iter().all(|address| address.socket != *socket) {
                let known = former.iter().position(|address| address.socket == *socket);
                listed.push(known.map_or_else(|| Address::new(*socket), |place| former.swap_remove(place)));
            }
        }
        former.retain(|address| address.has_connections());
        self.has_local.store(listed.iter().any(|address| address.is_local()), Ordering::Relaxed);
        let mut order = listed.clone();
        order.sort_by_cached_key(|address| address.plan().rank(address.socket == *preferred));
        order
    }

    /// Returns the addresses from the last DNS lookup, unless DNS has since said that the host name does not exist.
    pub fn last_answer(&self) -> Vec<Option<SocketAddr>> {
        let known = self.known.lock();
        known.listed.iter().filter(|_| !known.is_name_gone).map(|address| address.socket).collect()
    }

    pub fn forget_last_answer(&self) {
        self.known.lock().is_name_gone = true;
    }

    pub(in crate::directory_server) fn is_resolvable(&self) -> bool {
        !self.known.lock().is_name_gone
    }

    pub fn prefer(&self, address: &Address) {
        self.known.lock().preferred = address.socket;
    }

    pub fn listed(&self) -> Vec<Arc<Address>> {
        self.known.lock().listed.clone()
    }

    pub fn all(&self) -> Vec<Arc<Address>> {
        let known = self.known.lock();
        [&known.listed[..], &known.former].concat()
    }

    /// Like [`Self::all`], with whether the last DNS lookup has listed each.
    pub(in crate::directory_server) fn with_listing(&self) -> Vec<(Arc<Address>, bool)> {
        let known = self.known.lock();
        let all = known.listed.iter().map(|it| (it, true)).chain(known.former.iter().map(|it| (it, false)));
        all.map(|(address, is_listed)| (address.clone(), is_listed)).collect()
    }

    pub fn have_connections(&self) -> bool {
        self.all().iter().any(|address| address.has_connections())
    }

    /// Takes over `former`, an address from the previous configuration, with its health and its connections. Returns
    /// false if this server has no such address.
    pub(super) fn adopt(&self, former: &Arc<Address>) -> bool {
        let mut known = self.known.lock();
        let same = known.listed.iter_mut().find(|address| address.socket == former.socket);
        same.map(|address| *address = former.clone()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(addresses: &Addresses, ports: &[u16]) -> Vec<u16> {
        let found: Vec<_> = ports.iter().map(|port| Some(SocketAddr::from(([127, 0, 0, 1], *port)))).collect();
        addresses.in_order(&found).iter().map(|address| address.socket.unwrap().port()).collect()
    }

    #[test]
    fn the_address_that_worked_last_comes_first_until_it_fails() {
        let addresses = Addresses::default();
        assert_eq!(order(&addresses, &[1, 2, 3, 2]), [1, 2, 3]);
        let listed = addresses.listed();
        let publish = |address: &Address, reach| {
            let mut plan = AddressPlan::default();
            (plan.has_answered, plan.reach) = (true, reach);
            address.plan.store(Arc::new(plan));
        };
        publish(&listed[2], Reach::Answering);
        assert_eq!(order(&addresses, &[1, 2, 3]), [3, 1, 2]);
        addresses.prefer(&listed[1]);
        assert_eq!(order(&addresses, &[3, 1, 2]), [2, 3, 1]);
        publish(&listed[1], Reach::Paused);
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
