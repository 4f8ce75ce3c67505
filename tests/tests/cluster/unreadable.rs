//! A member whose messages this build cannot read.

use bindproxy::codec::code::SUCCESS;
use bindproxy_core::cluster::message::{HelloRefusal, Message};
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::impostor::Impostor;
use bindproxy_tests::lab::plan::Discovery;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{plan, slapd};

const IMPOSTOR_PORT: u16 = 7950;
/// The length, kind, and flags of a message whose kind is unknown and must not be skipped.
const UNREADABLE_FRAME: [u8; 6] = [2, 0, 0, 0, 0x7F, 0];

#[test]
fn a_member_with_unreadable_messages_is_reported_and_not_redialed_in_a_loop() {
    let dn = slapd().add_user("beside-unreadable", "right");
    let mut lab = Lab::prepare(&plan(2).discovery(Discovery::Static));
    let (own_address, impostor_address) = (lab.pod(0).cluster_address(), lab.root(IMPOSTOR_PORT));
    lab.pod_mut(0).set_discovery(&format!("{{static: ['{own_address}', '{impostor_address}']}}"));
    let (cluster, authority) = (&lab.credentials().cluster, &lab.credentials().authority);
    let identity = authority.member("unreadable", cluster);
    let mut impostor = Impostor::new(&identity, &authority.ca_file, cluster, cluster).with_the_right_keys();
    impostor.after_hello = UNREADABLE_FRAME.to_vec();
    let waiting = impostor.clone().wait_at(impostor_address);

    lab.pod_mut(0).start();
    let member = lab.pod(0);
    assert_eq!(member.metric("bindproxy_cluster_joined", &[("complete", "false")]), 1.0);
    let log = member.log();
    let warning = log.lines().find(|line| line.contains("cannot read the messages of a member")).expect(&log);
    for part in ["WARN", "impostor", "member_version", "own_version", "message kind 0x7f", "run the same release"] {
        assert!(warning.contains(part), "{part}: {warning}");
    }
    // The member has waited 10 s to join. If it dialed again at once, it would make hundreds of connections in that time.
    assert!(waiting.connections() <= 10, "{}", waiting.connections());
    assert_eq!(login(&member.endpoint(), &dn, "right"), SUCCESS);

    // A real member reconnects at once after a closed connection, but waits after it has been told that it is rejected.
    let heard = waiting.end();
    let greeting = heard.iter().find_map(|connection| connection.hello()).expect("the member's greeting");
    (impostor.hello.keys, impostor.hello.now) = (greeting.keys, greeting.now);
    let answer = impostor.dial(own_address, &[]);
    let is_refusal = |message: &Message| matches!(message, Message::Refused(HelloRefusal::Protocol));
    assert!(answer.messages.iter().any(is_refusal), "{answer:?}");

    // Rejecting the member with unreadable messages does not affect other members.
    lab.pod_mut(1).start();
    wait::until_true("a complete join", PATIENCE, || lab.pod(1).joined_completely());
    wait::until_true("the link from the other member", PATIENCE, || lab.pod(0).links("in") == 1.0);
}
