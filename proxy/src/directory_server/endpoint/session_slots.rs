//! Limits how many sessions keep a connection to one upstream for longer than a bind takes, and queues the others.
//!
//! The limit is lower than the limit on all connections ([`super::permits`]). A session needs a *slot* to keep a
//! connection, but not to send a bind. So a login finds a connection however many clients stay connected. Otherwise one
//! application with a large pool could keep everybody else from logging in.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::oneshot;

use super::permits::{MAX_WAITERS, QueueFull, forget_closed};

/// A session cannot keep a connection, because other clients hold them all.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("every connection to {upstream} is held by clients that stay connected")]
pub struct HeldByClients {
    pub upstream: Arc<str>,
}

/// The kind of session that keeps a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotKind {
    /// A session that can return the connection between two operations: it is anonymous, or can share one.
    Unauthenticated,
    /// A bind in flight, after which the client may stay connected. It is served before anonymous sessions. The bind
    /// may still fail, so a login that has succeeded can take its slot. Otherwise a flood of incorrect passwords would
    /// leave no slot for the correct ones.
    Bind,
    /// A session that is logged in or in a SASL exchange. Its connection is never taken away, and it is served before
    /// anonymous sessions.
    Login,
}

#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// The number of connection slots held by clients that stay connected.
    pub kept: u32,
    /// Nine tenths of the limit.
    pub nearly_all: u32,
}

#[derive(Debug)]
pub struct SessionSlots {
    inner: Mutex<Inner>,
}

/// Invariant: the queue has no waiter for which there is room.
#[derive(Debug)]
struct Inner {
    limit: u32,
    unauthenticated: u32,
    binds: u32,
    logins: u32,
    waiting: VecDeque<Waiter>,
    exhausted: bool,
}

#[derive(Debug)]
struct Waiter {
    kind: SlotKind,
    grant: oneshot::Sender<SessionSlot>,
}

/// The right to keep one connection. Dropping it gives it back.
#[derive(Debug)]
#[must_use]
pub struct SessionSlot {
    slots: Arc<SessionSlots>,
    kind: SlotKind,
}

impl SessionSlots {
    pub fn new(limit: u32) -> Arc<Self> {
        Arc::new(Self {
            inner: Mutex::new(Inner {
                limit,
                unauthenticated: 0,
                binds: 0,
                logins: 0,
                waiting: VecDeque::new(),
                exhausted: false,
            }),
        })
    }

    /// Changes the limit. Slots above a lowered limit stay valid until they are given back.
    pub fn set_limit(self: &Arc<Self>, limit: u32) {
        {
            let mut inner = self.inner.lock();
            inner.limit = limit;
            inner.exhausted &= inner.is_held_by_clients();
        }
        self.serve();
    }

    /// Takes a slot if there is room.
    #[must_use]
    pub fn try_take(self: &Arc<Self>, kind: SlotKind) -> Option<SessionSlot> {
        let mut inner = self.inner.lock();
        inner.has_room_for(kind).then(|| {
            *inner.count(kind) += 1;
            SessionSlot { slots: self.clone(), kind }
        })
    }

    /// Queues for a slot. Fails if [`MAX_WAITERS`] are waiting already.
    pub fn wait(self: &Arc<Self>, kind: SlotKind) -> Result<oneshot::Receiver<SessionSlot>, QueueFull> {
        let (grant, granted) = oneshot::channel();
        {
            let mut inner = self.inner.lock();
            forget_closed(&mut inner.waiting, |waiter| waiter.grant.is_closed());
            if inner.waiting.len() >= MAX_WAITERS {
                return Err(QueueFull);
            }
            inner.waiting.push_back(Waiter { kind, grant });
        }
        // A slot may have become free since the caller found none.
        self.serve();
        Ok(granted)
    }

    /// Returns whether another session may keep a connection.
    pub fn has_room(&self) -> bool {
        self.inner.lock().has_room()
    }

    /// Returns whether waiting may help, because anonymous sessions can give slots back.
    pub fn some_can_be_returned(&self) -> bool {
        self.inner.lock().unauthenticated > 0
    }

    /// Records that a session got no slot in time. Returns whether clients that stay connected are the cause.
    pub fn record_refusal(&self) -> bool {
        let mut inner = self.inner.lock();
        inner.exhausted = inner.is_held_by_clients();
        inner.exhausted
    }

    pub fn usage(&self) -> Usage {
        let inner = self.inner.lock();
        Usage { kept: inner.kept(), nearly_all: inner.nearly_all() }
    }

    /// Returns whether sessions were refused a slot and few have become free since.
    pub fn is_exhausted(&self) -> bool {
        self.inner.lock().exhausted
    }

    /// Gives slots to waiting sessions while there is room.
    fn serve(self: &Arc<Self>) {
        loop {
            let Waiter { kind, grant } = {
                let mut inner = self.inner.lock();
                let Some(waiter) = inner.next_waiter() else { return };
                *inner.count(waiter.kind) += 1;
                waiter
            };
            // If the waiter has just given up, the slot comes back and is dropped here.
            let _ = grant.send(SessionSlot { slots: self.clone(), kind });
        }
    }
}

impl Inner {
    fn has_room(&self) -> bool {
        self.kept() + self.binds < self.limit
    }

    fn has_room_for(&self, kind: SlotKind) -> bool {
        match kind {
            SlotKind::Unauthenticated | SlotKind::Bind => self.has_room(),
            SlotKind::Login => self.kept() < self.limit,
        }
    }

    fn kept(&self) -> u32 {
        self.unauthenticated + self.logins
    }

    /// At least a tenth must be free before the shortage counts as over. Otherwise one client that comes and goes would
    /// start and end it all the time.
    fn is_held_by_clients(&self) -> bool {
        self.kept() >= self.nearly_all()
    }

    fn nearly_all(&self) -> u32 {
        self.limit - self.limit / 10
    }

    fn count(&mut self, kind: SlotKind) -> &mut u32 {
        match kind {
            SlotKind::Unauthenticated => &mut self.unauthenticated,
            SlotKind::Bind => &mut self.binds,
            SlotKind::Login => &mut self.logins,
        }
    }

    /// Removes the next waiter from the queue if there is room for it.
    fn next_waiter(&mut self) -> Option<Waiter> {
        if !self.has_room_for(SlotKind::Login) {
            return None;
        }
        forget_closed(&mut self.waiting, |waiter| waiter.grant.is_closed());
        let is_urgent = |waiter: &Waiter| {
            waiter.kind != SlotKind::Unauthenticated && self.has_room_for(waiter.kind) && !waiter.grant.is_closed()
        };
        let due = self.waiting.iter().position(is_urgent).or(self.has_room().then_some(0))?;
        self.waiting.remove(due)
    }
}

impl SessionSlot {
    /// Converts the slot to `kind`, for a session that stays connected. Returns `None` if the slot was held for a bind
    /// in flight and successful logins have meanwhile used up the limit.
    pub fn pass_to(mut self, kind: SlotKind) -> Option<Self> {
        let mut inner = self.slots.inner.lock();
        let has_room = self.kind != SlotKind::Bind || inner.has_room_for(SlotKind::Login);
        if has_room {
            *inner.count(self.kind) -= 1;
            self.kind = kind;
            *inner.count(kind) += 1;
        }
        drop(inner);
        has_room.then_some(self)
    }
}

impl Drop for SessionSlot {
    fn drop(&mut self) {
        {
            let mut inner = self.slots.inner.lock();
            *inner.count(self.kind) -= 1;
            inner.exhausted &= inner.is_held_by_clients();
        }
        self.slots.serve();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(slots: &Arc<SessionSlots>, count: usize, kind: SlotKind) -> Vec<SessionSlot> {
        (0..count).map_while(|_| slots.try_take(kind)).collect()
    }

    #[test]
    fn a_login_gets_a_connection_slot_before_an_anonymous_client_that_has_waited_longer() {
        let slots = SessionSlots::new(1);
        let held = slots.try_take(SlotKind::Unauthenticated).unwrap();
        assert!(slots.try_take(SlotKind::Login).is_none());
        let mut anonymous = slots.wait(SlotKind::Unauthenticated).unwrap();
        let mut login = slots.wait(SlotKind::Login).unwrap();
        drop(held);
        assert!(anonymous.try_recv().is_err());
        drop(login.try_recv().unwrap());
        drop(anonymous.try_recv().unwrap());
        assert!(slots.has_room());
    }

    #[test]
    fn waiting_sessions_that_gave_up_get_no_connection_slot() {
        let slots = SessionSlots::new(1);
        let held = slots.try_take(SlotKind::Login).unwrap();
        drop(slots.wait(SlotKind::Login).unwrap());
        let mut patient = slots.wait(SlotKind::Unauthenticated).unwrap();
        drop(held);
        assert!(patient.try_recv().is_ok());
    }

    #[test]
    fn a_session_that_queues_while_a_connection_slot_is_free_gets_it_at_once() {
        assert!(SessionSlots::new(1).wait(SlotKind::Unauthenticated).unwrap().try_recv().is_ok());
    }

    #[test]
    fn changing_the_limit_on_connection_slots_does_not_affect_slots_already_held() {
        let slots = SessionSlots::new(2);
        let mut held = take(&slots, 3, SlotKind::Login);
        assert_eq!(held.len(), 2);
        let mut waiter = slots.wait(SlotKind::Login).unwrap();
        slots.set_limit(1);
        held.pop();
        assert!(waiter.try_recv().is_err(), "one is held, and one is allowed");
        slots.set_limit(2);
        assert!(waiter.try_recv().is_ok());
    }

    #[test]
    fn only_anonymous_clients_can_be_asked_to_give_up_their_connection_slots() {
        let slots = SessionSlots::new(1);
        let slot = slots.try_take(SlotKind::Unauthenticated).unwrap();
        assert!(slots.some_can_be_returned());
        let slot = slot.pass_to(SlotKind::Login).unwrap();
        assert!(!slots.some_can_be_returned());
        drop(slot);
        assert!(slots.has_room());
    }

    #[test]
    fn connection_slots_stop_counting_as_exhausted_when_a_tenth_of_them_is_free() {
        let slots = SessionSlots::new(20);
        let mut held = take(&slots, 20, SlotKind::Login);
        assert!(!slots.is_exhausted(), "nobody was refused");
        assert!(slots.record_refusal());
        held.truncate(18);
        assert!(slots.is_exhausted());
        held.pop();
        assert!(!slots.is_exhausted());
    }

    #[test]
    fn connection_slots_stop_counting_as_exhausted_when_their_limit_is_raised() {
        let slots = SessionSlots::new(1);
        let _held = slots.try_take(SlotKind::Login).unwrap();
        assert!(slots.record_refusal());
        slots.set_limit(2);
        assert!(!slots.is_exhausted());
    }

    #[test]
    fn binds_in_flight_do_not_count_as_clients_that_stay_connected() {
        let slots = SessionSlots::new(4);
        let binds = take(&slots, 4, SlotKind::Bind);
        assert!(!slots.has_room() && !slots.record_refusal());
        let _logins: Vec<_> = binds.into_iter().map(|slot| slot.pass_to(SlotKind::Login).unwrap()).collect();
        assert!(slots.record_refusal());
    }

    #[test]
    fn binds_that_succeed_keep_their_connection_slots_only_up_to_the_session_limit() {
        let slots = SessionSlots::new(3);
        let binds = take(&slots, 9, SlotKind::Bind);
        let mut logins = take(&slots, 2, SlotKind::Login);
        assert_eq!((binds.len(), logins.len()), (3, 2));
        logins.extend(binds.into_iter().filter_map(|slot| slot.pass_to(SlotKind::Login)));
        assert_eq!((logins.len(), slots.usage().kept), (3, 3));
        assert!(slots.try_take(SlotKind::Login).is_none());
    }

    #[test]
    fn a_freed_connection_slot_goes_to_a_waiting_login_even_while_another_bind_is_in_flight() {
        let slots = SessionSlots::new(1);
        let _bind = slots.try_take(SlotKind::Bind).unwrap();
        let held = slots.try_take(SlotKind::Login).unwrap();
        let mut others = [SlotKind::Unauthenticated, SlotKind::Bind].map(|kind| slots.wait(kind).unwrap());
        let mut login = slots.wait(SlotKind::Login).unwrap();
        drop(held);
        drop(login.try_recv().unwrap());
        assert!(others.iter_mut().all(|waiter| waiter.try_recv().is_err()));
    }
}
