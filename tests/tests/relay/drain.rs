//! A shutdown cuts no connection before the drain timeout.

use std::net::TcpStream;
use std::time::Duration;

use bindproxy_tests::ports;
use bindproxy_tests::socket;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use rustix::process::Signal;

use crate::fixture::{Greeter, Guest, Relaying, one_relay, visit};

#[test]
fn connected_clients_may_finish_during_a_shutdown() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let mut proxy = Relaying::start(&(one_relay(front, &[server.address], "") + "\ndrain: {timeoutSeconds: 60}"));
    let (mut guest, _) = Guest::enter(front).unwrap();
    proxy.process.signal(Signal::TERM);
    wait::until_true("the port to close", PATIENCE, || TcpStream::connect(front).is_err());
    for _ in 0..6 {
        std::thread::sleep(Duration::from_millis(500));
        guest.echo("not yet").unwrap();
    }
    assert_eq!(guest.leave().unwrap(), b"");
    assert_eq!(proxy.process.wait(PATIENCE).code(), Some(0));
}

#[test]
fn connections_are_cut_after_the_drain_timeout() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let text = one_relay(front, &[server.address], "") + "\ndrain: {timeoutSeconds: 4}";
    let mut proxy = Relaying::start(&text);
    let (mut guest, _) = Guest::enter(front).unwrap();
    let watch = Stopwatch::start();
    proxy.process.signal(Signal::TERM);
    assert!(socket::read(&mut guest.stream, &mut [0]).is_err(), "a connection that is cut does not look finished");
    assert!(watch.elapsed() >= Duration::from_secs(2), "{:?}", watch.elapsed());
    assert_eq!(proxy.process.wait(PATIENCE).code(), Some(0));
}

/// Simulates systemd or the kubelet: each process exits by itself after `retireAfterSessions`, and a new one is
/// started.
#[test]
fn a_process_that_exits_on_reaching_its_session_limit_disconnects_no_client() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let text =
        one_relay(front, &[server.address], "") + "\nlimits: {retireAfterSessions: 100}\ndrain: {timeoutSeconds: 60}";
    let mut proxy = Relaying::start(&text);
    let (mut guest, _) = Guest::enter(front).unwrap();
    (2..=100).for_each(|client| assert!(visit(front).is_ok(), "it retired before client {client}"));
    // The process adds up to a tenth to `retireAfterSessions`, and may close its port before it has served the last of
    // these clients.
    (101..=111).for_each(|_| drop(visit(front)));
    wait::until_true("the process to retire", PATIENCE, || proxy.metric("bindproxy_draining", &[]) == 1.0);
    wait::until_true("the port to close", PATIENCE, || TcpStream::connect(front).is_err());
    guest.echo("the first client is still served").unwrap();
    assert_eq!(guest.leave().unwrap(), b"");
    assert_eq!(proxy.process.wait(PATIENCE).code(), Some(0));
}
