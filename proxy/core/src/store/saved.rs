//! Saves the store for a restart, and adjusts the times of the saved entries to the clock of the process that restores
//! them.
//!
//! Only the host's clock can tell how long a process was down. That clock may be wrong by any amount, as long as it is not
//! set in between: the file has both the store's time and the host's, and only the host's difference is used.

use std::collections::HashMap;
use std::time::Duration;

use super::cache::BindCache;
use super::fact::{Fact, FailureFact, NameFacts, Success};
use super::key::{Digest, NameKey};
use super::name_table::EXTRA_RETENTION;
use super::record::{AccountEvent, AccountFact, EventKind, RecordKey};
use super::replicate::Export;
use super::ttl::EventTime;
use crate::time::{MAX_CLOCK_JUMP, Tick};

/// The number of cache entries that are exported at a time. glibc keeps the memory of large buffers, so a part must
/// stay small.
const FACTS_PER_PART: usize = 400;

/// How many milliseconds the cluster time may lose while members restart. Each joining member adopts the time from a
/// message, and so falls behind by that message's delay.
const MAX_LOST_TIME: i64 = 1_000;

/// Whether a process is part of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Single,
    Member,
}

/// The contents of a state file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Saved {
    pub facts: Vec<Fact>,
    /// The failures that are marked as those of old passwords.
    pub old_passwords: Vec<(NameKey, Digest)>,
    /// When the cache entries were saved, on the clock that timestamped them.
    pub at: Tick,
    /// The same moment on the host's clock.
    pub host_time: Tick,
    pub by: Role,
}

/// A state file that has been read.
#[derive(Clone, Debug)]
pub struct SavedFile {
    /// The times of the file, and its first cache entries.
    pub saved: Saved,
    /// The remaining cache entries of the file. Each part is freed as soon as it is restored, so that the saved entries
    /// of a large site and the store do not need their memory at the same time.
    pub more: Vec<Vec<Fact>>,
    /// The failures that were on the disk. The files of 0.10.0 mark none as that of an old password, so without this
    /// list a reboot right after the upgrade would lose them all.
    pub from_disk: Vec<(NameKey, Digest)>,
}

impl SavedFile {
    pub fn facts(&self) -> impl Iterator<Item = &Fact> {
        self.saved.facts.iter().chain(self.more.iter().flatten())
    }

    /// Compares the clock that timestamped the saved entries with that of this process, which shows `now` at
    /// `host_time`.
    pub fn into_restorable(self, now: Tick, host_time: Tick) -> Restorable {
        Restorable { ahead: difference(self.saved.clock_at(host_time), now), file: self }
    }
}

/// Cache entries from a state file that wait to be restored.
#[derive(Clone, Debug)]
pub struct Restorable {
    file: SavedFile,
    /// Milliseconds by which the clock of this process is ahead of the one that timestamped the saved entries.
    ahead: i64,
}

impl Saved {
    /// Returns the initial cluster time of a member that starts from this file. The member continues the cluster time
    /// from before its restart, so that members that restart together agree, whatever their hosts' clocks show.
    pub fn first_time_of_member(&self, host_time: Tick) -> Tick {
        match self.by {
            Role::Member => self.clock_at(host_time),
            Role::Single => host_time,
        }
    }

    /// Returns what the clock that timestamped the saved entries would show now, if it had run on.
    fn clock_at(&self, host_time: Tick) -> Tick {
        self.at.after(host_time.since(self.host_time))
    }

    /// See [`SavedFile::into_restorable`].
    pub fn into_restorable(self, now: Tick, host_time: Tick) -> Restorable {
        SavedFile { saved: self, more: Vec::new(), from_disk: Vec::new() }.into_restorable(now, host_time)
    }
}

impl Restorable {
    /// Adjusts for a change of this process's clock from `from` to `to`.
    pub(crate) fn follow_clock(&mut self, from: Tick, to: Tick) {
        self.ahead = self.ahead.saturating_add(difference(from, to));
    }

    fn shift(&self, role: Role, now: Tick, latest_purge: Tick) -> Shift {
        let ahead = self.ahead;
        if self.file.saved.by == Role::Single || role == Role::Single {
            // No other member has timestamped these saved entries or has copies of them, so each simply keeps its age.
            return Shift { purges: ahead, others: ahead, latest_purge };
        }
        // If the clocks differ, there are two possible causes. Either the host's clock was set, and the timestamps are
        // correct, or the other members have started a new cluster time, and the ages are correct. So a purge (a
        // clearing of failures, as by a flush) takes the later of its two possible times, and every other entry the
        // earlier: in both cases, no failure survives the flush that invalidated it. Mere drift does not move a purge,
        // because that would invalidate later failures at all members.
        let is_far_ahead = u64::try_from(ahead).is_ok_and(|ahead| Duration::from_millis(ahead) > MAX_CLOCK_JUMP);
        // If the cluster time has only lost a little, it is still the clock of the file. Moving a failure back would then
        // date it before a password change that it followed, and the password would be forwarded again.
        let others = if ahead >= -MAX_LOST_TIME { difference(self.file.saved.at, now) } else { ahead };
        Shift { purges: if is_far_ahead { ahead } else { 0 }, others: others.min(0), latest_purge }
    }
}

impl<W> BindCache<W> {
    /// Returns all cache entries for a state file, in at least one part. The times of the last part are those of the
    /// whole file. `clocks` reads the store's time and the host's.
    pub fn save_in_parts(&self, by: Role, clocks: impl Fn() -> (Tick, Tick)) -> impl Iterator<Item = Saved> {
        let (began, _) = clocks();
        let mut cursor = Some(0);
        std::iter::from_fn(move || {
            let Export { facts, next } = self.export_with_blanks(cursor?, FACTS_PER_PART, began);
            cursor = next;
            // Read the clocks again, so that no saved entry is dated later than the file.
            let (at, host_time) = clocks();
            Some(Saved { old_passwords: self.old_passwords_among(&facts), facts, at, host_time, by })
        })
    }

    /// Returns the parts of [`Self::save_in_parts`] as one.
    pub fn save(&self, by: Role, clocks: impl Fn() -> (Tick, Tick)) -> Saved {
        let (at, host_time) = clocks();
        let nothing = Saved { facts: Vec::new(), old_passwords: Vec::new(), at, host_time, by };
        self.save_in_parts(by, clocks).fold(nothing, |mut all, mut part| {
            all.facts.append(&mut part.facts);
            all.old_passwords.append(&mut part.old_passwords);
            Saved { facts: all.facts, old_passwords: all.old_passwords, ..part }
        })
    }

    pub(super) fn old_passwords_among(&self, facts: &[Fact]) -> Vec<(NameKey, Digest)> {
        let failures = facts.iter().filter_map(Fact::failed_login);
        failures.filter(|(name, digest)| self.shards.lock(name).entries.is_old_password(name, digest)).collect()
    }

    /// Merges saved cache entries into the store of a process with this `role`. Returns how many were new to it.
    #[must_use = "a member must push the new facts to the others"]
    pub fn restore(&self, restorable: Restorable, role: Role, now: Tick) -> usize {
        let (max_ttl, max_clock_skew) = {
            let policy = self.policy.load();
            (policy.max_ttl, policy.max_clock_skew)
        };
        let shift = restorable.shift(role, now, now.after(max_clock_skew));
        // Other members may have flushed a name since the file was saved, and that flush may have expired. All TTLs
        // have ended by then, but a failure that is tied to a password version would take effect again.
        let is_too_old =
            role == Role::Member && now.since(shift.tick(restorable.file.saved.at)) >= max_ttl + EXTRA_RETENTION;
        let flushes = self.flushes_of_unknown_accounts(&restorable.file);
        let mut new = flushes.iter().filter(|fact| self.merge(fact, now).changed).count();
        let SavedFile { saved, more, from_disk } = restorable.file;
        for mut fact in [saved.facts].into_iter().chain(more).flatten() {
            if is_too_old && matches!(fact, Fact::Failure(_)) {
                continue;
            }
            shift.apply(&mut fact);
            new += usize::from(self.merge(&fact, now).changed);
        }
        for (name, digest) in saved.old_passwords {
            self.shards.lock(&name).entries.mark_old_password(&name, &digest);
        }
        for (name, digest) in from_disk {
            if let Some(entry) = self.shards.lock(&name).entries.get_mut(&name, &digest) {
                entry.is_from_disk = true;
            }
        }
        new
    }

    /// Extends the flushes of names to their accounts, where only the state file shows that a name belongs to an
    /// account.
    ///
    /// The help desk flushes Alice at a new member, which has no record of her, and so clears the failures of just that
    /// name. Her failure would come back from the saved record, and under her other names.
    fn flushes_of_unknown_accounts(&self, file: &SavedFile) -> Vec<Fact> {
        let names = || {
            file.facts().filter_map(|fact| match fact {
                Fact::Account(AccountFact { record_key: account @ RecordKey::Account(_), event }) => {
                    Some((*account, event.kind.name()?))
                }
                Fact::Account(_) | Fact::Failure(_) | Fact::Name(_) | Fact::FlushedAll(_) => None,
            })
        };
        let mut facts = Vec::new();
        let mut flushed: HashMap<RecordKey, Tick> = HashMap::new();
        for (account, name) in names() {
            // A write and a flush both clear the name's failures, but only a flush is noted in the name's record.
            if let Some(at) = self.record(RecordKey::Name(name)).failures_forgotten_at() {
                let event = AccountEvent { at, kind: EventKind::FailuresForgotten };
                facts.push(Fact::Account(AccountFact { record_key: account, event }));
            }
            if let Some(at) = self.shards.flushed_at(&name)
                && self.record(account).failures_forgotten_at() < Some(at)
            {
                let latest = flushed.entry(account).or_default();
                *latest = at.max(*latest);
            }
        }
        for (record_key, name) in names() {
            let Some(&at) = flushed.get(&record_key) else { continue };
            facts.push(Fact::Name(NameFacts { purged: EventTime::at(at), ..NameFacts::nothing(name) }));
        }
        facts
    }
}

fn difference(from: Tick, to: Tick) -> i64 {
    to.0.wrapping_sub(from.0).cast_signed()
}

/// The milliseconds that are added to the times in saved cache entries.
struct Shift {
    purges: i64,
    others: i64,
    /// The upper bound for the times at which failures were cleared. A time in the future would keep new failures from
    /// being cached.
    latest_purge: Tick,
}

impl Shift {
    fn tick(&self, tick: Tick) -> Tick {
        Tick(tick.0.saturating_add_signed(self.others))
    }

    fn purge_tick(&self, tick: Tick) -> Tick {
        Tick(tick.0.saturating_add_signed(self.purges)).min(self.latest_purge)
    }

    fn event(&self, time: EventTime) -> EventTime {
        time.tick().map_or(EventTime::NEVER, |tick| EventTime::at(self.tick(tick)))
    }

    fn purge(&self, time: EventTime) -> EventTime {
        time.tick().map_or(EventTime::NEVER, |tick| EventTime::at(self.purge_tick(tick)))
    }

    fn apply(&self, fact: &mut Fact) {
        match fact {
            Fact::Failure(FailureFact { stamp, expires, .. }) => {
                *stamp = stamp.moved_to(self.tick(stamp.at()));
                *expires = self.tick(*expires);
            }
            Fact::Name(NameFacts { name: _, successes, purged, last_good_ended, others_purged, others_except: _ }) => {
                for Success { digest: _, at } in successes {
                    *at = self.event(*at);
                }
                *last_good_ended = self.event(*last_good_ended);
                *purged = self.purge(*purged);
                *others_purged = self.purge(*others_purged);
            }
            Fact::FlushedAll(at) => *at = self.purge(*at),
            Fact::Account(AccountFact { record_key: _, event }) => self.apply_to_event(event),
        }
    }

    fn apply_to_event(&self, AccountEvent { at, kind }: &mut AccountEvent) {
        *at = if *kind == EventKind::FailuresForgotten { self.purge_tick(*at) } else { self.tick(*at) };
        match kind {
            EventKind::Failed(failed) => failed.until = self.tick(failed.until),
            EventKind::Guesses(count) => count.since = self.tick(count.since),
            EventKind::PreventedLock(lock) => {
                lock.began = self.tick(lock.began);
                lock.until = self.tick(lock.until);
            }
            EventKind::LoggedInAs(_)
            | EventKind::Named(_)
            | EventKind::Succeeded { .. }
            | EventKind::Throttled { .. }
            | EventKind::HoldBegan { .. }
            | EventKind::ChangedUnseen(_)
            | EventKind::FailuresForgotten
            | EventKind::Changed(_)
            | EventKind::GuessingSource(_)
            | EventKind::CounterReset
            | EventKind::RefusedAtLock => {}
        }
    }
}
