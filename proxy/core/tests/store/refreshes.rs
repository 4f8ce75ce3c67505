//! Which successful binds only update the time of a known-good password, so that writing the state file can be
//! postponed.

use bindproxy_core::store::{BindCache, StoreEffect};

use super::world::{TTL, World, policy};

/// Returns whether a login only updated the time of a known-good password: at this member, and at `peer` if the login
/// was gossiped.
fn log_in(world: &mut World, peer: &BindCache<u64>, password: &str) -> (bool, Option<bool>) {
    world.tick();
    let lease = world.lead("cn=a", password);
    let effects = world.answer(lease, 0, "").effects;
    let fact = effects.iter().find_map(|effect| world.cache.fact_of(effect, world.now));
    (effects.iter().all(StoreEffect::is_refresh), fact.map(|fact| peer.merge(&fact, world.now).is_refresh))
}

#[test]
fn only_a_repeated_login_with_the_last_known_good_password_counts_as_a_mere_timestamp_update() {
    let (mut world, peer) = (World::new(), BindCache::new(100, policy()));
    assert_eq!(log_in(&mut world, &peer, "p"), (false, Some(false)), "the first login");
    assert_eq!(log_in(&mut world, &peer, "p"), (true, None));
    world.pass(2 * TTL);
    assert_eq!(log_in(&mut world, &peer, "p"), (true, Some(true)), "peers hear of it again after a TTL");
    assert_eq!(log_in(&mut world, &peer, "q"), (false, Some(false)), "a new password");
    world.fail("cn=a", "q");
    world.pass(TTL);
    assert_eq!(log_in(&mut world, &peer, "q"), (false, Some(false)), "it ends a failure");
    let _ = world.cache.password_changed(b"cn=a", world.now);
    assert_eq!(log_in(&mut world, &peer, "q"), (false, Some(false)), "the same password was set again");
}
