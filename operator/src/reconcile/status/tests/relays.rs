//! The condition about the targets of relays.

use bindproxy_status::{RelayReport, RelayTargetReport};

use super::*;

/// The report of a pod about the relay `mail` with the targets mx1 and mx2.
fn reports(up: [bool; 2], active: u64) -> impl FnOnce(&mut PodObservation) {
    let target = |name: &str, up: bool| RelayTargetReport {
        name: name.into(),
        address: format!("{name}.example:25"),
        up,
        active,
        last_error: (!up).then(|| "cannot connect".into()),
    };
    let relay = RelayReport { name: "mail".into(), targets: vec![target("mx1", up[0]), target("mx2", up[1])] };
    move |pod| edit_answer(pod, |answer| answer.relays = vec![relay])
}

#[test]
fn a_relay_target_that_one_pod_does_not_reach_is_named_in_the_condition() {
    let all = |up: [[bool; 2]; 3]| {
        let [first, second, third] = up.map(|up| reports(up, 0));
        Case::settled().with_pod(0, first).with_pod(1, second).with_pod(2, third)
    };
    check("all up", &all([[true, true]; 3]), "RelaysHealthy=True/Healthy");
    let one = all([[true, true], [false, true], [true, true]]);
    check("one down", &one, "RelaysHealthy=False/Degraded Ready=True/Ready");
    assert_eq!(message(&one, ConditionType::RelaysHealthy), "mail/mx1 (2 of 3 pods reach it): cannot connect");
    check("a pod without any", &all([[true, true], [false, false], [true, true]]), "RelaysHealthy=False/AllDown");
}

#[test]
fn clients_that_come_and_go_do_not_change_the_status() {
    let before = Case::settled().with_pod(0, reports([true, false], 1)).reconciled();
    assert_eq!(before.clone().with_pod(0, reports([true, false], 9)).status(), before.previous);
}
