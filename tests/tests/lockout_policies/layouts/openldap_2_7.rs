//! OpenLDAP 2.7 returns a generated `pwdPolicySubentry` for each account that has a policy, although no search filter
//! matches that value. To simulate this, a script adds the value to the responses of an earlier slapd.

use std::io;
use std::sync::Arc;

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::front::{self, Front, Request, Script, Server};
use bindproxy_tests::request;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;

use super::openldap::{POLICY, Site, with_remoteauth};
use super::{Expected, Running, cleartext};

const REFERENCE: &str = "pwdPolicySubentry";
const OTHER: &str = "cn=other,ou=policies,dc=example,dc=org";
/// Soft lockout blocks the source long before this many guesses.
const GUESSES: usize = 100;

/// Adds this policy DN as `pwdPolicySubentry` to all accounts in search results, except those whose name starts
/// with `no-policy`.
struct Generating(&'static str);

impl Script for Generating {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        Ok(server.pass(request)?.edited(|entry| {
            let has_policy = entry.dn.starts_with("uid=") && !entry.dn.starts_with("uid=no-policy");
            if has_policy && request.asks_for(REFERENCE) && entry.values(REFERENCE).is_empty() {
                entry.attributes.push((REFERENCE.to_owned(), vec![self.0.into()]));
            }
        }))
    }
}

fn add_other_policy(site: &Site, settings: &[(&str, &str)]) {
    let always = [("objectClass", "device"), ("objectClass", "pwdPolicy"), ("pwdAttribute", "userPassword")];
    front::add(&mut site.slapd.admin(), OTHER, &[&always, settings].concat());
}

fn play(site: &Site, generated: &'static str, init_says: &'static [&str], expected: Expected) -> (Running, Front) {
    let front = Front::before(site.slapd.endpoint(), Arc::new(Generating(generated)));
    let running = site.play("2.7", |it| {
        it.arguments = cleartext(&front.endpoint(), &[]);
        (it.has_soft_lockout, it.lockout_threshold) = (true, Some(3));
        (it.init_says, it.expected) = (init_says, expected);
    });
    (running, front)
}

fn is_blocked_after_guesses(running: &Running, dn: &str) -> bool {
    running.guess(dn, GUESSES);
    login(&running.init.endpoint(), dn, "right") != SUCCESS
}

#[test]
fn the_proxys_configured_lockout_policy_applies_if_the_directorys_default_policy_never_locks() {
    let site = Site::start(|_| Settings::default());
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdLockout", "FALSE"), ("pwdMaxFailure", "0")]);
    let exempt = site.slapd.add_user_with("exempt", "right", &[(REFERENCE, POLICY)]);
    let (running, _front) = play(&site, POLICY, &[], Expected::Reason("Safe"));
    let dn = Slapd::dn("ann");
    assert!(is_blocked_after_guesses(&running, &dn));
    assert!(site.slapd.refused_binds(&dn) < 3);
    assert_eq!(login(&running.init.endpoint(), &exempt, "right"), SUCCESS);
    assert!(!is_blocked_after_guesses(&running, &exempt));
}

#[test]
fn the_configured_policy_is_used_in_place_of_a_hidden_default() {
    let access = vec![format!("to dn.base={POLICY} by * none"), "to * by * read".to_owned()];
    let site = Site::start(|_| Settings { access, ..Settings::default() });
    add_other_policy(&site, &[("pwdLockout", "FALSE")]);
    let says = &["WARN", "unknown, because the directory hides a policy"];
    let (running, _front) = play(&site, POLICY, says, Expected::Reason("Safe"));
    let dn = Slapd::dn("ann");
    running.guess(&dn, 12);
    assert!(!site.slapd.locked(&dn));
    running.assert_stays("Safe");
}

#[test]
fn an_account_without_a_policy_is_exempt_from_the_configured_policy_only_with_a_stored_policy_that_never_locks() {
    let site = Site::start(|_| Settings::default());
    // Without its default policy, slapd records no failures, as under a `no_policy` rule.
    assert_eq!(site.slapd.admin().ask(&request::delete(POLICY)).code(), SUCCESS);
    add_other_policy(&site, &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "3")]);
    let no_lockout = "cn=no-lockout,ou=policies,dc=example,dc=org";
    let policy = [("objectClass", "device"), ("objectClass", "pwdPolicy"), ("pwdAttribute", "userPassword")];
    front::add(&mut site.slapd.admin(), no_lockout, &policy);
    let by_rule = site.slapd.add_user("no-policy", "right");
    let stored = site.slapd.add_user_with("no-policy-stored", "right", &[(REFERENCE, no_lockout)]);
    let (running, _front) = play(&site, OTHER, &[], Expected::Reason("Safe"));
    for dn in [&by_rule, &stored] {
        assert_eq!(login(&running.init.endpoint(), dn, "right"), SUCCESS);
    }
    assert!(!is_blocked_after_guesses(&running, &stored));
    assert!(is_blocked_after_guesses(&running, &by_rule));
}

#[test]
fn guesses_do_not_lock_a_remoteauth_account_although_most_accounts_name_a_policy() {
    let backend = Slapd::start(&Settings::default());
    let site = with_remoteauth(&backend);
    let dn = backend.add_user("no-policy", "right");
    let entry = [("objectClass", "inetOrgPerson"), ("cn", "remote"), ("sn", "remote"), ("seeAlso", &dn), ("o", "corp")];
    front::add(&mut site.slapd.admin(), &dn, &entry);
    let (running, _front) = play(&site, POLICY, &[], Expected::Reason("Safe"));
    assert_eq!(login(&running.init.endpoint(), &dn, "right"), SUCCESS);
    running.guess(&dn, GUESSES);
    assert!(!backend.locked(&dn), "{} binds reached the backend", backend.refused_binds(&dn));
    assert_eq!(running.reason(), "Safe");
}
