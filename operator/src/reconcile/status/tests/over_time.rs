//! Several reconciles, one after the other.

use super::*;

/// The next reconcile, `seconds` later.
fn next_reconcile(case: Case, seconds: i64, change: impl FnOnce(&mut Case)) -> Case {
    case.reconciled().after(seconds).with(change)
}

fn since(case: &Case, condition: ConditionType) -> i64 {
    condition_of(&case.status(), condition).last_transition_time.0.as_second() - NOON
}

#[test]
fn a_rollout_is_progressing_until_the_last_new_pod_is_ready() {
    let case = next_reconcile(Case::settled(), 60, |case| {
        case.generation = 5;
        case.set_mut().metadata.generation = Some(3);
    });
    check(
        "applied just now",
        &case,
        "Progressing=True/RollingUpdate ConfigApplied=False/Pending Ready=False/ConfigPending",
    );
    let began = since(&case, ConditionType::Progressing);
    let case = next_reconcile(case, 1, |case| {
        case.set_mut().status.as_mut().unwrap().observed_generation = Some(3);
        case.observation.pods.iter_mut().for_each(old);
    });
    check("seen by the controller", &case, "Progressing=True/RollingUpdate");
    let case = next_reconcile(case, 5, |case| case.observation.pods[2].terminating = true);
    check("the first one goes", &case, "Progressing=True/RollingUpdate Available=True/PodsReady");
    let case = next_reconcile(case, 5, |case| {
        case.observation.pods[2] = pod(2, 3);
        just_created(&mut case.observation.pods[2]);
    });
    check("its successor comes", &case, "Progressing=True/RollingUpdate Available=True/PodsReady");
    let case = next_reconcile(case, 30, |case| {
        case.observation.pods = pods(3);
        just_created(&mut case.observation.pods[0]);
    });
    check(
        "the last one starts",
        &case,
        "Progressing=True/RollingUpdate ConfigApplied=False/Pending Available=True/PodsReady",
    );
    assert_eq!(since(&case, ConditionType::Progressing), began);
    let case = next_reconcile(case, 5, |case| case.observation.pods = pods(3));
    check("over", &case, "Progressing=False/Complete ConfigApplied=True/Applied Ready=True/Ready");
    assert_eq!(since(&case, ConditionType::Available), 0);
    assert_eq!(since(&case, ConditionType::Ready), case.seconds);
}

#[test]
fn a_scaling_is_progressing_until_the_number_of_pods_is_right() {
    let case = next_reconcile(Case::settled(), 60, |case| {
        case.spec.replicas = 4;
        let set = case.set_mut();
        set.metadata.generation = Some(3);
        set.spec.as_mut().unwrap().replicas = Some(4);
    });
    check(
        "asked for",
        &case,
        "Progressing=True/Scaling Available=True/PodsReady ConfigApplied=False/Pending Ready=False/ConfigPending",
    );
    let case = next_reconcile(case, 1, |case| {
        case.observation.workload = set(4, 3).into();
        case.observation.pods.push(pod(3, 4));
        just_created(&mut case.observation.pods[3]);
    });
    check("one more", &case, "Progressing=True/Scaling ConfigApplied=False/Pending");
    let case = next_reconcile(case, 1, |case| {
        case.observation = Observation { workload: set(4, 4).into(), pods: pods(4), ..Observation::default() }
    });
    check(
        "four",
        &case,
        "Progressing=False/Complete ConfigApplied=True/Applied Ready=True/Ready PeersConnected=True/Connected",
    );
    let case = next_reconcile(case, 60, |case| {
        case.spec.replicas = 2;
        case.observation.workload = set(2, 4).into();
    });
    check("too many", &case, "Progressing=True/Scaling Available=True/PodsReady");
    let case =
        next_reconcile(case, 1, |case| case.observation.pods[2..].iter_mut().for_each(|pod| pod.terminating = true));
    check("going", &case, "Progressing=True/Scaling");
    let case = next_reconcile(case, 9, |case| {
        case.observation = Observation { workload: set(2, 2).into(), pods: pods(2), ..Observation::default() }
    });
    check("two", &case, "Progressing=False/Complete Ready=True/Ready");
}

#[test]
fn a_rollout_without_a_new_pod_for_ten_minutes_is_stalled_and_says_why() {
    let stuck = |case: &mut Case| {
        case.observation.pods[0..2].iter_mut().for_each(old);
        just_created(&mut case.observation.pods[2]);
        case.observation.pods[2].trouble = Some(PodTrouble::Image("nope:1: not found".into()));
        case.observation.pods[2].created = Some(Time(at(100)));
    };
    let case = next_reconcile(Case::settled(), 30, stuck);
    check("just begun", &case, "Progressing=True/RollingUpdate");
    // The rollout began at second 90, and the pod was created at second 100.
    let case = next_reconcile(case, 609, |_| {});
    check("one second before", &case, "Progressing=True/RollingUpdate");
    let case = next_reconcile(case, 1, |_| {});
    check("at the deadline", &case, "Progressing=False/Stalled Available=True/PodsReady");
    let text = message(&case, ConditionType::Progressing);
    assert!(text.ends_with("corp-2: cannot pull the image: nope:1: not found"), "{text}");
    let case = next_reconcile(case, 3000, |_| {});
    check("it stays so", &case, "Progressing=False/Stalled");
    let reverted = next_reconcile(case.clone(), 10, |case| case.generation = 5);
    check("a new try", &reverted, "Progressing=True/RollingUpdate");
    let mended = next_reconcile(case.clone(), 10, |case| {
        let now = case.seconds;
        case.observation.pods[2].created = Some(Time(at(now)));
    });
    check("a new pod", &mended, "Progressing=True/RollingUpdate");
    check("over", &next_reconcile(case, 10, |case| case.observation.pods = pods(3)), "Progressing=False/Complete");
}

#[test]
fn the_status_advises_deleting_a_failed_pod_that_is_not_replaced_after_a_fix() {
    let corrected = next_reconcile(Case::settled(), 30, |case| {
        case.observation.pods.iter_mut().for_each(old);
        just_created(&mut case.observation.pods[2]);
    });
    let case = next_reconcile(next_reconcile(corrected, 1, |_| {}), 600, |_| {});
    check("at the deadline", &case, "Progressing=False/Stalled");
    let text = message(&case, ConditionType::Progressing);
    assert!(text.ends_with("; delete corp-2, which is not replaced although it is outdated"), "{text}");
}

#[test]
fn an_unresponsive_pod_keeps_its_last_report_on_an_upstream_unless_other_pods_contradict_the_report() {
    let dc2 = |pod: &mut PodObservation| {
        edit_answer(pod, |answer| {
            answer.upstreams[1] = down("dc2", UpstreamReason::DNSFailed, "dc2.example has no address")
        });
    };
    let degraded = Case::healthy().with_pod(2, dc2).reconciled();
    let quiet = degraded.clone().after(5).with_pod(2, silent);
    assert_eq!(quiet.status(), degraded.previous, "the pod that complained is silent");
    assert_eq!(degraded.clone().after(5).with_pod(0, silent).status(), degraded.previous, "another one is silent");
    check(
        "it answers again",
        &next_reconcile(quiet, 5, |case| case.observation.pods = pods(3)),
        "UpstreamsHealthy=True/Healthy",
    );
    let worse = degraded.clone().after(5).with_pod(0, silent).with_pod(1, dc2);
    assert_eq!(worse.status().upstreams[1].healthy_pods, 0, "others contradict");
    let all = Case::healthy().with_pod(0, dc2).with_pod(1, dc2).with_pod(2, dc2).reconciled().after(5);
    let better = all.with(|case| case.observation.pods = pods(3)).with_pod(2, silent);
    check("two say that it is well, more than silence explains", &better, "UpstreamsHealthy=True/Healthy");
}

#[test]
fn an_upstreams_message_stays_while_any_pod_still_reports_it() {
    let reports_down = |text: &'static str| {
        move |pod: &mut PodObservation| {
            edit_answer(pod, |answer| answer.upstreams[0] = down("dc1", UpstreamReason::ConnectFailed, text));
        }
    };
    let all = |case: Case, texts: [&'static str; 3]| {
        case.with_pod(0, reports_down(texts[0])).with_pod(1, reports_down(texts[1])).with_pod(2, reports_down(texts[2]))
    };
    let first = all(Case::healthy(), ["10.0.0.1 refused", "10.0.0.2 refused", "10.0.0.1 refused"]).reconciled();
    let turned = all(first.clone().after(5), ["10.0.0.2 refused", "10.0.0.2 refused", "10.0.0.1 refused"]);
    assert_eq!(turned.status(), first.previous);
    let other = all(first.after(5), ["reset", "reset", "reset"]);
    assert!(message(&other, ConditionType::UpstreamsHealthy).ends_with(": reset"));
}

#[test]
fn an_upstreams_transition_time_changes_only_with_its_reason() {
    let fails = |reason| {
        move |case: &mut Case| {
            for pod in &mut case.observation.pods {
                edit_answer(pod, |answer| answer.upstreams[0] = down("dc1", reason, "so"));
            }
        }
    };
    let time = |case: &Case| case.status().upstreams[0].last_transition_time.as_ref().unwrap().0.as_second() - NOON;
    let case = next_reconcile(Case::healthy(), 10, fails(UpstreamReason::DNSFailed));
    assert_eq!(time(&case), 10);
    let case = next_reconcile(case, 10, |case| {
        edit_answer(&mut case.observation.pods[0], |answer| answer.upstreams[0] = up("dc1"))
    });
    assert_eq!(time(&case), 10, "fewer pods, the same reason");
    let case = next_reconcile(case, 10, fails(UpstreamReason::ConnectTimeout));
    assert_eq!(time(&case), 30);
    assert_eq!(since(&case, ConditionType::UpstreamsHealthy), 10, "the condition was false before");
}

#[test]
fn a_lagging_watch_does_not_hide_a_scaling_operation() {
    let case = next_reconcile(Case::settled(), 60, |case| {
        case.generation = 5;
        case.spec.replicas = 4;
    });
    check(
        "the StatefulSet from before",
        &case,
        "Progressing=True/Scaling ConfigApplied=False/Pending Ready=False/ConfigPending",
    );
    let case = next_reconcile(case, 1, |case| case.observation.workload = set(4, 3).into());
    check(
        "the controller was fast",
        &case,
        "Progressing=True/Scaling ConfigApplied=False/Pending Ready=False/ConfigPending",
    );
    let case = next_reconcile(case, 9, |case| {
        case.observation = Observation { workload: set(4, 4).into(), pods: pods(4), ..Observation::default() }
    });
    check("four", &case, "Progressing=False/Complete Ready=True/Ready");
}
