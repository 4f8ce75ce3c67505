//! OpenLDAP locks at 3 failures, but the service account sees only a laxer policy.

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::front;
use bindproxy_tests::request;
use bindproxy_tests::slapd::{ADMIN, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;

use super::openldap::{POLICY, SECOND, Site, add_people};
use super::{Expected, Layout};

const LAX: &str = "cn=lax,ou=policies,dc=example,dc=org";
const AFTER_TWENTY: &[(&str, &str)] = &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "20")];

fn add_policy(slapd: &Slapd, dn: &str, settings: &[(&str, &str)]) {
    let always = [("objectClass", "device"), ("objectClass", "pwdPolicy"), ("pwdAttribute", "userPassword")];
    front::add(&mut slapd.admin(), dn, &[&always, settings].concat());
}

fn with_hidden_default(visible: &[(&str, &str)]) -> Site {
    let access = vec![format!("to dn.base={POLICY} by * none"), "to * by * read".to_owned()];
    let site = Site::start(|_| Settings { access, ..Settings::default() });
    add_policy(&site.slapd, LAX, visible);
    site
}

fn with_lax_default(settings: impl FnOnce(&std::path::Path) -> Settings) -> Site {
    let site = Site::start(|files| settings(files.path()));
    front::replace(&mut site.slapd.admin(), POLICY, AFTER_TWENTY);
    site
}

fn locks_early(layout: &mut Layout<'_>, reason: &'static str) {
    layout.has_soft_lockout = true;
    layout.expected = Expected::LocksEarly(reason);
}

#[test]
fn a_hidden_stricter_policy_is_reported_after_one_account_locks_earlier_than_expected() {
    let mut site = with_hidden_default(AFTER_TWENTY);
    let running = site.play("hidden default", |it| locks_early(it, "EarlyLockout"));
    site.slapd.reconfigure(&Settings::default());
    running.append_to_configuration("sources: [{cidr: 192.0.2.0/24, name: Office}]");
    running.wait_for_reason("Safe");
}

#[test]
fn a_service_account_with_its_own_non_locking_policy_makes_init_warn_of_a_hidden_default_policy() {
    let site = with_hidden_default(&[("pwdLockout", "FALSE")]);
    front::replace(&mut site.slapd.admin(), &site.service_account, &[("pwdPolicySubentry", LAX)]);
    site.play("exemption", |it| {
        it.init_says = &["WARN", "unknown, because the directory hides a policy"];
        locks_early(it, "PolicyUnreadable");
    });
}

#[test]
fn a_lockout_by_a_hidden_default_policy_is_reported_even_if_the_visible_policy_never_locks() {
    with_hidden_default(&[("pwdLockout", "FALSE"), ("pwdMaxFailure", "3")]).play("ignoring", |it| {
        it.init_says = &["no known policy locks accounts"];
        locks_early(it, "EarlyLockout");
    });
}

#[test]
fn status_says_why_soft_lockout_has_no_threshold() {
    let site = with_hidden_default(&[("pwdLockout", "FALSE")]);
    let running = site.play("no threshold", |it| {
        it.init_says = &["no known policy locks accounts"];
        it.has_soft_lockout = true;
        it.expected = Expected::Reason("PolicyUnreadable");
    });
    assert!(running.init.ask(&["status"]).contains("soft lockout has no threshold to follow"));
}

#[test]
fn an_early_lockout_in_a_second_database_throttles_no_user_until_the_lockout_policy_is_configured() {
    let strict = format!("cn=strict,{SECOND}");
    let site = with_lax_default(|folder| Settings {
        after_database: format!(
            "database mdb\nsuffix {SECOND}\nrootdn {ADMIN}\ndirectory {}\n\
             access to dn.base={strict} by * none\naccess to * by * read\noverlay ppolicy\nppolicy_default {strict}",
            folder.display()
        ),
        ..Settings::default()
    });
    front::add(&mut site.slapd.admin(), SECOND, &[("objectClass", "organization")]);
    add_policy(&site.slapd, &strict, &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "3")]);
    let partners = site.partners();
    let running = site.play("second database", |it| {
        it.users = partners.clone();
        locks_early(it, "EarlyLockout");
    });
    let proxy = running.init.endpoint();
    let [_, second, third] = &partners;
    running.guess(second, 3);
    assert!(site.slapd.locked(second), "as without the proxy");

    let in_first_database = site.slapd.add_user("typos", "right");
    running.guess(&in_first_database, 5);
    assert_eq!(site.slapd.failures(&in_first_database), 5);
    assert_eq!(login(&proxy, &in_first_database, "right"), SUCCESS);

    running.append_to_configuration("lockoutPolicy: {maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0}");
    running.wait_for_reason("Safe");
    running.guess(third, 12);
    assert!(!site.slapd.locked(third));
    assert_eq!(login(&proxy, third, "right"), SUCCESS);
}

fn play_remote(name: &'static str, front: Settings, remote: &Site, users: [String; 3]) {
    let site = with_lax_default(|_| front);
    site.play(name, |it| {
        (it.directory, it.users) = (&remote.slapd, users);
        it.set_password = Box::new(|_, _| {});
        locks_early(it, "EarlyLockout");
    });
}

#[test]
fn a_stricter_policy_behind_a_glued_ldap_backend_is_detected() {
    let (remote, base) = (Site::start(|_| Settings::default()), format!("ou=remote,{SUFFIX}"));
    front::add(&mut remote.slapd.admin(), &base, &[("objectClass", "organizationalUnit")]);
    let url = remote.slapd.endpoint().url();
    let global = format!("moduleload back_ldap\ndatabase ldap\nsuffix {base}\nsubordinate\nuri {url}").leak();
    play_remote("back-ldap", Settings { global, ..Settings::default() }, &remote, add_people(&remote.slapd, &base));
}

#[test]
fn a_stricter_policy_behind_a_meta_backend_is_detected() {
    let remote = Site::with_second_database("* read");
    let after_database = format!("database meta\nsuffix {SECOND}\nuri {}/{SECOND}", remote.slapd.endpoint().url());
    let global = "moduleload back_ldap\nmoduleload back_meta";
    play_remote("meta", Settings { global, after_database, ..Settings::default() }, &remote, remote.partners());
}

#[test]
fn init_warns_if_there_are_more_policies_than_one_search_returns() {
    let site = Site::start(|_| Settings::default());
    assert_eq!(site.slapd.admin().ask(&request::delete(POLICY)).code(), SUCCESS);
    for number in 0..100 {
        add_policy(&site.slapd, &format!("cn={number},ou=policies,{SUFFIX}"), AFTER_TWENTY);
    }
    add_policy(&site.slapd, POLICY, &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "3")]);
    site.play("truncated", |it| {
        it.init_says = &["WARN", "a hidden policy may be stricter"];
        locks_early(it, "HiddenPolicy");
    });
}
