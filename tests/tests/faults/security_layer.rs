//! Sessions after a SASL bind with a mechanism that may put a security layer over the connection.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request;
use bindproxy_tests::socket;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::Stopwatch;

use crate::stage::{ALICE, stage, stage_with};

/// Four octets of length and as many octets as that.
const WRAPPED: &[u8] = b"\0\0\0\x05hello";

/// A client whose octets are wrapped; the directory echoes them.
fn sealed(proxy: &Proxy) -> TcpStream {
    let mut client = TcpStream::connect(proxy.endpoint().socket_address()).unwrap();
    client.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    client.write_all(&request::message(1, &request::bind_sasl("X-SEALED", None))).unwrap();
    let mut answer = [0; 14];
    client.read_exact(&mut answer).unwrap();
    assert_eq!(answer[0], 0x30);
    echo(&mut client);
    client
}

fn echo(client: &mut TcpStream) {
    client.write_all(WRAPPED).unwrap();
    let mut echoed = [0; WRAPPED.len()];
    client.read_exact(&mut echoed).unwrap();
    assert_eq!(echoed, WRAPPED);
}

#[test]
fn wrapped_octets_are_carried_until_nothing_comes_for_too_long() {
    let (_directory, proxy) = stage_with(|c| c.section("limits", "idleTimeoutSeconds: 2"));
    let mut client = sealed(&proxy);
    for _ in 0..6 {
        std::thread::sleep(Duration::from_millis(500));
        echo(&mut client);
    }
    let watch = Stopwatch::start();
    assert_eq!(socket::read(&mut client, &mut [0]).unwrap(), 0, "closed by the proxy");
    assert!(watch.elapsed() < Duration::from_secs(10), "{:?}", watch.elapsed());
}

#[test]
fn a_wrapped_session_does_not_hold_up_a_shutdown() {
    let (_directory, mut proxy) = stage_with(|c| c.section("drain", "timeoutSeconds: 20"));
    let mut client = sealed(&proxy);
    let watch = Stopwatch::start();
    proxy.terminate();
    assert_eq!(proxy.wait(Duration::from_secs(30)).code(), Some(0));
    assert!(watch.elapsed() < Duration::from_secs(10), "{:?}", watch.elapsed());
    assert_eq!(socket::read(&mut client, &mut [0]).unwrap(), 0);
}

/// `X-TWO-STEP` could have a security layer and agrees on none.
#[test]
fn a_session_without_a_layer_is_guarded_as_any_other() {
    let (directory, proxy) = stage();
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.ask(&request::bind_sasl("X-TWO-STEP", None)).code(), 14);
    assert_eq!(client.ask(&request::bind_sasl("X-TWO-STEP", None)).code(), 0);
    assert_eq!(client.who_am_i(), "");
    assert_eq!(client.bind(ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), 1, "answered from memory");
}
