//! Limits the logins that one member has in flight for one account.
//!
//! If a service account's password is changed while twenty of its logins are on their way, all twenty fail, and the
//! directory locks it. So each login takes one of a few *slots*, and the others wait in this queue. They do not wait for
//! long, though: a login that succeeds shows that the password has not been changed, and if the queue is too long by then,
//! all of it is sent together.

mod pace;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

pub use self::pace::LoginRate;
use self::pace::{LoginCounter, LoginTimes};
use crate::store::record::RecordKey;
use crate::time::ProcessTick;

/// The longest wait that is planned for a known-good password. If the queue would take longer, all waiting logins are
/// sent at once, as a *burst*: a service that logs in 100 times a second would otherwise be far slower through the
/// proxy than without it.
const MAX_PLANNED_WAIT: Duration = Duration::from_millis(150);
/// How long after a success newly arriving logins may still be sent in a burst (all at once, beyond the concurrency
/// limit). A browser's twenty requests are identical binds, so nineteen wait for the first one in the store, and reach
/// this queue only just after it has succeeded.
const SUCCESS_VOUCHES_FOR: Duration = Duration::from_millis(50);

/// A bind's request for a login slot, one of the limited places for an account's concurrent logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Slots {
    pub account: RecordKey,
    /// The limit: the bind gets a slot when fewer than this number are taken, and no other bind has waited longer.
    pub count: u32,
    /// Only a bind with a known-good password may be sent in a burst (beyond the concurrency limit).
    pub is_for_good_password: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SlotResult {
    /// No other bind of the account had a login slot.
    Alone,
    AmongOthers,
    /// The bind is sent beyond the limit, in a burst with all other binds that were waiting when a login succeeded.
    Together,
    /// No login slot became free in time.
    Missed,
}

/// Represents a bind while it waits for a login slot.
pub trait SlotWaiter {
    fn has_given_up(&self) -> bool;
}

pub struct LoginQueue<W> {
    in_flight: u32,
    waiting: VecDeque<Waiting<W>>,
    times: LoginTimes,
    counter: LoginCounter,
    succeeded_at: Option<ProcessTick>,
    refused_at: Option<ProcessTick>,
}

struct Waiting<W> {
    waiter: W,
    slots: Slots,
    /// How many consecutive logins the bind has to wait for, as estimated when it arrived.
    rounds: u32,
}

/// A login that the directory has accepted.
#[derive(Clone, Copy, Debug)]
pub struct AcceptedLogin {
    pub sent_at: ProcessTick,
    pub answered_at: ProcessTick,
    /// True if the login was sent in a burst, beyond the concurrency limit ([`SlotResult::Together`]).
    pub was_in_burst: bool,
}

impl<W> Default for LoginQueue<W> {
    fn default() -> Self {
        Self {
            in_flight: 0,
            waiting: VecDeque::new(),
            times: LoginTimes::default(),
            counter: LoginCounter::default(),
            succeeded_at: None,
            refused_at: None,
        }
    }
}

impl<W: SlotWaiter> LoginQueue<W> {
    /// Takes a login slot if one is free, and no other bind is waiting for it.
    pub fn try_take(&mut self, slots: Slots) -> Option<SlotResult> {
        if self.first_waiting().is_some() || self.in_flight >= slots.count {
            return None;
        }
        self.in_flight += 1;
        Some(if self.in_flight == 1 { SlotResult::Alone } else { SlotResult::AmongOthers })
    }

    pub fn push(&mut self, waiter: W, slots: Slots) {
        let ahead = u32::try_from(self.waiting.len()).unwrap_or(u32::MAX);
        self.waiting.push_back(Waiting { waiter, slots, rounds: (ahead / slots.count.max(1)).saturating_add(1) });
    }

    pub fn give_back(&mut self) {
        self.in_flight = self.in_flight.saturating_sub(1);
    }

    pub fn note_success(&mut self, AcceptedLogin { sent_at, answered_at, was_in_burst }: AcceptedLogin) {
        self.counter.note(answered_at);
        // The logins of a burst, which are sent all at once, wait for each other at the directory. If their durations
        // counted toward the usual login time, one burst would cause the next.
        if !was_in_burst {
            self.times.note(answered_at.since(sent_at));
        }
        // A login from before a password change may be answered after the first one that has failed because of that
        // change. If its success released all waiting logins at once, they would all fail and lock the account.
        if self.refused_at < Some(sent_at) {
            self.succeeded_at = Some(answered_at);
        }
    }

    /// Notes that the directory has rejected a login that held one of the account's login slots.
    pub fn note_refusal(&mut self, now: ProcessTick) {
        (self.succeeded_at, self.refused_at) = (None, Some(now));
    }

    /// Takes a login slot for the bind that has waited longest, if one is free.
    pub fn next_in_order(&mut self) -> Option<W> {
        self.first_waiting().filter(|slots| self.in_flight < slots.count)?;
        self.in_flight += 1;
        self.waiting.pop_front().map(|first| first.waiter)
    }

    /// Takes login slots beyond the concurrency limit for all waiting binds, if a login has just succeeded and they
    /// would wait too long.
    pub fn take_burst(&mut self, now: ProcessTick) -> Option<Vec<W>> {
        let last = self.waiting.back()?;
        self.succeeded_at.filter(|at| now.since(*at) <= SUCCESS_VOUCHES_FOR)?;
        // Decide by the usual login time, not by the time that has actually passed. A directory may pause precisely
        // because it is writing the new password, and that is the worst moment to send all waiting logins at once.
        self.times.usual().filter(|usual| usual.saturating_mul(last.rounds) > MAX_PLANNED_WAIT)?;
        self.waiting.retain(|waiting| !waiting.waiter.has_given_up());
        // After a password change, a password that is not known-good waits here until the logins with the former
        // password have ended. Releasing all waiting binds at once would send it together with those logins, and their
        // failures would add up.
        if self.waiting.iter().any(|waiting| !waiting.slots.is_for_good_password) {
            return None;
        }
        self.in_flight = self.in_flight.saturating_add(u32::try_from(self.waiting.len()).unwrap_or(u32::MAX));
        Some(self.waiting.drain(..).map(|waiting| waiting.waiter).collect())
    }

    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub fn rate(&self, now: ProcessTick) -> LoginRate {
        self.counter.rate(now)
    }

    /// Returns true if the queue can be dropped without losing any state.
    pub fn is_idle(&self, now: ProcessTick) -> bool {
        self.in_flight == 0 && self.counter.has_lapsed(now)
    }

    /// Returns the slot request of the longest-waiting bind that has not given up.
    fn first_waiting(&mut self) -> Option<Slots> {
        while self.waiting.front()?.waiter.has_given_up() {
            self.waiting.pop_front();
        }
        self.waiting.front().map(|first| first.slots)
    }
}
