//! The service account is locked for a while. That neither keeps a user out, nor leaves the user's account unprotected
//! afterwards.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::guessing::{ATTACKER, RIGHT, Site, USER, guess, login_from, start, try_twice};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, reading};

use super::crowds::right_password_after;
use super::overtaking::send_at_once;
use super::unlockable::WRITTEN_POLICY;

/// Longer than `checkSeconds`.
const PAUSE: Duration = Duration::from_millis(1_100);

struct Outage {
    site: Site,
    proxy: Proxy,
    alice: String,
    _files: Scratch,
}

impl Outage {
    fn prepare(lockout_policy: Option<&str>) -> Self {
        let site = Site::start(&Settings { shows_lockout: true, ..Settings::default() });
        let [service_account, alice] = ["reader", "alice"].map(|user| site.add_account(user));
        let files = Scratch::new("outage");
        let password = files.write("password", RIGHT);
        let key = files.write("key", new_hash_key());
        let mut configuration = Configuration::in_front_of(&site.slapd.endpoint())
            .argument("--workers=1")
            .section("upstreamPolicy", PATIENT)
            .section("softLockout", "")
            .section("cache", &format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display()))
            .section(
                "directory",
                &format!("bindDN: '{service_account}', passwordFile: {}, checkSeconds: 1", password.display()),
            );
        if let Some(policy) = lockout_policy {
            configuration = configuration.section("lockoutPolicy", policy);
        }
        Self { proxy: start(&configuration), site, alice, _files: files }
    }

    /// Begins the outage of the service account. The restart ends the connections on which that account is already
    /// logged in.
    fn begin(&mut self) {
        let service_account = Slapd::dn("reader");
        front::replace(&mut self.site.slapd.admin(), &service_account, &[("pwdAccountLockedTime", "000001010000Z")]);
        self.proxy.restart();
        wait::until_true("the refusal", PATIENCE, || self.proxy.log().contains("the account is locked"));
    }

    fn end(&self) {
        self.site.slapd.unlock(&Slapd::dn("reader"));
        wait::until_true("the next survey", 3 * PATIENCE, || self.proxy.metric("bindproxy_lockout_safe", &[]) == 1.0);
        sleep(PAUSE);
    }

    fn login(&self, password: &str) -> u32 {
        login_from(USER, &self.proxy.endpoint(), &self.alice, password)
    }

    fn write_through_proxy(&self, write: &[u8]) {
        let mut portal = self.proxy.endpoint().connect();
        assert_eq!(portal.bind(ADMIN, ADMIN_PASSWORD), 0);
        assert_eq!(portal.ask(write).code(), 0);
    }

    fn explain(&self) -> serde_json::Value {
        reading::ask(&self.proxy, &self.alice).1
    }
}

#[test]
fn a_password_reset_through_the_proxy_lets_the_user_in() {
    let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
    assert_eq!(outage.login(RIGHT), 0);
    outage.begin();
    assert_eq!(["forgotten", "forgotten too"].map(|password| outage.login(password)), [49, 49]);
    outage.write_through_proxy(&request::replace_password(&outage.alice, "new"));
    assert_eq!(outage.login(RIGHT), 49, "her phone");
    assert_eq!(try_twice(USER, &outage.proxy.endpoint(), &outage.alice, "new"), 0);
}

#[test]
fn explain_advises_the_flush_that_lets_the_user_in_after_a_password_reset_that_bypassed_the_proxy() {
    let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
    assert_eq!(outage.login(RIGHT), 0);
    outage.begin();
    assert_eq!(["forgotten", "forgotten too"].map(|password| outage.login(password)), [49, 49]);
    front::replace(&mut outage.site.slapd.admin(), &outage.alice, &[("userPassword", "new")]);
    assert_eq!(outage.login(RIGHT), 49, "her phone");
    assert_eq!(try_twice(USER, &outage.proxy.endpoint(), &outage.alice, "new"), 49);

    let explained = outage.explain().to_string();
    assert!(explained.contains("bindproxy throttles") && explained.contains("(flush)"), "{explained}");
    assert!(!explained.contains("unlock it if it is locked"), "{explained}");
    let name = serde_json::json!({"name": outage.alice});
    bindproxy_tests::scrape::ask(outage.proxy.admin_address(), "POST", "/api/v1/flush", &name).unwrap();
    assert_eq!(try_twice(USER, &outage.proxy.endpoint(), &outage.alice, "new"), 0);
}

#[test]
fn a_password_reset_does_not_unblock_a_source_and_explain_reports_the_block() {
    let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
    assert_eq!(outage.login(RIGHT), 0);
    guess(&outage.proxy.endpoint(), &outage.alice, 0..30);
    outage.begin();
    outage.write_through_proxy(&request::replace_password(&outage.alice, "new"));
    assert_eq!(try_twice(ATTACKER, &outage.proxy.endpoint(), &outage.alice, "new"), 49);
    assert_eq!(outage.explain()["finding"], "stopped");
    assert_eq!(outage.login("new"), 0);
}

#[test]
fn repeated_unlocks_and_a_phone_with_an_old_password_do_not_lock_the_account() {
    let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
    assert_eq!(outage.login(RIGHT), 0);
    outage.begin();
    for _ in 0..10 {
        assert_eq!(login_from(ATTACKER, &outage.proxy.endpoint(), &outage.alice, "old"), 49);
        outage.write_through_proxy(&request::modify(&outage.alice, &[(Change::Replace, "pwdAccountLockedTime", &[])]));
    }
    assert_eq!(outage.site.slapd.refused_binds(&outage.alice), 4);
    assert_eq!(outage.login(RIGHT), 0);
}

#[test]
fn during_a_service_account_outage_300_guesses_lock_the_account_so_a_correct_last_guess_fails() {
    let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
    outage.begin();
    assert_eq!(outage.login(RIGHT), 0);
    sleep(PAUSE);
    assert_eq!(right_password_after(299, &outage.proxy, &outage.alice), 49);
    assert!(outage.site.slapd.locked(&outage.alice));
}

/// These tests are slow, because the proxy takes ten seconds to read the lockout policies again.
mod slow {
    use super::*;

    fn assert_burst_costs_two_failures(outage: &Outage) {
        let guesses: Vec<String> = (0..60).map(|number| format!("guess-{number}")).collect();
        for mut client in send_at_once(&outage.proxy, &outage.alice, &guesses) {
            assert_eq!(client.frame().code(), 49);
        }
        assert_eq!(outage.site.slapd.failures(&outage.alice), 2);
        assert_eq!(outage.login(RIGHT), 0);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_first_login_during_the_outage_leaves_the_account_protected() {
        let mut outage = Outage::prepare(Some(WRITTEN_POLICY));
        outage.begin();
        assert_eq!(outage.login(RIGHT), 0);
        outage.end();
        assert_burst_costs_two_failures(&outage);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_account_read_that_fails_before_the_policies_are_known_leaves_the_account_protected() {
        let mut outage = Outage::prepare(None);
        assert_eq!([RIGHT, "typing error"].map(|password| outage.login(password)), [0, 49]);
        outage.begin();
        assert_eq!(outage.login(RIGHT), 0);
        outage.end();
        assert_burst_costs_two_failures(&outage);
    }
}
