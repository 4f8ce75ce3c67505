//! LDAP clients that bind again and again, with their targets, rate and retries. `attempt.rs` has a single bind, and
//! `log.rs` the results of all.

mod attempt;
mod log;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};

pub use self::attempt::{LDAP_PORT, LDAPS_PORT, Outcome, login};
use self::attempt::{bind, connect};
pub use self::log::{Attempt, Log};
use crate::ldap::Connection;
use crate::wait::Stopwatch;

/// How often a bind is sent at most if its connection keeps ending: by a client that retries at once, and by one that
/// backs off.
const MAX_TRIES: [u32; 2] = [5, 12];
/// The first and the longest pause of a client that backs off. Each pause is twice the one before.
const PAUSES: [Duration; 2] = [Duration::from_millis(10), Duration::from_millis(500)];

#[derive(Clone, Debug)]
pub struct Clients {
    targets: Vec<SocketAddr>,
    credentials: Vec<(String, String)>,
    count: usize,
    pause: Duration,
    keep: bool,
    retry: bool,
    patience: bool,
}

impl Clients {
    /// Configures one client that binds with this name and password ten times a second, over one persistent connection
    /// to the first of these addresses. Each further client starts with the next address. A client reconnects if its
    /// connection ends.
    pub fn at(targets: Vec<SocketAddr>, name: &str, password: &str) -> Self {
        assert!(!targets.is_empty(), "clients need an address");
        Self {
            targets,
            credentials: vec![(name.to_owned(), password.to_owned())],
            count: 1,
            pause: Duration::from_millis(100),
            keep: true,
            retry: false,
            patience: false,
        }
    }

    pub fn count(mut self, count: usize) -> Self {
        self.count = count;
        self
    }

    /// Time from one attempt of a client to its next.
    pub fn every(mut self, pause: Duration) -> Self {
        self.pause = pause;
        self
    }

    /// Sets the attempts per second of all clients together.
    pub fn per_second(mut self, rate: u32) -> Self {
        self.pause = Duration::from_secs_f64(self.count as f64 / f64::from(rate));
        self
    }

    /// Adds another account. The attempts use the accounts in turn.
    pub fn also(mut self, name: &str, password: &str) -> Self {
        self.credentials.push((name.to_owned(), password.to_owned()));
        self
    }

    /// Opens a new connection for each attempt, as a typical login does.
    pub fn connecting_anew(mut self) -> Self {
        self.keep = false;
        self
    }

    /// Retries an attempt at the next address if its connection ends or is refused. The log shows such retries.
    pub fn retrying(mut self) -> Self {
        self.retry = true;
        self
    }

    /// Like [`Clients::retrying`], with exponential backoff for a few seconds, because a Service goes on sending
    /// connections to a crashed pod until it learns of the crash.
    pub fn patient(mut self) -> Self {
        self.patience = true;
        self.retrying()
    }

    pub fn start(self) -> Running {
        let shared = Arc::new(Shared {
            watch: Stopwatch::start(),
            stop: AtomicBool::new(false),
            targets: RwLock::new(self.targets.clone()),
            attempts: Mutex::new(Vec::new()),
        });
        let threads = (0..self.count)
            .map(|number| {
                let (plan, shared) = (self.clone(), shared.clone());
                std::thread::Builder::new()
                    .name(format!("client-{number}"))
                    .stack_size(512 << 10)
                    .spawn(move || client(number, &plan, &shared))
                    .expect("start a client's thread")
            })
            .collect();
        Running { shared, threads }
    }
}

/// Running clients. They stop when this is dropped.
#[derive(Debug)]
pub struct Running {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    watch: Stopwatch,
    stop: AtomicBool,
    targets: RwLock<Vec<SocketAddr>>,
    attempts: Mutex<Vec<Attempt>>,
}

impl Running {
    /// The time since the clients started, which is the clock of the log.
    pub fn now(&self) -> Duration {
        self.shared.watch.elapsed()
    }

    /// Sets where the clients connect from now on. Open connections stay.
    pub fn retarget(&self, targets: Vec<SocketAddr>) {
        assert!(!targets.is_empty(), "clients need an address");
        *self.shared.targets.write() = targets;
    }

    pub fn log(&self) -> Log {
        Log { attempts: self.shared.attempts.lock().clone() }
    }

    /// Waits until the given number of attempts has been made.
    pub fn until(&self, attempts: usize) {
        crate::wait::until_true(&format!("{attempts} attempts"), Duration::from_secs(60), || {
            self.shared.attempts.lock().len() >= attempts
        });
    }

    /// Stops the clients, waits for the attempts under way, and returns the whole log.
    pub fn stop(mut self) -> Log {
        self.shared.stop.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            thread.join().expect("a client's thread");
        }
        Log { attempts: std::mem::take(&mut self.shared.attempts.lock()) }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
    }
}

fn client(number: usize, plan: &Clients, shared: &Shared) {
    let mut connection: Option<(SocketAddr, Connection)> = None;
    // Spread the clients over the pause, so that their attempts do not all come at the same moment. Each client's first
    // attempt is sent at once.
    let phase = plan.pause.mul_f64(number as f64 / plan.count as f64);
    let mut turn = number;
    for round in 0.. {
        if round > 0 {
            let due = phase + plan.pause * round;
            if !sleep_until(due, shared) {
                return;
            }
        } else if shared.stop.load(Ordering::Relaxed) {
            return;
        }
        let index = usize::try_from(round).unwrap_or_default() * plan.count + number;
        let (name, password) = &plan.credentials[index % plan.credentials.len()];
        let at = shared.watch.elapsed();
        let mut before = Vec::new();
        let (target, outcome) = loop {
            if !plan.keep && before.is_empty() {
                connection = None;
            }
            let (target, outcome) = attempt(&mut connection, &mut turn, shared, name, password);
            let tries = MAX_TRIES[usize::from(plan.patience)];
            if matches!(outcome, Outcome::Code(_)) || !plan.retry || before.len() as u32 + 1 >= tries {
                break (target, outcome);
            }
            if plan.patience {
                let [first, longest] = PAUSES;
                std::thread::sleep(longest.min(first * (1 << before.len())));
            }
            before.push(outcome);
        };
        let took = shared.watch.elapsed() - at;
        shared.attempts.lock().push(Attempt { at, took, target, name: name.clone(), outcome, before });
    }
}

/// Sleeps until `due`. Returns false if the clients were stopped meanwhile.
fn sleep_until(due: Duration, shared: &Shared) -> bool {
    loop {
        if shared.stop.load(Ordering::Relaxed) {
            return false;
        }
        let left = due.saturating_sub(shared.watch.elapsed());
        if left.is_zero() {
            return true;
        }
        std::thread::sleep(left.min(Duration::from_millis(50)));
    }
}

fn attempt(
    connection: &mut Option<(SocketAddr, Connection)>,
    turn: &mut usize,
    shared: &Shared,
    name: &str,
    password: &str,
) -> (SocketAddr, Outcome) {
    if connection.is_none() {
        let target = {
            let targets = shared.targets.read();
            targets[*turn % targets.len()]
        };
        *turn += 1;
        match connect(target) {
            Ok(opened) => *connection = Some((target, opened)),
            Err(outcome) => return (target, outcome),
        }
    }
    let Some((target, open)) = connection.as_mut() else { unreachable!("it was just opened") };
    let (target, outcome) = (*target, bind(open, name, password));
    if !matches!(outcome, Outcome::Code(_)) {
        *connection = None;
    }
    (target, outcome)
}
