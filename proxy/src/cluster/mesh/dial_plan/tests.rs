use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng as _;

use super::*;

fn address(last: u16) -> SocketAddr {
    SocketAddr::from(([10, 0, (last >> 8) as u8, last as u8], 7946))
}

fn found(lasts: impl IntoIterator<Item = u16>) -> BTreeSet<SocketAddr> {
    lasts.into_iter().map(address).collect()
}

fn random() -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(7)
}

#[test]
fn each_address_is_dialled_once_until_its_attempt_has_ended() {
    let mut plan = DialPlan::default();
    assert_eq!(plan.learn(&found([1, 2]), ProcessTick(0)), DiscoveryChanges { ignored: 0, changed: true });
    assert_eq!(plan.due(ProcessTick(0)), [address(1), address(2)]);
    assert_eq!(plan.learn(&found([1, 2]), ProcessTick(1)), DiscoveryChanges { ignored: 0, changed: false });
    assert!(plan.due(ProcessTick(1_000_000)).is_empty());
    assert_eq!((plan.others(), plan.next_due()), (2, None));
}

#[test]
fn backoff_grows_to_five_seconds_and_is_reset_by_a_connection() {
    let mut plan = DialPlan::default();
    let mut random = random();
    let mut now = ProcessTick(0);
    plan.learn(&found([1]), now);
    let mut waits = Vec::new();
    for _ in 0..12 {
        assert_eq!(plan.due(now), [address(1)]);
        plan.failed(address(1), Failure::Unreachable, now, &mut random);
        let next = plan.next_due().unwrap();
        waits.push(next.0 - now.0);
        now = next;
    }
    assert!((50..=100).contains(&waits[0]), "{waits:?}");
    assert!(waits[6..].iter().all(|wait| (2_500..=5_000).contains(wait)), "{waits:?}");
    assert_eq!(plan.due(now), [address(1)]);
    plan.linked(address(1), NodeId(1));
    assert_eq!(plan.next_due(), None);
    plan.lost(address(1), Parting::Goodbye, now, &mut random);
    assert!(plan.next_due().unwrap().0 - now.0 <= 100, "a lost connection is dialled at once");
}

#[test]
fn addresses_that_lead_to_no_new_member_do_not_count_as_peers_and_get_a_long_backoff() {
    for failure in [Failure::NotAMember, Failure::Myself, Failure::Alias] {
        let mut plan = DialPlan::default();
        plan.learn(&found([1, 2]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.failed(address(1), failure, ProcessTick(0), &mut random());
        assert_eq!(plan.others(), 1);
        assert!(plan.next_due().unwrap() >= ProcessTick(30_000));
    }
}

#[test]
fn another_address_of_a_member_is_dialled_when_its_connection_is_lost() {
    let mut plan = DialPlan::default();
    plan.learn(&found([1, 2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.linked(address(1), NodeId(1));
    plan.failed(address(2), Failure::Alias, ProcessTick(0), &mut random());
    plan.lost(address(1), Parting::Goodbye, ProcessTick(5), &mut random());
    assert!(plan.next_due().unwrap() <= ProcessTick(105));
    assert_eq!((plan.due(ProcessTick(200)).len(), plan.others()), (2, 2));
}

#[test]
fn a_new_member_triggers_an_immediate_retry_of_unreachable_and_refused_addresses() {
    let mut plan = DialPlan::default();
    plan.learn(&found([1, 2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.failed(address(1), Failure::Unreachable, ProcessTick(0), &mut random());
    plan.failed(address(2), Failure::NotAMember, ProcessTick(0), &mut random());
    assert!(plan.due(ProcessTick(1)).is_empty());
    plan.retry_now(ProcessTick(1));
    assert_eq!(plan.due(ProcessTick(1)), [address(1), address(2)]);
}

#[test]
fn an_address_that_is_no_longer_listed_is_removed_unless_it_is_connected() {
    let mut plan = DialPlan::default();
    plan.learn(&found([1, 2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.linked(address(1), NodeId(1));
    plan.failed(address(2), Failure::Unreachable, ProcessTick(0), &mut random());
    assert!(plan.learn(&found([3]), ProcessTick(1)).changed);
    assert_eq!((plan.others(), plan.due(ProcessTick(10_000))), (1, vec![address(3)]));
    plan.lost(address(1), Parting::Goodbye, ProcessTick(2), &mut random());
    plan.failed(address(1), Failure::Unreachable, ProcessTick(2), &mut random());
    assert!(!plan.due(ProcessTick(10_000)).contains(&address(1)), "a ghost is not dialled");
}

#[test]
fn a_member_with_an_incoming_connection_is_dialled_back_until_it_disconnects() {
    let mut plan = DialPlan::default();
    let mut random = random();
    plan.learn(&found([1]), ProcessTick(0));
    plan.due(ProcessTick(0));
    assert!(plan.called(address(2), false, ProcessTick(1)));
    assert_eq!((plan.due(ProcessTick(1)), plan.others()), (vec![address(2)], 2));
    plan.failed(address(2), Failure::Unreachable, ProcessTick(1), &mut random);
    assert_eq!(plan.others(), 1, "it is not where it seemed to be, or not yet");
    assert!(!plan.learn(&found([1]), ProcessTick(2)).changed);
    let next = plan.next_due().unwrap();
    assert_eq!(plan.due(next), [address(2)]);
    plan.linked(address(2), NodeId(2));
    plan.hung_up(address(2));
    assert!(!plan.learn(&found([1]), ProcessTick(3)).changed, "a connection is not given up for that");
    plan.lost(address(2), Parting::Goodbye, ProcessTick(4), &mut random);
    assert_eq!((plan.next_due(), plan.others()), (None, 1));
}

#[test]
fn a_member_that_reconnects_before_its_old_connection_ends_is_still_dialled_back() {
    let mut plan = DialPlan::default();
    let mut random = random();
    assert!(plan.called(address(2), false, ProcessTick(0)));
    plan.due(ProcessTick(0));
    plan.linked(address(2), NodeId(2));
    assert!(plan.called(address(2), true, ProcessTick(1)));
    plan.hung_up(address(2));
    plan.lost(address(2), Parting::Goodbye, ProcessTick(2), &mut random);
    assert!(plan.next_due().is_some());
    assert!(!plan.called(address(3), true, ProcessTick(2)), "it is reached elsewhere");
    assert_eq!(plan.due(ProcessTick(200)), [address(2)]);
}

#[test]
fn an_incoming_connection_ends_the_backoff_of_a_listed_address_and_keeps_it_listed() {
    let mut plan = DialPlan::default();
    let mut random = random();
    plan.learn(&found([1]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.failed(address(1), Failure::Unreachable, ProcessTick(0), &mut random);
    assert!(plan.called(address(1), false, ProcessTick(1)));
    assert_eq!(plan.due(ProcessTick(1)), [address(1)]);
    plan.hung_up(address(1));
    plan.failed(address(1), Failure::Unreachable, ProcessTick(1), &mut random);
    assert_eq!((plan.next_due().is_some(), plan.others()), (true, 1));
}

#[test]
fn incoming_connections_beyond_the_address_limit_are_dialled_back_only_if_listed() {
    let mut plan = DialPlan::default();
    let remembered = (0..5_000).filter(|&last| plan.called(address(last), false, ProcessTick(0))).count();
    assert_eq!(remembered, MAX_KNOWN_ADDRESSES);
    assert_eq!(plan.due(ProcessTick(0)).len(), MAX_KNOWN_ADDRESSES);
    plan.learn(&found([5_000]), ProcessTick(1));
    assert_eq!(plan.due(ProcessTick(1)), [address(5_000)]);
}

#[test]
fn five_thousand_discovered_addresses_are_truncated_without_dropping_known_members() {
    let mut plan = DialPlan::default();
    plan.learn(&found([4_000]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.linked(address(4_000), NodeId(4_000));
    let learned = plan.learn(&found(1..=5_000), ProcessTick(1));
    assert_eq!(learned, DiscoveryChanges { ignored: 5_000 - MAX_ADDRESSES, changed: true });
    assert_eq!(plan.others(), MAX_ADDRESSES);
    assert_eq!(plan.due(ProcessTick(1)).len(), MAX_ADDRESSES - 1);
}

fn members(lasts: impl IntoIterator<Item = u16>) -> Vec<Introduction> {
    lasts.into_iter().map(|last| Introduction { node: NodeId(last.into()), address: address(last) }).collect()
}

/// Returns a dial plan that is connected with member 1, whose address came from another member.
fn after_an_introduction() -> DialPlan {
    let mut plan = DialPlan::default();
    plan.introduced(&members([1]), ProcessTick(0));
    assert_eq!(plan.due(ProcessTick(0)), [address(1)]);
    plan.learn(&found([]), ProcessTick(0));
    plan.linked(address(1), NodeId(1));
    plan
}

#[test]
fn an_address_learned_from_a_peer_is_dialled_once_and_does_not_count_as_a_missing_member() {
    let mut plan = DialPlan::default();
    for now in [ProcessTick(0), ProcessTick(10_000)] {
        plan.introduced(&members([1]), now);
        assert_eq!(plan.due(now), [address(1)]);
        plan.introduced(&members([1]), now);
        assert!(plan.due(now).is_empty());
        assert_eq!((plan.others(), plan.expects_member(address(1))), (0, false));
        plan.failed(address(1), Failure::Unreachable, now, &mut random());
        assert_eq!(plan.next_due(), None);
    }
}

#[test]
fn a_connected_member_is_not_dialled_at_a_second_address() {
    let mut plan = after_an_introduction();
    plan.introduced(&[Introduction { node: NodeId(1), address: address(2) }], ProcessTick(1));
    assert_eq!(plan.next_due(), None);
}

#[test]
fn a_useless_address_learned_from_a_peer_is_redialled_only_for_a_new_member_or_certificate() {
    let now = ProcessTick(0);
    for failure in [Failure::NotAMember, Failure::Incompatible, Failure::Myself, Failure::Hairpin, Failure::Alias] {
        let mut plan = DialPlan::default();
        plan.introduced(&members([1]), now);
        plan.due(now);
        plan.failed(address(1), failure, now, &mut random());
        plan.introduced(&members([1]), now);
        plan.retry_now(now);
        assert_eq!((plan.next_due(), plan.has_incompatible()), (None, false));

        plan.certificate_changed(now);
        assert_eq!(plan.due(now), [address(1)]);
        plan.failed(address(1), failure, now, &mut random());
        plan.introduced(&[Introduction { node: NodeId(9), address: address(1) }], now);
        assert_eq!(plan.due(now), [address(1)]);
    }
}

#[test]
fn a_member_that_disappeared_without_a_goodbye_is_redialled_for_a_day() {
    let mut plan = after_an_introduction();
    plan.lost(address(1), Parting::Goodbye, ProcessTick(0), &mut random());
    assert_eq!(plan.next_due(), None);

    let mut plan = after_an_introduction();
    let mut random = random();
    plan.lost(address(1), Parting::Silence, ProcessTick(0), &mut random);
    let mut attempts = vec![0];
    while let Some(now) = plan.next_due() {
        plan.learn(&found([]), now);
        for address in plan.due(now) {
            assert_eq!(plan.others(), 0);
            plan.failed(address, Failure::Unreachable, now, &mut random);
            attempts.push(now.0);
        }
        assert!(attempts.len() < 3_000);
    }
    assert!(attempts.windows(2).all(|pair| pair[1] - pair[0] <= 60_000));
    assert_eq!(attempts.last().unwrap() / 60_000, 24 * 60 - 1);
}

#[test]
fn a_flood_of_addresses_introduced_by_peers_leaves_room_for_discovered_and_incoming_members() {
    let mut plan = DialPlan::default();
    let now = ProcessTick(0);
    let mut dialled = 0;
    for list in members(1..=2_000).chunks(200) {
        plan.introduced(list, now);
        dialled += plan.due(now).len();
    }
    assert_eq!(dialled, hints::MAX_HINTS);
    plan.learn(&found([3_000]), now);
    assert!(plan.called(address(3_001), false, now));
    assert_eq!(plan.due(now), [address(3_000), address(3_001)]);
}

#[test]
fn a_kubernetes_service_that_routed_back_to_this_member_is_redialled_soon_if_it_has_no_peers() {
    let mut plan = after_an_introduction();
    plan.learn(&found([2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.failed(address(2), Failure::Hairpin, ProcessTick(0), &mut random());
    assert!(plan.next_due().unwrap() >= ProcessTick(30_000));
    plan.lost(address(1), Parting::Goodbye, ProcessTick(0), &mut random());
    for now in (1..20).map(|round| ProcessTick(round * 5_000)) {
        assert_eq!(plan.due(now), [address(2)]);
        plan.failed(address(2), Failure::Hairpin, now, &mut random());
        assert_eq!(plan.known_others(), 0);
    }
    assert_eq!(plan.others(), 0);
}

#[test]
fn a_member_that_reaches_itself_through_a_service_tries_again_before_it_starts_alone() {
    let mut plan = DialPlan::default();
    plan.learn(&found([2]), ProcessTick(0));
    for attempt in 1..=HAIRPINS_UNTIL_ALONE {
        assert_eq!(plan.others(), 1);
        let now = plan.next_due().unwrap();
        assert!(now <= ProcessTick(0).after(HAIRPIN_BACKOFF * attempt));
        assert_eq!(plan.due(now), [address(2)]);
        plan.failed(address(2), Failure::Hairpin, now, &mut random());
    }
    assert_eq!(plan.others(), 0);
}

#[test]
fn an_unresponsive_service_delays_the_start_but_is_not_a_missing_member() {
    let mut plan = DialPlan::default();
    plan.set_services(found([2]));
    plan.learn(&found([2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.failed(address(2), Failure::Unreachable, ProcessTick(0), &mut random());
    assert_eq!((plan.others(), plan.known_others()), (1, 0));
    plan.due(ProcessTick(1_000));
    plan.linked(address(2), NodeId(1));
    assert_eq!((plan.others(), plan.known_others()), (1, 1));
}

#[test]
fn a_lost_connection_does_not_redial_a_members_second_address_that_is_already_being_dialled() {
    let mut plan = after_an_introduction();
    plan.learn(&found([2]), ProcessTick(0));
    plan.due(ProcessTick(0));
    plan.failed(address(2), Failure::Alias, ProcessTick(0), &mut random());
    assert_eq!(plan.due(ProcessTick(60_000)), [address(2)]);
    plan.lost(address(1), Parting::Goodbye, ProcessTick(60_000), &mut random());
    assert_eq!(plan.next_due(), None);
}
