//! Names that the release a7f345f hashes in another way than all later ones.

use bindproxy_core::store::{FlushScope, HashKey, Keys, LdapVersion, NameQuery, StorePolicy};

use super::world::{AnsweredBy, World, policy};

/// Without folding, a store hashes these as a7f345f hashes them with it.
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

#[test]
fn failures_and_good_passwords_pass_in_both_directions() {
    for name in NAMES {
        for (mut from, mut to) in
            [(of_a7f345f(), World::new()), (of_a7f345f(), with_keys(2, Some(1), true)), (World::new(), of_a7f345f())]
        {
            from.succeed(name, "right");
            from.fail(name, "stale");
            copy(&from, &mut to);
            assert_eq!(to.fail(name, "stale"), AnsweredBy::Cache, "{name}");
            assert!(is_last_good(&to, name, "right"), "{name}");
        }
    }
}

#[test]
fn a_purge_at_one_release_voids_failures_at_the_other() {
    let purges: [fn(&mut World, &str); 4] = [
        |world, name| drop(world.cache.flush(FlushScope::Name(name.as_bytes()), world.now)),
        |world, name| drop(world.cache.password_changed(name.as_bytes(), world.now)),
        |world, name| assert_eq!(world.fail(name, "former"), AnsweredBy::Upstream),
        |world, name| {
            let credential = world.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), b"next");
            assert_eq!(world.cache.account_changed(&credential, world.now).len(), 1);
            let _ = world.cache.sync_legacy_hashes(&credential, world.now);
        },
    ];
    for (name, purge) in NAMES.into_iter().flat_map(|name| purges.map(|purge| (name, purge))) {
        for is_at_a7f345f in [true, false] {
            let (mut old, mut new) = (of_a7f345f(), World::new());
            new.succeed(name, "former");
            new.fail(name, "next");
            copy(&new, &mut old);
            let (here, there) = if is_at_a7f345f { (&mut old, &mut new) } else { (&mut new, &mut old) };
            here.tick();
            purge(here, name);
            copy(here, there);
            assert_eq!(there.succeed(name, "next"), AnsweredBy::Upstream, "{name}, {is_at_a7f345f}");
        }
    }
}

#[test]
fn a_change_under_another_spelling_ends_the_copy_too() {
    let mut world = World::new();
    world.fail("cn=ÖZLEM ÜNAL", "next");
    let _ = world.cache.password_changed("cn=Özlem Ünal".as_bytes(), world.now);
    assert_eq!(world.succeed("cn=ÖZLEM ÜNAL", "next"), AnsweredBy::Upstream);
}

#[test]
fn beside_a7f345f_attempts_go_by_its_hashes() {
    let (old, new) = (of_a7f345f(), with_keys(2, Some(1), true));
    new.cache.hasher().set_hash_with_previous_key(true);
    new.cache.hasher().set_hash_with_ascii_folding(true);
    for name in NAMES {
        let [there, here] = [&old, &new].map(|it| it.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), b"p"));
        assert_eq!((here.name, here.digest), (there.name, there.digest), "{name}");
        assert_eq!(new.cache.hasher().name_keys(name.as_bytes()), here.name_keys(), "{name}");
    }
}

#[test]
fn a_copy_is_made_once_and_is_no_second_failure() {
    let (mut world, name) = (World::new(), NAMES[0]);
    world.succeed(name, "right");
    world.fail(name, "stale");
    for password in ["right", "stale"] {
        world.present(name, password, 0, "");
        let credential = world.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        assert_eq!(world.cache.sync_legacy_hashes(&credential, world.now), []);
    }
    assert_eq!(world.cache.explain(NameQuery::Name(name.as_bytes()), world.now).unwrap().entries.len(), 1);
    assert_eq!(world.cache.flush(FlushScope::Name(name.as_bytes()), world.now).removed, 1);
}
