//! The reference model for a proxy without peers: a second, much simpler implementation of the negative cache, together
//! with what the directory saw. A change to a rule of the real cache has to be made here too.
//!
//! [`super::model`] has to allow for gossip in transit, so it only checks bounds. Without other members there is no
//! such doubt, and this model predicts each answer and each TTL to the millisecond.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use bindproxy_core::store::{Servers, VerdictClass};
use bindproxy_core::time::Tick;

use super::super::directory::Check;
use super::super::login::{Pair, VERSION_2, password};
use super::super::policy::Ttls;
use super::plan::{Micros, Plan};
use super::process::Moment;

/// One bind that the pod forwarded to the directory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    pair: Pair,
    started: Tick,
    shared: bool,
    /// Whether the name's cached failures were cleared while this attempt was in flight, so that no other bind may wait
    /// for its answer.
    closed: bool,
}

impl Attempt {
    pub(super) fn new(pair: Pair, started: Tick, shared: bool) -> Self {
        Self { pair, started, shared, closed: false }
    }
}

#[derive(Clone, Copy, Debug)]
struct RecordedFailure {
    refuse_until: Tick,
    failures: u32,
    /// When the attempt that failed began.
    started: Tick,
}

#[derive(Clone, Debug, Default)]
struct Name {
    last_good: Option<u32>,
    /// When the last known-good password stopped being valid.
    good_ended: Option<Tick>,
    /// When the name's cached failures were last cleared. Attempts that began at or before this time are outdated.
    purged: Option<Tick>,
    /// When the last known-good password failed, and which password that was. Attempts with any other password that
    /// began up to then are outdated.
    others_purged: Option<(Tick, u32)>,
    /// The last two passwords that succeeded, with their times, most recent first.
    right: Vec<(u32, Tick)>,
    /// When the pod last forwarded a successful password change for this name.
    changed_through: Option<Moment>,
}

impl Name {
    fn is_purged(&self, password: u32, started: Tick) -> bool {
        self.purged.is_some_and(|purged| started <= purged)
            || self.others_purged.is_some_and(|(purged, except)| started <= purged && password != except)
    }
}

/// Whether the directory's rejections can be trusted. The directory is suspected of rejecting correct passwords while
/// it rejects the last known-good passwords of at least three names, and of at least half of the names that it has
/// recently answered.
#[derive(Debug, Default)]
struct Trust {
    /// The latest answer for each name: its time, and whether it rejected the last known-good password.
    heard: BTreeMap<usize, (Tick, bool)>,
    suspect: bool,
    /// When the directory first came under suspicion of rejecting correct passwords, or when a rejected password was
    /// last granted an extra attempt because of that.
    last_try: Option<Tick>,
}

impl Trust {
    fn hear(&mut self, name: usize, refused: bool, now: Tick) -> bool {
        if !self.suspect {
            self.heard.retain(|_, (at, _)| now.since(*at) < Duration::from_secs(60));
        }
        self.heard.insert(name, (now, refused));
        let many = self.heard.values().filter(|(_, refused)| *refused).count();
        let suspect = many >= 3 && many * 2 >= self.heard.len();
        let turned = refused != self.suspect && suspect != self.suspect;
        if turned {
            self.suspect = suspect;
            if !suspect {
                self.heard.clear();
            }
        }
        turned
    }
}

/// The side effects that the negative cache must report when a forwarded bind ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct SideEffects {
    /// The name's other cached failures were cleared, because the last known-good password failed.
    pub(super) others_purged: bool,
    /// The directory has come under suspicion of rejecting correct passwords, or is trusted again.
    pub(super) trust_turned: bool,
}

pub(super) struct ExactModel {
    ttls: Ttls,
    /// How far into the future a clearing of cached failures applies, to allow for clock skew.
    max_clock_skew: Duration,
    /// Whether the directory's rejections are trusted. `None` if each name has its own directory server.
    trust: Option<Trust>,
    records: HashMap<Pair, RecordedFailure>,
    names: Vec<Name>,
    in_flight: BTreeMap<u64, Attempt>,
    /// How often the directory rejected each pair of name and password.
    refused: HashMap<Pair, u64>,
    /// The names (and, in the next field, the name and password pairs) whose binds may have been forwarded for a reason
    /// other than an expired TTL. `totals` skips them.
    disturbed_names: Vec<bool>,
    disturbed: HashMap<Pair, ()>,
}

impl ExactModel {
    pub(super) fn new(plan: &Plan) -> Self {
        let names = plan.names;
        Self {
            ttls: plan.ttls,
            max_clock_skew: plan.max_clock_skew(),
            trust: (!plan.has_server_per_name).then(Trust::default),
            records: HashMap::new(),
            names: vec![Name::default(); names],
            in_flight: BTreeMap::new(),
            refused: HashMap::new(),
            disturbed_names: vec![false; names],
            disturbed: HashMap::new(),
        }
    }

    /// Whether this name and password must be rejected from the cache, without asking the directory.
    fn refuses(&self, pair: Pair, now: Tick) -> bool {
        self.records.get(&pair).is_some_and(|recorded| recorded.refuse_until > now)
    }

    /// Invariant I1: a cached failure gets an extra attempt only if the directory was suspected of rejecting correct
    /// passwords, and after a pause since the last extra attempt. Only the password that succeeded last gets one, after
    /// its second attempt, and only if it has not been retried early yet.
    pub(super) fn extra_try(&mut self, pair: Pair, now: Tick) -> Result<(), String> {
        let last_try = self.trust.as_mut().and_then(|trust| trust.last_try.replace(now));
        let is_due = last_try.is_some_and(|last| now.since(last) >= self.ttls.first_ttl);
        let was_right = self.names[pair.0].right.first().is_some_and(|&(right, _)| right == password(pair));
        let (ttls, good_ended) = (self.ttls, self.names[pair.0].good_ended);
        let is_on_schedule = |recorded: &RecordedFailure| {
            let waits = ttls.first_ttl + (1..recorded.failures).map(|failures| ttls.of(failures)).sum::<Duration>();
            recorded.failures > 0 && good_ended.is_some_and(|ended| recorded.started.since(ended) >= waits)
        };
        match self.records.get_mut(&pair) {
            Some(recorded) if is_due && was_right && is_on_schedule(recorded) => recorded.refuse_until = now,
            recorded => return Err(format!("I1: {pair:?} gets an extra try after {recorded:?} and {last_try:?}")),
        }
        self.disturbed.insert(pair, ());
        Ok(())
    }

    /// Invariant I1: a bind may be forwarded only if no failure is cached and no identical bind is in flight.
    pub(super) fn begins(&mut self, id: u64, attempt: Attempt) -> Result<(), String> {
        let Attempt { pair, started, shared, closed: _ } = attempt;
        if shared {
            if self.refuses(pair, started) {
                return Err(format!("I1: {pair:?} goes upstream although it is known to be wrong"));
            }
            if let Some(other) = self.joinable(pair) {
                return Err(format!("I1: {pair:?} goes upstream beside {other:?}"));
            }
        }
        self.in_flight.insert(id, attempt);
        Ok(())
    }

    /// Invariant I1: a bind may wait only if no failure is cached and an identical attempt is in flight.
    pub(super) fn waits(&self, pair: Pair, now: Tick) -> Result<(), String> {
        if self.refuses(pair, now) {
            return Err(format!("I1: {pair:?} is not answered from the store though it is known to be wrong"));
        }
        self.joinable(pair).map(drop).ok_or_else(|| format!("{pair:?} waits for nothing"))
    }

    /// Returns the in-flight attempt whose result an identical bind may wait for.
    fn joinable(&self, pair: Pair) -> Option<Attempt> {
        self.in_flight.values().find(|attempt| attempt.shared && attempt.pair == pair && !attempt.closed).copied()
    }

    /// Stops new binds from waiting for attempts that were already in flight when the name's cached failures were
    /// cleared. At a cluster member, a flush applies a little into the future to allow for clock skew, so the failure
    /// of an attempt that begins 5 ms later is not cached either. But that attempt is checked against the present
    /// password, so identical binds must still wait for it.
    fn close_outdated(&mut self, name: usize) {
        for attempt in self.in_flight.values_mut().filter(|attempt| attempt.pair.0 == name) {
            attempt.closed |= self.names[name].is_purged(password(attempt.pair), attempt.started);
        }
    }

    pub(super) fn reached(&mut self, pair: Pair, check: Check) {
        if matches!(check, Check::Wrong | Check::Locked) {
            *self.refused.entry(pair).or_default() += 1;
        }
    }

    /// Invariant I3: a client gets result code 49 only for a password that the directory rejected.
    pub(super) fn told_wrong(&self, pair: Pair) -> Result<(), String> {
        if self.refused.contains_key(&pair) {
            return Ok(());
        }
        Err(format!("I3: {pair:?} is told 49 though the directory never refused it"))
    }

    /// Invariant I2: a rejection from the cache must come from an attempt that began after the last password change
    /// through the proxy, and must end with the TTL of that failure.
    pub(super) fn told_from_store(&self, pair: Pair, now: Tick) -> Result<(), String> {
        let Some(recorded) = self.records.get(&pair).filter(|recorded| recorded.refuse_until > now) else {
            return Err(format!("I2: {pair:?} is refused beyond the life of its failure"));
        };
        match self.names[pair.0].changed_through {
            Some(changed) if recorded.started <= changed.tick => {
                Err(format!("I2: {pair:?} is refused after a change that passed through"))
            }
            _ => self.told_wrong(pair),
        }
    }

    /// Invariant I2, for a bind that waited for an identical one: if it arrived after a password change, it must not
    /// get the answer to an attempt from before that change. This compares microseconds, because a bind may arrive just
    /// before a change in the same millisecond.
    pub(super) fn told_as_waiter(&self, pair: Pair, parked: Micros, sent: Micros) -> Result<(), String> {
        match self.names[pair.0].changed_through {
            Some(changed) if sent < changed.at && changed.at < parked => {
                Err(format!("I2: {pair:?} waited after a change for a verdict from before it"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn faulted(&mut self, id: u64) {
        if let Some(attempt) = self.in_flight.remove(&id) {
            self.disturbed.insert(attempt.pair, ());
        }
    }

    /// Records the end of an attempt, with the kind of answer that the directory gave (if any) and the side effects
    /// that the negative cache reported.
    pub(super) fn ended(
        &mut self,
        id: u64,
        class: Option<VerdictClass>,
        reported: SideEffects,
        now: Tick,
    ) -> Result<(), String> {
        let expected = if let Some(class) = class {
            self.settled(id, class, now)
        } else {
            self.faulted(id);
            SideEffects::default()
        };
        if reported == expected { Ok(()) } else { Err(format!("attempt {id}: {reported:?} instead of {expected:?}")) }
    }

    /// Of two passwords that have succeeded in the same millisecond, either may count as the last known-good one.
    /// Members must agree on that without knowing which came first, so the negative cache decides by the passwords'
    /// hashes, which this model does not have.
    pub(super) fn break_tie(&mut self, pair: Pair, is_last_good_in_store: impl FnOnce() -> bool) {
        let name = &mut self.names[pair.0];
        let [(latest, at), (other, other_at)] = name.right[..] else { return };
        if at == other_at && latest == password(pair) && name.last_good == Some(latest) && !is_last_good_in_store() {
            name.right.swap(0, 1);
            name.last_good = Some(other);
        }
    }

    fn settled(&mut self, id: u64, class: VerdictClass, now: Tick) -> SideEffects {
        let Some(Attempt { pair, started, .. }) = self.in_flight.remove(&id) else { return SideEffects::default() };
        let purged = self.names[pair.0].is_purged(password(pair), started);
        match class {
            VerdictClass::NotAboutPassword => {
                self.disturbed.insert(pair, ());
                SideEffects::default()
            }
            VerdictClass::PasswordWasRight => {
                self.records.remove(&pair);
                SideEffects::default()
            }
            VerdictClass::Success => {
                let versions = [pair, (pair.0, pair.1 ^ VERSION_2)];
                let forgives = versions.iter().any(|&pair| self.remembered(pair, now).is_some());
                self.disturbed.extend(versions.map(|pair| (pair, ())));
                if !purged {
                    self.records.retain(|other, _| !versions.contains(other));
                    self.was_right(pair, forgives, now);
                }
                let trust_turned = self.trust.as_mut().is_some_and(|trust| trust.hear(pair.0, false, now));
                SideEffects { trust_turned, others_purged: false }
            }
            VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort => {
                let right = &self.names[pair.0].right;
                let since_right = right.iter().any(|&(right, at)| right == password(pair) && started <= at);
                let overtaken = self.remembered(pair, now).is_some_and(|recorded| started <= recorded.started);
                if purged || since_right || overtaken || self.refuses(pair, now) {
                    return SideEffects::default();
                }
                self.failed(pair, started, class == VerdictClass::WrongPasswordShort, now)
            }
        }
    }

    fn failed(&mut self, pair: Pair, started: Tick, short: bool, now: Tick) -> SideEffects {
        let Ttls { ttl, max_ttl: _, first_ttl, servers } = self.ttls;
        let remembered = self.remembered(pair, now);
        let name = &self.names[pair.0];
        let was_good = name.last_good == Some(password(pair));
        let had_a_good_one = name.last_good.is_some() || name.good_ended.is_some_and(|at| now < at.after(ttl));
        let suspect = self.trust.as_ref().is_some_and(|trust| trust.suspect);
        let gets_second_try = (suspect || servers == Servers::Several && had_a_good_one) && remembered.is_none();
        let failures = match remembered {
            _ if was_good || gets_second_try => 0,
            Some(recorded) => recorded.failures + u32::from(!short),
            None => u32::from(!short),
        };
        let life = if short || failures == 0 { first_ttl } else { self.ttls.of(failures) };
        self.records.insert(pair, RecordedFailure { refuse_until: now.after(life), failures, started });
        if suspect {
            self.disturbed.insert(pair, ());
        }
        let others_purged = was_good && self.last_good_failed(pair, started, now);
        let trust_turned = was_good && self.trust.as_mut().is_some_and(|trust| trust.hear(pair.0, true, now));
        if trust_turned && let Some(trust) = &mut self.trust {
            trust.last_try.get_or_insert(now);
        }
        SideEffects { others_purged, trust_turned }
    }

    /// Handles the failure of the last known-good password. Returns whether that cleared the name's other cached
    /// failures.
    fn last_good_failed(&mut self, pair: Pair, started: Tick, now: Tick) -> bool {
        let name = &mut self.names[pair.0];
        name.last_good = None;
        // The password counts as known-good until just before this attempt began.
        name.good_ended = name.good_ended.max(Some(Tick(started.0 - 1)));
        if name.others_purged.is_some_and(|(at, _)| now < at.after(self.ttls.ttl)) {
            return false;
        }
        let earlier = name.others_purged.replace((started, password(pair)));
        if let Some((at, _)) = earlier.filter(|&(_, except)| except != password(pair)) {
            // The negative cache can exempt only one password when it clears a name's failures, so the earlier clearing
            // now covers all passwords.
            self.purge_until(pair.0, at);
        }
        self.disturbed_names[pair.0] = true;
        self.close_outdated(pair.0);
        let others = |other: Pair| other.0 == pair.0 && password(other) != password(pair);
        for (_, recorded) in self.records.iter_mut().filter(|(other, _)| others(**other)) {
            // An attempt that began after this one was already checked against the new password, so its failure stays.
            if recorded.started <= started {
                recorded.refuse_until = recorded.refuse_until.min(started);
            }
        }
        true
    }

    fn remembered(&self, pair: Pair, now: Tick) -> Option<&RecordedFailure> {
        self.records.get(&pair).filter(|recorded| now < recorded.refuse_until.after(self.ttls.max_ttl))
    }

    fn was_right(&mut self, pair: Pair, forgives: bool, now: Tick) {
        let name = &mut self.names[pair.0];
        let is_third = name.right.len() == 2 && name.right.iter().all(|&(right, _)| right != password(pair));
        if let (true, Some(&(_, earlier))) = (is_third, name.right.last()) {
            let purged = name.purged.is_some_and(|purged| earlier <= purged);
            if !forgives && now < earlier.after(self.ttls.ttl) && !purged {
                // More than two correct passwords are in use at once. The negative cache does not record the third.
                return;
            }
            self.purge_until(pair.0, earlier);
        }
        let name = &mut self.names[pair.0];
        name.right.retain(|&(right, _)| right != password(pair));
        name.right.insert(0, (password(pair), now));
        name.right.truncate(2);
        name.last_good = Some(password(pair));
    }

    fn purge_until(&mut self, name: usize, until: Tick) {
        self.records.retain(|pair, recorded| pair.0 != name || recorded.started > until);
        let purged = &mut self.names[name].purged;
        *purged = Some(purged.map_or(until, |purged| purged.max(until)));
        self.disturbed_names[name] = true;
    }

    pub(super) fn changed_through(&mut self, name: usize, now: Moment) {
        self.flushed(name, now.tick);
        let known = &mut self.names[name];
        known.changed_through = Some(now);
        known.last_good = None;
        known.good_ended = known.purged;
    }

    /// Records a flush, which clears the failures but keeps the last known-good password.
    pub(super) fn flushed(&mut self, name: usize, now: Tick) {
        self.purge_until(name, now.after(self.max_clock_skew));
        self.close_outdated(name);
    }

    /// Checks the directory's own failure counts for the whole run (invariant I1). If a wrong password is forwarded
    /// only when its TTL expires, it cannot have reached the directory more often than its growing TTLs fit into the
    /// run.
    pub(super) fn totals(&self, duration: Duration) -> Result<(), String> {
        for (pair, &count) in &self.refused {
            if self.disturbed_names[pair.0] || self.disturbed.contains_key(pair) {
                continue;
            }
            let mut room = 0_u64;
            let mut spent = Duration::ZERO;
            while spent <= duration {
                room += 1;
                spent += self.ttls.of(u32::try_from(room).unwrap_or(u32::MAX));
            }
            // With several servers, the first failure gets a short TTL, because a replica may lack a new password.
            room += u64::from(self.ttls.servers == Servers::Several);
            // The failure of a device that stays away for long expires, and its TTL starts again from the initial
            // value.
            let forgotten = duration.as_millis() / (self.ttls.ttl + self.ttls.max_ttl).as_millis().max(1);
            if u128::from(count) > u128::from(room) * (1 + forgotten) {
                return Err(format!("I1: {pair:?} reached the directory {count} times, there is room for {room}"));
            }
        }
        if self.in_flight.is_empty() { Ok(()) } else { Err("attempts were never settled".into()) }
    }
}
