//! Help desk statistics outlive the members that counted them, and any loss is reported.

mod caveats;
mod missed_handover;
mod site;

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::request::Change;
use bindproxy_tests::{releases, wait};
use rustix::process::Signal;
use serde_json::json;

use self::site::{INVALID_CREDENTIALS, PHONE, Site};
use crate::fixture::SOON;

/// Times are reported in whole seconds, and a start time that another member handed over is late by its transfer delay.
/// After this wait, a later start time of the statistics is distinguishable from an earlier one.
const A_WHILE: Duration = Duration::from_secs(4);

fn is_as_early(since: i64, began: i64) -> bool {
    (since - began).abs() < 3
}

#[test]
fn the_shadow_mode_report_and_the_recorded_causes_of_lockouts_survive_a_rolling_update() {
    let mut site = Site::start(3, "Shadow");
    let began = site.counted_since();
    sleep(A_WHILE);
    for (member, dn) in site.add_people("early", 3).iter().enumerate() {
        assert_eq!(site.bind(member, dn, "next"), INVALID_CREDENTIALS);
        site.slapd.modify(dn, &[(Change::Replace, "userPassword", &[b"next"])]);
        assert_eq!(site.bind(member, dn, "next"), 0);
    }
    let users = site.add_people("locked", 30);
    site.poll(&users, 5);
    assert!(users.iter().all(|dn| site.slapd.locked(dn)));
    let before = site.report();
    assert_eq!(before["shadow"]["lockouts"]["total"], 30);
    assert_eq!(before["shadow"]["rightPasswords"], 3);

    site.roll();
    let after = site.report();
    assert_eq!([&after["shadow"], &after["byDay"]], [&before["shadow"], &before["byDay"]]);
    assert!(is_as_early(site.counted_since(), began));
    for dn in &users {
        let explained = site.explain(dn);
        assert_eq!(explained["finding"], "lockedByOldPassword", "{explained}");
    }

    // The proxy searches the directory for locked accounts once a minute, and one second after it starts.
    wait::until_true("the events of the locks", SOON * 3, || site.events("account-locked").len() >= 30);
    site.roll();
    sleep(A_WHILE);
    assert_eq!(site.events("account-locked").len(), 30);
}

#[test]
fn cluster_lockout_counts_and_device_statistics_survive_a_rolling_update_and_scaling_down() {
    let mut site = Site::start(3, "Enforce");
    let began = site.counted_since();
    let users = site.add_people("owner", 60);
    site.poll(&users, 3);
    sleep(A_WHILE);
    site.roll();
    let explained = site.explain(&users[0]);
    let phone = &explained["devices"][0];
    assert_eq!(explained["finding"], "oldPassword");
    assert_eq!(json!([phone["source"], phone["suppressed"], phone["forwarded"]]), json!([PHONE, 2, 1]));
    assert!(phone["firstSeenSecondsAgo"].as_u64().unwrap() >= A_WHILE.as_secs());

    let typists = site.add_people("typist", 5);
    for dn in typists.iter().cycle().take(5 * 8) {
        assert_eq!([site.bind(0, dn, "rihgt"), site.bind(1, dn, "right")], [INVALID_CREDENTIALS, 0]);
    }
    site.poll(&users, 3);
    let share = |member: &Proxy| member.metric("bindproxy_cluster_lockouts_prevented_total", &[]);
    let prevented = || site.members.iter().map(share).sum::<f64>();
    wait::until_true("the lockouts", SOON, || prevented() >= 60.0);
    assert_eq!(prevented(), 60.0);

    let mut leaving = site.members.split_off(1);
    leaving.iter().for_each(Proxy::terminate);
    leaving.iter_mut().for_each(|member| assert!(member.wait(SOON).success()));
    let binds = 60 * 6 + 5 * 8;
    assert_eq!(site.failed_binds(), binds);
    assert_eq!(site.report()["total"]["lockoutsPrevented"], 60);
    assert!(is_as_early(site.counted_since(), began));
    assert!(users.iter().all(|dn| site.slapd.failures(dn) == 1));

    site.members[0].terminate();
    site.members[0].wait(SOON);
    let counts = site.events("bind-refused").into_iter().map(|event| event["bindproxy"]["count"].as_u64().unwrap());
    assert_eq!(counts.sum::<u64>(), binds);
    let with_logins = site.events("bind");
    assert!(with_logins.iter().any(|event| event["event"]["outcome"] == "success"));
    assert!(with_logins.iter().all(|event| event["bindproxy"]["application"] == "Mail"));
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn members_of_this_build_and_of_the_previous_release_add_up_and_hand_over_their_statistics() {
    let mut site = Site::start(2, "Enforce");
    let began = site.counted_since();
    let previous = releases::previous().binary();
    let mut users = Vec::new();
    for (member, program) in [(1, &previous), (0, &previous), (1, &binary()), (0, &binary())] {
        site.members[member].set_program(program);
        site.members[member].restart();
        site.wait_until_whole();
        let added = site.add_people(&format!("owner-{}", users.len()), 4);
        site.poll(&added, 6);
        users.extend(added);
        wait::until_true("the lockouts", SOON, || site.report()["total"]["lockoutsPrevented"] == users.len());
        assert_eq!(site.failed_binds(), 6 * users.len() as u64);
        for dn in &users {
            let phone = &site.explain(dn)["devices"][0];
            assert_eq!(json!([phone["source"], phone["suppressed"], phone["forwarded"]]), json!([PHONE, 5, 1]));
        }
    }
    assert!(is_as_early(site.counted_since(), began));
}

#[test]
fn statistics_lost_in_a_crash_are_still_reported_as_missing_after_the_next_rolling_update() {
    let mut site = Site::start(3, "Enforce");
    let began = site.counted_since();
    assert!(site.explain("for-the-survey")["recordedForSeconds"].as_u64().unwrap() < 600);
    let dn = site.slapd.add_user("alice", "right");
    (0..9).for_each(|_| assert_eq!(site.bind(2, &dn, "old"), INVALID_CREDENTIALS));
    sleep(A_WHILE);
    site.members[2].crash_and_restart();
    site.wait_until_whole();
    for _ in 0..2 {
        assert!(!is_as_early(site.counted_since(), began));
        let sentence = site.explain(&dn)["sentence"].to_string();
        assert!(sentence.contains("No old password is known, but bindproxy has a full record of only"), "{sentence}");
        site.roll();
    }
}

#[test]
fn a_member_that_hangs_or_dies_while_statistics_are_handed_over_causes_no_extra_failed_bind_or_count() {
    const INVENTED: u64 = 2_000;
    let mut site = Site::start(3, "Enforce");
    let users = site.add_people("owner", 10);
    let mut sent = 0;
    for signal in [Signal::STOP, Signal::KILL] {
        site.poll(&users, 3);
        let mut attacker = site.members[2].endpoint().connect();
        for number in 0..INVENTED {
            assert_eq!(attacker.bind(&format!("uid={number},dc=example,dc=org"), "guess"), INVALID_CREDENTIALS);
        }
        drop(attacker);
        sent += 30 + INVENTED;
        sleep(A_WHILE);
        let before = site.counted_since();
        let counted = site.failed_binds();

        // Identify the member that takes over the statistics by the device data that it receives.
        let received = |member: &Proxy| member.metric("bindproxy_cluster_bytes_total", &[("direction", "in")]);
        let earlier = [0, 1].map(|at| received(&site.members[at]));
        site.members[2].terminate();
        let watch = wait::Stopwatch::start();
        let mut polls = (0..2).cycle().take_while(|_| watch.elapsed() < SOON);
        let heir = polls.find(|&at| received(&site.members[at]) > earlier[at] + 10_000.0).unwrap();
        site.members[heir].process().signal(signal);
        assert!(site.members[2].wait(Duration::from_secs(25)).success(), "within drain.timeoutSeconds");
        if signal == Signal::KILL {
            site.members[heir].crash_and_restart();
        } else {
            site.members[heir].process().thaw();
        }
        site.members[2].start_again();
        site.wait_until_whole();

        let after = site.failed_binds();
        assert!(after <= counted && counted <= sent, "{after} of {counted} of {sent}");
        assert!(after == counted || !is_as_early(site.counted_since(), before), "a loss is admitted");
        for device in site.report()["devices"]["offenders"].as_array().unwrap() {
            let rounds = sent / INVENTED;
            let most = if device["name"].as_str().unwrap().contains("owner") { 3 * rounds } else { rounds };
            let [refused, forwarded, overcount] =
                ["suppressed", "forwarded", "overcount"].map(|it| device[it].as_u64().unwrap_or(0));
            assert!(refused + forwarded - overcount <= most, "{device}");
        }
    }
    site.poll(&users, 3);
    assert!(users.iter().all(|dn| site.slapd.failures(dn) == 1));
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_single_proxy_keeps_its_statistics_in_a_state_file_that_an_earlier_release_can_read() {
    let mut site = Site::start(1, "Enforce");
    let began = site.counted_since();
    let users = site.add_people("owner", 2);
    site.poll(&users, 6);
    sleep(A_WHILE);
    let expected = json!({"refused": 10, "forwarded": 2, "lockoutsPrevented": 2});
    for _ in 0..2 {
        site.roll();
        assert_eq!((&site.report()["total"], site.counted_since()), (&expected, began));
    }
    site.members[0].crash_and_restart();
    site.wait_until_whole();
    assert_eq!(site.report()["total"], expected);
    assert!(!is_as_early(site.counted_since(), began));

    for program in [releases::previous().binary(), binary()] {
        site.members[0].set_program(&program);
        site.roll();
        site.poll(&users, 1);
        assert!(users.iter().all(|dn| site.slapd.failures(dn) == 1));
    }
}
