//! One directory server as all workers see it: its address, its TLS settings and its state.

pub(crate) mod addresses;
pub(crate) mod after_refusal;
pub(crate) mod answer_fault;
pub(crate) mod answer_watch;
pub(crate) mod candidates;
mod capacity;
pub(crate) mod distance;
pub(crate) mod idle_limit;
mod location;
pub(crate) mod loop_guard;
pub mod mark;
mod overdue_binds;
pub(crate) mod own_identity;
pub(crate) mod permits;
mod probation;
mod report;
mod root_dse;
pub(crate) mod route;
pub(crate) mod session_slots;
mod state;
pub(crate) mod suffixes;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::Guard;
use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::failover::{ServerPlan, ShownState};
use bindproxy_status::UpstreamReason;

use self::addresses::Address;
use self::answer_watch::AnswerWatch;
pub use self::location::{TargetAddress, TargetTls};
use self::own_identity::OwnIdentityProofs;
use self::session_slots::HeldByClients;
pub(super) use self::state::Replan;
pub use self::state::TargetState;
use super::affinity::UpstreamHash;
use crate::metrics::UpstreamMetrics;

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
    /// `insecureAllowAnonymous`: remote clients use the same connections as local ones.
    pub mixes_origins: bool,
    /// Set once the server has answered with these settings, so that they are not to blame for a later failure.
    pub has_answered: AtomicBool,
    /// The problems that this server's bind responses have shown with these settings.
    pub answers: AnswerWatch,
    pub metrics: UpstreamMetrics,
    /// The part of the server's state that survives a reload.
    pub state: Arc<TargetState>,
}

impl Target {
    #[inline]
    pub fn plan(&self) -> Guard<Arc<ServerPlan>> {
        self.state.plan.load()
    }

    /// Returns true if local and remote clients need different connections to one of the server's addresses.
    #[inline]
    pub fn separates_origins(&self) -> bool {
        !self.mixes_origins && self.state.addresses.has_local()
    }

    #[inline]
    pub fn separates_origins_at(&self, address: &Address) -> bool {
        !self.mixes_origins && address.is_local()
    }

    /// Returns false for remote clients at a unix socket or `::1`, where they would look like local ones.
    pub fn is_usable_at(&self, address: &Address, origin: ClientOrigin) -> bool {
        origin == ClientOrigin::Local || !self.separates_origins_at(address) || address.on_ipv4_loopback().is_some()
    }

    /// Returns true if its connections begin with TLS.
    pub fn is_ldaps(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.start_tls)
    }

    /// Returns true if its connections cross the network without TLS.
    pub fn is_clear_text(&self) -> bool {
        self.tls.is_none() && !matches!(self.endpoint, TargetAddress::Socket(_))
    }

    /// Returns the last error, for the status page.
    pub fn last_error(&self) -> Option<String> {
        let held = self.exhausted();
        let plan = self.plan();
        match (&plan.state, held) {
            (ShownState::Degraded(diagnosis), _) => Some(diagnosis.to_string()),
            (ShownState::Healthy, Some(held)) => Some(held.to_string()),
            (ShownState::Healthy | ShownState::Down(_), _) => {
                plan.last_fault.as_ref().map(|fault| fault.detail.clone())
            }
        }
    }

    /// Returns the state of the upstream and an explanation that API clients without a token may see.
    pub fn verdict(&self) -> (UpstreamReason, Option<String>) {
        let state = self.plan().state.clone();
        match (state, self.exhausted()) {
            (ShownState::Down(fault), _) => (fault.reason, Some(fault.public_text)),
            (ShownState::Degraded(diagnosis), _) => (diagnosis.degradation.reason(), Some(diagnosis.to_string())),
            (ShownState::Healthy, Some(held)) => (UpstreamReason::HeldByClients, Some(held.to_string())),
            (ShownState::Healthy, None) => (UpstreamReason::Healthy, None),
        }
    }

    fn exhausted(&self) -> Option<HeldByClients> {
        self.state.capacity.slots.is_exhausted().then(|| HeldByClients { upstream: self.name.clone() })
    }

    pub fn has_answered(&self) -> bool {
        self.has_answered.load(Ordering::Relaxed)
    }

    pub fn hides_login(&self) -> bool {
        self.own_identity.hides_login()
    }
}
