//! Stores what is known about names other than their failures (*facts*): hashes of known-good passwords, and the times
//! at which failures were cleared (*purges*).

use std::cmp::Reverse;
use std::time::Duration;

use hashbrown::HashTable;

use super::fact::{NameFacts, Success};
use super::key::{Digest, NameKey, PasswordDigest};
use super::merge::FailureStatus;
use super::slab::{ClockHand, Slab};
use super::ttl::EventTime;
use crate::time::Tick;

/// A name's logins and flushes are kept for `maxTTL` plus this time. A failure that they invalidate may be recorded a
/// request timeout after its attempt began, and then live for `maxTTL`. The rest is time to tell peers about them.
pub(super) const EXTRA_RETENTION: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(super) struct NameEntry {
    pub(super) facts: NameFacts,
    /// A later success of the last known-good password that peers were not told about. Gossiping every login would cost
    /// a message for each.
    unsent_success: EventTime,
}

impl NameEntry {
    /// Returns the time of the latest event that is known for the name.
    fn updated_at(&self) -> EventTime {
        self.facts.updated_at().max(self.unsent_success)
    }

    /// Moves `unsent_success` into the part of the entry that is shared with peers, and returns that part.
    fn apply_unsent_success(&mut self) -> &mut NameFacts {
        let latest = &mut self.facts.successes[0];
        latest.at = latest.at.max(std::mem::take(&mut self.unsent_success));
        &mut self.facts
    }

    fn last_good(&self) -> Option<Success> {
        let [latest, _] = self.facts.successes;
        let at = latest.at.max(self.unsent_success);
        (at > self.facts.last_good_ended).then_some(Success { digest: latest.digest, at })
    }

    fn status_of(&self, digest: &Digest, sent: Tick) -> FailureStatus {
        match self.facts.status_of(digest, sent) {
            FailureStatus::Valid | FailureStatus::Ended(_)
                if self.unsent_success.covers(sent) && self.facts.successes[0].digest == digest.password() =>
            {
                FailureStatus::Succeeded
            }
            status => status,
        }
    }
}

/// What a successful bind has added to what is known about its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SuccessNews {
    Nothing,
    /// Only a later time for the last known-good password.
    Refresh,
    Change,
}

/// What is known about a name's logins and flushes, before and after a merge with what a peer knows.
#[derive(Debug)]
pub(super) struct MergedNameFacts {
    pub(super) before: NameFacts,
    pub(super) after: NameFacts,
}

#[derive(Clone, Debug)]
pub(super) struct NameTable {
    slab: Slab<NameEntry>,
    by_name: HashTable<u32>,
    quota: usize,
    /// The slot at which the search for a name to evict continues.
    eviction_hand: ClockHand,
    /// The slot at which the periodic cleanup of old names continues.
    sweep_hand: ClockHand,
    /// Time of the last flush of everything. Peers know it too.
    flushed_all: EventTime,
    /// The failures of attempts that began up to this time are ignored for all names, because some names were evicted
    /// from this table. One of those may have had a password change, and a late copy of an earlier failure would then
    /// reject the new password. Peers do not know this time.
    evicted_until: EventTime,
}

impl NameTable {
    pub(super) fn new(quota: usize) -> Self {
        Self {
            slab: Slab::new(),
            by_name: HashTable::new(),
            quota,
            eviction_hand: ClockHand::default(),
            sweep_hand: ClockHand::default(),
            flushed_all: EventTime::NEVER,
            evicted_until: EventTime::NEVER,
        }
    }

    pub(super) fn set_quota(&mut self, quota: usize) {
        self.quota = quota;
    }

    pub(super) fn len(&self) -> usize {
        self.slab.len()
    }

    pub(super) fn slots(&self) -> u32 {
        self.slab.slots()
    }

    pub(super) fn at(&self, slot: u32) -> Option<&NameEntry> {
        self.slab.get(slot)
    }

    /// Returns whether an attempt sent at `sent` is outdated because the name's failures were cleared or the same
    /// password succeeded.
    pub(super) fn is_late(&self, name: &NameKey, digest: &Digest, sent: Tick) -> bool {
        self.is_void_for_all_names(sent) || self.status_of(name, digest, sent) != FailureStatus::Valid
    }

    /// Returns whether an attempt sent at `sent` is outdated because the name's failures were cleared since.
    pub(super) fn is_purged(&self, name: &NameKey, digest: &Digest, sent: Tick) -> bool {
        self.is_void_for_all_names(sent)
            || matches!(self.status_of(name, digest, sent), FailureStatus::Purged | FailureStatus::Ended(_))
    }

    /// Returns whether no further bind may wait for an attempt sent at `sent`, because the name's failures were cleared
    /// since. Like [`Self::is_purged`], but also true where [`Self::status_of`] reports a success of the same password
    /// instead of the clearing.
    pub(super) fn is_closed(&self, name: &NameKey, digest: &Digest, sent: Tick) -> bool {
        self.is_purged(name, digest, sent)
            || self.get(name).is_some_and(|known| known.facts.ended_at(digest, sent).is_some())
    }

    /// Returns whether an attempt sent at `sent` is outdated for all names, by a flush or by the eviction of names from
    /// this table.
    pub(super) fn is_void_for_all_names(&self, sent: Tick) -> bool {
        self.flushed_all.max(self.evicted_until).covers(sent)
    }

    /// Returns how the name's logins and flushes affect a failure.
    pub(super) fn status_of(&self, name: &NameKey, digest: &Digest, sent: Tick) -> FailureStatus {
        self.get(name).map_or(FailureStatus::Valid, |known| known.status_of(digest, sent))
    }

    /// Records that a password was valid at `now`. Repeated successes of the last known-good password are not worth
    /// telling peers, unless `voids_failure` says that a failure was stored.
    pub(super) fn succeeded(
        &mut self,
        name: &NameKey,
        digest: PasswordDigest,
        voids_failure: bool,
        ttl: Duration,
        now: Tick,
    ) -> SuccessNews {
        let flushed_all = self.flushed_all;
        let Some(known) = self.get_or_insert(name) else { return SuccessNews::Nothing };
        let [latest, earlier] = known.facts.successes;
        let at = EventTime::at(now);
        if !voids_failure {
            let is_last_good = known.last_good().is_some_and(|good| good.digest == digest);
            if is_last_good && latest.at.within(ttl, now) {
                known.unsent_success = known.unsent_success.max(at);
                return SuccessNews::Nothing;
            }
            let third = latest.digest != digest && earlier.digest != digest;
            if third && earlier.at.within(ttl, now) && earlier.at > known.facts.purged.max(flushed_all) {
                // More than two valid passwords are in use, as with one-time codes. Do not record the third: whenever
                // one displaces another, the name's failures are cleared up to the displaced success, so its cached
                // failures would not last.
                return SuccessNews::Nothing;
            }
        }
        let before = known.facts;
        known.apply_unsent_success().join_success(Success { digest, at });
        if !voids_failure && known.facts.only_refreshes(&before) { SuccessNews::Refresh } else { SuccessNews::Change }
    }

    pub(super) fn is_last_good(&self, name: &NameKey, digest: &Digest) -> bool {
        self.get(name).and_then(NameEntry::last_good).is_some_and(|good| good.digest == digest.password())
    }

    pub(super) fn was_right(&self, name: &NameKey, digest: &Digest) -> bool {
        self.get(name).is_some_and(|known| known.facts.successes.iter().any(|good| good.digest == digest.password()))
    }

    /// Returns when this password stopped being valid, if it was the name's most recent correct password.
    pub(super) fn good_until(&self, name: &NameKey, digest: &Digest) -> Option<Tick> {
        let known = self.get(name)?;
        if known.facts.successes[0].digest == digest.password() { known.facts.last_good_ended.tick() } else { None }
    }

    /// Returns whether this password was correct, and another one has succeeded since.
    pub(super) fn is_superseded(&self, name: &NameKey, digest: &Digest) -> bool {
        self.get(name).is_some_and(|known| known.facts.successes[1].digest == digest.password())
    }

    /// Returns whether this is the last known-good password of the name and was valid less than `time` ago.
    pub(super) fn was_right_within(&self, name: &NameKey, digest: &Digest, time: Duration, now: Tick) -> bool {
        let last_good = self.get(name).and_then(NameEntry::last_good);
        last_good.is_some_and(|good| good.digest == digest.password() && good.at.within(time, now))
    }

    /// Like [`Self::was_right_within`], but only for a repeated success at this node.
    pub(super) fn was_right_again_within(&self, name: &NameKey, digest: &Digest, time: Duration, now: Tick) -> bool {
        self.get(name).is_some_and(|known| {
            known.unsent_success.within(time, now)
                && known.last_good().is_some_and(|good| good.digest == digest.password())
        })
    }

    /// Records that the last known-good password failed in an attempt sent at `sent`.
    pub(super) fn last_good_failed(&mut self, name: &NameKey, sent: Tick) {
        if let Some(known) = self.get_mut(name) {
            let facts = known.apply_unsent_success();
            facts.last_good_ended = facts.last_good_ended.max(EventTime::before(sent));
        }
    }

    /// Returns whether the name has a known-good password, or had one less than `time` ago.
    pub(super) fn had_good_password_within(&self, name: &NameKey, time: Duration, now: Tick) -> bool {
        let is = |known: &NameEntry| known.last_good().is_some() || known.facts.last_good_ended.within(time, now);
        self.get(name).is_some_and(is)
    }

    /// Returns whether the name has or had a known-good password.
    pub(super) fn had_good_password(&self, name: &NameKey) -> bool {
        self.get(name).is_some_and(|known| known.facts.successes[0].at != EventTime::NEVER)
    }

    /// Returns the time of the name's latest success, even if that password has failed since.
    pub(super) fn last_login(&self, name: &NameKey) -> Option<Tick> {
        self.get(name).and_then(|known| known.facts.successes[0].at.max(known.unsent_success).tick())
    }

    /// Returns the time of the last known-good password's latest success.
    pub(super) fn last_good_at(&self, name: &NameKey) -> Option<Tick> {
        self.get(name)?.last_good()?.at.tick()
    }

    /// Records that the name's failures were cleared. After a password change, the last known-good password is no
    /// longer valid.
    pub(super) fn purged(&mut self, name: &NameKey, at: EventTime, password_changed: bool) {
        let Some(known) = self.get_or_insert(name) else {
            self.evicted_until = self.evicted_until.max(at);
            return;
        };
        let facts = known.apply_unsent_success();
        facts.purged = facts.purged.max(at);
        if password_changed {
            facts.last_good_ended = facts.last_good_ended.max(at);
        }
    }

    /// Returns the last time that the name's failures were cleared.
    pub(super) fn purged_at(&self, name: &NameKey) -> Option<Tick> {
        self.get(name)?.facts.purged.tick()
    }

    /// Records a flush of everything. The last known-good passwords stay, because they are not failures.
    pub(super) fn purged_all(&mut self, at: EventTime) {
        self.flushed_all = self.flushed_all.max(at);
    }

    pub(super) fn flushed_all(&self) -> EventTime {
        self.flushed_all
    }

    /// Returns whether the name's other failures may be cleared because its last known-good password failed. This is
    /// allowed once per `ttl`. Otherwise a password that succeeds and fails alternately, as at replicas that disagree,
    /// would give every old password a new attempt each time.
    pub(super) fn may_purge_others(&self, name: &NameKey, ttl: Duration, now: Tick) -> bool {
        self.get(name).is_none_or(|known| !known.facts.others_purged.within(ttl, now))
    }

    /// Records that the failures of all of the name's passwords except one were cleared.
    pub(super) fn others_purged(&mut self, name: &NameKey, except: PasswordDigest, at: EventTime) {
        match self.get_or_insert(name) {
            Some(known) => known.apply_unsent_success().join_others(at, except),
            None => self.evicted_until = self.evicted_until.max(at),
        }
    }

    /// Returns the name's logins and flushes, as far as peers know them.
    pub(super) fn replicated_facts(&self, name: &NameKey) -> Option<NameFacts> {
        self.get(name).map(|known| known.facts)
    }

    /// Returns all of the name's logins and flushes for peers, including a success that has not been sent yet.
    pub(super) fn facts_to_replicate(&mut self, name: &NameKey) -> Option<NameFacts> {
        self.get_mut(name).map(|known| *known.apply_unsent_success())
    }

    /// Merges what a peer knows about a name's logins and flushes. Returns `None` if there is no room for them.
    pub(super) fn join(&mut self, facts: &NameFacts) -> Option<MergedNameFacts> {
        if self.slot(&facts.name).is_none() && !self.make_room_for(facts.updated_at()) {
            self.evicted_until = self.evicted_until.max(facts.updated_at());
            return None;
        }
        let known = self.get_or_insert(&facts.name)?;
        let before = known.facts;
        let mut after = before;
        after.join(facts);
        if after.successes[0].digest != before.successes[0].digest {
            // The login that peers were not told about belongs to the password that was the latest so far. Add it
            // before the merge.
            after = *known.apply_unsent_success();
            after.join(facts);
        }
        known.facts = after;
        Some(MergedNameFacts { before, after })
    }

    /// Shifts all times at which failures were cleared by a clock jump that ended at `now`, so that each keeps its age.
    pub(super) fn move_purges(&mut self, jump: Duration, now: Tick) {
        let raise = |past: &mut EventTime| {
            if let Some(tick) = past.tick() {
                *past = EventTime::at(tick.after(jump).min(now)).max(*past);
            }
        };
        for slot in 0..self.slab.slots() {
            if let Some(known) = self.slab.get_mut(slot) {
                raise(&mut known.facts.purged);
                raise(&mut known.facts.others_purged);
            }
        }
        raise(&mut self.flushed_all);
        raise(&mut self.evicted_until);
    }

    /// Visits the next `slots` slots. Frees names whose logins and flushes are older than any failure that they could
    /// invalidate, and evicts names that exceed a lowered quota.
    pub(super) fn sweep(&mut self, slots: usize, max_ttl: Duration, now: Tick) {
        for _ in 0..slots.min(self.slab.slots() as usize) {
            let slot = self.sweep_hand.advance(&self.slab);
            let Some(known) = self.slab.get(slot) else { continue };
            if known.last_good().is_none() && !known.updated_at().within(max_ttl + EXTRA_RETENTION, now) {
                self.free(slot);
            } else if self.slab.len() > self.quota {
                self.evict();
            }
        }
    }

    fn slot(&self, name: &NameKey) -> Option<u32> {
        let is_of = |&slot: &u32| self.slab.get(slot).is_some_and(|known| known.facts.name == *name);
        self.by_name.find(name.table_hash(), is_of).copied()
    }

    fn get(&self, name: &NameKey) -> Option<&NameEntry> {
        self.slab.get(self.slot(name)?)
    }

    fn get_mut(&mut self, name: &NameKey) -> Option<&mut NameEntry> {
        let slot = self.slot(name)?;
        self.slab.get_mut(slot)
    }

    /// Returns `None` only if the quota is zero.
    fn get_or_insert(&mut self, name: &NameKey) -> Option<&mut NameEntry> {
        if let Some(slot) = self.slot(name) {
            return self.slab.get_mut(slot);
        }
        if self.quota == 0 {
            return None;
        }
        if self.slab.len() >= self.quota {
            self.evict();
        }
        let slot = self.slab.insert(NameEntry { facts: NameFacts::nothing(*name), unsent_success: EventTime::NEVER });
        let Self { slab, by_name, .. } = self;
        by_name.insert_unique(name.table_hash(), slot, |&slot| {
            slab.get(slot).map_or(0, |known| known.facts.name.table_hash())
        });
        slab.get_mut(slot)
    }

    /// Evicts the least recently updated of the next few names in the eviction scan. Its logins and flushes may have
    /// invalidated failures, so from now on the failures of attempts up to their time are ignored for all names.
    fn evict(&mut self) {
        if let Some((at, slot)) = self.oldest() {
            self.evicted_until = self.evicted_until.max(at);
            self.free(slot);
        }
    }

    /// Makes room for a name that was last updated at `touched`. Returns false if none of the next few names in the
    /// eviction scan is older.
    fn make_room_for(&mut self, touched: EventTime) -> bool {
        if self.slab.len() < self.quota {
            return true;
        }
        match self.oldest() {
            Some((at, slot)) if at < touched => {
                self.evicted_until = self.evicted_until.max(at);
                self.free(slot);
                true
            }
            Some(_) | None => false,
        }
    }

    /// Returns the least recently updated of the next few names in the eviction scan.
    fn oldest(&mut self) -> Option<(EventTime, u32)> {
        let oldest = self.eviction_hand.find_highest(&self.slab, |known| Reverse(known.updated_at()));
        oldest.map(|(Reverse(at), slot)| (at, slot))
    }

    fn free(&mut self, slot: u32) {
        let Some(known) = self.slab.remove(slot) else { return };
        if let Ok(entry) = self.by_name.find_entry(known.facts.name.table_hash(), |&other| other == slot) {
            entry.remove();
        }
    }
}
