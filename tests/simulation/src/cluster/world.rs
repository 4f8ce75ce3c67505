//! The virtual world: its clock, its event queue, and the checks at the end of a run.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::time::Duration;

use bindproxy_core::cluster::event::LinkId;
use bindproxy_core::cluster::members::State;
use bindproxy_core::time::Tick;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::super::Violation;
use super::super::directory::Directory;
use super::super::login::Pair;
use super::exact_model::ExactModel;
use super::input::Input;
use super::model::{FactId, Model, Run, Shared, Tolerance};
use super::network::{End, Network};
use super::plan::{Action, MILLISECOND, Micros, Plan, SECOND, SLOTS, Trouble};
use super::process::{Moment, Process};
use super::state_files::File;
use super::{Deployment, Fault, Report};

/// A scheduled event of the simulation.
#[derive(Debug)]
pub(super) enum Event {
    Process {
        slot: usize,
        run: Run,
        input: Input,
    },
    /// A stopped process goes on.
    Resume {
        slot: usize,
        run: Run,
        hung_for: Micros,
    },
    /// A client presents its password.
    Client {
        client: usize,
    },
    /// An attempt reaches the directory.
    Arrive {
        attempt: u64,
        slot: usize,
        run: Run,
        lost: bool,
        back: Micros,
    },
    Action {
        name: usize,
        action: Action,
    },
    Trouble(Trouble),
    /// Traffic flows again between these pairs of members.
    Heal(Vec<(usize, usize)>),
    Start {
        slot: usize,
    },
    /// Two processes have completed their handshake.
    Establish {
        from: End,
        to: End,
    },
    /// The gossip of one process must have reached the other by now.
    Told {
        fact: FactId,
        from: End,
        to: End,
        since: Micros,
    },
    /// Two processes have had time to finish comparing their caches (anti-entropy) since their last network fault.
    Repaired {
        one: End,
        other: End,
        since: Micros,
    },
    /// The quiet time begins, without further faults or clients.
    Peace,
}

struct Due {
    at: Micros,
    number: u64,
    event: Event,
}

impl PartialEq for Due {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.number) == (other.at, other.number)
    }
}

impl Eq for Due {}

impl PartialOrd for Due {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Due {
    /// The order is reversed, so that the max-heap returns the earliest event first.
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at, other.number).cmp(&(self.at, self.number))
    }
}

/// How many events the report of a violation shows. If `BINDPROXY_SIMULATION_EVENTS` asks for more, the report includes
/// messages too.
const HISTORY: usize = 40;
/// The wall-clock time at which a run starts: about a year after the epoch.
pub(super) const WALL: Micros = 30_000_000 * SECOND;
/// For this long after the last fault, members may disagree about which member coordinates a name.
const VIEWS_SETTLE: Micros = 3 * SECOND;
/// The interval at which members compare their caches (anti-entropy). In each round a member picks one peer at random,
/// so no number of rounds is certain to reach them all.
const ROUND: Micros = 10 * SECOND;
/// How many extra rounds of cache comparison the members may need to converge, after the quiet period at the end of the
/// run.
const MORE_ROUNDS: usize = 3;

pub(super) struct World {
    seed: u64,
    pub(super) fault: Option<Fault>,
    pub(super) plan: Plan,
    pub(super) random: ChaCha8Rng,
    pub(super) now: Micros,
    queue: BinaryHeap<Due>,
    numbers: u64,
    pub(super) network: Network,
    pub(super) processes: [Option<Process>; SLOTS],
    pub(super) files: [Option<File>; SLOTS],
    pub(super) next_run: Run,
    /// Which members discovery returns.
    pub(super) listed: [bool; SLOTS],
    pub(super) stage: u8,
    pub(super) directory: Directory,
    pub(super) model: Model,
    /// The reference model that predicts every answer exactly. Set if there is only one process.
    pub(super) exact_model: Option<ExactModel>,
    /// Whether the member at the first index has connected to the one at the second, and both ends know that the
    /// connection is up.
    pub(super) linked: [[bool; SLOTS]; SLOTS],
    /// When the gossip between two members was last disturbed.
    disturbed: [[Micros; SLOTS]; SLOTS],
    /// When a fault last triggered a comparison of caches (anti-entropy) between two members. A pause that breaks no
    /// connection triggers none.
    will_compare: [[Option<Micros>; SLOTS]; SLOTS],
    /// The connection on which each member has begun its latest comparison of caches (anti-entropy).
    pub(super) last_compared: [Option<LinkId>; SLOTS],
    /// The time of the last event after which members may disagree about the membership for a while.
    pub(super) views_changed: Micros,
    /// Like `views_changed`, but without the crashes that all others noticed at once.
    pub(super) regrouped: Micros,
    /// When a process last gave up a silent connection.
    pub(super) silence_noticed: Micros,
    /// The processes whose crash all others noticed at once.
    pub(super) seen_ending: BTreeSet<Run>,
    /// If set, the next process that sends an attempt crashes. The inner value is the time until its restart, if it has
    /// one.
    pub(super) doomed: Option<Option<Micros>>,
    pub(super) fresh_password: u32,
    pub(super) last_change: Vec<Micros>,
    pub(super) peace: bool,
    pub(super) report: Report,
    history: Option<VecDeque<String>>,
    remembers: usize,
}

impl World {
    pub(super) fn new(deployment: Deployment, seed: u64, fault: Option<Fault>, writes: bool) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let plan = match deployment {
            Deployment::Cluster => Plan::of_cluster(seed, &mut random),
            Deployment::ClusterWithStateFiles => {
                let mut plan = Plan::of_cluster(seed, &mut random);
                plan.add_restarts(&mut random);
                plan
            }
            Deployment::SinglePod => Plan::of_single_pod(&mut random),
        };
        let directory = Directory::new(plan.directory, plan.names);
        let max_clock_skew = u64::try_from(plan.max_clock_skew().as_micros()).unwrap_or(u64::MAX);
        let nothing_is_dropped = plan.faults.overflow == 0.0;
        let unordered = plan.save_interval.map(|_| 5 * SECOND + 2 * plan.slowest());
        let tolerance = Tolerance { apart: plan.slowest(), max_clock_skew, nothing_is_dropped, unordered };
        // Bugs that are injected into a cluster are meant to test the checks in `model`. `exact_model` would often
        // catch them first, so it is left out.
        let is_exact = plan.has_one_process() && !(plan.is_clustered && fault.is_some());
        let asked_for = super::super::events_asked_for();
        let mut world = Self {
            seed,
            fault,
            random,
            now: 0,
            queue: BinaryHeap::new(),
            numbers: 0,
            network: Network::new(),
            processes: Default::default(),
            files: Default::default(),
            next_run: 0,
            listed: [plan.static_list; SLOTS],
            stage: 0,
            directory,
            model: Model::new(plan.ttls, tolerance),
            exact_model: is_exact.then(|| ExactModel::new(&plan)),
            linked: [[false; SLOTS]; SLOTS],
            disturbed: [[0; SLOTS]; SLOTS],
            will_compare: [[None; SLOTS]; SLOTS],
            last_compared: [None; SLOTS],
            views_changed: 0,
            regrouped: 0,
            silence_noticed: 0,
            seen_ending: BTreeSet::new(),
            doomed: None,
            fresh_password: 100,
            last_change: vec![0; plan.names],
            peace: false,
            report: Report::default(),
            history: writes.then(VecDeque::new),
            remembers: asked_for.unwrap_or(HISTORY),
            plan,
        };
        world.prepare();
        world
    }

    fn prepare(&mut self) {
        for slot in 0..self.plan.first {
            let wait = if self.plan.staggered { slot as u64 * 1500 * MILLISECOND } else { 0 };
            let wait = wait + self.random.random_range(0..100 * MILLISECOND);
            self.listed[slot] |= !self.plan.staggered;
            self.after(wait, Event::Start { slot });
        }
        for (at, trouble) in self.plan.troubles.clone() {
            self.after(at, Event::Trouble(trouble));
        }
        for (at, name, action) in self.plan.actions.clone() {
            self.after(at, Event::Action { name, action });
        }
        for client in 0..self.plan.clients.len() {
            let at = self.random.random_range(0..self.plan.clients[client].every);
            self.after(at, Event::Client { client });
        }
        self.after(self.plan.duration, Event::Peace);
    }

    pub(super) fn run(mut self) -> Result<Report, Violation> {
        self.run_until(self.plan.duration + self.plan.peace)?;
        for _ in 0..MORE_ROUNDS {
            if self.hold_the_same(&self.alive()).is_ok() {
                break;
            }
            self.run_until(self.now + ROUND)?;
        }
        self.finish().map_err(|what| self.violation(what))?;
        self.report.seeds = 1;
        self.report.locks = self.directory.locks;
        Ok(self.report)
    }

    fn run_until(&mut self, end: Micros) -> Result<(), Violation> {
        while self.queue.peek().is_some_and(|due| due.at <= end) {
            let Some(Due { at, number: _, event }) = self.queue.pop() else { break };
            self.now = at;
            self.report.events += 1;
            self.step(event).map_err(|what| self.violation(what))?;
        }
        self.now = end;
        Ok(())
    }

    fn alive(&self) -> Vec<usize> {
        (0..SLOTS).filter(|&slot| self.processes[slot].is_some()).collect()
    }

    fn violation(&self, what: String) -> Violation {
        let events = self.history.iter().flatten().fold(String::new(), |text, line| text + "\n  " + line);
        let what = if events.is_empty() { what } else { format!("{what}\nthe last events:{events}\n") };
        Violation { seed: self.seed, at: self.now / MILLISECOND, what }
    }

    /// Logs an event, if this run keeps a log.
    pub(super) fn note(&mut self, what: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(history) = &mut self.history {
            if history.len() >= self.remembers {
                history.pop_front();
            }
            history.push_back(format!("{:>10.3} ms  {}", now as f64 / 1000.0, what()));
        }
    }

    /// Logs an event at a process.
    pub(super) fn note_at(&mut self, slot: usize, what: impl FnOnce() -> String) {
        let run = self.run_of(slot).unwrap_or_default();
        self.note(|| format!("run {run} (node {slot}): {}", what()));
    }

    /// Logs a frequent event, but only if a longer log was asked for.
    pub(super) fn note_detail(&mut self, what: impl FnOnce() -> String) {
        if self.remembers > HISTORY {
            self.note(what);
        }
    }

    fn step(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Process { slot, run, input } => self.input(slot, run, input),
            Event::Resume { slot, run, hung_for } => self.resume(slot, run, hung_for),
            Event::Client { client } => {
                self.client(client);
                Ok(())
            }
            Event::Arrive { attempt, slot, run, lost, back } => {
                self.arrive(attempt, slot, run, lost, back);
                Ok(())
            }
            Event::Action { name, action } => {
                self.action(name, action);
                Ok(())
            }
            Event::Trouble(trouble) => {
                if !self.peace {
                    self.trouble(trouble);
                }
                Ok(())
            }
            Event::Heal(pairs) => {
                self.heal(&pairs);
                Ok(())
            }
            Event::Start { slot } => self.start(slot),
            Event::Establish { from, to } => {
                self.establish(from, to);
                Ok(())
            }
            Event::Told { fact, from, to, since } => {
                let in_touch = self.disturbed[from.slot][to.slot] < since && self.runs(from) && self.runs(to);
                if in_touch {
                    self.model.knows(fact, to.run, self.now);
                }
                Ok(())
            }
            Event::Repaired { one, other, since } => {
                let in_touch = self.disturbed[one.slot][other.slot] == since && self.in_touch(one.slot, other.slot);
                if in_touch && (self.compares_with_silent_member(one) || self.compares_with_silent_member(other)) {
                    self.after(super::model::REPAIR, Event::Repaired { one, other, since });
                } else if in_touch && self.runs(one) && self.runs(other) {
                    let compared =
                        std::mem::take(&mut self.will_compare[one.slot.min(other.slot)][one.slot.max(other.slot)]);
                    let repaired = compared.map(|at| (Shared::AllThatItKnew, at));
                    for (shared, before) in repaired.into_iter().chain([(Shared::WhatItLearnedFirst, since)]) {
                        self.model.knows_of(one.run, other.run, shared, before, self.now);
                        self.model.knows_of(other.run, one.run, shared, before, self.now);
                    }
                }
                Ok(())
            }
            Event::Peace => {
                self.note(|| "peace".to_owned());
                self.peace = true;
                Ok(())
            }
        }
    }

    pub(super) fn after(&mut self, wait: Micros, event: Event) {
        self.at(self.now + wait, event);
    }

    pub(super) fn at(&mut self, at: Micros, event: Event) {
        self.numbers += 1;
        self.queue.push(Due { at, number: self.numbers, event });
    }

    /// Delivers an input to the current process of a member after a delay.
    pub(super) fn later(&mut self, slot: usize, wait: Micros, input: Input) {
        if let Some(run) = self.run_of(slot) {
            self.after(wait, Event::Process { slot, run, input });
        }
    }

    pub(super) fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    pub(super) fn process(&self, slot: usize) -> Result<&Process, String> {
        self.processes[slot].as_ref().ok_or_else(|| format!("node {slot} acts after its end"))
    }

    pub(super) fn process_mut(&mut self, slot: usize) -> Result<&mut Process, String> {
        self.processes[slot].as_mut().ok_or_else(|| format!("node {slot} acts after its end"))
    }

    pub(super) fn run_of(&self, slot: usize) -> Option<Run> {
        self.processes[slot].as_ref().map(|process| process.run)
    }

    pub(super) fn end_of(&self, slot: usize) -> Option<End> {
        self.run_of(slot).map(|run| End { slot, run })
    }

    pub(super) fn runs(&self, end: End) -> bool {
        self.run_of(end.slot) == Some(end.run)
    }

    pub(super) fn tick(&self, slot: usize) -> Tick {
        self.processes[slot].as_ref().map_or(Tick(0), |process| process.clock.tick(self.now))
    }

    pub(super) fn moment(&self, slot: usize) -> Moment {
        Moment { at: self.now, tick: self.tick(slot) }
    }

    /// The directory's clock, which is always accurate.
    pub(super) fn directory_time(&self) -> Tick {
        Tick(3_600_000 + self.now / MILLISECOND)
    }

    /// Whether the processes of two members have joined the cluster, do not hang, and reach each other in both
    /// directions.
    pub(super) fn in_touch(&self, one: usize, other: usize) -> bool {
        let well = |slot: usize| self.processes[slot].as_ref().is_some_and(|process| process.joined && !process.hung);
        let hears = |from: usize, to: usize| self.linked[from][to] && self.network.flows(from, to);
        well(one) && well(other) && hears(one, other) && hears(other, one)
    }

    /// Whether a process may be stuck comparing its cache with a member that does not answer. It runs one comparison at
    /// a time, so it repairs other lost gossip only after it has given that connection up. The manual allows an extra
    /// forwarded bind at "a member of a cluster that is late".
    fn compares_with_silent_member(&self, End { slot, run }: End) -> bool {
        let far_end = |id| Some(self.network.links.get(&id)?.ends[1 - self.network.end_of(id, run)?]);
        self.last_compared[slot].and_then(far_end).is_some_and(|far| {
            let hangs = self.processes[far.slot].as_ref().is_some_and(|process| process.hung);
            !self.runs(far) || hangs || !self.network.flows(slot, far.slot) || !self.network.flows(far.slot, slot)
        })
    }

    /// Notes that gossip between two members may have been lost, until a comparison of their caches (anti-entropy) has
    /// had time to repair it.
    pub(super) fn disturb(&mut self, one: usize, other: usize) {
        self.disturb_until(one, other, self.now);
    }

    /// Like `disturb`, for a fault that lasts until `until`.
    pub(super) fn disturb_until(&mut self, one: usize, other: usize, until: Micros) {
        self.hold_up(one, other, until);
        self.will_compare[one.min(other)][one.max(other)] = Some(self.disturbed[one][other]);
    }

    /// Notes that a process hangs or resumes. What was sent to it meanwhile arrives late, but nothing is lost.
    pub(super) fn hold_up_all(&mut self, slot: usize) {
        self.regroup();
        (0..SLOTS).filter(|&other| other != slot).for_each(|other| self.hold_up(slot, other, self.now));
    }

    pub(super) fn hold_up(&mut self, one: usize, other: usize, until: Micros) {
        // After a partition, TCP takes up to 200 ms to deliver again. A send queue that overflows meanwhile must not
        // shorten that period.
        let until = until.max(self.disturbed[one][other]);
        self.disturbed[one][other] = until;
        self.disturbed[other][one] = until;
        if let (Some(a), Some(b)) = (self.end_of(one), self.end_of(other)) {
            let wait = super::model::REPAIR + 10 * self.plan.slowest();
            self.at(until + wait, Event::Repaired { one: a, other: b, since: until });
        }
    }

    /// Whether the caches of these members had converged by the time `before`, and the members have had no network
    /// fault since.
    pub(super) fn told_all(&self, slots: &[usize], before: Micros) -> bool {
        let wait = super::model::REPAIR + 10 * self.plan.slowest();
        let well = |one: usize, other: usize| {
            one == other || (self.disturbed[one][other] + wait < before && self.in_touch(one, other))
        };
        slots.iter().all(|&one| slots.iter().all(|&other| well(one, other)))
    }

    /// Notes that gossip between one member and all others may have been lost. Members may also disagree about which
    /// member coordinates a name.
    pub(super) fn disturb_all(&mut self, slot: usize) {
        self.regroup();
        (0..SLOTS).filter(|&other| other != slot).for_each(|other| self.disturb(slot, other));
    }

    /// Notes that members may disagree about the membership for a while.
    pub(super) fn regroup(&mut self) {
        self.views_changed = self.now;
        self.regrouped = self.now;
    }

    /// Notes that a process has a new cache update, which its connected peers must receive by gossip soon.
    pub(super) fn tell(&mut self, slot: usize, fact: FactId) {
        let Some(from) = self.end_of(slot) else { return };
        // Gossip takes two network hops to arrive, and the clocks differ by at most the time of one hop.
        let wait = 2 * self.plan.slowest();
        for other in (0..SLOTS).filter(|&other| other != slot) {
            if let Some(to) = self.end_of(other).filter(|_| self.in_touch(slot, other)) {
                self.after(wait, Event::Told { fact, from, to, since: self.now });
            }
        }
    }

    /// Returns the crashed processes to which some other process still has an open connection.
    pub(super) fn ghosts(&self) -> impl Iterator<Item = Run> {
        let sides = self.network.links.values().flat_map(|link| [(link, 0), (link, 1)]);
        sides.filter_map(|(link, side)| {
            let (near, far) = (link.ends[side], link.ends[1 - side]);
            (link.open[side] && self.runs(near) && !self.runs(far)).then_some(far.run)
        })
    }

    /// Returns since when these two processes have been among members that all see each other and ask the same
    /// coordinating member for permission to forward a bind. `None` if they are not.
    pub(super) fn together(&self, one: usize, other: Run) -> Option<Micros> {
        // Another member takes over the coordination of an unresponsive member's names only once that member is given
        // up. A bind may then have no time left to ask the new one. The manual allows an extra forwarded bind where
        // "the name moves to another".
        let since = (self.regrouped + VIEWS_SETTLE).max(self.silence_noticed) + 10 * self.plan.slowest();
        let asks =
            self.plan.coordination != super::plan::Coordination::Local && self.plan.coordinators_answer_in_time();
        let haunted = self.ghosts().any(|run| !self.seen_ending.contains(&run));
        let other = (0..SLOTS).find(|&slot| self.run_of(slot) == Some(other))?;
        let sees = |slot: usize| -> Vec<usize> {
            let linked = |to: usize| self.linked[slot][to] || self.linked[to][slot];
            (0..SLOTS).filter(|&to| to == slot || (self.processes[to].is_some() && linked(to))).collect()
        };
        let group = sees(one);
        // During a key rotation, members may hash a name with different keys, and so pick different coordinating
        // members for it.
        let hashes =
            |slot: usize| self.processes[slot].as_ref().map(|process| process.cache.hasher().name_key(b"probe"));
        let by = hashes(one);
        let stays =
            |slot: usize| hashes(slot) == by && self.processes[slot].as_ref().is_some_and(|process| !process.leaving);
        let whole = group.iter().all(|&slot| {
            stays(slot) && sees(slot) == group && group.iter().all(|&to| to == slot || self.in_touch(slot, to))
        });
        (asks && !haunted && self.now > since && whole && group.contains(&other)).then_some(since)
    }

    /// The checks after the quiet time at the end of a run.
    fn finish(&mut self) -> Result<(), String> {
        let alive = self.alive();
        let runs: Vec<Run> = alive.iter().filter_map(|&slot| self.run_of(slot)).collect();
        self.model.finish(|run| runs.contains(&run))?;
        if let Some(exact) = &self.exact_model {
            exact.totals(Duration::from_micros(self.plan.duration))?;
        }
        for &slot in &alive {
            self.settled(slot)?;
            self.sees_exactly(slot, &alive)?;
        }
        self.clocks_agree(&alive)?;
        self.hold_the_same(&alive)?;
        self.answer_the_same(&alive)
    }

    fn settled(&self, slot: usize) -> Result<(), String> {
        let Some(process) = &self.processes[slot] else { return Ok(()) };
        let stats = process.cache.stats();
        if !process.joined {
            return Err(format!("node {slot} never joined"));
        }
        if stats.leases_lost + (stats.in_flight + stats.waiting) as u64 != 0 {
            return Err(format!("node {slot} holds leases for ever: {stats:?}"));
        }
        let waiting = (process.parked.len(), process.asking.len(), process.upstream.len());
        if waiting != (0, 0, 0) {
            return Err(format!("node {slot} has sessions that wait for ever (parked, asking, sent): {waiting:?}"));
        }
        Ok(())
    }

    fn sees_exactly(&self, slot: usize, alive: &[usize]) -> Result<(), String> {
        let Some(process) = &self.processes[slot] else { return Ok(()) };
        let mut seen: Vec<&str> = process
            .node
            .members()
            .filter(|member| member.state() == State::Alive)
            .map(|member| &*member.name)
            .collect();
        seen.sort_unstable();
        let others: Vec<String> =
            alive.iter().filter(|&&other| other != slot).map(|&other| super::process::name_of(other)).collect();
        if seen != others {
            return Err(format!("node {slot} sees {seen:?} alive, and {others:?} are"));
        }
        let all = process.node.members().count();
        if self.now - self.views_changed > 70 * SECOND && all != others.len() {
            return Err(format!("node {slot} remembers {all} members of which only {} are left", others.len()));
        }
        Ok(())
    }

    fn clocks_agree(&self, alive: &[usize]) -> Result<(), String> {
        let ticks: BTreeMap<usize, u64> = alive.iter().map(|&slot| (slot, self.tick(slot).0)).collect();
        let (low, high) = (ticks.values().min().copied().unwrap_or(0), ticks.values().max().copied().unwrap_or(0));
        if high - low > self.plan.slowest() / MILLISECOND + 2 {
            return Err(format!("clocks are {} ms apart: {ticks:?}", high - low));
        }
        Ok(())
    }

    fn hold_the_same(&self, alive: &[usize]) -> Result<(), String> {
        if alive.len() < 2 {
            return Ok(());
        }
        let now = alive.iter().map(|&slot| self.tick(slot)).max().unwrap_or_default();
        let cut = Tick(now.0.saturating_sub(20_000));
        let roots: Vec<u64> = alive
            .iter()
            .filter_map(|&slot| self.processes[slot].as_ref())
            .map(|process| process.cache.tree(cut, now).root())
            .collect();
        if roots.windows(2).any(|pair| pair[0] != pair[1]) {
            return Err(format!("nodes {alive:?} do not hold the same: {}", self.differences(alive, cut, now)));
        }
        Ok(())
    }

    fn differences(&self, alive: &[usize], cut: Tick, now: Tick) -> String {
        let leaves: Vec<u16> = (0..=u16::MAX).collect();
        let mut text = String::new();
        for &slot in alive {
            if let Some(process) = &self.processes[slot] {
                let facts = process.cache.on_leaves(&leaves, cut, now);
                text += &format!("\n  node {slot} (run {}) at {now:?}: {facts:?}", process.run);
            }
        }
        text
    }

    /// Checks that all nodes reject from their caches whatever one of them rejects. Failures that expire within a
    /// second are skipped. A node that grants the password an extra attempt is skipped too, because only nodes that
    /// have seen the directory reject all users do that.
    fn answer_the_same(&mut self, alive: &[usize]) -> Result<(), String> {
        let pairs: Vec<Pair> = self.model.pairs().collect();
        let now = alive.iter().map(|&slot| self.tick(slot)).max().unwrap_or_default();
        let soon = now.after(Duration::from_secs(1));
        for pair in pairs {
            let mut answers = Vec::new();
            for &slot in alive {
                let process = self.process(slot)?;
                let answer = process.refuses(pair, now).zip(process.refuses(pair, soon));
                answers.extend(answer.map(|(now, soon)| (slot, now, soon)));
            }
            let firmly = answers.iter().find(|(_, now, soon)| *now && *soon);
            let not = answers.iter().find(|(_, now, soon)| !*now && !*soon);
            if let (Some((one, ..)), Some((other, ..))) = (firmly, not) {
                return Err(format!("node {one} refuses {pair:?} and node {other} does not"));
            }
            self.report.agreed += u64::from(firmly.is_some() && alive.len() > 1);
        }
        Ok(())
    }
}
