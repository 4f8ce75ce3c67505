//! One simulated proxy process from start to end: its cache, its cluster protocol state, its clock, and what its
//! sessions are waiting for.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_core::cluster::event::LinkId;
use bindproxy_core::cluster::message::{AskId, KeyId, KeyIds, NodeId};
use bindproxy_core::cluster::node::{Node, NodeSettings};
use bindproxy_core::decision::Accounts;
use bindproxy_core::store::{BindCache, Origin, Servers, StorePolicy};
use bindproxy_core::time::Tick;

use super::super::policy::policy;
use super::Fault;
use super::input::Input;
use super::model::{FactId, Run};
use super::plan::{Micros, Plan};
use super::session::{Asking, Parked, Session};
use super::state_files::Restart;

/// The size of the negative cache: four shards, each with room for all passwords that the simulated clients send. It is
/// small because every expiry sweep and every timer tick visits all shards.
const MAX_ENTRIES: u32 = 256;

/// Who waits in the cache for the result of an identical bind: a local session (by its number), or another member.
pub(super) type Waiter = bindproxy_core::cluster::waiter::Waiter<u64>;

/// The clock of a machine.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    set_at: Micros,
    set_to: u64,
    drift: i64,
}

impl Clock {
    pub(super) fn new(now: Micros, wall: Micros, drift: i64) -> Self {
        Self { set_at: now, set_to: wall, drift }
    }

    pub(super) fn tick(&self, now: Micros) -> Tick {
        let passed = i64::try_from(now - self.set_at).unwrap_or(i64::MAX);
        let passed = passed + passed / 1000 * self.drift / 1000;
        Tick(self.set_to.saturating_add_signed(passed) / 1000)
    }

    pub(super) fn set(&mut self, now: Micros, tick: Tick) {
        *self = Self { set_at: now, set_to: tick.0 * 1000, drift: self.drift };
    }
}

/// A moment in virtual time, and on the clock of a process.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    pub(super) at: Micros,
    pub(super) tick: Tick,
}

/// The state of the outgoing connection to another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dial {
    Trying,
    Up(LinkId),
}

pub(super) struct Process {
    pub(super) run: Run,
    pub(super) node: Node,
    pub(super) cache: BindCache<Waiter>,
    pub(super) accounts: Accounts,
    pub(super) clock: Clock,
    pub(super) started: Micros,
    pub(super) restart: Restart,
    pub(super) joined: bool,
    /// The processes from which this process has received part of a cache snapshot.
    pub(super) copied_from: Vec<u32>,
    pub(super) leaving: bool,
    /// The time by which a leaving process must have left. It has 4 seconds in which it is not frozen.
    pub(super) leave_deadline: Micros,
    pub(super) hung: bool,
    /// The inputs that arrived while the process hung.
    pub(super) late: Vec<Input>,
    pub(super) flush_due: bool,
    /// When the last event arrives at the cluster protocol thread. Later events must not overtake it.
    pub(super) thread: Micros,
    /// The sessions that wait for an identical bind, by session number.
    pub(super) parked: BTreeMap<u64, Parked>,
    pub(super) asking: BTreeMap<AskId, Asking>,
    /// The sessions that wait for the directory, by attempt number.
    pub(super) upstream: BTreeMap<u64, Session>,
    pub(super) dials: BTreeMap<usize, Dial>,
    pub(super) failed_dials: u32,
    /// When each connection last received something.
    pub(super) heard: BTreeMap<LinkId, Micros>,
    /// Flushes that other members have yet to acknowledge.
    pub(super) gathers: BTreeMap<u64, Vec<FactId>>,
}

/// The parameters for starting a process.
pub(super) struct Start {
    pub(super) slot: usize,
    pub(super) run: Run,
    pub(super) node: u64,
    pub(super) stage: u8,
    pub(super) clock: Clock,
    pub(super) policy: StorePolicy,
    pub(super) now: Micros,
    pub(super) lease_life: Duration,
}

impl Process {
    pub(super) fn new(start: Start) -> Self {
        let Start { slot, run, node, stage, clock, policy, now, lease_life } = start;
        let cache = BindCache::new(MAX_ENTRIES, policy);
        cache.set_origin(Origin::new(node));
        let settings = NodeSettings {
            cluster: "simulation".to_owned(),
            node: NodeId(node),
            name: name_of(slot),
            port: 7946,
            keys: key_ids(stage),
            lease_life,
        };
        Self {
            run,
            node: Node::new(settings),
            cache,
            accounts: Accounts::default(),
            clock,
            started: now,
            restart: Restart::default(),
            joined: false,
            copied_from: Vec::new(),
            leaving: false,
            leave_deadline: 0,
            hung: false,
            late: Vec::new(),
            flush_due: false,
            thread: now,
            parked: BTreeMap::new(),
            asking: BTreeMap::new(),
            upstream: BTreeMap::new(),
            dials: BTreeMap::new(),
            failed_dials: 0,
            heard: BTreeMap::new(),
            gathers: BTreeMap::new(),
        }
    }

    /// Whether the process accepts clients.
    pub(super) fn serves(&self) -> bool {
        self.joined && !self.leaving
    }
}

/// The `cluster.nodeName` of the member with this index.
pub(super) fn name_of(slot: usize) -> String {
    format!("node-{slot}")
}

/// The hashing keys before a rotation and after it.
pub(super) fn key_ids(stage: u8) -> KeyIds {
    match stage {
        0 => KeyIds { current: KeyId(1), previous: None },
        _ => KeyIds { current: KeyId(2), previous: Some(KeyId(1)) },
    }
}

/// Returns the settings of the negative cache before or after a rotation of the hashing key.
pub(super) fn store_policy(plan: &Plan, fault: Option<Fault>, stage: u8) -> StorePolicy {
    let (current, previous) = if stage == 0 { (1, None) } else { (2, Some(1)) };
    let right = StorePolicy { max_clock_skew: plan.max_clock_skew(), ..policy(plan.ttls, current, previous) };
    match fault {
        Some(Fault::TtlsDoNotGrow) => StorePolicy { max_ttl: right.ttl, ..right },
        Some(Fault::ReplicasAreBelieved) => StorePolicy { servers: Servers::One, ..right },
        Some(Fault::PreviousKeyIsDropped) => StorePolicy { keys: policy(plan.ttls, current, None).keys, ..right },
        _ => right,
    }
}
