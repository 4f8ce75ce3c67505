//! One cluster member among others: which records it merges, which it gossips, and which it keeps to itself.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::{
    BindCache, Conclusion, Credential, Decision, Digest, EventTime, Fact, FailureFact, FlushScope, LdapVersion,
    NameFacts, NameKey, NameQuery, Origin, PasswordDigest, Release, Stamp, StoreEffect, StorePolicy, Success,
};
use bindproxy_core::time::Tick;

use super::merging::{digest, empty, everything, name};
use super::world::{AnsweredBy, FIRST_TTL, MAX_TTL, MUST_CHANGE, TTL, WRONG, World, host, policy, released, verdict};

const SECOND: Duration = Duration::from_secs(1);

/// Bytes without a pattern.
fn random_bytes(number: u64, kind: u8) -> [u8; 16] {
    let mut bytes = [0; 16];
    let mut bits = number.wrapping_add(u64::from(kind) << 56);
    for part in bytes.as_chunks_mut().0 {
        bits = (bits ^ bits >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9).wrapping_add(0x9E37_79B9_7F4A_7C15);
        bits ^= bits >> 27;
        *part = bits.to_le_bytes();
    }
    bytes
}

fn peer_failure(number: u64, now: Tick) -> FailureFact {
    FailureFact {
        name: NameKey(random_bytes(number, 1)),
        digest: Digest(random_bytes(number, 2)),
        stamp: Stamp::new(now, Origin::new(9)),
        expires: now.after(Duration::from_secs(TTL)),
        level: 1,
        password_version: None,
        verdict: Arc::new(verdict(49, WRONG)),
    }
}

fn known(name: NameKey) -> NameFacts {
    let never = Success { digest: PasswordDigest::NONE, at: EventTime::NEVER };
    NameFacts {
        name,
        successes: [never; 2],
        purged: EventTime::NEVER,
        last_good_ended: EventTime::NEVER,
        others_purged: EventTime::NEVER,
        others_except: PasswordDigest::NONE,
    }
}

fn answered(cache: &BindCache<u64>, fact: &FailureFact, now: Tick) -> bool {
    match cache.decide(&Credential::of(fact.name, fact.digest), host(1), now, || 0) {
        Decision::Answer(_) => true,
        Decision::Wait => false,
        Decision::Lead(lease) => {
            let _ = cache.settle(lease, bindproxy_core::store::Outcome::Fault, now);
            false
        }
    }
}

#[test]
fn failures_from_peers_do_not_count_against_the_per_source_quota() {
    let (now, capacity) = (Tick(50_000_000), 4096);
    let cache: BindCache<u64> = BindCache::new(capacity, policy());
    for number in 0..20_000_u64 {
        let _ = cache.merge(&Fact::Failure(peer_failure(number, Tick(now.0 + number * 300))), now);
    }
    // As with local attempts, the most recent failures are kept, whatever was stored before.
    let now = Tick(now.0 + 20_000 * 300);
    let stats = cache.stats();
    assert!(stats.live <= 4096 && stats.live * 10 >= 4096 * 9, "{stats:?}");
    let (mut recent, mut old) = (0, 0);
    for number in 0..20_000 {
        let fact = peer_failure(number, Tick(50_000_000 + number * 300));
        let stored = usize::from(cache.failure(&fact.name, &fact.digest, now).is_some());
        if number >= 19_000 {
            recent += stored
        } else if number < 12_000 {
            old += stored
        }
    }
    assert!(recent >= 950 && old < 400, "{recent} of the last 1000, {old} of the first 12,000");
}

#[test]
fn failures_from_peers_do_not_evict_entries_with_cache_hits() {
    let mut world = World::with_capacity(4096);
    world.fail("cn=alice", "stale");
    for number in 0..40_000 {
        world.now = Tick(world.now.0 + 10);
        let _ = world.cache.merge(&Fact::Failure(peer_failure(number, world.now)), world.now);
        if number % 500 == 0 {
            assert_eq!(world.fail("cn=alice", "stale"), AnsweredBy::Cache, "after {number}");
        }
    }
}

#[test]
fn two_members_with_full_stores_do_not_exchange_failures_forever() {
    let now = Tick(50_000_000);
    let caches: [BindCache<u64>; 2] = [BindCache::new(256, policy()), BindCache::new(256, policy())];
    for (half, cache) in caches.iter().enumerate() {
        for number in 0..1000 {
            let number = 2 * number + half as u64;
            let _ = cache.merge(&Fact::Failure(peer_failure(number, Tick(now.0 + number * 300))), now);
        }
    }
    let now = Tick(now.0 + 2000 * 300);
    let mut rounds = 0;
    while rounds < 20 {
        let changed = [(0, 1), (1, 0)].into_iter().fold(0, |sum, (from, to): (usize, usize)| {
            let facts = everything(&caches[from], 100, now);
            sum + facts.iter().filter(|fact| caches[to].merge(fact, now).changed).count()
        });
        if changed == 0 {
            break;
        }
        rounds += 1;
    }
    assert!(rounds < 20, "they still change after {rounds} rounds");
}

#[test]
fn a_name_keeps_only_its_latest_sixteen_failures_from_peers() {
    let (cache, now) = (empty(), Tick(50_000_000));
    for number in (0..40).chain(0..40) {
        let fact = FailureFact { name: name(1), ..peer_failure(number, Tick(now.0 + number * 300)) };
        let _ = cache.merge(&Fact::Failure(fact), now);
    }
    let kept = everything(&cache, 10, now);
    assert_eq!(kept.len(), 16);
    assert!(kept.iter().all(|fact| matches!(fact, Fact::Failure(fact) if fact.stamp.at() >= Tick(now.0 + 24 * 300))));
    let again = kept.iter().filter(|fact| cache.merge(fact, now).changed).count();
    assert_eq!(again, 0);
}

#[test]
fn a_ttl_from_a_peer_is_capped_and_an_expired_failure_is_kept_only_to_lengthen_the_next_ttl() {
    let (cache, now) = (empty(), Tick(500_000_000));
    let fact = FailureFact { expires: now.after(Duration::from_secs(10 * MAX_TTL)), ..peer_failure(1, now) };
    let merged = cache.merge(&Fact::Failure(fact.clone()), now);
    assert!(matches!(merged.effects[..], [StoreEffect::Learned { ttl, .. }] if ttl == Duration::from_secs(MAX_TTL)));
    assert!(answered(&cache, &fact, Tick(now.0 + MAX_TTL * 1000 - 1)));
    assert!(!answered(&cache, &fact, Tick(now.0 + MAX_TTL * 1000)));

    let mut world = World::new();
    world.now = now;
    let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    let past = |ago: u64| FailureFact {
        name: credential.name,
        digest: credential.digest,
        expires: Tick(now.0 - ago),
        level: 3,
        ..peer_failure(1, Tick(now.0 - ago))
    };
    let merged = world.cache.merge(&Fact::Failure(past(MAX_TTL * 1000)), now);
    assert!(!merged.changed, "too old to count");
    let merged = world.cache.merge(&Fact::Failure(past(1000)), now);
    assert!(merged.changed && merged.effects.is_empty());
    assert_eq!(world.ttl_after_failure("cn=a", "p"), 8 * TTL, "the fourth in a row");
}

#[test]
fn a_late_failure_does_not_replace_a_newer_failure_of_the_same_password_from_a_peer() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    let credential = *lease.credential();
    world.pass(60);
    let newer = FailureFact { name: credential.name, digest: credential.digest, ..peer_failure(1, world.now) };
    let newer = FailureFact { expires: world.now.after(Duration::from_secs(1)), ..newer };
    let _ = world.cache.merge(&Fact::Failure(newer.clone()), world.now);
    world.pass(2);
    let settled = world.answer(lease, 49, WRONG);
    assert!(matches!(settled.effects[..], [StoreEffect::NotRecorded { .. }]), "{:?}", settled.effects);
    assert_eq!(world.cache.failure(&newer.name, &newer.digest, world.now).map(|fact| fact.stamp), Some(newer.stamp));
}

#[test]
fn a_waiting_bind_still_gets_its_answer_after_a_peer_invalidates_the_names_failures() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    world.tick();
    let purge = NameFacts { purged: EventTime::at(world.now), ..known(lease.name()) };
    assert!(world.cache.merge(&Fact::Name(purge), world.now).changed);
    assert_eq!(world.cache.stats().waiting, 1);
    world.tick();
    let second = world.lead("cn=a", "p");
    assert!(second.is_shared(), "nobody joins an attempt from before the purge");
    assert_eq!(released(world.answer(lease, 49, WRONG)).0, [1]);
    let _ = world.fault(second);
    assert_eq!(world.succeed("cn=a", "p"), AnsweredBy::Upstream);
}

#[test]
fn an_outcome_reported_by_a_peer_releases_the_waiting_binds_and_stores_nothing() {
    let mut world = World::new();
    let attempt = |world: &mut World| {
        let lease = world.lead("cn=a", "p");
        for _ in 0..2 {
            assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
        }
        lease
    };
    let lease = attempt(&mut world);
    let refused = Conclusion::Verdict(Arc::new(verdict(49, WRONG)));
    let settled = world.cache.conclude(lease, refused, world.now);
    assert!(settled.class.is_none() && settled.effects.is_empty());
    assert_eq!(released(settled).0.len(), 2);
    assert_eq!(world.cache.stats().live, 0);

    let lease = attempt(&mut world);
    let settled = world.cache.conclude(lease, Conclusion::Success, world.now);
    assert!(settled.effects.is_empty());
    let (refused, alone) = released(settled);
    assert!(refused.is_empty() && alone.len() == 2 && alone.iter().all(|(_, lease)| !lease.is_shared()));
    assert_eq!(world.cache.shards().name_facts(&alone[0].1.name()), None);

    let lease = attempt(&mut world);
    let settled = world.cache.conclude(lease, Conclusion::Fault, world.now);
    let (refused, mut next) = released(settled);
    assert!(refused.is_empty() && next.len() == 1 && next[0].1.is_shared());
    assert_eq!(released(world.answer(next.remove(0).1, 49, WRONG)).0.len(), 1);
}

fn names_to_gossip(world: &mut World, name: &str, password: &str, code: u32, words: &str) -> Vec<NameKey> {
    world.tick();
    let lease = world.lead(name, password);
    world.tick();
    let settled = world.answer(lease, code, words);
    settled.effects.iter().filter_map(StoreEffect::name_to_replicate).collect()
}

#[test]
fn repeated_successes_of_the_last_known_good_password_are_not_all_gossiped() {
    let mut world = World::new();
    let name = world.cache.hasher().name_key(b"cn=a");
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 0, ""), [name], "the first");
    let first = world.cache.shards().name_facts(&name);
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 0, ""), []);
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 49, MUST_CHANGE), [], "it was right as well");
    let tree = world.cache.tree(world.now, world.now);
    let again = world.cache.shards().name_facts(&name);
    assert_ne!(first, again, "who asks hears of the last one");
    assert_ne!(tree, world.cache.tree(world.now, world.now), "and then it is told");
    world.pass(TTL);
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 0, ""), [name], "now and then");
    assert_eq!(names_to_gossip(&mut world, "cn=a", "q", 0, ""), [name], "another one");
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 0, ""), [name], "and back");
    world.fail("cn=a", "p");
    world.pass(FIRST_TTL);
    assert_eq!(names_to_gossip(&mut world, "cn=a", "p", 0, ""), [name], "a failure went by it");
}

#[test]
fn a_peer_that_gossips_a_failure_is_told_about_a_later_success_of_the_same_password() {
    let mut world = World::new();
    world.succeed("cn=a", "p");
    world.pass(5);
    let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    let late = FailureFact { name: credential.name, digest: credential.digest, ..peer_failure(1, world.now) };
    world.pass(5);
    world.succeed("cn=a", "p");
    let merged = world.cache.merge(&Fact::Failure(late.clone()), world.now);
    assert!(!merged.changed);
    let peer = empty();
    let _ = peer.merge(&Fact::Failure(late.clone()), world.now);
    assert!(answered(&peer, &late, world.now));
    let _ = peer.merge(&merged.newer.unwrap(), world.now);
    assert!(!answered(&peer, &late, world.now));
    assert_eq!(peer.tree(world.now, world.now), world.cache.tree(world.now, world.now));
}

#[test]
fn a_success_not_yet_gossiped_is_kept_when_a_peer_reports_the_success_of_another_password() {
    let mut world = World::new();
    world.succeed("cn=a", "p");
    world.pass(5);
    let (between, credential) = (world.now, world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p"));
    world.pass(5);
    world.succeed("cn=a", "p");
    let other = Success { digest: digest(7).password(), at: EventTime::at(between) };
    let facts = NameFacts { successes: [other, known(name(0)).successes[0]], ..known(credential.name) };
    let merged = world.cache.merge(&Fact::Name(facts), world.now);
    assert!(merged.changed && merged.newer.is_some());
    assert!(
        world.cache.shards().has_succeeded_within(&credential, SECOND, world.now),
        "it was right later than the other"
    );
    let late = FailureFact { name: credential.name, digest: credential.digest, ..peer_failure(1, between) };
    assert!(!world.cache.merge(&Fact::Failure(late), world.now).changed);
}

#[test]
fn logins_that_alternate_between_three_correct_passwords_do_not_clear_a_cached_failure() {
    let mut world = World::new();
    world.fail("cn=a", "stale");
    for round in 0..10 {
        for password in ["p", "q", "r"] {
            world.pass(20);
            world.succeed("cn=a", password);
        }
        assert_eq!(world.fail("cn=a", "stale"), AnsweredBy::Cache, "round {round}");
    }
}

#[test]
fn the_last_known_good_password_is_kept_until_it_fails_or_changes() {
    let mut world = World::new();
    let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    assert!(!world.cache.shards().has_succeeded_within(&credential, SECOND, world.now));
    world.succeed("cn=a", "p");
    assert!(world.cache.shards().has_succeeded_within(&credential, SECOND, world.now));
    world.fail("cn=a", "p");
    assert!(!world.cache.shards().has_succeeded_within(&credential, SECOND, world.now));
    world.pass(FIRST_TTL);
    world.succeed("cn=a", "p");
    assert!(world.cache.shards().has_succeeded_within(&credential, SECOND, world.now));
    world.tick();
    let changed = NameFacts { last_good_ended: EventTime::at(world.now), ..known(credential.name) };
    assert!(world.cache.merge(&Fact::Name(changed), world.now).changed);
    assert!(!world.cache.shards().has_succeeded_within(&credential, SECOND, world.now));
}

#[test]
fn a_password_change_invalidates_failures_dated_up_to_the_maximum_clock_skew_after_it() {
    let mut world = World::new();
    world.cache.set_policy(StorePolicy { max_clock_skew: Duration::from_millis(10), ..policy() });
    world.fail("cn=a", "p");
    let credential = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    let ahead = |by: u64| FailureFact {
        name: credential.name,
        digest: credential.digest,
        ..peer_failure(1, Tick(world.now.0 + by))
    };
    let _ = world.cache.password_changed(b"cn=a", world.now);
    assert!(!world.cache.merge(&Fact::Failure(ahead(10)), world.now).changed);
    assert!(world.cache.merge(&Fact::Failure(ahead(11)), world.now).changed);
    // A flush invalidates a stored failure however far in the future its timestamp is.
    let _ = world.cache.flush(FlushScope::Name(b"cn=a"), world.now);
    assert!(!world.cache.merge(&Fact::Failure(ahead(11)), world.now).changed);
}

#[test]
fn a_clock_jump_drops_cached_failures_and_shifts_the_times_of_password_changes_by_its_size() {
    let mut world = World::new();
    world.fail("cn=a", "p");
    world.succeed("cn=b", "good");
    let _ = world.cache.password_changed(b"cn=c", world.now);
    let lease = world.lead("cn=a", "q");
    let written_at = world.now;
    world.pass(1_000_000);
    let jump = Duration::from_secs(15);
    assert_eq!(world.cache.after_clock_jump(jump, world.now), 1);
    assert_eq!(world.cache.stats().live, 0);
    let known = world.cache.explain(NameQuery::Name(b"cn=b"), world.now).unwrap();
    assert!(known.last_good.is_some());
    let purged = world.cache.shards().name_facts(&world.cache.hasher().name_key(b"cn=c")).unwrap().purged;
    assert_eq!(purged, EventTime::at(written_at.after(jump)));
    let other = world.lead("cn=a", "q");
    assert!(other.is_shared(), "nobody joins an attempt from before the leap");
    let _ = (world.fault(lease), world.fault(other));
}

#[test]
fn during_a_key_rotation_failures_are_stored_under_one_key_and_other_name_records_under_both() {
    use bindproxy_core::store::{HashKey, Keys};
    let key = |byte| HashKey::from_bytes([byte; 32]);
    let mut world = World::new();
    let old = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    world.succeed("cn=a", "p");
    world.cache.set_policy(StorePolicy { keys: Keys::new(&key(2), Some(&key(1)), true), ..policy() });
    world.tick();
    let lease = world.lead("cn=a", "p");
    let new = *lease.credential();
    assert!(world.cache.shards().has_succeeded_within(&new, SECOND, world.now));
    let settled = world.answer(lease, 49, WRONG);
    let learned = settled.effects.iter().find_map(|effect| match effect {
        StoreEffect::Learned { name, digest, stamp, .. } => Some((*name, *digest, stamp.at())),
        _ => None,
    });
    assert_eq!(learned, Some((new.name, new.digest, world.now)));
    let mut gossiped: Vec<NameKey> = settled.effects.iter().filter_map(StoreEffect::name_to_replicate).collect();
    let mut both = vec![old.name, new.name];
    gossiped.sort_unstable();
    both.sort_unstable();
    assert_eq!(gossiped, both);
    assert!(!world.cache.shards().has_succeeded_within(&new, SECOND, world.now));
    world.pass(FIRST_TTL);
    let mut gossiped = names_to_gossip(&mut world, "cn=a", "p", 0, "");
    gossiped.sort_unstable();
    assert_eq!(gossiped, both);

    // While any member lacks the new key, new entries are hashed with the old key. The new key is accepted too.
    world.cache.hasher().set_hash_with_previous_key(true);
    let shared = world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p");
    assert_eq!((shared.name, shared.digest, shared.previous), (old.name, old.digest, Some((new.name, new.digest))));
    assert_eq!(world.cache.hasher().name_key(b"cn=a"), old.name);
    world.cache.hasher().set_hash_with_previous_key(false);
    assert_eq!(world.cache.hasher().credential(LdapVersion::V3, b"cn=a", b"p"), new);
}

#[test]
fn a_flush_of_everything_invalidates_only_the_attempts_that_began_before_it() {
    let (cache, now) = (empty(), Tick(50_000_000));
    for number in 0..100 {
        let _ = cache.merge(&Fact::Failure(peer_failure(number, Tick(now.0 + number))), now);
    }
    let merged = cache.merge(&Fact::FlushedAll(EventTime::at(Tick(now.0 + 49))), now);
    assert!(merged.changed && matches!(merged.effects[..], [StoreEffect::Purged { name: None, removed: 50, .. }]));
    assert_eq!(cache.stats().live, 50);
    let late = cache.merge(&Fact::Failure(peer_failure(3, Tick(now.0 + 3))), now);
    assert_eq!((late.changed, late.newer), (false, Some(Fact::FlushedAll(cache.shards().flushed_all()))));
    let flushed = cache.flush(FlushScope::All, Tick(now.0 + 200));
    assert_eq!((flushed.removed, cache.shards().flushed_all()), (50, EventTime::at(Tick(now.0 + 200))));
    let older = cache.merge(&Fact::FlushedAll(EventTime::at(now)), now);
    assert_eq!((older.changed, older.newer), (false, Some(Fact::FlushedAll(cache.shards().flushed_all()))));
}

#[test]
fn an_export_of_the_store_is_complete_whatever_the_size_of_its_parts() {
    let (cache, now) = (empty(), Tick(50_000_000));
    for number in 0..3000 {
        let _ = cache.merge(&Fact::Failure(peer_failure(number, now)), now);
        let facts = NameFacts { purged: EventTime::at(Tick(now.0 - 1)), ..known(NameKey(random_bytes(number, 1))) };
        let _ = cache.merge(&Fact::Name(facts), now);
    }
    let _ = cache.merge(&Fact::FlushedAll(EventTime::at(Tick(5))), now);
    let whole = everything(&cache, usize::MAX, now);
    assert_eq!(whole.len(), 6001);
    assert_eq!(whole[0], Fact::FlushedAll(EventTime::at(Tick(5))));
    for limit in [1, 10, 1000] {
        assert_eq!(everything(&cache, limit, now), whole, "{limit}");
    }
}

#[test]
fn a_waiting_bind_gets_the_rejection_it_waited_for_although_a_peer_saw_the_password_succeed() {
    let mut world = World::new();
    let lease = world.lead("cn=a", "p");
    let credential = *lease.credential();
    world.tick();
    let right = Success { digest: credential.digest.password(), at: EventTime::at(world.now) };
    let facts = NameFacts { successes: [right, known(name(0)).successes[0]], ..known(credential.name) };
    assert!(world.cache.merge(&Fact::Name(facts), world.now).changed);
    assert!(matches!(world.decide("cn=a", "p"), Decision::Wait));
    let settled = world.answer(lease, 49, WRONG);
    assert!(matches!(settled.effects[..], [StoreEffect::NotRecorded { .. }]));
    assert!(matches!(settled.released[..], [(1, Release::Answer(_))]));
    assert_eq!(world.succeed("cn=a", "p"), AnsweredBy::Upstream);
}
