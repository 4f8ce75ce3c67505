//! A list of devices, with bounds for the devices that it omits.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use super::failed::Tally;
use crate::store::{NameKey, Source};
use crate::time::Tick;

/// A device that has been inactive for longer is assumed to no longer send an old password.
pub const ACTIVE_FOR: Duration = Duration::from_secs(86_400);

/// A name that has failed this many times, over a minimum period, comes from a device.
const FAILURES_OF_DEVICE: u64 = 3;
const RECURRENCE_OF_DEVICE: Duration = Duration::from_secs(600);

/// A name and a source that sends incorrect passwords.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Offender {
    pub key: NameKey,
    /// The name as it was first sent, cut to [`super::offenders::MAX_NAME`] bytes.
    pub name: Arc<[u8]>,
    pub source: Source,
    /// The listener that received the latest bind.
    pub listener: Arc<str>,
    /// Number of failed binds.
    pub failures: u64,
    /// Maximum by which `failures` may be too high.
    pub overcount: u64,
    pub tally: Tally,
    /// Time of the first bind since this name and source were added to the table.
    pub first_seen: Tick,
    pub last_seen: Tick,
    /// The time of the last bind before the counts of this name and source were restarted, if they were.
    pub forgotten_until: Option<Tick>,
    /// True if the name is known to have an account, or has logged in.
    #[serde(skip)]
    pub is_real_name: bool,
}

impl Offender {
    /// Returns the name, unless it may be a password that a user typed into the wrong field. Only its short hash may be
    /// shown then. A name that was hidden when it was handed over by another member is empty.
    pub fn shown_name(&self) -> Option<&[u8]> {
        let has_recurred = self.failures.saturating_sub(self.overcount) >= FAILURES_OF_DEVICE
            && self.last_seen.since(self.first_seen) >= RECURRENCE_OF_DEVICE;
        ((self.is_real_name || has_recurred) && !self.name.is_empty()).then_some(&self.name)
    }

    /// Returns the counts of this name and source in the form in which it may be sent to another member.
    #[must_use]
    pub fn for_handover(self) -> Self {
        Self { name: self.shown_name().unwrap_or_default().into(), ..self }
    }
}

/// Some pairs of name and source, from one table or from several that share no name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ranking {
    pub pairs: Vec<Offender>,
    /// The highest possible failure count of an active pair of name and source that is not listed.
    pub unlisted: u64,
    /// Whether there are more pairs of name and source than were requested.
    pub truncated: bool,
    /// The highest failure count among the pairs of name and source that were cut from the list, active or not.
    pub most_left_out: u64,
    /// The time of the latest bind that the tables of devices have lost. They have every bind after that time.
    pub forgotten_until: Option<Tick>,
}

impl Ranking {
    /// Merges in a ranking that covers other names.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        let Self { pairs, unlisted, truncated, most_left_out, forgotten_until } = other;
        self.pairs.extend(pairs);
        self.unlisted = self.unlisted.max(unlisted);
        self.truncated |= truncated;
        self.most_left_out = self.most_left_out.max(most_left_out);
        self.forgotten_until = self.forgotten_until.max(forgotten_until);
        self
    }

    /// Sorts the pairs of name and source by their failures, and keeps the first ones. Active pairs come first, or
    /// devices that were fixed last month would hide the current ones.
    #[must_use]
    pub fn top(mut self, limit: usize, now: Tick) -> Self {
        let is_active = |pair: &Offender| now <= pair.last_seen.after(ACTIVE_FOR);
        // The last two sort keys only make the order of equally ranked devices deterministic.
        let rank = |pair: &Offender| {
            (Reverse((is_active(pair), pair.failures - pair.overcount, pair.last_seen)), pair.key, pair.source)
        };
        if self.pairs.len() > limit {
            self.pairs.select_nth_unstable_by_key(limit, rank);
            self.most_left_out =
                self.pairs[limit..].iter().map(|pair| pair.failures).fold(self.most_left_out, u64::max);
            let cut = self.pairs.drain(limit..).filter(is_active);
            self.unlisted = cut.map(|pair| pair.failures).fold(self.unlisted, u64::max);
            self.truncated = true;
        }
        self.pairs.sort_unstable_by_key(rank);
        self
    }
}
