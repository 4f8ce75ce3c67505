//! Clients with different usage patterns. Like most real ones, they have no timeout, and reconnect only when their
//! connection ends.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bindproxy_tests::ldap::{Connection, Endpoint, Frame};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{PEOPLE, Slapd};
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use crate::server::{PERSONS, RIGHT, accounts};

const PAUSE: Duration = Duration::from_millis(250);
/// A client that waits longer than this counts as not served. The proxy may take 3 s to find a server.
pub(crate) const SLOW: Duration = Duration::from_millis(3_800);
pub(crate) const PAGED_RESULTS: &str = "1.2.840.113556.1.4.319";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Habit {
    /// A new connection for each login.
    Comes,
    /// Logs in one user after the other on a single connection.
    Rebinds,
    /// Logs in once, and searches.
    Pool,
    Pages,
    Anonymous,
}

const HABITS: [Habit; 8] = {
    use Habit::{Anonymous, Comes, Pages, Pool, Rebinds};
    [Comes, Comes, Rebinds, Pool, Pool, Pool, Pages, Anonymous]
};

#[derive(Clone, Copy, Debug, Default)]
struct Service {
    /// When the last login or search that failed or was slow ended.
    last_failed: Duration,
    /// When the last login or search that succeeded in time began.
    last_served: Duration,
}

struct Shared {
    front: Endpoint,
    watch: Stopwatch,
    has_ended: AtomicBool,
    service: Mutex<[Service; HABITS.len()]>,
    /// The number of binds sent for each DN.
    binds: Mutex<HashMap<String, usize>>,
    /// The account whose device sends an old password.
    phone: Mutex<Option<String>>,
}

pub(crate) struct Clients {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Client<'a> {
    shared: &'a Shared,
    connection: Option<Connection>,
}

impl Clients {
    pub(crate) fn start(front: Endpoint) -> Self {
        let shared = Arc::new(Shared {
            front,
            watch: Stopwatch::start(),
            has_ended: AtomicBool::new(false),
            service: Mutex::default(),
            binds: Mutex::default(),
            phone: Mutex::default(),
        });
        let spawn = |number| {
            let shared = shared.clone();
            thread::spawn(move || if number < HABITS.len() { shared.work(number) } else { shared.poll() })
        };
        Self { threads: (0..=HABITS.len()).map(spawn).collect(), shared }
    }

    pub(crate) fn now(&self) -> Duration {
        self.shared.watch.elapsed()
    }

    pub(crate) fn forget_to_update(&self, phone: usize) {
        *self.shared.phone.lock() = Some(Slapd::dn(&format!("phone-{phone}")));
    }

    /// Returns the time from `since` until the last client was served again, or else the clients that have not been
    /// served since `deadline`.
    pub(crate) fn served_again(&self, since: Duration, deadline: Duration) -> Result<Duration, String> {
        let service = *self.shared.service.lock();
        let is_unserved = |(_, it): &(Habit, Service)| it.last_failed > deadline || it.last_served < deadline;
        let unserved: Vec<_> = HABITS.into_iter().zip(service).filter(is_unserved).collect();
        if !unserved.is_empty() {
            return Err(format!("not served since {deadline:?}: {unserved:?}"));
        }
        Ok(service.iter().map(|it| it.last_failed.saturating_sub(since)).max().unwrap())
    }

    /// Returns the number of binds that were sent, for each of [`accounts`].
    pub(crate) fn end(mut self) -> Vec<usize> {
        self.shared.has_ended.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
        accounts().iter().map(|dn| self.shared.binds.lock().get(dn).copied().unwrap_or(0)).collect()
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.shared.has_ended.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn work(&self, number: usize) {
        let mut client = Client { shared: self, connection: None };
        for round in (number * PERSONS / 3..).take_while(|_| !self.has_ended.load(Ordering::Relaxed)) {
            let began = self.watch.elapsed();
            let is_served = client.work(HABITS[number], &Slapd::dn(&format!("person-{}", round % PERSONS)));
            let ended = self.watch.elapsed();
            match is_served {
                Some(true) if ended < began + SLOW => self.service.lock()[number].last_served = began,
                Some(_) | None => self.service.lock()[number].last_failed = ended,
            }
            if is_served.is_none() || HABITS[number] == Habit::Comes {
                client.connection = None;
            }
            thread::sleep(PAUSE);
        }
    }

    fn poll(&self) {
        while !self.has_ended.load(Ordering::Relaxed) {
            let phone = self.phone.lock().clone();
            if let Some(dn) = phone {
                assert_ne!(Client { shared: self, connection: None }.bind(&dn, "old"), Some(true));
            }
            thread::sleep(Duration::from_secs(1));
        }
    }
}

impl Client<'_> {
    /// Returns whether all went well, or `None` if the connection is of no further use.
    fn work(&mut self, habit: Habit, person: &str) -> Option<bool> {
        let needs_login = matches!(habit, Habit::Pool | Habit::Pages) && self.connection.is_none();
        if needs_login && !self.bind(&Slapd::dn("service"), RIGHT)? {
            return None;
        }
        match habit {
            Habit::Comes | Habit::Rebinds => self.bind(person, RIGHT),
            Habit::Pool | Habit::Anonymous => {
                let frames =
                    self.call(&request::search(person, Scope::Base, &request::present("sn"), &["sn"], 0), &[])?;
                Some(frames.len() == 2 && frames[1].code() == 0)
            }
            Habit::Pages => self.page(),
        }
    }

    fn page(&mut self) -> Option<bool> {
        let search = request::search(PEOPLE, Scope::Subtree, &request::present("sn"), &["sn"], 0);
        let (mut cookie, mut entries) = (Vec::new(), 0);
        loop {
            let frames = self.call(&search, &[request::page(6, &cookie)])?;
            entries += frames.len() - 1;
            cookie = frames.last()?.control(PAGED_RESULTS).map(|value| request::cookie(&value)).unwrap_or_default();
            if cookie.is_empty() {
                return Some(entries == accounts().len());
            }
            thread::sleep(PAUSE);
        }
    }

    fn bind(&mut self, dn: &str, password: &str) -> Option<bool> {
        *self.shared.binds.lock().entry(dn.to_owned()).or_default() += 1;
        Some(self.call(&request::bind(dn, password), &[])?[0].code() == 0)
    }

    fn call(&mut self, operation: &[u8], controls: &[Vec<u8>]) -> Option<Vec<Frame>> {
        if self.connection.is_none() {
            self.connection = self.shared.front.try_connect().ok();
        }
        let connection = self.connection.as_mut()?;
        connection.set_patience(Duration::from_secs(120));
        let message_id = connection.next_id();
        connection.try_send(&request::message_with(message_id, operation, controls)).ok()?;
        let mut frames: Vec<Frame> = Vec::new();
        while !frames.last().is_some_and(Frame::is_final) {
            frames.push(connection.try_frame().ok()?.filter(|frame| frame.message_id() == message_id)?);
        }
        Some(frames)
    }
}
