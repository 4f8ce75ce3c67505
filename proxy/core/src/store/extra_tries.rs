//! Finds out, with few attempts, whether a *suspect* server (one that has rejected several users' known-good passwords)
//! has rejected correct passwords or old ones.
//!
//! An outage of the password backend looks just like several phones whose passwords were reset. In the first case the
//! failures must end soon after the repair. In the second they must stay, or the phones lock their accounts. So the
//! *suspected* failures keep their TTL, and now and then one password gets an *extra try*. If a suspected password
//! succeeds, it was an outage, and all of them are withdrawn.
//!
//! Members need no dedicated message to coordinate extra tries. A password has had its extra try if it has reached its
//! escalation level sooner than its TTLs allow, and the gossiped failures and successes tell each member about the
//! tries of the others.

use std::time::Duration;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, FailureFact};
use super::key::{Credential, Digest, NameKey};
use super::record::{FailedAttempt, Validity};
use super::suspicion::{Recovery, Suspicion};
use super::trust::{OUTAGE_NAMES, OUTAGE_WINDOW};
use super::ttl::{EventTime, Ttls};
use crate::account::decide::for_ttl;
use crate::time::Tick;

/// The number of entries that are copied at a time when the whole store is read.
const FACTS_PER_BATCH: usize = 4096;

/// The cached failures that were ended early after an outage.
#[derive(Debug, Default)]
#[must_use = "effects must be published"]
pub struct Withdrawn {
    pub failures: usize,
    pub effects: Vec<StoreEffect>,
}

impl<W> BindCache<W> {
    /// Returns true if [`Self::grant_extra_try`] may have something to do.
    #[inline]
    pub fn suspects_outage(&self) -> bool {
        self.suspects.is_active()
    }

    /// Ends this password's cached failure early if it is the next to be retried to test for a server outage. Call it
    /// before the bind is looked up.
    #[cold]
    #[must_use = "effects must be published"]
    pub fn grant_extra_try(&self, credential: &Credential, now: Tick) -> Vec<StoreEffect> {
        let Some(suspicion) = self.suspects.current(now).filter(|it| it.is_try_due(now)) else { return Vec::new() };
        let ttls = self.policy.load().ttls();
        let deserves_try = |failure: &FailureFact| {
            let is_waiting = failure.level > 0 && now.since(failure.stamp.at()) >= ttls.first_ttl;
            is_waiting && self.awaits_extra_try_since(failure, &ttls, now).is_some()
        };
        let suspects =
            credential.hashes().filter_map(|(name, digest)| self.good_suspect(&suspicion, &name, &digest, now));
        let failures: Vec<FailureFact> = suspects.filter(deserves_try).collect();
        if failures.is_empty() || !self.suspects.take_try(&ttls, now) {
            return Vec::new();
        }
        failures.into_iter().flat_map(|failure| self.end_early(failure, now)).collect()
    }

    /// Ends all cached failures that a suspected server outage may have caused, if one of their passwords has
    /// succeeded. That reads the whole store, so call it every second on a thread that serves no clients.
    pub fn withdraw_suspects(&self, now: Tick) -> Withdrawn {
        let mut withdrawn = Withdrawn::default();
        let Some(Recovery { suspicion, at }) = self.suspects.take_recovery(now) else {
            return withdrawn;
        };
        let ttls = self.policy.load().ttls();
        for failure in self.all_failures(now) {
            let holds = now < failure.expires || failure.password_version.is_some();
            let good_until = self.shards.good_until(&failure.name, &failure.digest);
            // Keep failures from after the recovery. Another member may already have cleared those of the outage, and a
            // phone's old password may have failed again since.
            let is_of_outage = failure.stamp.at() <= at && suspicion.covers(&failure, good_until, &ttls, now);
            if holds
                && is_of_outage
                && !self.shards.lock(&failure.name).names.is_superseded(&failure.name, &failure.digest)
            {
                withdrawn.failures += 1;
                withdrawn.effects.extend(self.end_early(failure, now));
            }
        }
        withdrawn
    }

    /// Suspects an outage if the stored failures look like one. Call it once a process has restored its state file, or joined.
    ///
    /// An administrator may repair the password backend and restart the proxy too. The cached failures survive the
    /// restart, but the server's suspect status does not, so all users would be rejected until the TTL ends. Failures
    /// that have ended or have had their extra try do not count as evidence. Otherwise, each restart after the recovery
    /// would give phones with old passwords another attempt.
    pub fn resume_suspicion(&self, now: Tick) {
        let ttls = self.policy.load().ttls();
        let with_beginning = |failure| Some((self.awaits_extra_try_since(&failure, &ttls, now)?, failure.expires));
        let mut refused: Vec<_> = self.all_failures(now).filter_map(with_beginning).collect();
        refused.sort_unstable_by_key(|(began, _)| *began);
        // A name that is stored under two hashes, or was rejected with both LDAPv2 and LDAPv3, has several failures
        // that began together. Count them once.
        refused.dedup_by_key(|(began, _)| *began);
        for run in refused.windows(OUTAGE_NAMES) {
            let [(first, _), .., (last, expires)] = *run else { continue };
            if last < first.after(OUTAGE_WINDOW) {
                self.suspects.note_failure(true, expires, &ttls, last);
            }
        }
    }

    /// Returns when a name's last known-good password began to fail, if this failure of it has not expired, and the
    /// password has not yet been retried to test for an outage.
    fn awaits_extra_try_since(&self, failure: &FailureFact, ttls: &Ttls, now: Tick) -> Option<Tick> {
        // A failure that stays cached until the account changes has a known cause: a read of the account explained it.
        let is_explained = failure.password_version.is_some_and(|version| version != for_ttl(version));
        if is_explained || now >= failure.expires {
            return None;
        }
        let first_failure = self.shards.good_until(&failure.name, &failure.digest)?;
        let waits: Duration = (0..failure.level).map(|level| ttls.of_level(level)).sum();
        (failure.stamp.at().since(first_failure) >= waits).then_some(first_failure)
    }

    fn all_failures(&self, now: Tick) -> impl Iterator<Item = FailureFact> {
        let mut next = Some(0);
        let batches = std::iter::from_fn(move || {
            let export = self.export(next?, FACTS_PER_BATCH, now);
            next = export.next;
            Some(export.facts)
        });
        batches.flatten().filter_map(|fact| if let Fact::Failure(failure) = fact { Some(failure) } else { None })
    }

    /// Notes that a password whose failure may be due to a server outage was correct in an attempt that began at
    /// `sent`. Call it before the failure is removed.
    #[cold]
    pub(super) fn note_suspect_success(&self, name: &NameKey, digest: &Digest, sent: EventTime, now: Tick) {
        let Some(suspicion) = self.suspects.current(now) else { return };
        if self.good_suspect(&suspicion, name, digest, now).is_some_and(|failure| sent.covers(failure.stamp.at())) {
            self.suspects.recover(sent.tick().unwrap_or(now), now);
        }
    }

    /// Learns from a gossiped entry, before it is merged, that another member has retried a password to test for an
    /// outage, or has seen it succeed. If each member paced these retries independently, three members would use up the
    /// retries of twenty people in two minutes.
    #[cold]
    pub(super) fn follow_suspects(&self, fact: &Fact, ttls: &Ttls, now: Tick) {
        match fact {
            Fact::Name(facts) => {
                let [latest, _] = facts.successes;
                for digest in latest.digest.in_each_version() {
                    self.note_suspect_success(&facts.name, &digest, latest.at, now);
                }
            }
            Fact::Failure(failure)
                if failure.level > 0 && self.shards.good_until(&failure.name, &failure.digest).is_some() =>
            {
                let is_withdrawn = failure.expires < failure.stamp.at().after(ttls.of_level(failure.level));
                let tried_at = match failure.level {
                    _ if is_withdrawn => failure.expires.min(now),
                    // This was the second attempt, which every password gets, so it is not an extra retry that tests
                    // for an outage.
                    1 => return,
                    _ => failure.stamp.at(),
                };
                self.suspects.note_try(tried_at, ttls, now);
            }
            Fact::Failure(_) | Fact::FlushedAll(_) | Fact::Account(_) => {}
        }
    }

    /// Returns this password's failure from a suspected server outage, if the password is the name's most recent
    /// correct password. No other password can show an outage: if Alice has tried her new password too early, its
    /// success says nothing about the server.
    fn good_suspect(&self, suspicion: &Suspicion, name: &NameKey, digest: &Digest, now: Tick) -> Option<FailureFact> {
        let (ttls, good_until) = (self.policy.load().ttls(), self.shards.good_until(name, digest)?);
        self.failure(name, digest, now).filter(|failure| suspicion.covers(failure, Some(good_until), &ttls, now))
    }

    /// Ends a failure as if its TTL were over, both in the cache and in the record of its account.
    fn end_early(&self, failure: FailureFact, now: Tick) -> impl Iterator<Item = StoreEffect> + use<W> {
        let is_its_copy = |(at, failed): &(Tick, FailedAttempt)| {
            *at >= failure.stamp.at() && failed.level == failure.level && failed.validity != Validity::ThisNameOnly
        };
        let in_record =
            self.record_of(&Credential::of(failure.name, failure.digest)).and_then(|(record_key, record)| {
                let (at, failed) = record.failures().find(is_its_copy)?;
                let ended = failed.ended(at, now);
                self.add_event(record_key, ended.kind, ended.at)
            });
        self.withdraw(failure, now).into_iter().chain(in_record)
    }
}
