//! Says which server a session should use, and reports what sessions find there to the health of the servers. It holds
//! no connection.

pub(crate) mod bind_report;
pub(super) mod redispatch;

use std::cell::{Ref, RefCell};
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use self::redispatch::hash_of;
use super::check::CheckError;
use super::check::diagnosis::diagnose;
use super::removed_servers;
use super::targets::{Removal, Targets};
use crate::clock::Clock;
use crate::codec::bind::Bind;
use crate::directory_server::affinity::NameHash;
use crate::directory_server::connection::connect::ConnectError;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::Route;
use bindproxy_core::failover::Advice;
use bindproxy_core::failover::Observation;
use bindproxy_core::failover::view::is_server_fault;
use bindproxy_core::failover::{Observer, ReachFailure, Standing, Tier};

/// The server of a connection. Unlike the connection, it can be examined while an exchange is in progress.
pub struct Destination {
    pub target: Arc<Target>,
    address: Arc<Address>,
    route: Option<Arc<Route>>,
    opened: ProcessTick,
}

impl Destination {
    pub fn of(own: &ExclusiveConnection) -> Self {
        let (target, address) = (own.target().clone(), own.address().clone());
        Self { target, address, route: own.connection.route.clone(), opened: own.connection.opened }
    }
}

/// The servers of the active configuration, as one worker sees them.
pub struct Routing {
    targets: RefCell<Arc<Targets>>,
    clock: Clock,
}

impl Routing {
    pub(super) fn new(targets: Arc<Targets>, clock: Clock) -> Self {
        Self { targets: RefCell::new(targets), clock }
    }

    /// Replaces the upstreams after the configuration was reloaded.
    pub fn use_targets(&self, targets: Arc<Targets>) {
        *self.targets.borrow_mut() = targets;
    }

    pub(super) fn targets(&self) -> Arc<Targets> {
        self.targets.borrow().clone()
    }

    /// Returns the servers without touching their reference count, which all workers share. A reload replaces them, so
    /// the result must not be held across an await.
    #[inline]
    pub(super) fn borrow_targets(&self) -> Ref<'_, Arc<Targets>> {
        self.targets.borrow()
    }

    fn now(&self) -> ProcessTick {
        self.clock.now()
    }

    /// Returns whether the strategy and the health of the servers let a session send a bind on the connection that it
    /// has. `name` is set if the strategy ties the bind to one server.
    pub fn is_right_server(&self, own: &ExclusiveConnection, name: Option<NameHash>) -> bool {
        let (targets, attached) = (self.targets.borrow(), own.target());
        let Some(name) = name else { return targets.has_server_of(attached) && !self.has_better_than(own) };
        if own.address().plan().tier == Tier::Skipped {
            return false;
        }
        // Compare the servers by their state objects. A reload may replace a server's `Target`, but keeps its state.
        match targets.upstream_of(name) {
            Some(target) => Arc::ptr_eq(&target.state, &attached.state) && !own.connection.has_better_address(),
            None => targets.has_server_of(attached),
        }
    }

    /// Returns whether a session that is free to move should give this connection up.
    pub fn has_better_than(&self, own: &ExclusiveConnection) -> bool {
        self.targets.borrow().has_better_than(own.target(), own.address())
    }

    /// Returns whether a session should stay on this connection or leave it, given the configuration and the health of
    /// the servers.
    pub fn advice(&self, own: &ExclusiveConnection) -> Advice {
        let Some(route) = &own.connection.route else { return Advice::Stay };
        self.targets.borrow().advice(route, own.connection.opened, self.now())
    }

    /// Returns the standing of `destination` for `bind`, which has waited for it since `since`.
    pub fn standing_of(&self, destination: &Destination, bind: &Bind, since: ProcessTick) -> Standing {
        let (Destination { target, address, route, opened }, now) = (destination, self.now());
        if route.as_ref().is_some_and(|route| self.targets.borrow().advice(route, *opened, now) == Advice::CutOff) {
            return Standing::GivenUp;
        }
        address.plan().standing(&target.plan(), hash_of(bind), now.since(since))
    }

    /// Notes that a standby has refused a write, so that a primary that is down is checked more often.
    pub fn report_refused_write(&self) {
        for primary in self.targets().iter().filter(|target| !target.plan().is_standby && !target.plan().is_up) {
            primary.note_write_refused_elsewhere(self.now());
        }
    }

    /// Returns true if `bindproxy reload --force` has removed the server of a connection. A connection that was being
    /// opened at that moment is not yet recorded as removed, so the configuration decides.
    #[inline]
    pub fn is_revoked<'r>(&self, route: impl FnOnce() -> Option<&'r Route>) -> bool {
        let targets = self.targets.borrow();
        targets.removal == Removal::AtOnce && route().is_some_and(|route| !removed_servers::is_listed(route, &targets))
    }

    /// Reads the rootDSE on a session's idle connection if its server fails the health checks, and a test is due. A
    /// server that is merely at its limit of connections passes, and keeps its clients. Returns false if the connection
    /// is lost.
    pub async fn test_failing_server_if_due(&self, own: &mut ExclusiveConnection) -> bool {
        if !own.address().plan().is_test_due {
            return true;
        }
        own.target().observe(own.address(), Observation::BeganTest { now: self.now() });
        let result = own.connection.read_root(self.targets().policy.connect_timeout_seconds.duration()).await;
        if matches!(result, Ok(Some(code)) if !is_server_fault(code)) {
            own.target().observe(own.address(), Observation::PassedTest { now: self.now() });
        }
        result.is_ok()
    }

    pub(super) fn record_connect_failure(&self, target: &Target, error: &CheckError) {
        target.record_health(Err(diagnose(target, error)), &self.targets().policy.health_check);
        target.metrics.connect_failure(error.kind());
        tracing::debug!(upstream = %target.name, %error, "cannot connect");
        if matches!(error, CheckError::Connect(ConnectError::OnlyLocal(_)))
            && target.state.remote_clients_log.is_due(self.now())
        {
            tracing::warn!(upstream = %target.upstream, "{error}");
        }
    }

    /// Counts a connection attempt as a timeout if it was given up because the time for trying only this server (its
    /// head start) had passed.
    ///
    /// The attempt is dropped before it can time out by itself. If it did not count, a frozen primary would stay first
    /// in the order until three health checks had failed, and every client until then would wait for the head start.
    pub(super) fn record_overdue(&self, target: &Target, head_start: Duration) {
        self.record_connect_failure(target, &CheckError::Connect(ConnectError::Timeout(head_start)));
        let (targets, now) = (self.targets(), self.now());
        let (failure, policy) = (ReachFailure::Timeout, &targets.policy.health_check);
        // The attempt has not tried the degraded addresses, so it says nothing about them.
        for address in target.state.addresses.listed().iter().filter(|it| it.plan().tier <= Tier::Down) {
            target.observe(address, Observation::Failed { failure, source: Observer::Client, policy, now });
        }
    }
}
