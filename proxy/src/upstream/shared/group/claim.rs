//! Takes a connection away from a group of sessions that share it, for a logged-in session that needs one of its own.

use std::rc::Rc;
use std::time::Duration;

use super::Group;
use crate::directory_server::connection::UpstreamConnection;
use crate::upstream::shared::connection::{PagingPlace, Role, SharedConnection};
use crate::upstream::shared::queue::ChannelQueue;

const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The time limit for waiting to take over a shared connection. Another client may be between two pages of a search on
/// it, for any length of time.
const MAX_CLAIM_WAIT: Duration = Duration::from_secs(5);

impl Group {
    /// Returns a connection that the other sessions can do without, after their requests on it are answered.
    pub async fn claim(&self, queue: &ChannelQueue) -> Option<UpstreamConnection> {
        let shared = self.spare_connection(queue)?;
        let pool = &self.resources.pool;
        let deadline =
            pool.now().after(pool.routing.targets().policy.connect_timeout_seconds.duration().min(MAX_CLAIM_WAIT));
        shared.role.set(Role::Claimed);
        while shared.role.get() == Role::Claimed {
            if pool.now() >= deadline || !self.can_spare(&shared, queue) {
                shared.role.set(Role::Serving);
                break;
            }
            if shared.is_clean() && (shared.is_paged_by(queue) || !shared.is_used()) {
                return shared.end();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        None
    }

    fn spare_connection(&self, queue: &ChannelQueue) -> Option<Rc<SharedConnection>> {
        let connections = self.connections.borrow();
        // The cookies of a paged search are valid only on its connection.
        if let Some(paged) = connections.iter().find(|shared| shared.is_paged_by(queue)) {
            return Some(paged.clone());
        }
        let best = self.rank(&*self.choose(queue)?, queue);
        let spare = connections.iter().rev().filter(|shared| {
            self.rank(shared, queue) == best && shared.slow_reader.get().is_none() && self.can_spare(shared, queue)
        });
        spare.min_by_key(|shared| matches!(*shared.paging.borrow(), PagingPlace::Taken(..))).cloned()
    }

    /// Returns whether every other session keeps a connection that suits it as well as `connection` does.
    fn can_spare(&self, shared: &SharedConnection, claimant: &ChannelQueue) -> bool {
        let connections = self.connections.borrow();
        let others = || connections.iter().filter(|other| other.is_serving() && other.bound != shared.bound);
        let keeps_one = |queue: &ChannelQueue| {
            let is_here = shared.leads_to(&queue.server.borrow());
            others().any(|other| other.bound >= queue.login && (!is_here || other.leads_to(&shared.target)))
        };
        // A connection that one session has taken for itself does not translate message IDs, so a late answer to
        // another client could be mistaken for an answer to that session.
        !shared.expects_strays()
            && self
                .queues
                .borrow()
                .range(..=shared.bound)
                .rev()
                .all(|(_, queue)| **queue == *claimant || keeps_one(queue))
    }
}
