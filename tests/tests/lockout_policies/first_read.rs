//! What the proxy says before it has read the directory, and when that read finds no account.

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::Value;

use crate::{PASSWORD, SOFT_LOCKOUT, add_account};

#[test]
fn a_server_that_has_not_answered_yet_is_reported_as_pending_not_unprotected() {
    let slapd = Slapd::start(&Settings::default());
    let service_account = slapd.add_user("reader", PASSWORD);
    add_account(&slapd);
    slapd.process().freeze();
    let policy = ("lockoutPolicy", "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0");
    let patient = ("upstreamPolicy", "requestTimeoutSeconds: 60, healthCheck: {failureThreshold: 20}");
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, policy, patient]);
    let upstream = || {
        let (_, body) = reading.proxy.get("/statusz").expect("an answer");
        serde_json::from_str::<Value>(&body).expect("JSON")["upstreams"][0].take()
    };
    let before = upstream();
    assert!(before["up"] == true && before["pending"] == true, "{before}");
    assert_eq!(before["lockout"]["reason"], "Pending");

    slapd.process().thaw();
    assert_eq!(reading.safety()["reason"], "Safe");
    wait::until_true("the first health check", PATIENCE, || upstream()["pending"].is_null());
    assert_eq!(upstream()["reason"], "Healthy");
}

#[test]
fn for_a_mistyped_base_dn_the_check_command_suggests_checking_base_dns_as_well_as_access_rules() {
    let slapd = Slapd::start(&Settings::default());
    add_account(&slapd);
    let check_with = |unit: &str| {
        let bases = format!("baseDNs: ['ou={unit},dc=example,dc=org']");
        check(&Configuration::in_front_of(&slapd.endpoint()).section("directory", &bases).start())
    };
    let (status, output) = check_with("peple");
    assert_eq!(status, Some(1), "{output}");
    assert!(output.contains("directory.baseDNs is set, check that the accounts are below"), "{output}");
    assert!(output.contains(&grant::rule(Kind::OpenLdap, &grant::Grantee::usual(""))), "{output}");
    let (status, output) = check_with("people");
    assert_eq!(status, Some(0), "{output}");
}
