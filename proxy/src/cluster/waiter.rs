//! The waiters in a process's cache.

use tokio::sync::oneshot;

use crate::bind::Release;

use super::message::{AskId, NodeId};

/// The channel to a waiting session of this process.
pub type Session = oneshot::Sender<Release>;

/// The receiver of a waiting bind's result: a verdict, or permission to ask the directory. Simulations replace
/// [`Session`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiter<S = Session> {
    Session(S),
    Peer(PeerWaiter),
}

/// Another member's attempt that waits in this node's cache, because this node owns the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerWaiter {
    pub node: NodeId,
    pub ask: AskId,
}
