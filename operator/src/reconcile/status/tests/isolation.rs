//! `LockoutSafe` with pods that do not share their cache, and with sidecars whose cache is lost when they all stop.

use super::sidecars::{member, with_sidecars};
use super::*;
use crate::reconcile::observation::Member;

fn with_threshold(case: Case, max_failures: u32) -> Case {
    let safe = Safety::Safe { failures: 1, max_failures, old_passwords: max_failures - 1 };
    case.with(|case| {
        for pod in &mut case.observation.pods {
            edit_answer(pod, |answer| answer.upstreams.iter_mut().for_each(|upstream| upstream.lockout = Some(safe)));
        }
    })
}

fn alone(pod: &mut PodObservation) {
    edit_answer(pod, |answer| answer.cluster.as_mut().unwrap().members.clear());
}

fn isolated(max_failures: u32, change: fn(&mut PodObservation)) -> Case {
    with_threshold(Case::settled(), max_failures).with(|case| {
        case.observation.pods.iter_mut().for_each(alone);
        case.observation.pods.iter_mut().for_each(change);
    })
}

#[test]
fn the_lockout_safe_condition_counts_one_failed_bind_for_each_isolated_group_of_pods() {
    check("three of three", &isolated(3, |_| ()), "LockoutSafe=False/Isolated");
    let below = isolated(4, |_| ());
    check("three of four", &below, "LockoutSafe=True/Safe");
    assert!(message(&below, ConditionType::LockoutSafe).contains("causes 3 failures"));
    let bridged = with_threshold(Case::settled(), 2).with_pod(0, alone).with_pod(1, alone);
    check("through a third pod", &bridged, "PeersConnected=False/Partitioned LockoutSafe=True/Safe");
}

#[test]
fn new_pods_count_as_isolated_only_if_their_cluster_certificate_has_expired() {
    check("rollout", &isolated(3, |pod| pod.created = Some(Time(at(50)))), "LockoutSafe=True/Safe");
    let expired = isolated(10, |pod| {
        pod.created = Some(Time(at(50)));
        let certificate = PodCertificate { role: "cluster".into(), not_after: "2021-01-01T00:00:00Z".into() };
        edit_answer(pod, |answer| answer.certificates.push(certificate));
    });
    check("expired", &expired, "LockoutSafe=False/Isolated CertificatesValid=False/CertificateExpired");
}

#[test]
fn in_sidecar_mode_the_lockout_safe_condition_needs_the_operators_pod_but_the_ready_condition_does_not() {
    let with = |member| with_threshold(with_sidecars(2, |_| ()), 5).with(|case| case.observation.member = Some(member));
    check("running", &with(member(|_| ())), "Ready=True/Ready LockoutSafe=True/Safe");
    check("starting", &with(member(just_created)), "Ready=True/Ready LockoutSafe=Unknown/Pending");
    for (cause, member) in [
        ("exceeded quota", Member::Refused("exceeded quota".to_owned())),
        ("status 1: no", member(|pod| exited(pod, 1, "no"))),
        ("does not answer", member(silent)),
        ("allow port 7946", member(alone)),
    ] {
        let case = with(member);
        check(cause, &case, "Ready=True/Ready LockoutSafe=False/MemberMissing");
        assert!(message(&case, ConditionType::LockoutSafe).contains(cause), "{cause}");
    }
}
