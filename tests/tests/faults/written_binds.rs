//! A bind that was written to a directory is never written again: it may have been counted.

use std::time::Duration;

use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::stale_device::login;

use crate::fixture::{
    ALICE, ALICE_PASSWORD, HASTY, PATIENT, directory, endpoint, fixture, in_front_of, login_at_open_port, received, two,
};

fn ways_to_leave_a_bind_unanswered() -> Vec<Behaviour> {
    let mut ways = Vec::new();
    for evaluated in [false, true] {
        ways.push(Behaviour::Silence { evaluated });
        ways.push(Behaviour::Close { evaluated });
        ways.push(Behaviour::Reset { evaluated });
        ways.push(Behaviour::Notice { evaluated, code: 52 });
        // A Notice of Disconnection with code 49 is about the connection, and says nothing about the bind.
        ways.push(Behaviour::Notice { evaluated, code: 49 });
    }
    ways.push(Behaviour::Garbage(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()));
    ways.push(Behaviour::Garbage(vec![0x30, 0x84, 0xFF, 0xFF, 0xFF, 0xFF]));
    ways.push(Behaviour::Garbage(vec![0x30, 0x80, 0x02, 0x01, 0x01]));
    ways
}

fn policy_for(behaviour: &Behaviour) -> &'static str {
    if matches!(behaviour, Behaviour::Silence { .. }) { HASTY } else { PATIENT }
}

#[test]
fn a_bind_that_was_sent_to_one_directory_server_is_not_repeated_at_another() {
    for behaviour in ways_to_leave_a_bind_unanswered() {
        for password in ["wrong", ALICE_PASSWORD] {
            let (first, second, proxy) = two(policy_for(&behaviour));
            first.script(|script| {
                script.when(Match::bind().named(ALICE), behaviour.clone());
            });
            assert_eq!(login_at_open_port(&proxy, ALICE, password), None, "{behaviour:?}");
            received(&first, ALICE, 1);
            assert_eq!([first.binds(ALICE), second.binds(ALICE)], [1, 0], "{behaviour:?}");
        }
    }
}

/// An unanswered bind says nothing about the password, so nothing is cached, and the next attempt reaches the directory
/// again.
#[test]
fn an_unanswered_bind_is_not_cached() {
    for behaviour in ways_to_leave_a_bind_unanswered() {
        let (first, second, proxy) = two(policy_for(&behaviour));
        first.script(|script| {
            script.times(1, Match::bind().with_password("wrong"), behaviour.clone());
        });
        assert_eq!(login_at_open_port(&proxy, ALICE, "wrong"), None, "{behaviour:?}");
        received(&first, ALICE, 1);
        assert_eq!(login(&proxy.endpoint(), ALICE, "wrong"), 49, "{behaviour:?}");
        assert_eq!(first.binds(ALICE) + second.binds(ALICE), 2, "{behaviour:?}");
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{behaviour:?}");
    }
}

/// The client's connection survives the timeout and becomes anonymous. The bind's late answer never reaches the client.
#[test]
fn with_when_down_set_to_answer_a_bind_that_times_out_leaves_the_client_connected_and_anonymous() {
    for front in [Proxy::endpoint, Proxy::ldaps, Proxy::unix] {
        let servers = [directory(), directory()];
        let proxy = in_front_of(&servers[0], HASTY)
            .upstream("standby", &endpoint(&servers[1]), "priority: 1")
            .answering_when_down()
            .start();
        let mut client = front(&proxy).connect();
        assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
        let hold = servers[0].hold(Match::bind().with_password("late"));
        assert_eq!(client.bind(ALICE, "late"), 52);
        hold.release();
        assert_eq!(client.who_am_i(), "");
        assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
        assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
    }
}

#[test]
fn a_rejection_that_arrives_byte_by_byte_is_cached() {
    let (directory, proxy) = fixture();
    directory.script(|script| {
        script.when(Match::bind(), Behaviour::Trickle(Duration::from_millis(5)));
    });
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    for _ in 0..3 {
        assert_eq!(login(&proxy.endpoint(), ALICE, "wrong"), 49);
    }
    assert_eq!(directory.binds(ALICE), 2);
}
