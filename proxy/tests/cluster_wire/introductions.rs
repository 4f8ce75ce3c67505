//! A list of introductions (addresses at which other members can probably be reached) is only a hint, so an error in it
//! never ends a connection.

use bindproxy_core::cluster::message::{Introduction, Message, NodeId};
use bindproxy_core::cluster::wire::{self, LENGTH_FIELD_BYTES, MAX_INTRODUCTIONS};

const KIND: u8 = 0x9A;

fn list(addresses: &[&str]) -> Message {
    let members = (1..)
        .zip(addresses)
        .map(|(node, address)| Introduction { node: NodeId(node), address: address.parse().unwrap() });
    Message::Introductions(members.collect())
}

fn frame(message: &Message) -> Vec<u8> {
    let mut out = Vec::new();
    wire::encode(message, &mut out).unwrap();
    out.split_off(LENGTH_FIELD_BYTES)
}

#[test]
fn the_encoding_of_ipv4_and_ipv6_addresses_is_stable() {
    let message = list(&["192.0.2.1:7946", "[2001:db8::2]:7946"]);
    let bytes = [&[KIND, 0][..], include_bytes!("../../fuzz/corpus/introductions/two-members")].concat();
    assert_eq!(frame(&message), bytes);
    assert_eq!(wire::decode(&bytes), Ok(message));
}

#[test]
fn a_list_of_member_addresses_that_is_too_long_is_truncated() {
    let long = frame(&list(&vec!["192.0.2.1:7946"; 10_000]));
    assert_eq!(wire::decode(&long), Ok(list(&["192.0.2.1:7946"; MAX_INTRODUCTIONS])));
}

#[test]
fn a_truncated_list_of_member_addresses_is_skipped() {
    let whole = frame(&list(&["192.0.2.1:7946"]));
    for end in 2..whole.len() {
        assert_eq!(wire::decode(&whole[..end]), Ok(Message::Unknown(KIND)));
    }
}

#[test]
fn addresses_that_cannot_belong_to_a_member_are_omitted() {
    let odd = frame(&list(&["192.0.2.1:7946", "192.0.2.1:0", "0.0.0.0:7946", "[::]:7946", "224.0.0.1:7946"]));
    assert_eq!(wire::decode(&odd), Ok(list(&["192.0.2.1:7946"])));
}
