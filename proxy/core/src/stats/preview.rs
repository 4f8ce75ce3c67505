//! The log of the soft lockout preview: the lockouts that soft lockout would have prevented, and the logins that it
//! would have rejected.
//!
//! Logs merge in any order, and any number of times, with the same result. So a lockout that three members have seen
//! counts once, and so does an entry that is in a state file and was handed over too.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::days::Day;
use crate::account::AccountId;

/// This many entries without names fit into one frame of the state file.
const MAX_ENTRIES: usize = 4_096;
/// This many entries with names fit into one message to another member.
const ENTRIES_PER_PART: usize = 300;
const MAX_DN_BYTES: usize = 300;
const DAY_SECONDS: u64 = 86_400;

/// What one forwarded bind has shown about soft lockout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Previewed {
    Unjudged,
    /// The bind has succeeded, and soft lockout would have rejected it.
    Rejection {
        account: AccountId,
        dn: Arc<str>,
        is_exact: bool,
    },
    /// The directory has locked the account, `at` seconds after 1970.
    Lockout {
        account: AccountId,
        dn: Arc<str>,
        at: u64,
        /// `None` in shadow mode.
        is_preventable: Option<bool>,
    },
}

/// If two members disagree about an entry, the later variant applies: a member may read a lockout before it learns of
/// the failures that another member has forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PreviewKind {
    /// Soft lockout would have withheld none of the failures that locked the account.
    #[serde(rename = "x")]
    ExternalLockout,
    /// It is not reported. It only keeps a lockout from shadow mode or a bypass from counting as external afterward.
    #[serde(rename = "s")]
    UnjudgedLockout,
    #[serde(rename = "p")]
    PreventableLockout,
    #[serde(rename = "r")]
    ExactRejection,
    /// The directory had counted failures that soft lockout would have withheld.
    #[serde(rename = "e")]
    EstimatedRejection,
    #[serde(rename = "u")]
    Unjudged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PreviewKey {
    /// A full log drops lockouts first, or an attack on many accounts would hide the cost of soft lockout.
    is_kept_longer: bool,
    at: u64,
    id: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreviewEntry {
    /// Seconds since 1970. For unjudged binds, the start of their day.
    pub at: u64,
    /// Identifies the account, or the process that has counted unjudged binds.
    pub id: u64,
    pub kind: PreviewKind,
    pub count: u64,
    /// `None` after a restart, because the state file has no names.
    pub dn: Option<Arc<str>>,
}

/// A [`PreviewEntry`] as it is saved and sent.
type PackedEntry = (u64, u64, PreviewKind, u64, Option<Arc<str>>);

/// A copy of some entries, for the state file or another member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviewPart {
    entries: Vec<PackedEntry>,
    dropped_until: Option<u64>,
    began: Option<u64>,
}

impl PreviewPart {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.began.is_none()
    }

    /// Returns true if a further part may follow.
    pub fn is_full(&self) -> bool {
        self.entries.len() >= ENTRIES_PER_PART
    }
}

#[derive(Clone, Debug, Default)]
pub struct PreviewLog {
    entries: BTreeMap<PreviewKey, PreviewEntry>,
    /// The time of the latest entry that a full log has dropped.
    dropped_until: Option<u64>,
    /// Since when the preview has run without interruption. `None` while it is off.
    began: Option<u64>,
}

/// Returns the 48 bits by which the log identifies an account or a process.
pub fn preview_id(bytes: [u8; 16]) -> u64 {
    (u128::from_be_bytes(bytes) >> 80) as u64
}

impl PreviewEntry {
    fn key(&self) -> PreviewKey {
        let is_lockout = self.kind <= PreviewKind::PreventableLockout;
        PreviewKey { is_kept_longer: !is_lockout, at: self.at, id: self.id }
    }
}

impl PreviewLog {
    /// Notes whether the configuration lets the preview run.
    pub fn set_running(&mut self, is_running: bool, now: u64) {
        self.began = is_running.then(|| self.began.unwrap_or(now));
    }

    pub fn began(&self) -> Option<u64> {
        self.began
    }

    /// Records what a bind has shown at `now`, in seconds since 1970. Returns its kind, unless it was known already.
    pub fn record(&mut self, previewed: Previewed, process: u64, now: u64) -> Option<PreviewKind> {
        let of_account = |account: AccountId, dn: Arc<str>, at, kind| {
            let dn = Some(dn).filter(|dn| dn.len() <= MAX_DN_BYTES);
            PreviewEntry { at, id: preview_id(account.0), kind, count: 1, dn }
        };
        let entry = match previewed {
            Previewed::Unjudged => {
                let (at, kind) = (now - now % DAY_SECONDS, PreviewKind::Unjudged);
                let entry = PreviewEntry { at, id: process, kind, count: 1, dn: None };
                let earlier = self.entries.get(&entry.key()).map_or(0, |known| known.count);
                PreviewEntry { count: earlier.saturating_add(1), ..entry }
            }
            Previewed::Rejection { account, dn, is_exact } => {
                let kind = if is_exact { PreviewKind::ExactRejection } else { PreviewKind::EstimatedRejection };
                of_account(account, dn, now, kind)
            }
            Previewed::Lockout { account, dn, at, is_preventable } => {
                let kind = match is_preventable {
                    Some(true) => PreviewKind::PreventableLockout,
                    // The earlier failures may have gone through the proxy.
                    Some(false) if self.began.is_none_or(|began| at < began) => return None,
                    Some(false) => PreviewKind::ExternalLockout,
                    None => PreviewKind::UnjudgedLockout,
                };
                of_account(account, dn, at, kind)
            }
        };
        let (key, kind) = (entry.key(), entry.kind);
        let is_new = self.entries.get(&key).is_none_or(|known| (known.kind, known.count) < (kind, entry.count));
        self.add(entry);
        self.shrink();
        (is_new && self.entries.contains_key(&key)).then_some(kind)
    }

    fn add(&mut self, entry: PreviewEntry) {
        let known = self.entries.entry(entry.key()).or_insert_with(|| entry.clone());
        known.kind = known.kind.max(entry.kind);
        known.count = known.count.max(entry.count);
        known.dn = known.dn.take().or(entry.dn);
    }

    /// Adds the entries of a part, without a limit on their number.
    pub fn merge(&mut self, PreviewPart { entries, dropped_until, began }: PreviewPart) {
        self.began = self.began.map(|own| own.min(began.unwrap_or(own)));
        self.dropped_until = self.dropped_until.max(dropped_until);
        for (at, id, kind, count, dn) in entries {
            self.add(PreviewEntry { at, id, kind, count, dn });
        }
    }

    /// Drops the entries that exceed the capacity of a member's log.
    pub fn shrink(&mut self) {
        while self.entries.len() > MAX_ENTRIES
            && let Some((dropped, _)) = self.entries.pop_first()
        {
            self.dropped_until = self.dropped_until.max(Some(dropped.at));
        }
    }

    pub fn expire(&mut self, first: Day) {
        self.entries.retain(|key, _| Day::of_unix(key.at) >= first);
    }

    /// Returns the entries from the day `first` on.
    pub fn since(&self, first: Day) -> impl Iterator<Item = &PreviewEntry> {
        self.entries.values().filter(move |entry| Day::of_unix(entry.at) >= first)
    }

    /// Returns true if a full log has dropped entries from the day `first` on.
    pub fn has_dropped(&self, first: Day) -> bool {
        self.dropped_until.is_some_and(|at| Day::of_unix(at) >= first)
    }

    /// Returns the part with this number of the entries from the day `first` on.
    pub fn part(&self, first: Day, number: usize) -> PreviewPart {
        let entries = self.since(first).skip(number.saturating_mul(ENTRIES_PER_PART)).take(ENTRIES_PER_PART);
        let entries = entries.map(|it| (it.at, it.id, it.kind, it.count, it.dn.clone())).collect();
        PreviewPart { entries, dropped_until: self.dropped_until, began: self.began }
    }

    /// Returns all entries from the day `first` on, for another member.
    pub fn parts(&self, first: Day) -> Vec<PreviewPart> {
        let count = self.since(first).count().div_ceil(ENTRIES_PER_PART).max(self.began.is_some().into());
        (0..count).map(|number| self.part(first, number)).collect()
    }

    /// Returns all entries, for the state file.
    pub fn without_names(&self) -> PreviewPart {
        let entries = self.entries.values().map(|it| (it.at, it.id, it.kind, it.count, None)).collect();
        PreviewPart { entries, dropped_until: self.dropped_until, began: self.began }
    }
}

#[cfg(test)]
mod tests {
    use super::PreviewKind::{ExactRejection, ExternalLockout, PreventableLockout, Unjudged};
    use super::*;

    fn lockout(account: u16, at: u64, is_preventable: bool) -> Previewed {
        let account = AccountId((u128::from(account) << 112).to_be_bytes());
        Previewed::Lockout { account, dn: "uid=alice".into(), at, is_preventable: Some(is_preventable) }
    }

    fn counts(log: &PreviewLog) -> Vec<(PreviewKind, u64)> {
        log.since(Day(0)).map(|entry| (entry.kind, entry.count)).collect()
    }

    #[test]
    fn what_several_members_have_seen_counts_once_however_often_it_is_merged() {
        let (mut one, mut other) = (PreviewLog::default(), PreviewLog::default());
        one.set_running(true, 0);
        let recorded = [false, false].map(|is_preventable| one.record(lockout(1, 50, is_preventable), 1, 60));
        assert_eq!(recorded, [Some(ExternalLockout), None]);
        other.record(lockout(1, 50, true), 2, 70);
        one.record(Previewed::Unjudged, 1, 80);
        let backup = one.without_names();
        one.record(Previewed::Unjudged, 1, 81);
        other.record(Previewed::Unjudged, 2, 82);
        for part in [other.without_names(), backup, other.part(Day(0), 0)] {
            one.merge(part);
        }
        assert_eq!(counts(&one), [(PreventableLockout, 1), (Unjudged, 2), (Unjudged, 1)]);
        assert_eq!(one.since(Day(0)).next().unwrap().dn.as_deref(), Some("uid=alice"));
    }

    #[test]
    fn a_flood_of_lockouts_displaces_no_rejected_login_and_is_reported_as_a_lower_bound() {
        let mut log = PreviewLog::default();
        log.record(Previewed::Rejection { account: AccountId([9; 16]), dn: "uid=bob".into(), is_exact: true }, 1, 5);
        (0..5_000).for_each(|number| _ = log.record(lockout(number, 10 + u64::from(number), true), 1, 6_000));
        assert_eq!(log.record(lockout(0, 10, true), 1, 6_000), None, "a dropped lockout is not counted again");
        assert_eq!((counts(&log).len(), counts(&log).pop()), (MAX_ENTRIES, Some((ExactRejection, 1))));
        assert_eq!([Day(0), Day(1)].map(|day| log.has_dropped(day)), [true, false]);
        assert_eq!(log.parts(Day(0)).iter().map(|part| part.entries.len()).sum::<usize>(), MAX_ENTRIES);
    }

    #[test]
    fn a_lockout_from_before_the_preview_or_from_a_bypass_is_not_external() {
        let (mut log, mut earlier) = (PreviewLog::default(), PreviewLog::default());
        earlier.set_running(true, 40);
        log.merge(earlier.without_names());
        assert_eq!(log.began(), None);
        log.set_running(true, 100);
        assert_eq!(log.record(lockout(1, 50, false), 1, 110), None);
        log.merge(earlier.without_names());
        assert_eq!(log.record(lockout(1, 50, false), 1, 110), Some(ExternalLockout));
        let account = AccountId([0; 16]);
        log.record(Previewed::Lockout { account, dn: "uid=bob".into(), at: 120, is_preventable: None }, 1, 120);
        assert_eq!(log.record(lockout(0, 120, false), 1, 130), None);
    }
}
