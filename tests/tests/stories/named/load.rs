//! Many clients that log in at once, and a directory at which their logins take time.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};

/// Lets the logins of one account take time, as a strong hash or a distant server does, and counts those in flight.
pub(super) struct SlowLogins {
    user: &'static str,
    time: Duration,
    in_flight: AtomicUsize,
    peak: AtomicUsize,
}

impl SlowLogins {
    pub(super) fn before(slapd: &Slapd, user: &'static str, milliseconds: u64) -> (Front, Arc<Self>) {
        let time = Duration::from_millis(milliseconds);
        let script = Arc::new(Self { user, time, in_flight: AtomicUsize::new(0), peak: AtomicUsize::new(0) });
        (Front::before(slapd.endpoint(), script.clone()), script)
    }

    /// Returns the most logins that were in flight at once.
    pub(super) fn peak(&self) -> usize {
        self.peak.load(Ordering::Relaxed)
    }
}

impl Script for SlowLogins {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if !request.login().is_some_and(|(name, _)| name.contains(self.user)) {
            return Ok(server.pass(request)?.octets());
        }
        self.peak.fetch_max(self.in_flight.fetch_add(1, Ordering::Relaxed) + 1, Ordering::Relaxed);
        sleep(self.time);
        let answers = server.pass(request);
        self.in_flight.fetch_sub(1, Ordering::Relaxed);
        Ok(answers?.octets())
    }
}

/// Runs `story` while each client repeatedly calls `work` with its number. `story` gets a function that waits for a
/// given number of further calls.
pub(super) fn under_load(clients: usize, work: impl Fn(usize) + Sync, story: impl FnOnce(&dyn Fn(usize)) + Send) {
    let (calls, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let more = |count| {
        let before = calls.load(Ordering::Relaxed);
        wait::until_true("more logins", PATIENCE * 3, || calls.load(Ordering::Relaxed) >= before + count);
    };
    thread::scope(|scope| {
        for client in 0..clients {
            let (work, calls, is_over) = (&work, &calls, &is_over);
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    work(client);
                    calls.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        let told = scope.spawn(|| story(&more)).join();
        is_over.store(true, Ordering::Relaxed);
        told.unwrap();
    });
}
