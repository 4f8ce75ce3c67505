//! Turns the client hosts of a simulated scenario into named applications, whose binds each come from a different pod.
//!
//! The simulation's checks still see the original hosts, so an application must get exactly the same guess limits as a
//! single address.

use std::cell::Cell;

use bindproxy_core::store::{ApplicationId, Source};

use super::plan::{HOSTS, host};

/// The number of pod addresses. The applications share them with each other, and with the hosts that are not named
/// applications.
const PODS: u8 = 31;

pub(super) struct Applications {
    named: Vec<(Source, ApplicationId)>,
    last_pod: Cell<u8>,
}

impl Applications {
    /// Turns no hosts, every second host, or all hosts into named applications. It draws no random number, so the rest
    /// of the run is unaffected.
    pub(super) fn of_seed(seed: u64) -> Self {
        let is_named = |number: &u8| match seed % 3 {
            0 => false,
            1 => number.is_multiple_of(2),
            _ => true,
        };
        let application = |number| (host(number), ApplicationId::of(&format!("application {number}")));
        Self { named: HOSTS.filter(is_named).map(application).collect(), last_pod: Cell::new(0) }
    }

    /// Returns the source (address or named application) that a member sees for the next bind of this client.
    pub(super) fn next_source(&self, client: Source) -> Source {
        let Some(&(_, application)) = self.named.iter().find(|(host, _)| *host == client) else { return client };
        self.last_pod.set(self.last_pod.get() % PODS + 1);
        host(self.last_pod.get()).with_application(Some(application))
    }
}
