//! Invalidates cached failures, on request or because a password was changed.

use super::cache::BindCache;
use super::effect::{PurgeCause, StoreEffect};
use super::fact::{Fact, FailureFact, Stamp};
use super::key::{NameKey, NameKeys};
use super::record::{AccountEvent, AccountFact, EventKind, RecordKey};
use super::ttl::EventTime;
use crate::account::AccountId;
use crate::time::Tick;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushScope<'a> {
    All,
    /// The name as a client sends it.
    Name(&'a [u8]),
    /// The short hash that logs show. Matches the first name with stored failures.
    Short(u32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "effects must be published"]
pub struct Flushed {
    /// Number of unexpired entries removed.
    pub removed: usize,
    /// The updates that make peers clear the same failures.
    pub effects: Vec<StoreEffect>,
}

impl<W> BindCache<W> {
    /// Clears the cached failures of `name` after a successful password change or unlock, because any password may be
    /// valid now.
    ///
    /// Unlike a flush, this resets neither the failure budget nor the guess limit. An attacker can make a write appear
    /// to succeed, for example by giving it the message ID of an abandoned search, and could then guess without limit.
    #[must_use = "effects must be published"]
    pub fn password_changed(&self, name: &[u8], now: Tick) -> Vec<StoreEffect> {
        self.purge_name(name, PurgeCause::PasswordChanged, now).effects
    }

    /// Like [`Self::password_changed`], for a request that has really set a password. The account's known-good
    /// passwords are invalidated even if its entry shows no change. Otherwise, soft lockout would keep forwarding the
    /// old password, although its failure could lock the account.
    #[must_use = "effects must be published"]
    pub fn password_set(&self, name: &[u8], now: Tick) -> Vec<StoreEffect> {
        let mut effects = self.password_changed(name, now);
        let good_under = |name| {
            let records = self.records.read();
            let (record_key, record) = records.of_name(name)?;
            Some((record_key, record.version_of_last_success()?))
        };
        for (record_key, version) in self.hasher().name_keys(name).all().filter_map(good_under) {
            effects.extend(self.add_event(record_key, EventKind::ChangedUnseen(version), now));
        }
        effects
    }

    /// Clears cached failures at an administrator's request.
    pub fn flush(&self, scope: FlushScope<'_>, now: Tick) -> Flushed {
        match scope {
            FlushScope::Name(name) => self.purge_name(name, PurgeCause::Flush, now),
            FlushScope::Short(short) => {
                let found = self.shards.find_short(short);
                self.purge(found, PurgeCause::Flush, now)
            }
            FlushScope::All => {
                let policy = self.policy.load();
                let until = EventTime::at(now.after(policy.max_clock_skew));
                let removed = self.shards.purge_all(until);
                let ttl = policy.max_ttl;
                let effect = StoreEffect::Purged { name: None, except: None, cause: PurgeCause::Flush, removed, ttl };
                Flushed { removed, effects: vec![effect] }
            }
        }
    }

    /// Ends the block of an account and the failures in its record, which a flush of its names may not reach: after a
    /// key rotation, the record has only the hashes of those names under the former key.
    #[must_use = "effects must be published"]
    pub fn flush_account(&self, account: AccountId, now: Tick) -> Option<StoreEffect> {
        let until = now.after(self.policy.load().max_clock_skew);
        self.add_event(RecordKey::Account(account), EventKind::FailuresForgotten, until)
    }

    /// Returns the last flush of this name, or of another name of its account. A write does not count, because an
    /// attacker can forge its success.
    pub fn last_flush_of(&self, name: &[u8]) -> Option<Tick> {
        let name = self.hasher().name_key(name);
        let records = self.records.read();
        let own = records.get(RecordKey::Name(name));
        let linked = records.of_name(name).map(|(_, record)| record);
        own.into_iter().chain(linked).filter_map(|record| record.failures_forgotten_at()).max()
    }

    /// Ends one failure at all members. The failure keeps its escalation level, and the other failures of its name
    /// stay.
    #[must_use = "effects must be published"]
    pub(super) fn withdraw(&self, failure: FailureFact, now: Tick) -> Option<StoreEffect> {
        // The expired copy that replaces the failure must take precedence over the original at every member, but not
        // over the next attempt.
        let stamp = Stamp::from_bits(failure.stamp.bits().saturating_add(1));
        let ended = Fact::Failure(FailureFact { stamp, expires: now, password_version: None, ..failure });
        self.merge(&ended, now).changed.then(|| StoreEffect::Derived(Box::new(ended)))
    }

    fn purge_name(&self, name: &[u8], cause: PurgeCause, now: Tick) -> Flushed {
        let NameKeys { current, previous, legacy } = self.hasher().name_keys(name);
        let mut flushed = self.purge(std::iter::once(current).chain(previous), cause, now);
        // A failure under a name's legacy hash (as older builds computed it) may have a copy under the current one, so
        // do not count them twice.
        let of_legacy = self.purge(legacy.into_iter().flatten(), cause, now);
        flushed.removed = flushed.removed.max(of_legacy.removed);
        flushed.effects.extend(of_legacy.effects);
        flushed
    }

    /// Clears the cached failures of the given names, and of all other names of their accounts.
    pub(super) fn purge(&self, names: impl IntoIterator<Item = NameKey>, cause: PurgeCause, now: Tick) -> Flushed {
        let policy = self.policy.load();
        let until = now.after(policy.max_clock_skew);
        let mut flushed = Flushed { removed: 0, effects: Vec::new() };
        let mut names: Vec<NameKey> = names.into_iter().collect();
        let mut records = self.records.write();
        for place in 0..names.len() {
            // A name whose account was deleted is still linked to that account, but its attempts are counted in a
            // separate record for the name.
            let own = RecordKey::Name(names[place]);
            let linked = records.of_name(names[place]).map_or(own, |(record_key, _)| record_key);
            let has_both = linked != own && records.get(own).is_some();
            for record_key in [linked].into_iter().chain(has_both.then_some(own)) {
                let record = records.get(record_key).cloned().unwrap_or_default();
                for other in record.names() {
                    names.extend((!names.contains(&other)).then_some(other));
                }
                let flush = AccountEvent { at: until, kind: EventKind::FailuresForgotten };
                let events =
                    if cause == PurgeCause::Flush { vec![flush] } else { record.ends_of_failures(now).collect() };
                // Adding an event would copy the record while we still hold it.
                drop(record);
                for fact in events.into_iter().map(|event| AccountFact { record_key, event }) {
                    flushed.effects.extend(records.add(&fact, now).then_some(StoreEffect::Recorded(fact)));
                }
            }
        }
        drop(records);
        for name in names {
            let removed = self.shards.lock(&name).purge(&name, cause == PurgeCause::PasswordChanged, until);
            flushed.removed += removed;
            flushed.effects.push(StoreEffect::Purged {
                name: Some(name),
                except: None,
                cause,
                removed,
                ttl: policy.max_ttl,
            });
        }
        flushed
    }
}
