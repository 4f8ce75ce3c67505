//! A process's shell: what its sessions, its node's thread and its administrators do.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_core::cluster::event::{MetricEvent, NodeEffect, NodeEvent, Permission};
use bindproxy_core::cluster::message::AskId;
use bindproxy_core::cluster::owners::Owner;
use bindproxy_core::decision::ask_owner::{AskOwner, AskOwnerStep, LeaseResult, Permit};
use bindproxy_core::store::{
    Conclusion, Credential, Decision, FlushScope, Lease, NotRecorded, Outcome, PurgeCause, Release, Settled, Source,
    StoreEffect, VerdictClass,
};
use bindproxy_core::time::{ProcessTick, Tick};
use rand::RngExt;

use super::super::directory::Check;
use super::super::oracle::{Pair, VERSION_2, password, version};
use super::super::pod::verdict;
use super::Fault;
use super::model::{Attempt, FactId, Noticed, Pardon};
use super::plan::{Coordination, Deed, MILLISECOND, Micros, SECOND, Trouble};
use super::process::{Asking, Input, Phase, Process, Session, Upstream, Waiter, key_ids, policy, spelling};
use super::world::{Event, World};

/// When a process gives an attempt up, and a session waits for another one no longer.
pub(super) const REQUEST_TIMEOUT: Micros = 10 * SECOND;
/// A process hangs for so long at most; a connection over which nothing comes is closed sooner.
const LONGEST_HOLD: Micros = 13 * SECOND;
/// Waiting for one's turn, for the owner, for one more turn, and for the directory.
const LONGEST_BIND: Micros = 4 * REQUEST_TIMEOUT;

/// What a client is told.
#[derive(Clone, Copy, Debug)]
enum Told {
    /// From the store.
    Store(u32),
    /// What an identical attempt was told.
    Waited(u32),
    /// By the directory.
    Directory,
    /// Busy or unavailable.
    Nothing,
}

/// The hashes of a name and a password under a process's keys.
pub(super) fn credential(process: &Process, pair: Pair) -> Credential {
    let name = spelling(pair.0, pair.1.is_multiple_of(2));
    process.cache.credential(version(pair), name.as_bytes(), format!("password {}", password(pair)).as_bytes())
}

impl World {
    /// A client presents its password, at one node or at several in the same instant.
    pub(super) fn client(&mut self, client: usize) {
        if self.peace {
            return;
        }
        let super::plan::Client { name, password, version_2, every, at_once, spread } =
            self.plan.clients[client].clone();
        let password = password.unwrap_or(self.directory.accounts[name].password);
        let pair = (name, if version_2 { password | VERSION_2 } else { password });
        let serving: Vec<usize> = (0..super::plan::SLOTS)
            .filter(|&slot| self.processes[slot].as_ref().is_some_and(Process::serves))
            .collect();
        if !serving.is_empty() {
            let one = serving[self.random.random_range(0..serving.len())];
            for _ in 0..at_once {
                let slot = if spread { serving[self.random.random_range(0..serving.len())] } else { one };
                let session = self.number();
                let wait = if self.random.random_bool(0.5) { 0 } else { self.random.random_range(0..2 * MILLISECOND) };
                self.later(slot, wait, Input::Present { session, pair });
            }
        }
        let pause = self.random.random_range(every / 2..every * 3 / 2);
        self.after(pause, Event::Client { client });
    }

    pub(super) fn present(&mut self, slot: usize, session: u64, pair: Pair) -> Result<(), String> {
        let now = self.now;
        let tick = self.tick(slot);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        if !process.serves() {
            return Ok(());
        }
        self.report.presented += 1;
        let run = process.run;
        let asked = match self.fault {
            Some(Fault::StrangersAreRefused) if session.is_multiple_of(64) => (pair.0, pair.1 + 1),
            _ => pair,
        };
        let credential = credential(process, asked);
        let decision = process.cache.decide(&credential, Source::local(), tick, || Waiter::Session(session));
        process.sessions.insert(session, Session { pair, since: now, phase: Phase::Parked, leads: now, gone: false });
        self.note(|| format!("run {run} (node {slot}): session {session} presents {pair:?}: {decision:?}"));
        match decision {
            Decision::Answer(verdict) => {
                self.report.cached += 1;
                self.report.cached_elsewhere += u64::from(self.model.was_learned_elsewhere(run, pair));
                let right = self.directory.accounts[pair.0].password == password(pair);
                let directory = directory_time(now);
                self.report.right_refused += u64::from(right && !self.directory.is_locked(pair.0, directory));
                self.told(slot, session, Told::Store(verdict.code()))
            }
            Decision::Wait => {
                self.report.waited += 1;
                self.later(slot, REQUEST_TIMEOUT, Input::Impatient { session });
                if self.plan.faults.directory && self.random.random_bool(0.1) {
                    let wait = self.random.random_range(0..SECOND);
                    self.later(slot, wait, Input::Gone { session });
                }
                Ok(())
            }
            Decision::Lead(lease) => self.lead(slot, session, lease),
        }
    }

    /// A session holds its process's lease: the owner is asked, if that is another one.
    fn lead(&mut self, slot: usize, session: u64, lease: Lease) -> Result<(), String> {
        let (now, tick) = (self.now, self.tick(slot));
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let Some(state) = process.sessions.get_mut(&session) else {
            return Err(format!("session {session} gets a lease but is over"));
        };
        state.leads = now;
        let asks = self.plan.coordination != Coordination::Local
            && self.fault != Some(Fault::NobodyAsks)
            && process.node.owners().owner_of(lease.credential()) != Owner::Myself
            && !process.cache.has_just_succeeded_again(lease.credential(), tick);
        if !asks {
            return self.send(slot, session, lease, None);
        }
        let strict = self.plan.coordination == Coordination::Strict;
        let rules = AskOwner::new(strict, self.process_time(), Duration::from_micros(REQUEST_TIMEOUT));
        self.go_by(slot, AskId(0), Asking { session, lease, rules, told_to_wait: false }, AskOwnerStep::Ask)
    }

    fn process_time(&self) -> ProcessTick {
        ProcessTick(self.now / MILLISECOND)
    }

    /// Does what the product's rules say about an attempt that the owner was asked about as `ask`.
    fn go_by(&mut self, slot: usize, mut ask: AskId, mut asking: Asking, next: AskOwnerStep) -> Result<(), String> {
        let due = asking.rules.due().0 * MILLISECOND;
        let wait = match next {
            AskOwnerStep::Ask => {
                ask = AskId(self.number());
                asking.told_to_wait = false;
                let credential = *asking.lease.credential();
                self.tell_node(slot, NodeEvent::Ask { ask, credential });
                due.saturating_sub(self.now)
            }
            AskOwnerStep::Await => due.saturating_sub(self.now),
            AskOwnerStep::AskAfter(pause) => {
                let Some(process) = &mut self.processes[slot] else { return Ok(()) };
                process.asking.insert(ask, asking);
                self.later(slot, pause.as_micros() as Micros, Input::AskAgain { ask });
                return Ok(());
            }
            AskOwnerStep::Decided(permit, result) => return self.decided(slot, asking, permit, result, None),
        };
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        if let Some(state) = process.sessions.get_mut(&asking.session) {
            state.phase = Phase::Asking(ask);
        }
        process.asking.insert(ask, asking);
        self.later(slot, wait, Input::Deadline { ask });
        Ok(())
    }

    fn decided(
        &mut self,
        slot: usize,
        asking: Asking,
        permit: Permit,
        result: LeaseResult,
        granted: Option<AskId>,
    ) -> Result<(), String> {
        let Asking { session, lease, rules: _, told_to_wait: _ } = asking;
        self.report.granted += u64::from(granted.is_some());
        self.report.unleased += u64::from(result == LeaseResult::Unleased);
        match permit {
            Permit::Go => self.go_on(slot, session, lease, granted),
            Permit::Answer(verdict) => {
                self.report.waited_elsewhere += 1;
                let (tick, code) = (self.tick(slot), verdict.code());
                let Some(process) = &mut self.processes[slot] else { return Ok(()) };
                let settled = process.cache.conclude(lease, Conclusion::Verdict(verdict), tick);
                for (waiter, release) in settled.released {
                    self.release(slot, waiter, release)?;
                }
                self.told(slot, session, Told::Waited(code))
            }
            Permit::Busy | Permit::TimedOut => {
                if permit == Permit::TimedOut {
                    self.must_have_waited(slot, self.now)?;
                }
                self.give_back(slot, lease)?;
                self.told(slot, session, Told::Nothing)
            }
        }
    }

    /// An attempt that waited for the owner may go on, unless its failure was heard of meanwhile.
    fn go_on(&mut self, slot: usize, session: u64, mut lease: Lease, granted: Option<AskId>) -> Result<(), String> {
        let tick = self.tick(slot);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let pair = process.sessions.get(&session).map(|state| state.pair);
        process.cache.rehash(&mut lease, || pair.map(|pair| credential(process, pair)));
        let Some(verdict) = process.cache.stored_verdict(lease.credential(), tick) else {
            return self.send(slot, session, lease, granted);
        };
        let code = verdict.code();
        let conclusion = Conclusion::Verdict(verdict);
        let settled = process.cache.conclude(lease, conclusion.clone(), tick);
        if let Some(ask) = granted {
            self.tell_node(slot, NodeEvent::Concluded { ask, conclusion });
        }
        for (waiter, release) in settled.released {
            self.release(slot, waiter, release)?;
        }
        self.told(slot, session, Told::Waited(code))
    }

    /// An attempt goes to the directory, through whatever becomes of it.
    fn send(&mut self, slot: usize, session: u64, lease: Lease, granted: Option<AskId>) -> Result<(), String> {
        let now = self.now;
        let id = self.number();
        let tick = lease.sent_at();
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let run = process.run;
        let Some(state) = process.sessions.get_mut(&session) else {
            return Err(format!("session {session} goes to the directory but is over"));
        };
        state.phase = Phase::Upstream;
        let (pair, asked) = (state.pair, state.leads);
        // One that waited while the key rolled goes by another key than those who come now, who do not find it.
        let by_this_key = lease.name() == process.cache.name_key(spelling(pair.0, true).as_bytes());
        let shared = lease.is_shared() && by_this_key;
        process.upstream.insert(id, Upstream { session, lease, granted });
        self.note(|| format!("run {run} (node {slot}): attempt {id} of {pair:?} for session {session}, {granted:?}"));
        let attempt = Attempt {
            pair,
            run,
            asked,
            began: now,
            tick,
            shared,
            granted: granted.is_some(),
            ended: None,
            check: None,
            code: 0,
            belief: None,
            certain: true,
        };
        let together: BTreeMap<_, _> = (0..super::plan::SLOTS)
            .filter_map(|other| self.run_of(other))
            .filter_map(|other| Some((other, self.together(slot, other)?)))
            .collect();
        self.model.begins(id, attempt, |other| together.get(&other).copied())?;
        if let Some(again) = self.doomed.take() {
            let wait = self.random.random_range(0..20 * MILLISECOND);
            self.after(wait, Event::Trouble(Trouble::Kill { slot, silent: false, again }));
        }
        let faulty = self.plan.faults.directory;
        if faulty && self.random.random_bool(0.05) {
            let wait = self.random.random_range(0..100 * MILLISECOND);
            self.later(slot, wait, Input::Answer { attempt: id, check: None });
            return Ok(());
        }
        let slow = faulty && self.random.random_bool(0.1);
        let lost = faulty && self.random.random_bool(0.05);
        let there = self.random.random_range(100..if slow { 4 * SECOND } else { 10 * MILLISECOND });
        let back = self.random.random_range(100..if slow { 5 * SECOND } else { 20 * MILLISECOND });
        self.after(there, Event::Arrive { attempt: id, slot, run, lost, back });
        Ok(())
    }

    /// The directory checks and counts, whatever becomes of its answer and of who asked.
    pub(super) fn arrive(&mut self, attempt: u64, slot: usize, run: u32, lost: bool, back: Micros) {
        let Some((pair, began)) = self.model.attempt(attempt).map(|attempt| (attempt.pair, attempt.began)) else {
            return;
        };
        self.report.received += 1;
        let busy = self.plan.faults.directory && self.random.random_bool(0.05);
        let check = if busy {
            Check::Unchecked(51)
        } else if self.plan.checker_away.contains(&self.now) {
            Check::Wrong
        } else {
            self.directory.bind(pair.0, password(pair), directory_time(self.now))
        };
        let (code, _) = self.directory.words(check);
        self.model.reached(attempt, check, code);
        self.note(|| format!("the directory: attempt {attempt} of {pair:?} by run {run}: {check:?}"));
        let (check, at) = if lost { (None, began + REQUEST_TIMEOUT) } else { (Some(check), self.now + back) };
        self.at(at, Event::Process { slot, run, input: Input::Answer { attempt, check } });
    }

    /// The directory's answer, or none, has come.
    pub(super) fn answer(&mut self, slot: usize, attempt: u64, check: Option<Check>) -> Result<(), String> {
        let tick = self.tick(slot);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let Some(Upstream { session, mut lease, granted }) = process.upstream.remove(&attempt) else {
            return Err(format!("attempt {attempt} is answered twice"));
        };
        if self.fault == Some(Fault::LeasesAreForgotten) && attempt.is_multiple_of(16) {
            self.model.ended(attempt, None, Noticed::default(), self.now, tick)?;
            return self.told(slot, session, Told::Nothing);
        }
        let outcome = check.map_or(Outcome::Fault, |check| Outcome::Verdict {
            verdict: verdict(self.directory.words(check)),
            upstream: "dc".into(),
        });
        self.report.faults += u64::from(check.is_none());
        let pair = self.model.attempt(attempt).map_or((0, 0), |attempt| attempt.pair);
        process.cache.rehash(&mut lease, || check.map(|_| credential(process, pair)));
        let Settled { class, conclusion, released, effects } = process.cache.settle(lease, outcome, tick);
        let run = process.run;
        self.note(|| format!("run {run} (node {slot}): attempt {attempt} is over: {check:?} {effects:?}"));
        self.learned(slot, attempt, pair, class, &effects)?;
        self.publish(slot, effects);
        for (waiter, release) in released {
            self.release(slot, waiter, release)?;
        }
        if let Some(ask) = granted {
            self.tell_node(slot, NodeEvent::Concluded { ask, conclusion });
        }
        let told = if check.is_some() { Told::Directory } else { Told::Nothing };
        self.told(slot, session, told)
    }

    /// Tells the model what a verdict did.
    fn learned(
        &mut self,
        slot: usize,
        attempt: u64,
        pair: Pair,
        class: Option<VerdictClass>,
        effects: &[StoreEffect],
    ) -> Result<(), String> {
        let (now, tick) = (self.now, self.tick(slot));
        let (mut noticed, mut others, mut successes) = (Noticed::default(), false, Vec::new());
        let mut forgiven = Vec::new();
        for effect in effects {
            match effect {
                StoreEffect::Learned { ttl: life, level, .. } => noticed.learned = Some((*life, *level)),
                // Under both keys, where there are two.
                StoreEffect::Succeeded { replicate: told, .. } => successes.push(*told),
                StoreEffect::NotRecorded { reason: NotRecorded::Late, .. } => noticed.late = true,
                StoreEffect::NotRecorded { reason, .. } => return Err(format!("{pair:?} is not recorded: {reason:?}")),
                StoreEffect::Purged { cause: PurgeCause::LastGoodFailed, .. } => others = true,
                StoreEffect::Purged { cause: PurgeCause::UpstreamDistrusted, name, .. } => forgiven.extend(*name),
                StoreEffect::UpstreamDistrusted { .. } => self.report.distrusted += 1,
                _ => {}
            }
        }
        noticed.told = !successes.contains(&false);
        let fact = self.model.ended(attempt, class, noticed, now, tick)?;
        if let Some(fact) = fact {
            self.tell(slot, fact);
        }
        if others {
            // Forgiven is what began no later than the attempt that showed it.
            let (at, tick) = self.model.attempt(attempt).map_or((now, tick), |attempt| (attempt.began, attempt.tick));
            let known = BTreeMap::from([(self.run_of(slot).unwrap_or_default(), now)]);
            let (name, except) = (Some(pair.0), Some(password(pair)));
            let what = "the last good password failed after that";
            let fact = self.model.pardon(Pardon { name, only: None, except, at, tick, known, what });
            self.tell(slot, fact);
        }
        let keys = |name: &usize| {
            let process = self.processes[slot].as_ref();
            process.map(|process| process.cache.name_keys(spelling(*name, true).as_bytes()))
        };
        let is_forgiven = |name: &usize| {
            keys(name).is_some_and(|keys| {
                forgiven.iter().any(|forgiven| keys.current == *forgiven || keys.previous == Some(*forgiven))
            })
        };
        let forgiven: Vec<usize> = (0..self.plan.names).filter(is_forgiven).collect();
        for name in forgiven {
            self.pardon(slot, Some(name), "the directory refused everybody");
        }
        Ok(())
    }

    fn pardon(&mut self, slot: usize, name: Option<usize>, what: &'static str) -> FactId {
        let run = self.run_of(slot).unwrap_or_default();
        let known = BTreeMap::from([(run, self.now)]);
        let (at, tick) = (self.now, self.tick(slot));
        let pardon = Pardon { name, only: None, except: None, at, tick, known, what };
        let fact = self.model.pardon(pardon);
        self.tell(slot, fact);
        fact
    }

    /// Hands what the cache did to the node's thread.
    fn publish(&mut self, slot: usize, effects: Vec<StoreEffect>) {
        if !effects.is_empty() {
            self.tell_node(slot, NodeEvent::Learned(effects));
        }
    }

    /// The node's thread takes in one thing after the other.
    pub(super) fn tell_node(&mut self, slot: usize, event: NodeEvent) {
        let hop = self.plan.hop;
        let Some(process) = &mut self.processes[slot] else { return };
        process.thread = process.thread.max(self.now + hop);
        let (at, run) = (process.thread, process.run);
        self.at(at, Event::Process { slot, run, input: Input::Node(event) });
    }

    /// Whoever waited goes on.
    pub(super) fn release(&mut self, slot: usize, waiter: Waiter, release: Release) -> Result<(), String> {
        let session = match waiter {
            Waiter::Peer(waiter) => {
                self.tell_node(slot, NodeEvent::Released { waiter, release });
                return Ok(());
            }
            Waiter::Session(session) => session,
        };
        let tick = self.tick(slot);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let state = process.sessions.get(&session).filter(|state| !state.gone && state.phase == Phase::Parked);
        match (state, release) {
            (None, Release::Answer(_)) => Ok(()),
            (None, Release::Forward(lease)) => {
                // The client hung up while it waited: what it held goes to the next.
                let settled = process.cache.settle(lease, Outcome::Fault, tick);
                settled.released.into_iter().try_for_each(|(waiter, release)| self.release(slot, waiter, release))
            }
            (Some(_), Release::Answer(verdict)) => self.told(slot, session, Told::Waited(verdict.code())),
            (Some(_), Release::Forward(lease)) => self.lead(slot, session, lease),
        }
    }

    /// A client is answered.
    fn told(&mut self, slot: usize, session: u64, told: Told) -> Result<(), String> {
        let now = self.now;
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let run = process.run;
        let Some(Session { pair, since, phase: _, leads: _, gone: _ }) = process.sessions.remove(&session) else {
            return Err(format!("session {session} is answered twice"));
        };
        self.note(|| format!("run {run} (node {slot}): session {session} is told {told:?}"));
        if now - since > LONGEST_BIND {
            return Err(format!("session {session} of node {slot} waited for {} s", (now - since) / SECOND));
        }
        match told {
            Told::Store(code) => self.model.told_from_store(run, pair, code, now),
            Told::Waited(code) => {
                let held = if now > self.views_changed + LONGEST_HOLD { 0 } else { LONGEST_HOLD };
                self.model.told_as_waiter(run, pair, code, since, held, now)
            }
            Told::Directory | Told::Nothing => Ok(()),
        }
    }

    /// Gives a lease back without having asked.
    fn give_back(&mut self, slot: usize, lease: Lease) -> Result<(), String> {
        let tick = self.tick(slot);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let settled = process.cache.settle(lease, Outcome::Fault, tick);
        settled.released.into_iter().try_for_each(|(waiter, release)| self.release(slot, waiter, release))
    }

    /// Nothing came from the owner in time.
    fn deadline(&mut self, slot: usize, ask: AskId) -> Result<(), String> {
        let now = self.process_time();
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        if process.asking.get(&ask).is_none_or(|asking| now < asking.rules.due()) {
            return Ok(());
        }
        let Some(mut asking) = process.asking.remove(&ask) else { return Ok(()) };
        let run = process.run;
        self.note(|| format!("run {run} (node {slot}): the owner does not answer ask {}", ask.0));
        self.tell_node(slot, NodeEvent::Withdrawn { ask, timed_out: !asking.told_to_wait });
        let next = asking.rules.late(now);
        self.go_by(slot, ask, asking, next)
    }

    /// The pause after an owner that could not answer is over.
    fn ask_again(&mut self, slot: usize, ask: AskId) -> Result<(), String> {
        let now = self.process_time();
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let Some(mut asking) = process.asking.remove(&ask) else { return Ok(()) };
        let next = if now < asking.rules.due() { AskOwnerStep::Ask } else { asking.rules.late(now) };
        self.go_by(slot, ask, asking, next)
    }

    /// A session has waited for others for as long as it may.
    fn impatient(&mut self, slot: usize, session: u64, hung_up: bool) -> Result<(), String> {
        let now = self.now;
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let Some(state) = process.sessions.get_mut(&session) else { return Ok(()) };
        match state.phase {
            Phase::Parked if hung_up => {
                state.gone = true;
                Ok(())
            }
            Phase::Parked if state.gone => self.told(slot, session, Told::Nothing),
            Phase::Parked => {
                self.must_have_waited(slot, now)?;
                self.told(slot, session, Told::Nothing)
            }
            // The rules of asking have a limit of their own.
            Phase::Asking(_) if !hung_up => Ok(()),
            Phase::Asking(ask) => {
                let Some(asking) = process.asking.remove(&ask) else { return Ok(()) };
                self.tell_node(slot, NodeEvent::Withdrawn { ask, timed_out: !asking.told_to_wait });
                self.give_back(slot, asking.lease)?;
                self.told(slot, session, Told::Nothing)
            }
            Phase::Upstream => Ok(()),
        }
    }

    /// Where the directory answers and no member was lost, nobody waits for ten seconds.
    fn must_have_waited(&self, slot: usize, now: Micros) -> Result<(), String> {
        let calm = !self.plan.faults.directory
            && self.plan.coordination != Coordination::Local
            && self.plan.owners_answer_in_time()
            && now > self.views_changed + REQUEST_TIMEOUT + 2 * SECOND;
        if calm { Err(format!("a session of node {slot} waited for ten seconds for nothing")) } else { Ok(()) }
    }

    /// What the owner says about an attempt.
    fn permit(&mut self, slot: usize, ask: AskId, permission: Permission) -> Result<(), String> {
        let (run, now) = (self.run_of(slot).unwrap_or_default(), self.process_time());
        self.note(|| format!("run {run} (node {slot}): ask {}: {permission:?}", ask.0));
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let Some(mut asking) = process.asking.remove(&ask) else { return Ok(()) };
        let permission = match permission {
            Permission::AskAgain if self.fault == Some(Fault::SurvivorsGoAlone) => Permission::Free,
            other => other,
        };
        if permission == Permission::Waiting {
            asking.told_to_wait = true;
            self.report.waited_elsewhere += 1;
        }
        let granted = (permission == Permission::Granted).then_some(ask);
        match asking.rules.told(permission, now) {
            AskOwnerStep::Decided(permit, result) => self.decided(slot, asking, permit, result, granted),
            next => self.go_by(slot, ask, asking, next),
        }
    }

    /// Does what the node wants done.
    pub(super) fn apply(&mut self, slot: usize, effects: Vec<NodeEffect<u64>>) -> Result<(), String> {
        for effect in effects {
            let Some(process) = &mut self.processes[slot] else { return Ok(()) };
            match effect {
                NodeEffect::Send { links, message, repairable } => {
                    self.send_message(slot, &links, message, repairable)?
                }
                NodeEffect::Close { link, why } => self.close(slot, link, why)?,
                NodeEffect::Permit { ask, permission } => self.permit(slot, ask, permission)?,
                NodeEffect::Release(waiters) => {
                    for (waiter, release) in waiters {
                        self.release(slot, waiter, release)?;
                    }
                }
                NodeEffect::Merged(_)
                | NodeEffect::Searches(_)
                | NodeEffect::OwnersChanged
                | NodeEffect::MembersChanged
                | NodeEffect::Answer { .. } => {}
                NodeEffect::Gathered { number, from, body: _ } => self.acknowledged(slot, number, &from),
                NodeEffect::SetClock(tick) => {
                    let leaps = process.clock.tick(self.now).until(tick) > Duration::from_secs(5);
                    process.clock.set(self.now, tick);
                    if leaps && process.joined {
                        // Failures are forgotten, and nobody joins attempts from before.
                        self.note(|| format!("node {slot}: its clock was far behind"));
                        self.model.clocks_jumped(self.now);
                        self.disturb_all(slot);
                    }
                }
                NodeEffect::Joined { complete } => self.joined(slot, complete),
                NodeEffect::Left => {
                    self.end(slot, false);
                    return Ok(());
                }
                NodeEffect::Count(count) => self.count(slot, count)?,
            }
        }
        Ok(())
    }

    fn count(&mut self, slot: usize, count: MetricEvent) -> Result<(), String> {
        match count {
            MetricEvent::SyncDiffered => self.report.repaired += 1,
            MetricEvent::ClockJumped => self.report.jumped += 1,
            MetricEvent::Propagated { milliseconds } => {
                // The clocks of the two are as far apart as anything is on its way. What was held up by a stopped
                // process or a stalled connection may be older.
                let bound = 2 * self.plan.slowest() / MILLISECOND + 2;
                let calm = self.now > self.views_changed + 20 * SECOND;
                if calm && milliseconds > bound {
                    return Err(format!("a fact took {milliseconds} ms to node {slot}, and the network {bound} ms"));
                }
            }
            MetricEvent::RefusedFuture | MetricEvent::RefusedKey | MetricEvent::SyncSame => {}
        }
        Ok(())
    }

    /// A member has taken in a flush.
    fn acknowledged(&mut self, slot: usize, number: u64, from: &str) {
        let member = (0..super::plan::SLOTS).find(|&other| super::process::name_of(other) == from);
        let run = member.and_then(|other| self.run_of(other));
        let facts = self.processes[slot].as_ref().and_then(|process| process.gathers.get(&number).cloned());
        if let (Some(run), Some(facts)) = (run, facts) {
            self.report.acknowledged += 1;
            self.note(|| format!("run {run} has taken in a flush"));
            facts.into_iter().for_each(|fact| self.model.knows(fact, run, self.now));
        }
    }

    /// One thing that a process takes in.
    pub(super) fn input(&mut self, slot: usize, run: u32, input: Input) -> Result<(), String> {
        let Some(process) = self.processes[slot].as_mut().filter(|process| process.run == run) else {
            return Ok(());
        };
        if process.hung {
            process.late.push(input);
            return Ok(());
        }
        match input {
            Input::Beat => self.beat(slot),
            Input::Node(event) => self.node(slot, event),
            Input::Flush => {
                process.flush_due = false;
                let tick = process.clock.tick(self.now);
                let effects = process.node.flush(&process.cache, tick);
                self.apply(slot, effects)
            }
            Input::Linked { link, direction, hello } => self.link_is_up(slot, link, direction, hello),
            Input::Message { link, mut message } => {
                process.heard.insert(link, self.now);
                if self.network.end_of(link, run).is_none() {
                    return Ok(());
                }
                super::troubles::spoil(self.fault, &mut message);
                self.node(slot, NodeEvent::Received { link, message: *message })
            }
            Input::Closed { link } => self.link_is_down(slot, link),
            Input::Drained { link } => self.drained(slot, link),
            Input::Present { session, pair } => self.present(slot, session, pair),
            Input::Answer { attempt, check } => self.answer(slot, attempt, check),
            Input::Deadline { ask } => self.deadline(slot, ask),
            Input::AskAgain { ask } => self.ask_again(slot, ask),
            Input::Impatient { session } => self.impatient(slot, session, false),
            Input::Gone { session } => self.impatient(slot, session, true),
            Input::Changed { name } => {
                let tick = process.clock.tick(self.now);
                let effects = process.cache.password_changed(spelling(name, true).as_bytes(), tick);
                self.pardon(slot, Some(name), "a password change passed through after that");
                self.note(|| format!("run {run} (node {slot}): the password of {name} was changed through it"));
                self.publish(slot, effects);
                Ok(())
            }
            Input::Wish { name, deed } => self.wish(slot, name, deed),
            Input::Rotate => {
                process.stage = 1;
                process.cache.set_policy(policy(self.plan.ttls, 1));
                self.note(|| format!("run {run} (node {slot}): has the new key"));
                self.disturb_all(slot);
                self.tell_node(slot, NodeEvent::Rotated(key_ids(1)));
                Ok(())
            }
            Input::Resolve => self.resolve(slot),
            Input::Dial { slot: other } => {
                self.dial(slot, other);
                Ok(())
            }
            Input::Sweep => {
                let tick = process.clock.tick(self.now);
                process.cache.sweep(tick, 256);
                self.later(slot, 3 * SECOND, Input::Sweep);
                Ok(())
            }
            Input::Leave => {
                process.leaving = true;
                self.note(|| format!("run {run} (node {slot}): leaves"));
                self.disturb_all(slot);
                self.tell_node(slot, NodeEvent::Leave);
                self.later(slot, 4 * SECOND, Input::Overdue);
                Ok(())
            }
            Input::Overdue => Err(format!("node {slot} never gets away")),
        }
    }

    pub(super) fn node(&mut self, slot: usize, event: NodeEvent) -> Result<(), String> {
        let (now, batch) = (self.now, self.plan.batch);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let tick = process.clock.tick(now);
        let effects = process.node.handle(&process.cache, event, tick, &mut self.random);
        if !std::mem::replace(&mut process.flush_due, true) {
            self.later(slot, batch, Input::Flush);
        }
        self.apply(slot, effects)
    }

    fn wish(&mut self, slot: usize, name: usize, deed: Deed) -> Result<(), String> {
        let tick = self.tick(slot);
        let spelled = spelling(name, false);
        let (scope, of, what) = match deed {
            Deed::FlushAll => (FlushScope::All, None, "everything was flushed after that"),
            _ => (FlushScope::Name(spelled.as_bytes()), Some(name), "it was flushed after that"),
        };
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let flushed = process.cache.flush(scope, tick);
        let run = process.run;
        self.note(|| format!("run {run} (node {slot}): flushes {of:?}"));
        let fact = self.pardon(slot, of, what);
        self.publish(slot, flushed.effects);
        let number = self.number();
        if let Some(process) = &mut self.processes[slot] {
            process.gathers.insert(number, vec![fact]);
        }
        self.tell_node(slot, NodeEvent::Gather { number, query: None });
        Ok(())
    }
}

/// The directory's clock, which is right.
pub(super) fn directory_time(now: Micros) -> Tick {
    Tick(3_600_000 + now / MILLISECOND)
}
