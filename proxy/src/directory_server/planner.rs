//! Makes the failover plan whenever something is observed or the plan expires, and publishes it.
//!
//! Each server and each address gets its own part of the plan, which all workers read without a lock. A server that a
//! reload removes keeps its last one, for the requests that are still on their way there.

use std::sync::Arc;

use bindproxy_core::failover::{self, AddressInput, AddressPlan, DueFailures, Observation, Preference, ServerInput};
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::endpoint::addresses::Address;
use super::endpoint::{Replan, Target};
use super::reachability::Reachability;
use crate::clock::Clock;
use crate::config::HealthCheck;

pub struct PlannedServer {
    pub target: Arc<Target>,
    pub preference: Preference,
    /// False while DNS omits the server.
    pub is_listed: bool,
}

pub struct Planner {
    clock: Clock,
    reachability: Arc<Reachability>,
    /// Held while a plan is made, so that the later of two plans is published last.
    scope: Mutex<Scope>,
    changed: Notify,
}

#[derive(Default)]
struct Scope {
    servers: Vec<PlannedServer>,
    policy: HealthCheck,
    expires: ProcessTick,
}

impl Planner {
    pub(super) fn new(clock: Clock, reachability: Arc<Reachability>) -> Arc<Self> {
        Arc::new(Self { clock, reachability, scope: Mutex::default(), changed: Notify::new() })
    }

    /// Plans for these servers from now on.
    pub fn follow(self: &Arc<Self>, servers: Vec<PlannedServer>, policy: HealthCheck) {
        for server in &servers {
            server.target.state.planner.get_or_init(|| Arc::<Self>::downgrade(self));
            // Removing a server must not close the port because another one failed a check some seconds ago.
            for address in server.target.state.addresses.all().iter().filter(|_| !self.reachability.is_cut_off()) {
                address.health.lock().observe(Observation::ServersChanged);
            }
        }
        *self.scope.lock() = Scope { servers, policy, expires: ProcessTick(0) };
        self.replan();
    }

    /// Replaces the plan if it has expired. Returns when the current one expires.
    pub fn refresh(&self) -> ProcessTick {
        if self.scope.lock().expires <= self.clock.now() {
            self.replan();
        }
        self.scope.lock().expires
    }

    /// Waits until the plan has changed since the last call. Only one task may do so.
    pub async fn until_changed(&self) {
        self.changed.notified().await;
    }

    /// Ends the states of logins that have expired. Returns the failures to withdraw from the negative cache, by the
    /// name of their server. `is_suspect` says whether a server rejects the known-good passwords of many names.
    pub fn sweep(&self, is_suspect: impl Fn(&Arc<str>) -> bool) -> Vec<(Arc<str>, DueFailures)> {
        let targets: Vec<_> = self.scope.lock().servers.iter().map(|it| it.target.clone()).collect();
        let is_any_working = targets.iter().any(|target| target.plan().is_candidate && target.plan().is_working());
        let mut withdrawn = Vec::new();
        for target in targets {
            let is_suspect = is_suspect(&target.name);
            for address in target.state.addresses.all() {
                let failures =
                    address.health.lock().sweep(&address.plan(), is_suspect, is_any_working, self.clock.now());
                withdrawn.extend(failures.map(|failures| (target.name.clone(), failures)));
            }
        }
        self.replan();
        withdrawn
    }
}

impl Replan for Planner {
    fn replan(&self) {
        let scope = &mut *self.scope.lock();
        let mut addresses: Vec<Vec<(Arc<Address>, bool)>> = Vec::new();
        for server in &scope.servers {
            // Two servers may have adopted the same address, whose mutex must not be locked twice.
            let mut own = server.target.state.addresses.with_listing();
            own.retain(|(address, _)| addresses.iter().flatten().all(|(other, _)| !Arc::ptr_eq(other, address)));
            addresses.push(own);
        }
        let plan = make(scope, &addresses, self.clock.now());
        let mut has_changed = self.reachability.set_cut_off(plan.is_cut_off);
        scope.expires = plan.expires;
        for ((server, addresses), (server_plan, plans)) in scope.servers.iter().zip(&addresses).zip(plan.servers) {
            for ((address, _), plan) in addresses.iter().zip(plans) {
                if **address.plan() != plan {
                    log_change(&server.target, address, &plan);
                    address.plan.store(Arc::new(plan));
                    has_changed = true;
                }
            }
            if **server.target.plan() != server_plan {
                server.target.state.plan.store(Arc::new(server_plan));
                has_changed = true;
            }
        }
        if has_changed {
            self.changed.notify_one();
        }
    }
}

fn make(scope: &Scope, addresses: &[Vec<(Arc<Address>, bool)>], now: ProcessTick) -> failover::Plan {
    let servers: Vec<_> = scope.servers.iter().map(|server| server.target.state.health.lock().clone()).collect();
    let mut locked: Vec<_> = addresses.iter().flatten().map(|(address, _)| address.health.lock()).collect();
    let mut locked = locked.iter_mut();
    let mut inputs = Vec::new();
    for ((server, health), addresses) in scope.servers.iter().zip(&servers).zip(addresses) {
        let addresses = addresses.iter().zip(&mut locked).map(|((address, is_listed), health)| AddressInput {
            health,
            is_listed: *is_listed,
            has_connections: address.has_connections(),
            last_heard: address.last_heard(),
        });
        inputs.push(ServerInput {
            health,
            preference: server.preference,
            is_listed: server.is_listed,
            is_resolvable: server.target.state.addresses.is_resolvable(),
            addresses: addresses.collect(),
        });
    }
    failover::plan(inputs, &scope.policy, now)
}

fn log_change(target: &Target, address: &Address, next: &AddressPlan) {
    if address.plan().diagnosis == next.diagnosis {
        return;
    }
    let (upstream, address) = (&*target.upstream, address.socket.map(tracing::field::display));
    match &next.diagnosis {
        Some(diagnosis) => tracing::warn!(upstream, address, "other servers are preferred: {diagnosis}"),
        None => tracing::info!(upstream, address, "upstream is no longer degraded"),
    }
}
