//! The other members of the cluster, for the admin API.

use std::pin::Pin;
use std::time::Duration;

use bindproxy_help_desk::api::ClusterReport;

/// A future that waits for other members.
pub type Awaited<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The answers of the other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gathered {
    /// The node names of the members that answered, with their answers. An answer is `None` if there was no query.
    pub answers: Vec<(String, Option<Vec<u8>>)>,
    /// The node names of the members that did not answer in time or cannot be reached.
    pub missing: Vec<String>,
}

/// Access to the other members.
pub trait Peers: Send + Sync {
    /// Returns `cluster.nodeName`; `None` without a cluster.
    fn own_name(&self) -> Option<String>;

    /// Asks every other member that has not left or been forgotten, and waits for at most `limit`. Without a query it
    /// only waits until each has processed all facts that were sent before the call.
    fn gather(&self, query: Option<Vec<u8>>, limit: Duration) -> Awaited<'_, Gathered>;

    /// Returns the state of the cluster; `None` without one.
    fn report(&self) -> Option<ClusterReport>;
}

/// A process without a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Alone;

impl Peers for Alone {
    fn own_name(&self) -> Option<String> {
        None
    }

    fn gather(&self, _: Option<Vec<u8>>, _: Duration) -> Awaited<'_, Gathered> {
        Box::pin(std::future::ready(Gathered::default()))
    }

    fn report(&self) -> Option<ClusterReport> {
        None
    }
}
