//! Which lockout data 389 DS hides from the service account, how its local password policies apply, and when it
//! considers an account locked.

use std::time::Duration;

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::directory_server_389::{DirectoryServer389, PEOPLE};
use bindproxy_tests::front;
use bindproxy_tests::guessing::block_ends_with_the_lock_time;
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};
use parking_lot::MutexGuard;

use crate::{PASSWORD, PATIENT, SOFT_LOCKOUT, TURN_AT_389};

/// A 389 DS with a lockout threshold of 3, and a service account with the recommended access rules.
struct Setting {
    server: &'static DirectoryServer389,
    service_account: String,
    /// Entries that this test added, which other tests must not find.
    added: Vec<String>,
    _turn: MutexGuard<'static, ()>,
}

impl Setting {
    fn new(service_account: &str) -> Self {
        let server = DirectoryServer389::shared();
        let turn = TURN_AT_389.lock();
        let policy = [
            ("passwordLockout", "on"),
            ("passwordMaxFailure", "3"),
            ("passwordResetFailureCount", "3600"),
            ("nsslapd-pwpolicy-local", "on"),
        ];
        front::replace(&mut server.admin(), "cn=config", &policy);
        // Add another account. Reading its own entry does not show that the service account can read other accounts,
        // and no earlier test may have added one.
        server.add_user(&format!("beside-{service_account}"), "right");
        let setting = Self {
            server,
            service_account: server.add_user(service_account, PASSWORD),
            added: Vec::new(),
            _turn: turn,
        };
        setting
            .add_rule(PEOPLE, &grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(&setting.service_account)));
        setting.add_rule("cn=config", &grant::configuration_rule(&setting.service_account));
        setting
    }

    fn add_rule(&self, dn: &str, rule: &str) {
        self.server.modify(dn, &[(Change::Add, "aci", &[rule.as_bytes()])]);
    }

    fn hide(&self, dn: &str, attribute: &str) {
        let who = &self.service_account;
        self.add_rule(
            dn,
            &format!(r#"(targetattr="{attribute}")(version 3.0; acl "no"; deny (all) userdn="ldap:///{who}";)"#),
        );
    }

    /// Adds an account with a local password policy, and returns the DNs of the account and the policy.
    fn add_under(&mut self, name: &str, settings: &[(&str, &str)]) -> (String, String) {
        let (dn, policy) = (self.server.add_user(name, "right"), format!("cn={name},{PEOPLE}"));
        let classes = [("objectClass", "ldapsubentry"), ("objectClass", "passwordpolicy")];
        front::add(&mut self.server.admin(), &policy, &[&classes, settings].concat());
        front::replace(&mut self.server.admin(), &dn, &[("pwdpolicysubentry", &policy)]);
        self.added.extend([dn.clone(), policy.clone()]);
        (dn, policy)
    }

    fn proxy(&self) -> Reading {
        Reading::with(self.server, &self.service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT])
    }
}

impl Drop for Setting {
    fn drop(&mut self) {
        let mut admin = self.server.admin();
        self.added.iter().for_each(|dn| drop(admin.ask(&request::delete(dn))));
    }
}

#[test]
fn a_new_password_ends_a_lockout_although_the_unlock_time_stays_in_the_entry() {
    let setting = Setting::new("lock-reader");
    let (server, reading) = (setting.server, setting.proxy());
    let dn = server.add_user("helped", "former");
    server.lock(&dn);
    assert_eq!(reading.explain(&dn)["account"]["locked"], true);
    server.modify(&dn, &[(Change::Replace, "userPassword", &[b"present"])]);
    assert!(!server.values(&dn, "accountUnlockTime").is_empty());
    assert_eq!(reading.explain(&dn)["account"]["locked"], false);
    reading.guess(&dn, 8);
    assert!(reading.explain(&dn)["account"]["failures"] == server.failures(&dn));
    assert_eq!(login(&server.endpoint(), &dn, "present"), 0);
}

/// 389 DS stores only the end of the observation window. The proxy (to decide when throttling ends), `explain`, and the
/// simulation's model all derive the time of the first failure from it.
#[test]
fn only_the_first_failure_sets_the_end_of_the_observation_window() {
    const FAR: &[u8] = b"20990101000000Z";
    let setting = Setting::new("window-reader");
    let (server, dn) = (setting.server, setting.server.add_user("dated", "right"));
    let is_set_by = |failure| {
        server.modify(&dn, &[(Change::Replace, "retryCountResetTime", &[FAR])]);
        assert_eq!(login(&server.endpoint(), &dn, "wrong"), 49);
        server.assert_failures(&dn, failure);
        server.values(&dn, "retryCountResetTime") != [FAR]
    };
    assert_eq!([1, 2].map(is_set_by), [true, false]);
}

#[test]
fn a_local_password_policy_has_its_own_lockout_threshold_and_password_change_tracking() {
    let mut setting = Setting::new("local-reader");
    let server = setting.server;
    server.modify(&server.add_user("tracked", "former"), &[(Change::Replace, "userPassword", &[b"present"])]);
    front::replace(&mut server.admin(), "cn=config", &[("passwordLockout", "off")]);
    let (dn, policy) = setting.add_under("local", &[("passwordLockout", "on"), ("passwordMaxFailure", "5")]);
    let reading = setting.proxy();
    assert_eq!(reading.safety()["maxFailures"], 5);
    reading.guess(&dn, 8);
    assert!((2..=3).contains(&server.failures(&dn)) && !server.locked(&dn));
    server.modify(&dn, &[(Change::Replace, "userPassword", &[b"present"])]);
    let account = &reading.explain(&dn)["account"];
    assert!(account["entryChanged"].is_string() && account["maxFailures"] == 5, "{account}");
    assert_eq!(login(&server.endpoint(), &dn, "wrong"), 49);
    server.assert_failures(&dn, 1);
    assert!(reading.explain(&dn)["account"]["lastFailureSecondsAgo"].as_u64() < Some(600));

    setting.hide(&policy, "passwordLockout");
    let reading = setting.proxy();
    assert_eq!(reading.safety()["gap"], "HiddenPolicy");
    assert_eq!(check(&reading.proxy).0, Some(1));

    front::replace(&mut server.admin(), "cn=config", &[("nsslapd-pwpolicy-local", "off")]);
    assert_eq!(setting.proxy().safety()["reason"], "NoLockout");
}

#[test]
fn an_attacker_is_blocked_for_the_lockout_duration_of_a_local_policy() {
    let mut setting = Setting::new("stop-reader");
    let brief = [
        ("passwordLockout", "on"),
        ("passwordMaxFailure", "5"),
        ("passwordUnlock", "on"),
        ("passwordLockoutDuration", "6"),
    ];
    let (dn, _) = setting.add_under("stopped", &brief);
    let reading = setting.proxy();
    assert_eq!(reading.safety()["reason"], "Safe");
    block_ends_with_the_lock_time(setting.server, &reading.proxy.endpoint(), &dn, Duration::from_secs(6));
}

#[test]
fn an_attribute_that_is_hidden_for_one_account_is_not_treated_as_absent() {
    let mut setting = Setting::new("partial-reader");
    let server = setting.server;
    for (attribute, gap) in [
        ("passwordRetryCount", "HiddenCounter"),
        ("retryCountResetTime", "HiddenCounter"),
        ("accountUnlockTime", "HiddenLock"),
        ("pwdpolicysubentry", "HiddenPolicy"),
    ] {
        let reading = setting.proxy();
        assert_eq!(reading.safety()["reason"], "Safe", "{attribute}");
        let dn = server.add_user(&format!("without-{attribute}"), "right");
        setting.added.push(dn.clone());
        setting.hide(&dn, attribute);
        assert_eq!(login(&reading.proxy.endpoint(), &dn, "right"), 0);
        reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
        wait::until_true(attribute, PATIENCE, || reading.safety()["gap"] == gap);
        assert_eq!(server.admin().ask(&request::delete(&dn)).code(), 0);
    }
}

#[test]
fn an_account_created_by_dsidm_can_be_read() {
    let mut setting = Setting::new("class-reader");
    let base = "ou=staff,dc=example,dc=org";
    let (dn, mut admin) = (format!("uid=modern,{base}"), setting.server.admin());
    let service_account = setting.server.add_user("staff-reader", PASSWORD);
    let rule = grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(&service_account));
    front::add(&mut admin, base, &[("objectClass", "organizationalUnit"), ("aci", &rule)]);
    let classes = ["nsPerson", "nsAccount", "nsOrgPerson"].map(|class| ("objectClass", class));
    let names = [("cn", "modern"), ("displayName", "Modern"), ("userPassword", "right")];
    front::add(&mut admin, &dn, &[&classes[..], &names].concat());
    setting.added.extend([dn.clone(), base.to_owned()]);
    let reading = Reading::with(setting.server, &service_account, PASSWORD, &[PATIENT]);
    let (status, output) = check(&reading.proxy);
    assert_eq!(status, Some(0), "{output}");
    assert_eq!(reading.explain(&dn)["account"]["failures"], 0);
}
