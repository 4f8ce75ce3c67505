//! A directory that, like OpenDJ, loses a request if it has the same message ID as the previous request on the
//! connection.

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bindproxy_directory::RunningDirectory;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, PEOPLE, directory, endpoint};

#[derive(Default)]
struct LosesRepeats {
    lost: AtomicU32,
    answered: AtomicU32,
}

impl Script for LosesRepeats {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        // The test directory runs one thread per connection, so this value is per connection.
        thread_local!(static LAST_ID: Cell<Option<u32>> = const { Cell::new(None) });
        if LAST_ID.replace(Some(request.message_id())) == Some(request.message_id()) {
            self.lost.fetch_add(1, Ordering::Relaxed);
            return Err(io::Error::other("closes the connection, so that no test waits for a timeout"));
        }
        self.answered.fetch_add(1, Ordering::Relaxed);
        Ok(server.pass(request)?.octets())
    }
}

struct Site {
    proxy: Proxy,
    script: Arc<LosesRepeats>,
    _servers: (Front, RunningDirectory),
}

/// All clients use the same connection to the directory.
fn site(request_password_policy: &str) -> Site {
    let (directory, script) = (directory(), Arc::<LosesRepeats>::default());
    let front = Front::before(endpoint(&directory), script.clone());
    let proxy = Configuration::in_front_of(&front.endpoint())
        .section("upstreamPolicy", "maxConnections: 1, connectTimeoutSeconds: 60, requestTimeoutSeconds: 60")
        .section("cache", &format!("requestPasswordPolicy: {request_password_policy}"))
        .argument("--workers=1")
        .start();
    Site { proxy, script, _servers: (front, directory) }
}

/// Sends a request and returns its result code. Asserts that all answers have the client's message ID.
fn ask(client: &mut Connection, id: u32, operation: &[u8]) -> u32 {
    client.send(&request::message(id, operation));
    loop {
        let answer = client.frame();
        assert_eq!(answer.message_id(), id);
        if answer.is_final() {
            return answer.code();
        }
    }
}

fn search(base: &str, scope: Scope) -> Vec<u8> {
    request::search(base, scope, &request::present("objectClass"), &[], 0)
}

#[test]
fn clients_that_log_in_with_the_same_message_id_get_their_answers() {
    for site in ["Always", "Never"].map(site) {
        for id in [1, 1, 1, 2, 2, 200, 200, 1, i32::MAX as u32, i32::MAX as u32] {
            let mut client = site.proxy.endpoint().connect();
            assert_eq!(ask(&mut client, id, &request::bind(ALICE, ALICE_PASSWORD)), 0, "ID {id}");
        }
        for _ in 0..3 {
            let mut client = site.proxy.endpoint().connect();
            assert_eq!(ask(&mut client, 2, &request::bind(ALICE, ALICE_PASSWORD)), 0);
            assert_eq!(ask(&mut client, 3, &search(ALICE, Scope::Base)), 0);
            drop(client);
            assert_eq!(ask(&mut site.proxy.endpoint().connect(), 3, &request::bind(ALICE, ALICE_PASSWORD)), 0);
        }
        assert_eq!(site.script.lost.load(Ordering::Relaxed), 0);
    }
}

#[test]
fn anonymous_clients_never_repeat_the_message_id_of_another_client_or_of_the_proxy() {
    let site = site("Auto");
    let (login, entry, listing) =
        (request::bind(ALICE, ALICE_PASSWORD), search(ALICE, Scope::Base), search(PEOPLE, Scope::Subtree));
    for operation in [&login, &listing, &listing, &entry, &entry, &listing, &login, &entry, &login] {
        assert_eq!(ask(&mut site.proxy.endpoint().connect(), 1, operation), 0);
    }
    assert_eq!(site.script.lost.load(Ordering::Relaxed), 0);
}

#[test]
fn a_health_check_never_repeats_the_previous_message_id() {
    let Site { script, proxy: _proxy, _servers } = site("Auto");
    let requests = || script.answered.load(Ordering::Relaxed) + script.lost.load(Ordering::Relaxed);
    wait::until_true("the reads of the rootDSE and of the suffix", PATIENCE, || requests() >= 2);
    assert_eq!(script.lost.load(Ordering::Relaxed), 0);
}
