//! For how long each kind of answer is cached.

use super::world::{AnsweredBy, FIRST_TTL, LOCKED, MAX_TTL, MUST_CHANGE, NO_SUCH_USER, TTL, WRONG, World};

#[test]
fn a_wrong_password_is_answered_from_the_store_for_its_ttl_and_no_longer() {
    let mut world = World::new();
    assert_eq!(world.ttl_after_failure("cn=a", "old"), TTL);
    for _ in 0..TTL - 1 {
        world.pass(1);
        assert!(matches!(world.decide("cn=a", "old"), bindproxy_core::store::Decision::Answer(_)));
    }
    world.pass(1);
    assert_eq!(world.fail("cn=a", "old"), AnsweredBy::Upstream);
}

#[test]
fn a_failure_does_not_apply_to_other_passwords_or_names() {
    let mut world = World::new();
    world.fail("cn=a", "old");
    assert_eq!(world.fail("cn=a", "Old"), AnsweredBy::Upstream);
    assert_eq!(world.fail("cn=b", "old"), AnsweredBy::Upstream);
    assert_eq!(world.fail("CN = A", "old"), AnsweredBy::Cache);
}

#[test]
fn each_further_failure_doubles_the_ttl_up_to_the_maximum() {
    let mut world = World::new();
    let mut ttls = Vec::new();
    for _ in 0..9 {
        let ttl = world.ttl_after_failure("cn=a", "old");
        ttls.push(ttl);
        world.pass(ttl);
    }
    assert_eq!(ttls, [900, 1800, 3600, 7200, 14_400, 28_800, 57_600, MAX_TTL, MAX_TTL]);
}

#[test]
fn the_ttl_backoff_of_a_password_is_forgotten_when_the_password_is_no_longer_tried() {
    let mut world = World::new();
    world.fail("cn=a", "old");
    world.pass(TTL + MAX_TTL - 1);
    assert_eq!(world.ttl_after_failure("cn=a", "old"), 2 * TTL);
    world.pass(2 * TTL + MAX_TTL);
    assert_eq!(world.ttl_after_failure("cn=a", "old"), TTL, "also before the sweep comes by");
}

#[test]
fn a_success_with_another_password_keeps_the_cached_failure() {
    let mut world = World::new();
    world.fail("cn=a", "old");
    world.succeed("cn=a", "new");
    assert_eq!(world.fail("cn=a", "old"), AnsweredBy::Cache);
    world.pass(TTL);
    assert_eq!(world.ttl_after_failure("cn=a", "old"), 2 * TTL);
}

#[test]
fn a_success_clears_the_passwords_cached_failure_and_resets_its_ttl_backoff() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.pass(TTL);
    world.fail("cn=a", "p");
    world.pass(2 * TTL);
    world.succeed("cn=a", "p");
    world.succeed("cn=a", "other");
    // The password is no longer the last known-good one, and it is not known-bad either.
    assert_eq!(world.ttl_after_failure("cn=a", "p"), TTL);
}

#[test]
fn the_ttl_of_the_last_known_good_password_starts_short_and_then_grows() {
    let mut world = World::new();
    world.succeed("cn=a", "p");
    let mut ttls = Vec::new();
    for _ in 0..4 {
        let ttl = world.ttl_after_failure("cn=a", "p");
        ttls.push(ttl);
        world.pass(ttl);
    }
    assert_eq!(ttls, [FIRST_TTL, TTL, 2 * TTL, 4 * TTL]);
}

#[test]
fn no_such_user_gets_the_short_ttl_each_time() {
    let mut world = World::new();
    for _ in 0..3 {
        assert_eq!(world.present("cn=a", "p", 49, NO_SUCH_USER), AnsweredBy::Upstream);
        world.pass(FIRST_TTL - 1);
        assert_eq!(world.present("cn=a", "p", 49, NO_SUCH_USER), AnsweredBy::Cache);
        world.pass(1);
    }
    // The user now exists, and the first real failure starts at the first escalation level of the TTL.
    assert_eq!(world.ttl_after_failure("cn=a", "p"), TTL);
}

#[test]
fn a_correct_password_becomes_known_good_even_if_the_bind_failed_for_another_reason() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.pass(TTL);
    assert_eq!(world.present("cn=a", "p", 49, MUST_CHANGE), AnsweredBy::Upstream);
    assert_eq!(world.present("cn=a", "p", 49, MUST_CHANGE), AnsweredBy::Upstream);
    assert_eq!(world.ttl_after_failure("cn=a", "p"), FIRST_TTL, "its level is forgotten");
}

#[test]
fn an_answer_unrelated_to_the_password_is_not_cached_and_changes_nothing() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.pass(TTL);
    for (code, text) in [(49, LOCKED), (51, ""), (52, ""), (53, ""), (19, ""), (1, ""), (80, ""), (49, "whatever")] {
        assert_eq!(world.present("cn=a", "p", code, text), AnsweredBy::Upstream, "{code} {text}");
        assert_eq!(world.present("cn=a", "p", code, text), AnsweredBy::Upstream, "{code} {text}");
    }
    assert_eq!(world.ttl_after_failure("cn=a", "p"), 2 * TTL, "the level outlives a lock");
}

#[test]
fn an_account_locked_answer_does_not_clear_the_last_known_good_password() {
    let mut world = World::new();
    world.succeed("cn=a", "p");
    world.present("cn=a", "p", 49, LOCKED);
    assert_eq!(world.ttl_after_failure("cn=a", "p"), FIRST_TTL);
}

#[test]
fn a_cached_answer_repeats_the_bytes_of_the_directory() {
    let mut world = World::new();
    let text = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 52e, v1db1";
    world.present("cn=a", "p", 49, text);
    let bindproxy_core::store::Decision::Answer(verdict) = world.decide("cn=a", "p") else { panic!("it is cached") };
    let mut out = Vec::new();
    verdict.write_response(&mut out, 77, false);
    assert_eq!(out, bindproxy_codec::build::bind_response(77, 49, text));
    assert_eq!(world.present("cn=a", "q", 49, WRONG), AnsweredBy::Upstream);
}
