//! An account with a password policy other than the default is either protected, or reported as unprotected.
//!
//! The proxies see the policies of all accounts, so these tests must run one at a time.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::guessing::{ATTACKER, RIGHT, USER, guess, login_from, start};
use bindproxy_tests::opendj::DEFAULT_POLICY;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::{front, reading, request};

use super::SERVER;
use super::site::{Site, WRITTEN_POLICY, says_safe, settle};

const ASSIGNED: &str = "ds-pwp-password-policy-dn";

fn delete(dn: &str) {
    assert_eq!(SERVER.admin().ask(&request::delete(dn)).code(), 0);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_subentry_policy_is_read_and_inherits_the_settings_that_it_omits() {
    let proxy = Site::new(&SERVER, "reader-of-subentries").start();
    for (user, settings, threshold) in [
        ("strict", [("pwdMaxFailure", "2"), ("pwdLockout", "FALSE")], 2),
        ("heir", [("pwdMinAge", "0"), ("pwdLockout", "TRUE")], 5),
    ] {
        let dn = SERVER.add_user(user, RIGHT, &[]);
        SERVER.add_subentry(user, &settings);
        settle();
        guess(&proxy.endpoint(), &dn, 0..20);
        assert!(!SERVER.locked(&dn), "{user}");
        assert_eq!(reading::explain(&proxy, &dn)["account"]["maxFailures"], threshold);
        guess(&SERVER.endpoint(), &dn, 0..20);
        assert_eq!(SERVER.failures(&dn), threshold);
        delete(&dn);
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_policy_in_the_servers_configuration_is_reported_until_it_can_be_read() {
    let site = Site::new(&SERVER, "reader-of-configuration");
    for number in 0..30 {
        SERVER.add_user(&format!("fills-the-sample-{number}"), RIGHT, &[]);
    }
    assert!(says_safe(&site.start()));
    let policy =
        SERVER.add_policy("Strict", &[("ds-cfg-lockout-failure-count", "2"), ("ds-cfg-lockout-duration", "1h30m")]);
    let dn = SERVER.add_user("with-strict-policy", RIGHT, &[(ASSIGNED, &policy)]);
    let proxy = site.start();
    let (status, output) = reading::check(&proxy);
    assert!(status == Some(1) && output.contains("coversHidden") && output.contains("config-read"), "{output}");
    assert!(!says_safe(&proxy));

    SERVER.replace(&site.service_account, &[("ds-privilege-name", "config-read")]);
    let proxy = start(&site.directory_alone().section("softLockout", ""));
    guess(&proxy.endpoint(), &dn, 0..20);
    assert!(says_safe(&proxy) && !SERVER.locked(&dn));
    guess(&SERVER.endpoint(), &dn, 0..1);
    let explained = reading::explain(&proxy, &dn);
    assert!(explained["account"]["lockedForSeconds"].as_u64().is_some_and(|it| it.abs_diff(5_400) < 60), "{explained}");
    delete(&dn);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn an_expired_password_is_explained() {
    let proxy = Site::new(&SERVER, "reader-of-expiry").start();
    let settings = [
        ("ds-cfg-max-password-age", "2 s"),
        ("ds-cfg-password-expiration-warning-interval", "1 s"),
        ("ds-cfg-expire-passwords-without-warning", "true"),
    ];
    let dn = SERVER.add_user("short-lived", RIGHT, &[(ASSIGNED, &SERVER.add_policy("Brief", &settings))]);
    settle();
    assert_eq!([SERVER.endpoint(), proxy.endpoint()].map(|front| login_from(USER, &front, &dn, RIGHT)), [49; 2]);
    assert_eq!(reading::explain(&proxy, &dn)["account"]["passwordExpired"], true);
    SERVER.replace(&dn, &[(ASSIGNED, DEFAULT_POLICY)]);
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
}

/// OpenDJ's pass-through authentication checks the binds against another account on the same server.
#[test]
#[ignore = "needs a server that `make directories` installs"]
fn guesses_do_not_lock_the_account_behind_pass_through_authentication() {
    let site = Site::new(&SERVER, "reader-of-pass-through");
    let policy = "cn=Elsewhere,cn=Password Policies,cn=config";
    let settings = [
        ("objectClass", "ds-cfg-ldap-pass-through-authentication-policy"),
        ("ds-cfg-java-class", "org.opends.server.extensions.LDAPPassThroughAuthenticationPolicyFactory"),
        ("ds-cfg-primary-remote-ldap-server", &SERVER.endpoint().socket_address().to_string()),
        ("ds-cfg-mapping-policy", "mapped-bind"),
        ("ds-cfg-mapped-attribute", "seeAlso"),
        ("ds-cfg-use-password-caching", "false"),
    ];
    front::add(&mut SERVER.admin(), policy, &settings);
    let behind = SERVER.add_user("behind", RIGHT, &[]);
    let dn = SERVER.add_user("with-pass-through", "unused", &[(ASSIGNED, policy), ("seeAlso", &behind)]);
    let proxy = site.start();
    assert!(!says_safe(&proxy));
    let (status, output) = reading::check(&proxy);
    assert_eq!(status, Some(1), "{output}");
    assert!(output.contains("guesses can lock it at the other directory") && !output.contains("aci:"), "{output}");
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
    for round in 0..4 {
        guess(&proxy.endpoint(), &dn, round * 3..round * 3 + 3);
        settle();
    }
    assert_eq!(SERVER.failures(&behind), 2);
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
    delete(&dn);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn fast_guesses_do_not_block_the_application_of_an_account_whose_policy_never_locks() {
    let site = Site::new(&SERVER, "reader-of-exemption");
    let dn = SERVER.add_user("exempt-service", RIGHT, &[(ASSIGNED, &SERVER.add_policy("Exempt", &[]))]);
    let policy = format!("{WRITTEN_POLICY}, coversHidden: true");
    let proxy = start(&site.directory_alone().section("softLockout", "").section("lockoutPolicy", &policy));
    settle();
    assert_eq!(login_from(ATTACKER, &proxy.endpoint(), &dn, RIGHT), 0);
    for number in 0..60 {
        guess(&proxy.endpoint(), &dn, number..number + 1);
        sleep(Duration::from_millis(200));
    }
    assert_eq!([SERVER.endpoint(), proxy.endpoint()].map(|front| login_from(ATTACKER, &front, &dn, RIGHT)), [0; 2]);
    delete(&dn);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn an_idle_account_lockout_is_explained_although_no_attribute_shows_it() {
    let site = Site::new(&SERVER, "reader-of-idle-locks");
    SERVER.replace(&site.service_account, &[("ds-privilege-name", "config-read")]);
    let settings = [
        ("ds-cfg-idle-lockout-interval", "2 s"),
        ("ds-cfg-last-login-time-attribute", "ds-pwp-last-login-time"),
        ("ds-cfg-last-login-time-format", "yyyyMMddHHmmss'Z'"),
    ];
    let policy = SERVER.add_policy("Idle", &settings);
    let read = (start(&site.directory_alone()), "had not been used for too long", "last login time");
    let answered = (Configuration::in_front_of(&SERVER.endpoint()).start(), "was locked", "unlock");
    for (number, (proxy, reason, advice)) in [read, answered].iter().enumerate() {
        let dn = SERVER.add_user(&format!("idle{number}"), RIGHT, &[(ASSIGNED, &policy)]);
        settle();
        assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 49);
        let (_, explained) = reading::ask(proxy, &dn);
        assert!(explained["sentence"].to_string().contains(reason), "{explained}");
        assert!(explained["nextSteps"].to_string().contains(advice), "{explained}");
        SERVER.replace(&dn, &[("ds-pwp-last-login-time", "20990101000000Z")]);
        assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
        assert!(!reading::ask(proxy, &dn).1["sentence"].to_string().contains(reason));
        delete(&dn);
    }
}
