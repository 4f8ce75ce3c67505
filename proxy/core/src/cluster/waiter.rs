//! The binds that wait in a process's cache for the result of an identical bind.

use super::message::{AskId, NodeId};

/// The receiver of a waiting bind's result: the directory's response to an identical bind, or permission to ask the
/// directory. `S` reaches a session of this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiter<S> {
    Session(S),
    Peer(PeerWaiter),
}

/// Another member's attempt that waits in this node's cache, because this node coordinates the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerWaiter {
    pub node: NodeId,
    pub ask: AskId,
}
