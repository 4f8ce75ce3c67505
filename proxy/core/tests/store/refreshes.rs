//! Which successful binds only refresh a known password, so that the state file can wait for them.

use bindproxy_core::store::{BindCache, StoreEffect};

use super::world::{TTL, World, policy};

/// Returns whether a login was only a refresh here, and at `peer` if it was told.
fn log_in(world: &mut World, peer: &BindCache<u64>, password: &str) -> (bool, Option<bool>) {
    world.tick();
    let lease = world.lead("cn=a", password);
    let effects = world.answer(lease, 0, "").effects;
    let fact = effects.iter().find_map(|effect| world.cache.fact_of(effect, world.now));
    (effects.iter().all(StoreEffect::is_refresh), fact.map(|fact| peer.merge(&fact, world.now).is_refresh))
}

#[test]
fn only_a_later_login_with_the_last_known_good_password_is_a_refresh() {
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
