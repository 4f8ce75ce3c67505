//! The coordinator of a name lets only one member at a time try a password at the directory, even while members crash
//! or hang.

use std::sync::Arc;

use super::{Network, Waiter};
use crate::cluster::coordinators::{Coordinator, Coordinators};
use crate::cluster::event::{NodeEvent, Permission};
use crate::cluster::message::AskId;
use crate::store::verdict::tests::verdict;
use crate::store::{Conclusion, Credential, Decision, FlushScope, Outcome, Release, Source};

#[test]
fn the_coordinator_lets_one_member_forward_a_bind_and_passes_the_response_to_the_waiting_members() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    let (one, two) = (network.lead(1, &credential), network.lead(2, &credential));
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(1), [(7, Permission::Granted)]);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);
    // A session on the coordinator itself waits together with the other members' sessions.
    let pod = &network.pods[0];
    let parked = pod.cache.decide(&credential, Source::local(), pod.now, || Waiter::Session(5));
    assert!(matches!(parked, Decision::Wait));
    network.settle(1, one, 49);
    network
        .handle(1, NodeEvent::Concluded { ask: AskId(7), conclusion: Conclusion::Verdict(Arc::new(verdict(49, b""))) });
    network.run();
    assert!(matches!(network.permits(2)[..], [(8, Permission::Verdict(_))]));
    assert!(matches!(network.pods[0].sessions[..], [(Waiter::Session(5), Release::Answer(_))]));
    let pod = &network.pods[2];
    let _ = pod.cache.conclude(two, Conclusion::Fault, pod.now);
    assert!(network.pods.iter().all(|pod| pod.cache.stats().in_flight == 0));
    assert!(network.pods[0].node.leases_are_empty());
}

#[test]
fn a_waiting_member_that_learns_of_a_flush_ignores_a_directory_response_from_before_the_flush() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);

    // The coordinator has not received this flush when the first attempt ends.
    let _ = network.pods[2].cache.flush(FlushScope::All, network.pods[2].now);
    let conclusion = Conclusion::Verdict(Arc::new(verdict(49, b"")));
    network.handle(1, NodeEvent::Concluded { ask: AskId(7), conclusion });
    network.run();
    assert_eq!(network.permits(2), [(8, Permission::AskAgain)]);
    network.ask(2, 9, credential);
    assert_eq!(network.permits(2), [(9, Permission::Granted)]);
}

#[test]
fn permission_to_forward_a_bind_is_released_when_the_member_holding_it_dies() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);
    network.cut(0, 1);
    network.run();
    assert_eq!(network.permits(2), [(8, Permission::Granted)]);
    network.handle(2, NodeEvent::Concluded { ask: AskId(8), conclusion: Conclusion::Success });
    network.run();
    assert!(network.pods[0].node.leases_are_empty() && network.pods[0].cache.stats().in_flight == 0);
}

#[test]
fn permission_to_forward_a_bind_is_revoked_when_the_member_holding_it_hangs() {
    let mut network = Network::of(2);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.beat(26);
    assert!(network.pods[0].node.leases_are_empty() && network.pods[0].cache.stats().in_flight == 0);
}

#[test]
fn binds_continue_when_a_coordinator_dies_or_hangs() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    let coordinator = network.pods[0].node.settings.node;
    network.handle(1, NodeEvent::Ask { ask: AskId(7), credential });
    network.handle(1, NodeEvent::Withdrawn { ask: AskId(7), timed_out: true });
    assert_ne!(
        network.pods[1].node.coordinators().coordinator_of(&credential),
        Coordinator::Other(coordinator),
        "it is not asked again"
    );
    network.run();
    assert_eq!(
        network.pods[1].node.coordinators().coordinator_of(&credential),
        Coordinator::Other(coordinator),
        "until it is heard of"
    );
    assert!(network.pods[0].node.leases_are_empty(), "what it granted too late was withdrawn");
    network.permits(1);
    network.handle(1, NodeEvent::Ask { ask: AskId(9), credential });
    network.cut(0, 1);
    assert_eq!(network.permits(1), [(9, Permission::AskAgain)]);
}

/// Returns a name that pod 0 coordinates, and that pod 2 coordinates once pod 0 is gone.
fn passes_from_0_to_2(network: &Network) -> Credential {
    let node = |at: usize| network.pods[at].node.settings.node;
    let survivors = Coordinators::new(node(1), [node(2)], network.pods[1].node.settings.keys, false);
    (0..)
        .map(|number| network.credential(&format!("cn=user{number}"), "stale"))
        .filter(|credential| {
            network.pods[1].node.coordinators().coordinator_of(credential) == Coordinator::Other(node(0))
        })
        .find(|credential| survivors.coordinator_of(credential) == Coordinator::Other(node(2)))
        .unwrap()
}

#[test]
fn after_a_coordinator_times_out_a_member_coordinates_the_bind_itself_until_the_successor_responds() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    network.cut(0, 1);
    network.cut(0, 2);
    network.handle(1, NodeEvent::Ask { ask: AskId(7), credential });
    network.handle(1, NodeEvent::Withdrawn { ask: AskId(7), timed_out: true });
    let owns = |network: &Network| {
        [1, 2].map(|at| network.pods[at].node.coordinators().coordinator_of(&credential) == Coordinator::Myself)
    };
    assert_eq!(owns(&network), [true, true]);
    network.run();
    assert_eq!(owns(&network), [false, true]);
}

#[test]
fn identical_waiting_binds_are_forwarded_only_once_after_their_coordinating_member_dies() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    let _dies = network.lead(0, &credential);
    let (_one, two) = (network.lead(1, &credential), network.lead(2, &credential));
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(
        (network.permits(1), network.permits(2)),
        (vec![(7, Permission::Waiting)], vec![(8, Permission::Waiting)])
    );

    network.cut(0, 1);
    assert_eq!(network.permits(1), [(7, Permission::AskAgain)]);
    network.ask(1, 9, credential);
    assert_eq!(
        network.permits(1),
        [(9, Permission::Waiting)],
        "pod 2 waits itself, and does not know yet that it is the owner"
    );
    network.cut(0, 2);
    assert_eq!(network.permits(2), [(8, Permission::AskAgain)]);
    network.ask(2, 10, credential);
    assert_eq!(network.permits(2), [(10, Permission::Free)]);

    let pod = &network.pods[2];
    let settled =
        pod.cache.settle(two, Outcome::Verdict { verdict: verdict(49, b""), upstream: "dc1".into() }, pod.now);
    for (waiter, release) in settled.released {
        let Waiter::Peer(waiter) = waiter else { panic!("no session waits") };
        network.handle(2, NodeEvent::Released { waiter, release });
    }
    network.run();
    assert!(matches!(network.permits(1)[..], [(9, Permission::Verdict(_))]));
}

#[test]
fn a_member_grants_permission_to_forward_a_bind_before_it_knows_that_it_is_the_coordinator() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    network.cut(0, 1);
    network.ask(1, 7, credential);
    assert_eq!(network.permits(1), [(7, Permission::Granted)]);
    let pod = &network.pods[2];
    let own = pod.cache.decide(&credential, Source::local(), pod.now, || Waiter::Session(5));
    assert!(matches!(own, Decision::Wait), "its own sessions wait for that attempt");
}
