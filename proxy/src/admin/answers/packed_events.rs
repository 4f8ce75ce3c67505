//! Encodes the report's events, such as lockouts, in eight bytes each, so that the lockouts of a large site fit into
//! one reply.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_core::stats::events::Event;
use serde::{Deserialize, Serialize};

use super::query::Hex;

/// An event's index in this array is its code in a reply.
const EVENTS: [Event; 4] =
    [Event::LockoutPrevented, Event::LockoutPreventable, Event::LockoutInevitable, Event::RightPassword];
/// The largest time offset of an event: 22 bits of seconds, or 48 days.
const MAX_SECONDS: u64 = (1 << 22) - 1;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PackedEvents {
    /// The time of the earliest event, in seconds since 1970.
    since: u64,
    /// In Base64, for each event: the first 40 bits of its name's hash, 2 bits for its kind, and its seconds after
    /// `since`.
    events: String,
}

/// Returns the part of a name's hash by which events are compared.
pub(super) fn prefix(Hex(name): Hex) -> u64 {
    (u128::from_be_bytes(name) >> 88) as u64
}

impl PackedEvents {
    pub(super) fn of(events: &[(Event, Hex, u64)]) -> Self {
        let since = events.iter().map(|(_, _, at)| *at).min().unwrap_or_default();
        let packed = events.iter().filter_map(|&(event, name, at)| {
            let kind = EVENTS.iter().position(|known| *known == event)? as u64;
            (at - since <= MAX_SECONDS).then(|| prefix(name) << 24 | kind << 22 | (at - since))
        });
        Self { since, events: STANDARD.encode(packed.flat_map(u64::to_be_bytes).collect::<Vec<_>>()) }
    }

    /// Returns each event with the [`prefix`] of its name and its time.
    pub(super) fn unpack(&self) -> Vec<(Event, u64, u64)> {
        let bytes = STANDARD.decode(&self.events).unwrap_or_default();
        let unpack =
            |bits: u64| (EVENTS[(bits >> 22 & 3) as usize], bits >> 24, self.since.saturating_add(bits & MAX_SECONDS));
        bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes).map(unpack).collect()
    }
}
