//! One directory server as all workers see it: its address, its TLS settings and its state.

pub(crate) mod address_health;
pub(crate) mod addresses;
pub(crate) mod candidates;
pub(crate) mod distance;
pub(crate) mod fault;
pub(crate) mod health;
pub(crate) mod idle_limit;
pub mod mark;
pub(crate) mod own_identity;
pub(crate) mod permits;
pub(crate) mod retrial;
pub(crate) mod session_slots;
pub(crate) mod sickness;
pub(crate) mod suffixes;
mod watch;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use bindproxy_status::UpstreamReason;
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::sync::Semaphore;

use self::addresses::Addresses;
use self::candidates::Candidates;
use self::fault::Fault;
use self::health::{Finding, Health, Transition};
use self::idle_limit::IdleLimit;
use self::own_identity::OwnIdentityProofs;
use self::permits::Permits;
use self::retrial::Retrial;
use self::session_slots::{HeldByClients, SessionSlots};
use self::sickness::Sickness;
use self::suffixes::Suffixes;
use super::select::affinity::UpstreamHash;
use crate::config::{HealthCheck, UpstreamPolicy};
use crate::log_throttle::LogThrottle;
use crate::metrics::UpstreamMetrics;

/// Bounds the list of addresses, because a host name may get new ones all the time.
const MAX_ADDRESSES: usize = 64;
/// More would fill the backlog of a server that has paused, and give it dead connections to work through at its return.
const MAX_ATTEMPTS_IN_DOUBT: usize = 16;

/// One server of an upstream, in one generation of the configuration.
pub struct Target {
    /// Unique among all servers: the upstream's name, or `upstream/host:port` for a server that DNS lists.
    pub name: Arc<str>,
    /// The configured name, which metrics use as a label.
    pub upstream: Arc<str>,
    /// The hash of `name`, for [`crate::config::Strategy::Affinity`].
    pub hash: UpstreamHash,
    pub endpoint: TargetAddress,
    pub tls: Option<TargetTls>,
    /// Set if connections carry the proxy's own identity (a client certificate, or the peer credentials of a unix
    /// socket), which SASL EXTERNAL would lend to any client.
    pub has_own_identity: bool,
    pub own_identity: OwnIdentityProofs,
    pub metrics: UpstreamMetrics,
    /// The part that survives a reload.
    pub state: Arc<TargetState>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetAddress {
    /// An IP address, which needs no DNS.
    Address(IpAddr, u16),
    Name(String, u16),
    /// A server that DNS has listed, with the addresses that it had then.
    Listed {
        place: String,
        addresses: Vec<IpAddr>,
        port: u16,
    },
    Socket(PathBuf),
}

impl TargetAddress {
    /// Returns the endpoint for a host name or an IP address, which may be in brackets.
    #[must_use]
    pub fn of_host(host: &str, port: u16) -> Self {
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        bare.parse().map_or_else(|_| Self::Name(host.to_owned(), port), |address| Self::Address(address, port))
    }

    /// Returns `None` for a unix socket.
    #[must_use]
    pub fn port(&self) -> Option<u16> {
        match self {
            Self::Address(_, port) | Self::Name(_, port) | Self::Listed { port, .. } => Some(*port),
            Self::Socket(_) => None,
        }
    }
}

impl std::fmt::Display for TargetAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Address(address, port) => write!(f, "{}", std::net::SocketAddr::new(*address, *port)),
            Self::Name(host, port) => write!(f, "{host}:{port}"),
            Self::Listed { place, addresses: _, port: _ } => f.write_str(place),
            Self::Socket(path) => write!(f, "{}", path.display()),
        }
    }
}

#[derive(Clone, Debug)]
pub struct TargetTls {
    /// Set for StartTLS, unset for LDAPS.
    pub start_tls: bool,
    pub config: Arc<ClientConfig>,
    /// The name that the certificate must carry.
    pub server_name: ServerName<'static>,
}

/// The state of an upstream that all workers share and that survives a reload.
pub struct TargetState {
    pub permits: Arc<Permits>,
    /// The limit on connections that sessions keep.
    pub slots: Arc<SessionSlots>,
    /// Above this number of kept connections, `sharing.mode: WhenNeeded` shares.
    sharing_threshold: AtomicU32,
    pub(super) candidates: Arc<Candidates>,
    /// Logged-in sessions that use shared connections.
    pub(super) sharing_logins: AtomicU32,
    pub(super) sharing_log: LogThrottle,
    pub(super) refusal_log: LogThrottle,
    pub(super) certificate_log: LogThrottle,
    pub(super) dns_log: LogThrottle,
    pub addresses: Addresses,
    /// From the last rootDSE; `None` while they are unknown or hidden.
    pub(super) suffixes: Mutex<Option<Suffixes>>,
    sickness: Mutex<Option<Sickness>>,
    is_sick: AtomicBool,
    pub(super) retrial: Mutex<Retrial>,
    /// Limits the connection attempts while the server does not answer.
    pub(super) attempts_in_doubt: Semaphore,
    /// Sessions that wait for a connection.
    pub(super) waiting: AtomicU32,
    health: Mutex<Health>,
    up: AtomicBool,
    /// Set if the rootDSE lists the password policy control, or while that is unknown. A server that does not know the
    /// control ignores it, but a bind without it may hide that the account is locked or its password expired.
    password_policy: AtomicBool,
    /// Set while the rootDSE may be that of Active Directory or Samba, and until it was read.
    active_directory: AtomicBool,
    idle_limit: Mutex<IdleLimit>,
    last_fault: Mutex<Option<Fault>>,
    /// Addresses from which a directory that is not this proxy has answered; `None` is a unix socket.
    answered_from: Mutex<Vec<Option<SocketAddr>>>,
    /// How often the upstream was found to lead back to this proxy.
    loops_found: AtomicU64,
    /// Counts the answers to checks, binds and the proxy's other requests.
    answers: AtomicU64,
    /// The counter of the round robin.
    turn: AtomicU64,
}

impl TargetState {
    /// Creates the state of a new upstream, which counts as up until shown otherwise.
    #[must_use]
    pub fn new(policy: &UpstreamPolicy) -> Arc<Self> {
        Arc::new(Self {
            permits: Permits::new(policy.max_connections),
            slots: SessionSlots::new(policy.connections_to_keep()),
            sharing_threshold: AtomicU32::new(policy.sharing_threshold()),
            candidates: Arc::default(),
            sharing_logins: AtomicU32::new(0),
            sharing_log: LogThrottle::every(Duration::from_secs(3_600)),
            refusal_log: LogThrottle::every(Duration::from_secs(60)),
            certificate_log: LogThrottle::every(Duration::from_secs(86_400)),
            dns_log: LogThrottle::every(Duration::from_secs(60)),
            addresses: Addresses::default(),
            suffixes: Mutex::new(None),
            sickness: Mutex::new(None),
            is_sick: AtomicBool::new(false),
            retrial: Mutex::default(),
            attempts_in_doubt: Semaphore::new(MAX_ATTEMPTS_IN_DOUBT),
            waiting: AtomicU32::new(0),
            health: Mutex::new(Health::default()),
            up: AtomicBool::new(true),
            password_policy: AtomicBool::new(true),
            active_directory: AtomicBool::new(true),
            idle_limit: Mutex::new(IdleLimit::default()),
            last_fault: Mutex::new(None),
            answered_from: Mutex::new(Vec::new()),
            loops_found: AtomicU64::new(0),
            answers: AtomicU64::new(0),
            turn: AtomicU64::new(0),
        })
    }

    /// Applies the limits of a changed configuration.
    pub fn set_limits(&self, policy: &UpstreamPolicy) {
        self.permits.set_limit(policy.max_connections);
        self.slots.set_limit(policy.connections_to_keep());
        self.sharing_threshold.store(policy.sharing_threshold(), Ordering::Relaxed);
    }

    /// Returns whether a session waits for a connection.
    #[must_use]
    pub fn is_waited_for(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Returns whether clients that stay connected keep nine tenths of the connections that they may.
    #[must_use]
    pub fn is_nearly_full(&self) -> bool {
        let usage = self.slots.usage();
        usage.kept >= usage.nearly_all
    }

    /// Returns whether one more client can keep a connection without making others share.
    #[must_use]
    pub fn has_room_to_spare(&self) -> bool {
        self.slots.usage().kept < self.sharing_threshold.load(Ordering::Relaxed)
    }

    /// Returns how many connections sharing should free.
    ///
    /// Sessions that wait count only if clients that stay are the cause. A storm of logins passes by itself, and must not
    /// cost a small pool its connections.
    #[must_use]
    pub fn excess(&self) -> u32 {
        let usage = self.slots.usage();
        let configured = self.sharing_threshold.load(Ordering::Relaxed);
        let room_for_waiters = if self.is_waited_for() { usage.nearly_all.saturating_sub(1) } else { u32::MAX };
        usage.kept.saturating_sub(configured.min(room_for_waiters))
    }

    /// Returns whether logged-in sessions share connections.
    #[must_use]
    pub fn is_sharing(&self) -> bool {
        self.sharing_logins.load(Ordering::Relaxed) > 0
    }

    /// Returns whether the server is up and can log people in.
    #[must_use]
    pub fn is_first_choice(&self) -> bool {
        self.is_up() && !self.is_sick.load(Ordering::Relaxed)
    }

    /// Returns why a server that is up is no first choice.
    #[must_use]
    pub fn sickness(&self) -> Option<Sickness> {
        self.sickness.lock().filter(|_| self.is_up())
    }

    /// Returns the earliest end of the certificates that the server has shown, in seconds since 1970.
    #[must_use]
    pub fn certificate_end(&self) -> Option<i64> {
        self.addresses.listed().iter().filter_map(|address| *address.certificate_end.lock()).min()
    }

    #[must_use]
    pub fn is_up(&self) -> bool {
        self.up.load(Ordering::Relaxed)
    }

    /// Returns whether the upstream is down, or has failed since it last answered a check.
    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.health.lock().is_in_doubt()
    }

    /// Returns a number that changes whenever the server answers a check or a bind.
    #[must_use]
    pub fn answers(&self) -> u64 {
        self.answers.load(Ordering::Relaxed)
    }

    pub(super) fn count_answer(&self) {
        self.answers.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether the rootDSE lists the password policy control; `true` while its controls are unknown.
    #[must_use]
    pub fn supports_password_policy(&self) -> bool {
        self.password_policy.load(Ordering::Relaxed)
    }

    pub fn set_supports_password_policy(&self, supported: bool) {
        self.password_policy.store(supported, Ordering::Relaxed);
    }

    /// Returns false if the rootDSE was read and is not that of Active Directory or Samba.
    #[must_use]
    pub fn may_be_active_directory(&self) -> bool {
        self.active_directory.load(Ordering::Relaxed)
    }

    pub fn set_may_be_active_directory(&self, may_be: bool) {
        self.active_directory.store(may_be, Ordering::Relaxed);
    }

    /// Returns whether a client may try this upstream although it is down.
    pub fn may_probe(&self, now: ProcessTick) -> bool {
        self.health.lock().may_probe(now)
    }

    /// Returns true if a server that is down is not worth an attempt: it has been silent for long, or must not be used.
    #[must_use]
    pub fn is_given_up(&self, now: ProcessTick) -> bool {
        let is_harmful =
            |fault: &Fault| matches!(fault.reason, UpstreamReason::PointsAtItself | UpstreamReason::OwnIdentity);
        let is_harmful = self.last_fault.lock().as_ref().is_some_and(is_harmful);
        is_harmful || self.addresses.are_long_silent(now)
    }

    /// Returns true if the server is passed over only because it denies a base entry, which it may merely hide.
    #[must_use]
    pub fn may_hide_entries(&self) -> bool {
        self.is_sick.load(Ordering::Relaxed)
            && self.is_up()
            && self.addresses.listed().iter().all(|address| !address.health().denied_bases().is_empty())
    }

    /// Returns true if the server was sick when it last answered, whether it is up or not.
    #[must_use]
    pub fn was_last_seen_sick(&self) -> bool {
        let listed = self.addresses.listed();
        self.is_sick.load(Ordering::Relaxed)
            || (!listed.is_empty() && listed.iter().all(|address| address.health().sickness().is_some()))
    }

    /// Returns whether the last check came back to this proxy.
    #[must_use]
    pub fn leads_back(&self) -> bool {
        self.health.lock().leads_back()
    }

    /// Returns how often the upstream was found to lead back to this proxy. A connection opened before the last time
    /// may end here.
    #[must_use]
    pub fn loops_found(&self) -> u64 {
        self.loops_found.load(Ordering::Relaxed)
    }

    /// Returns whether a directory that is not this proxy has answered from this address.
    #[must_use]
    pub fn has_answered_from(&self, peer: Option<SocketAddr>) -> bool {
        self.answered_from.lock().contains(&peer)
    }

    pub fn note_answer_from(&self, peer: Option<SocketAddr>) {
        let mut known = self.answered_from.lock();
        if !known.contains(&peer) {
            if known.len() >= MAX_ADDRESSES {
                known.remove(0);
            }
            known.push(peer);
        }
    }

    /// Records that the server closed a connection that had been idle for this long.
    pub fn observe_idle_close(&self, idle: Duration, now: ProcessTick) {
        self.idle_limit.lock().observe_close(idle, now);
    }

    /// Returns how long an idle connection may be kept.
    #[must_use]
    pub fn keep_idle(&self, configured: Duration, now: ProcessTick) -> Duration {
        self.idle_limit.lock().keep(configured, now)
    }

    /// Returns the next turn of the round robin.
    pub fn next_turn(&self) -> u64 {
        self.turn.fetch_add(1, Ordering::Relaxed)
    }
}

impl Target {
    /// Returns true if its connections begin with TLS.
    #[must_use]
    pub fn is_ldaps(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.start_tls)
    }

    /// Returns the last error, for the status page.
    #[must_use]
    pub fn last_error(&self) -> Option<String> {
        if let Some(sickness) = self.state.sickness() {
            return Some(sickness.to_string());
        }
        match self.exhausted() {
            Some(held) if self.state.is_up() => Some(held.to_string()),
            Some(_) | None => self.state.last_fault.lock().as_ref().map(|fault| fault.detail.clone()),
        }
    }

    /// Returns the state of the upstream and an explanation that readers without a token may see.
    #[must_use]
    pub fn verdict(&self) -> (UpstreamReason, Option<String>) {
        if !self.state.is_up()
            && let Some(fault) = &*self.state.last_fault.lock()
        {
            return (fault.reason, Some(fault.open_text.clone()));
        }
        if let Some(sickness) = self.state.sickness() {
            return (sickness.reason(), Some(sickness.to_string()));
        }
        match self.exhausted() {
            Some(held) => (UpstreamReason::HeldByClients, Some(held.to_string())),
            None => (UpstreamReason::Healthy, None),
        }
    }

    fn exhausted(&self) -> Option<HeldByClients> {
        self.state.slots.is_exhausted().then(|| HeldByClients { upstream: self.name.clone() })
    }

    #[must_use]
    pub fn hides_login(&self) -> bool {
        self.own_identity.hides_login()
    }

    /// Records the result of a connection made for a client. Ignored while the upstream leads back, because a
    /// connection opened before that says nothing about new ones.
    pub fn record_health(&self, outcome: Result<(), Option<Fault>>, policy: &HealthCheck) {
        if !self.state.leads_back() {
            self.record_check(outcome, policy);
        }
    }

    /// Records the result of a check, and logs a change between up and down. `Err(None)` is a failure of the proxy
    /// itself and changes nothing.
    pub fn record_check(&self, outcome: Result<(), Option<Fault>>, policy: &HealthCheck) {
        let outcome = match outcome {
            Ok(()) => Ok(()),
            Err(Some(fault)) => Err(fault),
            Err(None) => return,
        };
        let finding = match &outcome {
            Ok(()) => Finding::Serves,
            Err(fault) if fault.reason == UpstreamReason::PointsAtItself => {
                self.state.answered_from.lock().clear();
                self.state.loops_found.fetch_add(1, Ordering::Relaxed);
                Finding::LeadsBack
            }
            Err(fault) if fault.reason == UpstreamReason::OwnIdentity => Finding::Harmful,
            Err(_) => Finding::Fails,
        };
        let transition = {
            let mut health = self.state.health.lock();
            let transition = health.record(finding, policy);
            self.state.up.store(health.is_up(), Ordering::Relaxed);
            transition
        };
        let error = outcome.as_ref().err().map(|fault| fault.detail.clone()).unwrap_or_default();
        if let Err(fault) = outcome {
            *self.state.last_fault.lock() = Some(fault);
        }
        match transition {
            Some(Transition::Up) => {
                *self.state.last_fault.lock() = None;
                tracing::info!(upstream = %self.upstream, endpoint = %self.endpoint, "upstream is up again");
            }
            Some(Transition::Down) => {
                self.own_identity.forget();
                tracing::warn!(upstream = %self.upstream, endpoint = %self.endpoint, error, "upstream is down");
            }
            None => {}
        }
    }
}
