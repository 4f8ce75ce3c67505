//! The records of all accounts, within a bound on memory.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use hashbrown::HashTable;

use super::event::{AccountEvent, AccountFact, RecordKey};
use super::{EVENT_RETENTION, Record};
use crate::store::key::NameKey;
use crate::store::slab::{ClockHand, Slab};
use crate::time::Tick;

/// The maximum number of events across all accounts. A login and its name count as two.
const MAX_ACCOUNT_EVENTS: usize = 200_000;
/// The maximum number of events for names without an account. Any client can invent such names, so they have a separate
/// limit and cannot displace accounts.
const MAX_NAME_EVENTS: usize = 20_000;
/// In a full table, a record with more events than this evicts one of its own events for each new one.
const FAIR_SHARE_OF_EVENTS: usize = 16;

#[derive(Clone, Debug)]
pub(in crate::store) struct Records {
    accounts: RecordTable,
    names: RecordTable,
}

#[derive(Clone, Debug)]
struct RecordTable {
    slab: Slab<(RecordKey, Arc<Record>)>,
    by_key: HashMap<RecordKey, u32>,
    by_name: HashTable<(NameKey, u32)>,
    events: usize,
    quota: usize,
    evicted: u64,
    /// The slot at which the search for a record to evict continues.
    eviction_hand: ClockHand,
    /// The slot at which the periodic cleanup of old events continues.
    sweep_hand: ClockHand,
}

impl Default for Records {
    fn default() -> Self {
        Self { accounts: RecordTable::new(MAX_ACCOUNT_EVENTS), names: RecordTable::new(MAX_NAME_EVENTS) }
    }
}

impl Records {
    pub(in crate::store) fn get(&self, record_key: RecordKey) -> Option<&Arc<Record>> {
        let table = if matches!(record_key, RecordKey::Account(_)) { &self.accounts } else { &self.names };
        table.slab.get(*table.by_key.get(&record_key)?).map(|(_, record)| record)
    }

    /// Returns the record of the account that has this name, or else that of the name.
    pub(in crate::store) fn of_name(&self, name: NameKey) -> Option<(RecordKey, &Arc<Record>)> {
        match self.accounts.slot_of(name).and_then(|slot| self.accounts.slab.get(slot)) {
            Some((record_key, record)) => Some((*record_key, record)),
            None => Some((RecordKey::Name(name), self.get(RecordKey::Name(name))?)),
        }
    }

    /// Returns false if the event is already known, outdated or too old.
    pub(in crate::store) fn add(&mut self, &AccountFact { record_key, event }: &AccountFact, now: Tick) -> bool {
        let table = if matches!(record_key, RecordKey::Account(_)) { &mut self.accounts } else { &mut self.names };
        is_kept(&event, now) && table.add(record_key, event)
    }

    /// Visits the next `slots` records, and drops their old events.
    pub(in crate::store) fn sweep(&mut self, slots: usize, now: Tick) {
        for table in [&mut self.accounts, &mut self.names] {
            for _ in 0..slots.min(table.slab.slots() as usize) {
                let slot = table.sweep_hand.advance(&table.slab);
                table.retain(slot, |event| is_kept(event, now));
            }
        }
    }

    /// Drops all time-sensitive events after the clock has jumped.
    pub(in crate::store) fn after_clock_jump(&mut self) {
        for table in [&mut self.accounts, &mut self.names] {
            (0..table.slab.slots()).for_each(|slot| table.retain(slot, |event| event.kind.never_expires()));
        }
    }

    /// Returns the end of the range for [`Self::at`].
    pub(in crate::store) fn slots(&self) -> u32 {
        2 * self.accounts.slab.slots().max(self.names.slab.slots())
    }

    /// A record keeps its slot, however the tables grow.
    pub(in crate::store) fn record_at(&self, slot: u32) -> Option<&(RecordKey, Arc<Record>)> {
        let table = if slot.is_multiple_of(2) { &self.accounts } else { &self.names };
        table.slab.get(slot / 2)
    }

    pub(in crate::store) fn at(&self, slot: u32) -> impl Iterator<Item = AccountFact> {
        self.record_at(slot).into_iter().flat_map(|&(record_key, ref record)| {
            record.events.iter().map(move |&event| AccountFact { record_key, event })
        })
    }

    /// Returns the number of events of all accounts, and its limit.
    pub(in crate::store) fn account_events(&self) -> (usize, usize) {
        (self.accounts.events, self.accounts.quota)
    }

    pub(in crate::store) fn evicted(&self) -> u64 {
        self.accounts.evicted + self.names.evicted
    }
}

fn is_kept(event: &AccountEvent, now: Tick) -> bool {
    event.kind.never_expires() || now < event.at.after(EVENT_RETENTION)
}

/// Returns the events that a full table may evict individually from the record, with their indexes.
fn evictable(record: &Record) -> impl Iterator<Item = (usize, &AccountEvent)> {
    record.events.iter().enumerate().filter(|(_, event)| !event.kind.is_evicted_last())
}

impl RecordTable {
    fn new(quota: usize) -> Self {
        Self {
            slab: Slab::new(),
            by_key: HashMap::new(),
            by_name: HashTable::new(),
            events: 0,
            quota,
            evicted: 0,
            eviction_hand: ClockHand::default(),
            sweep_hand: ClockHand::default(),
        }
    }

    fn slot_of(&self, name: NameKey) -> Option<u32> {
        self.by_name.find(name.table_hash(), |it| it.0 == name).map(|it| it.1)
    }

    fn add(&mut self, record_key: RecordKey, event: AccountEvent) -> bool {
        let slot = *self.by_key.entry(record_key).or_insert_with(|| self.slab.insert((record_key, Arc::default())));
        let is_new = self.edit(slot, |record| record.add(event)) == Some(true);
        if let Some(name) = event.kind.name().filter(|_| is_new) {
            self.by_name.entry(name.table_hash(), |it| it.0 == name, |it| it.0.table_hash()).insert((name, slot));
        }
        if self.events > self.quota {
            self.make_room(slot);
        }
        is_new
    }

    /// Removes at least one event. Large records give up single events first, so that a brute-force attack on one
    /// account does not make the members forget the known-good passwords of other accounts.
    fn make_room(&mut self, grown: u32) {
        self.evicted += 1;
        let length = |slot| self.slab.get(slot).map_or(0, |(_, record)| evictable(record).count());
        let expiring = |record: &Record| evictable(record).filter(|(_, event)| !event.kind.never_expires()).count();
        let rank = |(_, record): &(RecordKey, Arc<Record>)| {
            (expiring(record).saturating_sub(2), Reverse(record.events.iter().map(|event| event.at).max()))
        };
        let victim = if length(grown) > FAIR_SHARE_OF_EVENTS {
            Some((true, grown))
        } else {
            self.eviction_hand.find_highest(&self.slab, rank).map(|((spare, _), slot)| (spare > 0, slot))
        };
        let Some((has_spare, slot)) = victim else { return };
        self.edit(slot, |record| {
            // Evict an event of the kind of which a record may keep the most, because a single event matters least
            // there.
            let least = evictable(record).min_by_key(|(_, event)| Reverse(event.kind.limit()));
            match least.map(|(place, _)| place).filter(|_| has_spare) {
                Some(place) => drop(record.events.drain(place..=place)),
                None => record.events.clear(),
            }
        });
    }

    fn retain(&mut self, slot: u32, keeps: impl Fn(&AccountEvent) -> bool) {
        if self.slab.get(slot).is_some_and(|(_, record)| !record.events.iter().all(&keeps)) {
            self.edit(slot, |record| record.events.retain(keeps));
        }
    }

    /// The only way to change a record, so that the count and the indexes stay up to date.
    fn edit<R>(&mut self, slot: u32, change: impl FnOnce(&mut Record) -> R) -> Option<R> {
        let (record_key, record) = self.slab.get_mut(slot)?;
        let (record_key, record) = (*record_key, Arc::make_mut(record));
        let (length, names) = (record.events.len(), record.names().collect::<Vec<_>>());
        let result = change(record);
        self.events = self.events - length + record.events.len();
        if record.events.len() < length {
            record.events.shrink_to(2 * record.events.len());
        }
        let kept: Vec<NameKey> = record.names().collect();
        for name in names.iter().filter(|name| !kept.contains(name)) {
            if let Ok(entry) = self.by_name.find_entry(name.table_hash(), |it| *it == (*name, slot)) {
                entry.remove();
            }
        }
        if record.events.is_empty() {
            self.slab.remove(slot);
            self.by_key.remove(&record_key);
        }
        Some(result)
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::{EventKind, PresentedPassword};
    use super::super::guesses::GuessCount;
    use super::*;
    use crate::account::AccountId;
    use crate::store::key::PasswordTag;
    use crate::store::origin::Origin;
    use crate::store::source::SourceTag;

    fn bytes(number: u64) -> [u8; 16] {
        (u128::from(number) << 64).to_le_bytes()
    }

    fn guess(number: u64) -> AccountEvent {
        let presented =
            PresentedPassword { password: PasswordTag(number), source: SourceTag(1), version: None, is_stale: false };
        AccountEvent { at: Tick(10 + number), kind: EventKind::Throttled { presented, tries: 1 } }
    }

    fn log_in(table: &mut RecordTable, number: u64) {
        for kind in [
            EventKind::LoggedInAs(NameKey(bytes(number))),
            EventKind::Succeeded { password: PasswordTag(0), version: None },
        ] {
            table.add(RecordKey::Account(AccountId(bytes(number))), AccountEvent { at: Tick(number), kind });
        }
    }

    #[test]
    fn guesses_at_one_account_do_not_evict_other_accounts() {
        let mut table = RecordTable::new(300);
        (0..100).for_each(|number| log_in(&mut table, number));
        for number in 0..5_000 {
            table.add(RecordKey::Account(AccountId(bytes(7))), guess(number));
        }
        assert_eq!((table.events, table.by_key.len(), table.by_name.len()), (300, 100, 100));
    }

    #[test]
    fn a_full_table_evicts_individual_guesses_but_keeps_the_guess_count() {
        let mut table = RecordTable::new(300);
        (0..20).for_each(|number| log_in(&mut table, number));
        let attacked = RecordKey::Account(AccountId(bytes(7)));
        let count = GuessCount {
            member: Origin::new(1),
            since: Tick(9),
            guesses: 3,
            last_password: PasswordTag(1),
            newest_shown: None,
        };
        table.add(attacked, AccountEvent { at: Tick(9), kind: EventKind::Guesses(count) });
        for number in 0..5_000 {
            let kind = EventKind::Named(NameKey(bytes(1_000 + number)));
            table.add(RecordKey::Account(AccountId(bytes(number % 20))), guess(number));
            table.add(RecordKey::Account(AccountId(bytes(number % 20))), AccountEvent { at: Tick(number), kind });
        }
        let (_, record) = table.slab.get(table.by_key[&attacked]).unwrap();
        assert_eq!(record.guess_counts().collect::<Vec<_>>(), [(Tick(9), count)]);
    }

    #[test]
    fn nonexistent_names_do_not_evict_accounts() {
        let mut records = Records { accounts: RecordTable::new(10), names: RecordTable::new(10) };
        log_in(&mut records.accounts, 1);
        for number in 2..1_000 {
            records.add(
                &AccountFact { record_key: RecordKey::Name(NameKey(bytes(number))), event: guess(number) },
                Tick(0),
            );
        }
        assert_eq!((records.names.events, records.names.by_key.len()), (10, 10));
        assert!(matches!(records.of_name(NameKey(bytes(1))), Some((RecordKey::Account(_), _))));
    }

    #[test]
    fn a_full_table_evicts_an_account_together_with_its_names() {
        let mut table = RecordTable::new(100);
        (0..1_000).for_each(|number| log_in(&mut table, number));
        assert!(table.events <= 100 && table.by_name.len() <= table.by_key.len(), "{table:?}");
        assert!(table.slot_of(NameKey(bytes(999))).is_some());
    }

    #[test]
    fn only_successful_logins_and_their_names_never_expire_from_an_accounts_history() {
        let mut records = Records::default();
        log_in(&mut records.accounts, 1);
        records.add(&AccountFact { record_key: RecordKey::Account(AccountId(bytes(1))), event: guess(1) }, Tick(0));
        records.add(&AccountFact { record_key: RecordKey::Name(NameKey(bytes(2))), event: guess(1) }, Tick(0));
        records.sweep(10, Tick(11).after(EVENT_RETENTION));
        assert_eq!((0..records.slots()).flat_map(|slot| records.at(slot)).count(), 2);
    }
}
