//! A failing rollout reports why it has stalled, and a healthy one causes no warning.

use super::*;

fn without_link(case: Case, pod: usize, other: &str) -> Case {
    case.with_pod(pod, |pod| edit_answer(pod, |it| it.cluster.as_mut().unwrap().members.retain(|it| it.name != other)))
}

#[test]
fn a_new_pod_has_one_minute_to_connect_to_its_peers() {
    let replaced = Case::settled().with_pod(0, |pod| pod.created = Some(Time(at(60))));
    let joining = without_link(without_link(replaced, 0, "corp-1"), 1, "corp-0").reconciled().after(59);
    check("young", &joining, "PeersConnected=False/Joining");
    check("between the others", &without_link(joining.clone(), 1, "corp-2"), "PeersConnected=False/Partitioned");
    check("after its minute", &joining.reconciled().after(1), "PeersConnected=False/Partitioned");
}

fn rollout_with_pod_kept_unready(server: UpstreamHealth) -> Case {
    let rolling = (0..2).fold(Case::settled(), |case, pod| case.with_pod(pod, |it| it.revision = Some("old".into())));
    rolling.with_pod(2, |pod| {
        pod.ready = false;
        edit_answer(pod, |answer| {
            answer.kept_unready = true;
            answer.upstreams = vec![server];
        });
    })
}

#[test]
fn a_new_pod_stalls_the_rollout_once_its_health_checks_have_failed_and_keep_it_unready() {
    let starting = rollout_with_pod_kept_unready(UpstreamHealth { pending: true, ..up("dc1") });
    check("its first checks", &starting, "Progressing=True/RollingUpdate");

    let held = rollout_with_pod_kept_unready(down("dc1", UpstreamReason::TLSVerifyFailed, "correct tls.caFile first"));
    check("held back", &held, "Progressing=False/Stalled Available=True/PodsReady Ready=False/ConfigPending");
    let shown = message(&held, ConditionType::Progressing);
    for part in ["corp-2: kept unready", "evict", "requireDirectory", "dc1: correct tls.ca first"] {
        assert!(shown.contains(part), "{shown}");
    }

    let corrected = held.reconciled().with(|it| it.generation += 1).with_pod(2, |it| it.revision = Some("bad".into()));
    check("corrected", &corrected, "Progressing=True/RollingUpdate");
}

#[test]
fn the_ready_condition_quotes_the_reason_why_a_pod_rejects_the_configuration() {
    for existing in [0, 2] {
        let case = Case::healthy().with(|case| {
            case.observation.pods.truncate(existing);
            case.observation.failed_create = Some("exceeded quota".to_owned());
        });
        assert!(message(&case, ConditionType::Ready).ends_with("FailedCreate: exceeded quota"), "{existing}");
    }
}
