//! The binds at one member that were rejected because of a blocked source, a lockout, or an expiry. Part of the
//! member's answer about devices.

use bindproxy_core::stats::obstacles::{BlockedBind, Obstacle};
use bindproxy_core::store::{ApplicationId, ShortHash};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{Offender, SourceKey};
use serde::{Deserialize, Serialize};

use super::query::milliseconds;
use crate::gate::Gate;
use crate::worker::applications::Applications;

/// With the longest names, this many entries fill half of a reply.
const MAX_LISTED: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Blocked {
    pub(super) short_hash: u32,
    pub(super) name: String,
    source: String,
    application: Option<ApplicationId>,
    pub(super) obstacle: Obstacle,
    pub(super) milliseconds_ago: u64,
    /// The number of binds that were rejected because their source was blocked.
    #[serde(rename = "stopped")]
    blocked: u64,
    uncounted: u64,
    /// The cluster time of the last rejection that proved the password correct.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) right_password_at: Option<Tick>,
}

/// Returns the most recent blocked binds that match `is_wanted`.
pub(super) fn list(gate: &Gate, is_wanted: impl Fn(&BlockedBind) -> bool) -> Vec<Blocked> {
    let now = gate.time().now();
    let latest = gate.blocked_binds().into_iter().filter(is_wanted).take(MAX_LISTED);
    let listed =
        latest.map(|BlockedBind { key, name, source, obstacle, at, blocked, uncounted, right_password_at }| Blocked {
            short_hash: key.short(),
            name: String::from_utf8_lossy(&name).into_owned(),
            source: source.to_string(),
            application: source.application(),
            obstacle,
            milliseconds_ago: milliseconds(now.since(at)),
            blocked,
            uncounted,
            right_password_at,
        });
    listed.collect()
}

impl Blocked {
    /// Adds the blocked binds to their device, but not as failures. Otherwise, the attacker would seem to have gone,
    /// and the help desk would flush the account and so give the attacker new attempts.
    pub(super) fn add_to(&self, devices: &mut [Offender], applications: &Applications) {
        let short_hash = ShortHash(self.short_hash).to_string();
        let source = SourceKey::new(applications.name(self.application), &self.source);
        for device in devices.iter_mut().filter(|it| it.short_hash == short_hash && it.source_key() == source) {
            device.blocked = device.blocked.saturating_add(self.blocked);
            device.uncounted = device.uncounted.saturating_add(self.uncounted);
            if self.obstacle == Obstacle::Blocked {
                device.last_seen_milliseconds_ago = device.last_seen_milliseconds_ago.min(self.milliseconds_ago);
                device.last_seen_seconds_ago = device.last_seen_milliseconds_ago / 1000;
            }
        }
    }
}
