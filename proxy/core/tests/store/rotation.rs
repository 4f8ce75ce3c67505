//! Rotation of the hashing key while entries made with the old key are still live.

use bindproxy_core::store::{Credential, Decision, HashKey, Keys, LdapVersion, NameQuery, StorePolicy};

use super::world::{AnsweredBy, FIRST_TTL, TTL, WRONG, World, policy, released};

pub(crate) fn rotated() -> StorePolicy {
    let key = |byte| HashKey::from_bytes([byte; 32]);
    StorePolicy { keys: Keys::new(&key(2), Some(&key(1)), true), ..policy() }
}

#[test]
fn a_failure_cached_under_the_previous_key_still_rejects_binds() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.cache.set_policy(rotated());
    assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Cache);
    assert_eq!(world.fail("cn=a", "q"), AnsweredBy::Upstream);
    assert_eq!(world.cache.explain(NameQuery::Name(b"cn=a"), world.now).unwrap().entries.len(), 2);
}

#[test]
fn ttl_backoff_and_known_good_passwords_carry_over_to_the_new_hashing_key() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.succeed("cn=b", "good");
    world.cache.set_policy(rotated());
    world.pass(TTL);
    assert_eq!(world.ttl_after_failure("cn=a", "p"), 2 * TTL);
    assert_eq!(world.cache.explain(NameQuery::Name(b"cn=a"), world.now).unwrap().entries.len(), 1);
    assert_eq!(world.ttl_after_failure("cn=b", "good"), FIRST_TTL);
    world.pass(FIRST_TTL);
    assert_eq!(world.ttl_after_failure("cn=b", "good"), TTL);
}

#[test]
fn a_success_and_the_clearing_of_a_names_failures_apply_under_both_hashing_keys() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.fail("cn=b", "p");
    world.cache.set_policy(rotated());
    world.pass(TTL);
    world.succeed("cn=a", "p");
    assert_eq!(world.succeed("cn=a", "p"), AnsweredBy::Upstream);
    let _ = world.cache.password_changed(b"cn=b", world.now);
    assert_eq!(world.ttl_after_failure("cn=b", "p"), TTL);
}

#[test]
fn a_bind_waits_for_an_identical_attempt_in_flight_under_the_previous_key() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    world.cache.set_policy(rotated());
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    assert_eq!(released(world.answer(lease, 49, WRONG)).0, [1]);
    assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Cache);
}

#[test]
fn a_password_known_good_under_the_previous_key_clears_the_names_other_failures_when_it_fails() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    world.fail("cn=a", "new");
    world.cache.set_policy(rotated());
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Cache);
    world.fail("cn=a", "old");
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Upstream);
}

#[test]
fn a_password_known_good_under_the_new_key_clears_failures_under_the_old_key_when_it_fails() {
    let mut world = World::new();
    world.fail("cn=a", "new");
    world.cache.set_policy(rotated());
    world.succeed("cn=a", "old");
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Cache);
    world.fail("cn=a", "old");
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Upstream);
}

#[test]
fn a_failure_from_before_the_rotation_does_not_outlive_a_success_after_it() {
    let mut world = World::new();
    let first = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    let (_, mut solo) = released(world.answer(first, 0, ""));
    world.cache.set_policy(rotated());
    world.succeed("cn=a", "p");
    let _ = world.answer(solo.remove(0).1, 49, WRONG);
    assert_eq!(world.succeed("cn=a", "p"), AnsweredBy::Upstream);
}

#[test]
fn a_success_that_began_before_the_rotation_counts_under_the_new_key() {
    let mut world = World::new();
    let mut success = world.lead("cn=a", "p");
    world.cache.set_policy(rotated());

    let anew = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    assert_eq!([(); 2].map(|()| world.cache.hasher().rehash(&mut success, || Some(anew))), [true, false]);
    let _ = world.answer(success, 0, "");
    assert!(world.cache.shards().is_last_good(&Credential::of(anew.name, anew.digest)));
}

/// Returns a member with both keys that has cached "p" as known-bad under the new key, and has then merged the records
/// that `happens` created at a member with only the old key.
fn told_by_a_member_without_the_new_key(happens: impl FnOnce(&mut World)) -> World {
    let (mut world, mut lagging) = (World::new(), World::new());
    world.cache.set_policy(rotated());
    world.fail("cn=a", "p");
    world.pass(FIRST_TTL);
    lagging.now = world.now;
    happens(&mut lagging);
    world.now = lagging.now;
    for fact in lagging.cache.export(0, usize::MAX, lagging.now).facts {
        let _ = world.cache.merge(&fact, world.now);
    }
    world
}

#[test]
fn a_password_change_or_success_gossiped_under_the_old_key_clears_a_failure_under_the_new_key() {
    let answer_after = |happens: fn(&mut World)| told_by_a_member_without_the_new_key(happens).succeed("cn=a", "p");
    assert_eq!(
        answer_after(|lagging| drop(lagging.cache.password_changed(b"cn=a", lagging.now))),
        AnsweredBy::Upstream
    );
    assert_eq!(
        answer_after(|lagging| assert_eq!(lagging.succeed("cn=a", "p"), AnsweredBy::Upstream)),
        AnsweredBy::Upstream
    );
    assert_eq!(
        answer_after(|lagging| assert_eq!(lagging.succeed("cn=a", "q"), AnsweredBy::Upstream)),
        AnsweredBy::Cache
    );
}

#[test]
fn a_password_change_recorded_under_the_old_key_is_gossiped_once_under_the_new_key() {
    let mut world = World::new();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.cache.set_policy(rotated());
    world.pass(FIRST_TTL);
    let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    assert_eq!([(); 2].map(|()| world.cache.align_keys(&credential, world.now).len()), [1, 0]);
}
