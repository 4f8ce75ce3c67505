//! The waiters in this process's store.

use bindproxy_core::store::Release;
use tokio::sync::oneshot;

/// The channel to a waiting session of this process.
pub type ReleaseSender = oneshot::Sender<Release>;

pub type Waiter = bindproxy_core::cluster::waiter::Waiter<ReleaseSender>;
