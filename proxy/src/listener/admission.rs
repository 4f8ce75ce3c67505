//! Limits the number of connections in total and for each client address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::worker::settings::Settings;

/// The connection counts. All workers share them, and update them only when a connection opens or closes.
#[derive(Clone, Debug, Default)]
pub struct Admission {
    counts: Arc<Mutex<Counts>>,
}

#[derive(Debug, Default)]
struct Counts {
    all: u32,
    by_address: HashMap<IpAddr, u32>,
}

/// A counted connection. Dropping it frees its place.
#[derive(Debug)]
#[must_use]
pub struct Admitted {
    counts: Arc<Mutex<Counts>>,
    address: Option<IpAddr>,
}

#[derive(Clone, Copy, Debug)]
pub struct AdmissionLimits {
    pub all: u32,
    /// Connections from one address. Zero means no limit.
    pub per_address: u32,
}

impl AdmissionLimits {
    pub fn of(settings: &Settings) -> Self {
        Self { all: settings.max_clients, per_address: settings.config.limits.max_connections_per_client }
    }
}

impl Admission {
    /// Counts a new connection, or returns `None` if there are too many.
    pub fn admit(&self, limits: AdmissionLimits) -> Option<Admitted> {
        let mut counts = self.counts.lock();
        if counts.all >= limits.all {
            return None;
        }
        counts.all += 1;
        Some(Admitted { counts: self.counts.clone(), address: None })
    }
}

impl Admitted {
    /// Counts the connection for its client's address, which may be known only after the PROXY header. Returns `false`
    /// if that address has too many connections.
    pub fn count_for_address(&mut self, address: IpAddr, limits: AdmissionLimits) -> bool {
        if limits.per_address == 0 {
            return true;
        }
        let address = address.to_canonical();
        let mut counts = self.counts.lock();
        let count = counts.by_address.entry(address).or_default();
        if *count >= limits.per_address {
            return false;
        }
        *count += 1;
        self.address = Some(address);
        true
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        let mut counts = self.counts.lock();
        counts.all -= 1;
        if let Some(address) = self.address
            && let Some(count) = counts.by_address.get_mut(&address)
        {
            *count -= 1;
            if *count == 0 {
                counts.by_address.remove(&address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_and_per_address_limits_apply_and_a_closed_connection_no_longer_counts() {
        let admission = Admission::default();
        let limits = AdmissionLimits { all: 3, per_address: 1 };
        let address: IpAddr = "192.0.2.1".parse().unwrap();
        let mut first = admission.admit(limits).unwrap();
        assert!(first.count_for_address(address, limits));
        let mut second = admission.admit(limits).unwrap();
        assert!(!second.count_for_address("::ffff:192.0.2.1".parse().unwrap(), limits));
        assert!(second.count_for_address("192.0.2.2".parse().unwrap(), limits));
        let _third = admission.admit(limits).unwrap();
        assert!(admission.admit(limits).is_none());
        drop(first);
        assert!(admission.admit(limits).unwrap().count_for_address(address, limits));
        assert!(admission.counts.lock().by_address.len() == 1);
    }
}
