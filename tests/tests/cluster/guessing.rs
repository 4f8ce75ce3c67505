//! A prevented lock beside a member of 64a285f, which has no limit on guessing and skips the events of one, and beside
//! one of 8871b47, which knows no `applications`.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{
    GUESSER, GUESSES, OWNER, RIGHT, Site, WEBMAIL, assert_stopped, guess, guess_through_pods, login_from, pod, start,
};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::releases;
use bindproxy_tests::scrape;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait;
use serde_json::json;

use crate::fixture::SOON;

/// Routine comparisons leave out the facts of the last 3 s.
const UNCOMPARED: Duration = Duration::from_millis(3_200);

/// Members acknowledge a flush only after all earlier gossip.
fn wait_until_heard(member: &Proxy) {
    let unused = json!({ "name": "cn=no such name" });
    let (status, body) = scrape::ask(member.admin_address(), "POST", "/api/v1/flush", &unused).expect("an answer");
    assert_eq!(status, 200, "{body}");
}

fn wait_until_equal(members: &[Proxy; 2]) {
    sleep(UNCOMPARED);
    let agreements =
        || members.each_ref().map(|member| member.metric("bindproxy_cluster_syncs_total", &[("result", "same")]));
    let before = agreements();
    wait::until_true("each member to find the other's tree equal to its own", SOON, || {
        agreements().into_iter().zip(before).all(|(now, before)| now > before)
    });
}

fn start_both([earlier, updated]: [Configuration; 2], files: &Scratch) -> [Proxy; 2] {
    let cluster = Cluster::new(files.path(), "corp", 2);
    let members = [(0, earlier), (1, updated)].map(|(number, configuration)| {
        let member = cluster.member(number).with_seeds(&[cluster.address(0)]).with_coordination("Strict");
        start(&configuration.member(&member, ""))
    });
    members.iter().for_each(|member| member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0));
    members
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_member_without_the_limit_keeps_its_promises_and_the_trees_come_to_rest() {
    let release = releases::since("64a285f")[0];
    let site = Site::start(&Settings::default());
    let files = Scratch::new("members");
    let members = start_both([site.soft_lockout("").program(&release.binary()), site.soft_lockout("")], &files);
    let [earlier, updated] = members.each_ref().map(Proxy::endpoint);
    let [guessed, polled] = ["guessed", "polled"].map(|user| site.add_known_account(user, &updated));

    for number in 0..GUESSES {
        guess(if number % 2 == 0 { &updated } else { &earlier }, &guessed, number..number + 1);
    }
    assert_stopped(&site.slapd, GUESSER, &updated, &guessed);
    assert_eq!(site.slapd.failures(&guessed), 2, "both members keep one budget");
    // At four failures of five, only a password that is known as good is sent, and the earlier member has only heard of it.
    guess(&site.slapd.endpoint(), &guessed, 0..2);
    members.iter().for_each(wait_until_heard);
    assert_eq!([&earlier, &updated].map(|front| login_from(OWNER, front, &guessed, RIGHT)), [0, 0]);
    assert_eq!([&updated, &earlier].map(|front| login_from(OWNER, front, &polled, "stale")), [49, 49]);
    assert_eq!(site.slapd.failures(&polled), 1);

    wait_until_equal(&members);
    assert_stopped(&site.slapd, GUESSER, &updated, &guessed);
    for member in &members {
        assert_eq!(member.metric("bindproxy_cluster_rejected_total", &[]), 0.0);
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_member_without_applications_locks_nobody_keeps_the_limit_and_passes_a_stop_on() {
    let release = releases::since("8871b47")[0];
    let site = Site::start(&Settings::default());
    let files = Scratch::new("members");
    let named = site.soft_lockout("").section("applications", WEBMAIL);
    let mut members = start_both([site.soft_lockout("").program(&release.binary()), named], &files);
    let [earlier, updated] = members.each_ref().map(Proxy::endpoint);
    let [alice, bob] = ["alice", "bob"].map(|user| site.add_known_account(user, &updated));

    // The webmail is stopped at the updated member after 26 guesses at both, and the earlier one allows the rest of 46.
    for number in 0..26 {
        guess_through_pods(&members[number % 2].endpoint(), &bob, number..number + 1);
        wait_until_heard(&members[number % 2]);
    }
    assert_stopped(&site.slapd, OWNER, &updated, &bob);
    guess_through_pods(&earlier, &bob, 26..46);
    assert_stopped(&site.slapd, OWNER, &earlier, &bob);
    assert_eq!(site.slapd.failures(&bob), 3, "both members keep one budget");

    guess_through_pods(&updated, &alice, 0..30);
    wait_until_equal(&members);
    for turn in 0..16 {
        assert_eq!(login_from(pod(turn), &earlier, &alice, RIGHT), 0, "no address is stopped");
    }
    let (_, explained) = ask(&members[1], &alice);
    assert_eq!(explained["stop"]["exceptAt"].as_array().map(Vec::len), Some(1), "{explained}");
    assert_ne!(explained["stop"]["sources"][0]["source"], "::");

    // It has no state file, so all that it knows then has come from the earlier member.
    members[1].restart();
    assert_stopped(&site.slapd, OWNER, &updated, &alice);
    assert_eq!(members[0].metric("bindproxy_cluster_rejected_total", &[]), 0.0);
}
