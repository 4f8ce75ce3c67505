//! The clients of one simulated working day.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use super::twins::{Habit, Round, Twins};

pub(super) struct Office {
    servers: Vec<Endpoint>,
    pub(super) proxy: Endpoint,
    pub(super) clock: Stopwatch,
    is_closed: AtomicBool,
    rounds: Mutex<Vec<Round>>,
    /// The number of writing clients whose last two writes through the proxy have failed.
    stranded: AtomicU64,
}

impl Office {
    pub(super) fn new(servers: Vec<Endpoint>, proxy: Endpoint) -> Self {
        let (is_closed, rounds, stranded) = Default::default();
        Self { servers, proxy, clock: Stopwatch::start(), is_closed, rounds, stranded }
    }

    /// Runs a client with this usage pattern until the simulated day ends.
    pub(super) fn work(&self, habit: Habit) {
        let mut twins = Twins::new(habit, &self.servers, &self.proxy);
        while !self.is_closed.load(Ordering::Relaxed) {
            self.record(&mut twins);
            twins.pause();
        }
        if habit.writes() && self.record(&mut twins).proxied.result.is_err() {
            twins.pause();
            self.stranded.fetch_add(self.record(&mut twins).proxied.result.is_err().into(), Ordering::Relaxed);
        }
    }

    /// Starts `count` clients, one every `gap`, that each do one login or request without waiting for each other.
    pub(super) fn visits(&self, habit: Habit, count: u64, gap: Duration, then: impl FnOnce()) {
        thread::scope(|scope| {
            for _ in 0..count {
                scope.spawn(|| self.record(&mut Twins::new(habit, &self.servers, &self.proxy)));
                sleep(gap);
            }
            then();
        });
    }

    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    /// Returns the direct and proxied results of all requests, and the number of writing clients whose last two writes
    /// through the proxy have failed.
    pub(super) fn into_results(self) -> (Vec<Round>, u64) {
        (self.rounds.into_inner(), self.stranded.into_inner())
    }

    fn record(&self, twins: &mut Twins) -> Round {
        let round = twins.round(&self.clock);
        self.rounds.lock().push(round);
        round
    }
}
