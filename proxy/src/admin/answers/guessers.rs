//! Finds the sources of the guesses that have begun a prevented lockout, at all members.

use std::cmp::Reverse;

use bindproxy_help_desk::api::Offender;

use super::records::Sought;
use super::{Api, hints};
use crate::gate::NewPreventedLockout;

/// An event must stay small when a botnet attacks.
const MAX_SOURCES: usize = 20;

impl Api {
    /// Returns the devices whose binds have failed since the first guess of each lockout. Those that have sent the
    /// most passwords come first.
    pub async fn guessers(&self, lockouts: &[NewPreventedLockout]) -> Vec<Vec<Offender>> {
        let sought = lockouts.iter().map(|it| Sought { keys: vec![it.key], id: it.lockout.account });
        let records = self.records(&sought.collect::<Vec<_>>()).await;
        let (settings, now) = (self.settings.load(), self.shared.gate.time().now());
        let mut all = Vec::new();
        for (news, record) in lockouts.iter().zip(records) {
            let mut devices = record.devices;
            devices.retain(|device| device.last_seen_seconds_ago <= now.since(news.lockout.first_guess).as_secs() + 1);
            devices.sort_by_key(|device| Reverse(device.passwords));
            devices.truncate(MAX_SOURCES);
            devices.iter_mut().for_each(|it| hints::describe(it, &settings.applications, &settings.config.sources));
            all.push(devices);
        }
        all
    }
}
