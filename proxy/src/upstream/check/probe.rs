//! The probes that decide whether the proxy keeps its listening port open: reads of the rootDSE at every address of
//! every server.
//!
//! Each address has at most one probe in flight. More would queue at a server that has paused, and their TLS handshakes
//! would keep it too busy for any login when it returns.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;

use super::diagnosis::diagnose;
use super::{CheckError, read_root_on, send_unbind};
use crate::directory_server::connection::connect::{ConnectError, Dialer, Handshake};
use crate::directory_server::connection::implicit_login::FirstUse;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::health::address::Observation;
use crate::directory_server::health::outage::Failure;
use crate::upstream::targets::Targets;

/// An unanswered TCP connect is started again after this time. The kernel doubles its own pauses, so it would notice
/// only seconds later that packets are no longer dropped.
const CONNECT_RESTART: Duration = Duration::from_secs(1);

/// What probes have shown, from the worst result to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    Unreached,
    /// An earlier probe may still be answered in time.
    Unknown,
    Reached,
}

/// The result at one address.
enum Probed {
    Answered,
    Pending,
    Silent,
    Failed(CheckError),
}

pub struct Prober<'d> {
    dialer: &'d Dialer,
    /// The addresses that have a probe in flight, with its start.
    in_flight: Mutex<Vec<(Arc<Address>, ProcessTick)>>,
    /// The addresses whose last probe has found the port closed.
    closed: Mutex<Vec<(Arc<Target>, Arc<Address>)>>,
}

/// Keeps further probes from an address until it is dropped.
struct Claim<'a> {
    prober: &'a Prober<'a>,
    address: &'a Arc<Address>,
}

impl<'d> Prober<'d> {
    pub fn new(dialer: &'d Dialer) -> Self {
        Self { dialer, in_flight: Mutex::default(), closed: Mutex::default() }
    }

    /// Probes every address, and returns as soon as one server answers.
    ///
    /// Repeated timeouts do not count against a server. Probes are more frequent than health checks, so a short pause
    /// would mark it down.
    pub async fn probe_all(&self, targets: &Targets) -> Finding {
        let mut probes: FuturesUnordered<_> = targets.iter().map(|target| self.probe_server(target, targets)).collect();
        let mut best = Finding::Unreached;
        while best != Finding::Reached
            && let Some(finding) = probes.next().await
        {
            best = best.max(finding);
        }
        best
    }

    pub fn has_closed_ports(&self) -> bool {
        !self.closed.lock().is_empty()
    }

    /// Returns the addresses whose port was closed at their last probe, each only once.
    pub fn take_closed_ports(&self) -> Vec<(Arc<Target>, Arc<Address>)> {
        std::mem::take(&mut self.closed.lock())
    }

    /// Probes an address whose port was closed. A failure counts toward no threshold, or a server that restarts would be
    /// marked down within milliseconds.
    pub async fn repeat(&self, target: &Arc<Target>, address: &Arc<Address>, targets: &Targets) -> Finding {
        match self.probe(target, address, targets).await {
            Probed::Answered => Finding::Reached,
            Probed::Pending | Probed::Silent | Probed::Failed(_) => Finding::Unknown,
        }
    }

    async fn probe_server(&self, target: &Arc<Target>, targets: &Targets) -> Finding {
        let policy = &targets.policy.health_check;
        let limit = targets.policy.connect_timeout_seconds.duration();
        let mut errors = Vec::new();
        let addresses = self.dialer.addresses(target, limit).await.unwrap_or_else(|error| {
            errors.push(error.into());
            Vec::new()
        });
        let probe = |address: Arc<Address>| async move {
            let probed = self.probe(target, &address, targets).await;
            (address, probed)
        };
        let mut probes: FuturesUnordered<_> = addresses.into_iter().map(probe).collect();
        let mut is_pending = false;
        let mut is_silent = false;
        while let Some((address, probed)) = probes.next().await {
            let now = self.dialer.clock.now();
            match probed {
                Probed::Answered => return Finding::Reached,
                Probed::Pending => is_pending = true,
                Probed::Silent => {
                    is_silent = true;
                    // A server that no longer refuses connections may be starting, and is worth waiting for.
                    if address.health().rejects_connections() {
                        CheckError::Connect(ConnectError::Timeout(limit)).note(target, &address, policy, now);
                    }
                }
                Probed::Failed(error) => {
                    error.note(target, &address, policy, now);
                    errors.push(error);
                }
            }
        }
        if is_pending {
            return Finding::Unknown;
        }
        if !is_silent {
            target.record_check(Err(diagnose(target, &CheckError::most_informative(errors, limit))), policy);
        }
        Finding::Unreached
    }

    async fn probe(&self, target: &Arc<Target>, address: &Arc<Address>, targets: &Targets) -> Probed {
        let _claim = match self.claim(address) {
            Ok(claim) => claim,
            Err(age) if age < targets.policy.connect_timeout_seconds.duration() => return Probed::Pending,
            Err(_) => return Probed::Silent,
        };
        match self.read_root(target, address, targets).await {
            Ok(()) => {
                address.note_received(self.dialer.clock.now());
                target.observe(address, Observation::Answered);
                Probed::Answered
            }
            Err(error) if error.failure() == Some(Failure::Timeout) => Probed::Silent,
            Err(error) => {
                if matches!(&error, CheckError::Connect(error) if error.is_port_closed()) {
                    self.closed.lock().push((target.clone(), address.clone()));
                }
                Probed::Failed(error)
            }
        }
    }

    /// Returns the right to probe `address`, or the age of the probe that is in flight there.
    fn claim<'a>(&'a self, address: &'a Arc<Address>) -> Result<Claim<'a>, Duration> {
        let now = self.dialer.clock.now();
        let mut in_flight = self.in_flight.lock();
        if let Some((_, began)) = in_flight.iter().find(|(other, _)| Arc::ptr_eq(other, address)) {
            return Err(now.since(*began));
        }
        in_flight.push((address.clone(), now));
        self.closed.lock().retain(|(_, other)| !Arc::ptr_eq(other, address));
        Ok(Claim { prober: self, address })
    }

    /// Waits as long as a client's connection attempt would, so that even a slow server reopens the proxy's port.
    async fn read_root(
        &self,
        target: &Arc<Target>,
        address: &Arc<Address>,
        targets: &Targets,
    ) -> Result<(), CheckError> {
        let dialer = self.dialer;
        let limit = targets.connection_wait();
        let give_up_at = dialer.clock.now().after(limit);
        let transport = loop {
            match dialer.open_at(target, address, CONNECT_RESTART).await {
                Err(ConnectError::Timeout(_)) if dialer.clock.now() < give_up_at => {}
                opened => break opened?,
            }
        };
        let deadline = dialer.clock.now().after(limit);
        let connection = dialer.establish(transport, target, address.clone(), Handshake::Full, deadline, limit).await?;
        let (mut connection, _) = read_root_on(dialer, connection, &targets.check_mark, FirstUse::Check, limit).await?;
        send_unbind(&mut connection).await;
        Ok(())
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.prober.in_flight.lock().retain(|(other, _)| !Arc::ptr_eq(other, self.address));
    }
}
