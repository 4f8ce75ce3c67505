//! Represents the binds that wait, in this process's negative cache, for the result of an identical bind.

use bindproxy_core::store::Release;
use tokio::sync::oneshot;

/// The channel that tells a waiting session of this process the result of an identical bind, or that it may send its
/// own.
pub type ReleaseSender = oneshot::Sender<Release>;

pub type Waiter = bindproxy_core::cluster::waiter::Waiter<ReleaseSender>;
