//! Keeps the daily counts of failed binds and lockouts in the state file.
//!
//! A member that leaves hands its daily counts over to another member, and saves them only if no other member stays.
//! But a backup of its state file, or the file after a crash during the handover, still has them. To avoid counting
//! them twice, counts have an ID, and the members remember the IDs that were handed over.

use std::collections::VecDeque;
use std::time::Duration;

use bindproxy_core::stats::preview::PreviewPart;
use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use super::inheritance::{DailyCounts, Extent};
use super::times::{Age, Date};
use crate::gate::Gate;

/// A five-minute trial a week ago must not count as a week in shadow mode. So downtime longer than this counts as a gap
/// in the statistics.
const MAX_PAUSE: Duration = Duration::from_secs(3_600);
/// How many IDs of handed-over counts are remembered. This is enough for 30 members that each restart weekly, during
/// the month that the counts cover.
const MAX_HANDED_OVER: usize = 256;

/// A random ID for a member's daily counts. It stays the same across restarts, until the counts are handed over to
/// another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountsId(u64);

/// The daily statistics that a proxy keeps in its state file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedCounts {
    counts: DailyCounts,
    since: Date,
    /// When the proxy stopped. `None` while it runs, so that a crash shows as a gap in the statistics.
    stopped_at: Option<Date>,
    /// When shadow mode began, or the time at which the file was written if no listener was in shadow mode. State files
    /// of builds up to 0.6.0 lack this field.
    #[serde(default)]
    shadow_since: Date,
    /// Releases up to 0.9.0 do not write this and the next two fields.
    #[serde(default)]
    id: Option<CountsId>,
    #[serde(default)]
    handed_over: VecDeque<CountsId>,
    #[serde(default)]
    crashed_at: Option<Date>,
    #[serde(default, skip_serializing_if = "PreviewPart::is_empty")]
    preview: PreviewPart,
}

/// What a leaving member tells all others after it has handed over its daily counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedOverCounts {
    /// The IDs of the counts that members have handed over, the latest first.
    ids: VecDeque<CountsId>,
    since: Option<Age>,
    crashed: Option<Age>,
}

pub(super) struct Custody {
    id: CountsId,
    /// The IDs of the counts that members have handed over, the latest first.
    handed_over: VecDeque<CountsId>,
    /// The date on which the counts restored from a state file begin. The file has no per-device statistics.
    pub(super) since: Option<Date>,
    /// The time of the first start after the last crash, which lost the counts since the last write.
    crashed_at: Option<Date>,
    /// The counts that were read from the state file, and not restored yet.
    saved: Option<SavedCounts>,
    /// True once the counts of an earlier process were restored from the state file. Its per-device statistics are
    /// lost.
    is_restored: bool,
}

impl Custody {
    pub(super) fn new() -> Self {
        Self {
            // Always 20 digits, so that the same counts give a state file of the same length.
            id: CountsId(rand::rng().random_range(10_u64.pow(19)..=u64::MAX)),
            handed_over: VecDeque::new(),
            since: None,
            crashed_at: None,
            saved: None,
            is_restored: false,
        }
    }

    fn add(&mut self, mut ids: VecDeque<CountsId>, since: Option<Date>, crashed_at: Option<Date>) {
        ids.truncate(MAX_HANDED_OVER);
        for id in ids.into_iter().rev() {
            if !self.handed_over.contains(&id) {
                self.handed_over.push_front(id);
            }
        }
        self.handed_over.truncate(MAX_HANDED_OVER);
        self.since = self.since.into_iter().chain(since).min();
        self.crashed_at = self.crashed_at.max(crashed_at);
    }
}

impl Gate {
    /// Like [`Self::extent`], but for the daily counts. They reach further back than the per-device statistics if they
    /// were restored from a state file.
    pub fn extent_of_counts(&self) -> Extent {
        let mut extent = self.extent();
        let custody = self.failure_stats.custody.lock();
        extent.began = extent.began.max(custody.since.map_or(Age(0), |since| self.age_of(since)));
        custody.crashed_at.inspect(|at| extent.note_gap(self.age_of(*at)));
        extent
    }

    /// Returns true if this process has restored the daily counts of an earlier process, whose per-device statistics
    /// are lost.
    pub fn has_restored_counts(&self) -> bool {
        self.failure_stats.custody.lock().is_restored
    }

    fn age_of(&self, date: Date) -> Age {
        Age::of(self.clock.since_1970().saturating_sub(date.since_1970()))
    }

    /// Keeps the counts of the state file until [`Self::restore_counts`].
    pub fn hold_saved_counts(&self, saved: SavedCounts) {
        self.failure_stats.custody.lock().saved = Some(saved);
    }

    pub fn saved_counts_id(&self) -> Option<CountsId> {
        self.failure_stats.custody.lock().saved.as_ref()?.id
    }

    /// Adds the counts of the state file, unless another member has them already. Returns false if there were none.
    pub fn restore_counts(&self, were_handed_over: bool) -> bool {
        let mut custody = self.failure_stats.custody.lock();
        let Some(saved) = custody.saved.take() else { return false };
        let SavedCounts { counts, since, stopped_at, shadow_since, id, handed_over, crashed_at, preview } = saved;
        self.inherit_preview(preview);
        if were_handed_over {
            custody.add(id.into_iter().chain(handed_over).collect(), None, None);
            return true;
        }
        let now = Date::of(self.clock.since_1970());
        let is_continued = stopped_at.is_some_and(|stopped| now.since(stopped) <= MAX_PAUSE);
        custody.id = id.unwrap_or(custody.id);
        custody.is_restored = true;
        custody.add(
            handed_over,
            is_continued.then_some(since),
            if stopped_at.is_some() { crashed_at } else { Some(now) },
        );
        self.add_counts(counts);
        if is_continued {
            self.inherit_shadow_age(self.age_of(shadow_since));
        }
        true
    }

    /// Returns the daily counts to write to the state file. `is_final` says that the proxy has answered its last bind.
    pub fn save_counts(&self, is_final: bool) -> SavedCounts {
        let (stats, now) = (&self.failure_stats, self.clock.since_1970());
        let custody = stats.custody.lock();
        if let Some(saved) = &custody.saved {
            return saved.clone();
        }
        let began = Date::of(Duration::from_millis(stats.continuity.lock().began()));
        let events = stats.events.lock().counts(self.first_kept_day());
        SavedCounts {
            counts: self.daily_counts(events),
            since: if stats.is_handed_over() { Date::of(now) } else { began.min(custody.since.unwrap_or(began)) },
            stopped_at: is_final.then_some(Date::of(now)),
            shadow_since: self.shadow_age().date(now),
            id: Some(custody.id),
            handed_over: custody.handed_over.clone(),
            crashed_at: custody.crashed_at,
            preview: self.saved_preview(),
        }
    }

    /// If another member has taken over the daily counts, records their ID as handed over, chooses a new ID, and
    /// returns what the other members must be told.
    pub fn conclude_handover(&self) -> Option<HandedOverCounts> {
        let mut custody = self.failure_stats.is_handed_over().then(|| self.failure_stats.custody.lock())?;
        let id = std::mem::replace(&mut custody.id, Custody::new().id);
        custody.add([id].into(), None, None);
        let [since, crashed] = [custody.since, custody.crashed_at].map(|date| date.map(|date| self.age_of(date)));
        Some(HandedOverCounts { ids: custody.handed_over.clone(), since, crashed })
    }

    pub fn note_handed_over_counts(&self, HandedOverCounts { ids, since, crashed }: HandedOverCounts) {
        let [since, crashed] = [since, crashed].map(|age| age.map(|age| age.date(self.clock.since_1970())));
        self.failure_stats.custody.lock().add(ids, since, crashed);
        self.mark_dirty();
    }

    pub fn counts_id(&self) -> CountsId {
        self.failure_stats.custody.lock().id
    }

    pub fn note_handed_over_id(&self, id: CountsId) {
        self.failure_stats.custody.lock().add([id].into(), None, None);
    }

    /// Members that start together ask each other before either has restored its state file, so that counts too.
    pub fn were_counts_handed_over(&self, id: CountsId) -> bool {
        let custody = self.failure_stats.custody.lock();
        custody.handed_over.contains(&id) || custody.saved.as_ref().is_some_and(|it| it.handed_over.contains(&id))
    }
}

#[cfg(test)]
mod tests {
    use crate::worker::tests::worker;

    #[tokio::test]
    async fn a_member_knows_which_counts_it_has_taken_over_before_it_restores_its_state_file() {
        let [leaver, heir, restarted] = [(); 3].map(|()| worker().shared.gate.clone());
        heir.note_handed_over_id(leaver.counts_id());
        restarted.hold_saved_counts(heir.save_counts(true));
        assert!(restarted.were_counts_handed_over(leaver.counts_id()));
        assert!(!restarted.were_counts_handed_over(heir.counts_id()));
    }
}
