//! A rule that rejects incorrect passwords without trying them, but forwards the known-good one, would let an attacker
//! check passwords without any limit. So `spraying: Refuse` and `unresolvedNames: Refuse` do not apply to names that
//! have logged in.

use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, guess, login_from, start};
use bindproxy_tests::ldap::{Endpoint, Frame};
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::request::{self, PASSWORD_POLICY};
use bindproxy_tests::slapd::{Settings, Slapd};

const REFUSE: &str = "mode: Refuse";
/// Fewer guesses than in other tests, because each takes eleven binds.
const SPRAYED_GUESSES: usize = 40;

/// Tries a password for ten invented names, which makes it a sprayed one, and then for `dn`. Returns the last answer.
fn spray_and_try(front: &Endpoint, dn: &str, password: &str) -> Frame {
    let mut attacker = front.connect_from(ATTACKER);
    for number in 0..10 {
        assert_eq!(attacker.bind(&Slapd::dn(&format!("invented-{number}")), password), 49);
    }
    attacker.ask_with(&request::bind(dn, password), &[request::control(PASSWORD_POLICY, false, None)])
}

/// Sprays wrong passwords and then the right one at an account that has logged in, and returns the account's DN.
fn sprayed_passwords_do_not_log_in(site: &Site, front: &Endpoint) -> String {
    let dn = site.add_known_account("alice", front);
    for number in 0..SPRAYED_GUESSES {
        assert_eq!(spray_and_try(front, &dn, &format!("guess-{number}")).code(), 49);
    }
    assert_eq!(spray_and_try(front, &dn, RIGHT).code(), 49, "the right password");

    let newcomer = site.add_account("newcomer");
    guess(front, &newcomer, 0..SPRAYED_GUESSES);
    assert_eq!(site.slapd.binds(&newcomer), 0, "the passwords are still refused for an account without a login");
    dn
}

fn without_soft_lockout(site: &Site) -> Configuration {
    Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", PATIENT)
}

#[test]
fn sprayed_guesses_lock_an_account_that_has_logged_in_as_they_do_without_the_proxy() {
    let site = Site::start(&Settings::default());
    let proxy = without_soft_lockout(&site).section("spraying", REFUSE).start();
    let dn = sprayed_passwords_do_not_log_in(&site, &proxy.endpoint());
    assert!(site.slapd.locked(&dn));
}

#[test]
fn sprayed_guesses_count_towards_the_limit_of_the_soft_lockout() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout("").section("spraying", REFUSE));
    let dn = sprayed_passwords_do_not_log_in(&site, &proxy.endpoint());
    assert_eq!((site.slapd.failures(&dn), site.slapd.locked(&dn)), (2, false));
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
}

/// slapd reports the lockout whatever the password is. If only the correct password got that answer, the lockout would
/// not keep an attacker from finding it.
#[test]
fn at_a_locked_account_a_sprayed_right_password_gets_the_same_answer_as_a_wrong_one() {
    let site = Site::start(&Settings { shows_lockout: true, ..Settings::default() });
    let proxies = [
        ("cache", without_soft_lockout(&site).section("spraying", REFUSE).start()),
        ("directory", start(&without_soft_lockout(&site).section("spraying", REFUSE).section("directory", ""))),
        ("soft-lockout", start(&site.soft_lockout("").section("spraying", REFUSE))),
    ];
    for (user, proxy) in proxies {
        let front = proxy.endpoint();
        let dn = site.add_known_account(user, &front);
        guess(&site.slapd.endpoint(), &dn, 0..5);
        assert!(site.slapd.locked(&dn));
        let [before, right, after] = ["before", RIGHT, "after"].map(|password| spray_and_try(&front, &dn, password));
        assert_eq!(right.code(), 49, "{user}");
        assert_eq!([&before, &after], [&right; 2], "{user}");
    }
}

#[test]
fn guesses_at_a_name_that_has_logged_in_but_has_no_readable_account_eventually_reach_the_directory() {
    let hidden = format!("to dn.base={} by anonymous auth by * none", Slapd::dn("hidden"));
    let settings = Settings { access: vec![hidden, "to * by * read".to_owned()], ..Settings::default() };
    let site = Site::start(&settings);
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("hidden", &front);
    proxy.reconfigure(&site.soft_lockout("unresolvedNames: Refuse"));
    assert_eq!(login_from(USER, &front, &dn, RIGHT), 0);

    guess(&front, &dn, 0..20);
    assert_eq!((site.slapd.failures(&dn), site.slapd.locked(&dn)), (2, false), "the budget");
    guess(&front, &dn, 20..GUESSES);
    assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 49, "the right password");
    assert!(site.slapd.locked(&dn), "as without the proxy");

    let nobody = Slapd::dn("nobody");
    guess(&front, &nobody, 0..GUESSES);
    assert_eq!(site.slapd.binds(&nobody), 0, "a name without a login is still refused");
}
