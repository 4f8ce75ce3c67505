//! The conditions of a BindProxy with `mode: Sidecar`.

use super::*;
use crate::crd::{Mode, Sidecar};
use crate::reconcile::observation::{Member, PodToUpdate, Sidecars};

pub(super) fn member(change: impl FnOnce(&mut PodObservation)) -> Member {
    let mut pod = PodObservation { name: "corp-member-0".to_owned(), ..pod(1, 2) };
    change(&mut pod);
    Member::Applied(Box::new(Observation { workload: set(1, 1).into(), pods: vec![pod], ..Observation::default() }))
}

pub(super) fn with_sidecars(number: usize, change: impl FnOnce(&mut Sidecars)) -> Case {
    let container = json!({"env": [{"name": "SIDECAR_REVISION", "value": "corp-new"}]});
    let published = Sidecar { container, volume: json!({}), image_pull_secrets: Vec::new() };
    let mut sidecars = Sidecars {
        published,
        missing: Vec::new(),
        outdated: Vec::new(),
        with_other_files: Vec::new(),
        starting_late: Vec::new(),
        on_host_network: Vec::new(),
    };
    change(&mut sidecars);
    Case::healthy().with(|case| {
        case.spec.mode = Mode::Sidecar;
        case.observation = Observation {
            workload: Workload::Sidecars(sidecars),
            pods: pods(number),
            failed_create: None,
            member: Some(member(|_| ())),
        };
    })
}

fn to_update(name: &str) -> PodToUpdate {
    PodToUpdate { name: name.to_owned(), remedy: "restart it".to_owned() }
}

fn text(case: &Case, condition: &str) -> String {
    case.status().conditions.into_iter().find(|one| one.type_ == condition).unwrap().message
}

#[test]
fn a_sidecar_bind_proxy_is_ready_with_any_number_of_pods() {
    check("none", &with_sidecars(0, |_| ()), "Ready=True/Ready Available=True/NoPods ConfigApplied=True/NoPods");
    check("one", &with_sidecars(1, |_| ()), "Ready=True/Ready PeersConnected=True/SinglePod");
    let many = with_sidecars(20, |_| ());
    check("many", &many, "Ready=True/Ready Progressing=False/Complete PeersConnected=True/Connected");
    assert_eq!((many.status().replicas, many.status().sidecar.is_some()), (20, true));
}

#[test]
fn pods_with_a_missing_or_outdated_sidecar_are_listed_with_the_fix() {
    let missing =
        with_sidecars(2, |sidecars| sidecars.missing = (0..7).map(|it| to_update(&format!("p{it}"))).collect());
    check("missing", &missing, "Ready=False/PodsNotReady Available=False/SidecarMissing");
    assert!(text(&missing, "Available").contains("for p0, p1, p2, p3, p4 and 2 more, restart it"));

    let outdated = with_sidecars(2, |sidecars| sidecars.outdated = vec![to_update("corp-1")])
        .with_pod(1, |pod| pod.revision = Some("corp-old".into()));
    check("outdated", &outdated, "Ready=True/Ready Progressing=False/SidecarOutdated");
    let behind = outdated.with(|case| case.spec.cache.ttl_seconds = 1000);
    check("behind", &behind, "Ready=False/ConfigPending ConfigApplied=False/Pending");
    assert!(text(&behind, "ConfigApplied").contains("for corp-1, restart it"));
}

#[test]
fn sidecars_that_never_answer_are_not_reported_as_configured() {
    let silent = with_sidecars(1, |_| ()).with_pod(0, |pod| pod.answer = PodAnswer::NoAnswer("timeout".into()));
    let after_none = silent.clone().with(|case| case.previous = with_sidecars(0, |_| ()).status());
    check("never", &after_none, "ConfigApplied=False/Pending");
    let after_answer = silent.with(|case| case.previous = with_sidecars(1, |_| ()).status());
    check("once", &after_answer, "ConfigApplied=True/Applied");
}

#[test]
fn a_rejected_spec_does_not_change_the_sidecar_definition_in_the_status() {
    let refused = with_sidecars(1, |_| ()).reconciled().refused(RefusalReason::InvalidSpec);
    assert_eq!(refused.status().sidecar, refused.previous.sidecar);
}

#[test]
fn config_applied_is_pending_if_a_pod_has_the_current_config_hash_but_mounts_outdated_secrets() {
    let case = with_sidecars(2, |sidecars| sidecars.with_other_files = vec![to_update("corp-1")]);
    let case = case.with(|case| case.previous = with_sidecars(2, |_| ()).status());
    check("other files", &case, "Ready=False/ConfigPending ConfigApplied=False/Pending");
    assert!(text(&case, "Ready").ends_with("differ from those in the spec: for corp-1, restart it"));
}

#[test]
fn a_paused_bind_proxy_is_not_ready_if_its_spec_and_its_sidecar_name_different_secrets() {
    let paused = |change: fn(&mut Sidecars)| with_sidecars(2, change).with(|case| case.spec.paused = true);
    check("the same", &paused(|_| ()), "Ready=True/Paused");
    let with_secret = paused(|sidecars| {
        let secret = json!({"secret": {"name": "old", "items": [{"key": "password", "path": "directory/password"}]}});
        sidecars.published.volume = json!({"name": "bindproxy-files", "projected": {"sources": [{}, secret]}});
    });
    check("others", &with_secret, "Ready=False/Paused ConfigApplied=False/Pending");
}

#[test]
fn an_outdated_pod_that_cannot_mount_its_files_is_named_with_the_fix() {
    let case = with_sidecars(2, |sidecars| sidecars.outdated = vec![to_update("corp-1")])
        .with_pod(1, |pod| pod.trouble = Some(PodTrouble::MountFailed("secret not found".into())));
    check("stuck", &case, "Ready=False/ConfigPending ConfigApplied=False/MountFailed");
    assert!(text(&case, "Ready").ends_with("for corp-1, restart it"));
}

#[test]
fn sidecars_that_start_late_or_use_the_host_network_are_named_in_a_warning() {
    let case = with_sidecars(2, |sidecars| {
        sidecars.starting_late = vec![to_update("corp-0")];
        sidecars.on_host_network = vec![to_update("corp-1")];
    });
    check("misplaced", &case, "Ready=True/Ready Available=True/PodsReady");
    let message = text(&case, "Available");
    assert_eq!(message.matches("; warning: ").count(), 2, "{message}");
    assert!(message.contains("through it: for corp-0") && message.contains("to the node: for corp-1"), "{message}");
}

#[test]
fn the_status_has_the_number_of_labeled_pods_only_in_sidecar_mode() {
    let case = with_sidecars(4, |sidecars| sidecars.missing = vec![to_update("corp-9")]);
    assert_eq!((case.status().labeled_pods, Case::healthy().status().labeled_pods), (Some(5), None));
}
