//! The relays in the answer of `bindproxy status`.

use bindproxy_status::{RelayReport, RelayTargetReport};

use super::Relays;

impl Relays {
    /// Returns the present state of all targets that new clients can get.
    pub fn report(&self) -> Vec<RelayReport> {
        let relay = |relay: &super::Relay| {
            let targets = relay.targets.load();
            let target = |target: &super::target::Target| RelayTargetReport {
                name: target.name.to_string(),
                address: target.endpoint.to_string(),
                up: target.is_up(),
                active: u64::try_from(target.metrics.active.get()).unwrap_or(0),
                last_error: target.last_error(),
            };
            RelayReport { name: relay.name.to_string(), targets: targets.iter().map(|it| target(it)).collect() }
        };
        self.0.iter().map(|it| relay(it)).collect()
    }
}
