//! The directory counts no guesses at a locked account, so the proxy must not show which of them is correct.

use std::thread;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

fn tracking(site: &Site) -> Configuration {
    Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", PATIENT).section("directory", "")
}

/// Returns the account reads and the binds at the directory that one rejected bind causes.
fn cost(slapd: &Slapd, proxy: &Proxy, dn: &str, password: &str) -> (usize, usize) {
    let counts = || (slapd.logged(&format!("SRCH base=\"{dn}\"")), slapd.binds(dn));
    let before = counts();
    assert_eq!(login(&proxy.endpoint(), dn, password), INVALID_CREDENTIALS);
    let after = counts();
    (after.0 - before.0, after.1 - before.1)
}

#[test]
fn right_and_wrong_passwords_for_a_locked_account_cause_the_same_directory_requests() {
    let site = Site::start(&Settings::default());
    for (user, configuration) in [("tracked", tracking(&site)), ("soft", site.soft_lockout(""))] {
        let proxy = guessing::start(&configuration);
        let dn = site.add_known_account(user, &proxy.endpoint());
        assert_eq!(login(&proxy.endpoint(), &dn, "cached"), INVALID_CREDENTIALS);
        guessing::guess(&site.slapd.endpoint(), &dn, 0..4);
        assert!(site.slapd.locked(&dn));
        cost(&site.slapd, &proxy, &dn, "the guess that shows the lockout");
        for password in ["one", RIGHT, "cached", "two", RIGHT, "one"] {
            assert_eq!(cost(&site.slapd, &proxy, &dn, password), (2, 1), "{user}: {password}");
        }
        site.slapd.unlock(&dn);
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
    }
}

#[test]
fn old_passwords_that_are_sent_without_a_pause_cause_at_most_one_failure_after_an_unlock() {
    let site = Site::start(&Settings::default());
    let proxy = guessing::start(&tracking(&site));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    let old: Vec<String> = (0..8).map(|number| format!("old-{number}")).collect();
    for password in &old {
        assert_eq!([login(&front, &dn, password), login(&front, &dn, RIGHT)], [INVALID_CREDENTIALS, SUCCESS]);
    }
    guessing::guess(&site.slapd.endpoint(), &dn, 0..5);
    cost(&site.slapd, &proxy, &dn, "the guess that shows the lockout");
    let binds = site.slapd.binds(&dn);
    thread::scope(|scope| {
        for password in &old {
            scope.spawn(|| (0..100).for_each(|_| assert_eq!(login(&front, &dn, password), INVALID_CREDENTIALS)));
        }
        wait::until_true("binds during the lockout", PATIENCE, || site.slapd.binds(&dn) >= binds + old.len());
        site.slapd.unlock(&dn);
    });
    assert!(site.slapd.failures(&dn) <= 1, "{} failures", site.slapd.failures(&dn));
    assert_eq!(login(&front, &dn, RIGHT), SUCCESS);
}

#[test]
fn with_the_cache_alone_repeating_the_guesses_does_not_reveal_the_correct_password() {
    let site = Site::start(&Settings::default());
    let proxy = Configuration::in_front_of(&site.slapd.endpoint()).section("cache", "firstTTLSeconds: 300").start();
    let dn = site.add_known_account("alice", &proxy.endpoint());
    guessing::guess(&proxy.endpoint(), &dn, 0..5);
    assert!(site.slapd.locked(&dn));
    let candidates = ["one", "two", RIGHT, "three"];
    for binds in [1, 0] {
        assert_eq!(candidates.map(|password| cost(&site.slapd, &proxy, &dn, password)), [(0, binds); 4]);
    }
}

#[test]
fn with_the_cache_alone_the_cached_correct_password_of_a_locked_account_costs_one_request_like_a_guess() {
    let site = Site::start(&Settings::default());
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("cache", "firstTTLSeconds: 300");
    let proxy = configuration.section("upstreamPolicy", "healthCheck: {enabled: false}").start();
    let dn = site.add_known_account("alice", &proxy.endpoint());
    guessing::guess(&proxy.endpoint(), &dn, 0..5);
    assert!(site.slapd.locked(&dn));
    let root_reads = || site.slapd.logged("SRCH attr=1.1");
    let requests = |password| {
        let before = root_reads();
        let (_, binds) = cost(&site.slapd, &proxy, &dn, password);
        (binds, root_reads() - before)
    };
    assert_eq!([RIGHT, "one", RIGHT, "two"].map(requests), [(1, 0), (1, 0), (0, 1), (1, 0)]);
}

#[test]
fn a_first_failed_bind_causes_the_same_directory_requests_whether_or_not_the_account_exists() {
    let site = Site::start(&Settings::default());
    for (user, configuration) in [("tracked", tracking(&site)), ("soft", site.soft_lockout(""))] {
        let proxy = guessing::start(&configuration);
        let known = site.add_known_account(user, &proxy.endpoint());
        let unseen = site.add_account(&format!("{user}-unseen"));
        // Cause one failure first. On the first failure that it sees, the proxy makes an extra request to check that it
        // can read failure counts.
        cost(&site.slapd, &proxy, &site.add_account(&format!("{user}-first")), "guess");
        let names = [known, unseen, Slapd::dn(&format!("{user}-missing"))];
        assert_eq!(names.map(|dn| cost(&site.slapd, &proxy, &dn, "guess")), [(2, 1); 3], "{user}");
    }
}

#[test]
fn every_bind_of_a_burst_at_a_locked_account_gets_a_rejection() {
    let site = Site::start(&Settings::default());
    let proxy = guessing::start(&tracking(&site));
    let (front, dn) = (proxy.endpoint(), site.add_known_account("alice", &proxy.endpoint()));
    guessing::guess(&front, &dn, 0..6);
    let (binds, front, dn) = (site.slapd.binds(&dn), &front, &dn);
    thread::scope(|scope| {
        for number in 0..100 {
            scope.spawn(move || assert_eq!(login(front, dn, &format!("burst-{number}")), INVALID_CREDENTIALS));
        }
    });
    assert_eq!(site.slapd.binds(dn), binds + 100);
}
