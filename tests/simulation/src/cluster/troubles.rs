//! Connections, and the faults that affect connections and processes.

use std::time::Duration;

use bindproxy_core::cluster::event::{Direction, LinkId, NodeEvent};
use bindproxy_core::cluster::message::{Hello, Message};
use bindproxy_core::cluster::wire;
use bindproxy_core::store::Fact;
use rand::RngExt;

use super::Fault;
use super::input::Input;
use super::network::{End, Parcel};
use super::plan::{Coordination, MILLISECOND, Micros, SECOND, SLOTS, Trouble};
use super::process::{Clock, Dial, Process, Start, store_policy};
use super::session::REQUEST_TIMEOUT;
use super::world::{Event, WALL, World};

/// A connection is closed after it has received nothing for this long.
const SILENCE: Micros = 6 * SECOND;
pub(super) const LATEST_ECHO: Micros = 5 * SECOND;
/// The interval of the cluster protocol's timer tick.
const BEAT: Micros = 500 * MILLISECOND;

impl World {
    pub(super) fn trouble(&mut self, trouble: Trouble) {
        self.note(|| format!("trouble: {trouble:?}"));
        match trouble {
            Trouble::Partition { side, both, lasts } => {
                let others = (0..SLOTS).filter(|slot| !side.contains(slot));
                let pairs: Vec<_> = others.flat_map(|other| side.iter().map(move |&slot| (slot, other))).collect();
                self.block(pairs, both, lasts);
            }
            Trouble::Split { between, both, lasts } => self.block(vec![between], both, lasts),
            Trouble::Break { between: (one, other) } => {
                for link in self.network.between(one, other) {
                    self.break_link(link);
                }
            }
            Trouble::Kill { slot, silent, again } => {
                self.kill(slot, silent);
                self.start_again(slot, again);
            }
            Trouble::KillHolder { again } => self.doomed = Some(again),
            Trouble::Leave { slot, again } => {
                if self.processes[slot].as_ref().is_some_and(|process| process.joined && !process.leaving) {
                    self.later(slot, 0, Input::Leave);
                    self.start_again(slot, again.map(|again| again + 5 * SECOND));
                }
            }
            Trouble::Join { slot } => self.after(0, Event::Start { slot }),
            Trouble::Hang { slot, lasts } => {
                let Some(process) = self.processes[slot].as_mut().filter(|process| !process.hung) else { return };
                process.hung = true;
                let run = process.run;
                self.hold_up_all(slot);
                self.after(lasts, Event::Resume { slot, run, hung_for: lasts });
            }
            Trouble::Rotate { pause } => {
                self.stage = 1;
                for slot in 0..SLOTS {
                    self.later(slot, pause * slot as Micros, Input::Rotate);
                }
            }
            Trouble::SetHostClock { slot, by } => self.plan.skew[slot] = self.plan.skew[slot].saturating_add_signed(by),
            Trouble::Roll { pause } => {
                // Replace the processes one after the other, each once its predecessor is back or enough time has
                // passed.
                for slot in 0..SLOTS {
                    if self.processes[slot].is_some() {
                        let at = (pause + 6 * SECOND) * slot as Micros;
                        self.after(at, Event::Trouble(Trouble::Leave { slot, again: Some(pause / 4) }));
                    }
                }
            }
        }
    }

    fn start_again(&mut self, slot: usize, again: Option<Micros>) {
        if let Some(again) = again {
            self.after(again, Event::Start { slot });
        }
    }

    fn block(&mut self, pairs: Vec<(usize, usize)>, both: bool, lasts: Micros) {
        let back: Vec<_> = if both { pairs.iter().map(|&(one, other)| (other, one)).collect() } else { Vec::new() };
        let all: Vec<(usize, usize)> = pairs.into_iter().chain(back).collect();
        for &(from, to) in &all {
            self.network.block(from, to);
            self.disturb(from, to);
        }
        self.regroup();
        // Every network fault ends before the quiet period at the end of the run.
        let until = (self.now + lasts).min(self.plan.duration);
        self.at(until, Event::Heal(all));
    }

    pub(super) fn heal(&mut self, pairs: &[(usize, usize)]) {
        self.note(|| "octets flow again".to_owned());
        self.regroup();
        for &(from, to) in pairs {
            // TCP retransmits with growing intervals, and new data waits behind the data that was held up.
            let longest = 200 * MILLISECOND;
            self.disturb_until(from, to, self.now + longest);
            for (link, end, parcel) in self.network.unblock(from, to) {
                let wait = self.random.random_range(0..longest);
                self.dispatch(link, end, parcel, wait);
            }
        }
    }

    pub(super) fn start(&mut self, slot: usize) -> Result<(), String> {
        if self.processes[slot].is_some() {
            return Ok(());
        }
        let run = self.next_run;
        self.next_run += 1;
        let clock = Clock::new(self.now, WALL + self.now + self.plan.skew[slot], self.plan.drift[slot]);
        let process = Process::new(Start {
            slot,
            run,
            node: self.random.random(),
            stage: self.stage,
            clock,
            policy: store_policy(&self.plan, self.fault, self.stage),
            now: self.now,
            lease_life: Duration::from_micros(REQUEST_TIMEOUT + 2 * SECOND),
        });
        self.processes[slot] = Some(process);
        self.open_file(slot)?;
        let hello = self.hello(slot);
        self.note(|| format!("run {run} begins as node {slot}, {hello:?}"));
        self.listed[slot] = true;
        for other in 0..SLOTS {
            self.look_at_links(slot, other);
            self.look_at_links(other, slot);
        }
        self.disturb_all(slot);
        if self.plan.is_clustered {
            self.later(slot, self.random_below(BEAT), Input::Beat);
            self.later(slot, self.random_below(20 * MILLISECOND), Input::Resolve);
        } else {
            self.joined(slot, true);
        }
        self.later(slot, self.plan.sweep_interval, Input::Sweep);
        if let Some(interval) = self.plan.save_interval {
            self.later(slot, interval, Input::Save { interval });
        }
        Ok(())
    }

    fn random_below(&self, bound: Micros) -> Micros {
        // This value does not affect the simulation's checks, so it need not be truly random.
        (self.now * 7919 + 104_729) % bound
    }

    /// A process ends on its own, and its connections with it.
    pub(super) fn end(&mut self, slot: usize, silent: bool) {
        let Some(process) = self.processes[slot].take() else { return };
        self.note(|| format!("run {} (node {slot}) ends", process.run));
        self.disturb_all(slot);
        for attempt in process.upstream.keys() {
            self.model.abandoned(*attempt, self.now);
        }
        for (link, end) in self.network.of_run(process.run) {
            if let Some(link) = self.network.links.get_mut(&link) {
                link.open[end] = false;
            }
            if !silent {
                self.dispatch(link, end, Parcel::Close, 0);
            }
            // If the other end still has the connection open, it has not noticed the exit yet.
            if self.network.links.get(&link).is_some_and(|link| link.open == [false; 2]) {
                self.unlinked(link);
            }
        }
        self.listed[slot] = self.plan.static_list;
    }

    /// A process crashes. If all others notice at once, new members take over the coordination of its names, and at no
    /// moment may two of them send the same bind to the directory.
    fn kill(&mut self, slot: usize, silent: bool) {
        let Some(run) = self.run_of(slot) else { return };
        let mut others = (0..SLOTS).filter(|&other| other != slot && self.processes[other].is_some());
        // With `coordination: Lease`, a bind skips one unresponsive coordinating member. If the next is unresponsive
        // too, each member forwards the password itself.
        let is_second_silent =
            silent && self.plan.coordination == Coordination::Lease && self.ghosts().next().is_some();
        let is_seen = !is_second_silent && others.all(|other| self.in_touch(slot, other));
        let regrouped = self.regrouped;
        self.end(slot, silent);
        if is_seen {
            self.regrouped = regrouped;
            self.seen_ending.insert(run);
            self.model.lost(self.now);
        }
    }

    pub(super) fn resume(&mut self, slot: usize, run: u32, hung_for: Micros) -> Result<(), String> {
        let Some(process) = self.processes[slot].as_mut().filter(|process| process.run == run) else {
            return Ok(());
        };
        process.hung = false;
        process.leave_deadline += hung_for;
        let late = std::mem::take(&mut process.late);
        let is_joining = !process.joined;
        if is_joining && self.processes.iter().flatten().all(|other| !other.joined) {
            self.model.clock_was_adopted_late(hung_for);
        }
        self.note(|| format!("run {run} (node {slot}) goes on, with {} things to take in", late.len()));
        self.hold_up_all(slot);
        for input in late {
            self.input(slot, run, input)?;
        }
        Ok(())
    }

    pub(super) fn beat(&mut self, slot: usize) -> Result<(), String> {
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let run = process.run;
        let silent: Vec<LinkId> = self
            .network
            .of_run(run)
            .into_iter()
            .map(|(link, _)| link)
            .filter(|link| process.heard.get(link).is_some_and(|&heard| self.now > heard + SILENCE))
            .collect();
        for link in silent {
            self.silence_noticed = self.now;
            self.close(slot, link, "nothing is heard")?;
        }
        self.later(slot, BEAT, Input::Beat);
        self.node(slot, NodeEvent::Ticked)
    }

    /// Runs discovery, and dials the peers that are not dialled yet.
    pub(super) fn resolve(&mut self, slot: usize) -> Result<(), String> {
        let others: Vec<usize> = (0..SLOTS).filter(|&other| other != slot && self.listed[other]).collect();
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let fresh: Vec<usize> = others.iter().copied().filter(|other| !process.dials.contains_key(other)).collect();
        for other in fresh {
            self.dial(slot, other);
        }
        let pause = 5 * SECOND + self.random.random_range(0..SECOND);
        self.later(slot, pause, Input::Resolve);
        self.node(slot, NodeEvent::Discovered { others: others.len() })
    }

    pub(super) fn dial(&mut self, slot: usize, other: usize) {
        let there_and_back = 2 * (self.plan.latency[slot][other] + self.plan.latency[other][slot]);
        let flows = self.network.flows(slot, other) && self.network.flows(other, slot);
        let (from, to) = (self.end_of(slot), self.end_of(other));
        let listed = self.listed[other];
        let Some(process) = &mut self.processes[slot] else { return };
        if matches!(process.dials.get(&other), Some(Dial::Up(_))) {
            return;
        }
        if process.leaving || !listed {
            process.dials.remove(&other);
            return;
        }
        process.dials.insert(other, Dial::Trying);
        match (from, to) {
            (Some(from), Some(to)) if flows => self.after(there_and_back, Event::Establish { from, to }),
            _ => self.dial_again(slot, other),
        }
    }

    fn dial_again(&mut self, slot: usize, other: usize) {
        let Some(process) = &mut self.processes[slot] else { return };
        process.failed_dials = (process.failed_dials + 1).min(6);
        let most = ((100 * MILLISECOND) << process.failed_dials).min(5 * SECOND);
        process.dials.insert(other, Dial::Trying);
        let wait = self.random.random_range(most / 2..most);
        self.later(slot, wait, Input::Dial { slot: other });
    }

    /// Completes the handshake, unless a fault has interrupted it.
    pub(super) fn establish(&mut self, from: End, to: End) {
        if !self.runs(from) {
            return;
        }
        let flows = self.network.flows(from.slot, to.slot) && self.network.flows(to.slot, from.slot);
        let hellos = (self.hello(from.slot), self.hello(to.slot));
        let (true, true, (Some(mine), Some(theirs))) = (flows, self.runs(to), hellos) else {
            return self.dial_again(from.slot, to.slot);
        };
        let link = self.network.connect(from, to);
        if let Some(process) = &mut self.processes[from.slot] {
            process.failed_dials = 0;
            process.dials.insert(to.slot, Dial::Up(link));
        }
        let accepted = Input::Linked { link, direction: Direction::Accepted, hello: mine };
        let dialled = Input::Linked { link, direction: Direction::Dialled, hello: theirs };
        self.travel(link, 0, accepted, 0);
        self.travel(link, 1, dialled, 0);
    }

    /// The greeting of a process, if it is able to answer.
    fn hello(&self, slot: usize) -> Option<Hello> {
        let process = self.processes[slot].as_ref().filter(|process| !process.hung)?;
        Some(process.node.hello(&process.cache, process.clock.tick(self.now)))
    }

    pub(super) fn link_is_up(
        &mut self,
        slot: usize,
        link: LinkId,
        direction: Direction,
        hello: Hello,
    ) -> Result<(), String> {
        let now = self.now;
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let run = process.run;
        let Some(end) = self.network.end_of(link, run) else { return Ok(()) };
        process.heard.insert(link, now);
        self.note(|| format!("run {run} (node {slot}): link {} is up, {direction:?}: {:?}", link.0, hello.node));
        if let Some(other) = self.network.links.get(&link).map(|link| link.ends[1 - end].slot) {
            self.meets(slot, other);
            self.linked_both(link);
            self.disturb(slot, other);
            self.regroup();
        }
        self.node(slot, NodeEvent::Linked { link, direction, hello })
    }

    /// Marks a connection as up at both ends.
    fn linked_both(&mut self, id: LinkId) {
        let Some(link) = self.network.links.get_mut(&id) else { return };
        link.up += 1;
        let [from, to] = link.ends;
        self.look_at_links(from.slot, to.slot);
    }

    /// Updates whether `from` has a connection to `to` that is up at both ends.
    fn look_at_links(&mut self, from: usize, to: usize) {
        let ends = (self.end_of(from), self.end_of(to));
        self.linked[from][to] = match ends {
            (Some(from), Some(to)) => {
                self.network.links.values().any(|link| link.up == 2 && !link.broken && link.ends == [from, to])
            }
            _ => false,
        };
    }

    /// Handles a connection that one or both ends have closed.
    fn unlinked(&mut self, id: LinkId) {
        let Some(link) = self.network.links.get_mut(&id) else { return };
        let [from, to] = link.ends;
        link.up = 0;
        self.look_at_links(from.slot, to.slot);
        if self.runs(from) && self.runs(to) {
            self.regroup();
            self.disturb(from.slot, to.slot);
        } else {
            self.views_changed = self.now;
            // Losing the connection to a crashed process does not trigger a comparison of caches (anti-entropy) with
            // its successor.
            self.hold_up(from.slot, to.slot, self.now);
        }
        self.network.forget_closed(id);
    }

    pub(super) fn link_is_down(&mut self, slot: usize, id: LinkId) -> Result<(), String> {
        if self.fault == Some(Fault::EndsAreUnnoticed) {
            return Ok(());
        }
        let Some(run) = self.run_of(slot) else { return Ok(()) };
        let Some(end) = self.network.end_of(id, run) else { return Ok(()) };
        self.note(|| format!("run {run} (node {slot}): link {} is down", id.0));
        if let Some(link) = self.network.links.get_mut(&id) {
            link.open[end] = false;
        }
        self.unlinked(id);
        self.link_is_lost(slot, id)
    }

    /// Handles the loss of a connection at a process, whichever end closed it.
    fn link_is_lost(&mut self, slot: usize, id: LinkId) -> Result<(), String> {
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        process.heard.remove(&id);
        let dialled: Vec<usize> =
            process.dials.iter().filter(|&(_, &dial)| dial == Dial::Up(id)).map(|(&other, _)| other).collect();
        for other in dialled {
            self.dial_again(slot, other);
        }
        self.node(slot, NodeEvent::Unlinked { link: id })
    }

    /// A process closes a connection.
    pub(super) fn close(&mut self, slot: usize, id: LinkId, why: &'static str) -> Result<(), String> {
        if self.fault == Some(Fault::EndsAreUnnoticed) {
            return Ok(());
        }
        let Some(run) = self.run_of(slot) else { return Ok(()) };
        let Some(end) = self.network.end_of(id, run) else { return Ok(()) };
        self.note(|| format!("run {run} (node {slot}) closes link {}: {why}", id.0));
        if let Some(link) = self.network.links.get_mut(&id) {
            link.open[end] = false;
        }
        self.dispatch(id, end, Parcel::Close, 0);
        self.unlinked(id);
        self.link_is_lost(slot, id)
    }

    /// A connection breaks: what is on the way is lost, and both ends notice soon.
    fn break_link(&mut self, id: LinkId) {
        let Some(link) = self.network.links.get_mut(&id) else { return };
        let ends = link.ends;
        link.broken = true;
        self.look_at_links(ends[0].slot, ends[1].slot);
        self.disturb(ends[0].slot, ends[1].slot);
        self.regroup();
        for End { slot, run } in ends {
            let wait = self.random.random_range(0..100 * MILLISECOND);
            self.after(wait, Event::Process { slot, run, input: Input::Closed { link: id } });
        }
    }

    /// Sends a message of the node to some of its peers.
    pub(super) fn send_message(
        &mut self,
        slot: usize,
        links: &[LinkId],
        message: Message,
        repairable: bool,
    ) -> Result<(), String> {
        let Some(run) = self.run_of(slot) else { return Ok(()) };
        if self.lost(&message) {
            return Ok(());
        }
        let message = self.through_octets(message)?;
        self.note_detail(|| format!("node {slot}: to {links:?}: {message:?}"));
        if matches!(message, Message::Compare { .. }) {
            self.last_compared[slot] = links.first().copied();
        }
        for &id in links {
            let Some(end) = self.network.end_of(id, run) else { continue };
            self.report.messages += 1;
            let full = repairable
                && self.plan.faults.overflow > 0.0
                && !self.peace
                && self.random.random_bool(self.plan.faults.overflow);
            if full {
                self.overflow(slot, id, end);
                continue;
            }
            self.dispatch(id, end, Parcel::Message(Box::new(message.clone())), 0);
            if self.plan.echoes && matches!(message, Message::Facts { .. }) && self.random.random_bool(0.2) {
                self.echo(id, end, message.clone());
            }
        }
        Ok(())
    }

    /// Delivers a message a second time within a few seconds, after whatever was sent since.
    fn echo(&mut self, id: LinkId, end: usize, message: Message) {
        let Some(link) = self.network.links.get(&id) else { return };
        let End { slot, run } = link.ends[1 - end];
        let wait = self.random.random_range(MILLISECOND..LATEST_ECHO);
        let input = Input::Message { link: id, message: Box::new(message) };
        self.after(wait, Event::Process { slot, run, input });
    }

    /// Whether an injected bug drops this message.
    fn lost(&self, message: &Message) -> bool {
        match self.fault {
            Some(Fault::ConclusionsAreLost) => matches!(message, Message::Concluded { .. }),
            Some(Fault::FactsAreLost) => matches!(message, Message::Facts { .. } | Message::Compare { .. }),
            _ => false,
        }
    }

    /// Encodes and decodes a message, if the scenario of this seed asks for that.
    fn through_octets(&mut self, message: Message) -> Result<Message, String> {
        if !self.plan.octets {
            return Ok(message);
        }
        let mut octets = Vec::new();
        wire::encode(&message, &mut octets).map_err(|error| format!("{message:?} cannot be written: {error}"))?;
        let frame = octets.get(wire::LENGTH_FIELD_BYTES..).unwrap_or_default();
        wire::decode(frame).map_err(|error| format!("{message:?} cannot be read: {error}"))
    }

    fn overflow(&mut self, slot: usize, id: LinkId, end: usize) {
        let Some(link) = self.network.links.get_mut(&id) else { return };
        let other = link.ends[1 - end].slot;
        if !std::mem::replace(&mut link.overflowed[end], true) {
            let wait = self.random.random_range(MILLISECOND..500 * MILLISECOND);
            self.later(slot, wait, Input::Drained { link: id });
        }
        self.note(|| format!("node {slot}: no room for facts on link {}", id.0));
        self.disturb(slot, other);
    }

    pub(super) fn drained(&mut self, slot: usize, id: LinkId) -> Result<(), String> {
        let Some(run) = self.run_of(slot) else { return Ok(()) };
        let Some(end) = self.network.end_of(id, run) else { return Ok(()) };
        if let Some(link) = self.network.links.get_mut(&id) {
            link.overflowed[end] = false;
            let other = link.ends[1 - end].slot;
            self.disturb(slot, other);
        }
        self.node(slot, NodeEvent::Drained { link: id })
    }

    /// Sends data from one end of a connection, unless the connection is stalled.
    fn dispatch(&mut self, id: LinkId, end: usize, parcel: Parcel, wait: Micros) {
        if let Some(parcel) = self.network.stall(id, end, parcel) {
            let input = match parcel {
                Parcel::Message(message) => Input::Message { link: id, message },
                Parcel::Close => Input::Closed { link: id },
            };
            self.travel(id, end, input, wait);
        }
    }

    fn travel(&mut self, id: LinkId, end: usize, input: Input, wait: Micros) {
        let Some(link) = self.network.links.get(&id) else { return };
        let (from, to) = (link.ends[end], link.ends[1 - end]);
        if link.broken {
            return;
        }
        let jitter = self.random.random_range(0..=self.plan.jitter);
        let takes = self.plan.latency[from.slot][to.slot] + jitter + wait;
        let at = self.network.arrival(id, end, self.now, takes);
        let End { slot, run } = to;
        self.at(at, Event::Process { slot, run, input });
    }

    pub(super) fn joined(&mut self, slot: usize, complete: bool) {
        let Some(process) = &mut self.processes[slot] else { return };
        process.joined = true;
        let (run, started, copied_from) = (process.run, process.started, process.copied_from.clone());
        self.note(|| format!("run {run} (node {slot}) has joined, complete: {complete}"));
        let others: Vec<usize> = (0..SLOTS)
            .filter(|&other| other != slot && self.processes[other].as_ref().is_some_and(|other| other.joined))
            .collect();
        let runs: Vec<u32> = others.iter().filter_map(|&other| self.run_of(other)).collect();
        // The joining process may have copied its cache from a member that has since ended or is not yet ready. That
        // member may have lacked what all the others know.
        let has_copied_from_them = copied_from.iter().all(|source| runs.contains(source));
        if complete && has_copied_from_them && !others.is_empty() && self.told_all(&others, started) {
            self.model.knows_what_all_know(run, &runs, started, self.now);
        }
        self.disturb_all(slot);
    }
}

/// Applies an injected bug to a message at its receiver.
pub(super) fn spoil(fault: Option<Fault>, message: &mut Message) {
    let Message::Facts { facts, .. } = message else { return };
    match fault {
        Some(Fault::InvalidationsAreLost) => facts.retain(|fact| matches!(fact, Fact::Failure(_))),
        Some(Fault::LivesStartAnew) => {
            for fact in facts {
                if let Fact::Failure(failure) = fact {
                    failure.expires = failure.expires.after(Duration::from_secs(5));
                }
            }
        }
        _ => {}
    }
}
