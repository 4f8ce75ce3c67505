//! Single-flight: identical binds in flight reach the directory once.

use std::thread;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::{hammer_expecting, login};

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, HASTY, fixture, login_at_open_port, received, two};

const CLIENTS: usize = 16;
const LOOKUPS: &str = "bindproxy_cache_lookups_total";

/// Sends [`CLIENTS`] concurrent binds as Alice, and returns their result codes. A client that is closed without a
/// message adds no code. The directory is paused until the proxy has seen all binds.
fn together(directory: &RunningDirectory, proxy: &Proxy, password: &str) -> Vec<u32> {
    let before = proxy.metric(LOOKUPS, &[]);
    let standstill = directory.directory();
    let mut clients: Vec<Connection> = (0..CLIENTS).map(|_| proxy.endpoint().connect()).collect();
    clients.iter_mut().for_each(|client| client.send(&request::message(1, &request::bind(ALICE, password))));
    proxy.wait_for_metric(LOOKUPS, &[], before + CLIENTS as f64);
    drop(standstill);
    let answers = clients.iter_mut().filter_map(|client| client.try_frame().expect("an answer or the end"));
    let mut codes: Vec<u32> = answers.map(|answer| answer.code()).collect();
    codes.sort_unstable();
    codes
}

#[test]
fn parallel_binds_with_a_wrong_password_reach_the_directory_once() {
    let (directory, proxy) = fixture();
    assert_eq!(together(&directory, &proxy, "stale"), [49; CLIENTS]);
    assert_eq!(directory.binds(ALICE), 1);
    hammer_expecting(49, &proxy.endpoint(), ALICE, "stale");
    assert_eq!(directory.binds(ALICE), 1);
}

/// Each client needs a bound connection of its own.
#[test]
fn parallel_binds_with_the_right_password_all_reach_the_directory() {
    let (directory, proxy) = fixture();
    assert_eq!(together(&directory, &proxy, ALICE_PASSWORD), [0; CLIENTS]);
    assert_eq!(directory.binds(ALICE), CLIENTS as u64);
}

/// The forwarded bind is lost. The identical binds that wait for it are then forwarded one at a time, and the first
/// answer serves the rest.
#[test]
fn a_lost_first_bind_does_not_forward_all_identical_waiting_binds_at_once() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.times(1, Match::bind(), Behaviour::Reset { evaluated: false });
    });
    assert_eq!(together(&directory, &proxy, "stale"), [49; CLIENTS - 1]);
    assert_eq!(directory.binds(ALICE), 2);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
}

#[test]
fn a_timeout_of_the_first_bind_does_not_forward_all_identical_waiting_binds_at_once() {
    let (primary, standby, proxy) = two(HASTY);
    primary.script(|script| {
        script.times(1, Match::bind(), Behaviour::Silence { evaluated: false });
    });
    thread::scope(|scope| {
        let first = scope.spawn(|| login_at_open_port(&proxy, ALICE, "stale"));
        received(&primary, ALICE, 1);
        assert_eq!(together(&standby, &proxy, "stale"), [49; CLIENTS]);
        assert_eq!(first.join().expect("the first client"), None);
    });
    assert_eq!([primary.binds(ALICE), standby.binds(ALICE)], [1, 1]);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
}

/// "Busy" says nothing about the next attempt, so each waiting client gets its own answer.
#[test]
fn an_answer_that_is_not_about_the_password_is_not_shared_with_identical_waiting_binds() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        let busy = ScriptedResult::code(51);
        script.times(1, Match::bind(), Behaviour::Result(busy));
    });
    let answers = together(&directory, &proxy, ALICE_PASSWORD);
    assert_eq!(answers, [[0; CLIENTS - 1].as_slice(), &[51]].concat());
}

/// A locked account gives the same answer to every bind with the same password, so the directory is asked only once.
#[test]
fn the_rejection_of_a_locked_account_is_shared_with_all_identical_waiting_binds() {
    let locked = [ScriptedResult::code(19), ScriptedResult::code(49).with_diagnostic("data 775, v1db1")];
    for locked in locked {
        let (directory, proxy) = fixture();
        directory.script(|script| {
            script.when(Match::bind(), Behaviour::Result(locked.clone()));
        });
        assert_eq!(together(&directory, &proxy, ALICE_PASSWORD), [locked.code; CLIENTS]);
        assert_eq!(directory.binds(ALICE), 1);
    }
}

#[test]
fn binds_with_different_passwords_do_not_wait_for_each_other() {
    let (directory, proxy) = fixture();
    let hold = directory.hold(Match::bind().with_password("slow"));
    thread::scope(|scope| {
        let slow = scope.spawn(|| login(&proxy.endpoint(), ALICE, "slow"));
        received(&directory, ALICE, 1);
        for _ in 0..5 {
            assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
        }
        assert!(!slow.is_finished(), "the slow bind is still on its way");
        hold.release();
        assert_eq!(slow.join().expect("the slow client"), 49);
    });
}

/// Returns two clients that are logged in as Alice. The second has sent a search with a control, which may leave state
/// on its directory connection.
fn two_logged_in(proxy: &Proxy) -> [Connection; 2] {
    let mut clients = [(); 2].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0));
    let search = request::search(ALICE, Scope::Base, &request::present("objectClass"), &["cn"], 0);
    clients[1].call_with(&search, &[request::control("1.2.3.4.5.6", false, None)]);
    clients
}

/// Both clients bind as Bob, and the second bind waits for the answer to the first.
fn bind_again(directory: &RunningDirectory, proxy: &Proxy, clients: &mut [Connection; 2]) -> [u32; 2] {
    let standstill = directory.directory();
    for client in clients.iter_mut() {
        let before = proxy.metric(LOOKUPS, &[]);
        client.send(&request::message(9, &request::bind(BOB, BOB_PASSWORD)));
        proxy.wait_for_metric(LOOKUPS, &[], before + 1.0);
    }
    drop(standstill);
    clients.each_mut().map(|client| client.frame().code())
}

/// The client may be in the middle of a paged search or a virtual list view.
#[test]
fn a_logged_in_client_keeps_its_directory_connection_while_its_bind_waits_for_an_identical_one() {
    let (directory, proxy) = fixture();
    let mut clients = two_logged_in(&proxy);
    let before = directory.connections();
    assert_eq!(bind_again(&directory, &proxy, &mut clients), [0, 0]);
    assert_eq!(directory.connections(), before);
}

#[test]
fn a_logged_in_client_becomes_anonymous_if_its_waiting_bind_fails() {
    let (directory, proxy) = fixture();
    let mut clients = two_logged_in(&proxy);
    directory.script(|script| {
        script.when(Match::bind(), Behaviour::Result(ScriptedResult::code(19)));
    });
    assert_eq!(bind_again(&directory, &proxy, &mut clients), [19, 19]);
    assert_eq!(directory.binds(BOB), 1);
    assert_eq!(clients[1].who_am_i(), "");
}
