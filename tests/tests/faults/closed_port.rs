//! The proxy's LDAP port closes only while no directory server can be reached. Other failures disconnect only the
//! clients that they affect.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::thread;
use std::time::Duration;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::ldap::{Address, Connection, Endpoint};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use bindproxy_tests::{crowd, ports, request};
use socket2::{Domain, Socket, Type};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, PATIENT, assert_closed_silently, block_on, directory, fail, fixture, fixture_with,
    in_front_of,
};

const CLOSED: &str = "the listener refuses connections";
/// One failed health check marks the server down.
const STRICT_CHECKS: &str = "healthCheck: {intervalSeconds: 1, failureThreshold: 1}";

/// Sends three waves of binds with different passwords, none of which may get an answer.
fn send_unanswered_binds(proxy: &Proxy) {
    for wave in 0..3 {
        let mut clients = [(); 8].map(|()| proxy.endpoint().connect());
        for (number, client) in clients.iter_mut().enumerate() {
            client.send(&request::message(1, &request::bind(BOB, format!("guess {wave} {number}"))));
        }
        clients.iter_mut().for_each(assert_closed_silently);
    }
}

#[track_caller]
fn assert_never_closed(proxy: &Proxy) {
    assert!(!proxy.log().contains(CLOSED), "{}", proxy.log());
}

fn wait_until_closed(proxy: &Proxy, times: usize) {
    for listener in ["plain", "secure"] {
        let line = format!("{CLOSED}\",\"listener\":\"{listener}\"");
        wait::until_true("the port to close", PATIENCE, || proxy.log().matches(&line).count() == times);
    }
    for front in [proxy.endpoint(), proxy.ldaps()] {
        assert_eq!(front.try_connect().map(drop).map_err(|error| error.kind()), Err(ErrorKind::ConnectionRefused));
    }
}

#[test]
fn a_full_upstream_connection_pool_does_not_close_the_proxys_ldap_port() {
    let policy = |seconds| format!("maxConnections: 1, connectTimeoutSeconds: {seconds}, {STRICT_CHECKS}");
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", &policy(60)));
    let mut holder = crowd::log_in(&proxy.endpoint(), ALICE, ALICE_PASSWORD);
    proxy.reconfigure(&in_front_of(&directory, &policy(1)));
    send_unanswered_binds(&proxy);
    assert_eq!((holder.who_am_i(), directory.binds(BOB)), (format!("dn:{ALICE}"), 0));
    assert_never_closed(&proxy);
}

#[test]
fn binds_that_time_out_do_not_close_the_port() {
    for checks in [STRICT_CHECKS, "healthCheck: {enabled: false}"] {
        let policy = |seconds| format!("connectTimeoutSeconds: 60, requestTimeoutSeconds: {seconds}, {checks}");
        let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", &policy(1)));
        let _hold = directory.hold(Match::bind().named(BOB));
        let mut waiting = [(); 24].map(|()| proxy.endpoint().connect());
        for (number, client) in waiting.iter_mut().enumerate() {
            client.send(&request::message(1, &request::bind(BOB, format!("guess {number}"))));
        }
        // Long enough for each bind to time out three times.
        thread::sleep(Duration::from_secs(4));
        proxy.reconfigure(&in_front_of(&directory, &policy(60)));
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{checks}");
        assert_never_closed(&proxy);
    }
}

#[test]
fn binds_that_make_the_server_reset_the_connection_do_not_close_the_port() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.when(Match::bind().named(BOB), Behaviour::Reset { evaluated: false });
    });
    send_unanswered_binds(&proxy);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_never_closed(&proxy);
}

#[test]
fn a_server_that_answers_root_dse_searches_with_busy_does_not_make_the_proxy_close_its_port() {
    let directory = directory();
    directory.script(|script| {
        script.when(Match::search().named(""), Behaviour::Result(ScriptedResult::code(51)));
        script.when(Match::bind().named(BOB), Behaviour::Reset { evaluated: false });
    });
    let proxy = in_front_of(&directory, &format!("connectTimeoutSeconds: 60, {STRICT_CHECKS}")).start();
    send_unanswered_binds(&proxy);
    // Long enough for the proxy to probe the server several times.
    thread::sleep(Duration::from_secs(2));
    assert_never_closed(&proxy);
}

#[test]
fn the_ldap_port_closes_during_a_directory_outage_and_reopens_even_without_health_checks() {
    let (directory, proxy) = fixture();
    for round in 1..=2 {
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(BOB, "stale"), 49);
        fail(&directory);
        assert_eq!(client.try_bind(ALICE, ALICE_PASSWORD), None);
        wait_until_closed(&proxy, round);

        block_on(directory.accept_connections()).expect("listen again");
        for front in [proxy.endpoint(), proxy.ldaps(), proxy.unix()] {
            let mut client = wait::until("the port to open", PATIENCE, || front.try_connect().ok());
            assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
        }
    }
}

/// Binds with SO_REUSEADDR, as most servers do, but does not listen.
fn bind_reusing(address: SocketAddr) -> std::io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// A process that took the port would receive the clients' passwords.
#[test]
fn another_process_cannot_take_the_ldap_port_while_the_proxy_keeps_it_closed() {
    let (directory, proxy) = fixture();
    // This idle client's connection uses the listener's port. It must not keep the proxy from reserving the closed
    // port, or from reopening it.
    let mut idle = proxy.endpoint().connect();
    assert_eq!(idle.bind(BOB, "stale"), 49);
    fail(&directory);
    assert_eq!(try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), None);
    wait_until_closed(&proxy, 1);
    for front in [proxy.endpoint(), proxy.ldaps()] {
        // The LDAPS port has had no client, so nothing but the proxy's own socket occupies it.
        let taken = bind_reusing(front.socket_address());
        assert_eq!(taken.map(drop).map_err(|error| error.kind()), Err(ErrorKind::AddrInUse));
    }
    block_on(directory.accept_connections()).expect("listen again");
    wait::until_true("a login", PATIENCE, || try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD) == Some(0));
    assert_eq!(idle.who_am_i(), "");
    assert!(!proxy.log().contains("cannot reopen"), "{}", proxy.log());
}

#[test]
fn the_proxy_is_unready_while_it_cannot_reopen_a_port() {
    let address = ports::free_address();
    let other = bind_reusing(address).unwrap();
    let (directory, proxy) =
        fixture_with(|c| c.section("upstreamPolicy", PATIENT).listener(&format!("name: taken, address: '{address}'")));
    // From now on, the other socket keeps the port to itself as soon as the proxy closes it.
    other.set_reuse_address(false).unwrap();
    fail(&directory);
    assert_eq!(try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), None);
    wait::until_true("the ports to close", PATIENCE, || proxy.log().matches(CLOSED).count() >= 3);
    block_on(directory.accept_connections()).expect("listen again");
    wait::until_true("the failure", PATIENCE, || proxy.log().contains("cannot reopen a listener yet"));
    assert_eq!(proxy.get("/readyz"), Some((503, "a listener cannot be reopened\n".to_owned())));
    assert_eq!(proxy.get("/livez").unwrap().0, 200);
    let status = proxy.get("/api/v1/status").unwrap().1;
    assert!(status.contains("the listener taken cannot be reopened"), "{status}");

    drop(other);
    wait::until_true("readiness", PATIENCE, || proxy.get("/readyz").unwrap().0 == 200);
    assert_eq!(login(&Endpoint::tcp(address), ALICE, ALICE_PASSWORD), 0);
}

/// A new file would lack the group that an administrator has given the socket.
#[test]
fn a_unix_socket_keeps_its_file_during_an_outage_and_disconnects_its_clients_after_a_second() {
    let (directory, proxy) = fixture();
    let Address::Unix(path) = proxy.unix().address else { panic!("a unix socket") };
    // The link keeps the file's inode number from being reused.
    let link = path.with_extension("link");
    std::fs::hard_link(&path, &link).unwrap();
    fail(&directory);
    assert_eq!(try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), None);
    wait_until_closed(&proxy, 1);
    let watch = Stopwatch::start();
    assert_eq!(proxy.unix().connect().try_bind(ALICE, ALICE_PASSWORD), None);
    assert!(watch.elapsed() >= Duration::from_millis(990), "{:?}", watch.elapsed());

    block_on(directory.accept_connections()).expect("listen again");
    wait::until_true("a login", PATIENCE, || try_login(&proxy.unix(), ALICE, ALICE_PASSWORD) == Some(0));
    assert_eq!(path.metadata().unwrap().ino(), link.metadata().unwrap().ino());
}

#[test]
fn losing_a_shared_directory_connection_disconnects_only_the_clients_that_await_an_answer_on_it() {
    let sharing = "sharing: {mode: SameCredentials, connections: 2, maxInFlight: 2, afterMilliseconds: 0}";
    let (directory, proxy) =
        fixture_with(|c| c.section("upstreamPolicy", &format!("{PATIENT}, {sharing}")).argument("--workers=1"));
    let mut clients = crowd::sharing(&proxy, ALICE, ALICE_PASSWORD, 8);
    // The client that logged in last can use only one of the shared connections, and would be disconnected when that
    // connection is lost.
    let _newest = clients.pop();
    let hold = directory.hold(Match::search().named(ALICE));
    directory.script(|script| {
        script.when(Match::search().named(BOB), Behaviour::Reset { evaluated: false });
    });
    // Each of the two shared connections ends up with two searches. The directory resets the connection that gets the
    // fourth search.
    let mut waiting: Vec<Connection> = clients.drain(..3).collect();
    waiting.iter_mut().for_each(|client| client.send(&request::message(9, &crowd::read(ALICE, "uid"))));
    wait::until_true("the three searches", PATIENCE, || hold.requests() == 3);
    assert!(clients.remove(0).try_call(&crowd::read(BOB, "uid")).is_empty());
    hold.release();

    let entries = waiting.iter_mut().filter_map(|client| {
        let entry = client.try_frame().expect("an entry or the end")?;
        Some((entry.values("uid").len(), client.frame().code()))
    });
    assert_eq!(entries.collect::<Vec<_>>(), [(1, 0); 2]);
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{ALICE}")));
    assert_never_closed(&proxy);
}
