//! An account under another policy than the default is protected, or reported.
//!
//! The proxies see the policies of all accounts, so these tests must run one at a time.

use bindproxy_tests::guessing::{OWNER, RIGHT, guess, login_from, start};
use bindproxy_tests::opendj::DEFAULT_POLICY;
use bindproxy_tests::{front, reading, request};

use super::SERVER;
use super::site::{Site, says_safe, settle};

const ASSIGNED: &str = "ds-pwp-password-policy-dn";

fn delete(dn: &str) {
    assert_eq!(SERVER.admin().ask(&request::delete(dn)).code(), 0);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_subentry_is_read_and_inherits_what_it_leaves_out() {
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
fn a_policy_of_the_configuration_is_reported_until_it_can_be_read() {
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

    SERVER.replace(&site.reader, &[("ds-privilege-name", "config-read")]);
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
    assert_eq!([SERVER.endpoint(), proxy.endpoint()].map(|front| login_from(OWNER, &front, &dn, RIGHT)), [49; 2]);
    assert_eq!(reading::explain(&proxy, &dn)["account"]["passwordExpired"], true);
    SERVER.replace(&dn, &[(ASSIGNED, DEFAULT_POLICY)]);
    assert_eq!(login_from(OWNER, &proxy.endpoint(), &dn, RIGHT), 0);
}

/// The server passes the binds on to another account of its own.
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
    assert_eq!(login_from(OWNER, &proxy.endpoint(), &dn, RIGHT), 0);
    for round in 0..4 {
        guess(&proxy.endpoint(), &dn, round * 3..round * 3 + 3);
        settle();
    }
    assert_eq!(SERVER.failures(&behind), 2);
    assert_eq!(login_from(OWNER, &proxy.endpoint(), &dn, RIGHT), 0);
    delete(&dn);
}
