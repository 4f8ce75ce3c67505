//! Tests the `whenDown` option, which decides what a listener does while no directory server is up. A client with
//! several LDAP addresses tries the next one only if its connection fails.

use std::process::Command;
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, ports, process, request};

use crate::server::{RIGHT, slapd};
use crate::site::BRISK;

#[test]
fn a_listener_closes_its_port_during_a_directory_outage_so_that_libldap_tries_the_next_address() {
    let mut server = slapd(Settings::default());
    let other = slapd(Settings::default());
    let (address, dn) = (ports::free_address(), Slapd::dn("person-0"));
    let mut proxy = Configuration::in_front_of(&server.endpoint())
        .listener(&format!("name: answering, address: '{address}', whenDown: Answer"))
        .section("upstreamPolicy", BRISK)
        .start();
    let (refusing, answering) = ([proxy.endpoint(), proxy.ldaps()], Endpoint::tcp(address));
    let who_am_i = |first: &Endpoint| {
        let addresses = format!("{} {}", first.url(), other.endpoint().url());
        process::outcome(Command::new("ldapwhoami").args(["-x", "-H", &addresses, "-D", &dn, "-w", RIGHT])).0.code()
    };
    for round in 1..=2 {
        let mut connected = refusing[0].connect();
        assert_eq!(connected.who_am_i(), "");
        server.stop();
        wait::until_true("both to be closed", PATIENCE, || refusing.iter().all(|it| it.try_connect().is_err()));
        assert_eq!([who_am_i(&refusing[0]), who_am_i(&answering)], [Some(0), Some(52)]);
        assert_eq!((other.binds(&dn), connected.try_bind(&dn, RIGHT)), (round, None));
        assert_eq!(proxy.get("/readyz").unwrap().0, 200);

        server.start_again();
        wait::until_true("both to be open", PATIENCE, || refusing.iter().all(|it| it.try_connect().is_ok()));
        assert_eq!(refusing.each_ref().map(|front| login(front, &dn, RIGHT)), [0, 0]);
    }
    server.stop();
    wait::until_true("the listener to be closed", PATIENCE, || refusing[0].try_connect().is_err());
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
}

/// No other listener has `whenDown: Refuse`, so the proxy has no port to close.
#[test]
fn a_client_of_a_unix_socket_is_disconnected_if_its_search_waits_for_a_server_that_hangs() {
    let server = slapd(Settings::default());
    let (folder, dn) = (Scratch::new("socket"), Slapd::dn("person-0"));
    let socket = folder.join("ldapi");
    let _proxy = Configuration::in_front_of(&server.endpoint())
        .answering_when_down()
        .listener(&format!("name: refusing, socket: {}", socket.display()))
        .section("upstreamPolicy", BRISK)
        .start();
    let mut client = crowd::log_in(&Endpoint::unix(&socket), &dn, RIGHT);
    client.set_patience(Duration::from_secs(90));
    server.process().freeze();
    client.send(&request::message(9, &crowd::read(&dn, "cn")));
    let answer = client.try_frame();
    assert!(matches!(answer, Ok(None)), "{answer:?}");
}
