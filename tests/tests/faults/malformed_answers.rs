//! Answers that come out of order, twice, under unused message IDs, or with BER lengths that are encoded differently
//! from the proxy's.

use std::time::Duration;

use bindproxy_directory::{Behaviour, Hold, Match, message};
use bindproxy_tests::conversation::pipelined;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, HASTY, assert_unanswered, directory, endpoint, fixture, fixture_with, in_front_of,
};

fn search(dn: &str) -> Vec<u8> {
    request::search(dn, Scope::Base, &request::present("objectClass"), &["uid"], 0)
}

#[test]
fn answers_out_of_order_reach_their_requests() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.when(Match::search().named(ALICE), Behaviour::AfterNext);
    });
    let mut client = proxy.endpoint().connect();
    for _ in 0..5 {
        let frames = pipelined(&mut client, &[search(ALICE), search(BOB)]);
        assert_eq!(frames.len(), 4, "{frames:?}");
        assert_eq!(frames[0].values("uid"), [b"alice"]);
        assert_eq!(frames[2].values("uid"), [b"bob"]);
    }
}

#[test]
fn an_answer_under_an_unused_message_id_is_counted_and_dropped() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.when(Match::any(), Behaviour::WrongIdFirst(4711));
    });
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    let frames = client.call(&search(BOB));
    assert_eq!(frames.iter().flat_map(|frame| frame.values("uid")).collect::<Vec<_>>(), [b"bob"]);
    assert_eq!(client.bind(ALICE, "stale"), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(directory.failures(ALICE), 1);
    assert!(proxy.metric("bindproxy_upstream_unexpected_responses_total", &[]) >= 1.0);
}

/// A duplicate answer to one session's request must not be mistaken for the answer to another session's request.
#[test]
fn a_duplicated_bind_response_does_not_authenticate_another_client() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.when(Match::bind(), Behaviour::Twice);
    });
    for round in 0..5 {
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0, "round {round}");
        assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
        let wrong = format!("wrong {round}");
        assert_eq!(login(&proxy.endpoint(), BOB, &wrong), 49);
        assert_eq!(client.bind(BOB, &wrong), 49);
        assert_eq!(client.who_am_i(), "");
        directory.unlock(BOB);
    }
}

/// The health check gets no answer, so the client's connection reads the rootDSE itself, under the client's message ID.
#[test]
fn extra_entries_in_the_answer_to_the_proxys_own_root_dse_search_reach_no_client() {
    let (directory, hold) = (directory(), Hold::default());
    directory.script(|script| {
        let root = Match::search().named("");
        script.times(1, root.clone(), Behaviour::Hold(hold.clone()));
        script.when(root, Behaviour::Entries { count: 50, octets: 10, every: Duration::ZERO });
    });
    let proxy = in_front_of(&directory, "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 3600}").start();
    wait::until_true("the first check", PATIENCE, || hold.requests() == 1);
    let mut client = proxy.endpoint().connect();
    client.send(&request::message(1, &search(BOB)));
    assert_eq!(client.frame().values("uid"), [b"bob"]);
    assert!(client.frame().is_final());
}

#[test]
fn a_search_reference_before_the_root_dse_entry_does_not_fail_the_health_check() {
    let directory = directory();
    let reference = [&[0x73, 11, 4, 9][..], b"ldap://a/"].concat();
    let answer = vec![reference, message::search_entry("", &[]), message::result(0x65, 0, b"", b"", b"")];
    directory.script(|script| {
        script.when(Match::search().named(""), Behaviour::Operations(answer));
    });
    let proxy = in_front_of(&directory, "").start();
    assert_eq!(proxy.endpoint().connect().bind(ALICE, ALICE_PASSWORD), 0);
    assert_eq!(proxy.metric("bindproxy_upstream_up", &[]), 1.0);
}

/// Active Directory writes every length with four octets more than it needs.
#[test]
fn answers_with_lengths_in_long_form_are_understood() {
    let (directory, proxy) = fixture();
    directory.script(|script| script.long_lengths = true);
    let direct = endpoint(&directory).connect().ask(&request::bind(BOB, "wrong"));
    for _ in 0..3 {
        let answer = proxy.endpoint().connect().ask(&request::bind(ALICE, "wrong"));
        assert_eq!(answer.code(), 49);
        // The proxy writes the envelope with the message ID itself, so compare only what follows the ID.
        assert_eq!(answer.after_message_id(), direct.after_message_id(), "the result keeps the directory's octets");
    }
    assert_eq!(directory.binds(ALICE), 1);
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    let frames = client.call(&search(BOB));
    assert_eq!(frames[0].values("uid"), [b"bob"]);
}

#[test]
fn garbage_in_answer_to_a_search_closes_only_that_client() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.times(1, Match::search().named(ALICE), Behaviour::Garbage(b"\x04junk".to_vec()));
    });
    let [mut client, mut other] = [(); 2].map(|()| proxy.endpoint().connect());
    assert_unanswered(&mut client, &search(ALICE));
    assert_eq!(other.call(&search(ALICE)).len(), 2, "the next one is served");
}

/// Only the directory's own time limits apply to a search. The proxy's `requestTimeoutSeconds` does not.
#[test]
fn a_slow_search_is_not_ended_by_the_request_timeout() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", HASTY));
    directory.script(|script| {
        script.when(Match::search().named(ALICE), Behaviour::Delay(Duration::from_millis(1800)));
    });
    assert_eq!(proxy.endpoint().connect().call(&search(ALICE)).len(), 2);
}
