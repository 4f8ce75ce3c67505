//! The waiters in a process's cache.

use super::message::{AskId, NodeId};

/// The receiver of a waiting bind's result: a verdict, or permission to ask the directory. `S` reaches a session of
/// this process.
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
