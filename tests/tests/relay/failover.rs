//! A relay target that does not answer affects only the connections that try it before the proxy notices.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use bindproxy_tests::ports;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{Greeter, Relaying, Silent, one_relay, read_all, visit};

const UP: &str = "bindproxy_relay_target_up";
const CONNECTIONS: &str = "bindproxy_relay_connections_total";

#[test]
fn every_client_gets_the_first_target_that_answers() {
    let (mut first, second, front) = (Greeter::start("first"), Greeter::start("second"), ports::free_address());
    let proxy = Relaying::start(&one_relay(front, &[first.address, second.address], ""));
    assert_eq!([visit(front).unwrap(), visit(front).unwrap()], ["first", "first"]);
    first.close();
    for _ in 0..5 {
        assert_eq!(visit(front).unwrap(), "second");
    }
    assert_eq!(proxy.metric(UP, &[("target", "t0")]), 0.0);
    assert_eq!(proxy.metric(CONNECTIONS, &[("target", "t0"), ("result", "refused")]), 3.0, "then it is left out");
    assert_eq!(proxy.metric(CONNECTIONS, &[("target", "t1"), ("result", "connected")]), 5.0);
    first.open();
    proxy.wait_for_metric(UP, &[("target", "t0")], 1.0);
    assert_eq!(visit(front).unwrap(), "first");
    proxy.wait_for_metric("bindproxy_relay_connections_active", &[], 0.0);
}

#[test]
fn a_silent_target_delays_only_the_first_clients() {
    let (silent, second, front) = (Silent::at(ports::free_address()), Greeter::start("second"), ports::free_address());
    let proxy = Relaying::start(&one_relay(front, &[silent.address, second.address], "connectTimeoutSeconds: 10"));
    let watch = Stopwatch::start();
    let clients: Vec<_> = (0..3).map(|_| thread::spawn(move || visit(front).unwrap())).collect();
    assert!(clients.into_iter().all(|client| client.join().unwrap() == "second"));
    assert!(watch.elapsed() >= Duration::from_secs(4), "the first target had its share of the time");
    for _ in 0..20 {
        assert_eq!(visit(front).unwrap(), "second");
    }
    assert_eq!(proxy.metric(CONNECTIONS, &[("target", "t0"), ("result", "timeout")]), 3.0, "no later one tried it");
}

#[test]
fn without_any_target_the_client_is_closed_without_data() {
    let front = ports::free_address();
    let _proxy = Relaying::start(&one_relay(front, &[ports::free_address(), ports::free_address()], ""));
    for _ in 0..8 {
        assert_eq!(read_all(front), b"");
    }
}

/// The first target closes its port again and again. Connections that wait in its queue are reset then.
#[test]
fn a_target_that_comes_and_goes_breaks_no_connection() {
    let (mut first, second, front) = (Greeter::start("first"), Greeter::start("second"), ports::free_address());
    let _proxy = Relaying::start(&one_relay(front, &[first.address, second.address], "rebalanceAfterSessions: 50"));
    let (report, visits) = mpsc::channel();
    let clients = [(); 4].map(|()| {
        let report = report.clone();
        thread::spawn(move || {
            while report.send(visit(front)).is_ok() {
                thread::sleep(Duration::from_millis(10));
            }
        })
    });
    let wait_for_visits_at = |server: &str| {
        let mut count = 0;
        wait::until_true(&format!("100 visits at the {server} target"), PATIENCE, || {
            count += visits.try_iter().filter(|visit| visit.as_ref().expect("a visit") == server).count();
            count >= 100
        });
    };
    for _ in 0..3 {
        wait_for_visits_at("first");
        first.close();
        wait_for_visits_at("second");
        first.open();
    }
    wait_for_visits_at("first");
    drop(visits);
    clients.into_iter().for_each(|client| client.join().unwrap());
}
