//! A purge (such as a flush or a password change) or a success invalidates the attempts that began before it, even if
//! their answers come later.

use bindproxy_core::store::{Decision, FlushScope, LdapVersion, NotRecorded, PurgeCause, StoreEffect};

use super::world::{AnsweredBy, FIRST_TTL, TTL, WRONG, World, released};

fn late(effects: &[StoreEffect]) -> bool {
    matches!(effects, [StoreEffect::NotRecorded { reason: NotRecorded::Late, .. }])
}

#[test]
fn a_password_change_clears_all_cached_failures_and_resets_their_ttl_backoff() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.pass(TTL);
    world.fail("cn=a", "p");
    world.fail("cn=a", "q");
    world.fail("cn=b", "p");
    let effects = world.cache.password_changed(b"CN=a", world.now);
    assert!(
        matches!(effects[..], [StoreEffect::Purged { cause: PurgeCause::PasswordChanged, removed: 2, .. }]),
        "{effects:?}"
    );
    assert_eq!(world.succeed("cn=a", "q"), AnsweredBy::Upstream);
    assert_eq!(world.ttl_after_failure("cn=a", "p"), TTL);
    assert_eq!(world.fail("cn=b", "p"), AnsweredBy::Cache);
}

#[test]
fn after_a_password_change_the_old_password_is_cached_like_any_incorrect_one() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    let _ = world.cache.password_changed(b"cn=a", world.now);
    assert_eq!(world.ttl_after_failure("cn=a", "old"), TTL);
}

#[test]
fn a_rejection_of_an_attempt_from_before_the_names_failures_were_cleared_is_not_cached() {
    type Purge = fn(&World);
    let purges: [Purge; 3] = [
        |world| drop(world.cache.password_changed(b"cn=a", world.now)),
        |world| drop(world.cache.flush(FlushScope::Name(b"cn=a"), world.now)),
        |world| drop(world.cache.flush(FlushScope::All, world.now)),
    ];
    for purge in purges {
        let mut world = World::new();
        let lease = world.lead("cn=a", "p");
        world.pass(1);
        purge(&world);
        world.pass(1);
        let settled = world.answer(lease, 49, WRONG);
        assert!(late(&settled.effects), "{:?}", settled.effects);
        assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Upstream);
        assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Cache, "what is asked after the purge counts");
    }
}

#[test]
fn no_new_bind_waits_for_an_attempt_from_before_the_names_failures_were_cleared() {
    let mut world = World::new();
    let before = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.tick();
    let after = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    // The first waiting bind arrived before the password change, so it gets the answer from before the change.
    let (answered, _) = released(world.answer(before, 49, WRONG));
    assert_eq!(answered, [1]);
    let (answered, forwarded) = released(world.answer(after, 0, ""));
    assert_eq!((answered.len(), forwarded.len()), (0, 1));
}

#[test]
fn a_success_from_before_a_password_change_does_not_make_its_password_known_good() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "old");
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.tick();
    let _ = world.answer(lease, 0, "");
    assert_eq!(world.ttl_after_failure("cn=a", "old"), TTL, "not the last good one");
}

#[test]
fn a_failure_from_before_a_success_of_the_same_password_is_not_recorded() {
    let mut world = World::new();
    // Two attempts with the same password, released by the success of a third attempt.
    let first = world.lead("cn=a", "p");
    for _ in 0..2 {
        assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    }
    let (_, mut solo) = released(world.answer(first, 0, ""));
    let (slow, quick) = (solo.remove(0).1, solo.remove(0).1);
    world.pass(1);
    let _ = world.answer(quick, 0, "");
    world.pass(1);
    let settled = world.answer(slow, 49, WRONG);
    assert!(late(&settled.effects), "{:?}", settled.effects);
    assert_eq!(world.succeed("cn=a", "p"), AnsweredBy::Upstream);
}

#[test]
fn a_success_invalidates_an_earlier_failure_even_after_another_password_has_succeeded() {
    let mut world = World::new();
    let first = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    let (_, mut solo) = released(world.answer(first, 0, ""));
    world.tick();
    let _ = world.answer(solo.remove(0).1, 0, "");
    assert_eq!(world.succeed("cn=a", "q"), AnsweredBy::Upstream);
    let settled = world.answer(solo.remove(0).1, 49, WRONG);
    assert!(late(&settled.effects), "{:?}", settled.effects);
}

#[test]
fn a_failing_known_good_password_clears_the_names_other_failures_but_keeps_their_ttl_backoff() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    world.fail("cn=a", "new");
    world.fail("cn=a", "stale");
    world.fail("cn=b", "new");
    world.tick();
    let lease = world.lead("cn=a", "old");
    world.tick();
    let settled = world.answer(lease, 49, WRONG);
    assert_eq!(World::learned(&settled), Some((FIRST_TTL, 0)));
    assert!(
        settled.effects.iter().any(|effect| matches!(
            effect,
            StoreEffect::Purged { cause: PurgeCause::LastGoodFailed, removed: 2, except: Some(_), .. }
        )),
        "{:?}",
        settled.effects
    );
    assert_eq!(world.fail("cn=a", "old"), AnsweredBy::Cache);
    assert_eq!(world.fail("cn=b", "new"), AnsweredBy::Cache);
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Upstream);
    assert_eq!(world.ttl_after_failure("cn=a", "stale"), 2 * TTL, "it is wrong still");
}

#[test]
fn the_last_known_good_password_does_not_depend_on_the_order_of_simultaneous_successes() {
    let last_good = [["one", "two"], ["two", "one"]].map(|passwords| {
        let mut world = World::new();
        for lease in passwords.map(|password| world.lead("cn=a", password)) {
            assert!(world.answer(lease, 0, "").released.is_empty());
        }
        let credential = |password| world.cache.hasher().credential(LdapVersion::V3, b"cn=a", password);
        [b"one", b"two"].map(|password| world.cache.shards().is_last_good(&credential(password)))
    });
    assert!(last_good[0] == last_good[1] && last_good[0][0] != last_good[0][1], "{last_good:?}");
}

#[test]
fn a_failing_known_good_password_clears_the_names_other_cached_failures_only_once_per_ttl() {
    let mut world = World::new();
    // Two right passwords (an application password, say) of which each fails now and then.
    world.succeed("cn=a", "good");
    world.fail("cn=a", "stale");
    world.fail("cn=a", "good");
    assert_eq!(world.fail("cn=a", "stale"), AnsweredBy::Upstream);
    world.pass(FIRST_TTL);
    world.succeed("cn=a", "good");
    world.fail("cn=a", "good");
    assert_eq!(world.fail("cn=a", "stale"), AnsweredBy::Cache, "within the ttl");
    world.pass(TTL);
    world.succeed("cn=a", "good");
    world.fail("cn=a", "good");
    assert_eq!(world.fail("cn=a", "stale"), AnsweredBy::Upstream, "after it");
}

#[test]
fn the_failure_of_a_bind_that_was_in_flight_when_the_known_good_password_failed_is_not_cached() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    world.tick();
    let other = world.lead("cn=a", "new");
    world.tick();
    world.fail("cn=a", "old");
    world.tick();
    assert!(late(&world.answer(other, 49, WRONG).effects));
    assert_eq!(world.succeed("cn=a", "new"), AnsweredBy::Upstream);
}

#[test]
fn a_flush_clears_failures_but_keeps_the_known_good_password() {
    let mut world = World::new();
    world.succeed("cn=a", "good");
    world.fail("cn=a", "p");
    world.fail("cn=b", "p");
    assert_eq!(world.cache.flush(FlushScope::Name(b"cn=a"), world.now).removed, 1);
    assert_eq!(world.ttl_after_failure("cn=a", "p"), TTL);
    assert_eq!(world.ttl_after_failure("cn=a", "good"), FIRST_TTL);
    assert_eq!(world.fail("cn=b", "p"), AnsweredBy::Cache);
    assert_eq!(world.cache.flush(FlushScope::All, world.now).removed, 2, "the last good one's failure ended the other");
    assert_eq!(world.cache.stats().live, 0);
    assert_eq!(world.fail("cn=b", "p"), AnsweredBy::Upstream);
}
