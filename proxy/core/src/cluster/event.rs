//! The interface between the pure node and its event loop: events go in, effects come out.

use std::sync::Arc;

use super::message::{AskId, Hello, KeyIds, Message};
use super::waiter::{PeerWaiter, Waiter};
use crate::search_cache::update::SearchUpdate;
use crate::store::{Conclusion, Credential, Release, StoreEffect, Verdict};
use crate::time::Tick;

/// One connection, for its lifetime. A node sends its cache updates and questions on connections that it dialled, and
/// its answers on those that the other member dialled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// The side that opened a connection, seen from this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Dialled,
    Accepted,
}

/// An input of the node.
#[derive(Debug)]
pub enum NodeEvent {
    /// A connection is up: both sides have checked the certificates and exchanged greetings.
    Linked {
        link: LinkId,
        direction: Direction,
        hello: Hello,
    },
    Received {
        link: LinkId,
        message: Message,
    },
    Unlinked {
        link: LinkId,
    },
    /// The send queue of a connection is empty again after it dropped a message.
    Drained {
        link: LinkId,
    },
    /// The number of other members that discovery expects; 0 if this node is alone.
    Discovered {
        others: usize,
    },
    /// This node's cache added or removed entries.
    Learned(Vec<StoreEffect>),
    /// This node's search cache has an update for the other members.
    Searches(SearchUpdate),
    /// Changes of the cache were dropped because too many were queued. The node must compare its cached data with that
    /// of every member instead.
    QueueOverflowed,
    /// A session wants to try a password at the directory, and another member is the coordinator for the name.
    Ask {
        /// Unique until this process restarts.
        ask: AskId,
        credential: Credential,
    },
    /// A session no longer waits for the coordinator.
    Withdrawn {
        ask: AskId,
        /// The coordinator did not reply before the deadline.
        timed_out: bool,
    },
    /// The outcome of a bind that another member, as its coordinator, allowed this node to forward.
    Concluded {
        ask: AskId,
        conclusion: Conclusion,
    },
    /// This node's cache lets another member's waiting bind continue, with an answer or with permission to forward it.
    Released {
        waiter: PeerWaiter,
        release: Release,
    },
    /// The admin API sends a query to every member.
    Gather {
        /// Unique until this process restarts; the replies carry it.
        number: u64,
        /// `None` only asks each member whether it has processed everything sent to it so far.
        query: Option<Vec<u8>>,
    },
    /// The answer to a member's query.
    Answered {
        link: LinkId,
        number: u64,
        body: Vec<u8>,
    },
    /// The hashing keys were replaced.
    Rotated(KeyIds),
    /// Sent about every half second.
    Ticked,
    /// This process is shutting down: hand over all cached data to the other members and notify them.
    Leave,
}

/// The reply to a session that asked the coordinator of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Ask the directory, and report the outcome with [`NodeEvent::Concluded`].
    Granted,
    /// Ask the directory; no report is needed.
    Free,
    /// An identical attempt is under way. Keep waiting, from now on up to the request timeout.
    Waiting,
    /// Answer the client with this response of the directory; do not ask the directory.
    Verdict(Arc<Verdict>),
    /// The member no longer coordinates the name, or this node knows of a change that makes the member's answer
    /// outdated. Ask again.
    AskAgain,
    /// The coordinator cannot decide, and asking it again would not help.
    Unable,
}

/// An instruction from the node to its event loop.
#[derive(Debug)]
#[must_use = "effects must be performed"]
pub enum NodeEffect<S> {
    /// The message is encoded once for all connections.
    Send {
        links: Vec<LinkId>,
        message: Message,
        /// A full queue may drop the message, because the members' regular comparison of their caches repairs the loss.
        repairable: bool,
    },
    Close {
        link: LinkId,
        /// The reason, for the log.
        why: &'static str,
    },
    /// Pass the coordinating member's decision on to the client session that asked for it.
    Permit {
        ask: AskId,
        permission: Permission,
    },
    /// Let these waiting binds of this process continue.
    Release(Vec<(Waiter<S>, Release)>),
    /// Changes that came from other members, for metrics and the log. They must not be sent to peers again. Empty if
    /// the cache has changed in a way that no metric counts.
    Merged(Vec<StoreEffect>),
    /// Other members have reported only logins with passwords that were already known-good.
    Refreshed,
    /// Pass another member's update on to the search cache.
    Searches(SearchUpdate),
    /// The admin API of another member has sent a query. Reply with [`NodeEvent::Answered`].
    Answer {
        link: LinkId,
        number: u64,
        query: Vec<u8>,
    },
    /// A member's reply to [`NodeEvent::Gather`]. The body is `None` if there was no query.
    Gathered {
        number: u64,
        /// The member's node name.
        from: String,
        body: Option<Vec<u8>>,
    },
    /// Set the cluster clock, effective from the next event. It goes backwards only while the node joins and holds
    /// nothing yet.
    SetClock(Tick),
    /// This node has joined, as have the members that started at the same time; listeners may open.
    Joined {
        /// False if the time limit for joining passed first.
        complete: bool,
    },
    /// Read `Node::coordinators` again.
    CoordinatorsChanged,
    /// Read `Node::members` again.
    MembersChanged,
    /// The other members have processed all cached data that this node has handed over, or the time for it has passed.
    /// The process may end.
    Left,
    Count(MetricEvent),
}

/// An event for the metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricEvent {
    /// A cache update that another member pushed was new to this node.
    Propagated {
        /// Cluster time between sending and receiving.
        milliseconds: u64,
    },
    /// A cache update from another member was rejected because it is dated too far in the future.
    RefusedFuture,
    /// Cache updates from another member were rejected because the members share no hashing key.
    RefusedKey,
    SyncDiffered,
    SyncSame,
    /// The cluster clock jumped forward by more than `MAX_CLOCK_JUMP`, so this node dropped its cached failures.
    ClockJumped,
}
