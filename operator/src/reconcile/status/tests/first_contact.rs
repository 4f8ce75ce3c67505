//! `Ready` before and after the first contact with a directory server.

use super::sidecars::{member, with_sidecars};
use super::*;

fn untrusted(pod: &mut PodObservation) {
    let failing = |name| down(name, UpstreamReason::TLSVerifyFailed, "unknown issuer");
    edit_answer(pod, |answer| answer.upstreams = vec![failing("dc1"), failing("dc2")]);
}

fn everywhere(case: Case, change: fn(&mut PodObservation)) -> Case {
    case.with(|case| case.observation.pods.iter_mut().for_each(change))
}

#[test]
fn the_ready_condition_waits_until_one_pod_has_reached_one_directory_server() {
    let pending = everywhere(Case::healthy(), |pod| {
        edit_answer(pod, |answer| answer.upstreams.iter_mut().for_each(|upstream| upstream.pending = true));
    });
    check("pending", &pending, "Ready=False/DirectoryNotReached");
    let failing = everywhere(Case::healthy(), untrusted).reconciled().after(3600);
    check("untrusted", &failing, "Ready=False/DirectoryNotReached Available=True/PodsReady");
    assert!(message(&failing, ConditionType::Ready).ends_with("dc1: unknown issuer"));
    let one = failing.with_pod(2, |pod| edit_answer(pod, |answer| answer.upstreams[1] = up("dc2")));
    check("one", &one, "Ready=True/Ready");
}

#[test]
fn a_later_directory_outage_does_not_affect_ready_even_after_new_pods_or_an_upgrade() {
    let outage = everywhere(Case::settled(), untrusted);
    check("outage", &outage, "Ready=True/Ready");
    let without_pods = outage.clone().with(|case| case.observation.pods.clear()).status();
    check("new pods", &outage.clone().with(|case| case.previous = without_pods), "Ready=True/Ready");
    check("upgrade", &outage.with(|case| case.previous.directory_reached = None).reconciled(), "Ready=True/Ready");
}

#[test]
fn before_any_sidecar_runs_the_ready_condition_depends_on_the_operators_pod_reaching_the_directory() {
    let with = |change: fn(&mut PodObservation), sidecars| {
        everywhere(with_sidecars(sidecars, |_| ()), untrusted)
            .with(|case| case.observation.member = Some(member(change)))
    };
    check("starting", &with(just_created, 0), "Ready=False/DirectoryNotReached");
    check("untrusted", &with(untrusted, 0), "Ready=False/DirectoryNotReached");
    let no_route = |pod: &mut PodObservation| {
        edit_answer(pod, |answer| answer.upstreams = vec![down("dc1", UpstreamReason::DNSFailed, "no such host")]);
    };
    check("no route", &with(no_route, 0), "Ready=True/Ready");
    let broken = |pod: &mut PodObservation| exited(pod, 1, "no");
    check("broken", &with(broken, 0), "Ready=True/Ready");
    let previous = with(broken, 0).status();
    check("then sidecars", &with(broken, 1).with(|case| case.previous = previous), "Ready=False/DirectoryNotReached");
}
