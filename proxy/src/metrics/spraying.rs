//! The metrics of `spraying`.

use prometheus::{IntCounter, IntGauge};

use super::register::Registrar;
use super::table;

#[derive(Clone, Debug)]
pub struct SprayMetrics {
    pub passwords: IntGauge,
    pub hits: IntCounter,
    pub evictions: IntCounter,
}

impl SprayMetrics {
    pub(super) fn new(registrar: &Registrar<'_>) -> Self {
        Self {
            passwords: registrar.gauges(&table::SPRAYED_PASSWORDS).with_label_values::<&str>(&[]),
            hits: registrar.counters(&table::SPRAY_HITS).with_label_values::<&str>(&[]),
            evictions: registrar.counters(&table::SPRAY_EVICTIONS).with_label_values::<&str>(&[]),
        }
    }
}
