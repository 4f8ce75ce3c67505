//! An upstream that is the proxy itself, as when a name or a balancer is pointed at the proxy in a migration.

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use serde_json::Value;

use crate::fixture::{ALICE, ALICE_PASSWORD, PEOPLE, assert_closed_silently, directory, endpoint};

const EVERY_SECOND: &str = "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1}";

fn reason(proxy: &Proxy) -> String {
    let (_, body) = proxy.get("/statusz").expect("the admin port answers");
    let status: Value = serde_json::from_str(&body).expect("an answer in JSON");
    status["upstreams"][0]["reason"].as_str().expect("a reason").to_owned()
}

fn wait_for_reason(proxy: &Proxy, wanted: &str) {
    wait::until_true(wanted, PATIENCE, || reason(proxy) == wanted);
}

/// Asserts that only the proxy's health check and its reconnection probe, together three times a second, connect to the
/// balancer, although clients keep sending requests.
fn assert_no_connection_storm(balancer: &Forwarder, front: &Endpoint) {
    let (watch, before) = (Stopwatch::start(), balancer.connections());
    let search = request::search(PEOPLE, Scope::Base, &request::present("objectClass"), &[], 0);
    let operations = [search, request::bind(ALICE, ALICE_PASSWORD)];
    for _ in 0..3 {
        // The proxy holds each client for a second before closing it, so send the requests concurrently.
        let mut clients = [(); 20].map(|()| front.connect());
        for (client, operation) in clients.iter_mut().zip(operations.iter().cycle()) {
            client.send(&request::message(1, operation));
        }
        clients.iter_mut().for_each(assert_closed_silently);
    }
    let (connections, elapsed) = (balancer.connections() - before, watch.elapsed());
    assert!(connections as f64 <= 3.0 * (elapsed.as_secs_f64() + 1.0), "{connections} connections in {elapsed:?}");
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_balancer_that_points_back_at_the_proxy_is_detected_and_used_again_once_fixed() {
    let directory = directory();
    let balancer = Forwarder::start(directory.addr());
    let upstream = balancer.endpoint();
    let proxy = Configuration::in_front_of(&upstream).section("upstreamPolicy", EVERY_SECOND).start();
    let front = proxy.endpoint();
    assert_eq!(login(&front, ALICE, ALICE_PASSWORD), 0);
    let authority = &proxy.authority().ca_file;
    for (back, upstream) in [
        (proxy.endpoint(), upstream.clone()),
        (proxy.endpoint(), upstream.clone().secured(Security::StartTls, authority)),
        (proxy.ldaps(), upstream.clone().secured(Security::Ldaps, authority)),
    ] {
        println!("{upstream:?}");
        balancer.point_at(back.socket_address());
        if upstream.security != Security::Clear {
            proxy.reconfigure(&Configuration::in_front_of(&upstream).section("upstreamPolicy", EVERY_SECOND));
        }
        wait_for_reason(&proxy, "PointsAtItself");
        assert_no_connection_storm(&balancer, &front);
    }
    let (_, status) = proxy.get("/api/v1/status").expect("the admin port answers");
    assert!(status.contains("it leads back to this proxy; set host to the name"), "{status}");

    proxy.write(&Configuration::in_front_of(&upstream).section("upstreamPolicy", EVERY_SECOND));
    balancer.point_at(directory.addr());
    proxy.reload();
    wait_for_reason(&proxy, "Healthy");
    assert_eq!(login(&front, ALICE, ALICE_PASSWORD), 0);
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn two_proxies_that_are_each_others_upstream_detect_the_loop() {
    let directory = directory();
    let (to_second, to_first) = (Forwarder::start(directory.addr()), Forwarder::start(directory.addr()));
    let behind = |balancer: &Forwarder| {
        Configuration::in_front_of(&balancer.endpoint()).section("upstreamPolicy", EVERY_SECOND).start()
    };
    let (first, second) = (behind(&to_second), behind(&to_first));
    // One proxy in front of another is a chain, and must not be reported as a loop.
    to_second.point_at(second.endpoint().socket_address());
    wait::until_true("two checks through both", PATIENCE, || to_first.connections() > 4);
    assert_eq!((reason(&first), reason(&second)), ("Healthy".to_owned(), "Healthy".to_owned()));
    assert_eq!(login(&first.endpoint(), ALICE, ALICE_PASSWORD), 0);

    to_first.point_at(first.endpoint().socket_address());
    for proxy in [&first, &second] {
        wait_for_reason(proxy, "PointsAtItself");
    }
    for (proxy, balancer) in [(&first, &to_second), (&second, &to_first)] {
        assert_no_connection_storm(balancer, &proxy.endpoint());
        assert_eq!(reason(proxy), "PointsAtItself");
    }

    to_first.point_at(endpoint(&directory).socket_address());
    for proxy in [&second, &first] {
        wait_for_reason(proxy, "Healthy");
    }
    assert_eq!(login(&first.endpoint(), ALICE, ALICE_PASSWORD), 0);
}
