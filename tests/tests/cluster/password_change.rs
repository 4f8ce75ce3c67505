//! A password is changed through one pod, and the user immediately logs in at another.

use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD};
use bindproxy_tests::wait::Stopwatch;

use crate::fixture::{HELD, plan, slapd};

const ROUNDS: usize = 100;

pub(crate) fn administrator(lab: &Lab, pod: usize) -> Connection {
    let mut connection = lab.pod(pod).endpoint().connect();
    assert_eq!(connection.bind(ADMIN, ADMIN_PASSWORD), 0);
    connection
}

/// Returns the time until the change was confirmed.
pub(crate) fn change(administrator: &mut Connection, dn: &str, password: &str) -> Duration {
    let change = request::modify(dn, &[(Change::Replace, "userPassword", &[password.as_bytes()])]);
    let watch = Stopwatch::start();
    assert_eq!(administrator.ask(&change).code(), 0);
    watch.elapsed()
}

#[test]
fn a_new_password_is_accepted_at_every_pod_once_the_change_is_answered() {
    let mut lab = Lab::start(&plan(3));
    let dn = slapd().add_user("changed-and-gone", "password 0");
    let mut near = administrator(&lab, 0);
    let mut far: Vec<Connection> = [1, 2].iter().map(|&pod| lab.pod(pod).endpoint().connect()).collect();
    let mut refused = 0;
    for round in 1..=ROUNDS {
        let password = format!("password {round}");
        let far = &mut far[round % 2];
        assert_eq!(far.bind(&dn, &password), 49, "it is tried too early");
        // Only a password change that took at least `HELD` may have been confirmed without every member's
        // acknowledgement.
        if change(&mut near, &dn, &password) >= HELD {
            lab.pod(0).wait_until_heard();
        }
        refused += usize::from(far.bind(&dn, &password) != 0);
    }
    assert_eq!(refused, 0, "right passwords of {ROUNDS} were refused after the change was confirmed");

    lab.pod_mut(2).freeze();
    assert!(change(&mut near, &dn, "while one hangs") >= HELD, "the pod that hangs was not waited for");
    assert_eq!(lab.pod(0).endpoint().connect().bind(&dn, "while one hangs"), 0);
}

#[test]
fn a_failure_immediately_after_a_password_change_is_cached() {
    let lab = Lab::start(&plan(2));
    let dn = slapd().add_user("fails-at-once", "password");
    let (mut near, mut phone) = (administrator(&lab, 0), lab.pod(0).endpoint().connect());
    for round in 1..=ROUNDS {
        change(&mut near, &dn, &format!("password {round}"));
        assert_eq!([phone.bind(&dn, "old"), phone.bind(&dn, "old")], [49; 2]);
    }
    assert_eq!(slapd().binds(&dn), ROUNDS);
}
