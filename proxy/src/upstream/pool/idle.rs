//! Takes connections back, keeps them while they are idle, and closes them.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::time::ProcessTick;

use super::{Need, Pool};
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::probe::PROBE_TIMEOUT;
use crate::directory_server::connection::{PROBE_AFTER_IDLE, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::{Grant, Handover};
use crate::net::stream::Liveness;
use bindproxy_core::failover::Observation;

/// How long a connection is kept for the next login before it is closed, if its session has switched to shared
/// connections and no longer needs it.
const SURPLUS_IDLE_TIMEOUT: Duration = Duration::from_millis(800);

impl Pool {
    /// Takes back a connection whose session has switched to shared connections. Unless a session needs it soon, it is
    /// closed, down to `spare` idle connections to its server.
    pub(in crate::upstream) fn take_back_surplus(self: &Rc<Self>, mut connection: UpstreamConnection, spare: usize) {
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
            tokio::time::sleep(SURPLUS_IDLE_TIMEOUT / 10).await;
            let now = self.now();
            let is_due = |idle: &mut UpstreamConnection| idle.is_surplus && idle.idle_for(now) >= SURPLUS_IDLE_TIMEOUT;
            let mut closing = Vec::new();
            for idle in self.idle.borrow_mut().values_mut() {
                let excess = idle.len().saturating_sub(spare);
                closing.extend(idle.extract_if(.., is_due).take(excess));
            }
        }
        self.closes_surplus.set(false);
    }

    /// Takes a connection back, and closes it if it cannot be reused.
    pub fn give_back(&self, own: ExclusiveConnection) {
        if let Some(connection) = own.release() {
            self.take_back(connection);
        }
    }

    pub(super) fn take_back(&self, mut connection: UpstreamConnection) {
        let targets = self.routing.targets();
        if !connection.is_reusable() || !targets.is_current(&connection.target) {
            return;
        }
        let now = self.now();
        // A server that is down has just answered on this connection. That says little about new connections: a server
        // at its connection limit serves existing connections and refuses new ones. If it counted as up again, new
        // clients would be sent there. So the answer counts only if there are no health checks to notice a recovery, or
        // no healthy server to use.
        let counts = || !targets.policy.health_check.enabled || !targets.has_working_server();
        if !connection.target.plan().is_up && connection.idle_for(now) < PROBE_AFTER_IDLE && counts() {
            connection.target.observe(&connection.address, Observation::Answered);
            connection.target.record_health(Ok(()), &targets.policy.health_check);
        }
        // The slot is the permission to keep a connection. Drop it last, so that the session that gets the slot next
        // also finds the connection in the pool.
        let _slot = connection.slot.take();
        let name = connection.target.name.clone();
        match connection.target.state.capacity.permits.next_local(self.worker, now) {
            Handover::OtherWorker => {}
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
                connection.mark_idle();
                self.idle.borrow_mut().entry(name).or_default().push(connection);
            }
        }
    }

    /// Closes one idle connection to `upstream`, because a session waits for room under the connection limit. Returns
    /// whether there was one.
    pub fn close_one_idle(&self, upstream: &str) -> bool {
        let shed = self.idle.borrow_mut().get_mut(upstream).and_then(|idle| (!idle.is_empty()).then(|| idle.remove(0)));
        shed.is_some()
    }

    /// Closes idle connections that are too old, that the server has closed, or whose upstream is no longer configured.
    /// Called every second.
    pub fn sweep(&self) {
        let now = self.now();
        let targets = self.routing.targets();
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
                        connection.target.state.observe_idle_close(age, now);
                        true
                    }
                };
                if gone
                    || age >= connection.target.state.keep_idle(configured, now)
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

    /// Probes an idle connection to each server that would otherwise count as unreachable. If the pool holds the last
    /// connections that a server allows, only these can show that it works.
    pub fn test_failing_servers(self: &Rc<Self>) {
        let (targets, now) = (self.routing.targets(), self.now());
        if !targets.are_all_failing() {
            return;
        }
        for target in targets.iter() {
            let choose = |idle: &[UpstreamConnection]| idle.iter().rposition(|it| it.address.plan().needs_sign_of_life);
            let Some(mut connection) = self.take_chosen(target, now, choose) else { continue };
            let pool = self.clone();
            tokio::task::spawn_local(async move {
                if connection.probe(PROBE_TIMEOUT).await.is_ok() {
                    pool.take_back(connection);
                }
            });
        }
    }

    /// Closes the connections to `target` that have been idle for `least` or longer. If a firewall has dropped one
    /// connection of that age, it has dropped these too, and each would cost a client the time of a failed probe.
    pub(super) fn close_idle_for(&self, target: &Target, least: Duration) {
        let now = self.now();
        let mut closing = Vec::new();
        if let Some(idle) = self.idle.borrow_mut().get_mut(&target.name) {
            closing.extend(idle.extract_if(.., |idle| idle.idle_for(now) >= least));
        }
        // Dropped outside the borrow, as in `sweep`.
        drop(closing);
    }

    /// Closes every idle connection.
    pub fn close_all(&self) {
        let all = std::mem::take(&mut *self.idle.borrow_mut());
        drop(all);
    }

    pub(super) fn take_idle(
        &self,
        target: &Arc<Target>,
        need: Need,
        origin: ClientOrigin,
        now: ProcessTick,
    ) -> Option<UpstreamConnection> {
        self.take_chosen(target, now, |idle| {
            let best = match need {
                Need::SimpleBind(_) => self.best_slow_for_bind(idle, origin, now),
                Need::Read(_) => self.freshest_slow(idle, origin, true),
                Need::SecondTry(_) | Need::Unused | Need::Dedicated(_) => return None,
                Need::OpaqueBind | Need::Anonymous => {
                    idle.iter().rposition(|it| it.serves(origin) && it.is_anonymous())
                }
            };
            best.or_else(|| idle.iter().rposition(|it| it.serves(origin)))
        })
    }

    /// Takes the idle connection whose index `choose` returns, and chooses again if that one is closed or no longer
    /// usable.
    pub(super) fn take_chosen(
        &self,
        target: &Arc<Target>,
        now: ProcessTick,
        choose: impl Fn(&[UpstreamConnection]) -> Option<usize>,
    ) -> Option<UpstreamConnection> {
        loop {
            let mut connection = {
                let mut idle = self.idle.borrow_mut();
                let idle = idle.get_mut(&target.name)?;
                idle.remove(choose(idle)?)
            };
            match connection.transport.liveness() {
                Liveness::Quiet if Arc::ptr_eq(&connection.target, target) && connection.is_reusable() => {
                    connection.mark_checked_out();
                    return Some(connection);
                }
                Liveness::Quiet => {}
                Liveness::Readable | Liveness::Closed => target.state.observe_idle_close(connection.idle_for(now), now),
            }
        }
    }
}
