//! Which lockout data slapd hides from the service account, and which of its password policies applies to an account.

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, releases};

use crate::{PASSWORD, PATIENT, SOFT_LOCKOUT};

const DEFAULT: &str = "cn=default,ou=policies,dc=example,dc=org";
const OPEN: &str = "to * by * read";

/// Starts a server whose default policy locks after 9 failures.
fn start(settings: &Settings) -> (Slapd, String) {
    let slapd = Slapd::start(settings);
    front::replace(&mut slapd.admin(), DEFAULT, &[("pwdMaxFailure", "9"), ("pwdMustChange", "FALSE")]);
    let service_account = slapd.add_user("reader", PASSWORD);
    (slapd, service_account)
}

fn with_rule(rule: &str) -> (Slapd, String) {
    start(&Settings { access: vec![rule.to_owned(), OPEN.to_owned()], ..Settings::default() })
}

/// Adds an account with a policy of its own, and returns its DN.
fn add_under(slapd: &Slapd, name: &str, settings: &[(&str, &str)]) -> String {
    let policy = format!("cn={name},ou=policies,dc=example,dc=org");
    let always = [("objectClass", "person"), ("objectClass", "pwdPolicy"), ("sn", name), ("pwdAttribute", "2.5.4.35")];
    front::add(&mut slapd.admin(), &policy, &[&always, settings].concat());
    slapd.add_user_with(name, "right", &[("pwdPolicySubentry", &policy)])
}

#[test]
fn one_unreadable_lockout_attribute_fails_the_check_command_and_accounts_are_reported_as_unprotected() {
    for (attribute, right, gap, words) in [
        ("pwdFailureTime", "none", "HiddenCounter", "hides how many failed binds"),
        ("pwdFailureTime", "search", "HiddenCounter", "hides how many failed binds"),
        ("pwdAccountLockedTime", "compare", "HiddenLock", "hides whether an account is locked"),
        ("pwdChangedTime", "none", "HiddenChange", "hides when the password"),
    ] {
        let (slapd, service_account) = with_rule(&format!("to attrs={attribute} by self read by * {right}"));
        let dn = slapd.add_user("alice", "right");
        assert_eq!(login(&slapd.endpoint(), &dn, "wrong"), 49);
        let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
        assert_eq!(reading.safety()["gap"], gap, "{attribute}");
        assert_eq!(reading.proxy.metric("bindproxy_lockout_safe", &[]), 0.0);
        assert_eq!(reading.access()["reason"], "NoRights");
        let (status, output) = check(&reading.proxy);
        assert!(status == Some(1) && output.contains(words), "{output}");
        assert!(output.contains(&grant::rule(Kind::OpenLdap, &grant::Grantee::usual(&service_account))), "{output}");
        let account = &reading.explain(&dn)["account"];
        assert_eq!(account["failuresHidden"] == true, gap == "HiddenCounter", "{account}");
        assert_eq!(account["lockHidden"] == true, gap == "HiddenLock", "{account}");
        assert_eq!(account["failures"] == slapd.failures(&dn), gap != "HiddenCounter", "{account}");
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_access_rule_documented_in_each_release_protects_accounts_and_passes_the_check_command() {
    for release in releases::all() {
        // The guide has the rule as LDIF with folded lines.
        let guide = release.file("docs/prepare-openldap.md").replace(",\n ", ",");
        let mut rules = guide.lines().filter_map(|line| line.strip_prefix("olcAccess: {0}"));
        let attributes = rules.find(|line| line.starts_with("to attrs=entry,")).expect("the rule");
        let rule = format!("{attributes} by dn.exact={} read by * break", Slapd::dn("reader"));
        let access = vec![rule, "to * by anonymous auth by * none".to_owned()];
        let global = "access to dn.base=\"\" by * read";
        let (slapd, service_account) = start(&Settings { access, global, ..Settings::default() });
        let strict = add_under(&slapd, "four", &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "4")]);
        let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
        assert_eq!(reading.safety()["reason"], "Safe", "{release}");
        reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
        let (status, output) = check(&reading.proxy);
        assert_eq!(status, Some(0), "{release}: {output}");
        let warns = output.contains("hides which policy")
            && output.contains(&grant::rule(Kind::OpenLdap, &grant::Grantee::usual(&service_account)));
        assert_eq!(warns, !attributes.contains("pwdPolicySubentry"), "{release}: {output}");
        // No release's access rule reveals which of the two policies is the default, so with each rule the proxy
        // assumes the stricter policy.
        assert!(output.contains("for such an account lasts 1440 min"), "{release}: {output}");
        reading.guess(&strict, 12);
        assert!(!slapd.locked(&strict) && slapd.failures(&strict) > 0, "{release}");
    }
}

#[test]
fn the_check_command_fails_if_pwd_policy_subentry_is_hidden_and_one_policy_is_unreadable() {
    let hidden = ["to attrs=pwdPolicySubentry by * none", "to filter=(sn=closed) attrs=pwdLockout by * search", OPEN];
    let settings = Settings { access: hidden.map(str::to_owned).to_vec(), ..Settings::default() };
    let (slapd, service_account) = start(&settings);
    add_under(&slapd, "closed", &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "2")]);
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(reading.safety()["gap"], "HiddenPolicy");
    assert_eq!(check(&reading.proxy).0, Some(1));
}

#[test]
fn a_failure_count_hidden_for_one_account_is_detected_at_login_and_non_account_entries_are_ignored() {
    let only = "to filter=(|(uid=secret)(!(uid=*))) attrs=pwdFailureTime by * none";
    let (slapd, service_account) = with_rule(only);
    let alice = slapd.add_user("alice", "right");
    add_under(&slapd, "same", &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "9")]);
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    let policy = "cn=same,ou=policies,dc=example,dc=org";
    for entry in ["cn=Subschema", PEOPLE, DEFAULT, policy, &Slapd::dn("nobody")] {
        reading.guess(entry, 1);
    }
    assert_eq!(reading.proxy.metric("bindproxy_account_reads_total", &[("result", "ok")]), 0.0);
    assert_eq!(reading.proxy.metric("bindproxy_account_reads_total", &[("result", "hidden")]), 0.0);

    let reads = || reading.proxy.metric("bindproxy_account_reads_total", &[("result", "ok")]);
    let searches = || slapd.logged(&format!("SRCH base=\"{alice}\"")) as f64;
    reading.guess(&alice, 2);
    let before = (reads(), searches());
    reading.guess(&alice, 4);
    assert!(reads() > before.0);
    assert_eq!(searches() - before.1, reads() - before.0, "one search for each read");
    assert_eq!(reading.safety()["reason"], "Safe");

    assert_eq!(login(&reading.proxy.endpoint(), &slapd.add_user("secret", "right"), "right"), 0);
    reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
    assert_eq!(reading.safety()["gap"], "HiddenCounter");
    assert_eq!(reading.explain(&alice)["account"]["failures"], slapd.failures(&alice));
}

#[test]
fn soft_lockout_limits_the_failures_of_each_account_by_its_own_policy() {
    let (slapd, service_account) = start(&Settings::default());
    let [four, seven, never] = [("four", "TRUE", "4"), ("seven", "TRUE", "7"), ("never", "FALSE", "3")]
        .map(|(name, locks, most)| add_under(&slapd, name, &[("pwdLockout", locks), ("pwdMaxFailure", most)]));
    let usual = slapd.add_user("usual", "right");
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    for (dn, threshold) in [(&four, 4), (&seven, 7), (&usual, 4)] {
        assert_eq!(reading.explain(dn)["account"]["maxFailures"], threshold, "{dn}");
        reading.guess(dn, 12);
        assert!(!slapd.locked(dn) && (threshold - 3..=threshold - 2).contains(&slapd.failures(dn)), "{dn}");
    }
    reading.guess(&never, 12);
    assert!(slapd.locked(&never), "slapd writes the lock that it ignores");
    assert_eq!(reading.explain(&never)["account"]["locked"], false);
    assert_eq!(login(&reading.proxy.endpoint(), &never, "right"), 0);
    let (status, output) = check(&reading.proxy);
    assert!(status == Some(0) && output.contains("set lockoutPolicy to the default policy"), "{output}");

    let written = ("lockoutPolicy", "maxFailures: 9, windowSeconds: 0, lockoutSeconds: 0");
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT, written]);
    assert_eq!([&four, &usual].map(|dn| reading.explain(dn)["account"]["maxFailures"].clone()), [4, 9]);
}

#[test]
fn the_default_policy_is_read_from_cn_config_if_that_is_readable() {
    let global = "database config\naccess to * by users read";
    let (slapd, service_account) = start(&Settings { global, ..Settings::default() });
    add_under(&slapd, "four", &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "4")]);
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(reading.explain(&slapd.add_user("usual", "right"))["account"]["maxFailures"], 9);
}

#[test]
fn a_configured_policy_does_not_cover_an_account_whose_own_policy_is_hidden() {
    let closed = "to dn.base=cn=closed,ou=policies,dc=example,dc=org";
    for rule in [format!("{closed} by * none"), format!("{closed} attrs=pwdLockout by * search")] {
        let (slapd, service_account) = with_rule(&rule);
        add_under(&slapd, "closed", &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "2")]);
        let written = ("lockoutPolicy", "maxFailures: 9, windowSeconds: 0, lockoutSeconds: 0");
        let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT, written]);
        assert_eq!(reading.safety()["gap"], "HiddenPolicy", "{rule}");
        assert_eq!(check(&reading.proxy).0, Some(1));
    }
}

#[test]
fn the_proxy_reports_when_it_reduces_the_soft_lockout_reserve_setting_to_fit_the_lockout_threshold() {
    const TOLD: &str = "softLockout.reserve shrinks from 2 to 1";
    let slapd = Slapd::start(&Settings::default());
    let service_account = slapd.add_user("reader", PASSWORD);
    slapd.add_user("alice", "right");
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(reading.safety()["reason"], "Safe");
    let (status, output) = check(&reading.proxy);
    assert_eq!(status, Some(0));
    for said in [output, reading.proxy.log(), reading.access().to_string()] {
        assert!(said.contains(TOLD), "{said}");
    }
}

#[test]
fn explain_agrees_with_slapd_about_whether_the_correct_password_logs_in() {
    let (slapd, service_account) = start(&Settings::default());
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[PATIENT]);
    let (past, future) = ("20200101000000Z", "20990101000000Z");
    for (number, (attribute, time, obstacle)) in [
        ("pwdStartTime", future, Some("notNow")),
        ("pwdStartTime", past, None),
        ("pwdEndTime", past, Some("accountExpired")),
        ("pwdAccountTmpLockoutEnd", future, Some("notNow")),
        ("pwdAccountLockedTime", past, Some("locked")),
        ("pwdAccountLockedTime", future, None),
    ]
    .into_iter()
    .enumerate()
    {
        let dn = slapd.add_user_with(&format!("user-{number}"), "right", &[(attribute, time)]);
        let account = &reading.explain(&dn)["account"];
        let told = ["notNow", "accountExpired", "locked"].into_iter().find(|field| account[field] == true);
        assert_eq!(told, obstacle, "{attribute} {time}");
        assert_eq!(login(&slapd.endpoint(), &dn, "right") == 0, obstacle.is_none(), "{attribute} {time}");
    }
}

/// Without `ppolicy_use_lockout`, slapd refuses a locked account like a wrong password.
#[test]
fn a_service_account_password_that_worked_is_retried_when_a_lockout_would_have_ended() {
    let (slapd, service_account) = start(&Settings::default());
    let brief = [("pwdMaxFailure", "3"), ("pwdLockoutDuration", "2"), ("pwdFailureCountInterval", "2")];
    front::replace(&mut slapd.admin(), DEFAULT, &brief);
    let dn = slapd.add_user("alice", "right");
    let reading = Reading::with(&slapd, &service_account, PASSWORD, &[PATIENT]);
    assert_eq!(reading.safety()["reason"], "Safe");
    let lock = (Change::Replace, "pwdAccountLockedTime", &[&b"000001010000Z"[..]][..]);
    slapd.modify(&service_account, &[lock]);
    assert!(reading.explain(&dn)["error"].to_string().contains("or the account is locked"));
    slapd.unlock(&service_account);
    wait::until_true("accounts to be read", PATIENCE, || reading.explain(&dn)["account"].is_object());
}
