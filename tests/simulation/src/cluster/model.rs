//! The reference model of the cluster: a second, much simpler implementation of which node must know which failure,
//! what invalidates a failure, and what the directory was asked and answered. It sees binds, their results, and cache
//! clearings as sessions and administrators do. It never sees a message between nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_core::store::VerdictClass;
use bindproxy_core::time::Tick;

use super::super::directory::Check;
use super::super::login::{Pair, VERSION_2, password};
use super::super::policy::Ttls;
use super::plan::{MILLISECOND, Micros, SECOND};

/// For this long after a success, the same password is forwarded without asking the coordinating member for permission.
const A_MOMENT: Micros = SECOND;

/// Identifies one proxy process from its start to its end. The numbers are unique across all members and restarts.
pub(super) type Run = u32;

/// One bind that was forwarded to the directory.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) pair: Pair,
    pub(super) run: Run,
    /// When the coordinating member was asked for permission to forward this bind, or would have been.
    pub(super) asked: Micros,
    /// When the attempt began, in virtual time and by the clock of its node's cache.
    pub(super) began: Micros,
    pub(super) tick: Tick,
    /// Whether identical binds must wait for this attempt.
    pub(super) shared: bool,
    /// Whether another member granted the permission to forward this bind.
    pub(super) granted: bool,
    /// When the forwarding node got the outcome.
    pub(super) ended: Option<Micros>,
    /// The result of the directory's password check, and its result code.
    pub(super) check: Option<Check>,
    pub(super) code: u32,
    /// The failure that the forwarding node cached, if any.
    pub(super) recorded: Option<RecordedFailure>,
    /// Whether a node must keep the failure for its whole TTL. False if a jump of the clocks may have dropped it.
    pub(super) certain: bool,
}

/// A failed bind that a node recorded in its negative cache.
#[derive(Clone, Debug)]
pub(super) struct RecordedFailure {
    pub(super) life: Duration,
    /// How long the failure may outlast its TTL, because the cluster's clock has fallen behind.
    overrun: Micros,
    /// The processes that must know of this invalidation, and since when.
    pub(super) known: BTreeMap<Run, Micros>,
}

/// What a node recorded in its cache when a forwarded bind ended.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Noticed {
    /// The node cached a failure, with this TTL and backoff level.
    pub(super) learned: Option<(Duration, u8)>,
    /// The node recorded no failure, because the answer was outdated when it arrived.
    pub(super) late: bool,
    /// The node recorded a success that has to be gossiped.
    pub(super) told: bool,
}

/// A purge (a clearing of cached failures) or a successful bind. It invalidates the failures of attempts that began no
/// later than it.
#[derive(Clone, Debug)]
pub(super) struct Invalidation {
    /// The name whose cached failures are invalidated. `None`: all names.
    pub(super) name: Option<usize>,
    /// Invalidates only the failures of this password, which has succeeded.
    pub(super) only: Option<u32>,
    /// The password whose failures stay cached. It was the last known-good one, and its failure caused the others to be
    /// cleared.
    pub(super) except: Option<u32>,
    pub(super) at: Micros,
    pub(super) tick: Tick,
    /// The processes that must know of this invalidation, and since when.
    pub(super) known: BTreeMap<Run, Micros>,
    pub(super) what: &'static str,
}

impl Invalidation {
    fn concerns(&self, pair: Pair) -> bool {
        self.name.is_none_or(|name| name == pair.0)
            && self.only.is_none_or(|only| only == password(pair))
            && self.except != Some(password(pair))
    }

    /// Whether this invalidation is certain to clear the cached failure of `attempt`.
    fn forgives(&self, attempt: &Attempt, Tolerance { max_clock_skew, unordered, .. }: Tolerance) -> bool {
        // An attempt that waited for its coordinating member has the timestamp at which it began to wait.
        let purges = self.only.is_none() && self.except.is_none();
        let until = if purges { self.tick.0 + max_clock_skew / MILLISECOND } else { self.tick.0 };
        // A timestamp from a state file may come from another clock, and be in the future by this node's clock.
        let is_clearly_later = purges && unordered.is_some_and(|unordered| attempt.began + unordered < self.at);
        // Within the same microsecond, either the attempt or the invalidation may have been first.
        self.concerns(attempt.pair) && (attempt.tick.0 <= until || is_clearly_later) && attempt.began < self.at
    }
}

/// Identifies a cache update that processes gossip: a failure or an invalidation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FactId {
    RecordedFailure(u64),
    Invalidation(u64),
}

/// Which cache updates one process must have received from another after a network fault.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shared {
    /// The two processes have compared their caches (anti-entropy), so each has all that the other knew.
    AllThatItKnew,
    /// There was only gossip, and a member gossips only what it has learned first-hand.
    WhatItLearnedFirst,
}

/// The timing differences between nodes that the simulation's checks tolerate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tolerance {
    /// How far the clocks of connected nodes may be apart, which is also the longest time that a message takes.
    pub(super) apart: Micros,
    /// How far into the future a clearing of cached failures applies, to allow for clock skew.
    pub(super) max_clock_skew: Micros,
    /// Whether no send queue ever overflows, so that a coordinating member learns the failure of every bind that it
    /// permitted.
    pub(super) nothing_is_dropped: bool,
    /// Set in runs with state files. If cached failures are cleared at least this long after an attempt, its failure is
    /// cleared too, whatever the timestamps say.
    pub(super) unordered: Option<Micros>,
}

#[derive(Debug)]
pub(super) struct Model {
    ttls: Ttls,
    tolerance: Tolerance,
    attempts: BTreeMap<u64, Attempt>,
    /// The forwarded binds of each name and password, in order.
    of_pair: BTreeMap<Pair, Vec<u64>>,
    invalidations: BTreeMap<u64, Invalidation>,
    next_invalidation: u64,
    /// When a clock last jumped, because nodes with unsynchronised clocks met.
    jumped: Micros,
    /// The passwords that succeeded for each name, oldest first.
    successes: BTreeMap<usize, Vec<u32>>,
    /// The times at which a process died and all the others noticed at once.
    losses: Vec<Micros>,
    /// How far restarts from state files may have moved the expiry of a cached failure, in either direction.
    moved: Micros,
    /// The time that no clock has counted, because a clock was set back while its process was down.
    uncounted: Micros,
}

impl Model {
    pub(super) fn new(ttls: Ttls, tolerance: Tolerance) -> Self {
        Self {
            ttls,
            tolerance,
            attempts: BTreeMap::new(),
            of_pair: BTreeMap::new(),
            invalidations: BTreeMap::new(),
            next_invalidation: 0,
            jumped: 0,
            successes: BTreeMap::new(),
            losses: Vec::new(),
            moved: 0,
            uncounted: 0,
        }
    }

    fn of(&self, pair: Pair) -> impl DoubleEndedIterator<Item = &Attempt> {
        self.of_pair.get(&pair).into_iter().flatten().filter_map(|id| self.attempts.get(id))
    }

    /// How long beyond its TTL a cache entry may still be used, because of message delays and clock drift.
    fn grace(&self, life: Micros) -> Micros {
        2 * self.tolerance.apart + life / 4000 + 2 * MILLISECOND + self.moved
    }

    /// Checks that a bind may be forwarded (invariant I1). For another process, `together` returns since when both have
    /// been among members that all see each other, so that they ask the same coordinating member for permission.
    pub(super) fn begins(
        &mut self,
        id: u64,
        mut attempt: Attempt,
        together: impl Fn(Run) -> Option<Micros>,
    ) -> Result<(), String> {
        let (pair, now) = (attempt.pair, attempt.began);
        // If the session began before a jump of the clocks, later binds do not wait for its attempt.
        attempt.certain &= attempt.asked >= self.jumped;
        // While an attempt waits for permission to be forwarded, a cache clearing or a success can outdate it. No bind
        // waits for an outdated attempt, so an identical attempt may be in flight.
        let must_be_alone = attempt.shared && !self.may_be_forgiven(&attempt);
        let stands_in_the_way = |other: &&Attempt| {
            let is_alive = |ended| other.recorded.as_ref().is_some_and(|recorded| now < ended + micros(recorded.life));
            other.shared && other.certain && other.ended.is_none_or(is_alive)
        };
        for other in self.of(pair).take_while(|_| must_be_alone).filter(stands_in_the_way) {
            let since = if other.run == attempt.run { Some(0) } else { together(other.run) };
            let one_coordinator = since.is_some_and(|since| other.asked.min(attempt.asked) > since);
            if self.may_be_forgiven(other) || self.is_orphaned(other, &attempt) {
                continue;
            }
            let unleased = || self.needs_no_lease(&attempt) || self.needs_no_lease(other);
            match (other.ended, &other.recorded) {
                (None, _) if one_coordinator && !unleased() => {
                    return Err(format!("I1: {pair:?} goes to the directory beside {other:?}"));
                }
                (Some(ended), Some(recorded)) => {
                    let life = micros(recorded.life);
                    let is_live = now + self.grace(life) < ended + life && !self.is_superseded(other, now);
                    let knows = || {
                        recorded.known.contains_key(&attempt.run)
                            || (one_coordinator && self.tolerance.nothing_is_dropped && !unleased())
                    };
                    if is_live && knows() {
                        return Err(format!(
                            "I1: {pair:?} goes to the directory from run {} though it is known to be wrong by {other:?}",
                            attempt.run
                        ));
                    }
                }
                _ => {}
            }
        }
        self.of_pair.entry(pair).or_default().push(id);
        self.attempts.insert(id, attempt);
        Ok(())
    }

    /// Notes that a process has died, and that all the others notice at once.
    pub(super) fn lost(&mut self, now: Micros) {
        self.losses.push(now);
    }

    /// Whether the coordinating member that permitted one of two identical binds may have died between them. Its
    /// successor then permits the other bind, because it knows nothing of the first until its outcome is gossiped.
    fn is_orphaned(&self, first: &Attempt, second: &Attempt) -> bool {
        let apart = self.tolerance.apart;
        let is_unheard = first.ended.is_none_or(|ended| ended + 2 * apart >= second.began);
        // The dead coordinating member's last permission may still have been in transit, so the permitted bind can
        // begin a little after the death.
        let before = |attempt: &Attempt, lost| attempt.began <= if attempt.granted { lost + apart } else { lost };
        let mut losses = self.losses.iter().filter(|&&lost| lost <= second.began);
        is_unheard && losses.any(|&lost| before(first, lost) || before(second, lost))
    }

    /// Whether a later failure has replaced this one and has already expired. That can happen because the failure of
    /// the last known-good password gets a short TTL.
    fn is_superseded(&self, attempt: &Attempt, now: Micros) -> bool {
        // The timestamp of a failure that was restored from a state file may come from another clock.
        let has_state_files = self.tolerance.unordered.is_some();
        // Restoring a state file can move a timestamp back by a network delay. If two members make attempts within that
        // time, either attempt may count as the later one.
        let may_be_later =
            |other: &Attempt| other.began + if other.run == attempt.run { 0 } else { self.moved } > attempt.began;
        let is_later = |other: &&Attempt| other.tick >= attempt.tick || (has_state_files && may_be_later(other));
        self.of(attempt.pair).filter(is_later).any(|other| match (&other.recorded, other.ended) {
            (Some(recorded), Some(ended)) => ended + micros(recorded.life) < now + self.grace(micros(recorded.life)),
            _ => false,
        })
    }

    /// Whether the password succeeded so recently that it may be forwarded without permission from the coordinating
    /// member.
    fn needs_no_lease(&self, attempt: &Attempt) -> bool {
        let moment = A_MOMENT + self.grace(A_MOMENT);
        let other_version = (attempt.pair.0, attempt.pair.1 ^ VERSION_2);
        let all = self.of(attempt.pair).chain(self.of(other_version));
        let mut right = all.filter(|other| other.check == Some(Check::Right));
        right.any(|other| other.ended.is_none_or(|ended| ended + moment > attempt.asked))
    }

    /// Whether any cache clearing or successful bind may have invalidated the attempt's failure, allowing for clock
    /// skew and delays.
    fn may_be_forgiven(&self, attempt: &Attempt) -> bool {
        let reach = self.tolerance.max_clock_skew + self.tolerance.apart;
        self.invalidations.values().rev().filter(|invalidation| invalidation.concerns(attempt.pair)).any(
            |invalidation| {
                attempt.tick <= Tick(invalidation.tick.0 + reach / MILLISECOND + 1)
                    || attempt.began <= invalidation.at + reach
            },
        )
    }

    pub(super) fn reached(&mut self, id: u64, check: Check, code: u32) {
        if let Some(attempt) = self.attempts.get_mut(&id) {
            attempt.check = Some(check);
            attempt.code = code;
        }
    }

    pub(super) fn attempt(&self, id: u64) -> Option<&Attempt> {
        self.attempts.get(&id)
    }

    /// Records the outcome of an attempt, as its node sees it. Returns the cache update that the node must now gossip.
    pub(super) fn ended(
        &mut self,
        id: u64,
        class: Option<VerdictClass>,
        noticed: Noticed,
        now: Micros,
        tick: Tick,
    ) -> Result<Option<FactId>, String> {
        let Noticed { learned, late, told } = noticed;
        let Some(attempt) = self.attempts.get_mut(&id) else { return Err("an attempt that never began ended".into()) };
        attempt.ended = Some(now);
        let attempt = attempt.clone();
        let Attempt { pair, run, .. } = attempt;
        match class {
            None | Some(VerdictClass::NotAboutPassword | VerdictClass::PasswordWasRight) => Ok(None),
            Some(VerdictClass::Success) if !told => {
                // The success is not gossiped: the password was already the last known-good one, or a password change
                // overtook it. So no node has to know of it, but its own node may have dropped a failure because of it.
                let (name, only) = (Some(pair.0), Some(password(pair)));
                let known = BTreeMap::new();
                self.invalidate(Invalidation { name, only, except: None, at: now, tick, known, what: "a success" });
                Ok(None)
            }
            Some(VerdictClass::Success) => {
                let successes = self.successes.entry(pair.0).or_default();
                successes.retain(|&right| right != password(pair));
                successes.push(password(pair));
                // A node remembers only two successes for each name, so it need not know of an older one any more.
                let forgotten = successes.len().checked_sub(3).map(|at| successes[at]);
                if let Some(forgotten) = forgotten {
                    let is_of_it = |invalidation: &Invalidation| {
                        invalidation.name == Some(pair.0) && invalidation.only == Some(forgotten)
                    };
                    let last = self
                        .invalidations
                        .values()
                        .filter(|invalidation| is_of_it(invalidation))
                        .max_by_key(|invalidation| invalidation.tick);
                    // The node replaces the older success with a clearing of cached failures that has the same
                    // timestamp. That may invalidate all earlier failures of the name.
                    let purge = last.map(|last| Invalidation { only: None, known: BTreeMap::new(), ..last.clone() });
                    self.invalidations.retain(|_, invalidation| !is_of_it(invalidation));
                    purge.map(|purge| self.invalidate(purge));
                }
                Ok(Some(self.invalidate(Invalidation {
                    name: Some(pair.0),
                    only: Some(password(pair)),
                    except: None,
                    at: now,
                    tick,
                    known: BTreeMap::from([(run, now)]),
                    what: "a success",
                })))
            }
            Some(VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort) => {
                let Some((life, level)) = learned else {
                    return self.must_not_be_recorded(&attempt, late).map(|()| None);
                };
                let failures = self.of(pair).filter(|other| other.check.is_some_and(|check| check != Check::Right));
                let failures = u32::try_from(failures.count()).unwrap_or(u32::MAX);
                if u32::from(level) > failures || life > self.ttls.of(failures) {
                    return Err(format!("{pair:?} is believed {life:?} at level {level} after {failures} failures"));
                }
                if let Some(attempt) = self.attempts.get_mut(&id) {
                    attempt.recorded = Some(RecordedFailure { life, overrun: 0, known: BTreeMap::from([(run, now)]) });
                }
                Ok(Some(FactId::RecordedFailure(id)))
            }
        }
    }

    /// Checks that a node had a reason not to cache a failure: the failure had been invalidated, or was already known.
    fn must_not_be_recorded(&self, attempt: &Attempt, late: bool) -> Result<(), String> {
        // If the failure of a later attempt has already arrived, that one counts instead.
        let mut others = self.of(attempt.pair).filter(|other| other.recorded.is_some());
        let may_be_late = !attempt.certain || self.may_be_forgiven(attempt);
        if late && !may_be_late && !others.any(|other| other.tick >= attempt.tick) {
            return Err(format!("nothing makes the verdict of {attempt:?} worthless, but it was not recorded"));
        }
        if !late && !self.of(attempt.pair).any(|other| other.recorded.is_some()) {
            return Err(format!("the failure of {attempt:?} is recorded nowhere"));
        }
        Ok(())
    }

    pub(super) fn invalidate(&mut self, invalidation: Invalidation) -> FactId {
        self.next_invalidation += 1;
        self.invalidations.insert(self.next_invalidation, invalidation);
        FactId::Invalidation(self.next_invalidation)
    }

    /// Checks that a node may give this answer from its cache (invariants I2 and I3).
    pub(super) fn told_from_store(&self, run: Run, pair: Pair, code: u32, now: Micros) -> Result<(), String> {
        let mut reasons = Vec::new();
        for attempt in self.of(pair).rev() {
            let Some(recorded) = &attempt.recorded else { continue };
            match self.supports(run, attempt, recorded, code, now, now) {
                Ok(()) => return Ok(()),
                Err(reason) => reasons.push(format!("{attempt:?}: {reason}")),
            }
        }
        reasons.truncate(5);
        let last = self.of(pair).next_back();
        Err(format!("I2/I3: run {run} refuses {pair:?} from its store without a reason: {reasons:#?}, last {last:?}"))
    }

    fn supports(
        &self,
        run: Run,
        attempt: &Attempt,
        recorded: &RecordedFailure,
        code: u32,
        now: Micros,
        known_before: Micros,
    ) -> Result<(), &'static str> {
        let Some(ended) = attempt.ended else { return Err("its attempt is not over") };
        let life = micros(recorded.life);
        if attempt.check.is_none_or(|check| check == Check::Right) || attempt.code != code {
            return Err("the directory did not say that");
        }
        if now > ended + life + self.grace(life) + self.uncounted + recorded.overrun {
            return Err("the life of its failure is over");
        }
        match self.forgiven_at(run, attempt, known_before) {
            Some(invalidation) => Err(invalidation.what),
            None => Ok(()),
        }
    }

    /// Returns a cache clearing or success that invalidates the attempt's failure, and that the process `run` had to
    /// know by the time `before`.
    fn forgiven_at(&self, run: Run, attempt: &Attempt, before: Micros) -> Option<&Invalidation> {
        let knows = |invalidation: &&Invalidation| invalidation.known.get(&run).is_some_and(|&since| since <= before);
        self.invalidations.values().filter(|invalidation| invalidation.forgives(attempt, self.tolerance)).find(knows)
    }

    /// Checks the answer to a bind that has waited for an identical one since `parked` (invariants I2 and I3). The
    /// coordinating member may have received the outcome up to `held` late, if a connection stalled or a process hung.
    pub(super) fn told_as_waiter(
        &self,
        run: Run,
        pair: Pair,
        code: u32,
        parked: Micros,
        held: Micros,
        now: Micros,
    ) -> Result<(), String> {
        if !matches!(code, 19 | 49) {
            return Err(format!("{pair:?} is told {code}, which another attempt was told"));
        }
        let supported = self.of(pair).rev().any(|attempt| {
            let in_time = attempt.ended.is_some_and(|ended| ended + held + 2 * self.tolerance.apart >= parked);
            let said = attempt.check.is_some_and(|check| check != Check::Right) && attempt.code == code;
            // An earlier success of the same password does not make this rejection a violation. The waiting bind may
            // have come after that success and before the rejection arrived, and the later answer counts.
            let before = parked.saturating_sub(1);
            in_time
                && said
                && self.forgiven_at(run, attempt, before).is_none_or(|invalidation| invalidation.only.is_some())
        });
        if supported { Ok(()) } else { self.told_from_store(run, pair, code, now) }
    }

    /// Returns true if the directory has rejected a bind of this name with `code`, because its account was locked.
    pub(super) fn was_told_locked(&self, name: usize, code: u32) -> bool {
        self.attempts.values().any(|it| it.pair.0 == name && it.check == Some(Check::Locked) && it.code == code)
    }

    /// Notes that the process `run` must know a gossiped cache update from now on.
    pub(super) fn knows(&mut self, fact: FactId, run: Run, now: Micros) {
        match fact {
            FactId::RecordedFailure(id) => {
                if let Some(recorded) = self.attempts.get_mut(&id).and_then(|attempt| attempt.recorded.as_mut()) {
                    recorded.known.entry(run).or_insert(now);
                }
            }
            FactId::Invalidation(id) => {
                if let Some(invalidation) = self.invalidations.get_mut(&id) {
                    invalidation.known.entry(run).or_insert(now);
                }
            }
        }
    }

    /// Notes that the process `run` has had time to receive the cache updates that `other` knew at `since`.
    pub(super) fn knows_of(&mut self, run: Run, other: Run, shared: Shared, since: Micros, now: Micros) {
        let knew = |known: &BTreeMap<Run, Micros>| {
            let Some(&at) = known.get(&other).filter(|&&at| at <= since) else { return false };
            match shared {
                Shared::AllThatItKnew => true,
                Shared::WhatItLearnedFirst => known.values().all(|&others| at <= others),
            }
        };
        for invalidation in self.invalidations.values_mut().filter(|invalidation| knew(&invalidation.known)) {
            invalidation.known.entry(run).or_insert(now);
        }
        // When nodes compare their caches (anti-entropy), they skip failures that are about to expire.
        let long = |attempt: &&mut Attempt| match (attempt.ended, &attempt.recorded) {
            (Some(ended), Some(recorded)) => ended + micros(recorded.life) > now + ENDS_SOON,
            _ => false,
        };
        let records = self.attempts.values_mut().filter(long).filter_map(|attempt| attempt.recorded.as_mut());
        for recorded in records.filter(|recorded| knew(&recorded.known)) {
            recorded.known.entry(run).or_insert(now);
        }
    }

    /// Notes that the process `run` has joined the cluster, and so must know everything that all of `others` knew at
    /// the time `before`.
    pub(super) fn knows_what_all_know(&mut self, run: Run, others: &[Run], before: Micros, now: Micros) {
        let all_know = |known: &BTreeMap<Run, Micros>| {
            others.iter().all(|other| known.get(other).is_some_and(|&since| since <= before))
        };
        for invalidation in self.invalidations.values_mut().filter(|invalidation| all_know(&invalidation.known)) {
            invalidation.known.entry(run).or_insert(now);
        }
        let records = self.attempts.values_mut().filter_map(|attempt| attempt.recorded.as_mut());
        for recorded in records.filter(|recorded| all_know(&recorded.known)) {
            recorded.known.entry(run).or_insert(now);
        }
    }

    /// Notes that the process `run` has restored the state file that an `earlier` process has `written`. It must know
    /// the cache clearings in the file. If the clocks allow an exact restore, it must know the failures and successes
    /// too, with times that are wrong by at most `off`.
    pub(super) fn restores(
        &mut self,
        run: Run,
        earlier: Run,
        written: Micros,
        is_exact: bool,
        off: Micros,
        now: Micros,
    ) {
        self.moved += off;
        let purges = self.invalidations.values_mut().filter(|invalidation| is_exact || invalidation.only.is_none());
        let failures = self.attempts.values_mut().filter(|_| is_exact).filter_map(|attempt| attempt.recorded.as_mut());
        for known in purges.map(|purge| &mut purge.known).chain(failures.map(|failure| &mut failure.known)) {
            if known.get(&earlier).is_some_and(|&since| since < written) {
                known.entry(run).or_insert(now);
            }
        }
    }

    /// Notes that any failure cached so far may have been invalidated, although no process is required to know of that.
    pub(super) fn may_have_purged_all(&mut self, at: Micros, tick: Tick) {
        let (known, what) = (BTreeMap::new(), "a restored purge");
        self.invalidate(Invalidation { name: None, only: None, except: None, at, tick, known, what });
    }

    /// Notes that a process underestimates its downtime, so that the failures in its state file seem younger.
    pub(super) fn clock_was_set_back(&mut self, by: Micros) {
        self.uncounted += by;
        self.tolerance.unordered = self.tolerance.unordered.map(|unordered| unordered + by);
    }

    /// Notes that the only running member sets its cluster clock from a message that was delayed by up to `late`.
    /// Cached failures may then outlast their TTL by that much.
    pub(super) fn clock_was_adopted_late(&mut self, late: Micros) {
        for recorded in self.attempts.values_mut().filter_map(|attempt| attempt.recorded.as_mut()) {
            recorded.overrun += late;
        }
    }

    /// The process that made an attempt is gone, so the directory's answer is lost.
    pub(super) fn abandoned(&mut self, id: u64, now: Micros) {
        if let Some(attempt) = self.attempts.get_mut(&id) {
            attempt.ended = Some(now);
        }
    }

    /// Whether the last cached failure of this name and password was recorded by a process other than `run`.
    pub(super) fn was_learned_elsewhere(&self, run: Run, pair: Pair) -> bool {
        self.of(pair).rev().find(|attempt| attempt.recorded.is_some()).is_some_and(|attempt| attempt.run != run)
    }

    /// Notes that a clock has jumped because unsynchronised nodes met. Any node may now have dropped earlier failures.
    pub(super) fn clocks_jumped(&mut self, now: Micros) {
        self.jumped = now;
        for attempt in self.attempts.values_mut() {
            attempt.certain = false;
        }
    }

    pub(super) fn finish(&self, is_running: impl Fn(Run) -> bool) -> Result<(), String> {
        match self.attempts.values().find(|attempt| attempt.ended.is_none() && is_running(attempt.run)) {
            Some(attempt) => Err(format!("an attempt was never settled: {attempt:?}")),
            None => Ok(()),
        }
    }

    /// Every name and password that was ever presented to the directory.
    pub(super) fn pairs(&self) -> impl Iterator<Item = Pair> {
        self.of_pair.keys().copied()
    }
}

fn micros(duration: Duration) -> Micros {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// When nodes compare their caches (anti-entropy), they skip failures that expire within this time.
const ENDS_SOON: Micros = 6 * SECOND;
/// How long a comparison of caches (anti-entropy) may take to repair what gossip missed, once two nodes see each other
/// again.
pub(super) const REPAIR: Micros = 5 * SECOND;
