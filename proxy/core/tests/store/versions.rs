//! The same password in LDAPv2 and LDAPv3 counts as two failures when it is incorrect, but as one password when it is
//! correct.

use bindproxy_core::store::{Decision, LdapVersion, StoreEffect};

use super::world::{AnsweredBy, FIRST_TTL, TTL, WRONG, World, host};

/// One bind from beginning to end.
fn present(world: &mut World, version: LdapVersion, password: &str, code: u32) -> (AnsweredBy, Vec<StoreEffect>) {
    world.tick();
    match world.decide_in(version, "cn=a", password, host(1)) {
        Decision::Answer(_) => (AnsweredBy::Cache, Vec::new()),
        Decision::Wait => panic!("nothing is in flight"),
        Decision::Lead(lease) => {
            world.tick();
            (AnsweredBy::Upstream, world.answer(lease, code, WRONG).effects)
        }
    }
}

const BOTH: [LdapVersion; 2] = [LdapVersion::V2, LdapVersion::V3];

#[test]
fn a_failure_belongs_to_one_ldap_version() {
    let mut world = World::new();
    for seen in [AnsweredBy::Upstream, AnsweredBy::Cache] {
        for version in BOTH {
            assert_eq!(present(&mut world, version, "stale", 49).0, seen, "{version:?}");
        }
    }
}

#[test]
fn a_success_invalidates_the_failures_of_both_ldap_versions() {
    for version in BOTH {
        let mut world = World::new();
        BOTH.iter().for_each(|version| drop(present(&mut world, *version, "p", 49)));
        world.pass(TTL);
        present(&mut world, version, "p", 0);
        assert_eq!(
            BOTH.map(|version| present(&mut world, version, "p", 49).0),
            [AnsweredBy::Upstream, AnsweredBy::Upstream]
        );
    }
}

/// Two clients that send one password with different LDAP versions must not count as two passwords, or they would evict
/// the name's other known-good password.
#[test]
fn one_correct_password_in_both_ldap_versions_clears_no_cached_failure() {
    let mut world = World::new();
    present(&mut world, LdapVersion::V3, "before", 0);
    present(&mut world, LdapVersion::V3, "stale", 49);
    for round in 0..4 {
        world.pass(TTL / 5);
        for version in BOTH {
            let (_, effects) = present(&mut world, version, "p", 0);
            let is_gossiped = effects.iter().any(|effect| effect.name_to_replicate().is_some());
            assert_eq!(is_gossiped, round == 0 && version == BOTH[0], "{effects:?}");
        }
        assert_eq!(present(&mut world, LdapVersion::V3, "stale", 49).0, AnsweredBy::Cache);
    }
}

/// The last known-good password is recognized in whichever LDAP version it fails. The failures of the name's other
/// passwords are then cleared, but its own are kept.
#[test]
fn the_last_known_good_password_is_recognized_when_it_fails_in_the_other_ldap_version() {
    let mut world = World::new();
    present(&mut world, LdapVersion::V2, "p", 0);
    let ttl_of = |effects: &[StoreEffect]| {
        effects.iter().find_map(|effect| match effect {
            StoreEffect::Learned { ttl, .. } => Some(ttl.as_secs()),
            _ => None,
        })
    };
    let (_, effects) = present(&mut world, LdapVersion::V3, "p", 49);
    assert_eq!(ttl_of(&effects), Some(FIRST_TTL));
    assert!(effects.iter().any(|effect| matches!(effect, StoreEffect::Purged { .. })), "{effects:?}");
    present(&mut world, LdapVersion::V2, "p", 49);
    assert_eq!(BOTH.map(|version| present(&mut world, version, "p", 49).0), [AnsweredBy::Cache, AnsweredBy::Cache]);
}
