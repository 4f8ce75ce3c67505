//! What the proxy reads from FreeIPA. The tests compare it with the answer of the scripted FreeIPA lockout plugin.

use bindproxy_tests::free_ipa::{FreeIpa, LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES, time_after};
use bindproxy_tests::front;
use bindproxy_tests::proxy::PATIENT;
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

fn reading(ipa: &FreeIpa, service_account: &str, permissions: &[&str]) -> Reading {
    let service_account = ipa.add_user(service_account, "reader-password");
    permissions.iter().for_each(|attributes| ipa.permit(&service_account, attributes));
    let patient = ("upstreamPolicy", PATIENT);
    Reading::before(&ipa.endpoint(), &service_account, "reader-password", &[("softLockout", "reserve: 2"), patient])
}

/// Adds an account that 5 failures in an hour lock for ten minutes.
fn add_account(ipa: &FreeIpa, name: &str) -> String {
    let dn = ipa.add_user(name, "right");
    front::replace(&mut ipa.admin(), &dn, &[("krbPwdPolicyReference", &ipa.add_policy(name, 5, 3600, 600))]);
    dn
}

#[test]
fn guesses_under_both_names_of_an_account_leave_it_unlocked() {
    let ipa = FreeIpa::shared();
    let dn = add_account(ipa, "two-trees");
    let reading = reading(ipa, "two-trees-reader", &[LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES]);
    let (status, output) = check(&reading.proxy);
    assert_eq!(status, Some(0), "{output}");
    reading.guess(&FreeIpa::compat_dn("two-trees"), 6);
    reading.guess(&dn, 6);
    let account = || reading.explain(&FreeIpa::compat_dn("two-trees"))["account"].clone();
    wait::until_true("the same count", PATIENCE, || account()["failures"] == ipa.failures(&dn));
    assert!(account()["maxFailures"] == 5 && account()["passwordChanged"].is_string(), "{}", account());
    assert!(ipa.failures(&dn) > 0 && !ipa.locked(&dn));
}

#[test]
fn a_lockout_is_derived_from_the_failure_count_the_timestamps_and_the_policy() {
    let ipa = FreeIpa::shared();
    let dn = add_account(ipa, "derived");
    let reading = reading(ipa, "derived-reader", &[LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES]);
    for (count, failed_ago, unlocked_ago, locked, failures) in [
        ("4", 10, 9000, false, 4),
        ("5", 10, 9000, true, 5),
        ("5", 10, 5, false, 5),
        ("5", 700, 9000, false, 5),
        ("5", 4000, 9000, false, 0),
    ] {
        let [failed, unlocked] = [failed_ago, unlocked_ago].map(|ago| time_after(-ago));
        let state = [("krbLoginFailedCount", count), ("krbLastFailedAuth", &failed), ("krbLastAdminUnlock", &unlocked)];
        front::replace(&mut ipa.admin(), &dn, &state);
        let account = &reading.explain(&dn)["account"];
        assert!(account["locked"] == locked && account["failures"] == failures, "{state:?}: {account}");
        assert_eq!(login(&ipa.endpoint(), &dn, "right"), if locked { 53 } else { 0 }, "{state:?}");
    }
}

#[test]
fn each_missing_permission_is_reported() {
    let ipa = FreeIpa::shared();
    add_account(ipa, "unpermitted");
    for (service_account, permission, words) in [
        ("policy-reader", POLICY_ATTRIBUTES, "hides how many failed binds"),
        ("login-reader", LOGIN_ATTRIBUTES, "hides a lockout policy"),
    ] {
        let reading = reading(ipa, service_account, &[permission]);
        let (status, output) = check(&reading.proxy);
        assert!(status == Some(1) && output.contains(words), "{output}");
        assert!(output.contains("System: Read User Kerberos Login Attributes"), "{output}");
        assert!(output.contains("--permissions=bindproxy; ipa role-add"), "{output}");
        assert!(reading.safety()["reason"] != "Safe" && reading.safety()["reason"] != "NoLockout");
    }
}

#[test]
fn with_the_permission_that_check_prints_an_application_account_is_never_throttled() {
    let ipa = FreeIpa::shared();
    add_account(ipa, "beside-wiki");
    let application = ipa.add_system_account("wiki", "right");
    let reading = reading(ipa, "wiki-reader", &[LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES]);
    let (status, output) = check(&reading.proxy);
    assert!(status == Some(0) && output.contains("system accounts of"), "{output}");

    ipa.permit_as_printed(&FreeIpa::dn("wiki-reader"), &output);
    let (status, output) = check(&reading.proxy);
    assert!(status == Some(0) && !output.contains("system accounts of"), "{output}");
    reading.guess(&application, 10);
    assert_eq!(login(&reading.proxy.endpoint(), &application, "right"), 0);
    for reason in ["unreadable", "unresolved_name"] {
        assert_eq!(reading.proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", reason)]), 0.0);
    }
}
