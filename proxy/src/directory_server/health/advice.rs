//! What a session does about its connection to an address that is down or degraded.

use bindproxy_core::time::ProcessTick;

use super::address::AddressHealth;
use super::degradation::Degradation;
use super::outage::time_until_down;
use crate::config::HealthCheck;

/// Whether a session keeps, releases, or drops its connection to a server that is down or degraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advice {
    Stay,
    /// Release the connection once its requests are answered.
    Leave,
    /// Drop the connection now, because no answer will come.
    CutOff,
}

/// The facts about a session's connection and the other servers on which the advice depends.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub opened: ProcessTick,
    /// When any client last got a byte from the address.
    pub last_heard: ProcessTick,
    /// True if a new connection to another server or address would work at this moment.
    pub is_another_healthy: bool,
    pub now: ProcessTick,
}

impl Advice {
    /// A removed server gets no health checks. If it freezes, only its silence shows that a request will get no answer.
    pub fn at_removed_server(silent_since: ProcessTick, policy: &HealthCheck, now: ProcessTick) -> Self {
        if now.since(silent_since) >= time_until_down(policy) { Self::CutOff } else { Self::Leave }
    }
}

impl AddressHealth {
    /// Decides whether a session keeps its connection to this address.
    ///
    /// The proxy keeps no passwords, so it cannot move a logged-in client to another server. It can only disconnect it,
    /// and that helps only if another server would take its next login. If the only server pauses for 15 s,
    /// disconnecting would end logins and running searches that survive without the proxy. So the client waits, and TCP
    /// ends the connection if the host is really gone.
    pub fn advice(
        &self,
        Situation { opened, last_heard, is_another_healthy, now }: Situation,
        policy: &HealthCheck,
    ) -> Advice {
        if !is_another_healthy {
            return Advice::Stay;
        }
        let is_silent = now.since(last_heard) >= time_until_down(policy);
        if self.outage.is_some_and(|outage| outage.sends_clients_away(policy, now)) {
            // A server that still answers its clients may finish their requests. At a frozen one they would wait for
            // ever, although a healthy server is there.
            return if is_silent { Advice::CutOff } else { Advice::Leave };
        }
        let Some((degradation, last_checks)) = self.degradation_by_checks().zip(self.last_checks.as_ref()) else {
            return Advice::Stay;
        };
        match self.read_fault.unwrap_or(degradation) {
            Degradation::BaseUnanswered(_) if is_silent => Advice::CutOff,
            Degradation::BaseUnanswered(_) | Degradation::BaseFails(_) | Degradation::NotSynchronized => Advice::Leave,
            _ if self.has_failed_request => Advice::Leave,
            // Rebuilding a server closes all its connections. If one from before the change is still open, the server
            // was not rebuilt: an administrator has only tightened the access rules. That client can go on working, so
            // it stays until one of its requests fails. A newer connection may lead to an empty database, whose
            // searches find nothing.
            Degradation::Empty | Degradation::Incomplete if opened >= last_checks.changed_after => Advice::Leave,
            // The connection was opened before the server's entries disappeared, or the degradation affects only binds.
            // Disconnecting a client that is already logged in would interrupt work that succeeds.
            Degradation::Empty
            | Degradation::Incomplete
            | Degradation::BindsFail(_)
            | Degradation::BindsUnanswered(_)
            | Degradation::Disconnects
            | Degradation::RefusesGoodPasswords
            | Degradation::NoLogonServer => Advice::Stay,
        }
    }
}
