//! The scenario of a cluster simulation, generated from a seed: the number of nodes, the network, and the faults with
//! their times.

use std::ops::Range;
use std::time::Duration;

use bindproxy::worker::settings::CLOCKS_APART;
use bindproxy_core::store::Servers;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::super::directory::{Kind, Settings};
use super::super::policy::Ttls;

/// Virtual time in microseconds since the start.
pub(super) type Micros = u64;

pub(super) const MILLISECOND: Micros = 1_000;
pub(super) const SECOND: Micros = 1_000_000;

/// The maximum number of nodes that run at the same time.
pub(super) const SLOTS: usize = 6;

/// `coordination` of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coordination {
    Lease,
    Strict,
    Local,
}

/// The rates of random network and directory faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct Faults {
    /// The directory loses requests and answers, is slow and sometimes busy; clients hang up.
    pub(super) directory: bool,
    /// The probability that gossip is dropped because the queue of a connection is full.
    pub(super) overflow: f64,
}

/// A fault or an operational event in the cluster.
#[derive(Clone, Debug)]
pub(super) enum Trouble {
    /// Traffic stops between the members in `side` and the others, in both directions or only outwards.
    Partition { side: Vec<usize>, both: bool, lasts: Micros },
    /// Traffic stops between two members, although both still reach the others.
    Split { between: (usize, usize), both: bool, lasts: Micros },
    /// All connections between two members break.
    Break { between: (usize, usize) },
    /// The process crashes. If `silent`, its connections are not even closed. It restarts after `again`, if that is
    /// set.
    Kill { slot: usize, silent: bool, again: Option<Micros> },
    /// The next process that sends an attempt to the directory crashes before the answer. It restarts after `again`, if
    /// that is set.
    KillHolder { again: Option<Micros> },
    /// The process leaves the cluster gracefully. It restarts after `again`, if that is set.
    Leave { slot: usize, again: Option<Micros> },
    /// A new member starts at a position (slot) that had no process.
    Join { slot: usize },
    /// The process is stopped, and goes on later.
    Hang { slot: usize, lasts: Micros },
    /// Every process gets the next hashing key, one after the other.
    Rotate { pause: Micros },
    /// Every process is replaced, one after the other.
    Roll { pause: Micros },
    /// The wall clock of a member's host is shifted by the given number of microseconds.
    SetHostClock { slot: usize, by: i64 },
}

/// Something that is done to an account.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Change { through: bool },
    Unlock,
    Flush,
    FlushAll,
}

/// A device, program or person.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) name: usize,
    /// The password that the client always sends. `None`: whichever password is correct at the moment.
    pub(super) password: Option<u32>,
    pub(super) version_2: bool,
    pub(super) every: Micros,
    /// How many binds at once.
    pub(super) at_once: u32,
    /// Whether the concurrent binds go to different nodes.
    pub(super) spread: bool,
}

/// The scenario of a simulation run, which is decided before the run starts.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// False for a pod without `cluster` in its configuration, which never runs the cluster protocol.
    pub(super) is_clustered: bool,
    pub(super) duration: Micros,
    pub(super) ttls: Ttls,
    pub(super) directory: Settings,
    pub(super) names: usize,
    pub(super) clients: Vec<Client>,
    pub(super) actions: Vec<(Micros, usize, Action)>,
    /// The number of members that run from the start.
    pub(super) first: usize,
    /// Whether the initial processes start one after the other (as in a StatefulSet) or all at once.
    pub(super) staggered: bool,
    /// Whether discovery always lists every member's address, as a static list does, or only while the member has a
    /// process.
    pub(super) static_list: bool,
    pub(super) troubles: Vec<(Micros, Trouble)>,
    pub(super) faults: Faults,
    /// The time in which the directory's password backend is down, so that it refuses every password.
    pub(super) checker_away: Range<Micros>,
    /// When the directory cannot be reached.
    pub(super) outage: Range<Micros>,
    pub(super) refuses_version_2: bool,
    /// Whether each name has its own directory server, so that no server comes under suspicion for rejecting many
    /// names. During a key rotation, the negative cache counts a name once for each hashing key, which `exact_model`
    /// does not imitate.
    pub(super) has_server_per_name: bool,
    pub(super) coordination: Coordination,
    /// One-way latency for each ordered pair of members, and how much it varies.
    pub(super) latency: [[Micros; SLOTS]; SLOTS],
    pub(super) jitter: Micros,
    /// How wrong each member's wall clock is, and how fast it runs (parts per million too fast).
    pub(super) skew: [Micros; SLOTS],
    pub(super) drift: [i64; SLOTS],
    /// The time that an event takes from a session to the cluster protocol thread.
    pub(super) hop: Micros,
    /// How long the cluster protocol thread batches messages before it sends them.
    pub(super) batch: Micros,
    /// Whether messages are encoded and decoded on their way.
    pub(super) octets: bool,
    /// Whether gossip messages are delivered a second time, late and out of order. TCP never does that, but the
    /// protocol must not rely on it.
    pub(super) echoes: bool,
    pub(super) sweep_interval: Micros,
    /// How often a process writes its state file. `None` if it has none.
    pub(super) save_interval: Option<Micros>,
    /// The quiet time at the end, without faults or clients.
    pub(super) peace: Micros,
}

impl Plan {
    pub(super) fn of_cluster(seed: u64, random: &mut ChaCha8Rng) -> Self {
        let ttl = [3, 8, 20][random.random_range(0..3)];
        let ttls = Ttls {
            ttl: Duration::from_secs(ttl),
            max_ttl: Duration::from_secs(ttl * [1, 4, 16][random.random_range(0..3)]),
            first_ttl: Duration::from_secs([1, 2][random.random_range(0..2)]),
            servers: if random.random_bool(0.3) { Servers::Several } else { Servers::One },
        };
        let duration = random.random_range(25..70) * SECOND;
        let slots = [1, 2, 2, 3, 3, 3, 3, 4, 4, 5, 6][random.random_range(0..11)];
        let names = random.random_range(1..4);
        let (slowest, jitter) = [
            (300, 50),
            (2 * MILLISECOND, 500),
            (20 * MILLISECOND, 5 * MILLISECOND),
            (200 * MILLISECOND, 20 * MILLISECOND),
        ][[0, 0, 1, 1, 1, 2, 2, 3][random.random_range(0..8)]];
        let mut latency = [[0; SLOTS]; SLOTS];
        latency.iter_mut().flatten().for_each(|latency| *latency = random.random_range(100..=slowest));
        let first = if random.random_bool(0.7) { slots } else { random.random_range(1..=slots) };
        let away_from = random.random_range(0..duration);
        let away = if names > 2 && random.random_bool(0.4) { random.random_range(SECOND..40 * SECOND) } else { 0 };
        let mut plan = Self {
            is_clustered: true,
            duration,
            checker_away: away_from..away_from + away,
            outage: 0..0,
            refuses_version_2: false,
            has_server_per_name: false,
            ttls,
            directory: directory(&[30, 600], 10, random),
            names,
            clients: Vec::new(),
            actions: Vec::new(),
            first,
            staggered: random.random_bool(0.5),
            static_list: random.random_bool(0.3),
            troubles: Vec::new(),
            faults: Faults {
                directory: random.random_bool(0.3),
                overflow: if random.random_bool(0.15) { 0.2 } else { 0.0 },
            },
            coordination: [
                Coordination::Lease,
                Coordination::Lease,
                Coordination::Lease,
                Coordination::Lease,
                Coordination::Strict,
                Coordination::Local,
            ][random.random_range(0..6)],
            latency,
            jitter,
            skew: std::array::from_fn(|_| random.random_range(0..3_600 * SECOND)),
            drift: std::array::from_fn(|_| random.random_range(-100..=100)),
            hop: random.random_range(5..100),
            batch: random.random_range(0..200),
            octets: seed.is_multiple_of(8),
            echoes: seed % 8 == 5,
            sweep_interval: 3 * SECOND,
            save_interval: None,
            peace: if random.random_bool(0.1) { 75 * SECOND } else { 30 * SECOND },
        };
        plan.populate(random);
        if slots > 1 && random.random_bool(0.7) {
            for _ in 0..random.random_range(1..4) {
                let at = random.random_range(12 * SECOND..duration);
                let trouble = plan.trouble(slots, random);
                plan.troubles.push((at, trouble));
            }
        }
        if plan.troubles.iter().any(|(_, trouble)| matches!(trouble, Trouble::Rotate { .. })) {
            // Disable the password backend's outage, because a success from before a key rotation does not clear
            // failures that were recorded after the rotation.
            plan.checker_away = 0..0;
        }
        for slot in first..slots {
            plan.troubles.push((random.random_range(5 * SECOND..duration), Trouble::Join { slot }));
        }
        plan
    }

    fn populate(&mut self, random: &mut ChaCha8Rng) {
        let changes = random.random_bool(0.5);
        for name in 0..self.names {
            for _ in 0..random.random_range(1..4) {
                // Clients use passwords 0 to 4. At first 0 is correct, and a password change may make another one
                // correct.
                let password = random.random_bool(0.75).then(|| random.random_range(0..5));
                let every = self.duration / random.random_range(4..30);
                let at_once = if random.random_bool(0.4) { random.random_range(2..9) } else { 1 };
                let (spread, version_2) = (random.random_bool(0.8), random.random_bool(0.2));
                self.clients.push(Client { name, password, version_2, every, at_once, spread });
            }
            for _ in 0..if changes { random.random_range(0..3) } else { 0 } {
                let action = Action::Change { through: random.random_bool(0.6) };
                self.actions.push((random.random_range(0..self.duration), name, action));
            }
            if random.random_bool(0.2) {
                self.actions.push((random.random_range(0..self.duration), name, Action::Unlock));
            }
            if random.random_bool(0.3) {
                let action = if random.random_bool(0.3) { Action::FlushAll } else { Action::Flush };
                self.actions.push((random.random_range(8 * SECOND..self.duration), name, action));
            }
        }
    }

    fn trouble(&self, slots: usize, random: &mut ChaCha8Rng) -> Trouble {
        let slot = random.random_range(0..slots);
        let other = (slot + random.random_range(1..slots)) % slots;
        let again = random.random_bool(0.75).then(|| random.random_range(50 * MILLISECOND..8 * SECOND));
        let lasts = if random.random_bool(0.4) {
            random.random_range(100 * MILLISECOND..5 * SECOND)
        } else {
            random.random_range(5 * SECOND..40 * SECOND)
        };
        let both = random.random_bool(0.6);
        match random.random_range(0..14) {
            0..=2 => {
                let side = (0..slots).filter(|&other| other == slot || random.random_bool(0.4)).collect();
                Trouble::Partition { side, both, lasts }
            }
            3 => Trouble::Split { between: (slot, other), both, lasts },
            4 => Trouble::Break { between: (slot, other) },
            5 | 6 => Trouble::Kill { slot, silent: random.random_bool(0.5), again },
            7 => Trouble::Leave { slot, again },
            8 => Trouble::Hang { slot, lasts: lasts.min(12 * SECOND) },
            9 | 10 => Trouble::KillHolder { again },
            11 => Trouble::Rotate { pause: random.random_range(100 * MILLISECOND..4 * SECOND) },
            _ => Trouble::Roll { pause: random.random_range(SECOND..6 * SECOND) },
        }
    }

    /// Whether there is only ever one process: a pod without a cluster, or a cluster of one member.
    pub(super) fn has_one_process(&self) -> bool {
        !self.is_clustered || (self.first == 1 && self.troubles.is_empty())
    }

    /// How far into the future a clearing of cached failures applies, to allow for clock skew.
    pub(super) fn max_clock_skew(&self) -> Duration {
        if self.is_clustered { CLOCKS_APART } else { Duration::ZERO }
    }

    /// The longest time that a message takes in a healthy network, including the hand-over between threads.
    pub(super) fn slowest(&self) -> Micros {
        let latency = self.latency.iter().flatten().max().copied().unwrap_or(0);
        latency + self.jitter + self.hop + self.batch + MILLISECOND
    }

    /// Whether a coordinating member's permission to forward a bind is certain to arrive before the deadline.
    pub(super) fn coordinators_answer_in_time(&self) -> bool {
        self.coordination == Coordination::Strict || 2 * self.slowest() < 90 * MILLISECOND
    }
}

/// Chooses a directory with one of these observation windows, whose lockouts last for `short_lock`, for a long time, or
/// forever. Times are in seconds.
pub(super) fn directory(windows: &[u64], short_lock: u64, random: &mut ChaCha8Rng) -> Settings {
    let window = Duration::from_secs(windows[random.random_range(0..windows.len())]);
    let kind = match random.random_range(0..4) {
        0 => Kind::OpenLdap { window: None },
        1 => Kind::OpenLdap { window: Some(window) },
        2 => Kind::ActiveDirectory { window },
        _ => Kind::DirectoryServer389 { window },
    };
    let lock = [None, Some(Duration::from_secs(short_lock)), Some(Duration::from_secs(900))][random.random_range(0..3)];
    Settings { kind, threshold: random.random_range(3..11), lock }
}
