//! The methods of the cache that work with the records of accounts: the histories of logins, failures, and flushes that
//! members share.

use std::sync::Arc;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, FailureFact, Stamp};
use super::key::{Credential, NameKey};
use super::record::{AccountEvent, AccountFact, EventKind, FailedAttempt, Record, RecordKey};
use super::rules::VerdictClass;
use super::verdict::Verdict;
use crate::account::decide::{MAX_FAILURE_AGE, for_ttl};
use crate::account::{AccountState, PasswordVersion};
use crate::time::Tick;

impl<W> BindCache<W> {
    /// Returns the record of an account. It is empty if nothing is known.
    pub fn record(&self, record_key: RecordKey) -> Arc<Record> {
        self.records.read().get(record_key).cloned().unwrap_or_default()
    }

    /// Returns the record of the account that this name is known to belong to, or else that of the name itself.
    pub fn record_of(&self, credential: &Credential) -> Option<(RecordKey, Arc<Record>)> {
        let records = self.records.read();
        let found = credential.name_keys().all().find_map(|name| records.of_name(name));
        found.map(|(record_key, record)| (record_key, Arc::clone(record)))
    }

    /// Like [`Self::record_of`], for one hash of a name.
    pub(crate) fn record_key_of(&self, name: NameKey) -> Option<RecordKey> {
        self.records.read().of_name(name).map(|(record_key, _)| record_key)
    }

    /// Returns the account records with a prevented lockout (a period in which the account would be locked without the
    /// proxy), which may be over.
    pub fn records_with_prevented_lock(&self) -> Vec<(RecordKey, Arc<Record>)> {
        self.records_with(|record| record.prevented_lock().is_some())
    }

    /// Returns the records that match. It locks the table for one record at a time, so that binds do not wait for the
    /// whole scan.
    pub fn records_with(&self, is_wanted: impl Fn(&Record) -> bool) -> Vec<(RecordKey, Arc<Record>)> {
        let slots = self.records.read().slots();
        let mut found = Vec::new();
        for slot in 0..slots {
            let records = self.records.read();
            found.extend(records.record_at(slot).filter(|(_, record)| is_wanted(record)).cloned());
        }
        found
    }

    /// Adds an event to an account's record. Returns the update to send to the other members, unless the event was
    /// already known.
    #[must_use = "effects must be published"]
    pub fn add_event(&self, record_key: RecordKey, kind: EventKind, at: Tick) -> Option<StoreEffect> {
        let fact = AccountFact { record_key, event: AccountEvent { at, kind } };
        self.records.write().add(&fact, at).then_some(StoreEffect::Recorded(fact))
    }

    /// Records that this name and the account's DN belong to the account. The help desk may flush the DN while the
    /// user's phone binds as `alice@corp.example`, and the flush must reach the failures under both.
    #[must_use = "effects must be published"]
    pub(crate) fn link_names(&self, name: NameKey, state: &AccountState, now: Tick) -> Vec<StoreEffect> {
        let record_key = RecordKey::Account(state.account);
        let is_new = |name: &NameKey| self.records.read().of_name(*name).is_none_or(|(known, _)| known != record_key);
        let names = [name, self.hasher().name_key(state.dn.as_bytes())].into_iter().filter(is_new);
        names.filter_map(|name| self.add_event(record_key, EventKind::Named(name), now)).collect()
    }

    /// Returns the time of the last flush of this account or name, or of the last write to it through a member. Earlier
    /// failures no longer make a password known-bad, even if they reach this member later. They still count toward the
    /// failure budget.
    pub fn record_purged_at(&self, record_key: RecordKey, record: &Record) -> Option<Tick> {
        let of_names = match record_key {
            RecordKey::Account(_) => record.names().filter_map(|name| self.shards.flushed_at(&name)).max(),
            RecordKey::Name(name) => self.shards.flushed_at(&name),
        };
        of_names.max(record.failures_forgotten_at())
    }

    /// Expires the failures of a name, because one of their passwords may be correct by now. They keep their TTL
    /// escalation levels, so a password that fails again gets the next longer TTL and does not start over.
    pub(crate) fn end_failures(&self, name: &NameKey, now: Tick) -> StoreEffect {
        self.shards.lock(name).end_failures(name, now, &self.policy.load().ttls())
    }

    /// Caches a failure of the account under another of its names, so that the next rejection needs no account read.
    #[must_use = "effects must be published"]
    pub(crate) fn copy_failure_to_name(
        &self,
        &Credential { name, digest, previous: _, legacy: _ }: &Credential,
        (at, failed): (Tick, FailedAttempt),
        password_version: Option<PasswordVersion>,
        verdict: &Arc<Verdict>,
        now: Tick,
    ) -> Vec<StoreEffect> {
        // The copy must be dated later than the name's own entry for the same attempt, and later than the last clearing
        // of this name's failures. Otherwise the merge would drop it as outdated.
        let stamp = Stamp::new(at.max(self.shards.purged_at(&name).unwrap_or(at)).next(), self.origin());
        let (expires, level, verdict) = (failed.until, failed.level, Arc::clone(verdict));
        self.merge(&Fact::Failure(FailureFact { name, digest, stamp, expires, level, password_version, verdict }), now)
            .effects
    }

    /// Keeps the name's expired failure for as long as a device sends its password, by renewing it once a day.
    /// Otherwise, a throttled password would be unknown again after a few days, and add another failure each time.
    #[must_use = "effects must be published"]
    pub(crate) fn keep_ended_failure(
        &self,
        &Credential { name, digest, previous: _, legacy: _ }: &Credential,
        current: PasswordVersion,
        now: Tick,
    ) -> Option<StoreEffect> {
        let failure = self.failure(&name, &digest, now).filter(|it| now.since(it.stamp.at()) >= MAX_FAILURE_AGE)?;
        let stamp = Stamp::new(now, self.origin());
        let renewed = FailureFact { stamp, expires: now, password_version: Some(for_ttl(current)), ..failure };
        let fact = Fact::Failure(renewed);
        self.merge(&fact, now).changed.then(|| StoreEffect::Derived(Box::new(fact)))
    }

    /// Returns an answer that a directory has really given to an incorrect password: the latest one for this name, or
    /// else one that may be shown to any name. An answer that no directory has given would show an attacker which
    /// guesses were never checked.
    pub(crate) fn usual_refusal(&self, name: &NameKey) -> Option<Arc<Verdict>> {
        let latest = self.shards.lock(name).entries.latest_answer(name);
        latest.or_else(|| self.general_refusal())
    }

    /// Returns an answer to an incorrect password that may be shown to any name. One user must not be told that a
    /// password has expired because another user's has.
    pub(crate) fn general_refusal(&self) -> Option<Arc<Verdict>> {
        self.verdicts.lock().find(|it| self.classify(it) == VerdictClass::WrongPassword && !it.tells_of_expiry())
    }

    /// Returns false for an answer with code 49 that no rule matches.
    pub fn has_rule_for(&self, verdict: &Verdict) -> bool {
        self.policy.load().rules.has_rule_for(verdict)
    }

    /// Returns what an answer says about the password.
    pub fn classify(&self, verdict: &Verdict) -> VerdictClass {
        self.policy.load().rules.classify(verdict)
    }
}
