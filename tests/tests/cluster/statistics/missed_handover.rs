//! A leaving member hands its statistics over to another member. A member that was not connected to it at that time
//! must not mistake its departure for a crash.

use std::thread::sleep;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::wait;
use serde_json::Value;

use super::site::{INVALID_CREDENTIALS, counted_since};
use super::{A_WHILE, is_as_early};
use crate::fixture::{SOON, plan, slapd};

const UNAWARE: usize = 0;
const HEIR: usize = 1;
const LEAVER: usize = 2;

fn report(lab: &Lab) -> Value {
    lab.pod(UNAWARE).ask_api("/api/v1/report")
}

/// Returns the cluster after a member has left while another could not reach it, and the start time of the cluster's
/// statistics.
fn after_a_missed_handover(user: &str) -> (Lab, i64) {
    let mut lab = Lab::start(&plan(3));
    let began = counted_since(&report(&lab));
    let dn = slapd().add_user(user, "right");
    (0..5).for_each(|_| assert_eq!(login(lab.pod(LEAVER), &dn, "old").0, INVALID_CREDENTIALS));
    sleep(A_WHILE);
    lab.part(&[UNAWARE], &[LEAVER]);
    for pod in lab.some(&[UNAWARE, LEAVER]) {
        wait::until_true("the partition", SOON, || pod.links("in") == 1.0 && pod.links("out") == 1.0);
    }
    sleep(A_WHILE);
    assert!(lab.pod_mut(LEAVER).stop().success());
    (lab, began)
}

#[test]
fn a_member_that_missed_a_leaving_members_statistics_asks_their_recipient_and_reports_no_gap() {
    let (lab, began) = after_a_missed_handover("heir-stays");
    wait::until_true("a report without a gap", SOON, || is_as_early(counted_since(&report(&lab)), began));
    assert_eq!(report(&lab)["total"]["refused"], 4);
}

#[test]
fn the_recipient_of_a_leaving_members_statistics_informs_an_unaware_member_before_it_leaves_itself() {
    let (mut lab, began) = after_a_missed_handover("heir-leaves");
    assert!(lab.pod_mut(HEIR).stop().success());
    assert!(is_as_early(counted_since(&report(&lab)), began));
    assert_eq!(report(&lab)["total"]["refused"], 4);
}
