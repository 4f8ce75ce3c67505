//! Expired passwords in FreeIPA, which counts each rejection of an expired password as a failure.

use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::free_ipa::{
    EXPIRED_CONTROL, EXPIRED_TEXT, FreeIpa, LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES, time_after,
};
use bindproxy_tests::ldap::{Endpoint, Frame};
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{front, guessing, reading, request};

use crate::fixture::SETTLED;

/// Longer than `checkSeconds`.
const PAUSE: Duration = Duration::from_millis(1_100);

/// An account with the password "right", which 6 failures in an hour lock.
struct Account {
    ipa: &'static FreeIpa,
    dn: String,
    policy: String,
}

impl Account {
    fn add(ipa: &'static FreeIpa, user: &str, grace_limit: i32) -> Self {
        let account = Self { ipa, dn: ipa.add_user(user, "right"), policy: ipa.add_policy(user, 6, 3600, 600) };
        let values = [("krbPwdPolicyReference", &*account.policy), ("krbLastPwdChange", &time_after(-3600))];
        front::replace(&mut ipa.admin(), &account.dn, &values);
        account.set_grace_limit(grace_limit);
        account
    }

    fn set_grace_limit(&self, limit: i32) {
        front::replace(&mut self.ipa.admin(), &self.policy, &[("passwordGraceLimit", &limit.to_string())]);
    }

    fn expire_in(&self, seconds: i64) {
        front::replace(&mut self.ipa.admin(), &self.dn, &[("krbPasswordExpiration", &time_after(seconds))]);
    }

    fn reset(&self) {
        assert_eq!(self.ipa.admin().ask(&request::replace_password(&self.dn, "new")).code(), SUCCESS);
    }

    fn bind(&self, server: &Endpoint, password: &str) -> Frame {
        let asks_for_policy = [request::control(request::PASSWORD_POLICY, false, None)];
        server.connect().ask_with(&request::bind(&self.dn, password), &asks_for_policy)
    }

    fn failures(&self) -> usize {
        // Wait for longer than FreeIPA's lockout plugin may take to update the failure count.
        sleep(Duration::from_millis(30));
        self.ipa.failures(&self.dn)
    }
}

/// The ways in which an administrator lets an expired password in again.
const REMEDIES: [fn(&Account); 3] = [|it| it.expire_in(3600), |it| it.set_grace_limit(-1), |it| it.set_grace_limit(9)];

fn cache_alone(ipa: &FreeIpa) -> Configuration {
    Configuration::in_front_of(&ipa.endpoint()).section("upstreamPolicy", PATIENT)
}

fn with_directory(ipa: &FreeIpa, service_account: &str, files: &Scratch) -> Configuration {
    let service_account = ipa.add_system_account(service_account, "reader-password");
    ipa.permit(&service_account, LOGIN_ATTRIBUTES);
    ipa.permit(&service_account, POLICY_ATTRIBUTES);
    let password = files.write("password", "reader-password");
    let fields = format!("bindDN: '{service_account}', passwordFile: {}, checkSeconds: 1", password.display());
    cache_alone(ipa).section("directory", &fields)
}

#[test]
fn without_the_proxy_an_old_password_uses_up_the_grace_logins_and_locks_the_account() {
    let ipa = FreeIpa::shared();
    let account = Account::add(ipa, "grace-direct", 2);
    account.reset();
    // A password reset unlocks the account, and FreeIPA ignores failures from the same second as the unlock.
    sleep(PAUSE);
    for (password, code, left) in [("new", SUCCESS, 1), ("right", INVALID_CREDENTIALS, 0)] {
        let answer = account.bind(&ipa.endpoint(), password);
        assert_eq!((answer.code(), answer.diagnostic().as_str()), (code, ""));
        assert_eq!(answer.control(EXPIRED_CONTROL).unwrap(), b"0");
        assert_eq!(answer.control(request::PASSWORD_POLICY).unwrap(), [0x30, 5, 0xA0, 3, 0x81, 1, left]);
    }
    for password in ["new", "right", "right", "right", "right"] {
        assert_eq!(account.bind(&ipa.endpoint(), password).diagnostic(), EXPIRED_TEXT);
    }
    assert_eq!((account.failures(), ipa.locked(&account.dn)), (6, true));
}

#[test]
fn after_a_reset_an_old_password_costs_one_failure_in_every_mode() {
    let ipa = FreeIpa::shared();
    let files = Scratch::new("grace");
    let reading = with_directory(ipa, "grace-reset-reader", &files);
    let proxies = [
        cache_alone(ipa).section("cache", "firstTTLSeconds: 900").start(),
        guessing::start(&reading),
        guessing::start(&reading.section("softLockout", "")),
    ];
    let mut cases = Vec::new();
    for proxy in &proxies {
        for grace_limit in [0, 3] {
            let account = Account::add(ipa, &format!("grace-reset-{}", cases.len()), grace_limit);
            assert_eq!(account.bind(&proxy.endpoint(), "right").code(), SUCCESS);
            account.reset();
            cases.push((proxy.endpoint(), account, grace_limit));
        }
    }
    for pause in [SETTLED, PAUSE] {
        sleep(pause);
        for (proxy, account, _) in &cases {
            let codes = [(); 4].map(|()| login(proxy, &account.dn, "right"));
            assert_eq!((codes, account.failures()), ([INVALID_CREDENTIALS; 4], 1), "{}", account.dn);
        }
    }
    for (proxy, account, grace_limit) in &cases {
        assert_eq!(account.bind(proxy, "new").code() == SUCCESS, *grace_limit > 0, "{}", account.dn);
    }
}

#[test]
fn a_correct_but_expired_password_gets_the_expiry_message_until_the_expiry_is_lifted() {
    let ipa = FreeIpa::shared();
    let files = Scratch::new("grace");
    let proxy = guessing::start(&with_directory(ipa, "grace-lifted-reader", &files).section("softLockout", ""));
    let proxy = &proxy.endpoint();
    for (number, remedy) in REMEDIES.into_iter().enumerate() {
        let user = format!("grace-lifted-{number}");
        let account = Account::add(ipa, &user, 0);
        assert_eq!(account.bind(proxy, "right").code(), SUCCESS);
        account.expire_in(-60);
        let direct = account.bind(&ipa.endpoint(), "right");
        for _ in 0..8 {
            assert_eq!(account.bind(proxy, "right").after_message_id(), direct.after_message_id());
            let by_other_name = proxy.connect().ask(&request::bind(&FreeIpa::compat_dn(&user), "right"));
            assert_eq!(by_other_name.diagnostic(), EXPIRED_TEXT);
        }
        assert_eq!(account.failures(), 3, "one directly, and one under each name");
        remedy(&account);
        sleep(PAUSE);
        assert_eq!(account.bind(proxy, "right").code(), SUCCESS, "{user}");
    }
}

#[test]
fn guesses_at_an_expired_account_stay_within_the_soft_lockout_limit_and_its_expiry_affects_no_other() {
    let ipa = FreeIpa::shared();
    let files = Scratch::new("grace");
    let proxy = guessing::start(&with_directory(ipa, "grace-guessed-reader", &files).section("softLockout", ""));
    let [expired, other] = ["grace-guessed", "grace-bystander"].map(|user| Account::add(ipa, user, 0));
    expired.expire_in(-60);
    guessing::guess(&proxy.endpoint(), &expired.dn, 0..15);
    assert_eq!(expired.failures(), 3);
    assert_eq!(expired.bind(&proxy.endpoint(), "right").diagnostic(), EXPIRED_TEXT);

    expired.expire_in(3600);
    guessing::guess(&ipa.endpoint(), &other.dn, 0..4);
    for account in [other, expired] {
        assert_eq!(account.failures(), 4);
        let throttled = account.bind(&proxy.endpoint(), "typing error");
        assert_eq!((throttled.diagnostic().as_str(), account.failures()), ("", 4), "{}", account.dn);
    }
}

#[test]
fn explain_blames_an_expired_password_only_if_grace_logins_are_limited() {
    let ipa = FreeIpa::shared();
    let files = Scratch::new("grace");
    let proxy = guessing::start(&with_directory(ipa, "grace-explained-reader", &files));
    for grace_limit in [-1, 0] {
        let account = Account::add(ipa, &format!("grace-explained{grace_limit}"), grace_limit);
        account.reset();
        sleep(PAUSE);
        let shown = &reading::explain(&proxy, &account.dn)["account"];
        let is_refused = account.bind(&ipa.endpoint(), "new").code() != SUCCESS;
        assert_eq!(is_refused, grace_limit == 0);
        assert!((shown["mustChangePassword"] == true) == is_refused && shown["unsure"].is_null(), "{shown}");
    }
}
