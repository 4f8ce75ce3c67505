//! One shard: the names that share a lock, with their failures, logins, flushes, and attempts in flight. Every method
//! is one atomic step under that lock.

use std::sync::Arc;
use std::time::Duration;

use super::effect::{NotRecorded, PurgeCause, StoreEffect};
use super::entries::StoredFailure;
use super::entries::{Entries, Failure, PEER_BUCKET, SOURCE_BUCKETS, VoidedFailures};
use super::fact::{Fact, FailureFact, NameFacts, Stamp};
use super::flight::{Decision, Flights, Lease, Release};
use super::key::{Credential, Digest, NameKey, PasswordDigest};
use super::merge::FailureStatus;
use super::name_table::{MergedNameFacts, NameTable, SuccessNews};
use super::source::Source;
use super::ttl::{EventTime, Servers, Ttls};
use super::verdict::Verdict;
use crate::account::PasswordVersion;
use crate::time::Tick;

/// Slots visited while a shard is locked once.
pub(super) const SWEEP_SLOTS_PER_LOCK: usize = 256;

/// The result of merging a cache entry from a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use = "its effects must be counted, and a newer fact sent back"]
pub struct Merged {
    /// Whether the peer's entry was new to this node.
    pub changed: bool,
    /// Whether the peer's entry was only a later login with the last known-good password.
    pub is_refresh: bool,
    /// Failures added or removed, for metrics and logs.
    pub effects: Vec<StoreEffect>,
    /// A newer local entry that overrides the merged one. Send it back, because the peer does not know it.
    pub newer: Option<Fact>,
}

#[derive(Clone)]
pub(super) struct Shard<W> {
    pub(super) entries: Entries,
    pub(super) names: NameTable,
    pub(super) flights: Flights<W>,
}

/// What was stored about an attempt's name and password under the previous hashing key.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FromPreviousKey {
    level: Option<u8>,
    pub(super) last_good: bool,
    had_good_password: bool,
    /// Whether the failures of the name's other passwords were already cleared under the previous key. That is allowed
    /// once per TTL.
    has_purged_others: bool,
    /// Whether a flush, a password change, or a success under the previous key invalidates the directory's answer.
    late: bool,
    /// Whether another attempt has already recorded the failure under the previous key.
    is_live: bool,
}

/// Whether a name's failures were cleared under the previous hashing key after an attempt was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PreviousKey {
    Purged,
    NotPurged,
}

/// A failed bind that is to be stored.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewFailure<'a> {
    pub(super) verdict: &'a Arc<Verdict>,
    /// Whether the failure gets the short `firstTTLSeconds`, because it may soon be outdated.
    pub(super) short: bool,
    /// Whether the server is suspected of an outage, so that a password which fails for the first time gets a second
    /// attempt.
    pub(super) is_suspect: bool,
    /// See [`crate::account::decide::Retention::AsIfUnknown`].
    pub(super) may_be_locked: bool,
    /// The account's password version, if the failure is valid for as long as that does not change.
    pub(super) password_version: Option<PasswordVersion>,
    pub(super) stamp: Stamp,
    pub(super) ttls: &'a Ttls,
}

/// The result of recording a valid password.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordedSuccess {
    /// Whether an unexpired cached failure was removed.
    pub(super) removed: bool,
    pub(super) news: SuccessNews,
}

impl RecordedSuccess {
    pub(super) const OUTDATED: Self = Self { removed: false, news: SuccessNews::Nothing };

    /// Returns whether the success must be replicated to peers.
    pub(super) fn replicates(self) -> bool {
        self.news != SuccessNews::Nothing
    }
}

impl<W> Shard<W> {
    pub(super) fn new(quota: usize) -> Self {
        Self { entries: Entries::new(quota), names: NameTable::new(quota), flights: Flights::new() }
    }

    /// Returns the stored answer, or lets the client wait for an identical attempt. Takes `waiter` only in the second
    /// case. `holds` has the same meaning as in [`Entries::answer`].
    pub(super) fn join(
        &mut self,
        name: &NameKey,
        digest: &Digest,
        holds: impl FnOnce(StoredFailure) -> Option<bool>,
        source: Source,
        now: Tick,
        waiter: &mut Option<impl FnOnce() -> W>,
    ) -> Option<Decision> {
        if let Some(verdict) = self.entries.answer(name, digest, holds, now) {
            return Some(Decision::Answer(verdict));
        }
        let flight = self.flights.open(digest)?;
        flight.waiters.push_back((waiter.take()?(), source));
        Some(Decision::Wait)
    }

    /// Releases the waiters of `lease` with the directory's rejection.
    #[must_use = "waiters stay parked until they are told"]
    pub(super) fn release(&mut self, lease: &Lease, verdict: &Arc<Verdict>) -> Vec<(W, Release)> {
        let Some(flight) = self.flights.finish(lease) else { return Vec::new() };
        let answer = |(waiter, _)| (waiter, Release::Answer(Arc::clone(verdict)));
        flight.waiters.into_iter().map(answer).collect()
    }

    /// Releases waiters after the success of `lease`. Each sends its own bind.
    ///
    /// This includes the waiters of another identical attempt, because this success proves as much as that attempt's
    /// would. Otherwise, every login of a busy service account would wait, on average, for half of another login. A
    /// success from before a flush or a password change may be the last one of an old password, so it releases only its
    /// own waiters.
    #[must_use = "waiters stay parked until they are told"]
    pub(super) fn release_to_bind(&mut self, lease: &Lease, previous: PreviousKey, now: Tick) -> Vec<(W, Release)> {
        let Credential { name, digest, previous: _, legacy: _ } = &lease.credential;
        let mut waiters = self.flights.finish(lease).map(|flight| flight.waiters).unwrap_or_default();
        if let Some(other) = self.flights.open(digest)
            && previous == PreviousKey::NotPurged
            && !self.names.is_closed(name, digest, lease.sent_at)
        {
            // The other attempt stays open to new waiters. If the password has just been changed, later binds must
            // share its failure.
            waiters.append(&mut other.waiters);
        }
        let forward = |(waiter, source)| {
            let lease = Lease { credential: lease.credential, source, sent_at: now, flight: None, is_one_time: false };
            (waiter, Release::Forward(lease))
        };
        waiters.into_iter().map(forward).collect()
    }

    /// Continues after the attempt of `lease` got no usable answer. If a cached failure has arrived meanwhile, all
    /// waiters get its answer. Otherwise the next one forwards its bind.
    #[must_use = "waiters stay parked until they are told"]
    pub(super) fn fault(&mut self, lease: &Lease, now: Tick) -> Vec<(W, Release)> {
        let Credential { name, digest, previous: _, legacy: _ } = &lease.credential;
        match self.entries.peek(name, digest, now) {
            Some(verdict) => self.release(lease, &verdict),
            None => self.hand_over(lease, now),
        }
    }

    /// Gives the lease to the next waiter.
    #[must_use = "waiters stay parked until they are told"]
    pub(super) fn hand_over(&mut self, lease: &Lease, now: Tick) -> Vec<(W, Release)> {
        let Some(flight) = self.flights.finish(lease) else { return Vec::new() };
        let promoted = self.flights.hand_over(lease, flight, now);
        promoted.map(|(waiter, lease)| (waiter, Release::Forward(lease))).into_iter().collect()
    }

    /// Records that the password of `lease` is incorrect.
    #[must_use = "effects must be published"]
    pub(super) fn learn(
        &mut self,
        lease: &Lease,
        wrong: &NewFailure<'_>,
        inherited: FromPreviousKey,
        now: Tick,
    ) -> Vec<StoreEffect> {
        let Credential { name, digest, previous: _, legacy: _ } = lease.credential;
        let &NewFailure { verdict, short, is_suspect, may_be_locked, password_version, stamp, ttls } = wrong;
        if inherited.late || self.names.is_late(&name, &digest, lease.sent_at) {
            return vec![StoreEffect::NotRecorded { name, reason: NotRecorded::Late }];
        }
        let stored = self.entries.stored(&name, &digest, ttls.max_ttl, now);
        if inherited.is_live || stored.is_some_and(|stored| stored.live) {
            // Another attempt with the same password has already recorded the failure.
            return Vec::new();
        }
        if stored.is_some_and(|stored| stored.stamp >= stamp) {
            return vec![StoreEffect::NotRecorded { name, reason: NotRecorded::Late }];
        }
        let last_good = !may_be_locked && (inherited.last_good || self.names.is_last_good(&name, &digest));
        // With several servers, Alice may have just changed her password at another one, and this one does not know the
        // new password yet. So the first failure of a name that had a known-good password lately gets the short TTL.
        let may_be_new = ttls.servers == Servers::Several
            && (inherited.had_good_password || self.names.had_good_password_within(&name, ttls.ttl, now));
        let level = match stored.map(|stored| stored.level).max(inherited.level) {
            // The last known-good password gets the short TTL too. The rejection may be due to a lockout or an outage
            // that the answer does not show, and Alice would otherwise be unable to log in long after it is over.
            _ if last_good => 0,
            Some(level) if short => level,
            Some(level) => level.saturating_add(1),
            None if short || may_be_new || is_suspect || may_be_locked => 0,
            None => 1,
        };
        let ttl = if short { ttls.first_ttl } else { ttls.of_level(level) };
        let source = lease.source.bucket(SOURCE_BUCKETS);
        let expires = now.after(ttl);
        let failure = Failure { name, digest, verdict, stamp, since: now, expires, level, password_version, source };
        if !self.entries.record(&failure, now) {
            return vec![StoreEffect::NotRecorded { name, reason: NotRecorded::NoCapacity }];
        }
        let verdict = Arc::clone(verdict);
        let mut effects = vec![StoreEffect::Learned { name, digest, stamp, verdict, ttl, level, password_version }];
        if last_good {
            self.names.last_good_failed(&name, lease.sent_at);
            effects.push(if !inherited.has_purged_others && self.names.may_purge_others(&name, ttls.ttl, now) {
                self.purge_others(&name, &digest, lease.sent_at, ttls)
            } else {
                StoreEffect::LastGoodEnded { name }
            });
        }
        effects
    }

    /// Gives the name's other passwords a new chance, because the last known-good password failed in an attempt sent at
    /// `sent`.
    ///
    /// That failure is the sign of a change made elsewhere, and Alice may have tried her new password a moment too
    /// early. Failures of later attempts stay, because those reached the directory after the change.
    pub(super) fn purge_others(&mut self, name: &NameKey, digest: &Digest, sent: Tick, ttls: &Ttls) -> StoreEffect {
        self.names.others_purged(name, digest.password(), EventTime::at(sent));
        let voided = self.apply_name_facts(name);
        StoreEffect::Purged {
            name: Some(*name),
            except: Some(digest.password()),
            cause: PurgeCause::LastGoodFailed,
            removed: voided.purged + voided.ended,
            ttl: ttls.max_ttl,
        }
    }

    /// Ends the failures up to the one of `digest`, because the account has changed since. They keep their TTL
    /// escalation levels.
    #[must_use = "effects must be published"]
    pub(super) fn account_changed(
        &mut self,
        name: &NameKey,
        digest: &Digest,
        ttls: &Ttls,
        now: Tick,
    ) -> Option<StoreEffect> {
        let stored = self.entries.stored(name, digest, ttls.max_ttl, now)?;
        Some(self.end_failures(name, stored.stamp.at(), ttls))
    }

    /// Ends the failures of attempts up to `until`. They keep their TTL escalation levels.
    pub(super) fn end_failures(&mut self, name: &NameKey, until: Tick, ttls: &Ttls) -> StoreEffect {
        self.names.others_purged(name, PasswordDigest::NONE, EventTime::at(until));
        let voided = self.apply_name_facts(name);
        StoreEffect::Purged {
            name: Some(*name),
            except: None,
            cause: PurgeCause::AccountChanged,
            removed: voided.purged + voided.ended,
            ttl: ttls.max_ttl,
        }
    }

    /// Applies a name's logins, flushes, and password changes to its failures and its attempts in flight.
    pub(super) fn apply_name_facts(&mut self, name: &NameKey) -> VoidedFailures {
        let Self { entries, names, flights } = self;
        // No further bind may wait for an attempt from before the name's failures were cleared. A success of the same
        // password alone does not prevent that waiting.
        flights.close(Some(name), |digest, sent| names.is_closed(name, digest, sent));
        entries.void_failures(name, |digest, sent| names.status_of(name, digest, sent))
    }

    /// Records that a password was valid in the attempt of `lease`.
    pub(super) fn record_success(
        &mut self,
        name: &NameKey,
        digest: &Digest,
        lease: &Lease,
        ttls: &Ttls,
        now: Tick,
    ) -> RecordedSuccess {
        let sent = lease.sent_at;
        if self.names.is_closed(name, digest, sent) {
            // The password was changed after the attempt was sent, so this may be the last success of the old password.
            // It must not become the last known-good password.
            return RecordedSuccess::OUTDATED;
        }
        let password = digest.password();
        let (mut removed, mut voids_failure, mut at) = (false, false, now);
        if self.entries.has_name(name) {
            for digest in password.in_each_version() {
                if let Some(stored) = self.entries.stored(name, &digest, ttls.max_ttl, now) {
                    removed |= stored.live;
                    voids_failure = true;
                    // The success must invalidate the stored failure even if that came from a node whose clock is
                    // ahead.
                    at = at.max(stored.stamp.at());
                }
                self.entries.remove(name, &digest);
            }
            self.entries.note_login(name, sent, lease.is_one_time);
        }
        let news = self.names.succeeded(name, password, voids_failure, ttls.ttl, at);
        if news != SuccessNews::Nothing {
            // Only two successful passwords are kept for a name. Recording a third may have dropped the oldest, which
            // clears all failures up to its time.
            self.entries.void_failures(name, |digest, sent| self.names.status_of(name, digest, sent));
        }
        RecordedSuccess { removed, news }
    }

    /// Removes what is stored about a name and password under the previous hashing key, and returns it for the entry
    /// under the current one.
    pub(super) fn take_from_previous_key(
        &mut self,
        name: &NameKey,
        digest: &Digest,
        sent_at: Tick,
        wrong: &NewFailure<'_>,
        now: Tick,
    ) -> FromPreviousKey {
        let stored = self.entries.stored(name, digest, wrong.ttls.max_ttl, now);
        // Keep a newer stored failure even if it has not expired, because the current failure may arrive too late to
        // replace it.
        let overtaken = stored.is_some_and(|stored| stored.stamp >= wrong.stamp);
        if overtaken || self.names.is_late(name, digest, sent_at) {
            return FromPreviousKey { late: true, ..FromPreviousKey::default() };
        }
        if stored.is_some_and(|stored| stored.live) {
            return FromPreviousKey { is_live: true, ..FromPreviousKey::default() };
        }
        self.entries.remove(name, digest);
        let had_good_password = self.names.had_good_password_within(name, wrong.ttls.ttl, now);
        let last_good = !wrong.may_be_locked && self.names.is_last_good(name, digest);
        if last_good {
            self.names.last_good_failed(name, sent_at);
        }
        let has_purged_others = !self.names.may_purge_others(name, wrong.ttls.ttl, now);
        FromPreviousKey {
            level: stored.map(|stored| stored.level),
            last_good,
            had_good_password,
            has_purged_others,
            late: false,
            is_live: false,
        }
    }

    /// Removes the name's failures. Answers to attempts sent up to `until` will not be recorded, and no bind can join
    /// those attempts.
    pub(super) fn purge(&mut self, name: &NameKey, password_changed: bool, until: Tick) -> usize {
        let (removed, latest) = self.entries.remove_name(name);
        self.names.purged(name, EventTime::at(until.max(latest.at())), password_changed);
        self.apply_name_facts(name);
        removed
    }

    /// Removes the failures of all names, and ignores the answers to attempts sent up to `until`.
    pub(super) fn purge_all(&mut self, until: EventTime) -> usize {
        self.names.purged_all(until);
        self.flights.close(None, |_, sent| until.covers(sent));
        self.entries.remove_until(until)
    }

    pub(super) fn merge_failure(&mut self, fact: &FailureFact, ttls: &Ttls, now: Tick) -> Merged {
        let FailureFact { name, digest, stamp, expires, level, password_version, verdict } = fact;
        let known = |newer| Merged { newer, ..Merged::default() };
        let sent = stamp.at();
        if self.names.flushed_all().covers(sent) {
            return known(Some(Fact::FlushedAll(self.names.flushed_all())));
        }
        let status = self.names.status_of(name, digest, sent);
        if matches!(status, FailureStatus::Purged | FailureStatus::Succeeded) {
            return known(self.names.facts_to_replicate(name).map(Fact::Name));
        }
        if self.names.is_void_for_all_names(sent) {
            return known(None);
        }
        let ended = match status {
            FailureStatus::Ended(tick) => Some(tick),
            FailureStatus::Valid | FailureStatus::Purged | FailureStatus::Succeeded => None,
        };
        let newer = ended.and_then(|_| self.names.facts_to_replicate(name)).map(Fact::Name);
        let stored = self.entries.stored(name, digest, ttls.max_ttl, now).map(|stored| stored.stamp);
        if let Some(stored) = stored.filter(|stored| stored >= stamp) {
            let fact = || self.entries.fact(name, digest, ttls.max_ttl, now).map(Fact::Failure);
            return known(newer.or_else(|| if stored > *stamp { fact() } else { None }));
        }
        let expires = (*expires).min(now.after(ttls.max_ttl)).min(ended.unwrap_or(*expires));
        let failure = Failure {
            name: *name,
            digest: *digest,
            verdict,
            stamp: *stamp,
            since: sent,
            expires,
            level: *level,
            password_version: *password_version,
            source: PEER_BUCKET,
        };
        if expires.after(ttls.max_ttl) <= now || !self.entries.record(&failure, now) {
            return known(newer);
        }
        let learned = StoreEffect::Learned {
            name: *name,
            digest: *digest,
            stamp: *stamp,
            verdict: Arc::clone(verdict),
            ttl: now.until(expires),
            level: *level,
            password_version: *password_version,
        };
        let effects = if expires > now { vec![learned] } else { Vec::new() };
        Merged { changed: true, is_refresh: false, effects, newer }
    }

    pub(super) fn merge_name(&mut self, facts: &NameFacts, ttls: &Ttls) -> Merged {
        let name = facts.name;
        let Some(MergedNameFacts { before, after }) = self.names.join(facts) else { return Merged::default() };
        let newer = (after != *facts).then_some(Fact::Name(after));
        if after == before {
            return Merged { newer, ..Merged::default() };
        }
        let ttl = ttls.max_ttl;
        let VoidedFailures { purged, ended, succeeded: right } = self.apply_name_facts(&name);
        if let Some(at) = after.successes[0].at.tick() {
            self.entries.note_login(&name, at, true);
        }
        let mut effects: Vec<StoreEffect> = right
            .into_iter()
            .map(|digest| StoreEffect::Succeeded {
                name,
                digest,
                removed: true,
                replicate: false,
                is_refresh: false,
                ttl,
            })
            .collect();
        if purged > 0 {
            let changed = after.last_good_ended > before.last_good_ended;
            let cause = if changed { PurgeCause::PasswordChanged } else { PurgeCause::Flush };
            effects.push(StoreEffect::Purged { name: Some(name), except: None, cause, removed: purged, ttl });
        }
        if ended > 0 {
            let (except, cause) = (Some(after.others_except), PurgeCause::LastGoodFailed);
            effects.push(StoreEffect::Purged { name: Some(name), except, cause, removed: ended, ttl });
        }
        Merged { changed: true, is_refresh: effects.is_empty() && after.only_refreshes(&before), effects, newer }
    }

    /// Removes all failures, and moves the times of flushes and password changes by the clock jump. Returns the number
    /// of unexpired failures.
    pub(super) fn after_clock_jump(&mut self, jump: Duration, now: Tick) -> usize {
        self.names.move_purges(jump, now);
        self.flights.close(None, |_, _| true);
        self.flights.restamp(now);
        self.entries.clear()
    }

    pub(super) fn set_quota(&mut self, quota: usize) {
        self.entries.set_quota(quota);
        self.names.set_quota(quota);
    }

    pub(super) fn sweep(&mut self, slots: usize, max_ttl: Duration, now: Tick) {
        self.entries.sweep(slots, max_ttl, now);
        self.names.sweep(slots, max_ttl, now);
        self.flights.drop_lost(now);
    }
}
