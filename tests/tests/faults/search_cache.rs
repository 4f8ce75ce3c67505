//! The search cache when answers are late, come in pieces, or never come.

use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::wait::{self, Stopwatch};

use crate::fixture::{ALICE, BOB, PATIENT, PEOPLE, fixture_with};

const SILENCE: Behaviour = Behaviour::Silence { evaluated: false };

/// The proxy makes no searches of its own. The first request of the kind `operation` gets `behaviour`.
fn fixture(operation: u8, behaviour: Behaviour) -> (RunningDirectory, Proxy) {
    let rules = format!("rules: [{{name: people, base: '{PEOPLE}'}}]");
    let (directory, proxy) = fixture_with(|c| {
        c.section("upstreamPolicy", PATIENT)
            .section("cache", "requestPasswordPolicy: Always")
            .section("searchCache", &rules)
    });
    directory.script(|script| {
        script.times(1, Match::operation(operation), behaviour);
    });
    (directory, proxy)
}

fn search(dn: &str) -> Vec<u8> {
    request::search(dn, Scope::Base, &request::present("objectClass"), &["uid"], 0)
}

fn searches(directory: &RunningDirectory) -> u64 {
    directory.log(|log| log.requests(op::SEARCH_REQUEST))
}

/// Returns a client whose request with the message ID 1 has reached the directory.
fn waiting_for(operation: &[u8], directory: &RunningDirectory, proxy: &Proxy) -> Connection {
    let mut client = proxy.endpoint().connect();
    let id = client.next_id();
    client.send(&request::message(id, operation));
    wait::until_true("the request", wait::PATIENCE, || directory.log(|log| log.requests(operation[0])) == 1);
    client
}

fn is_hit(client: &mut Connection, directory: &RunningDirectory) -> bool {
    let before = searches(directory);
    assert_eq!(client.values(ALICE, "uid"), [b"alice"]);
    searches(directory) == before
}

#[test]
fn nothing_is_cached_while_the_directory_may_still_carry_out_a_write() {
    let endings: [fn(&mut Connection); 3] = [
        |writer| writer.send(&request::message(9, &request::abandon(1))),
        |writer| writer.half_close(),
        |writer| assert_eq!(writer.bind("", ""), 0),
    ];
    for end in endings {
        let (directory, proxy) = fixture(op::DELETE_REQUEST, SILENCE);
        let mut writer = waiting_for(&request::delete(BOB), &directory, &proxy);
        let mut reader = proxy.endpoint().connect();
        assert!(!is_hit(&mut reader, &directory) && is_hit(&mut reader, &directory));
        assert!(!is_hit(&mut writer, &directory), "its own write is in flight");
        end(&mut writer);
        wait::until_true("the answer to be removed", wait::PATIENCE, || !is_hit(&mut reader, &directory));
        assert!((0..50).all(|_| !is_hit(&mut reader, &directory)));
    }
}

#[test]
fn a_write_whose_connection_is_lost_invalidates_the_cache() {
    let (directory, proxy) = fixture(op::DELETE_REQUEST, Behaviour::Close { evaluated: false });
    let mut client = proxy.endpoint().connect();
    assert!(!is_hit(&mut client, &directory) && is_hit(&mut client, &directory));
    assert_eq!(client.try_code(&request::delete(BOB)), None);
    let mut client = proxy.endpoint().connect();
    assert!((0..50).all(|_| !is_hit(&mut client, &directory)));
}

#[test]
fn searches_that_wait_for_an_identical_search_are_answered_even_if_it_hangs_or_its_client_leaves() {
    for leaves in [true, false] {
        let (directory, proxy) = fixture(op::SEARCH_REQUEST, SILENCE);
        let mut others: Vec<Connection> = (0..8).map(|_| proxy.endpoint().connect()).collect();
        let watch = Stopwatch::start();
        let first = waiting_for(&search(ALICE), &directory, &proxy);
        others.iter_mut().for_each(|other| other.send(&request::message(5, &search(ALICE))));
        if leaves {
            first.half_close();
        }
        for other in &mut others {
            assert_eq!((other.frame().values("uid").len(), other.frame().code()), (1, 0));
        }
        // After a second, each waiting search is sent to the directory separately.
        let gave_up = watch.has_reached(Duration::from_secs(1));
        assert!(gave_up || leaves && searches(&directory) == 2, "{} searches", searches(&directory));
        assert!(is_hit(&mut others[0], &directory));
    }
}

#[test]
fn a_late_answer_to_an_abandoned_search_is_not_cached_for_another_search() {
    let (directory, proxy) = fixture(op::SEARCH_REQUEST, SILENCE);
    let [mut first, mut second] = [(); 2].map(|()| proxy.endpoint().connect());
    assert_eq!([first.bind(BOB, "bobpw"), second.bind(BOB, "bobpw")], [0, 0]);
    directory.script(|script| {
        script.times(1, Match::search(), Behaviour::Operations(vec![vec![0x65, 7, 10, 1, 0, 4, 0, 4, 0]]));
    });
    first.send(
        &[(7, search(BOB)), (8, request::abandon(7)), (7, search(ALICE))]
            .map(|(id, what)| request::message(id, &what))
            .concat(),
    );
    assert_eq!(first.frame().code(), 0);
    assert!(!is_hit(&mut second, &directory));
}

#[test]
fn a_search_answer_that_arrives_in_pieces_is_cached_and_is_never_interrupted_by_a_cached_answer() {
    let trickle = || Behaviour::Trickle(Duration::from_millis(2));
    let (directory, proxy) = fixture(op::SEARCH_REQUEST, trickle());
    let mut client = proxy.endpoint().connect();
    assert!(!is_hit(&mut client, &directory) && is_hit(&mut client, &directory));
    directory.script(|script| {
        script.times(1, Match::search(), trickle());
    });
    client.send(&request::message(100_000, &search(BOB)));
    let of_bob = loop {
        let id = client.next_id();
        client.send(&request::message(id, &search(ALICE)));
        if let Some(frame) = [client.frame(), client.frame()].into_iter().find(|frame| frame.message_id() != id) {
            break frame;
        }
    };
    assert_eq!(of_bob.values("uid"), [b"bob"]);
}
