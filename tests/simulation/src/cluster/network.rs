//! Connections between processes. They deliver in order and with a latency, and can stall, break and lose what is in
//! transit.

use std::collections::BTreeMap;

use bindproxy_core::cluster::event::LinkId;

use super::plan::{Micros, SLOTS};

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct End {
    pub(super) slot: usize,
    pub(super) run: u32,
}

#[derive(Debug)]
pub(super) struct Link {
    /// The end that dialed, and the end that accepted.
    pub(super) ends: [End; 2],
    /// Whether each end has the connection open.
    pub(super) open: [bool; 2],
    /// The arrival time of what each end sent last. Nothing that it sends later may arrive earlier.
    pub(super) last: [Micros; 2],
    /// What each end sent while the connection was stalled. It is retransmitted when traffic flows again.
    stalled: [Vec<Parcel>; 2],
    /// For each end, whether its send queue has dropped gossip since it was last empty.
    pub(super) overflowed: [bool; 2],
    /// How many ends know that the connection is up.
    pub(super) up: u8,
    /// Whether the connection is broken, so that nothing arrives any more.
    pub(super) broken: bool,
}

/// Something in transit to the other end.
#[derive(Clone, Debug)]
pub(super) enum Parcel {
    Message(Box<bindproxy_core::cluster::message::Message>),
    Close,
}

#[derive(Debug)]
pub(super) struct Network {
    next: u64,
    pub(super) links: BTreeMap<LinkId, Link>,
    /// The number of active network faults that block traffic from the member at the first index to the member at the
    /// second.
    blocked: [[u32; SLOTS]; SLOTS],
}

impl Network {
    pub(super) fn new() -> Self {
        Self { next: 0, links: BTreeMap::new(), blocked: [[0; SLOTS]; SLOTS] }
    }

    pub(super) fn flows(&self, from: usize, to: usize) -> bool {
        self.blocked[from][to] == 0
    }

    pub(super) fn block(&mut self, from: usize, to: usize) {
        self.blocked[from][to] += 1;
    }

    /// Ends one network fault between two members. If traffic flows again, returns the data that was stalled.
    pub(super) fn unblock(&mut self, from: usize, to: usize) -> Vec<(LinkId, usize, Parcel)> {
        self.blocked[from][to] -= 1;
        if !self.flows(from, to) {
            return Vec::new();
        }
        let mut held = Vec::new();
        for (&id, link) in &mut self.links {
            for end in 0..2 {
                if link.ends[end].slot == from && link.ends[1 - end].slot == to {
                    held.extend(link.stalled[end].drain(..).map(|parcel| (id, end, parcel)));
                }
            }
        }
        held
    }

    pub(super) fn connect(&mut self, dialler: End, accepter: End) -> LinkId {
        let id = LinkId(self.next);
        self.next += 1;
        let link = Link {
            ends: [dialler, accepter],
            open: [true; 2],
            last: [0; 2],
            stalled: [Vec::new(), Vec::new()],
            overflowed: [false; 2],
            up: 0,
            broken: false,
        };
        self.links.insert(id, link);
        id
    }

    /// Returns which end of a connection a process is, if the process has the connection open.
    pub(super) fn end_of(&self, link: LinkId, run: u32) -> Option<usize> {
        let link = self.links.get(&link)?;
        (0..2).find(|&end| link.ends[end].run == run && link.open[end])
    }

    /// Queues the data if the connection is stalled, and otherwise returns it.
    pub(super) fn stall(&mut self, id: LinkId, end: usize, parcel: Parcel) -> Option<Parcel> {
        let link = self.links.get_mut(&id)?;
        let (from, to) = (link.ends[end].slot, link.ends[1 - end].slot);
        if self.blocked[from][to] == 0 && link.stalled[end].is_empty() {
            return Some(parcel);
        }
        link.stalled[end].push(parcel);
        None
    }

    /// Returns the arrival time of data that this end sends now, given the latency.
    pub(super) fn arrival(&mut self, id: LinkId, end: usize, now: Micros, takes: Micros) -> Micros {
        let Some(link) = self.links.get_mut(&id) else { return now + takes };
        link.last[end] = (now + takes).max(link.last[end] + 1);
        link.last[end]
    }

    /// Returns the connections that the process `run` has open.
    pub(super) fn of_run(&self, run: u32) -> Vec<(LinkId, usize)> {
        let ends = |(&id, link): (&LinkId, &Link)| {
            (0..2).find(|&end| link.ends[end].run == run && link.open[end]).map(|end| (id, end))
        };
        self.links.iter().filter_map(ends).collect()
    }

    /// The connections between two members.
    pub(super) fn between(&self, one: usize, other: usize) -> Vec<LinkId> {
        let joins = |link: &Link| {
            let slots = [link.ends[0].slot, link.ends[1].slot];
            slots == [one, other] || slots == [other, one]
        };
        self.links.iter().filter(|(_, link)| joins(link)).map(|(&id, _)| id).collect()
    }

    /// Forgets connections that neither end has open.
    pub(super) fn forget_closed(&mut self, id: LinkId) {
        if self.links.get(&id).is_some_and(|link| link.open == [false; 2]) {
            self.links.remove(&id);
        }
    }
}
