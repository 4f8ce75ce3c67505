//! Takes a connection out of a group, for a logged-in session that needs one of its own.

use std::rc::Rc;
use std::time::Duration;

use super::Group;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::shared::line::{Line, Role};
use crate::upstream::shared::seat::Seat;

const POLL_INTERVAL: Duration = Duration::from_millis(2);

impl Group {
    /// Returns a connection that the other sessions can do without, after their requests on it are answered.
    pub async fn claim(&self, seat: &Seat) -> Option<UpstreamConnection> {
        let line = self.spare_line(seat)?;
        let pool = &self.resources.pool;
        let deadline = pool.now().after(pool.targets().policy.connect_timeout_seconds.duration());
        line.role.set(Role::Claimed);
        while line.role.get() == Role::Claimed {
            if pool.now() >= deadline || !self.can_spare(&line, seat) {
                line.role.set(Role::Serving);
                break;
            }
            if line.is_clean() && (line.is_paged_by(seat) || !line.is_used()) {
                return line.end();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        None
    }

    fn spare_line(&self, seat: &Seat) -> Option<Rc<Line>> {
        let lines = self.lines.borrow();
        // The cookies of a paged search are valid only on its connection.
        if let Some(paged) = lines.iter().find(|line| line.is_paged_by(seat)) {
            return Some(paged.clone());
        }
        let best = self.rank(&*self.choose(seat)?, seat);
        lines.iter().rfind(|line| self.rank(line, seat) == best && self.can_spare(line, seat)).cloned()
    }

    /// Returns whether every other session keeps a connection that suits it as well as `line` does.
    fn can_spare(&self, line: &Line, claimant: &Seat) -> bool {
        let lines = self.lines.borrow();
        let others = || lines.iter().filter(|other| other.is_serving() && other.bound != line.bound);
        let keeps_one = |seat: &Seat| {
            let is_here = line.leads_to(&seat.server.borrow());
            others().any(|other| other.bound >= seat.login && (!is_here || other.leads_to(&line.target)))
        };
        // Without the translation of message IDs, a late answer to another client could pass for one to the claimant.
        !line.expects_strays()
            && self.seats.borrow().range(..=line.bound).rev().all(|(_, seat)| **seat == *claimant || keeps_one(seat))
    }
}
