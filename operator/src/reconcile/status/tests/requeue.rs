//! The time until the next reconcile.

use super::*;
use std::time::Duration;

use crate::reconcile::status::requeue_after;

fn seconds(case: &Case, later: i64) -> u64 {
    requeue_after(&case.status(), at(case.seconds + later), Duration::from_secs(30)).as_secs()
}

#[test]
fn pods_are_polled_often_during_a_change_and_seldom_while_healthy() {
    assert_eq!(seconds(&Case::settled(), 5), 30);
    assert_eq!(seconds(&Case::new(), 5), 2);
    assert_eq!(seconds(&Case::healthy().with_pod(0, just_created), 5), 2);
    let changed = Case::settled().with(|case| case.spec.cache.ttl_seconds = 1000);
    assert_eq!(seconds(&changed, 5), 2);
    assert_eq!(seconds(&changed, 200), 10, "the kubelet had its time");
    let down = Case::settled().with_pod(0, |pod| {
        edit_answer(pod, |answer| answer.upstreams[0] = down("dc1", UpstreamReason::DNSFailed, "no address"));
    });
    assert_eq!(seconds(&down, 5), 10);
    let pending = Case::settled().with(|case| case.spec.directory = Some(directory()));
    assert_eq!(seconds(&pending, 5), 10, "the pods are about to ask the directory");
    assert_eq!(seconds(&Case::settled().refused(RefusalReason::InvalidSpec), 5), 10);
    assert_eq!(
        seconds(&Case::settled().with_pod(0, just_created), 5),
        30,
        "one of three restarts; the API server tells when it is back"
    );
    let zero = Case::settled().with(|case| {
        case.spec.replicas = 0;
        case.observation = Observation { workload: set(0, 0).into(), pods: Vec::new(), ..Observation::default() };
    });
    assert_eq!(seconds(&zero, 5), 30, "nobody is there, though the last pod went a moment ago");
}
