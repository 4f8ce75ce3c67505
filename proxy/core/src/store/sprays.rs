//! Detects passwords that fail for many accounts (password spraying), and the accounts for which such a password is
//! correct.
//!
//! One table holds the passwords whose failures are still being counted, and another holds the sprayed passwords. They
//! are separate, so that a flood of random passwords cannot displace a sprayed one. All times are of the process's own
//! clock: nothing here is shared with other members.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::{Spraying, SprayingMode};

use super::key::NameKey;
use super::source::Source;
use crate::account::AccountId;
use crate::time::ProcessTick;

/// The number of sets in the table of passwords whose failures are being counted. A password's hash selects its set,
/// and it can evict only a password of that set.
const SETS: usize = 1024;
const PASSWORDS_PER_SET: usize = 16;
const MAX_SPRAYED: usize = 1024;
const MAX_HITS: usize = 1024;
/// The names for which a sprayed password was refused are kept in two tables of this size, a newer and an older
/// generation.
const REFUSED_NAMES_PER_GENERATION: usize = 7_000;
/// The maximum number of events that wait for the audit output. Those about newly sprayed passwords take at most
/// [`MAX_SPRAYED`] places, so that there is always room for hits (successful binds with a sprayed password).
const MAX_EVENTS: usize = 8_192;
const MAX_NAME_BYTES: usize = 512;

/// The keyed hash of a password alone, without the bind name. An attacker could test one guess against all such hashes
/// at once, so they must not leave the process.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct PasswordHash(pub u64);

/// A bind without its password.
#[derive(Clone, Copy, Debug)]
pub struct ObservedBind<'a> {
    pub name: &'a [u8],
    pub key: NameKey,
    /// `None` if the bind name was not resolved to an account.
    pub account: Option<AccountId>,
    pub source: Source,
    pub listener: &'a Arc<str>,
}

impl ObservedBind<'_> {
    /// Returns 32 random bits that are the same for all known names of an account.
    fn account_bits(&self) -> u32 {
        self.account.map_or(self.key, |AccountId(id)| NameKey(id)).short()
    }
}

/// What a bind has shown about its password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SprayEvidence {
    /// The password is incorrect for this account, or for this name if the account is not known.
    Guess(Option<AccountId>),
    Right,
}

/// A sprayed password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spray {
    /// Identifies the password in all output. Numbering starts at 1.
    pub number: u64,
    /// The estimated number of accounts for which the password was tried. The estimate saturates at about 16,000.
    pub names: u32,
    /// Binds that were rejected because the password is sprayed.
    pub refused: u64,
    /// The source of the latest bind.
    pub source: Source,
    pub first: ProcessTick,
    pub last: ProcessTick,
}

/// A *hit*: the binds of one name from one source in which a sprayed password was correct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hit {
    pub name: Arc<[u8]>,
    pub source: Source,
    pub listener: Arc<str>,
    /// See [`Spray::number`].
    pub password: u64,
    pub count: u64,
    pub last: ProcessTick,
    /// When this hit (a successful bind with a sprayed password) was last reported to the audit output.
    pub told: ProcessTick,
}

/// An event for the audit output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SprayEvent {
    /// A password was classified as sprayed. Includes the listener of the bind that triggered this.
    Sprayed(Spray, Arc<str>),
    Hit(Hit),
}

/// A password that has failed, but not yet for enough accounts to count as sprayed.
struct CountedPassword {
    hash: PasswordHash,
    last: ProcessTick,
    /// For each account, its 32-bit hash and the time of its latest failure in seconds.
    accounts: Vec<(u32, u32)>,
}

struct Sprayed {
    spray: Spray,
    /// A bitmap for estimating the number of accounts for which the password was tried. Each account sets one bit.
    accounts: Box<[u64; 32]>,
}

impl Sprayed {
    fn add(&mut self, account: u32) {
        const BITS: u32 = 32 * 64;
        let (word, bit) = (&mut self.accounts[(account % BITS / 64) as usize], 1 << (account % 64));
        if *word & bit == 0 {
            *word |= bit;
            // Estimate the number of accounts with the linear counting algorithm.
            let free = f64::from(self.accounts.iter().map(|word| word.count_zeros()).sum::<u32>()).max(0.8);
            self.spray.names = self.spray.names.max((f64::from(BITS) * (f64::from(BITS) / free).ln()).round() as u32);
        }
    }
}

/// Whether there was room for a password in the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Insertion {
    Enough,
    /// Another password was evicted before it expired.
    Evicted,
}

pub struct Sprays {
    rules: Spraying,
    /// The time after which the same hit (a successful bind with a sprayed password) is reported again. `None` if there
    /// is no audit output.
    interval: Option<Duration>,
    counted: Vec<Vec<CountedPassword>>,
    sprayed: HashMap<PasswordHash, Sprayed>,
    latest_number: u64,
    /// The latest bind with any sprayed password.
    latest: Option<ProcessTick>,
    hits: HashMap<(NameKey, Source), Hit>,
    /// Maps the short hash of a name to the time of its latest rejection in seconds. The newer generation comes first.
    refused: [HashMap<u32, u32>; 2],
    events: Vec<SprayEvent>,
    lost_events: u64,
}

impl Sprays {
    pub fn new(rules: Spraying, interval: Option<Duration>) -> Self {
        Self {
            rules,
            interval,
            counted: (0..SETS).map(|_| Vec::new()).collect(),
            sprayed: HashMap::new(),
            latest_number: 0,
            latest: None,
            hits: HashMap::new(),
            refused: Default::default(),
            events: Vec::new(),
            lost_events: 0,
        }
    }

    /// Changes the rules for detecting spraying, and keeps the counts of failed passwords.
    pub fn configure(&mut self, rules: Spraying, interval: Option<Duration>) {
        (self.rules, self.interval) = (rules, interval);
        if rules.mode == SprayingMode::Report {
            self.refused = Default::default();
        }
    }

    pub fn mode(&self) -> SprayingMode {
        self.rules.mode
    }

    /// Returns the time from which no password is sprayed any longer.
    pub fn quiet_from(&self) -> ProcessTick {
        self.latest.map_or(ProcessTick(0), |latest| latest.after(self.window()))
    }

    /// Counts a failed bind toward classifying its password as sprayed.
    pub fn failed(&mut self, hash: PasswordHash, bind: &ObservedBind<'_>, now: ProcessTick) -> Insertion {
        if self.note_attempt(hash, bind, now).is_some() {
            return Insertion::Enough;
        }
        let (window, account) = (self.window(), bind.account_bits());
        let set = &mut self.counted[(hash.0 % SETS as u64) as usize];
        let (place, room) = place_in(set, hash, window, now);
        let CountedPassword { hash: _, last, accounts } = &mut set[place];
        *last = now;
        accounts.retain(|&(other, at)| other != account && now.since(tick(at)) < window);
        if accounts.len() + 1 < self.rules.names as usize {
            accounts.reserve_exact(1);
            accounts.push((account, second(now)));
            return room;
        }
        let earlier = set.swap_remove(place).accounts;
        self.latest_number += 1;
        let first = earlier.first().map_or(now, |&(_, at)| tick(at));
        let names = earlier.len() as u32 + 1;
        let spray = Spray { number: self.latest_number, names, refused: 0, source: bind.source, first, last: now };
        let mut sprayed = Sprayed { spray, accounts: Box::new([0; _]) };
        earlier.iter().map(|&(other, _)| other).chain([account]).for_each(|account| sprayed.add(account));
        self.push_event(SprayEvent::Sprayed(spray, bind.listener.clone()), MAX_SPRAYED);
        self.latest = self.latest.max(Some(now));
        self.sprayed.insert(hash, sprayed);
        match remove_oldest(&mut self.sprayed, MAX_SPRAYED, |sprayed| sprayed.spray.last) {
            Some(last) if now.since(last) < window => Insertion::Evicted,
            Some(_) | None => Insertion::Enough,
        }
    }

    /// Returns true if a bind with this password must not reach the directory, and counts the refusal.
    pub fn refuse(&mut self, hash: PasswordHash, bind: &ObservedBind<'_>, now: ProcessTick) -> bool {
        if self.rules.mode == SprayingMode::Report {
            return false;
        }
        let Some(spray) = self.note_attempt(hash, bind, now) else { return false };
        spray.refused += 1;
        if self.refused[0].len() >= REFUSED_NAMES_PER_GENERATION {
            self.refused.swap(0, 1);
            self.refused[0].clear();
        }
        self.refused[0].insert(bind.key.short(), second(now));
        true
    }

    /// Returns true if a password that the directory accepted is a sprayed one, and records that bind as a hit. The
    /// hash is not kept.
    pub fn accepted(&mut self, hash: PasswordHash, bind: &ObservedBind<'_>, now: ProcessTick) -> bool {
        let sprayed = self.sprayed.get(&hash).filter(|sprayed| now.since(sprayed.spray.last) < self.window());
        let Some(password) = sprayed.map(|sprayed| sprayed.spray.number) else { return false };
        let hit = self.hits.entry((bind.key, bind.source)).or_insert_with(|| Hit {
            name: bind.name[..bind.name.len().min(MAX_NAME_BYTES)].into(),
            source: bind.source,
            listener: bind.listener.clone(),
            password,
            count: 0,
            last: now,
            told: now,
        });
        (hit.password, hit.count, hit.last) = (password, hit.count + 1, now);
        if self.interval.is_some_and(|interval| hit.count == 1 || now.since(hit.told) >= interval) {
            hit.told = now;
            let events = SprayEvent::Hit(hit.clone());
            self.push_event(events, MAX_EVENTS);
        }
        remove_oldest(&mut self.hits, MAX_HITS, |hit| hit.last);
        true
    }

    /// Forgets all passwords. The hits (successful binds with a sprayed password) stay, because their accounts still
    /// need a new password.
    pub fn forget_passwords(&mut self) {
        self.counted.iter_mut().for_each(Vec::clear);
        self.sprayed.clear();
        (self.latest, self.refused) = (None, Default::default());
    }

    pub fn sprayed(&self, now: ProcessTick) -> impl Iterator<Item = Spray> {
        self.sprayed.values().map(|sprayed| sprayed.spray).filter(move |spray| now.since(spray.last) < self.window())
    }

    pub fn hits(&self) -> impl Iterator<Item = &Hit> {
        self.hits.values()
    }

    /// Returns the time since a sprayed password was refused for the name with this short hash, in whole seconds.
    pub fn refused_ago(&self, name: u32, now: ProcessTick) -> Option<Duration> {
        let at = self.refused.iter().find_map(|names| names.get(&name))?;
        Some(Duration::from_secs(now.since(tick(*at)).as_secs())).filter(|ago| *ago < self.window())
    }

    /// Returns the events since the last call, and the number of those that were dropped for lack of room.
    pub fn take_events(&mut self) -> (Vec<SprayEvent>, u64) {
        (mem::take(&mut self.events), mem::take(&mut self.lost_events))
    }

    fn window(&self) -> Duration {
        self.rules.window_seconds.duration()
    }

    /// Records another attempt with a password, if it is sprayed.
    fn note_attempt(&mut self, hash: PasswordHash, bind: &ObservedBind<'_>, now: ProcessTick) -> Option<&mut Spray> {
        let window = self.window();
        let sprayed = self.sprayed.get_mut(&hash).filter(|sprayed| now.since(sprayed.spray.last) < window)?;
        sprayed.add(bind.account_bits());
        (sprayed.spray.source, sprayed.spray.last) = (bind.source, now);
        self.latest = self.latest.max(Some(now));
        Some(&mut sprayed.spray)
    }

    fn push_event(&mut self, events: SprayEvent, most: usize) {
        match self.interval {
            Some(_) if self.events.len() < most => self.events.push(events),
            Some(_) => self.lost_events += 1,
            None => {}
        }
    }
}

/// Returns the position of a password in its set of table slots. If the set is full, the password evicts the oldest of
/// the passwords that failed for the fewest accounts.
fn place_in(
    set: &mut Vec<CountedPassword>,
    hash: PasswordHash,
    window: Duration,
    now: ProcessTick,
) -> (usize, Insertion) {
    if let Some(place) = set.iter().position(|counted| counted.hash == hash) {
        return (place, Insertion::Enough);
    }
    let new = CountedPassword { hash, last: now, accounts: Vec::new() };
    if set.len() < PASSWORDS_PER_SET {
        set.push(new);
        return (set.len() - 1, Insertion::Enough);
    }
    let accounts =
        |counted: &CountedPassword| if now.since(counted.last) < window { counted.accounts.len() } else { 0 };
    let weights = set.iter().enumerate().map(|(place, counted)| (accounts(counted), counted.last, place));
    let (lost, _, place) = weights.min().unwrap_or_default();
    set[place] = new;
    (place, if lost == 0 { Insertion::Enough } else { Insertion::Evicted })
}

/// Removes the oldest entry if there are more than `most`, and returns its time.
fn remove_oldest<K: Copy + Eq + std::hash::Hash, V>(
    table: &mut HashMap<K, V>,
    most: usize,
    last: impl Fn(&V) -> ProcessTick,
) -> Option<ProcessTick> {
    if table.len() <= most {
        return None;
    }
    let (&oldest, _) = table.iter().min_by_key(|(_, value)| last(value))?;
    table.remove(&oldest).map(|value| last(&value))
}

fn second(tick: ProcessTick) -> u32 {
    u32::try_from(tick.0 / 1000).unwrap_or(u32::MAX)
}

fn tick(second: u32) -> ProcessTick {
    ProcessTick(u64::from(second) * 1000)
}

#[cfg(test)]
mod tests;
