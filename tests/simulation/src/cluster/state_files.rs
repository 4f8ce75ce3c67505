//! State files: members save them, restart alone or all together, and restore them with the product's own code.

use bindproxy::server::state_file::format::{self, Unreadable};
use bindproxy_core::cluster::message::MemberPhase;
use bindproxy_core::store::{Role, Saved};
use bindproxy_core::time::Tick;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::Fault;
use super::model::Run;
use super::plan::{Action, MILLISECOND, Micros, Plan, SECOND, SLOTS, Trouble};
use super::process::Clock;
use super::world::{WALL, World};

const HOUR: Micros = 3_600 * SECOND;

/// A state file, and what only the simulation knows about it.
#[derive(Clone, Debug)]
pub(super) struct File {
    saved: Saved,
    key: [u8; 32],
    run: Run,
    written: Micros,
}

/// What the checks must know about the start of a process.
#[derive(Debug, Default)]
pub(super) struct Restart {
    /// The state file that the process has opened but not restored yet.
    waiting: Option<File>,
    pub(super) has_restored: bool,
    /// By how many milliseconds the process's clock should be ahead of virtual time until it joins.
    offset: i64,
    /// Whether the host's clock was set while the process was down, or the process has met a member with another time.
    is_in_doubt: bool,
    /// Whether this process or one that it has replaced has met another member. If not, it represents a proxy without a
    /// cluster.
    has_met_others: bool,
}

impl Restart {
    pub(super) fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }
}

impl Plan {
    /// Gives the members state files, and adds restarts.
    pub(super) fn add_restarts(&mut self, random: &mut ChaCha8Rng) {
        // A crash leaves a state file that is at most one save interval old.
        self.save_interval = Some([1, 1, 7, 20][random.random_range(0..4)] * SECOND);
        let apart = [MILLISECOND, 8 * SECOND, 2 * HOUR, 2 * HOUR][random.random_range(0..4)];
        self.skew = std::array::from_fn(|_| 4 * HOUR + random.random_range(0..apart));
        let joins = self.troubles.iter().filter(|(_, trouble)| matches!(trouble, Trouble::Join { .. }));
        let slots = self.first + joins.count();
        let latest = self.duration;
        // Leave time for the last members to restart and serve.
        self.duration += 25 * SECOND;
        let sets_clocks = random.random_bool(0.3);
        if !sets_clocks && slots > 1 && random.random_bool(0.25) {
            self.begin_with_one_proxy(slots, random.random_range(15 * SECOND..latest), random);
        }
        for _ in 0..random.random_range(1..3) {
            let at = random.random_range(15 * SECOND..latest);
            let one = random.random_range(0..slots);
            let restarted = if random.random_bool(0.6) { 0..slots } else { one..one + 1 };
            let crashes = random.random_bool(0.5);
            let spread = [50 * MILLISECOND, 3 * SECOND, 12 * SECOND][random.random_range(0..3)];
            for slot in restarted {
                let again = Some(100 * MILLISECOND + random.random_range(0..spread));
                let silent = random.random_bool(0.5);
                let end = if crashes { Trouble::Kill { slot, silent, again } } else { Trouble::Leave { slot, again } };
                self.troubles.push((at, end));
                if sets_clocks && random.random_bool(0.5) {
                    let most = [4 * SECOND, 50 * SECOND, HOUR][random.random_range(0..3)];
                    let by = random.random_range(0..most);
                    let by = if random.random_bool(0.5) { by.cast_signed() } else { -by.cast_signed() };
                    // A member that leaves gracefully has usually written its state file within this time.
                    let down = if crashes { 50 * MILLISECOND } else { 4 * SECOND };
                    self.troubles.push((at + down, Trouble::SetHostClock { slot, by }));
                }
            }
            self.void_failures_around(at, random);
        }
    }

    /// The first process runs alone. It restarts at `at`, and the others start before or after it is back.
    fn begin_with_one_proxy(&mut self, slots: usize, at: Micros, random: &mut ChaCha8Rng) {
        self.first = 1;
        self.troubles.retain(|(_, trouble)| !matches!(trouble, Trouble::Join { .. }));
        self.troubles.push((at, Trouble::Leave { slot: 0, again: Some(0) }));
        for slot in 1..slots {
            let wait = if random.random_bool(0.3) { 5 * SECOND } else { random.random_range(SECOND..8 * SECOND) };
            self.troubles.push((at + wait, Trouble::Join { slot }));
        }
        self.void_failures_around(at, random);
    }

    /// Adds flushes and password changes that are missing from some state files.
    fn void_failures_around(&mut self, at: Micros, random: &mut ChaCha8Rng) {
        for _ in 0..random.random_range(0..3) {
            let action = [Action::Flush, Action::FlushAll, Action::Change { through: true }][random.random_range(0..3)];
            let at = random.random_range(at - 3 * SECOND..at + 12 * SECOND);
            self.actions.push((at, random.random_range(0..self.names), action));
        }
    }
}

impl World {
    fn host_time(&self, slot: usize) -> Tick {
        Tick((WALL + self.now + self.plan.skew[slot]) / MILLISECOND)
    }

    /// How far members' clocks may differ and still count as synchronized: two message delays, plus the clock drift of
    /// a whole simulation run.
    pub(super) fn one_time(&self) -> Micros {
        2 * self.plan.slowest() + 30 * MILLISECOND
    }

    /// Writes the state file of a process, if it has one and has joined.
    pub(super) fn save(&mut self, slot: usize) {
        let Some(process) = self.processes[slot].as_ref().filter(|process| process.joined) else { return };
        if self.plan.save_interval.is_none() {
            return;
        }
        let by = if process.restart.has_met_others { Role::Member } else { Role::Single };
        let saved = process.cache.save(by, || (self.tick(slot), self.host_time(slot)));
        let has_new_key = process.cache.hasher().key_ids().1.is_some();
        let key = [if has_new_key { 2 } else { 1 }; 32];
        self.files[slot] = Some(File { saved, key, run: process.run, written: self.now });
    }

    /// Opens the state file of a process that has just started.
    pub(super) fn open_file(&mut self, slot: usize) -> Result<(), String> {
        let (now, host_time) = (self.now, self.host_time(slot));
        let is_set = |(_, trouble): &(Micros, Trouble)| matches!(trouble, Trouble::SetHostClock { .. });
        // A proxy without a cluster can rely only on its host's clock, so it is not simulated in runs that change a
        // host's clock.
        let has_met_others = self.plan.troubles.iter().any(is_set);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        process.restart = Restart { offset: offset(host_time, now), has_met_others, ..Restart::default() };
        let Some(file) = self.files[slot].clone() else { return Ok(()) };
        let contents = format::seal(&file.saved, &file.key, [0; 12]).map_err(|error| error.to_string())?;
        let keys: &[&[u8; 32]] = if self.stage == 0 { &[&[1; 32]] } else { &[&[2; 32], &[1; 32]] };
        let was_set_by = offset(host_time, now) - offset(file.saved.host_time, file.written);
        let saved = match format::open(&contents, keys, host_time) {
            Ok(saved) => saved,
            Err(Unreadable::FromTheFuture) if was_set_by < -60_000 => return Ok(()),
            Err(error) => return Err(format!("node {slot} cannot read its state file: {error}")),
        };
        if was_set_by < -1 {
            self.model.clock_was_set_back((was_set_by.unsigned_abs() * MILLISECOND).min(now - file.written));
        }
        process.restart.is_in_doubt = was_set_by.abs() > 1;
        if file.saved.by == Role::Member {
            process.restart.has_met_others = true;
            process.restart.offset = offset(file.saved.at, file.written) + was_set_by;
        }
        process.restart.waiting = Some(file);
        match self.fault {
            Some(Fault::FilesAreIgnored) => {}
            Some(Fault::FilesKeepTheirStamps) => {
                saved.facts.iter().for_each(|fact| drop(process.cache.merge(fact, host_time)));
            }
            _ => {
                let time = saved.first_time_of_member(host_time);
                process.clock = Clock::new(now, time.0 * MILLISECOND, self.plan.drift[slot]);
                process.node.restore_when_joined(saved.into_restorable(time, host_time));
            }
        }
        Ok(())
    }

    /// Notes that a process has received a message from another member.
    pub(super) fn meets(&mut self, slot: usize, other: usize) {
        let theirs = self.processes[other].as_ref().map(|process| match process.node.phase() {
            MemberPhase::Joining => (process.restart.offset, process.restart.is_in_doubt),
            MemberPhase::Joined | MemberPhase::Leaving => (offset(self.tick(other), self.now), false),
        });
        let one_time = self.one_time() / MILLISECOND;
        let Some(process) = &mut self.processes[slot] else { return };
        let restart = &mut process.restart;
        restart.has_met_others = true;
        restart.is_in_doubt |= theirs.is_none_or(|(offset, doubt)| doubt || offset.abs_diff(restart.offset) > one_time);
    }

    /// Tells the reference model what a process must know from its state file, once the process has joined the cluster.
    pub(super) fn note_restored(&mut self, slot: usize) {
        let (now, one_time) = (self.now, self.one_time());
        let Some(process) = &mut self.processes[slot] else { return };
        if process.node.phase() != MemberPhase::Joined {
            return;
        }
        let Some(file) = process.restart.waiting.take() else { return };
        process.restart.has_restored = true;
        let (run, started) = (process.run, process.started);
        // A timestamp that was delayed in transit is wrong by that delay.
        let has_stalled = self.plan.troubles.iter().any(|(at, trouble)| match trouble {
            Trouble::Partition { lasts, .. } | Trouble::Split { lasts, .. } | Trouble::Hang { lasts, .. } => {
                *at <= now && at + lasts + SECOND >= started
            }
            _ => false,
        });
        // The state file of a proxy without a cluster can be restored exactly, whatever the cluster's clock shows.
        let is_exact = !has_stalled && (!process.restart.is_in_doubt || file.saved.by == Role::Single);
        self.note(|| format!("run {run} (node {slot}) restores {file:?}, exactly: {is_exact}"));
        self.report.restored += 1;
        self.report.restored_exactly += u64::from(is_exact);
        self.model.restores(run, file.run, file.written, is_exact, one_time, now);
        if !is_exact {
            // The cache clearings in the state file may take effect as if they happened now.
            self.model.may_have_purged_all(now, self.tick(slot));
        }
        (0..SLOTS).filter(|&other| other != slot).for_each(|other| self.disturb(slot, other));
    }
}

/// Returns by how many milliseconds a clock that shows `tick` is ahead of virtual time.
fn offset(tick: Tick, now: Micros) -> i64 {
    tick.0.cast_signed() - (now / MILLISECOND).cast_signed()
}
