//! A test account with its own proxies, and the actions that users, administrators, and attackers take on it.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front::Front;
use bindproxy_tests::ldap::{Connection, Frame};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{reading, request};
use parking_lot::Mutex;

use crate::directory::{Counter, Directory};
use crate::oracle::history::{Login, SLOW};
use crate::proxies::Proxies;
use crate::setup::{Rights, SPRAYED_NAMES, Setup};
use crate::tap::{Span, Tap};

pub(crate) const FIRST_PASSWORD: &str = "right-0";
/// Stands for the result code of a bind that the proxy ended by closing the connection.
pub(crate) const NO_ANSWER: u32 = u32::MAX;
/// After this time, a password change no longer counts as recent, and the proxies have seen it.
pub(crate) const SETTLED: Duration = Duration::from_millis(3_600);

/// The bind name, cluster member, and source address that a client uses. The indexes of names and members wrap around.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Way {
    pub(crate) name: usize,
    pub(crate) source: u8,
    pub(crate) member: usize,
}

impl Way {
    /// Returns a copy whose bind name and member indexes are advanced by `places`.
    pub(crate) fn after(self, places: usize) -> Self {
        Self { name: self.name + places, member: self.member + places, ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Proxy,
    Elsewhere,
}

pub(crate) struct Fixture<'d> {
    pub(crate) directory: &'d dyn Directory,
    pub(crate) setup: Setup,
    pub(crate) names: Vec<String>,
    pub(crate) proxies: Proxies,
    pub(crate) tap: Arc<Tap>,
    user: String,
    admin: Mutex<Connection>,
    taps: Vec<Front>,
    balancer: Option<Forwarder>,
}

impl<'d> Fixture<'d> {
    /// Sets up an account and its proxies. On return, the account has had [`FIRST_PASSWORD`] for [`SETTLED`], no proxy
    /// has seen the account, and the proxies have discovered the directory's policy.
    pub(crate) fn set(directory: &'d dyn Directory, user: &str, setup: Setup) -> Self {
        let mut admin = directory.admin();
        directory.add_user(&mut admin, user, "initial", setup.is_own_policy.then_some(setup.policy));
        let names = directory.names(&mut admin, user);
        // Some directories show a password change time only after the first change.
        assert_eq!(admin.ask(&directory.new_password(&names[0], None, FIRST_PASSWORD)).code(), 0);
        let tap = Arc::new(Tap::new(directory.administrator().0));
        let taps: Vec<_> = directory.servers().into_iter().map(|server| Front::before(server, tap.clone())).collect();
        let mut servers: Vec<_> = taps.iter().map(Front::endpoint).collect();
        let has_one_address = setup.has_one_address && servers.len() > 1;
        // With several controllers behind one address, only the proxies know the total of an account's failures, so the
        // manual requires a state file.
        let has_state_file = setup.has_state_file || (has_one_address && setup.members == 1);
        let setup = Setup { has_one_address, has_state_file, ..setup };
        let balancer = setup.has_one_address.then(|| Forwarder::start(servers[1].socket_address()));
        if let Some(balancer) = &balancer {
            servers = vec![balancer.endpoint()];
        }
        let proxies =
            Proxies::start(&setup, directory.kind(), &servers, &directory.dn(&setup.rights.service_account()));
        proxies.wait_for_surveys(servers.len());
        std::thread::sleep(SETTLED.saturating_sub(Duration::from_secs_f64(tap.now())));
        Self { directory, setup, names, proxies, tap, user: user.to_owned(), admin: Mutex::new(admin), taps, balancer }
    }

    pub(crate) fn dn(&self) -> &str {
        &self.names[0]
    }

    pub(crate) fn name(&self, way: Way) -> &str {
        &self.names[way.name % self.names.len()]
    }

    pub(crate) fn connect(&self, way: Way) -> Connection {
        if let Some(balancer) = &self.balancer {
            balancer.point_at(self.taps[way.name % self.taps.len()].endpoint().socket_address());
        }
        let connection =
            self.proxies.member(way.member).endpoint().connect_from(Ipv4Addr::new(127, 0, 1, 1 + way.source));
        // Longer than the proxies wait for a busy directory.
        connection.set_patience(Duration::from_secs(150));
        connection
    }

    pub(crate) fn bind(&self, way: Way, password: &str) -> Frame {
        self.connect(way).ask(&request::bind(self.name(way), password))
    }

    pub(crate) fn login(&self, way: Way, password: &str) -> u32 {
        self.connect(way).try_bind(self.name(way), password).unwrap_or(NO_ANSWER)
    }

    /// Sends the passwords in this order, each on a connection of its own, without waiting for an answer in between.
    pub(crate) fn login_in_order(&self, way: Way, passwords: Vec<String>) -> Vec<Login> {
        let accepted = || self.proxies.member(way.member).metric("bindproxy_connections_accepted_total", &[]);
        let expected = accepted() + passwords.len() as f64;
        let mut clients: Vec<_> = passwords.iter().map(|_| self.connect(way)).collect();
        wait::until_true("the connections", PATIENCE * 3, || accepted() >= expected);
        let began = self.tap.now();
        for (client, password) in clients.iter_mut().zip(&passwords) {
            client.send(&request::message(1, &request::bind(self.name(way), password)));
        }
        let mut logins = Vec::new();
        for (client, password) in clients.iter_mut().zip(passwords) {
            let code = match client.try_frame() {
                Ok(frame) => frame.map_or(NO_ANSWER, |frame| frame.code()),
                Err(error) => panic!("neither an answer nor the end of the connection: {error}"),
            };
            let span = Span { began, ended: self.tap.now() };
            logins.push(Login {
                password,
                source: way.source,
                code,
                span,
                had_service_account: self.tap.has_service_account(),
            });
        }
        logins
    }

    /// Tries a password for names that are not the account's. These binds are removed from the record of binds that
    /// reached the directory.
    pub(crate) fn spray(&self, way: Way, password: &str) {
        let mut attacker = self.connect(Way { source: 100, ..way });
        for number in 0..SPRAYED_NAMES {
            let name = self.directory.dn(&format!("{}-{password}-{number}", self.user));
            assert_eq!(attacker.bind(&name, password), 49, "{name}");
        }
        // The proxy answers this bind only after any account read that the previous bind left pending. See
        // `login_and_read`.
        attacker.try_bind("", "");
        self.tap.take();
    }

    /// Lets a bind of another account fail at each member, so that the member can measure the directory's clock offset,
    /// as it soon would at any site. These binds are removed from the record of binds that reached the directory.
    pub(crate) fn let_members_measure_the_clock(&self) {
        for member in (0..self.setup.members).filter(|_| self.directory.has_wrong_clock()) {
            wait::until_true("a measurement of the clock", PATIENCE * 15, || self.measure_clock(member));
        }
    }

    /// Returns false if the member still mistakes a new failure for an old one, because it did not read the account in
    /// time.
    fn measure_clock(&self, member: usize) -> bool {
        let (user, mut admin) = (format!("{}-clock", self.user), self.admin.lock());
        let (dn, password) = (self.directory.dn(&user), format!("wrong-{}", self.tap.now()));
        self.directory.add_user(&mut admin, &user, "right", None);
        assert_eq!(self.login_and_read(Way { member, source: 100, name: 0 }, &dn, &password).0, 49);
        let (_, explained) = reading::ask(self.proxies.member(member), &dn);
        self.directory.entries(&user).iter().for_each(|dn| drop(admin.ask(&request::delete(dn))));
        self.tap.take();
        let age = explained["directories"][0]["account"]["lastFailureSecondsAgo"].as_u64();
        self.setup.rights == Rights::NoCounter || age.is_some_and(|seconds| seconds < 100)
    }

    /// Returns once the proxies read accounts again. They retry a rejected service account only every few seconds.
    pub(crate) fn give_service_account_back(&self) {
        self.tap.give_service_account_back();
        self.proxies.wait_until_readable(self.dn());
        self.let_members_measure_the_clock();
    }

    /// A proxy that mistakes an overloaded directory for a distant one rejects the bind before it reads the account. It
    /// handles the client's next request only after that read.
    fn login_and_read(&self, way: Way, name: &str, password: &str) -> (u32, Span) {
        self.tap.timed(|| {
            let mut client = self.connect(way);
            let code = client.try_bind(name, password).unwrap_or(NO_ANSWER);
            client.try_bind("", "");
            code
        })
    }

    /// Tries a password under the DN while the account is renamed, and returns how long that took. The bind is removed
    /// from the record of binds that reached the directory.
    pub(crate) fn login_while_renamed(&self, way: Way, password: &str) -> Span {
        let (rdn, parent) = self.dn().split_once(',').unwrap();
        let (other, mut admin) = (format!("{rdn}-x"), self.admin.lock());
        assert_eq!(admin.ask(&request::modify_dn(self.dn(), &other)).code(), 0);
        let (code, span) = self.login_and_read(way, self.name(Way { name: 0, ..way }), password);
        assert_ne!(code, 0);
        assert_eq!(admin.ask(&request::modify_dn(&format!("{other},{parent}"), rdn)).code(), 0);
        self.tap.take();
        span
    }

    /// Lets three other accounts log in, deletes them, and lets them try again. Returns false if a proxy was too slow
    /// to see why they fail. These binds are removed from the record of binds that reached the directory.
    pub(crate) fn let_others_leave(&self, way: Way) -> bool {
        let (users, mut admin) = (["a", "b", "c"].map(|letter| format!("{}{letter}x", self.user)), self.admin.lock());
        let login = |user: &String| self.login_and_read(way, &self.directory.dn(user), user);
        for user in &users {
            self.directory.add_user(&mut admin, user, user, None);
            login(user);
            self.directory.entries(user).iter().for_each(|dn| drop(admin.ask(&request::delete(dn))));
        }
        let tries = users.each_ref().map(login);
        assert!(tries.iter().all(|(code, _)| *code != 0), "{tries:?}");
        self.tap.take();
        tries.iter().all(|(_, span)| span.ended - span.began <= SLOW)
    }

    pub(crate) fn counter(&self) -> Counter {
        self.directory.counter(&mut self.admin.lock(), self.dn(), self.setup.policy)
    }

    /// An administrator sets a password. Returns the result code.
    pub(crate) fn reset(&self, place: Place, password: &str) -> u32 {
        let reset = self.directory.new_password(self.dn(), None, password);
        if place == Place::Elsewhere {
            return self.admin.lock().ask(&reset).code();
        }
        let (mut help_desk, (name, secret)) =
            (self.connect(Way { source: 200, ..Way::default() }), self.directory.administrator());
        match help_desk.try_bind(name, secret).unwrap_or(NO_ANSWER) {
            0 => help_desk.ask(&reset).code(),
            refused => refused,
        }
    }

    pub(crate) fn unlock(&self) {
        self.directory.unlock(&mut self.admin.lock(), self.dn());
    }
}

/// Removes the account's entries, so that a long test run does not fill the directory with password policies.
impl Drop for Fixture<'_> {
    fn drop(&mut self) {
        for dn in self.directory.entries(&self.user).iter().filter(|_| !std::thread::panicking()) {
            self.admin.lock().ask(&request::delete(dn));
        }
    }
}
