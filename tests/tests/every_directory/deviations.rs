//! Requests that violate RFC 4511 but that every directory accepts get the same answers with and without the proxy.

use bindproxy_tests::ber;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};

use super::setting;

/// Message IDs that are zero, empty, or negative, as from a client that encodes 128 as one octet.
const MESSAGE_IDS: [&[u8]; 5] = [&[0], &[], &[0x80], &[0xFF, 0x7F], &[0x80, 0, 0, 1]];

#[test]
fn a_message_id_that_is_not_positive_gets_the_same_answer_as_without_the_proxy() {
    let (directory, proxy) = setting();
    let sharing = "sharing: {mode: SameCredentials, afterMilliseconds: 0}";
    let sharing = Configuration::in_front_of(&directory.endpoint()).section("upstreamPolicy", sharing).start();
    let dn = directory.add_user("odd-ids", "right");
    let search = request::search(&dn, Scope::Base, &request::present("objectClass"), &["1.1"], 0);
    let (wrong, right) = (request::bind(&dn, "wrong"), request::bind(&dn, "right"));
    let answers = |front: Endpoint, id: &[u8]| {
        let (mut client, mut answers) = (front.connect(), Vec::new());
        client.send(&ber::sequence(&[&ber::element(2, id), &request::abandon(900)]));
        for operation in [&wrong, &right, &search, &search] {
            client.send(&ber::sequence(&[&ber::element(2, id), operation]));
            let result = std::iter::repeat_with(|| client.frame()).find(|frame| frame.is_final()).unwrap();
            answers.push((result.message_id(), result.op(), result.code()));
        }
        answers
    };
    for id in MESSAGE_IDS {
        let direct = answers(directory.endpoint(), id);
        assert_eq!(direct.iter().map(|(.., code)| *code).collect::<Vec<_>>(), [49, 0, 0, 0], "{id:x?}");
        for front in [proxy, &sharing] {
            assert_eq!(answers(front.endpoint(), id), direct, "{id:x?}");
        }
    }
}
