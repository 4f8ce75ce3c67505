//! The metrics of shared upstream connections.

use prometheus::{IntCounter, IntGauge};

use super::labels::OwnReason;
use super::register::Registrar;
use super::table;

#[derive(Debug)]
pub struct SharingMetrics {
    pub identities: IntGauge,
    pub backlog_closed: IntCounter,
    pub refused: IntCounter,
    own_connections: Vec<IntCounter>,
}

impl SharingMetrics {
    pub(super) fn new(registrar: &Registrar<'_>) -> Self {
        let own = registrar.counters(&table::OWN_CONNECTIONS);
        Self {
            identities: registrar.gauges(&table::SHARED_IDENTITIES).with_label_values::<&str>(&[]),
            backlog_closed: registrar.counters(&table::SHARED_BACKLOG_CLOSED).with_label_values::<&str>(&[]),
            refused: registrar.counters(&table::SHARED_REFUSED).with_label_values::<&str>(&[]),
            own_connections: OwnReason::LABELS.iter().map(|reason| own.with_label_values(&[reason])).collect(),
        }
    }

    /// Counts a session that cannot share its connection.
    pub fn own_connection(&self, reason: OwnReason) {
        self.own_connections[reason as usize].inc();
    }
}
