//! The limits of the store, and which entries are evicted.

use std::time::Duration;

use bindproxy_core::store::{Decision, NameQuery, NotRecorded, SWEEP_SLOTS_PER_SHARD, Source, StoreEffect};

use super::world::{AnsweredBy, MAX_TTL, TTL, WRONG, World, host};

fn fail_from(world: &mut World, name: &str, password: &str, source: Source) {
    match world.decide_from(name, password, source) {
        Decision::Lead(lease) => drop(world.answer(lease, 49, WRONG)),
        other => panic!("{name}: {other:?}"),
    }
}

#[test]
fn the_store_never_exceeds_its_capacity() {
    for capacity in [1_u32, 7, 64, 100, 1000, 5000] {
        let mut world = World::with_capacity(capacity);
        for number in 0..3 * capacity {
            fail_from(&mut world, &format!("cn={number}"), "p", host(number));
        }
        let stats = world.cache.stats();
        assert!(stats.live + stats.dormant <= capacity as usize, "{capacity}: {stats:?}");
        assert!(stats.capacity <= capacity as usize);
        assert!(stats.live * 10 >= stats.capacity * 9, "{capacity}: {stats:?}");
        assert_eq!(stats.live as u64 + stats.evicted, u64::from(3 * capacity), "every entry stays or was evicted");
    }
}

#[test]
fn random_names_do_not_evict_entries_with_cache_hits() {
    let mut world = World::with_capacity(4096);
    world.fail("cn=alice", "stale");
    for number in 0..40_000_u32 {
        // Use many sources, so that the per-source quota does not apply.
        fail_from(&mut world, &format!("cn=spray{number}"), "p", host(number));
        if number % 500 == 0 {
            assert_eq!(world.fail("cn=alice", "stale"), AnsweredBy::Cache, "after {number}");
        }
    }
}

#[test]
fn a_source_over_its_quota_has_its_own_entries_evicted() {
    let mut world = World::with_capacity(4096);
    for number in 0..1000 {
        fail_from(&mut world, &format!("cn=user{number}"), "p", host(number));
    }
    // None of these entries has had a cache hit yet. Now one host tries 20,000 names.
    for number in 0..20_000 {
        fail_from(&mut world, &format!("cn=spray{number}"), "p", host(99_999));
    }
    let left = (0..1000)
        .filter(|number| matches!(world.decide_from(&format!("cn=user{number}"), "p", host(1)), Decision::Answer(_)));
    let left = left.count();
    assert!(left >= 950, "{left} of 1000 are left");
}

#[test]
fn a_name_has_at_most_sixteen_entries_and_keeps_those_with_cache_hits() {
    let mut world = World::new();
    world.fail("cn=a", "phone");
    assert_eq!(world.fail("cn=a", "phone"), AnsweredBy::Cache);
    for number in 0..100 {
        world.pass(1);
        world.fail("cn=a", &format!("guess{number}"));
    }
    assert_eq!(world.cache.explain(NameQuery::Name(b"cn=a"), world.now).unwrap().entries.len(), 16);
    assert_eq!(world.fail("cn=a", "phone"), AnsweredBy::Cache);
    assert_eq!(world.fail("cn=a", "guess99"), AnsweredBy::Cache);
    // All entries have had cache hits, so the one whose last hit is the oldest is evicted.
    for number in 85..99 {
        world.pass(1);
        assert_eq!(world.fail("cn=a", &format!("guess{number}")), AnsweredBy::Cache);
    }
    world.fail("cn=a", "one more");
    assert_eq!(world.fail("cn=a", "phone"), AnsweredBy::Upstream);
}

#[test]
fn name_records_are_bounded_and_an_evicted_password_change_still_invalidates_earlier_attempts() {
    let mut world = World::with_capacity(64);
    let late = world.lead("cn=a", "p");
    world.tick();
    let _ = world.cache.password_changed(b"cn=a", world.now);
    for number in 0..1000 {
        world.succeed(&format!("cn={number}"), "p");
    }
    assert_eq!(world.cache.stats().names, 64);
    let effects = world.answer(late, 49, WRONG).effects;
    assert!(matches!(effects[..], [StoreEffect::NotRecorded { reason: NotRecorded::Late, .. }]), "{effects:?}");
}

#[test]
fn known_good_passwords_do_not_evict_cached_failures() {
    let mut world = World::with_capacity(64);
    for number in 0..60 {
        world.fail(&format!("cn={number}"), "p");
    }
    for number in 0..1000 {
        world.succeed(&format!("cn=other{number}"), "p");
    }
    assert_eq!((world.cache.stats().live, world.cache.stats().evicted), (60, 0));
}

#[test]
fn cleanup_each_second_empties_the_store_soon_after_the_ttls_end() {
    let mut world = World::with_capacity(100_000);
    for number in 0..50_000_u32 {
        fail_from(&mut world, &format!("cn={number}"), "p", host(number));
    }
    world.pass(TTL - 1);
    world.cache.sweep(world.now, SWEEP_SLOTS_PER_SHARD);
    assert_eq!(world.cache.stats().live, 50_000);
    for _ in 0..3 {
        world.pass(1);
        world.cache.sweep(world.now, SWEEP_SLOTS_PER_SHARD);
    }
    let stats = world.cache.stats();
    assert_eq!((stats.live, stats.dormant), (0, 50_000));
    world.pass(MAX_TTL);
    for _ in 0..3 {
        world.cache.sweep(world.now, 300);
    }
    let stats = world.cache.stats();
    assert_eq!((stats.live, stats.dormant), (0, 0), "{stats:?}");
}

#[test]
fn periodic_cleanup_shrinks_the_store_to_a_lowered_limit() {
    let mut world = World::with_capacity(10_000);
    for number in 0..5000_u32 {
        fail_from(&mut world, &format!("cn={number}"), "p", host(number));
        world.succeed(&format!("cn={number}"), "q");
    }
    world.cache.shards().set_max_entries(1000);
    for _ in 0..10 {
        world.cache.sweep(world.now, SWEEP_SLOTS_PER_SHARD);
    }
    let stats = world.cache.stats();
    assert!(stats.live <= 1000 && stats.names <= 1000 && stats.live > 800, "{stats:?}");
    world.cache.shards().set_max_entries(0);
    for _ in 0..10 {
        world.cache.sweep(world.now, SWEEP_SLOTS_PER_SHARD);
    }
    assert_eq!(world.cache.stats().live, 0);
}

#[test]
fn a_store_without_capacity_still_coalesces_identical_attempts() {
    let mut world = World::with_capacity(0);
    let lease = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    let settled = world.answer(lease, 49, WRONG);
    assert!(matches!(settled.effects[..], [StoreEffect::NotRecorded { reason: NotRecorded::NoCapacity, .. }]));
    assert_eq!(settled.released.len(), 1);
    assert_eq!(world.fail("cn=a", "p"), AnsweredBy::Upstream);
    world.succeed("cn=a", "p");
    let _ = world.cache.password_changed(b"cn=a", world.now);
    assert_eq!(world.cache.stats().names, 0);
}

#[test]
fn answers_are_cached_without_text_beyond_1024_distinct_ones_and_not_at_all_if_oversized() {
    let policy = bindproxy_core::store::StorePolicy {
        rules: bindproxy_core::store::VerdictRules::new(&bindproxy_config::Verdicts {
            preset: bindproxy_config::VerdictPreset::Auto,
            rules: vec![bindproxy_config::VerdictRule {
                code: 49,
                diagnostic: None,
                diagnostic_contains: None,
                action: bindproxy_config::VerdictAction::Cache,
            }],
        }),
        ..super::world::policy()
    };
    let mut world = World::new();
    world.cache.set_policy(policy);
    let reason = |world: &mut World, name: &str, text: &str| {
        let lease = world.lead(name, "p");
        let settled = world.answer(lease, 49, text);
        settled.effects.iter().find_map(|effect| match effect {
            StoreEffect::NotRecorded { reason, .. } => Some(*reason),
            _ => None,
        })
    };
    for number in 0..1024 {
        assert_eq!(reason(&mut world, &format!("cn={number}"), &format!("no {number}")), None);
    }
    // Further answers are cached without their text, and share one slot.
    assert_eq!(reason(&mut world, "cn=w", "one more"), None);
    assert_eq!(reason(&mut world, "cn=v", "and another"), None);
    assert_eq!(reason(&mut world, "cn=x", "no 5"), None);
    assert_eq!(reason(&mut world, "cn=y", &"long".repeat(2000)), Some(NotRecorded::TooLarge));
    assert_eq!(world.cache.stats().verdicts, 1025);
    let _ = world.cache.flush(bindproxy_core::store::FlushScope::All, world.now);
    world.tick();
    assert_eq!(reason(&mut world, "cn=x", "one more"), None);
}

#[test]
fn explain_reports_the_cached_state_of_a_name_or_its_short_hash() {
    let mut world = World::new();
    assert_eq!(world.cache.explain(NameQuery::Name(b"cn=a"), world.now), None);
    world.succeed("cn=a", "good");
    world.fail("cn=a", "p");
    world.pass(60);
    world.fail("cn=a", "p");
    let in_flight = world.lead("cn=a", "q");
    let explained = world.cache.explain(NameQuery::Name(b"CN=a"), world.now).unwrap();
    assert_eq!(explained.in_flight, 1);
    assert_eq!(explained.last_good.map(|ago| ago.as_secs()), Some(60));
    let entry = &explained.entries[0];
    assert_eq!((entry.level, entry.hits, entry.code, &*entry.diagnostic), (1, 1, 49, ""));
    assert!(entry.age.abs_diff(Duration::from_secs(60)) < Duration::from_millis(300), "{entry:?}");
    assert!(entry.remaining.abs_diff(Duration::from_secs(TTL - 60)) < Duration::from_millis(100), "{entry:?}");
    assert!(entry.last_hit.is_some_and(|ago| ago < Duration::from_millis(300)));
    let short = in_flight.name().short();
    assert_eq!(world.cache.explain(NameQuery::Short(short), world.now), Some(explained));
    assert_eq!(world.cache.explain(NameQuery::Short(short ^ 1), world.now), None);
    let _ = world.fault(in_flight);
}
