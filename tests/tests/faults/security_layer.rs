//! Sessions after a SASL bind with a mechanism that may put a security layer over the connection.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use bindproxy_tests::idle;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request;
use bindproxy_tests::socket;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::{ALICE, fixture, fixture_with};

/// A SASL-wrapped message: a four-octet length, followed by that many octets.
const WRAPPED: &[u8] = b"\0\0\0\x05hello";

/// Returns a client whose traffic is wrapped in a SASL security layer. The directory echoes that traffic.
fn sealed(proxy: &Proxy) -> TcpStream {
    let mut client = TcpStream::connect(proxy.endpoint().socket_address()).unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    client.write_all(&request::message(1, &request::bind_sasl("X-SEALED", None))).unwrap();
    let mut answer = [0; 14];
    client.read_exact(&mut answer).unwrap();
    assert_eq!(answer[0], 0x30);
    idle::echo(&mut client, WRAPPED).unwrap();
    client
}

#[test]
fn sasl_wrapped_bytes_are_relayed_until_the_session_is_idle_for_too_long() {
    let (_directory, proxy) = fixture_with(|c| c.section("limits", "idleTimeoutSeconds: 2"));
    idle::assert_closed_only_when_idle(|| sealed(&proxy), WRAPPED, Duration::from_secs(2));
}

#[test]
fn a_session_with_a_sasl_security_layer_does_not_delay_a_shutdown() {
    let (_directory, mut proxy) = fixture_with(|c| c.section("drain", "timeoutSeconds: 60"));
    let mut client = sealed(&proxy);
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
    assert_eq!(socket::read(&mut client, &mut [0]).unwrap(), 0);
}

/// The test's SASL mechanism `X-TWO-STEP` could have a security layer, but negotiates none.
#[test]
fn a_sasl_session_without_a_security_layer_is_protected_like_any_other() {
    let (directory, proxy) = fixture();
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.ask(&request::bind_sasl("X-TWO-STEP", None)).code(), 14);
    assert_eq!(client.ask(&request::bind_sasl("X-TWO-STEP", None)).code(), 0);
    assert_eq!(client.who_am_i(), "");
    assert_eq!(client.bind(ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), 1, "answered from memory");
}
