//! The TTL of failures at directories that may lag in replication, or cannot reach the service that checks passwords.

use bindproxy_core::store::{Decision, Outcome, Servers, StoreEffect, StorePolicy};

use super::world::{AnsweredBy, FIRST_TTL, TTL, WRONG, World, policy, verdict};

fn two_servers() -> World {
    let world = World::new();
    world.cache.set_policy(StorePolicy { servers: Servers::Several, ..policy() });
    world
}

#[test]
fn with_two_servers_a_first_failure_gets_the_short_ttl_because_the_password_may_not_have_replicated() {
    let mut world = two_servers();
    world.succeed("cn=a", "old");
    let mut ttls = Vec::new();
    for _ in 0..3 {
        let ttl = world.ttl_after_failure("cn=a", "new");
        ttls.push(ttl);
        world.pass(ttl);
    }
    assert_eq!(ttls, [FIRST_TTL, TTL, 2 * TTL]);
    assert_eq!(world.ttl_after_failure("cn=b", "new"), TTL, "nobody knows a good one of this name");
}

/// After a change, an old device often binds before the user does.
#[test]
fn a_failure_gets_the_short_ttl_after_the_known_good_password_fails_or_is_changed() {
    let mut world = two_servers();
    world.succeed("cn=a", "old");
    world.fail("cn=a", "old");
    assert_eq!(world.ttl_after_failure("cn=a", "new"), FIRST_TTL);
    let _ = world.cache.password_changed(b"cn=b", world.now);
    assert_eq!(world.ttl_after_failure("cn=b", "new"), FIRST_TTL);
    world.pass(TTL);
    assert_eq!(["cn=a", "cn=b"].map(|name| world.ttl_after_failure(name, "another")), [TTL, TTL]);
}

#[test]
fn with_one_server_a_failure_gets_the_full_ttl_at_once() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    assert_eq!(world.ttl_after_failure("cn=a", "new"), TTL);
}

/// Runs one bind that `upstream` answers, and returns what the store has learned.
fn bind_at(world: &mut World, upstream: &str, name: &str, password: &str, code: u32) -> Vec<StoreEffect> {
    world.tick();
    let lease = world.lead(name, password);
    world.tick();
    let outcome = Outcome::Verdict { verdict: verdict(code, WRONG), upstream: upstream.into() };
    world.cache.settle(lease, outcome, world.now).effects
}

fn ttl(effects: &[StoreEffect]) -> Option<u64> {
    effects.iter().find_map(|effect| match effect {
        StoreEffect::Learned { ttl, .. } => Some(ttl.as_secs()),
        _ => None,
    })
}

const NAMES: [&str; 4] = ["cn=a", "cn=b", "cn=c", "cn=d"];

#[test]
fn an_upstream_that_rejects_every_user_is_suspected_of_an_outage() {
    let mut world = World::new();
    for name in NAMES {
        bind_at(&mut world, "dc1", name, "right", 0);
    }
    world.pass(60);
    let became_suspect = ["cn=a", "cn=b", "cn=c"].map(|name| {
        bind_at(&mut world, "dc1", name, "right", 49).contains(&StoreEffect::UpstreamSuspect { upstream: "dc1".into() })
    });
    assert_eq!(became_suspect, [false, false, true]);
    // From now on, every password gets a second attempt at the upstream that is suspected of an outage. The other
    // upstream is still trusted.
    for expected in [FIRST_TTL, TTL] {
        assert_eq!(ttl(&bind_at(&mut world, "dc1", "cn=d", "next", 49)), Some(expected));
        world.pass(FIRST_TTL);
    }
    assert_eq!(ttl(&bind_at(&mut world, "dc2", "cn=e", "stale", 49)), Some(TTL));

    let back = StoreEffect::UpstreamTrusted { upstream: "dc1".into() };
    assert!(bind_at(&mut world, "dc1", "cn=a", "right", 0).contains(&back));
    assert_eq!(ttl(&bind_at(&mut world, "dc1", "cn=f", "stale", 49)), Some(TTL));
}

/// One old device for each of many people, who log in with their new passwords.
#[test]
fn devices_with_old_passwords_alone_do_not_make_an_upstream_suspected_of_an_outage() {
    let mut world = World::new();
    for round in 0..20 {
        for name in NAMES {
            bind_at(&mut world, "dc1", name, &format!("password {round}"), 0);
        }
        for name in NAMES {
            let effects = bind_at(&mut world, "dc1", name, &format!("password {}", round + 1), 0);
            assert!(matches!(effects[..], [StoreEffect::Succeeded { .. }]));
            if let Decision::Lead(lease) = world.decide(name, &format!("password {round}")) {
                world.tick();
                let effects = world.answer(lease, 49, WRONG).effects;
                assert!(!effects.iter().any(|effect| matches!(effect, StoreEffect::UpstreamSuspect { .. })));
            }
        }
        world.pass(TTL);
    }
    assert_eq!(world.fail("cn=a", "never right"), AnsweredBy::Upstream);
    assert_eq!(world.fail("cn=a", "never right"), AnsweredBy::Cache);
}
