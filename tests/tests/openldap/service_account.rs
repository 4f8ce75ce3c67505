//! The login of the service account, at several servers and under load.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

const PASSWORD: &str = "reader-password";

/// Starts a proxy with the soft lockout. Each server comes with its priority.
fn reading(servers: &[(Endpoint, u32)], password: &str) -> Reading {
    let add = |all: Configuration, (number, (server, priority)): (usize, &(Endpoint, u32))| {
        all.upstream(&format!("ldap{number}"), server, &format!("priority: {priority}"))
    };
    let configuration = servers.iter().enumerate().fold(Configuration::default(), add);
    let configuration = configuration.section("softLockout", "reserve: 1").section("upstreamPolicy", PATIENT);
    Reading::configured(configuration, &Slapd::dn("reader"), password)
}

fn wait_for_access(reading: &Reading, upstream: usize, reason: &str) {
    wait::until_true(reason, PATIENCE, || reading.access_at(upstream)["reason"] == reason);
}

fn with_service_account(password: &str) -> Slapd {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("reader", password);
    slapd.add_user("alice", "right");
    slapd
}

fn guesses_lock_nobody(reading: &Reading, primary: &Slapd) {
    let name = primary.add_user("guessed", "right");
    reading.guess(&name, 8);
    assert!(!primary.locked(&name) && primary.failures(&name) > 0);
}

#[test]
fn empty_standby_servers_do_not_disable_lockout_protection_at_the_primary() {
    let closed = Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let primary = with_service_account(PASSWORD);
    let standbys = [Settings::default(), closed].map(|it| Slapd::start(&Settings { is_empty: true, ..it }));
    let reading =
        reading(&[(standbys[0].endpoint(), 1), (standbys[1].endpoint(), 1), (primary.endpoint(), 0)], PASSWORD);
    wait_for_access(&reading, 2, "Readable");
    for standby in 0..2 {
        let access = reading.access_at(standby);
        assert!(access["message"].as_str().unwrap().contains("no account has this name"), "{access}");
    }
    guesses_lock_nobody(&reading, &primary);
}

#[test]
fn a_standby_that_rejects_the_service_account_is_tried_once_and_lockout_protection_continues() {
    let primary = with_service_account(PASSWORD);
    let standby = with_service_account("former");
    let reading = reading(&[(standby.endpoint(), 1), (primary.endpoint(), 0)], PASSWORD);
    wait_for_access(&reading, 1, "Readable");
    guesses_lock_nobody(&reading, &primary);
    reading.explain(&Slapd::dn("alice"));
    assert_eq!(standby.binds(&Slapd::dn("reader")), 1);
}

#[test]
fn an_incorrect_service_account_password_is_sent_only_twice_to_five_servers_with_one_failure_count() {
    let closed = Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    for settings in [Settings::default(), closed] {
        let slapd = Slapd::start(&settings);
        let service_account = slapd.add_user("reader", PASSWORD);
        let servers = [(); 5].map(|()| Forwarder::start(slapd.endpoint().socket_address()));
        let reading = reading(&servers.each_ref().map(|server| (server.endpoint(), 0)), "wrong");
        (0..5).for_each(|upstream| wait_for_access(&reading, upstream, "CredentialsRefused"));
        assert!(!reading.access()["message"].as_str().unwrap().contains("no account has this name"));
        reading.guess(&Slapd::dn("nobody"), 10);
        assert_eq!((slapd.binds(&service_account), slapd.locked(&service_account)), (2, false));
    }
}

/// Holds all logins of the service account until `WITH_OTHERS` are in flight, except the first, which proves that the
/// password is correct.
#[derive(Default)]
struct Meeting {
    is_on: AtomicBool,
    arrived: AtomicUsize,
}

const WITH_OTHERS: usize = 8;

impl Script for Meeting {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let is_service_account = request.login().is_some_and(|(name, _)| name == Slapd::dn("reader"));
        if is_service_account && self.is_on.load(Ordering::SeqCst) && self.arrived.fetch_add(1, Ordering::SeqCst) > 0 {
            wait::until_true("other logins", PATIENCE, || self.arrived.load(Ordering::SeqCst) > WITH_OTHERS);
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn logins_of_the_service_account_do_not_wait_for_each_other() {
    let slapd = with_service_account(PASSWORD);
    let names: Vec<String> =
        (0..3 * WITH_OTHERS).map(|number| slapd.add_user(&format!("u{number}"), "right")).collect();
    let meeting = Arc::new(Meeting::default());
    let front = Front::before(slapd.endpoint(), meeting.clone());
    let reading = reading(&[(front.endpoint(), 0)], PASSWORD);
    wait_for_access(&reading, 0, "Readable");
    meeting.is_on.store(true, Ordering::SeqCst);
    thread::scope(|scope| {
        for name in &names {
            let endpoint = reading.proxy.endpoint();
            scope.spawn(move || assert_eq!(login(&endpoint, name, "right"), 0));
        }
    });
    assert!(meeting.arrived.load(Ordering::SeqCst) > WITH_OTHERS);
}

#[test]
fn a_service_account_password_that_was_changed_while_idle_fails_once_in_a_burst_of_logins() {
    let slapd = with_service_account(PASSWORD);
    let (service_account, reading) = (Slapd::dn("reader"), reading(&[(slapd.endpoint(), 0)], PASSWORD));
    let names: Vec<String> = (0..20).map(|number| slapd.add_user(&format!("u{number}"), "right")).collect();
    wait_for_access(&reading, 0, "Readable");
    slapd.modify(&service_account, &[(Change::Replace, "userPassword", &[b"next"])]);
    // After a successful login, the service account's password counts as correct for one second.
    thread::sleep(std::time::Duration::from_millis(1_100));
    thread::scope(|scope| {
        for name in &names {
            let endpoint = reading.proxy.endpoint();
            scope.spawn(move || assert_eq!(login(&endpoint, name, "right"), 0));
        }
    });
    assert_eq!(slapd.failures(&service_account), 1);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn account_state_is_read_from_an_initially_empty_server_once_it_has_entries() {
        let slapd = Slapd::start(&Settings { is_empty: true, ..Settings::default() });
        let reading = reading(&[(slapd.endpoint(), 0)], PASSWORD);
        wait_for_access(&reading, 0, "CredentialsRefused");
        slapd.fill();
        slapd.add_user("reader", PASSWORD);
        slapd.add_user("alice", "right");
        wait::until_true("the next survey", 2 * PATIENCE, || reading.has_access());
        guesses_lock_nobody(&reading, &slapd);
    }
}
