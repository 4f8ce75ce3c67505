//! `explain` reports NTLM failures as having bypassed the proxy. It does not report failures that way if the PDC
//! emulator has merely added them up from other controllers.

use std::process::Command;

use bindproxy_tests::domain::Domain;
use bindproxy_tests::front;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::reading::{Reading, ask};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Adds a user who is locked at the fifth failure, and returns the DN.
fn add_user(samba: &Samba, user: &str) -> String {
    let dn = samba.add_user(user, "right");
    let policy = [
        ("objectClass", "msDS-PasswordSettings"),
        ("msDS-PasswordSettingsPrecedence", "1"),
        ("msDS-PasswordReversibleEncryptionEnabled", "FALSE"),
        ("msDS-PasswordHistoryLength", "0"),
        ("msDS-PasswordComplexityEnabled", "FALSE"),
        ("msDS-MinimumPasswordLength", "1"),
        ("msDS-MinimumPasswordAge", "0"),
        ("msDS-MaximumPasswordAge", "-1728000000000"),
        ("msDS-LockoutThreshold", "5"),
        ("msDS-LockoutObservationWindow", "-36000000000"),
        ("msDS-LockoutDuration", "-36000000000"),
        ("msDS-PSOAppliesTo", &dn),
    ];
    front::add(&mut samba.admin(), &format!("CN={user},CN=Password Settings Container,CN=System,{DOMAIN}"), &policy);
    dn
}

fn fail_by_ntlm(samba: &Samba, user: &str) {
    let mut search = Command::new("/usr/bin/ldbsearch");
    search.args(["--use-kerberos=off", "--scope=base", "--basedn=", "--user", &format!("EXAMPLE\\{user}%old")]);
    let (status, output) = process::outcome(search.arg(format!("--url=ldap://{}", samba.endpoint().socket_address())));
    assert!(!status.success() && output.contains("data 52e"), "{output}");
}

#[test]
fn a_user_throttled_after_ntlm_failures_is_not_reported_as_a_device_with_an_old_password() {
    let samba = Samba::shared();
    let dn = add_user(samba, "mapped-drive");
    let reading = Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &[("softLockout", "reserve: 2")]);
    (0..4).for_each(|_| fail_by_ntlm(samba, "mapped-drive"));
    assert_eq!(samba.failures(&dn), 4);
    let is_by_ntlm = |line: &&str| line.contains("mapped-drive") && line.contains(r#""passwordType": "NTLMv2""#);
    wait::until_true("the log", PATIENCE, || samba.log().lines().filter(is_by_ntlm).count() == 4);
    (0..3).for_each(|_| assert_eq!(login(&reading.proxy.endpoint(), &dn, "right"), 49));

    let (_, explained) = ask(&reading.proxy, "mapped-drive");
    let steps = explained["nextSteps"].to_string();
    assert!(!steps.contains("Find the device") && !steps.contains("Enter the new password"), "{steps}");
    let sentence = explained["sentence"].as_str().unwrap();
    assert!(sentence.ends_with("The directory counts 4 failures, and bindproxy knows of none."), "{sentence}");
    assert!(explained["finding"] == "heldBack" && explained["devices"][0]["onlyHeldBack"] == true, "{explained}");
    assert!(steps.contains("NT_STATUS_WRONG_PASSWORD") && !steps.contains("4740"), "{steps}");
}

#[test]
fn forwarded_failures_that_the_pdc_emulator_sums_up_are_not_reported_as_bypassing_the_proxy() {
    let samba = Samba::shared();
    let (dn, domain) = (add_user(samba, "summed"), Domain::around(samba));
    let [pdc, second, third] = domain.controllers();
    let configuration = Configuration::in_front_of(&second)
        .upstream("third", &third, "")
        .upstream("pdc", &pdc, "priority: 1")
        .section("upstreamPolicy", PATIENT);
    let reading = Reading::configured(configuration, ADMINISTRATOR, ADMINISTRATOR_PASSWORD);
    for name in [&dn, "EXAMPLE\\summed", "summed@example.test"] {
        assert_eq!(login(&reading.proxy.endpoint(), name, &format!("typo as {name}")), 49);
    }
    assert!(samba.failures(&dn) == 3 && domain.local_failures(&dn) != [0, 0], "the premise");
    let (_, explained) = ask(&reading.proxy, "summed");
    assert!(explained["elsewhere"].is_null(), "{explained}");

    (0..2).for_each(|_| fail_by_ntlm(samba, "summed"));
    let (_, explained) = ask(&reading.proxy, "summed");
    let numbers = ["directoryFailures", "knownFailures"].map(|field| explained["elsewhere"][field].as_u64());
    assert_eq!(numbers, [Some(5), Some(3)], "{explained}");
}
