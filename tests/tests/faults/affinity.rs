//! `strategy: Affinity` assigns each bind name to one server. While that server has no free connection, no other server
//! gets the bind, because it would count a failure separately.

use std::thread;

use bindproxy_directory::{Match, RunningDirectory};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, PEOPLE, assert_unanswered, directory, endpoint, login_at_open_port, received,
};

fn configuration(directories: &[RunningDirectory; 2], max_connections: u32, connect_seconds: u32) -> Configuration {
    let policy = format!(
        "strategy: Affinity, maxConnections: {max_connections}, connectTimeoutSeconds: {connect_seconds}, \
         requestTimeoutSeconds: 60, healthCheck: {{enabled: false}}"
    );
    Configuration::default()
        .upstream("one", &endpoint(&directories[0]), "")
        .upstream("other", &endpoint(&directories[1]), "")
        .section("upstreamPolicy", &policy)
}

fn fixture(max_connections: u32) -> ([RunningDirectory; 2], Proxy) {
    let directories = [directory(), directory()];
    let proxy = configuration(&directories, max_connections, 60).start();
    (directories, proxy)
}

#[test]
fn a_bind_waits_for_the_server_assigned_to_its_name_when_that_server_has_no_free_connection() {
    let (directories, proxy) = fixture(1);
    let front = proxy.endpoint();
    let home = |name: &str| directories.iter().position(|directory| directory.binds(name) > 0).expect("a bind");
    assert_eq!(login(&front, ALICE, ALICE_PASSWORD), 0);
    let full = &directories[home(ALICE)];
    let unknown: Vec<String> = (0..20).map(|number| format!("uid=unknown-{number},{PEOPLE}")).collect();
    assert!(unknown.iter().all(|name| login(&front, name, "first") == 49));
    let (neighbours, others): (Vec<&String>, _) = unknown.iter().partition(|name| home(name) == home(ALICE));

    let hold = full.hold(Match::bind().named(ALICE));
    thread::scope(|scope| {
        let slow = scope.spawn(|| login(&front, ALICE, ALICE_PASSWORD));
        received(full, ALICE, 2);
        assert_eq!(login(&front, others[0], "second"), 49);
        proxy.reconfigure(&configuration(&directories, 1, 1));
        assert_eq!(login_at_open_port(&proxy, neighbours[0], "second"), None);
        proxy.reconfigure(&configuration(&directories, 1, 60));
        hold.release();
        assert_eq!(slow.join().unwrap(), 0);
    });
    assert_eq!(login(&front, neighbours[0], "second"), 49);
    let binds = |name: &str| directories.iter().map(|directory| directory.binds(name)).sum::<u64>();
    assert_eq!((full.binds(neighbours[0]), binds(neighbours[0])), (2, 2));
}

/// The client would come back to the same server, so free capacity at the other server does not help it.
#[test]
fn the_log_says_that_connections_are_free_only_if_the_server_assigned_to_the_bind_name_has_some() {
    let (_directories, proxy) = fixture(4);
    let bound = || {
        let mut connection = proxy.endpoint().connect();
        assert_eq!(connection.bind(ALICE, ALICE_PASSWORD), 0);
        connection
    };
    let stay: Vec<Connection> = (0..3).map(|_| bound()).collect();
    let (mut early, mut late) = (bound(), bound());
    let who = request::extended(request::WHO_AM_I, None);
    let wait_for_cause = |cause: &str| wait::until_true(cause, PATIENCE, || proxy.log().contains(cause));
    assert_unanswered(&mut early, &who);
    wait_for_cause("a client was disconnected: clients that stay connected hold all connections");
    drop(stay);
    proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "busy")], 0.0);
    assert_unanswered(&mut late, &who);
    wait_for_cause("a client was disconnected: it logged in while no connection to the directory was available");
}
