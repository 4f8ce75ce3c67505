//! Hints: addresses of possible members that are worth dialing although discovery does not list them. Does no I/O.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_core::cluster::message::{Introduction, NodeId};
use bindproxy_core::cluster::wire::MAX_INTRODUCTIONS;
use bindproxy_core::time::ProcessTick;

/// Room for the longest list of members that a peer can introduce, plus the same number of members whose connection was
/// lost.
pub(super) const MAX_HINTS: usize = 2 * MAX_INTRODUCTIONS;

/// How long an address is kept. This is the longest network partition after which members find each other without
/// discovery.
const LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Between these limits, the pause before a lost member is dialled again is a tenth of the time that it has been gone.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    /// Another member has told this one about the address. It is dialed once. If a member is still there, the address
    /// is introduced again.
    Introduced,
    /// The member was reached at this address, and disappeared without a goodbye message. It is dialled repeatedly,
    /// because the member that introduced it may have left by the time a partition heals.
    Lost,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Waiting(ProcessTick),
    Dialling,
    /// Another process answers at this address, so it is no longer dialled. A pod of another cluster may have received
    /// the address, and would log a warning for every connection.
    Wrong,
}

#[derive(Clone, Copy, Debug)]
struct Hint {
    node: NodeId,
    origin: Origin,
    since: ProcessTick,
    stage: Stage,
}

#[derive(Debug, Default)]
pub(super) struct Hints(BTreeMap<SocketAddr, Hint>);

impl Hints {
    pub(super) fn introduced(&mut self, &Introduction { node, address }: &Introduction, now: ProcessTick) {
        match self.0.get_mut(&address) {
            Some(hint) if hint.node == node => {
                if let Stage::Waiting(_) = hint.stage {
                    hint.stage = Stage::Waiting(now);
                }
            }
            Some(_) | None => {
                self.insert(address, Hint { node, origin: Origin::Introduced, since: now, stage: Stage::Waiting(now) });
            }
        }
    }

    pub(super) fn lost(&mut self, address: SocketAddr, node: NodeId, now: ProcessTick) {
        let stage = Stage::Waiting(now.after(SHORTEST_PAUSE));
        self.insert(address, Hint { node, origin: Origin::Lost, since: now, stage });
    }

    /// Inserts a hint (an address that discovery does not list). In a full table, it replaces the oldest one. Hints
    /// that are being dialed are kept, which limits the open sockets.
    fn insert(&mut self, address: SocketAddr, hint: Hint) {
        if self.0.len() >= MAX_HINTS && !self.0.contains_key(&address) {
            let idle = self.0.iter().filter(|(_, hint)| hint.stage != Stage::Dialling);
            let Some((&oldest, _)) = idle.min_by_key(|(_, hint)| hint.since) else { return };
            self.0.remove(&oldest);
        }
        self.0.insert(address, hint);
    }

    pub(super) fn reached(&mut self, address: SocketAddr, node: NodeId) {
        self.0.retain(|other, hint| *other != address && hint.node != node);
    }

    pub(super) fn unreachable(&mut self, address: SocketAddr, now: ProcessTick, jitter: f64) {
        let Some(hint) = self.0.get_mut(&address) else { return };
        match hint.origin {
            Origin::Introduced => {
                self.0.remove(&address);
            }
            Origin::Lost => {
                let pause = (now.since(hint.since) / 10).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
                hint.stage = Stage::Waiting(now.after(pause.mul_f64(jitter)));
            }
        }
    }

    pub(super) fn wrong(&mut self, address: SocketAddr) {
        if let Some(hint) = self.0.get_mut(&address) {
            hint.stage = Stage::Wrong;
        }
    }

    pub(super) fn retry_now(&mut self, now: ProcessTick) {
        for hint in self.0.values_mut().filter(|hint| hint.stage != Stage::Dialling) {
            hint.stage = Stage::Waiting(now);
        }
    }

    /// Returns the addresses to dial now. None is returned again before its attempt has ended.
    pub(super) fn due(&mut self, now: ProcessTick) -> Vec<SocketAddr> {
        self.0.retain(|_, hint| now.since(hint.since) < LIFETIME);
        let mut due = Vec::new();
        for (address, hint) in &mut self.0 {
            if matches!(hint.stage, Stage::Waiting(at) if at <= now) {
                hint.stage = Stage::Dialling;
                due.push(*address);
            }
        }
        due
    }

    pub(super) fn next_due(&self) -> Option<ProcessTick> {
        let times = self.0.values().filter_map(|hint| match hint.stage {
            Stage::Waiting(at) => Some(at),
            Stage::Dialling | Stage::Wrong => None,
        });
        times.min()
    }
}
