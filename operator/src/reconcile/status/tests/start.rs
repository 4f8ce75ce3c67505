//! A starting BindProxy reports only what its pods have verified, and does not warn about normal startup states.

use bindproxy_status::UnprotectedReason;
use kube::runtime::events::EventType;

use super::*;
use crate::reconcile::events::events;

const UNREADABLE: Safety = Safety::Unprotected { gap: UnprotectedReason::Unreadable };

fn all_report(case: Case, change: impl Fn(&mut UpstreamHealth)) -> Case {
    (0..3).fold(case, |case, pod| {
        case.with_pod(pod, |pod| edit_answer(pod, |answer| answer.upstreams.iter_mut().for_each(&change)))
    })
}

fn warnings(case: &Case) -> Vec<String> {
    let all = events(&case.previous, &case.status());
    all.into_iter().filter(|event| event.type_ == EventType::Warning).map(|event| event.reason).collect()
}

#[test]
fn servers_are_not_called_healthy_until_every_pod_has_reached_them() {
    let none = all_report(Case::healthy(), |upstream| upstream.pending = true);
    check("none has", &none, "UpstreamsHealthy=Unknown/NotAsked Ready=False/DirectoryNotReached");
    assert_eq!(none.status().upstream_summary, None);

    let some = Case::healthy().with_pod(2, |pod| edit_answer(pod, |answer| answer.upstreams[1].pending = true));
    check("one has not", &some, "UpstreamsHealthy=Unknown/NotAsked");
    assert_eq!(message(&some, ConditionType::UpstreamsHealthy), "not every pod has reached dc2 yet");
}

#[test]
fn a_new_pod_does_not_count_as_reaching_a_server_that_is_down() {
    let case = all_report(Case::settled(), |it| *it = down(&it.name, UpstreamReason::Unavailable, "no answer"));
    let untried = ["dc1", "dc2"].map(|name| UpstreamHealth { pending: true, ..up(name) });
    let case = case.with_pod(2, |pod| edit_answer(pod, |answer| answer.upstreams = untried.to_vec()));
    check("a new pod", &case, "UpstreamsHealthy=False/AllDown");
}

#[test]
fn a_healthy_start_has_no_warning() {
    let new = Case::new().with(|case| case.spec.directory = Some(directory())).reconciled();
    let running = |case: Case| case.with(|case| case.observation = Case::healthy().observation);
    let created = (0..3).fold(running(new), |case, pod| case.with_pod(pod, just_created));
    assert_eq!(warnings(&created), [""; 0]);
    for (lockout, expected) in
        [(Safety::Pending, "LockoutSafe=Unknown/Pending"), (Safety::Shadow, "LockoutSafe=False/Shadow")]
    {
        let case = all_report(running(created.clone().reconciled()), |upstream| upstream.lockout = Some(lockout));
        check("not read yet", &case, expected);
        assert_eq!(warnings(&case), [""; 0], "{lockout:?}");
    }
}

#[test]
fn the_first_pods_have_a_minute_to_find_each_other() {
    let started = Case::new().reconciled().with(|case| case.observation = Case::healthy().observation);
    let apart = started.with_pod(0, |pod| edit_answer(pod, |it| it.cluster.as_mut().unwrap().members.truncate(1)));
    check("at once", &apart, "PeersConnected=False/Joining Ready=False/PodsNotReady");
    let later = apart.reconciled().after(59);
    assert_eq!(warnings(&later), [""; 0]);
    assert_eq!(warnings(&later.reconciled().after(1)), ["Partitioned"]);
}

#[test]
fn a_warning_is_published_when_previously_available_pods_fail() {
    let case = (0..3).fold(Case::settled(), |case, pod| case.with_pod(pod, just_created));
    assert_eq!(warnings(&case), ["PodsNotReady"]);
}

#[test]
fn the_warning_about_unreadable_accounts_suggests_a_kubernetes_command() {
    let case = all_report(Case::settled().with(|case| case.spec.directory = Some(directory())), |upstream| {
        upstream.accounts = Some(Access { reason: AccessReason::NoRights, message: None });
        upstream.lockout = Some(UNREADABLE);
    });
    assert_eq!(warnings(&case), ["NoRights", "Unprotected"]);
    let shown = message(&case, ConditionType::LockoutSafe);
    assert!(shown.ends_with("; `kubectl bindproxy check` shows how to fix this"), "{shown}");
}
