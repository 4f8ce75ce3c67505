//! Sessions that wait for an identical bind at their own process.

use bindproxy_core::cluster::event::NodeEvent;
use bindproxy_core::decision::step::StepResult;
use bindproxy_core::store::{Outcome, Release};
use rand::RngExt;

use super::super::super::login::Pair;
use super::super::input::Input;
use super::super::plan::{Micros, SECOND};
use super::super::process::{Moment, Waiter};
use super::super::world::World;
use super::{HeldLease, REQUEST_TIMEOUT, Session};

/// A bind that waits in the negative cache for an identical one. It stays there until it is released, even if its
/// session has given up.
pub(in super::super) struct Parked {
    pub(super) pair: Pair,
    pub(super) session: Option<Session>,
    until: Micros,
}

impl World {
    pub(super) fn await_equal(&mut self, slot: usize, mut session: Session) -> Result<(), String> {
        let (id, pair, until) = (session.id, session.pair, self.now + REQUEST_TIMEOUT);
        self.check_waiting(slot, &session)?;
        session.lease = None;
        self.process_mut(slot)?.parked.insert(id, Parked { pair, session: Some(session), until });
        self.later(slot, REQUEST_TIMEOUT, Input::Impatient { session: id });
        if self.plan.faults.directory && self.random.random_bool(0.1) {
            let wait = self.random.random_range(0..SECOND);
            self.later(slot, wait, Input::Gone { session: id });
        }
        Ok(())
    }

    pub(in super::super) fn release_all(
        &mut self,
        slot: usize,
        released: Vec<(Waiter, Release)>,
    ) -> Result<(), String> {
        for (waiter, release) in released {
            match waiter {
                Waiter::Peer(waiter) => self.tell_node(slot, NodeEvent::Released { waiter, release }),
                Waiter::Session(id) => self.release(slot, id, release)?,
            }
        }
        Ok(())
    }

    fn release(&mut self, slot: usize, id: u64, release: Release) -> Result<(), String> {
        let Some(Parked { pair, session, until: _ }) = self.process_mut(slot)?.parked.remove(&id) else {
            return Err(format!("session {id} is released, but does not wait"));
        };
        let Some(mut session) = session else { return self.pass_turn_on(slot, pair, release) };
        if let Release::Forward(lease) = &release {
            let since = Moment { at: self.now, tick: lease.sent_at() };
            session.lease = Some(HeldLease { since, is_shared: lease.is_shared() });
        }
        self.advance(slot, session, StepResult::Released(Some(release)))
    }

    /// Returns a lease (permission to forward a bind) that was meant for a session which has ended, as the real proxy
    /// does.
    fn pass_turn_on(&mut self, slot: usize, pair: Pair, release: Release) -> Result<(), String> {
        let Release::Forward(lease) = release else { return Ok(()) };
        let is_shared = lease.is_shared();
        let settled = self.process(slot)?.cache.settle(lease, Outcome::Fault, self.tick(slot));
        if !is_shared && !settled.released.is_empty() {
            return Err(format!("a lease for one bind of {pair:?} releases others"));
        }
        self.publish(slot, settled.effects);
        self.check_released(slot, pair, None, &settled.released)?;
        self.release_all(slot, settled.released)
    }

    /// Times out a session that has waited for as long as a request may take. A session that has started a new wait has
    /// more time.
    pub(in super::super) fn impatient(&mut self, slot: usize, id: u64) -> Result<(), String> {
        let is_due = self.process(slot)?.parked.get(&id).is_some_and(|parked| parked.until <= self.now);
        match is_due.then(|| self.stop_waiting(slot, id)).flatten() {
            Some(session) => self.advance(slot, session, StepResult::Released(None)),
            None => Ok(()),
        }
    }

    pub(super) fn stop_waiting(&mut self, slot: usize, id: u64) -> Option<Session> {
        self.processes[slot].as_mut()?.parked.get_mut(&id)?.session.take()
    }
}
