//! Tests of the conditions that a single reconcile computes.

use super::*;

const GOOD: &str = "Ready=True/Ready Accepted=True/Accepted Available=True/PodsReady Progressing=False/Complete \
                    ConfigApplied=True/Applied UpstreamsHealthy=True/Healthy PeersConnected=True/Connected \
                    RelaysHealthy=True/NoRelays AccountStateReadable=Unknown/NotAsked LockoutSafe=Unknown/NotAsked";

#[test]
fn the_conditions_distinguish_healthy_new_rejected_paused_and_scaled_down_bind_proxies() {
    use RefusalReason::{ConflictingOwner, InvalidSpec};
    check("healthy", &Case::settled(), GOOD);
    check("without a previous status", &Case::healthy(), GOOD);
    check(
        "nothing was made yet",
        &Case::new(),
        "Ready=False/PodsNotReady Accepted=True/Accepted Available=False/NothingApplied Progressing=Unknown/NothingApplied \
         ConfigApplied=Unknown/NothingApplied UpstreamsHealthy=Unknown/NoPods PeersConnected=Unknown/NoPods",
    );
    check(
        "refused from the start",
        &Case::new().refused(InvalidSpec),
        "Ready=False/NotAccepted Accepted=False/InvalidSpec Available=False/NothingApplied Progressing=Unknown/NothingApplied \
         ConfigApplied=Unknown/NothingApplied UpstreamsHealthy=Unknown/NoPods PeersConnected=Unknown/NoPods",
    );
    check(
        "refused while the old one runs",
        &Case::settled().with(|case| case.generation = 5).refused(ConflictingOwner),
        "Ready=False/NotAccepted Accepted=False/ConflictingOwner Available=True/PodsReady Progressing=False/Complete \
         ConfigApplied=True/Applied UpstreamsHealthy=True/Healthy PeersConnected=True/Connected",
    );
    check(
        "refused together with another number of pods",
        &Case::settled().with(|case| case.spec.replicas = 0).refused(InvalidSpec),
        "Ready=False/NotAccepted Available=True/PodsReady ConfigApplied=True/Applied",
    );
    check(
        "paused",
        &Case::settled().with(|case| case.spec.paused = true),
        "Ready=True/Paused ConfigApplied=True/Applied",
    );
    check(
        "paused with another configuration in the spec",
        &Case::settled().with(|case| {
            case.spec.paused = true;
            case.spec.cache.ttl_seconds = 1000;
        }),
        "Ready=False/Paused Available=True/PodsReady ConfigApplied=False/Pending Progressing=False/Complete",
    );
    check(
        "paused with another number of pods in the spec",
        &Case::settled().with(|case| {
            case.spec.paused = true;
            case.spec.replicas = 5;
        }),
        "Ready=False/Paused Available=True/PodsReady ConfigApplied=False/Pending Progressing=False/Complete",
    );
    check(
        "scaled to zero",
        &Case::settled().with(|case| {
            case.spec.replicas = 0;
            case.observation = Observation { workload: set(0, 0).into(), pods: Vec::new(), ..Observation::default() };
        }),
        "Ready=False/ScaledToZero Accepted=True/Accepted Available=False/ScaledToZero Progressing=False/Complete \
         ConfigApplied=True/ScaledToZero UpstreamsHealthy=Unknown/NoPods PeersConnected=Unknown/NoPods",
    );
    check(
        "on the way to zero",
        &Case::settled()
            .with(|case| case.spec.replicas = 0)
            .with_set(|set| set.spec.as_mut().unwrap().replicas = Some(0)),
        "Ready=False/ScaledToZero Available=False/ScaledToZero Progressing=True/Scaling",
    );
}

#[test]
fn the_available_condition_tolerates_one_unready_pod_and_names_the_cause() {
    check(
        "just made",
        &Case::healthy().with_pod(0, just_created).with_pod(1, just_created).with_pod(2, just_created),
        "Ready=False/PodsNotReady Available=False/PodsNotReady Progressing=True/Scaling ConfigApplied=False/Pending \
         UpstreamsHealthy=Unknown/NoPods PeersConnected=Unknown/NoPods",
    );
    check(
        "two of three, the first time",
        &Case::healthy().with_pod(1, just_created),
        "Ready=False/ConfigPending Available=True/PodsReady Progressing=True/Scaling ConfigApplied=False/Pending \
         UpstreamsHealthy=True/Healthy PeersConnected=True/Connected",
    );
    check(
        "one of three",
        &Case::settled().with_pod(1, just_created).with_pod(0, just_created),
        "Ready=False/PodsNotReady Available=False/PodsNotReady PeersConnected=False/Joining",
    );
    check(
        "one of two",
        &Case::settled()
            .with(|case| {
                case.spec.replicas = 2;
                case.observation = Observation { workload: set(2, 2).into(), pods: pods(2), ..Observation::default() };
            })
            .with_pod(1, just_created),
        "Ready=True/Ready Available=True/PodsReady ConfigApplied=True/Applied PeersConnected=False/Joining",
    );
    check(
        "the only one",
        &Case::healthy().with(|case| {
            case.spec.replicas = 1;
            case.observation = Observation { workload: set(1, 1).into(), pods: pods(1), ..Observation::default() };
        }),
        "Ready=True/Ready PeersConnected=True/SinglePod",
    );
    let image = Case::healthy().with_pod(0, just_created).with_pod(2, just_created).with_pod(2, |pod| {
        pod.trouble = Some(PodTrouble::Image("nope:1: not found".into()));
    });
    check("no image", &image, "Available=False/PodsNotReady");
    assert_eq!(
        message(&image, ConditionType::Available),
        "1 of 3 pods are ready; corp-2: cannot pull the image: nope:1: not found"
    );
    assert_eq!(message(&image, ConditionType::Ready), message(&image, ConditionType::Available));
}

#[test]
fn a_pod_restart_does_not_change_the_progressing_or_config_applied_condition() {
    check(
        "a pod restarts",
        &Case::settled().with_pod(1, just_created),
        "Ready=True/Ready Progressing=False/Complete ConfigApplied=True/Applied",
    );
    let deleted = Case::settled().with(|case| {
        case.observation.pods.remove(1);
    });
    check("a pod was deleted", &deleted, "Ready=True/Ready Progressing=False/Complete ConfigApplied=True/Applied");
    check(
        "a pod is being deleted",
        &Case::settled().with_pod(1, |pod| pod.terminating = true),
        "Ready=True/Ready Progressing=False/Complete ConfigApplied=True/Applied",
    );
    let after_restart = Case::settled().with_pod(1, just_created).with_pod(1, |pod| {
        exited(pod, 137, "OOMKilled");
    });
    check("a pod was killed", &after_restart, "Ready=True/Ready ConfigApplied=True/Applied");
}

#[test]
fn a_changed_configuration_is_pending_until_every_pod_reports_it() {
    let changed = || Case::settled().with(|case| case.spec.cache.ttl_seconds = 1000);
    let new = || hash(&changed().spec).to_string();
    check(
        "the kubelet has not swapped it yet",
        &changed(),
        "Ready=False/ConfigPending ConfigApplied=False/Pending Progressing=False/Complete",
    );
    let two = changed()
        .with_pod(0, |pod| edit_answer(pod, |answer| answer.config_hash = new()))
        .with_pod(1, |pod| edit_answer(pod, |answer| answer.config_hash = new()));
    check("two of three have it", &two, "ConfigApplied=False/Pending");
    let message = message(&two, ConditionType::ConfigApplied);
    assert!(message.contains("corp-2 runs configuration") && !message.contains("corp-1"), "{message}");
    let three = two.with_pod(2, |pod| edit_answer(pod, |answer| answer.config_hash = new()));
    check("all have it", &three, GOOD);
    check("one that should have it is silent", &three.clone().with_pod(1, silent), "ConfigApplied=False/Pending");
    check("once all had it, silence changes nothing", &three.reconciled().with_pod(1, silent), GOOD);
    check(
        "it is not the same once a pod says otherwise",
        &Case::settled().with_pod(1, |pod| edit_answer(pod, |answer| answer.config_hash = "0011223344556677".into())),
        "Ready=False/ConfigPending ConfigApplied=False/Pending",
    );
}

#[test]
fn a_pod_from_before_the_previous_release_is_reported_as_unsupported() {
    let with = |schema| Case::healthy().with_pod(1, |pod| edit_answer(pod, |answer| answer.config_schema = schema));
    check("0.10.0", &with(Some(12)), GOOD);
    for schema in [None, Some(11)] {
        check("an earlier build", &with(schema), "ConfigApplied=False/Rejected");
        assert!(message(&with(schema), ConditionType::ConfigApplied).starts_with("corp-1: releases before 0.10.0"));
    }
}

#[test]
fn a_pod_that_rejects_the_configuration_or_lacks_a_volume_is_named() {
    let error = "upstreams[0].tls.caFile: no certificate in it";
    let refused =
        Case::settled().with_pod(1, |pod| edit_answer(pod, |answer| answer.config_error = Some(error.into())));
    check(
        "by a running pod",
        &refused,
        "Ready=False/ConfigPending Available=True/PodsReady ConfigApplied=False/Rejected",
    );
    assert_eq!(message(&refused, ConditionType::ConfigApplied), format!("corp-1: {error}"));

    let crashed = Case::settled().with_pod(2, |pod| exited(pod, 2, error));
    check("by a pod that started", &crashed, "Available=True/PodsReady ConfigApplied=False/Rejected");
    assert_eq!(message(&crashed, ConditionType::ConfigApplied), format!("corp-2: {error}"));
    check(
        "a fault is no refusal",
        &Case::settled().with_pod(2, |pod| exited(pod, 1, "no address")),
        "ConfigApplied=True/Applied",
    );

    let rolling = Case::settled()
        .with_pod(0, old)
        .with_pod(1, old)
        .with_pod(0, |pod| edit_answer(pod, |answer| answer.config_error = Some("listeners: needs a restart".into())));
    check("by a pod that is to be replaced", &rolling, "Progressing=True/RollingUpdate ConfigApplied=False/Pending");
    let both = rolling.with_pod(2, |pod| exited(pod, 2, error));
    check("by a new pod of a rollout", &both, "Progressing=True/RollingUpdate ConfigApplied=False/Rejected");
    assert_eq!(message(&both, ConditionType::ConfigApplied), format!("corp-2: {error}"));
    let on_delete = Case::settled()
        .with_set(|set| set.spec.as_mut().unwrap().update_strategy.as_mut().unwrap().type_ = Some("OnDelete".into()))
        .with_pod(0, old)
        .with_pod(0, |pod| edit_answer(pod, |answer| answer.config_error = Some("listeners: needs a restart".into())));
    check(
        "by a pod that the user has to delete",
        &on_delete,
        "Progressing=False/WaitingForDelete ConfigApplied=False/Rejected",
    );

    let mount = Case::healthy().with_pod(2, just_created).with_pod(2, |pod| {
        pod.trouble = Some(PodTrouble::MountFailed("secret \"corp-ca\" not found".into()));
    });
    check("a volume is missing", &mount, "ConfigApplied=False/MountFailed");
    assert_eq!(message(&mount, ConditionType::ConfigApplied), "corp-2: secret \"corp-ca\" not found");
}

#[test]
fn the_upstreams_healthy_reason_is_the_common_cause_of_failures_or_else_degraded_or_all_down() {
    use UpstreamReason::{
        ConnectFailed, ConnectTimeout, DNSFailed, DatabaseUnavailable, EntriesMissing, Healthy, HeldByClients,
        LoginsFail, PointsAtItself, TLSVerifyFailed, Unavailable,
    };
    // The reports of each pod about dc1 and dc2, and the status and reason of the condition.
    let table: [([UpstreamReason; 3], [UpstreamReason; 3], &str); 21] = [
        ([Healthy; 3], [Healthy; 3], "True/Healthy"),
        ([DNSFailed; 3], [Healthy; 3], "False/DNSFailed"),
        ([ConnectFailed; 3], [Healthy; 3], "False/ConnectFailed"),
        ([ConnectTimeout; 3], [Healthy; 3], "False/ConnectTimeout"),
        ([TLSVerifyFailed; 3], [TLSVerifyFailed; 3], "False/TLSVerifyFailed"),
        ([PointsAtItself; 3], [Healthy; 3], "False/PointsAtItself"),
        ([Unavailable; 3], [Healthy; 3], "False/Degraded"),
        ([Unavailable; 3], [Unavailable; 3], "False/AllDown"),
        ([DNSFailed; 3], [ConnectFailed; 3], "False/AllDown"),
        ([DNSFailed; 3], [ConnectFailed, Healthy, Healthy], "False/Degraded"),
        ([Healthy, Healthy, ConnectFailed], [Healthy; 3], "False/ConnectFailed"),
        ([Healthy, Healthy, Unavailable], [Healthy; 3], "False/Degraded"),
        // The most frequent cause wins.
        ([ConnectFailed, ConnectFailed, DNSFailed], [ConnectFailed; 3], "False/ConnectFailed"),
        // Among equally frequent causes, the one that a user can fix wins.
        ([ConnectFailed, TLSVerifyFailed, Healthy], [Healthy; 3], "False/TLSVerifyFailed"),
        ([HeldByClients, Healthy, Healthy], [Healthy; 3], "False/HeldByClients"),
        ([HeldByClients; 3], [HeldByClients; 3], "False/HeldByClients"),
        // Logins still go to dc1.
        ([HeldByClients; 3], [ConnectFailed; 3], "False/Degraded"),
        ([EntriesMissing; 3], [Healthy; 3], "False/EntriesMissing"),
        ([DatabaseUnavailable; 3], [DatabaseUnavailable; 3], "False/DatabaseUnavailable"),
        ([Healthy; 3], [Healthy, LoginsFail, Healthy], "False/LoginsFail"),
        ([EntriesMissing; 3], [ConnectFailed; 3], "False/Degraded"),
    ];
    for (dc1, dc2, expected) in table {
        let mut case = Case::healthy().with(|case| case.previous.directory_reached = Some(true));
        for (pod, reasons) in dc1.into_iter().zip(dc2).enumerate() {
            let report = |name: &str, reason: UpstreamReason| match reason {
                Healthy => up(name),
                reason if reason.is_up() => UpstreamHealth { reason, ..up(name) },
                reason => down(name, reason, "it is so"),
            };
            edit_answer(&mut case.observation.pods[pod], |answer| {
                answer.upstreams = vec![report("dc1", reasons.0), report("dc2", reasons.1)]
            });
        }
        check(&format!("{dc1:?} {dc2:?}"), &case, &format!("UpstreamsHealthy={expected} Ready=True/Ready"));
    }
    let case = Case::healthy().with_pod(1, |pod| {
        edit_answer(pod, |answer| answer.upstreams[1] = down("dc2", DNSFailed, "dc2.example has no address"));
    });
    assert_eq!(
        message(&case, ConditionType::UpstreamsHealthy),
        "dc2 (2 of 3 pods reach it): dc2.example has no address"
    );
    let full = Case::healthy().with_pod(1, |pod| edit_answer(pod, |answer| answer.upstreams[1].reason = HeldByClients));
    assert_eq!(
        message(&full, ConditionType::UpstreamsHealthy),
        "dc2: in 1 of 3 pods, logged-in clients hold every connection; other clients can log in, but are \
         disconnected at their next request; raise spec.upstreamPolicy.maxConnectionsPerPod"
    );
    let case = Case::healthy().with_pod(1, |pod| {
        let text = "not accepted; write one as tls.certificateFile, with tls.keyFile, and its authority as tls.caFile";
        edit_answer(pod, |answer| answer.upstreams[1] = down("dc2", TLSVerifyFailed, text));
    });
    assert_eq!(
        message(&case, ConditionType::UpstreamsHealthy),
        "dc2 (2 of 3 pods reach it): not accepted; write one as tls.clientCertificateSecretRef, and its authority as tls.ca",
        "the fields are those of the spec"
    );
    let silent = Case::settled().with_pod(0, silent).with_pod(1, silent).with_pod(2, silent);
    check(
        "no pod answers",
        &silent,
        "UpstreamsHealthy=Unknown/NotAnswered PeersConnected=Unknown/NotAnswered Ready=True/Ready",
    );
    assert_eq!(silent.status().upstreams, silent.previous.upstreams);
    assert_eq!(silent.status().certificate_not_after, silent.previous.certificate_not_after);
}

#[test]
fn the_peers_connected_condition_distinguishes_a_partition_from_pods_that_are_still_joining() {
    let with_member_state = |case: Case, pod: usize, other: usize, state: MemberState| {
        case.with_pod(pod, |one| {
            edit_answer(one, |answer| {
                let members = &mut answer.cluster.as_mut().unwrap().members;
                members.iter_mut().find(|member| member.name == format!("corp-{other}")).unwrap().state = state;
            });
        })
    };
    check(
        "one side",
        &with_member_state(Case::settled(), 0, 2, MemberState::Suspect),
        "PeersConnected=False/Partitioned Ready=True/Ready",
    );
    let never_connected = with_member_state(Case::healthy(), 0, 2, MemberState::Suspect);
    check("they never knew each other", &never_connected, "PeersConnected=False/Partitioned Ready=False/PodsNotReady");
    assert_eq!(
        message(&never_connected, ConditionType::Ready),
        "the pods are not all connected to each other yet: corp-0 is not connected to corp-2"
    );
    let apart =
        with_member_state(with_member_state(Case::settled(), 0, 2, MemberState::Suspect), 2, 0, MemberState::Left);
    let apart = with_member_state(with_member_state(apart, 1, 2, MemberState::Suspect), 2, 1, MemberState::Suspect);
    check("two and one", &apart, "PeersConnected=False/Partitioned");
    assert_eq!(
        message(&apart, ConditionType::PeersConnected),
        "corp-0 is not connected to corp-2; corp-1 is not connected to corp-2; corp-2 is not connected to corp-0, corp-1"
    );
    let peers = apart.status().peers.unwrap();
    assert_eq!((peers.expected, peers.alive), (3, 1));
    let joining =
        apart.clone().with_pod(2, |pod| edit_answer(pod, |answer| answer.cluster.as_mut().unwrap().joined = false));
    check("one that has just come", &joining, "PeersConnected=False/Joining");
    check(
        "one that does not see a pod that is not ready",
        &with_member_state(Case::settled(), 0, 2, MemberState::Suspect).with_pod(2, |pod| pod.ready = false),
        "PeersConnected=True/Connected",
    );
    check("one that is silent", &Case::settled().with_pod(2, silent), "PeersConnected=True/Connected");
    check(
        "one without a cluster",
        &Case::settled().with_pod(2, |pod| edit_answer(pod, |answer| answer.cluster = None)),
        "PeersConnected=False/Partitioned",
    );
    let starting = Case::healthy().with(|case| case.observation.pods.iter_mut().for_each(|pod| pod.ready = false));
    check("nobody is ready", &starting, "PeersConnected=False/Joining");
}
