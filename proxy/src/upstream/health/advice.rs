//! What a session does about its connection to an address that is down or sick.

use bindproxy_core::time::ProcessTick;

use super::address::AddressHealth;
use super::outage::patience;
use super::sickness::Sickness;
use crate::config::HealthCheck;

/// What a session does about its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advice {
    Stay,
    /// Give it up once its requests are answered.
    Leave,
    /// Give it up now, because no answer will come.
    CutOff,
}

/// A connection that a session has, and the state of everything else.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub opened: ProcessTick,
    /// When any client last got an octet from the address.
    pub last_heard: ProcessTick,
    pub is_another_well: bool,
    pub now: ProcessTick,
}

impl AddressHealth {
    /// A login cannot move without its password, so a client is sent away only if another server would serve it now.
    /// Otherwise it waits, as it would without the proxy; TCP ends the connection to a host that is gone.
    #[must_use]
    pub fn advice(
        &self,
        Situation { opened, last_heard, is_another_well, now }: Situation,
        policy: &HealthCheck,
    ) -> Advice {
        if !is_another_well {
            return Advice::Stay;
        }
        let is_silent = now.since(last_heard) >= patience(policy);
        if self.outage.is_some_and(|outage| outage.sends_clients_away(policy, now)) {
            return if is_silent { Advice::CutOff } else { Advice::Leave };
        }
        let Some((sickness, seen)) = self.sickness_by_checks().zip(self.seen.as_ref()) else {
            return Advice::Stay;
        };
        match sickness {
            Sickness::BaseUnanswered(_) if is_silent => Advice::CutOff,
            Sickness::BaseUnanswered(_) | Sickness::BaseFails(_) | Sickness::NotSynchronized => Advice::Leave,
            _ if self.has_failed_request => Advice::Leave,
            // No connection outlives a rebuild, so for an older one only the access rules have changed.
            Sickness::Empty | Sickness::Incomplete if opened >= seen.changed_after => Advice::Leave,
            Sickness::Empty
            | Sickness::Incomplete
            | Sickness::BindsFail(_)
            | Sickness::BindsUnanswered(_)
            | Sickness::Disconnects
            | Sickness::Distrusted
            | Sickness::NoLogonServer => Advice::Stay,
        }
    }
}
