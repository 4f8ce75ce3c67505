//! Single-flight: identical binds wait for the one attempt that is in flight.

use bindproxy_core::store::{Conclusion, Decision, LdapVersion, Lease, NameQuery, Settled, VerdictClass};

use super::world::{AnsweredBy, LOCKED, MUST_CHANGE, WRONG, World, host, released};

#[test]
fn an_answer_about_the_password_or_the_account_goes_to_all_waiting_binds() {
    for (code, text, class) in [
        (49, WRONG, VerdictClass::WrongPassword),
        (49, MUST_CHANGE, VerdictClass::PasswordWasRight),
        (49, LOCKED, VerdictClass::NotAboutPassword),
        (49, "intruder lockout", VerdictClass::NotAboutPassword),
    ] {
        let mut world = World::new();
        let lease = world.lead("cn=a", "p");
        assert!(lease.is_shared());
        for _ in 0..3 {
            assert!(matches!(world.decide("CN=A", "p"), Decision::Wait));
        }
        let stats = world.cache.stats();
        assert_eq!((stats.in_flight, stats.waiting), (1, 3));
        let settled = world.answer(lease, code, text);
        assert_eq!(settled.class, Some(class));
        for (_, release) in &settled.released {
            let bindproxy_core::store::Release::Answer(verdict) = release else { panic!("{release:?}") };
            assert_eq!((verdict.code(), verdict.diagnostic()), (code, text.as_bytes()));
        }
        assert_eq!(released(settled).0, [1, 2, 3]);
        assert_eq!(world.cache.stats().in_flight, 0);
    }
}

/// A "busy" answer applies to one client, and says nothing about the next.
#[test]
fn an_answer_unrelated_to_the_password_releases_only_the_next_waiting_bind() {
    for (code, text) in [(51, ""), (53, "no"), (2, "historical protocol version requested, use LDAPv3 instead")] {
        let mut world = World::new();
        let mut lease = world.lead("cn=a", "p");
        for _ in 0..3 {
            assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
        }
        for waiter in 1..=3 {
            let settled = world.answer(lease, code, text);
            assert_eq!(
                (settled.class, &settled.conclusion),
                (Some(VerdictClass::NotAboutPassword), &Conclusion::Fault)
            );
            let (answered, mut forwarded) = released(settled);
            assert_eq!((answered.len(), forwarded.len(), forwarded[0].0), (0, 1, waiter));
            lease = forwarded.remove(0).1;
            assert!(lease.is_shared());
        }
        assert!(released(world.answer(lease, 0, "")).1.is_empty());
    }
}

/// Binds that wait at another member must get the same outcome as those that wait at this one.
#[test]
fn an_outcome_reported_by_a_peer_releases_waiting_binds_like_a_local_answer() {
    for (code, text) in [(0, ""), (49, WRONG), (49, MUST_CHANGE), (49, LOCKED), (51, "")] {
        let mut world = World::new();
        let released_by = |world: &mut World, settle: &dyn Fn(&mut World, Lease) -> Settled<u64>| {
            let lease = world.lead("cn=a", "p");
            for _ in 0..3 {
                assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
            }
            let settled = settle(world, lease);
            let conclusion = settled.conclusion.clone();
            let (answered, forwarded) = released(settled);
            (conclusion, answered.len(), forwarded.iter().map(|(_, lease)| lease.is_shared()).collect::<Vec<_>>())
        };
        let here = released_by(&mut world, &|world, lease| world.answer(lease, code, text));
        let mut elsewhere = World::new();
        let there = released_by(&mut elsewhere, &|world, lease| world.cache.conclude(lease, here.0.clone(), world.now));
        assert_eq!(here, there, "{code} {text}");
    }
}

#[test]
fn ldapv2_and_ldapv3_binds_do_not_wait_for_each_other() {
    let mut world = World::new();
    let new = world.lead("cn=a", "p");
    let Decision::Lead(old) = world.decide_in(LdapVersion::V2, "cn=a", "p", host(1)) else { panic!("it is another") };
    assert!(old.is_shared());
    assert!(matches!(world.decide_in(LdapVersion::V2, "cn=a", "p", host(1)), Decision::Wait));
    assert!(released(world.answer(new, 49, WRONG)).0.is_empty());
    assert_eq!(released(world.answer(old, 49, WRONG)).0, [1]);
}

#[test]
fn after_a_success_each_waiting_bind_is_forwarded_separately() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    for number in 2..4 {
        assert!(matches!(world.decide_from("cn=a", "p", host(number)), Decision::Wait));
    }
    let (answered, forwarded) = released(world.answer(lease, 0, ""));
    assert!(answered.is_empty());
    let sources: Vec<_> = forwarded.iter().map(|(_, lease)| lease.source()).collect();
    assert_eq!(sources, [host(2), host(3)]);
    for (_, lease) in forwarded {
        assert!(!lease.is_shared());
        assert!(released(world.answer(lease, 0, "")).0.is_empty());
    }
}

/// Returns a lease (permission to forward a bind) that no other bind can wait for. Binds that waited for a successful
/// one get such a lease.
fn released_login(world: &mut World) -> Lease {
    let first = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    let (_, mut forwarded) = released(world.answer(first, 0, ""));
    world.tick();
    forwarded.remove(0).1
}

#[test]
fn any_success_of_a_password_releases_the_binds_waiting_for_it_and_later_binds_wait_again() {
    let mut world = World::new();
    let login = released_login(&mut world);
    let leader = world.lead("cn=a", "p");
    let _other_password = world.lead("cn=a", "q");
    for password in ["p", "q", "p"] {
        assert!(matches!(world.decide("cn=a", password), Decision::Wait));
    }
    let (_, forwarded) = released(world.answer(login, 0, ""));
    assert_eq!(forwarded.iter().map(|(waiter, _)| *waiter).collect::<Vec<_>>(), [2, 4]);
    // The password is changed now. The burst that follows shares one failure.
    world.tick();
    for _ in 0..2 {
        assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    }
    assert_eq!(released(world.answer(leader, 49, WRONG)).0, [5, 6]);
}

#[test]
fn a_success_from_before_a_password_change_does_not_release_later_waiting_binds() {
    for rotates_key in [false, true] {
        let mut world = World::new();
        if rotates_key {
            world.cache.set_policy(super::rotation::rotated());
        }
        let login = released_login(&mut world);
        let _ = world.cache.password_changed(b"cn=a", world.now);
        world.tick();
        let leader = world.lead("cn=a", "p");
        assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
        assert!(world.answer(login, 0, "").released.is_empty());
        assert_eq!(released(world.answer(leader, 49, WRONG)).0, [2]);
    }
}

#[test]
fn after_an_attempt_without_an_answer_only_the_next_waiting_bind_is_forwarded() {
    let mut world = World::new();
    let mut lease = world.lead("cn=a", "p");
    for number in 2..5 {
        assert!(matches!(world.decide_from("cn=a", "p", host(number)), Decision::Wait));
    }
    for waiter in 1..3 {
        world.tick();
        let settled = world.fault(lease);
        assert_eq!(settled.class, None);
        assert!(settled.effects.is_empty());
        let (answered, mut forwarded) = released(settled);
        assert!(answered.is_empty());
        assert_eq!((forwarded.len(), forwarded[0].0), (1, waiter));
        lease = forwarded.remove(0).1;
        assert!(lease.is_shared());
        let now = world.now;
        assert_eq!((lease.source(), lease.sent_at()), (host(waiter as u32 + 1), now));
        assert_eq!(world.fail("cn=a", &format!("other {waiter}")), AnsweredBy::Upstream, "others are not concerned");
    }
    // New binds also wait for the waiting bind that was forwarded next.
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    assert_eq!(released(world.answer(lease, 49, WRONG)).0.len(), 2);
    assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Cache);
}

#[test]
fn an_attempt_without_an_answer_or_waiting_binds_leaves_nothing_in_the_store() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    assert!(world.fault(lease).released.is_empty());
    let stats = world.cache.stats();
    assert_eq!((stats.in_flight, stats.live, stats.names), (0, 0, 0));
    assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Upstream);
}

#[test]
fn binds_waiting_for_an_unanswered_attempt_from_before_a_password_change_join_the_newer_attempt() {
    let mut world = World::new();
    let before = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.tick();
    let after = world.lead("cn=a", "p");
    assert!(world.fault(before).released.is_empty(), "no second attempt beside the one in flight");
    assert_eq!(released(world.answer(after, 49, WRONG)).0, [1]);
}

#[test]
fn binds_waiting_for_an_unanswered_attempt_get_a_failure_cached_since_a_password_change() {
    let mut world = World::new();
    let before = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.fail("cn=a", "p");
    assert_eq!(released(world.fault(before)).0, [1]);
}

#[test]
fn overlapping_failed_attempts_from_before_and_after_a_password_change_count_as_one_failure() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    for _ in 0..2 {
        assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    }
    let (_, solo) = released(world.answer(lease, 0, ""));
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    world.tick();
    let newer = world.lead("cn=a", "p");
    world.tick();
    assert_eq!(World::learned(&world.answer(newer, 49, WRONG)).map(|(_, level)| level), Some(1));
    for (_, lease) in solo {
        assert_eq!(World::learned(&world.answer(lease, 49, WRONG)), None);
    }
    let explained = world.cache.explain(NameQuery::Name(b"cn=a"), world.now).unwrap();
    assert_eq!((explained.entries.len(), explained.entries[0].level), (1, 1));
}

#[test]
fn an_attempt_whose_outcome_is_never_reported_does_not_block_identical_binds_forever() {
    let mut world = World::new();
    let lost = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    world.pass(3600);
    world.cache.sweep(world.now, 16);
    assert_eq!((world.cache.stats().leases_lost, world.cache.stats().waiting), (1, 0));
    assert!(matches!(world.decide("cn=a", "p"), Decision::Lead(_)));
    // The outcome of the lost attempt is reported after all, which must not release any waiting bind a second time.
    assert!(world.answer(lost, 49, WRONG).released.is_empty());
}

#[test]
fn only_a_password_that_has_just_succeeded_twice_is_forwarded_without_waiting_for_identical_binds() {
    let mut world = World::new();
    let needs_no_lease = |world: &World, password: &str| {
        let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", password.as_bytes());
        world.cache.shards().has_just_succeeded_again(&credential, world.now)
    };
    assert!(!needs_no_lease(&world, "p"), "nothing is known of it");
    world.succeed("cn=a", "p");
    assert!(
        !needs_no_lease(&world, "p"),
        "all members hear of the first success, and each would try it after a change"
    );
    world.succeed("cn=a", "p");
    assert!(needs_no_lease(&world, "p") && !needs_no_lease(&world, "q"));
    world.now = world.now.after(std::time::Duration::from_millis(999));
    assert!(needs_no_lease(&world, "p"));
    world.tick();
    assert!(!needs_no_lease(&world, "p"), "its owner may have changed it since");
    world.succeed("cn=a", "p");
    assert!(needs_no_lease(&world, "p"));
    world.fail("cn=a", "p");
    assert!(!needs_no_lease(&world, "p"), "it is right no longer");
}
