//! If an account's policy may be one that never locks, an attacker must not be able to halt an application by guessing
//! at that account. So no source is blocked for it. Instead, the proxy stops throttling, and the directory decides.

use std::net::Ipv4Addr;

use bindproxy_tests::front;
use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, assert_blocked, guess, login_from, start};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings};
use bindproxy_tests::wait::{self, PATIENCE};

pub(super) const WRITTEN_POLICY: &str = "maxFailures: 5, windowSeconds: 0, lockoutSeconds: 1800";
/// The maximum number of passwords that the proxy throttles: four until the directory would have locked, and half of
/// the extra guesses.
const THROTTLED: usize = 24;
/// How many of 100 guesses reach the directory unprotected, after the two that soft lockout forwards and the ones that
/// it throttles.
const UNPROTECTED: f64 = 74.0;

/// Starts a site with a policy that never locks, and returns the DN of that policy too.
pub(super) fn site_with_exemption(settings: &Settings) -> (Site, String) {
    let site = Site::start(settings);
    let policy = format!("cn=exempt,ou=policies,{SUFFIX}");
    let never_locks = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "userPassword"),
        ("pwdLockout", "FALSE"),
    ];
    front::add(&mut site.slapd.admin(), &policy, &never_locks);
    (site, policy)
}

pub(super) fn exempt(site: &Site, dn: &str, policy: &str) {
    site.slapd.modify(dn, &[(Change::Add, "pwdPolicySubentry", &[policy.as_bytes()])]);
}

/// Guesses from one address and then from many. Before and after each round, the account's own service logs in from the
/// attacker's address. Returns how many of the guesses did not reach the directory.
fn guesses_do_not_block(site: &Site, front: &Endpoint, name: &str, password: &str) -> usize {
    const EACH: u8 = 50;
    assert_eq!(login_from(ATTACKER, front, name, password), 0);
    let before = site.slapd.binds(name);
    guess(front, name, 0..EACH.into());
    assert_eq!(login_from(ATTACKER, front, name, password), 0, "after guesses from its own address");
    for host in 1..=EACH {
        assert_eq!(login_from(Ipv4Addr::new(127, 0, 1, host), front, name, &format!("from-{host}")), 49);
    }
    assert_eq!(login_from(ATTACKER, front, name, password), 0, "after guesses from many addresses");
    let logins = 2;
    2 * usize::from(EACH) + logins - (site.slapd.binds(name) - before)
}

#[test]
fn guesses_never_block_the_root_dn() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    assert_eq!(guesses_do_not_block(&site, &proxy.endpoint(), ADMIN, ADMIN_PASSWORD), THROTTLED);
    let unprotected = proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "unresolved_name")]);
    assert!(unprotected >= UNPROTECTED, "{unprotected}");
}

#[test]
fn guesses_never_block_an_account_whose_own_policy_never_locks() {
    let (site, policy) = site_with_exemption(&Settings::default());
    let written = site.soft_lockout("").section("lockoutPolicy", WRITTEN_POLICY);
    let cases = [("plain", site.soft_lockout(""), 0, 0.0), ("written", written, THROTTLED, UNPROTECTED)];
    for (user, configuration, throttled, unprotected) in cases {
        let dn = site.add_account(user);
        exempt(&site, &dn, &policy);
        let proxy = start(&configuration);
        assert_eq!(guesses_do_not_block(&site, &proxy.endpoint(), &dn, RIGHT), throttled, "{user}");
        let reason = [("reason", "too_many_guesses")];
        assert_eq!(proxy.metric("bindproxy_unprotected_attempts_total", &reason), unprotected, "{user}");
    }
}

/// The account's password may be checked by a backend that locks, as with `{SASL}`, and the configured policy describes
/// that backend.
#[test]
fn soft_lockout_applies_the_proxys_configured_policy_to_an_account_whose_own_policy_never_locks() {
    let (site, policy) = site_with_exemption(&Settings::default());
    let dn = site.add_account("service");
    exempt(&site, &dn, &policy);
    let proxy = start(&site.soft_lockout("").section("lockoutPolicy", WRITTEN_POLICY));
    assert_eq!(login_from(ATTACKER, &proxy.endpoint(), &dn, RIGHT), 0);
    guess(&proxy.endpoint(), &dn, 0..20);
    assert_eq!(site.slapd.refused_binds(&dn), 2);
}

#[test]
fn giving_an_account_a_policy_that_never_locks_unblocks_its_sources() {
    let (site, policy) = site_with_exemption(&Settings::default());
    let written = site.soft_lockout("").section("lockoutPolicy", WRITTEN_POLICY);
    let proxies = [start(&site.soft_lockout("")), start(&written)];
    let accounts = [("plain", &proxies[0]), ("written", &proxies[1])].map(|(user, proxy)| {
        let front = proxy.endpoint();
        let dn = site.add_known_account(user, &front);
        guess(&front, &dn, 0..GUESSES);
        assert_blocked(&site.slapd, ATTACKER, &front, &dn);
        exempt(&site, &dn, &policy);
        (front, dn)
    });
    for (front, dn) in accounts {
        wait::until_true(&format!("a login of {dn}"), PATIENCE, || login_from(ATTACKER, &front, &dn, RIGHT) == 0);
    }
}

/// A default policy that never locks does not exempt an individual account from soft lockout, so the proxy's configured
/// policy applies.
#[test]
fn the_proxys_configured_policy_limits_guesses_if_the_directorys_default_policy_never_locks() {
    let site = Site::start(&Settings::default());
    site.set_policy(&[("pwdLockout", "FALSE")]);
    let proxy = start(&site.soft_lockout("").section("lockoutPolicy", WRITTEN_POLICY));
    let dn = site.add_known_account("alice", &proxy.endpoint());
    guess(&proxy.endpoint(), &dn, 0..GUESSES);
    assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &dn);
}
