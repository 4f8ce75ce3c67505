//! A bind that was written to a directory is never written again: it may have been counted.

use std::time::Duration;

use bindproxy_directory::{Behaviour, Match, Script};
use bindproxy_tests::ldap::Security;
use bindproxy_tests::stale_device::login;

use crate::fixture::{
    ALICE, ALICE_PASSWORD, HASTY, PATIENT, fixture, fixture_with, in_front_of, login_at_open_port, received, two,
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
        let (first, second, proxy) = two(policy_for(&behaviour));
        first.script(|script| {
            script.when(Match::bind().named(ALICE), behaviour.clone());
        });
        for password in ["wrong", ALICE_PASSWORD] {
            let before = first.binds(ALICE);
            assert_eq!(login_at_open_port(&proxy, ALICE, password), None, "{behaviour:?}");
            received(&first, ALICE, before + 1);
            assert_eq!(first.binds(ALICE) - before, 1, "{behaviour:?}");
            assert_eq!(second.binds(ALICE), 0, "{behaviour:?}");
        }
    }
}

/// An unanswered bind says nothing about the password, so nothing is cached, and the next attempt reaches the directory
/// again.
#[test]
fn an_unanswered_bind_is_not_cached() {
    for behaviour in ways_to_leave_a_bind_unanswered() {
        let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", policy_for(&behaviour)));
        directory.script(|script| {
            script.times(1, Match::bind().with_password("wrong"), behaviour.clone());
        });
        assert_eq!(login_at_open_port(&proxy, ALICE, "wrong"), None, "{behaviour:?}");
        received(&directory, ALICE, 1);
        if policy_for(&behaviour) == HASTY {
            proxy.reconfigure(&in_front_of(&directory, PATIENT));
        }
        assert_eq!(login(&proxy.endpoint(), ALICE, "wrong"), 49, "{behaviour:?}");
        assert_eq!(directory.binds(ALICE), 2, "{behaviour:?}");
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{behaviour:?}");
    }
}

/// The client's connection survives the timeout and becomes anonymous. The bind's late answer never reaches the client.
#[test]
fn with_when_down_set_to_answer_a_bind_that_times_out_leaves_the_client_connected_and_anonymous() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", PATIENT).answering_when_down());
    for front in [proxy.endpoint(), proxy.ldaps(), proxy.unix()] {
        assert!(matches!(front.security, Security::Clear | Security::Ldaps));
        let mut client = front.connect();
        assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
        directory.script(Script::clear);
        let hold = directory.hold(Match::bind().with_password("late"));
        proxy.reconfigure(&in_front_of(&directory, HASTY).answering_when_down());
        assert_eq!(client.bind(ALICE, "late"), 52);
        proxy.reconfigure(&in_front_of(&directory, PATIENT).answering_when_down());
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
