//! What is believed of directories that may be behind, or have nobody to ask about passwords.

use bindproxy_core::store::{Decision, Outcome, PurgeCause, Servers, StoreEffect, StorePolicy};

use super::world::{FIRST_TTL, Seen, TTL, WRONG, World, policy, verdict};

fn two_servers() -> World {
    let world = World::new();
    world.cache.set_policy(StorePolicy { servers: Servers::Several, ..policy() });
    world
}

#[test]
fn the_first_failure_of_what_may_be_the_new_password_is_believed_shortly() {
    let mut world = two_servers();
    world.succeed("cn=a", "old");
    let mut lives = Vec::new();
    for _ in 0..3 {
        let life = world.life_after_failure("cn=a", "new");
        lives.push(life);
        world.pass(life);
    }
    assert_eq!(lives, [FIRST_TTL, TTL, 2 * TTL]);
    assert_eq!(world.life_after_failure("cn=b", "new"), TTL, "nobody knows a good one of this name");
}

/// An old device is often quicker than its owner.
#[test]
fn also_when_the_old_one_has_just_failed_or_a_change_has_passed_through() {
    let mut world = two_servers();
    world.succeed("cn=a", "old");
    world.fail("cn=a", "old");
    assert_eq!(world.life_after_failure("cn=a", "new"), FIRST_TTL);
    world.cache.password_changed(b"cn=b", world.now);
    assert_eq!(world.life_after_failure("cn=b", "new"), FIRST_TTL);
    world.pass(TTL);
    assert_eq!(["cn=a", "cn=b"].map(|name| world.life_after_failure(name, "another")), [TTL, TTL]);
}

#[test]
fn one_server_is_believed_at_once() {
    let mut world = World::new();
    world.succeed("cn=a", "old");
    assert_eq!(world.life_after_failure("cn=a", "new"), TTL);
}

/// One bind that `upstream` answers; what was learned.
fn asks(world: &mut World, upstream: &str, name: &str, password: &str, code: u32) -> Vec<StoreEffect> {
    world.tick();
    let lease = world.lead(name, password);
    world.tick();
    let outcome = Outcome::Verdict { verdict: verdict(code, WRONG), upstream: upstream.into() };
    world.cache.settle(lease, outcome, world.now).effects
}

fn life(effects: &[StoreEffect]) -> Option<u64> {
    effects.iter().find_map(|effect| match effect {
        StoreEffect::Learned { life, .. } => Some(life.as_secs()),
        _ => None,
    })
}

const NAMES: [&str; 4] = ["cn=a", "cn=b", "cn=c", "cn=d"];

#[test]
fn an_upstream_that_refuses_everybody_is_not_believed() {
    let mut world = World::new();
    for name in NAMES {
        asks(&mut world, "dc1", name, "right", 0);
    }
    world.pass(60);
    // Before anybody can tell.
    assert_eq!(life(&asks(&mut world, "dc1", "cn=d", "next", 49)), Some(TTL));
    assert_eq!(life(&asks(&mut world, "dc2", "cn=d", "stale", 49)), Some(TTL));
    let mut turns = Vec::new();
    for name in &NAMES[..3] {
        let effects = asks(&mut world, "dc1", name, "right", 49);
        turns.push(effects.contains(&StoreEffect::UpstreamDistrusted { upstream: "dc1".into() }));
        let forgiven: Vec<_> = effects
            .iter()
            .filter_map(|effect| match effect {
                StoreEffect::Purged { name, cause: PurgeCause::UpstreamDistrusted, .. } => *name,
                _ => None,
            })
            .collect();
        assert_eq!(forgiven, if turns.len() == 3 { vec![world.cache.name_key(b"cn=d")] } else { vec![] });
    }
    assert_eq!(turns, [false, false, true]);
    // From now on nothing lives long, however often it fails; the other upstream is believed as before.
    for _ in 0..3 {
        assert_eq!(life(&asks(&mut world, "dc1", "cn=d", "next", 49)), Some(FIRST_TTL));
        world.pass(FIRST_TTL);
    }
    assert_eq!(life(&asks(&mut world, "dc2", "cn=e", "stale", 49)), Some(TTL));

    let back = StoreEffect::UpstreamTrusted { upstream: "dc1".into() };
    assert!(asks(&mut world, "dc1", "cn=a", "right", 0).contains(&back));
    assert_eq!(life(&asks(&mut world, "dc1", "cn=f", "stale", 49)), Some(TTL));
    assert_eq!(life(&asks(&mut world, "dc1", "cn=d", "next", 49)), Some(TTL), "as if it had never failed");
}

/// One old device for each of many people, who log in with their new passwords.
#[test]
fn old_devices_alone_make_nobody_distrusted() {
    let mut world = World::new();
    for round in 0..20 {
        for name in NAMES {
            asks(&mut world, "dc1", name, &format!("password {round}"), 0);
        }
        for name in NAMES {
            let effects = asks(&mut world, "dc1", name, &format!("password {}", round + 1), 0);
            assert!(matches!(effects[..], [StoreEffect::Succeeded { .. }]));
            if let Decision::Lead(lease) = world.decide(name, &format!("password {round}")) {
                world.tick();
                let effects = world.answer(lease, 49, WRONG).effects;
                assert!(!effects.iter().any(|effect| matches!(effect, StoreEffect::UpstreamDistrusted { .. })));
            }
        }
        world.pass(TTL);
    }
    assert_eq!(world.fail("cn=a", "never right"), Seen::Upstream);
    assert_eq!(world.fail("cn=a", "never right"), Seen::Cached);
}
