//! Relieves pool pressure: asks logged-in sessions to share while a server is short of connections.

use std::time::Duration;

use super::group::Resources;
use crate::config::SharingMode;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::candidates::Demand;

/// The interval between rounds of asking sessions to share connections. The first sessions of an identity that start
/// sharing free no connection, because theirs become the shared ones. So ending a shortage takes several rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(5);

pub async fn run(resources: &Resources) {
    loop {
        let targets = resources.pool.routing.targets();
        let has_asked = targets.iter().filter(|target| ask(resources, target)).count() > 0;
        drop(targets);
        // Sleep even without a shortage, so that a burst of logins triggers at most one round of requests to share
        // connections per interval.
        tokio::time::sleep(ROUND_INTERVAL).await;
        if !has_asked {
            resources.pool.shortage.notified().await;
        }
    }
}

fn ask(resources: &Resources, target: &Target) -> bool {
    let limits = resources.limits.get();
    let capacity = &target.state.capacity;
    let asks = match limits.mode {
        SharingMode::WhenNeeded => true,
        // In this mode, sessions start sharing by themselves after `afterMilliseconds`.
        SharingMode::SameCredentials => capacity.is_waited_for(),
        SharingMode::Anonymous | SharingMode::Off => false,
    };
    let demand = Demand {
        excess: if asks { capacity.excess() as usize } else { 0 },
        group_connections: limits.connections,
        min_age: if capacity.is_waited_for() { Duration::ZERO } else { limits.after },
    };
    capacity.candidates.ask(demand, resources.pool.now())
}

/// Returns whether a session that finds all connections to `target` taken is likely to get one if it waits.
pub fn may_free_slot(resources: &Resources, target: &Target) -> bool {
    let limits = resources.limits.get();
    matches!(limits.mode, SharingMode::WhenNeeded | SharingMode::SameCredentials)
        && target.state.capacity.candidates.can_free_connection(limits.connections, resources.pool.now())
}
