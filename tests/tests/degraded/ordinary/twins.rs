//! Pairs of clients that do the same work at the same moment: one directly, and one through the proxy.

use std::io::ErrorKind;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::ldap::{Connection, Endpoint, Frame};
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{PEOPLE, SLOW_ENTRY, Slapd};
use bindproxy_tests::wait::Stopwatch;

use crate::clients::PAGED_RESULTS;
use crate::server::{PERSONS, RIGHT};

/// The proxy disconnects a client whose write was rejected, between two of its requests. A request that ends within
/// this time has raced with that disconnection.
const CROSSING: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Habit {
    /// A new connection for each login.
    Login,
    /// Stays logged in, and searches.
    Pool,
    Writer,
    /// Writes twice a second.
    BusyWriter,
    Pages,
    /// A search that takes seconds.
    Report,
}

impl Habit {
    pub(super) fn writes(self) -> bool {
        matches!(self, Self::Writer | Self::BusyWriter)
    }
}

/// Why a client's login or request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Code(u32),
    /// The connection was refused, or ended without an answer.
    Disconnected,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Outcome {
    pub(super) result: Result<(), Fault>,
    /// True if the client could not connect.
    pub(super) was_refused: bool,
    /// When the request ended, counted from the start of the scenario.
    pub(super) ended: Duration,
    /// How long the new login took, if the client had lost its connection.
    pub(super) new_login: Option<Duration>,
    /// True if a request had failed on the connection that the client has lost.
    pub(super) had_failed: bool,
    /// When the client's last login began and ended.
    pub(super) connected: Duration,
    pub(super) logged_in: Duration,
    /// The number of requests that have failed since the client's last login.
    pub(super) failures: u32,
}

/// The results of the same request, sent directly and through the proxy.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    pub(super) habit: Habit,
    pub(super) began: Duration,
    pub(super) direct: Outcome,
    pub(super) proxied: Outcome,
}

pub(super) struct Twins {
    habit: Habit,
    direct: Client,
    proxied: Client,
}

struct Client {
    /// The client tries these in order until it can connect.
    servers: Vec<Endpoint>,
    dn: String,
    connection: Option<Connection>,
    login: Range<Duration>,
    failures: u32,
    was_refused: bool,
}

impl Twins {
    pub(super) fn new(habit: Habit, servers: &[Endpoint], proxy: &Endpoint) -> Self {
        // Numbers the writing clients, so that each has its own name. Identical logins wait for each other in the
        // proxy, so clients with one name would all end up at one server.
        static WRITERS: AtomicUsize = AtomicUsize::new(0);
        let person = if habit.writes() { 2 + WRITERS.fetch_add(1, Ordering::Relaxed) % (PERSONS - 2) } else { 1 };
        let person = format!("person-{person}");
        let client = |servers, uid| Client {
            servers,
            dn: Slapd::dn(uid),
            connection: None,
            login: Range::default(),
            failures: 0,
            was_refused: false,
        };
        Self { habit, direct: client(servers.to_vec(), "person-0"), proxied: client(vec![proxy.clone()], &person) }
    }

    pub(super) fn round(&mut self, clock: &Stopwatch) -> Round {
        let (habit, began) = (self.habit, clock.elapsed());
        let round = thread::scope(|scope| {
            let direct = scope.spawn(|| self.direct.work(habit, clock));
            let proxied = self.proxied.work(habit, clock);
            Round { habit, began, direct: direct.join().unwrap(), proxied }
        });
        // If the direct client stayed at the read-only standby, all its later writes would fail, and that would excuse
        // every failure through the proxy.
        if habit == Habit::BusyWriter && round.direct.result.is_err() {
            self.direct.connection = None;
        }
        round
    }

    pub(super) fn pause(&self) {
        // It takes up to 4 s to bring a writing client back to the primary. If it writes meanwhile, the standby rejects
        // the write again.
        sleep(Duration::from_millis(match self.habit {
            Habit::Writer => 5_000,
            Habit::BusyWriter => 500,
            Habit::Login | Habit::Pool | Habit::Pages | Habit::Report => 300,
        }));
    }
}

impl Client {
    /// Like a connection pool, the client logs in again if its connection has ended while it was idle. It does not
    /// repeat a request that got no answer, because that would hide the failure.
    fn work(&mut self, habit: Habit, clock: &Stopwatch) -> Outcome {
        let (was_connected, had_failed) = (self.connection.is_some(), self.failures > 0);
        let (idle, sent) = (self.check_idle_connection(), clock.elapsed());
        let (mut result, mut new_login) = (idle.and_then(|()| self.request(habit)), None);
        let has_crossed = had_failed && clock.elapsed() - sent < CROSSING;
        if result == Err(Fault::Disconnected) && (idle.is_err() || has_crossed) {
            let began = clock.elapsed();
            result = self.log_in();
            (self.login, self.failures) = (began..clock.elapsed(), 0);
            new_login = was_connected.then(|| self.login.end - began);
            result = result.and_then(|()| self.request(habit));
        }
        if habit == Habit::Login || result == Err(Fault::Disconnected) {
            self.connection = None;
        }
        self.failures += u32::from(result.is_err());
        let Range { start: connected, end: logged_in } = self.login;
        let (ended, failures, was_refused) = (clock.elapsed(), self.failures, self.was_refused);
        Outcome { result, was_refused, ended, new_login, had_failed, connected, logged_in, failures }
    }

    /// Fails if there is no connection, or if it has ended since the last request.
    fn check_idle_connection(&mut self) -> Result<(), Fault> {
        let connection = self.connection.as_mut().ok_or(Fault::Disconnected)?;
        connection.set_patience(Duration::from_millis(1));
        match connection.try_frame() {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => Ok(()),
            // Like Postfix, the client treats a notice of disconnection as the answer to its next request.
            Ok(Some(notice)) => Err(Fault::Code(notice.code())),
            Ok(None) | Err(_) => Err(Fault::Disconnected),
        }
    }

    fn log_in(&mut self) -> Result<(), Fault> {
        self.connection = self.servers.iter().find_map(|server| server.try_connect().ok());
        self.was_refused = self.connection.is_none();
        let logged_in = self.call(&request::bind(&self.dn, RIGHT), &[]);
        logged_in.map(drop).inspect_err(|_| self.connection = None)
    }

    fn request(&mut self, habit: Habit) -> Result<(), Fault> {
        let people = request::search(PEOPLE, Scope::Subtree, &request::present("sn"), &["sn"], 0);
        match habit {
            Habit::Login => Ok(()),
            Habit::Pool => self.call(&people, &[]).map(drop),
            Habit::Writer | Habit::BusyWriter => {
                self.call(&request::modify(&self.dn, &[(Change::Replace, "sn", &[b"y"])]), &[]).map(drop)
            }
            Habit::Report => {
                let report = request::search(SLOW_ENTRY, Scope::Base, &request::present("objectClass"), &["1.1"], 0);
                self.call(&report, &[]).map(drop)
            }
            Habit::Pages => {
                let mut cookie = Vec::new();
                loop {
                    let done = self.call(&people, &[request::page(6, &cookie)])?;
                    cookie = done.control(PAGED_RESULTS).map(|value| request::cookie(&value)).unwrap_or_default();
                    if cookie.is_empty() {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// Returns the final answer if it is a success.
    fn call(&mut self, operation: &[u8], controls: &[Vec<u8>]) -> Result<Frame, Fault> {
        let connection = self.connection.as_mut().ok_or(Fault::Disconnected)?;
        connection.set_patience(Duration::from_secs(120));
        let message_id = connection.next_id();
        connection
            .try_send(&request::message_with(message_id, operation, controls))
            .map_err(|_| Fault::Disconnected)?;
        loop {
            // Like Postfix, the client treats a notice of disconnection as the answer.
            match connection.try_frame().ok().flatten().ok_or(Fault::Disconnected)? {
                frame if !frame.is_final() => {}
                frame if frame.code() == 0 => return Ok(frame),
                frame => return Err(Fault::Code(frame.code())),
            }
        }
    }
}
