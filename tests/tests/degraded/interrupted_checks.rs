//! A health check that a server's pause or a stalled database interrupts does not make an empty standby look healthy.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::codec::code::SUCCESS;
use bindproxy::codec::op;
use bindproxy_tests::front::Front;
use bindproxy_tests::hold::Hold;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::server::{RIGHT, Server};
use crate::site::with_service_account;

/// The health checks are far enough apart that the server's pause interrupts only one of them.
const POLICY: &str = "requestTimeoutSeconds: 60, healthCheck: {intervalSeconds: 3, failureThreshold: 2}";

#[test]
fn a_login_waits_for_a_primary_that_pauses_during_its_health_check() {
    pause_during_check(|configuration, _| configuration, "it does not show the entry");
}

#[test]
fn a_login_waits_for_a_primary_that_pauses_before_the_health_check_tests_the_service_account() {
    pause_during_check(with_service_account, "it rejects the account directory.bindDN");
}

#[test]
fn a_stalled_server_is_preferred_to_an_empty_one_of_any_priority() {
    let complete = Server::slapd();
    let mut empty = Server::slapd();
    empty.empty();
    for priority in [2, 0] {
        let stall = Hold::released(|request| match request.op() {
            op::SEARCH_REQUEST => !request.parts()[0].is_empty(),
            other => other == op::BIND_REQUEST,
        });
        let front = Front::before(complete.endpoint(), stall.clone());
        let scratch = Scratch::new("stalled");
        // Only the service account can tell an empty primary from one that hides its entries.
        let plain = Configuration::default();
        let proxy = if priority == 0 { with_service_account(plain, &scratch) } else { plain }
            .upstream("complete", &front.endpoint(), "priority: 1")
            .upstream("empty", &empty.endpoint(), &format!("priority: {priority}"))
            .section("upstreamPolicy", "requestTimeoutSeconds: 3, healthCheck: {intervalSeconds: 1}")
            .start();
        proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "empty")], 1.0);

        stall.begin();
        proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "complete")], 1.0);
        let result = thread::scope(|scope| {
            let waiting = scope.spawn(|| try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT));
            // Longer than the request timeout.
            sleep(Duration::from_secs(5));
            stall.release();
            waiting.join().unwrap()
        });
        assert_eq!(result, Some(SUCCESS));
    }
}

/// `diagnosis` is what the log says about the standby.
fn pause_during_check(configure: fn(Configuration, &Scratch) -> Configuration, diagnosis: &str) {
    let primary = Server::slapd();
    let mut standby = Server::slapd();
    standby.empty();
    let pause = Hold::released(|_| true);
    let scratch = Scratch::new("interrupted-check");
    let front = Front::before(primary.endpoint(), pause.clone());
    let configuration = Configuration::default()
        .upstream("primary", &front.endpoint(), "priority: 0")
        .upstream("standby", &standby.endpoint(), "priority: 1")
        .section("upstreamPolicy", POLICY);
    let proxy = configure(configuration, &scratch).start();
    wait::until_true("the standby to be found empty", PATIENCE, || proxy.log().contains(diagnosis));

    // The pause begins when the next health check has read the rootDSE.
    pause.begin_after(|request| request.asks_for("supportedControl"));
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "primary")], 0.0);
    let result = thread::scope(|scope| {
        let waiting = scope.spawn(|| login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT));
        sleep(Duration::from_secs(2));
        pause.release();
        waiting.join().unwrap()
    });
    assert_eq!(result, 0);
    assert!(!proxy.log().contains("upstream is no longer degraded"), "{}", proxy.log());
}
