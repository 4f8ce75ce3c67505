//! Hands out the paging places of a group's lines, in the order in which sessions ask.

use std::rc::Rc;
use std::time::Duration;

use super::Group;
use crate::upstream::shared::line::{Line, PagingPlace};
use crate::upstream::shared::seat::Seat;

/// A client that does not ask for the next page within this time loses its place, if the place or its line is needed.
pub const NEXT_PAGE: Duration = Duration::from_secs(30);

impl Group {
    /// Puts a session into the queue for a place. It is woken when it has one, or when it has no line left.
    pub fn start_paging(&self, seat: &Rc<Seat>) {
        self.pagers.borrow_mut().push_back(seat.clone());
        self.serve_pagers();
    }

    /// Returns the line whose place the session has.
    pub fn paged_by(&self, seat: &Seat) -> Option<Rc<Line>> {
        self.lines.borrow().iter().find(|line| line.is_paged_by(seat)).cloned()
    }

    /// Frees the place of a session, or takes it out of the queue.
    pub fn stop_paging(&self, seat: &Seat) {
        match self.paged_by(seat) {
            Some(line) => drop(line.paging.replace(PagingPlace::Left)),
            None => self.pagers.borrow_mut().retain(|other| **other != *seat),
        }
        self.tidy();
    }

    pub fn serve_pagers(&self) {
        let mut pagers = self.pagers.borrow_mut();
        for line in self.lines.borrow().iter() {
            let mut place = line.paging.borrow_mut();
            if matches!(*place, PagingPlace::Left) && !line.is_abandoning() {
                *place = PagingPlace::Free;
            }
            let suits =
                |seat: &Rc<Seat>| self.choose(seat).is_some_and(|best| self.rank(&best, seat) == self.rank(line, seat));
            if matches!(*place, PagingPlace::Free)
                && let Some(seat) = pagers.iter().position(suits).and_then(|first| pagers.remove(first))
            {
                seat.wake();
                *place = PagingPlace::Taken(seat, self.resources.pool.now());
            }
        }
    }

    pub fn free_forgotten_places(&self) {
        let is_waited_for = !self.pagers.borrow().is_empty();
        for line in self.lines.borrow().iter().filter(|line| is_waited_for || !line.is_serving()) {
            let mut place = line.paging.borrow_mut();
            if let PagingPlace::Taken(seat, last_page) = &*place
                && !seat.is_busy()
                && self.resources.pool.now().since(*last_page) >= NEXT_PAGE
            {
                *place = PagingPlace::Left;
            }
        }
    }
}
