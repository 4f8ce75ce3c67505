//! Holds matching requests in a [`Front`](crate::front::Front), so that a test decides when the directory sees them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::front::{Request, Script, Server};
use crate::wait::{self, PATIENCE};

/// The longest time that a request is held. It ends the threads of a test that never releases its requests.
const MAX_HOLD_TIME: Duration = Duration::from_secs(600);

type Matcher = Box<dyn Fn(&Request) -> bool + Send + Sync>;

/// A script that holds matching requests and forwards all others.
///
/// A held request also delays the later requests on its connection.
pub struct Hold {
    matches: Matcher,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// The number of matching requests so far.
    arrived: usize,
    /// The number of matching requests that may pass, in the order of their arrival.
    allowed: usize,
    trigger: Option<Matcher>,
}

impl Hold {
    /// Holds matching requests from the start.
    pub fn new(matches: impl Fn(&Request) -> bool + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { matches: Box::new(matches), state: Mutex::default(), changed: Condvar::new() })
    }

    /// Forwards all requests until [`Self::begin`] or [`Self::begin_after`] is called.
    pub fn released(matches: impl Fn(&Request) -> bool + Send + Sync + 'static) -> Arc<Self> {
        let hold = Self::new(matches);
        hold.release();
        hold
    }

    /// Holds the matching requests that arrive from now on.
    pub fn begin(&self) {
        self.state.lock().begin();
    }

    /// Holds the matching requests that arrive after the next request for which `trigger` returns true.
    pub fn begin_after(&self, trigger: impl Fn(&Request) -> bool + Send + Sync + 'static) {
        self.state.lock().trigger = Some(Box::new(trigger));
    }

    /// Forwards `count` more matching requests, oldest first, even if they have not arrived yet.
    pub fn allow(&self, count: usize) {
        let mut state = self.state.lock();
        state.allowed = state.allowed.saturating_add(count);
        self.changed.notify_all();
    }

    /// Forwards the held requests and all later ones.
    pub fn release(&self) {
        self.state.lock().trigger = None;
        self.allow(usize::MAX);
    }

    /// Returns the number of matching requests so far, including those that were forwarded.
    pub fn arrived(&self) -> usize {
        self.state.lock().arrived
    }

    /// Waits until a total of `count` matching requests have arrived.
    pub fn wait_for(&self, count: usize) {
        wait::until_true(&format!("{count} matching requests"), PATIENCE, || self.arrived() >= count);
    }
}

impl State {
    fn begin(&mut self) {
        self.allowed = self.allowed.min(self.arrived);
    }
}

impl Script for Hold {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let is_match = (self.matches)(request);
        let mut state = self.state.lock();
        let position = state.arrived;
        state.arrived += usize::from(is_match);
        if state.trigger.take_if(|trigger| trigger(request)).is_some() {
            state.begin();
        }
        if is_match {
            let wait = self.changed.wait_while_for(&mut state, |state| position >= state.allowed, MAX_HOLD_TIME);
            assert!(!wait.timed_out(), "the test did not release a held request");
        }
        drop(state);
        Ok(server.pass(request)?.octets())
    }
}
