//! Late answers to an abandoned operation, and a bind that follows it.

use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::request::{self, Scope};

use crate::fixture::{ALICE, PATIENT, fixture, fixture_with};

/// The directory answers the search after all, and the client has reused its message ID for a bind.
#[test]
fn late_answers_are_not_mistaken_for_the_answer_to_a_bind_with_the_same_message_id() {
    let (directory, proxy) = fixture();
    let search_done = vec![0x65, 7, 10, 1, 0, 4, 0, 4, 0];
    let refused = vec![0x61, 7, 10, 1, 49, 4, 0, 4, 0];
    directory.script(|script| {
        script.when(Match::search(), Behaviour::Silence { evaluated: true });
        script.when(Match::bind(), Behaviour::Operations(vec![search_done, refused]));
    });
    let mut client = proxy.endpoint().connect();
    let mut burst = request::message(7, &request::search(ALICE, Scope::Base, &request::present("uid"), &[], 0));
    burst.extend(request::message(8, &request::abandon(7)));
    burst.extend(request::message(7, &request::bind(ALICE, "wrong")));
    client.send(&burst);
    let answer = client.frame();
    assert_eq!((answer.message_id(), answer.op(), answer.code()), (7, 0x61, 49), "{answer:?}");
}

#[test]
fn an_abandon_request_cannot_affect_a_bind_that_is_sent_on_a_fresh_connection() {
    // Configure the proxy so that only this test's client causes connections to the directory.
    let (directory, proxy) =
        fixture_with(|c| c.section("upstreamPolicy", PATIENT).section("cache", "requestPasswordPolicy: Never"));
    directory.script(|script| {
        script.times(1, Match::search(), Behaviour::Silence { evaluated: true });
    });
    let search = request::search(ALICE, Scope::Base, &request::present("uid"), &[], 0);
    let mut client = proxy.endpoint().connect();
    let mut burst = request::message(7, &search);
    burst.extend(request::message(8, &request::abandon(7)));
    client.send(&burst);
    assert_eq!(client.bind(ALICE, "wrong"), 49);
    assert_eq!(directory.connections(), 2);
}
