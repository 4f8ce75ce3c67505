//! Schedules the TLS handshakes of one event loop, so that they do not starve its other work.
//!
//! A step of a handshake costs as much as a hundred searches, and the event loop runs its tasks in the order in which
//! they became ready. Without a scheduler, a thousand new clients would stop all connected ones for a second. So steps
//! wait here, and each round of the event loop runs only a few.
//!
//! Handshake steps also wait while earlier logins are queued for the directory, because that queue has a time limit.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use crate::clock::{Clock, Precise};

/// The maximum number of handshake steps in one round of the event loop.
pub const MAX_HANDSHAKE_STEPS_PER_ROUND: usize = 32;
/// The time that handshake steps may take in one round of the event loop. If the loop's other work takes more than
/// twice as long, the steps get half as much time as that work.
const MIN_STEP_TIME_PER_ROUND: Duration = Duration::from_millis(2);
/// Handshakes pause while this many sessions wait for a connection to the directory.
const LONG_QUEUE_SESSIONS: usize = 64;
/// The longest pause of handshakes. If the queue for directory connections is still long after this time, the directory
/// hangs or other clients fill the queue, and pausing does not help.
const MAX_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// Handshakes that have begun go first: they hold memory, and little is left to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Begun,
    New,
}

/// The time and the number of handshake steps that one round of the event loop has used.
#[derive(Clone, Copy, Debug)]
struct Round {
    allowed: Duration,
    spent: Duration,
    steps: usize,
}

impl Round {
    /// Begins a round. Handshakes get at least a third of the time, so that busy sessions cannot keep new clients out.
    fn after(other_work: Duration) -> Self {
        Self { allowed: MIN_STEP_TIME_PER_ROUND.max(other_work / 2), spent: Duration::ZERO, steps: 0 }
    }

    fn has_room(self) -> bool {
        self.spent < self.allowed && self.steps < MAX_HANDSHAKE_STEPS_PER_ROUND
    }

    fn with_step(self, took: Duration) -> Self {
        Self { allowed: self.allowed, spent: self.spent + took, steps: self.steps + 1 }
    }
}

/// Decides when handshakes pause because sessions are queued for the directory.
#[derive(Debug, Default)]
struct Backpressure {
    long_since: Option<ProcessTick>,
}

impl Backpressure {
    fn pauses(&mut self, queued: usize, now: ProcessTick) -> bool {
        self.long_since = (queued >= LONG_QUEUE_SESSIONS).then(|| self.long_since.unwrap_or(now));
        self.long_since.is_some_and(|since| now.since(since) < MAX_PAUSE)
    }
}

/// The handshakes that wait. Each is a connection, so the limit of connections bounds them.
pub struct HandshakeScheduler {
    pub(super) clock: Clock,
    round: Cell<Round>,
    waiting: RefCell<BTreeMap<(Stage, u64), Waker>>,
    serial: Cell<u64>,
    is_waking: Cell<bool>,
    queued: Box<dyn Fn() -> usize>,
    backpressure: RefCell<Backpressure>,
}

/// Permission to run one step of a TLS handshake. The step must not wait for anything. Dropping the permit counts the
/// step toward the limits of this round of the event loop.
#[must_use]
pub(super) struct StepPermit<'a> {
    scheduler: &'a HandshakeScheduler,
    began: Precise,
}

/// A place in the queue. Dropping it leaves the queue.
#[must_use]
struct QueuePosition<'a> {
    scheduler: &'a HandshakeScheduler,
    key: (Stage, u64),
}

impl HandshakeScheduler {
    /// `queued` returns the number of sessions that wait for a connection to the directory.
    pub fn new(clock: Clock, queued: impl Fn() -> usize + 'static) -> Rc<Self> {
        Rc::new(Self {
            clock,
            round: Cell::new(Round::after(Duration::ZERO)),
            waiting: RefCell::default(),
            serial: Cell::new(0),
            is_waking: Cell::new(false),
            queued: Box::new(queued),
            backpressure: RefCell::default(),
        })
    }

    pub(super) async fn take(self: &Rc<Self>, stage: Stage) -> StepPermit<'_> {
        if !(self.round.get().has_room() && self.waiting.borrow().is_empty()) {
            self.wait(stage).await;
        }
        StepPermit { scheduler: self, began: self.clock.precise() }
    }

    async fn wait(self: &Rc<Self>, stage: Stage) {
        let place = QueuePosition { scheduler: self, key: (stage, self.serial.replace(self.serial.get() + 1)) };
        if !self.is_waking.replace(true) {
            tokio::task::spawn_local(self.clone().wake_waiting());
        }
        poll_fn(|cx| {
            let was_waiting = self.waiting.borrow_mut().insert(place.key, cx.waker().clone()).is_some();
            if was_waiting && self.round.get().has_room() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// In each round, wakes the handshakes at the front of the queue. Those that do not fit into the round keep their
    /// places.
    async fn wake_waiting(self: Rc<Self>) {
        let mut other_work = Duration::ZERO;
        while !self.waiting.borrow().is_empty() {
            while self.pauses() {
                tokio::time::sleep(PAUSE_CHECK_INTERVAL).await;
            }
            let began = self.clock.precise();
            self.round.set(Round::after(other_work));
            self.waiting.borrow().values().take(MAX_HANDSHAKE_STEPS_PER_ROUND).for_each(Waker::wake_by_ref);
            // tokio polls the sockets before it continues a task that has yielded.
            tokio::task::yield_now().await;
            other_work = began.elapsed().saturating_sub(self.round.get().spent);
        }
        self.is_waking.set(false);
    }

    fn pauses(&self) -> bool {
        self.backpressure.borrow_mut().pauses((self.queued)(), self.clock.now())
    }
}

impl Drop for StepPermit<'_> {
    fn drop(&mut self) {
        self.scheduler.round.set(self.scheduler.round.get().with_step(self.began.elapsed()));
    }
}

impl Drop for QueuePosition<'_> {
    fn drop(&mut self) {
        self.scheduler.waiting.borrow_mut().remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_handshakes_get_a_limited_time_per_event_loop_round_that_grows_with_the_time_of_other_work() {
        let steps = |other_work_micros, step_micros| {
            let first = Round::after(Duration::from_micros(other_work_micros));
            let rounds =
                std::iter::successors(Some(first), |round| Some(round.with_step(Duration::from_micros(step_micros))));
            rounds.take_while(|round| round.has_room()).count()
        };
        assert_eq!(steps(0, 500), 4);
        assert_eq!(steps(0, 50_000), 1);
        assert_eq!(steps(0, 1), MAX_HANDSHAKE_STEPS_PER_ROUND);
        assert_eq!(steps(4_000, 500), 4);
        assert_eq!(steps(20_000, 500), 20);
    }

    #[test]
    fn paused_tls_handshakes_resume_when_few_logins_wait_for_the_directory_or_the_pause_times_out() {
        let mut backpressure = Backpressure::default();
        let seen =
            [(63, 0), (64, 1), (63, 2), (64, 1_000), (900, 2_999), (900, 3_000), (64, 9_000), (0, 9_001), (64, 9_002)];
        let pauses = seen.map(|(queued, now)| backpressure.pauses(queued, ProcessTick(now)));
        assert_eq!(pauses, [false, true, false, true, true, false, false, false, true]);
    }

    #[test]
    fn started_handshakes_run_before_new_ones_and_each_kind_keeps_its_order() {
        let options = tokio::runtime::LocalOptions::default();
        tokio::runtime::Builder::new_current_thread().build_local(options).unwrap().block_on(async {
            let (scheduler, order) = (HandshakeScheduler::new(Clock::start(), || 0), Rc::new(RefCell::new(Vec::new())));
            scheduler.round.set(scheduler.round.get().with_step(MIN_STEP_TIME_PER_ROUND));
            let mut arrivals: Vec<_> = (0..50).map(|number| ([Stage::New, Stage::Begun][number % 2], number)).collect();
            let step = |&(stage, number): &(Stage, usize)| {
                let (scheduler, order) = (scheduler.clone(), order.clone());
                tokio::task::spawn_local(async move {
                    let _permit = scheduler.take(stage).await;
                    order.borrow_mut().push((stage, number));
                })
            };
            for task in arrivals.iter().map(step).collect::<Vec<_>>() {
                task.await.unwrap();
            }
            arrivals.sort_unstable();
            assert_eq!(*order.borrow(), arrivals);
            assert!(scheduler.waiting.borrow().is_empty());
        });
    }
}
