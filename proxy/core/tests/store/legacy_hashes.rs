//! Names that state files written by the build a7f345f store under a different (legacy) hash than all later builds use.

use bindproxy_core::store::{FlushScope, HashKey, Keys, LdapVersion, NameQuery, StorePolicy};

use super::world::{AnsweredBy, World, policy};

/// With name normalization disabled, a store gives these names the legacy hashes that the build a7f345f gave them with
/// normalization enabled.
const NAMES: [&str; 4] = ["cn=Özlem", "cn=Иван Петров", "cn=olga,ou=Éducation", "cn=ann  lee"];

fn with_keys(current: u8, previous: Option<u8>, fold_names: bool) -> World {
    let (world, key) = (World::new(), |byte| HashKey::from_bytes([byte; 32]));
    world
        .cache
        .set_policy(StorePolicy { keys: Keys::new(&key(current), previous.map(key).as_ref(), fold_names), ..policy() });
    world
}

fn of_a7f345f() -> World {
    with_keys(1, None, false)
}

fn copy(from: &World, to: &mut World) {
    to.now = to.now.max(from.now);
    for fact in from.cache.export(0, 1_000, from.now).facts {
        let _ = to.cache.merge(&fact, to.now);
    }
}

fn is_last_good(world: &World, name: &str, password: &str) -> bool {
    let credential = world.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
    let _ = world.cache.sync_legacy_hashes(&credential, world.now);
    world.cache.shards().is_last_good(&credential)
}

/// Returns `world` with the state that the old build a7f345f stored after a login with the password `right` and a
/// failure of the password `next`.
fn restored(mut world: World, name: &str) -> World {
    let mut stored = of_a7f345f();
    stored.succeed(name, "right");
    stored.fail(name, "next");
    copy(&stored, &mut world);
    world.tick();
    world
}

fn live_failures(world: &World, name: &str) -> usize {
    let explained = world.cache.explain(NameQuery::Name(name.as_bytes()), world.now);
    explained.iter().flat_map(|it| &it.entries).filter(|entry| !entry.remaining.is_zero()).count()
}

#[test]
fn stored_failures_and_good_passwords_are_found_even_during_a_key_rotation() {
    for name in NAMES {
        for world in [World::new(), with_keys(2, Some(1), true)] {
            let mut world = restored(world, name);
            assert_eq!(world.fail(name, "next"), AnsweredBy::Cache, "{name}");
            assert!(is_last_good(&world, name, "right"), "{name}");
        }
    }
}

#[test]
fn new_records_are_stored_only_under_the_current_hash() {
    for name in NAMES {
        let mut world = World::new();
        world.succeed(name, "right");
        world.fail(name, "stale");
        assert_eq!(world.fail(name, "stale"), AnsweredBy::Cache, "{name}");
        assert_eq!(world.cache.stats().live, 1, "{name}");
        let legacy = world.cache.hasher().name_keys(name.as_bytes()).legacy[0].unwrap();
        assert_eq!(world.cache.explain(NameQuery::Keys(&[legacy]), world.now), None, "{name}");
    }
}

#[test]
fn a_flush_or_password_change_clears_a_failure_cached_under_a_legacy_hash() {
    let purges: [fn(&mut World, &str); 3] = [
        |world, name| drop(world.cache.flush(FlushScope::Name(name.as_bytes()), world.now)),
        |world, name| drop(world.cache.password_changed(name.as_bytes(), world.now)),
        |world, name| assert_eq!(world.fail(name, "right"), AnsweredBy::Upstream),
    ];
    for (name, purge) in NAMES.into_iter().flat_map(|name| purges.map(|purge| (name, purge))) {
        for is_copied in [true, false] {
            let mut world = restored(World::new(), name);
            if is_copied {
                assert_eq!(world.fail(name, "next"), AnsweredBy::Cache, "{name}");
                world.tick();
            }
            purge(&mut world, name);
            assert_eq!(world.succeed(name, "next"), AnsweredBy::Upstream, "{name}, {is_copied}");
        }
    }
}

#[test]
fn a_password_change_under_another_spelling_of_the_name_ends_a_failure_under_the_legacy_hash() {
    let name = "cn=Özlem Ünal";
    let mut world = restored(World::new(), name);
    let _ = world.cache.password_changed("cn=özlem ünal".as_bytes(), world.now);
    assert_eq!(world.succeed(name, "next"), AnsweredBy::Upstream);
    assert_eq!(live_failures(&world, name), 0);
}

#[test]
fn a_failure_is_copied_to_its_legacy_hash_once_and_is_not_counted_twice() {
    let name = NAMES[0];
    let mut world = restored(World::new(), name);
    for password in ["right", "next"] {
        world.present(name, password, 0, "");
        let credential = world.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        assert_eq!(world.cache.sync_legacy_hashes(&credential, world.now), []);
    }
    assert_eq!(live_failures(&world, name), 1);
    assert_eq!(world.cache.flush(FlushScope::Name(name.as_bytes()), world.now).removed, 1);
}
