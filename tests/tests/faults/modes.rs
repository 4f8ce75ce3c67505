//! `status` shows the cache mode (such as shadow mode) of each cluster member, because each has its own configuration
//! file.

use std::process::Command;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};

/// Waits until `status` shows these cache modes for this member and the other one, and returns its warning about them.
fn warning_at(proxy: &Proxy, own: &str, other: &str) -> Option<String> {
    let status = wait::until(&format!("the modes {own} and {other}"), PATIENCE, || {
        let status = process::run(Command::new(binary()).args(["status", "--admin", &proxy.admin_url()]));
        let shows_own = status.lines().any(|line| line.split_whitespace().eq(["mode", own]));
        (shows_own && status.trim_end().ends_with(other)).then_some(status)
    });
    status.lines().find(|line| line.contains("run in different modes")).map(str::to_owned)
}

#[test]
fn status_warns_until_a_change_of_the_cache_mode_has_reached_every_member() {
    let (files, directory) = (Scratch::new("modes"), Endpoint::tcp(ports::free_address()));
    let cluster = Cluster::new(files.path(), "corp", 2);
    let member = |number, name: &str, mode: &str| {
        let member = cluster.member(number).named(name).with_seeds(&[cluster.address(0)]);
        Configuration::in_front_of(&directory).member(&member, &format!("mode: {mode}"))
    };
    let [first, second] = [member(0, "first", "Shadow").start(), member(1, "second", "Shadow").start()];
    assert_eq!(warning_at(&first, "Shadow", "Shadow"), None);

    first.reconfigure(&member(0, "first", "Enforce"));
    let warning = warning_at(&first, "Enforce", "Shadow").expect("a warning");
    assert!(warning.contains("(first: Enforce, second: Shadow)"), "{warning}");
    assert!(warning_at(&second, "Shadow", "Enforce").is_some());

    second.reconfigure(&member(1, "second", "Enforce"));
    assert_eq!(warning_at(&first, "Enforce", "Enforce"), None);
}

#[test]
fn one_listener_in_shadow_mode_makes_status_report_a_mixed_cache_mode() {
    let trial = format!("name: trial, address: '{}', cacheMode: Shadow", ports::free_address());
    let proxy = Configuration::in_front_of(&Endpoint::tcp(ports::free_address())).listener(&trial).start();
    let (_, status) = proxy.get("/api/v1/status").expect("an answer");
    assert!(status.contains(r#""mode":"mixed""#), "{status}");
}
