//! Takes over the device statistics of a member that leaves, and lets inactive ones expire.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Offenders, Reported};
use crate::stats::days::MAX_DAYS;
use crate::stats::ranking::{ACTIVE_FOR, Offender};
use crate::time::Tick;

/// A device is dropped after being inactive for this long. Its name may be a password that a user typed into the wrong
/// field, and would otherwise pass from member to member forever.
pub const KEPT_FOR: Duration = Duration::from_secs(MAX_DAYS as u64 * 86_400);

/// What a full table of devices has dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// The time of the latest bind that is missing from the table.
    pub until: Option<Tick>,
    /// The highest failure count of an active pair of name and source that is missing from the table.
    pub most_failures: u64,
}

impl Offenders {
    /// Adds the binds that another member has counted for a pair of name and source. That member writes their audit
    /// events itself.
    pub fn inherit(&mut self, mut other: Offender, now: Tick) {
        other.overcount = other.overcount.min(other.failures);
        let count = other.failures - other.overcount;
        let tally = other.tally;
        let last_seen = other.last_seen;
        let Some((at, unreported_from)) = self.place(other, now) else { return };
        self.oldest = self.oldest.min(last_seen);
        let nothing = Reported { last_bind: unreported_from, ..Reported::default() };
        let reported = self.pairs[at].reported.get_or_insert(nothing);
        reported.count += count;
        reported.forwarded += tally.forwarded;
        reported.throttled += tally.throttled;
    }

    /// Merges another member's counts for a name and source into the table. Returns their position and the time at
    /// which this member's own binds begin, or `None` if the counts are dropped because they are outdated or too old
    /// for a full table.
    fn place(&mut self, other: Offender, now: Tick) -> Option<(usize, Tick)> {
        let last_seen = other.last_seen;
        let Some(at) = self.position(&other.key, other.source) else {
            if self.pairs.len() == self.capacity && now > last_seen.after(ACTIVE_FOR) {
                self.inherit_losses(Losses { until: Some(last_seen), most_failures: 0 }, now);
                return None;
            }
            return Some((self.add(other, now), last_seen));
        };
        let own = &mut self.pairs[at].offender;
        if is_outdated_by(&other, own) {
            own.forgotten_until = own.forgotten_until.max(Some(last_seen));
            return None;
        }
        if is_outdated_by(own, &other) {
            let forgotten_until = other.forgotten_until.max(Some(own.last_seen));
            self.put(at, Offender { forgotten_until, ..other });
            return Some((at, last_seen));
        }
        let own_first_seen = own.first_seen;
        add_up(own, other);
        self.counts[at] = own.failures;
        Some((at, own_first_seen))
    }

    pub fn inherit_losses(&mut self, losses: Losses, now: Tick) {
        self.displaced_count = self.unlisted(now).max(losses.most_failures);
        self.forgotten_until = self.forgotten_until.max(losses.until);
    }

    /// Drops the pairs of name and source that have been inactive for [`KEPT_FOR`].
    pub fn expire(&mut self, now: Tick) {
        self.pairs.retain(|pair| now <= pair.offender.last_seen.after(KEPT_FOR));
        if self.pairs.len() == self.counts.len() {
            return;
        }
        self.counts = self.pairs.iter().map(|pair| pair.offender.failures).collect();
        self.hand = 0;
        self.next_to_report = 0;
        self.index.clear();
        for at in 0..self.pairs.len() {
            self.add_to_index(at);
        }
    }
}

/// One member may have a phone that was fixed last month, and another today's typo at the same mail server. Added up,
/// they would look like the phone again.
fn is_outdated_by(earlier: &Offender, later: &Offender) -> bool {
    later.first_seen > earlier.last_seen.after(ACTIVE_FOR) && !earlier.tally.passwords.overlaps(later.tally.passwords)
}

fn add_up(own: &mut Offender, other: Offender) {
    let Offender {
        key: _,
        name: _,
        source: _,
        listener,
        failures,
        overcount,
        tally,
        first_seen,
        last_seen,
        forgotten_until,
        is_real_name: _,
    } = other;
    if last_seen > own.last_seen {
        own.last_seen = last_seen;
        own.listener = listener;
    }
    own.failures += failures;
    own.overcount += overcount;
    own.tally.add(tally);
    own.first_seen = own.first_seen.min(first_seen);
    own.forgotten_until = own.forgotten_until.max(forgotten_until);
}
