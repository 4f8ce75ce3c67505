//! Directories that refuse every search without a login. Some, like GLAuth, close the connection afterwards.

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_directory::RunningDirectory;
use bindproxy_directory::script::ScriptedResult;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, PATIENT, PEOPLE, directory, endpoint};

/// Longer than a directory connection may be idle before the proxy probes it.
const REST: Duration = Duration::from_millis(2_200);
const CHECKED: &str = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60";

struct RefusesAnonymous {
    closes: bool,
}

impl Script for RefusesAnonymous {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        // The test directory runs one thread per connection, so this value is per connection.
        thread_local!(static HAS_REFUSED: Cell<bool> = const { Cell::new(false) });
        if self.closes && HAS_REFUSED.get() {
            return Err(io::Error::other("the close crosses the next request"));
        }
        if request.op() == op::SEARCH_REQUEST && server.bound_as.is_empty() {
            HAS_REFUSED.set(true);
            return Ok(ScriptedResult::code(50).message(request.message_id(), request.op()));
        }
        Ok(server.pass(request)?.octets())
    }
}

fn site(closes: bool, policy: &str) -> (RunningDirectory, Front, Proxy) {
    let directory = directory();
    let front = Front::before(endpoint(&directory), Arc::new(RefusesAnonymous { closes }));
    let proxy = Configuration::in_front_of(&front.endpoint())
        .section("upstreamPolicy", policy)
        .section("cache", "requestPasswordPolicy: Always")
        .argument("--workers=1")
        .start();
    (directory, front, proxy)
}

#[test]
fn logins_work_after_a_typo_and_an_idle_period_at_a_directory_that_refuses_anonymous_searches() {
    let sites = [site(true, CHECKED), site(true, PATIENT), site(false, CHECKED), site(false, PATIENT)];
    for (_, _, proxy) in &sites {
        assert_eq!(login(&proxy.endpoint(), BOB, "mistyped"), 49);
    }
    sleep(REST);
    for (directory, _, proxy) in &sites {
        assert_eq!([(); 3].map(|()| login(&proxy.endpoint(), ALICE, ALICE_PASSWORD)), [0; 3]);
        assert_eq!(directory.binds(ALICE), 3);
    }
    for (directory, _, _) in &sites[2..] {
        let binds = directory.log(|log| log.records());
        assert_eq!(binds[0].connection, binds[1].connection, "a connection that stays open is used again");
    }
}

#[test]
fn the_rejected_search_of_one_client_does_not_fail_the_login_of_another() {
    let (_directory, _front, proxy) = site(true, CHECKED);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    for (base, scope, state) in [(PEOPLE, Scope::Subtree, "busy"), ("", Scope::Base, "shared")] {
        let search = request::search(base, scope, &request::present("objectClass"), &[], 0);
        assert_eq!(proxy.endpoint().connect().ask(&search).code(), 50);
        proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", state)], 0.0);
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{state}");
    }
}
