//! The other members, as seen through this node's own connections.
//!
//! A member is one process, from its start to its exit ([`NodeId`]). It is alive while connections in both directions
//! are up, suspect when one of them is missing, and left after it has announced its departure. It is removed a minute
//! after its last connection broke, or immediately when a new process with the same name connects.

use std::collections::BTreeMap;

use super::event::{Direction, LinkId};
use super::message::{Hello, KeyIds, MemberPhase, NodeId};

/// The number of timer ticks since the node started, one every half second. Timeouts are measured in these ticks, so
/// setting a clock does not affect them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Beat(pub u64);

impl Beat {
    /// Returns the number of half-second timer ticks since `earlier`.
    pub fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// The number of half-second timer ticks after which a member without connections is forgotten: 60 s.
pub(crate) const FORGET_AFTER_BEATS: u64 = 120;

/// The state of a member, judged by its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// Connections in both directions are up.
    Alive,
    /// A connection is missing, and the member has not announced its departure.
    Suspect,
    /// The member has announced its departure.
    Left,
}

#[derive(Clone, Debug)]
pub struct Member {
    pub node: NodeId,
    pub name: String,
    pub phase: MemberPhase,
    pub keys: KeyIds,
    /// The number of cached failures that the member last reported.
    pub entries: u32,
    /// The connection that this node dialled.
    pub dialled: Option<LinkId>,
    /// The connection that the member dialled.
    pub accepted: Option<LinkId>,
    /// The member missed a deadline and has sent nothing since.
    pub unresponsive: bool,
    /// The time at which its last connection broke.
    gone: Option<Beat>,
}

impl Member {
    pub fn state(&self) -> State {
        match self.phase {
            MemberPhase::Leaving => State::Left,
            MemberPhase::Joining | MemberPhase::Joined if self.dialled.is_some() && self.accepted.is_some() => {
                State::Alive
            }
            MemberPhase::Joining | MemberPhase::Joined => State::Suspect,
        }
    }

    /// Returns true if the member is connected, but cannot exchange cache updates with this node because they share no
    /// hashing key.
    pub fn has_different_key(&self, mine: &KeyIds) -> bool {
        self.state() == State::Alive && !share_a_key(mine, &self.keys)
    }

    /// Returns the connection for sending cache updates and questions to the member, if there is one and the member can
    /// use hashes of this node.
    pub fn channel(&self, mine: &KeyIds) -> Option<LinkId> {
        self.dialled.filter(|_| share_a_key(mine, &self.keys))
    }

    /// Returns the connection to the member if it can coordinate names, which requires that it is serving and
    /// responsive.
    pub(crate) fn coordinator_channel(&self, mine: &KeyIds) -> Option<LinkId> {
        self.channel(mine).filter(|_| self.phase == MemberPhase::Joined && !self.unresponsive)
    }
}

/// Returns whether two members can use each other's cached data, which requires a common hashing key.
pub(crate) fn share_a_key(one: &KeyIds, other: &KeyIds) -> bool {
    one.accepts(other.current) || other.previous.is_some_and(|key| one.accepts(key))
}

/// The other members, and the connections that lead to them.
#[derive(Debug, Default)]
pub struct Members {
    by_node: BTreeMap<NodeId, Member>,
    links: BTreeMap<LinkId, NodeId>,
}

impl Members {
    /// Adds a connection. Returns the one that it replaces, which has to be closed.
    pub fn linked(&mut self, link: LinkId, direction: Direction, hello: &Hello) -> Option<LinkId> {
        let Hello { oldest: _, newest: _, features: _, cluster: _, node, name, keys, now: _, phase, entries, port: _ } =
            hello;
        // The previous process with the same node name has ended, however its connections were closed.
        self.by_node.retain(|other, member| other == node || member.name != *name || member.gone.is_none());
        let member = self.by_node.entry(*node).or_insert_with(|| Member {
            node: *node,
            name: name.clone(),
            phase: *phase,
            keys: *keys,
            entries: *entries,
            dialled: None,
            accepted: None,
            unresponsive: false,
            gone: None,
        });
        // The greeting may be older than messages that the member has sent on another connection.
        member.phase = member.phase.max(*phase);
        member.keys = *keys;
        member.entries = *entries;
        member.unresponsive = false;
        member.gone = None;
        let place = match direction {
            Direction::Dialled => &mut member.dialled,
            Direction::Accepted => &mut member.accepted,
        };
        let replaced = place.replace(link);
        self.links.insert(link, *node);
        if let Some(replaced) = replaced {
            self.links.remove(&replaced);
        }
        replaced
    }

    /// Removes a connection. Returns its member and its direction.
    pub fn unlinked(&mut self, link: LinkId, beat: Beat) -> Option<(NodeId, Direction)> {
        let node = self.links.remove(&link)?;
        let member = self.by_node.get_mut(&node)?;
        let direction = if member.dialled == Some(link) {
            member.dialled = None;
            Direction::Dialled
        } else {
            member.accepted = None;
            Direction::Accepted
        };
        if member.dialled.is_none() && member.accepted.is_none() {
            member.gone = Some(beat);
        }
        Some((node, direction))
    }

    /// Forgets members that have been gone for long. Returns whether there were any.
    pub fn forget(&mut self, beat: Beat) -> bool {
        let before = self.by_node.len();
        self.by_node.retain(|_, member| member.gone.is_none_or(|gone| beat.since(gone) < FORGET_AFTER_BEATS));
        self.by_node.len() != before
    }

    /// Returns the member at the other end of a connection.
    pub fn at(&self, link: LinkId) -> Option<&Member> {
        self.by_node.get(self.links.get(&link)?)
    }

    pub(crate) fn at_mut(&mut self, link: LinkId) -> Option<&mut Member> {
        self.by_node.get_mut(self.links.get(&link)?)
    }

    pub fn get(&self, node: NodeId) -> Option<&Member> {
        self.by_node.get(&node)
    }

    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Member> {
        self.by_node.get_mut(&node)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.by_node.values()
    }

    pub(crate) fn all_links(&self) -> Vec<LinkId> {
        self.links.keys().copied().collect()
    }

    pub(crate) fn dialled_links(&self) -> Vec<LinkId> {
        self.iter().filter_map(|member| member.dialled).collect()
    }
}
