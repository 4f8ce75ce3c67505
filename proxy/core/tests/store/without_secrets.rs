//! A member that comes back from a reboot with only the records that may be written to its disk.

use std::time::Duration;

use bindproxy_core::account::AccountId;
use bindproxy_core::store::record::{EventKind, FailedAttempt, PresentedPassword, RecordKey, SourceTag, Validity};
use bindproxy_core::store::{BindCache, LdapVersion, PasswordTag, Rejected, Role};

use super::world::{World, policy};

const ACCOUNT: RecordKey = RecordKey::Account(AccountId([1; 16]));

fn failed(world: &World, password: u64, spent: u32) -> EventKind {
    let presented =
        PresentedPassword { password: PasswordTag(password), source: SourceTag(1), version: None, is_stale: false };
    let (validity, until) = (Validity::ForTtl, world.now.after(Duration::from_secs(900)));
    EventKind::Failed(FailedAttempt { presented, validity, until, level: 1, spent, shown_by: None })
}

fn restore(into: &BindCache<u64>, world: &World) {
    let saved = world.cache.without_secrets(world.cache.save(Role::Member, || (world.now, world.now)));
    let _ = into.restore(saved.into_restorable(world.now, world.now), Role::Member, world.now);
}

fn gossip(from: &BindCache<u64>, to: &BindCache<u64>, world: &World) {
    from.export(0, 1_000, world.now).facts.iter().for_each(|fact| drop(to.merge(fact, world.now)));
}

#[test]
fn failures_restored_without_password_hashes_are_counted_and_replaced_by_their_gossiped_originals() {
    for failures in [3, 16] {
        let mut world = World::new();
        for password in [100, 101] {
            world.tick();
            let succeeded = EventKind::Succeeded { password: PasswordTag(password), version: None };
            let _ = world.cache.add_event(ACCOUNT, succeeded, world.now);
        }
        for spent in 1..=failures {
            world.tick();
            let _ = world.cache.add_event(ACCOUNT, failed(&world, spent.into(), spent), world.now);
        }
        let original = world.cache.record(ACCOUNT);

        let restores_first = BindCache::new(100, policy());
        restore(&restores_first, &world);
        assert_eq!(restores_first.record(ACCOUNT).failures().count(), failures as usize);
        gossip(&restores_first, &world.cache, &world);
        gossip(&world.cache, &restores_first, &world);

        let joins_first = BindCache::new(100, policy());
        gossip(&world.cache, &joins_first, &world);
        restore(&joins_first, &world);
        for member in [&world.cache, &restores_first, &joins_first] {
            assert_eq!(member.record(ACCOUNT), original);
        }
    }
}

#[test]
fn gossip_from_a_rebooted_member_does_not_clear_the_failure_of_a_formerly_correct_password() {
    let mut world = World::new();
    world.succeed("cn=a", "former");
    world.pass(5);
    world.fail("cn=a", "former");
    world.succeed("cn=a", "current");
    let former = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"former");
    world.cache.note_rejection(&former, (b"former", b"former"), Rejected::AsIncorrect, world.now);
    let rebooted = BindCache::new(100, policy());
    restore(&rebooted, &world);
    gossip(&rebooted, &world.cache, &world);
    assert_eq!([rebooted.stats().live, world.cache.stats().live], [1, 1]);
}
