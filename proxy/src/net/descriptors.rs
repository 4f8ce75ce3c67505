//! Keeps the process within its limit of open files, which shells and containers often set to 1,024.
//!
//! Without a free descriptor nothing works, not even health checks. So clients only get the descriptors that remain
//! after those for the process itself and for connections to directories.

use std::io;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::log_throttle::LogThrottle;

/// Descriptors that are not connections: listening sockets, open files, DNS queries.
const OTHER_DESCRIPTORS: u64 = 64;
/// Descriptors of each worker's event loop.
const DESCRIPTORS_PER_EVENT_LOOP: u64 = 4;
const REMEDY: &str =
    "raise the limit of open files (LimitNOFILE= in the unit, ulimit -n, the container runtime's default)";
/// Minimum time between two log messages about missing descriptors.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Raises the soft limit of open files to the hard one.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// The connections that a configuration allows, by kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    /// `limits.maxConnections`.
    pub clients: u32,
    /// Connections to all upstreams and relay targets together.
    pub upstream: u64,
    /// Connections with the other members of the cluster.
    pub members: u64,
}

/// Returns how many clients may be connected at once: the configured number, or fewer if the limit of open files is too
/// low.
pub fn max_clients(demand: Demand) -> u32 {
    let allowed = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let workers = std::thread::available_parallelism().map_or(1, usize::from) as u64;
    let clients = room_for_clients(allowed, OTHER_DESCRIPTORS + workers * DESCRIPTORS_PER_EVENT_LOOP, demand);
    if clients < demand.clients {
        tracing::warn!(
            allowed,
            clients,
            "the limit of open files is below what limits.maxConnections needs, so fewer clients are admitted; {REMEDY}"
        );
    }
    clients
}

/// Returns how many connections the admin port may have at once.
pub fn max_admin_connections() -> usize {
    room_for_admin(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)) as usize
}

fn room_for_admin(allowed: u64) -> u64 {
    (allowed / 16).clamp(4, 1_024)
}

/// Returns how many clients fit into `allowed` descriptors.
///
/// The `own` descriptors and those for the admin port and the other members are reserved first, up to half of
/// `allowed`. Upstream connections get at most half of the rest, because each client may need one.
fn room_for_clients(allowed: u64, own: u64, demand: Demand) -> u32 {
    let left = allowed - (own + demand.members + room_for_admin(allowed)).min(allowed / 2);
    let clients = left - demand.upstream.min(left / 2);
    u32::try_from(clients).unwrap_or(u32::MAX).min(demand.clients)
}

/// Returns whether a socket could not be opened because the process or the system has no free descriptor.
pub fn is_exhausted(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// Logs that the limit of open files was reached, at most once in `LOG_INTERVAL`.
pub fn log_exhausted(now: ProcessTick) {
    static THROTTLE: LogThrottle = LogThrottle::every(LOG_INTERVAL);
    if THROTTLE.is_due(now) {
        tracing::error!("the limit of open files does not allow another connection; {REMEDY}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_descriptors_that_are_not_reserved() {
        let room = |allowed, clients, upstream: u64| {
            room_for_clients(allowed, 100, Demand { clients, upstream: 2 * upstream, members: 0 })
        };
        assert_eq!(room(1_048_576, 10_000, 1_000), 10_000);
        assert_eq!(room(u64::MAX, 10_000_000, 1_000_000), 10_000_000);
        assert_eq!(room(1_024, 10_000, 10), 1_024 - 100 - 64 - 20);
        assert_eq!(room(1_024, 10_000, 1_000), (1_024 - 100 - 64) / 2, "each may need one upstream");
        assert_eq!(room(64, 10_000, 1_000), 16);
    }
}
