//! The proxy knows Alice's correct password, but has never read her account from the directory.

use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy::codec::op;
use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front::{Front, Request};
use bindproxy_tests::guessing::{RIGHT, Site, USER, login_from, start};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use super::overtaking::{guesses_and_the_right_password, send_at_once};

/// Logs these users in at a cache-only proxy. Returns a configuration with that proxy's state file, and with soft
/// lockout.
fn moved_up(site: &Site, directory: &Endpoint, users: &[&str], files: &Scratch) -> Configuration {
    let key = files.write("key", new_hash_key());
    let cache_alone = Configuration::in_front_of(directory)
        .argument("--workers=1")
        .section("upstreamPolicy", PATIENT)
        .section("cache", &format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display()));
    let mut proxy = cache_alone.start();
    for user in users {
        site.add_known_account(user, &proxy.endpoint());
    }
    proxy.terminate();
    assert!(proxy.wait(3 * PATIENCE).success());
    let service_account = site.add_account("reader");
    let password = files.write("password", RIGHT);
    cache_alone
        .section("directory", &format!("bindDN: '{service_account}', passwordFile: {}", password.display()))
        .section("softLockout", "")
}

fn link_to(site: &Site, round_trip_millis: u64) -> Forwarder {
    Forwarder::start(site.slapd.endpoint().socket_address()).with_round_trip(Duration::from_millis(round_trip_millis))
}

fn guesses(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("guess-{number}")).collect()
}

#[track_caller]
fn assert_all_are_refused(proxy: &Proxy, dn: &str, passwords: &[String]) {
    for (mut client, password) in send_at_once(proxy, dn, passwords).into_iter().zip(passwords) {
        client.set_patience(6 * PATIENCE);
        assert_eq!(client.frame().code(), INVALID_CREDENTIALS, "{password} for {dn}");
    }
}

fn unprotected_guesses(proxy: &Proxy) -> f64 {
    proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "too_many_guesses")])
}

#[test]
fn sixty_guesses_after_a_restart_lock_no_account_at_a_distant_directory() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("moved-up");
    let link = link_to(&site, 100);
    let proxy = start(&moved_up(&site, &link.endpoint(), &["alice"], &files));
    let alice = Slapd::dn("alice");
    assert_all_are_refused(&proxy, &alice, &guesses(60));
    assert_eq!(site.slapd.failures(&alice), 2);
    assert_eq!(login_from(USER, &proxy.endpoint(), &alice, RIGHT), SUCCESS);
}

fn reads_alice_or_bob(request: &Request) -> bool {
    request.op() == op::SEARCH_REQUEST
        && ["alice", "bob"].iter().any(|user| request.parts()[0] == Slapd::dn(user).as_bytes())
}

#[test]
fn while_account_reads_hang_the_user_logs_in_after_a_few_guesses_but_a_burst_locks_the_account() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("moved-up");
    let held = Hold::new(reads_alice_or_bob);
    let directory = Front::before(site.slapd.endpoint(), held.clone());
    let proxy = start(&moved_up(&site, &directory.endpoint(), &["alice", "bob"], &files).keep_read_limit());

    let mut few = send_at_once(&proxy, &Slapd::dn("alice"), &guesses_and_the_right_password(3));
    assert_eq!(few[3].frame().code(), SUCCESS);
    assert_eq!(unprotected_guesses(&proxy), 0.0);

    let bob = Slapd::dn("bob");
    let mut burst = send_at_once(&proxy, &bob, &guesses_and_the_right_password(299));
    wait::until_true("all binds but the 32 that wait", 3 * PATIENCE, || site.slapd.refused_binds(&bob) == 300 - 32);
    held.release();
    assert_eq!(burst[299].frame().code(), INVALID_CREDENTIALS);
    assert_eq!((site.slapd.locked(&bob), unprotected_guesses(&proxy)), (true, 299.0 - 32.0));
}

mod slow {
    use bindproxy_core::account::policy_discovery::POLICY_DISCOVERY_INTERVAL;
    use bindproxy_tests::guessing::with_soft_lockout;

    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_correct_password_in_the_middle_of_a_burst_of_300_guesses_does_not_log_in() {
        let site = Site::start(&Settings::default());
        let files = Scratch::new("moved-up");
        let link = link_to(&site, 20);
        let users = ["alice", "bob", "carol"];
        let proxy = start(&moved_up(&site, &link.endpoint(), &users, &files).keep_read_limit());
        for (user, place) in users.into_iter().zip([120, 180, 240]) {
            let mut passwords = guesses(300);
            passwords.insert(place, RIGHT.to_owned());
            let before = unprotected_guesses(&proxy);
            assert_all_are_refused(&proxy, &Slapd::dn(user), &passwords);
            // On a busy machine the account read may be late. The account is then locked, and the proxy must count the
            // guesses as unprotected.
            assert_eq!(site.slapd.locked(&Slapd::dn(user)), unprotected_guesses(&proxy) > before);
        }
    }

    /// If the proxy finds no account for a name, it looks for one again after a minute.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_account_is_protected_after_the_access_rule_that_hid_it_is_fixed() {
        // Without the right to disclose it, slapd denies that the entry exists.
        let hidden = format!("to dn.base={} by anonymous =x by * none", Slapd::dn("alice"));
        let settings = Settings { access: vec![hidden, "to * by * read".to_owned()], ..Settings::default() };
        let mut site = Site::start(&settings);
        let held = Hold::released(reads_alice_or_bob);
        let directory = Front::before(site.slapd.endpoint(), held.clone());
        let proxy = start(&with_soft_lockout(&directory.endpoint(), "").argument("--workers=1"));
        let alice = site.add_known_account("alice", &proxy.endpoint());
        assert!(proxy.metric("bindproxy_account_reads_total", &[("result", "not_found")]) > 0.0);
        site.slapd.reconfigure(&Settings::default());
        std::thread::sleep(POLICY_DISCOVERY_INTERVAL);

        held.begin();
        let clients = send_at_once(&proxy, &alice, &guesses(60));
        // Once the only worker thread has answered a later bind, it has seen all guesses.
        site.add_known_account("colleague", &proxy.endpoint());
        held.release();
        assert!(clients.into_iter().all(|mut client| client.frame().code() == INVALID_CREDENTIALS));
        assert_eq!(site.slapd.failures(&alice), 2);
        assert_eq!(login_from(USER, &proxy.endpoint(), &alice, RIGHT), SUCCESS);
    }
}
