//! Whether a proxy with several directory servers reports accounts as safe from lockout.

use std::process::Command;

use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, process};
use serde_json::Value;

use crate::{PASSWORD, PATIENT, SOFT_LOCKOUT, add_account};

fn start() -> (Slapd, String) {
    let slapd = Slapd::start(&Settings::default());
    add_account(&slapd);
    let service_account = slapd.add_user("reader", PASSWORD);
    (slapd, service_account)
}

fn status(proxy: &Proxy) -> Value {
    serde_json::from_str(&proxy.get("/api/v1/status").unwrap().1).unwrap()
}

#[test]
fn lockout_protection_is_reported_for_the_server_that_locks_accounts_if_another_server_never_does() {
    let [(lax, service_account), (strict, _)] = [start(), start()];
    front::replace(&mut lax.admin(), "cn=default,ou=policies,dc=example,dc=org", &[("pwdLockout", "FALSE")]);
    let both = Configuration::default().upstream("lax", &lax.endpoint(), "").upstream("strict", &strict.endpoint(), "");
    let reading = Reading::configured(both.section(PATIENT.0, PATIENT.1), &service_account, PASSWORD);
    reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    assert_eq!(status(&reading.proxy)["lockout"]["reason"], "Safe");
}

/// If the standby servers were queried one after the other, their timeouts would add up to far more than the test
/// waits.
#[test]
fn unresponsive_standby_servers_together_delay_the_lockout_protection_status_by_only_one_timeout() {
    let (slapd, service_account) = start();
    let links: Vec<Forwarder> = (0..20).map(|_| Forwarder::start(slapd.endpoint().socket_address())).collect();
    let mut configuration = Configuration::default().upstream("primary", &slapd.endpoint(), "");
    for (number, link) in links.iter().enumerate() {
        link.set(State::Silent);
        configuration = configuration.upstream(&format!("silent-{number}"), &link.endpoint(), "priority: 1");
    }
    let policy = format!("requestTimeoutSeconds: {}", PATIENCE.as_secs().div_ceil(2));
    let configuration = configuration.upstream("last", &slapd.endpoint(), "priority: 1");
    let reading = Reading::configured(configuration.section("upstreamPolicy", &policy), &service_account, PASSWORD);
    wait::until_true("the verdict", 2 * PATIENCE, || reading.proxy.log().contains("the state of accounts can be read"));
    assert_eq!(reading.access_at(21)["reason"], "Readable");
    assert_eq!(reading.proxy.metric("bindproxy_lockout_at_risk", &[]), 0.0);
}

#[test]
fn the_shadow_mode_report_says_that_it_excludes_soft_lockout() {
    let (slapd, service_account) = start();
    let shadow = ("cache", "mode: Shadow");
    for (sections, says) in [(&[shadow, SOFT_LOCKOUT][..], true), (&[shadow], false)] {
        let reading = Reading::with(&slapd, &service_account, PASSWORD, sections);
        let mut command = Command::new(binary());
        let (_, report) = process::outcome(command.args(["report", "--admin", &reading.proxy.admin_url()]));
        assert!(report.contains("0 correct passwords would have been rejected"), "{report}");
        assert_eq!(report.contains("excludes soft lockout"), says, "{report}");
    }
}
