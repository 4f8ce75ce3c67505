//! Hands out the paging places of a group's connections, in the order in which sessions ask. A connection has one
//! *paging place*, the right to run paged searches on it, because slapd remembers only one such search for each
//! connection.

use std::rc::Rc;
use std::time::Duration;

use super::Group;
use crate::directory_server::endpoint::route::{Progress, Standing};
use crate::upstream::shared::connection::{PagingPlace, Role, SharedConnection};
use crate::upstream::shared::queue::ChannelQueue;

/// A client that does not ask for the next page within this time loses its right to run paged searches on a shared
/// connection, if another session needs that right or the connection.
pub const NEXT_PAGE_TIMEOUT: Duration = Progress::TIMEOUT;

impl Group {
    /// Queues a session for the right to run paged searches on a shared connection. The session is woken when it gets
    /// that right, or when it has no connection left.
    pub fn start_paging(&self, queue: &Rc<ChannelQueue>) {
        self.pagers.borrow_mut().push_back(queue.clone());
        self.serve_pagers();
    }

    /// Returns the shared connection on which the session has the right to run paged searches.
    pub fn paged_by(&self, queue: &ChannelQueue) -> Option<Rc<SharedConnection>> {
        self.connections.borrow().iter().find(|shared| shared.is_paged_by(queue)).cloned()
    }

    /// Releases a session's right to run paged searches on a shared connection, or removes the session from the queue
    /// for that right.
    pub fn stop_paging(&self, queue: &ChannelQueue) {
        match self.paged_by(queue) {
            Some(shared) => shared.vacate_paging_place(),
            None => self.pagers.borrow_mut().retain(|other| **other != *queue),
        }
        self.tidy();
    }

    pub fn serve_pagers(&self) {
        let mut pagers = self.pagers.borrow_mut();
        for shared in self.connections.borrow().iter() {
            let mut place = shared.paging.borrow_mut();
            if matches!(*place, PagingPlace::Left) && !shared.is_abandoning() {
                *place = PagingPlace::Free;
            }
            let suits = |queue: &Rc<ChannelQueue>| {
                self.choose(queue).is_some_and(|best| self.rank(&best, queue) == self.rank(shared, queue))
            };
            if matches!(*place, PagingPlace::Free)
                && let Some(first) = pagers.iter().position(suits)
            {
                if shared.prepare_for_paging() {
                    *place = PagingPlace::Left;
                } else if let Some(queue) = pagers.remove(first) {
                    queue.wake();
                    *place = PagingPlace::Taken(queue, Progress::beginning(self.resources.pool.now()));
                }
            }
        }
    }

    /// Returns true if this connection's server was removed from the configuration, and a paged search still holds the
    /// connection after the deadline for finishing.
    pub(super) fn is_overdue(&self, shared: &SharedConnection) -> bool {
        let standing = shared.route.as_ref().map(|route| route.standing());
        let Some(Standing::Retired { since: _, finish_by: Some(deadline) }) = standing else { return false };
        matches!(*shared.paging.borrow(), PagingPlace::Taken(..)) && self.resources.pool.now() >= deadline
    }

    /// Returns true while a paged search keeps this connection open although its server was removed.
    pub(super) fn is_finishing(&self, shared: &SharedConnection) -> bool {
        let PagingPlace::Taken(_, progress) = *shared.paging.borrow() else { return false };
        shared.route.as_ref().is_some_and(|route| route.lets_finish(progress, self.resources.pool.now()))
    }

    pub fn free_forgotten_places(&self) {
        let is_waited_for = !self.pagers.borrow().is_empty();
        for shared in
            self.connections.borrow().iter().filter(|shared| is_waited_for || shared.role.get() == Role::Retiring)
        {
            let is_forgotten = matches!(&*shared.paging.borrow(), PagingPlace::Taken(queue, progress)
                if !queue.is_busy() && self.resources.pool.now().since(progress.last_step) >= NEXT_PAGE_TIMEOUT);
            if is_forgotten {
                shared.vacate_paging_place();
            }
        }
    }
}
