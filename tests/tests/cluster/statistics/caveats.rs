//! A report must say so when its data is incomplete.

use std::process::Command;
use std::thread::sleep;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::{process, wait};

use super::A_WHILE;
use super::site::{INVALID_CREDENTIALS, Site};
use crate::fixture::{SOON, plan, slapd};

fn run(member: &Proxy, command: &str) -> String {
    process::run(Command::new(binary()).args([command, "--admin", &member.admin_url()]))
}

/// Returns the time in the heading of the shadow mode report, in seconds since 1970.
fn shadow_since(member: &Proxy) -> i64 {
    let report = run(member, "report");
    let since = report.strip_prefix("Shadow report, only since ").expect(&report).split(',').next().unwrap();
    process::run(Command::new("date").args(["+%s", "--date", since])).trim().parse().unwrap()
}

#[test]
fn the_shadow_report_covers_only_the_time_in_shadow_mode() {
    for size in [1, 3] {
        let mut site = Site::start(size, "Enforce");
        let began = site.counted_since();
        sleep(2 * A_WHILE);
        for member in &site.members {
            let text = std::fs::read_to_string(member.file()).unwrap();
            member.write_text(&text.replace("name: plain,", "name: plain, cacheMode: Shadow,"));
        }
        site.roll();
        let first = shadow_since(&site.members[0]);
        assert!(first - began > A_WHILE.as_secs() as i64, "{size} members: from {first}, and counted from {began}");
        assert!(super::is_as_early(site.counted_since(), began));

        sleep(A_WHILE);
        site.roll();
        sleep(A_WHILE / 4);
        assert!(shadow_since(&site.members[0]) - first < 3, "{size} members: a rollout does not begin the week anew");
    }
}

#[test]
fn the_offenders_command_reports_that_the_device_statistics_of_a_killed_member_are_missing() {
    let mut site = Site::start(2, "Enforce");
    let dn = site.slapd.add_user("alice", "right");
    (0..9).for_each(|_| assert_eq!(site.bind(1, &dn, "old"), INVALID_CREDENTIALS));
    assert!(!run(&site.members[0], "offenders").contains("Counted since"));
    site.members[1].crash_and_restart();
    site.wait_until_whole();
    for member in &site.members {
        let said = run(member, "offenders");
        assert!(said.starts_with("No known device") && said.contains("Counted since"), "{said}");
    }
}

#[test]
fn prevented_lockouts_are_reported_as_a_lower_bound_after_stale_binds_on_both_sides_of_a_partition() {
    let lab = Lab::start(&plan(3).section("lockoutPolicy", "maxFailures: 3, windowSeconds: 3600, lockoutSeconds: 0"));
    let users: Vec<_> = (0..30).map(|number| slapd().add_user(&format!("cut-off-{number}"), "right")).collect();
    users.iter().for_each(|dn| assert_eq!(login(lab.pod(0), dn, "right").0, 0));
    let is_lower_bound = || lab.pod(0).ask_api("/api/v1/report")["atLeast"] == true;
    assert!(!is_lower_bound());

    lab.part(&[0, 1], &[2]);
    for (pod, others) in lab.pods().iter().zip([1.0, 1.0, 0.0]) {
        wait::until_true("the partition", SOON, || pod.links("in") == others && pod.links("out") == others);
    }
    for dn in &users {
        [0, 2, 1, 2].iter().for_each(|pod| assert_eq!(login(lab.pod(*pod), dn, "old").0, INVALID_CREDENTIALS));
    }
    assert!(is_lower_bound());
    sleep(A_WHILE);
    lab.network().heal();
    lab.wait_until_whole(SOON);
    wait::until_true("at least", SOON, is_lower_bound);
}
