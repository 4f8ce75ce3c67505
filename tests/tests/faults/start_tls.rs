//! StartTLS on a listener (RFC 4511 section 4.14).

use bindproxy_directory::Match;
use bindproxy_tests::request::{self, Scope};

use crate::fixture::{ALICE, ALICE_PASSWORD, assert_notice, fixture};

fn start_tls() -> Vec<u8> {
    request::extended(request::START_TLS, None)
}

#[test]
fn start_tls_is_refused_inside_tls() {
    let (_directory, proxy) = fixture();
    let mut client = proxy.start_tls().connect();
    assert_eq!(client.ask(&start_tls()).code(), 1);
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    let mut client = proxy.ldaps().connect();
    assert_eq!(client.ask(&start_tls()).code(), 1);
}

#[test]
fn start_tls_is_refused_while_a_request_is_outstanding() {
    let (directory, proxy) = fixture();
    let hold = directory.hold(Match::search().named(ALICE));
    let mut client = proxy.endpoint().connect();
    let mut burst = request::message(1, &request::search(ALICE, Scope::Base, &request::present("uid"), &["uid"], 0));
    burst.extend(request::message(2, &start_tls()));
    client.send(&burst);
    let refusal = client.frame();
    assert_eq!((refusal.message_id(), refusal.code()), (2, 1), "{refusal:?}");
    hold.release();
    assert_eq!([client.frame().message_id(), client.frame().message_id()], [1, 1]);
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0, "the connection goes on in clear text");
}

/// Octets that follow the StartTLS request would be mistaken for data from the TLS peer, although a man in the middle
/// could have injected them.
#[test]
fn a_bind_injected_behind_start_tls_never_reaches_the_directory() {
    let (directory, proxy) = fixture();
    let mut client = proxy.endpoint().connect();
    let mut burst = request::message(1, &start_tls());
    burst.extend(request::message(2, &request::bind(ALICE, ALICE_PASSWORD)));
    client.send(&burst);
    let frames = client.frames_to_end();
    assert!(frames.iter().all(|frame| frame.message_id() < 2), "the injected bind is answered: {frames:?}");
    assert_eq!(directory.binds(ALICE), 0, "the injected bind reached the directory");
    if let Some(last) = frames.last()
        && last.message_id() == 0
    {
        assert_notice(last, 2);
    }
}

/// RFC 4513 section 3.1.5 allows a cleartext bind not to survive into the TLS session. What must not happen is that the
/// session gets another identity.
#[test]
fn start_tls_is_accepted_after_a_bind() {
    let (_directory, proxy) = fixture();
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    let answer = client.ask(&start_tls());
    if answer.code() == 0 {
        let mut client = client.upgrade(&proxy.start_tls()).expect("the handshake");
        let who = client.who_am_i();
        assert!(who.is_empty() || who == format!("dn:{ALICE}"), "{who}");
        assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    } else {
        assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
    }
}
