//! The exact answers of ApacheDS, eDirectory, Google Secure LDAP, and Okta.

use bindproxy::codec::op;
use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, PASSWORD_POLICY};

use crate::fixture::{ALICE, BOB, PATIENT, PEOPLE, fixture, fixture_with};

const APACHE_DS: &str = "INVALID_CREDENTIALS: Bind failed: ERR_229 Cannot authenticate user ";
/// The beginning of a diagnostic message that contains the bind name, and is recognized only with [`RULE`].
const UNKNOWN: &str = "No login for ";
const RULE: &str = "verdicts: {rules: [{code: 49, diagnosticContains: No login, action: Cache}]}";

fn refuse(directory: &RunningDirectory, name: &str, text: &str) {
    directory.script(|script| {
        script.clear();
        script.when(Match::bind().named(name), Behaviour::Result(ScriptedResult::code(49).with_diagnostic(text)));
    });
}

/// Returns the diagnostic message with which a bind is rejected.
fn refused(proxy: &Proxy, name: &str, password: &str) -> String {
    let answer = proxy.endpoint().connect().ask(&request::bind(name, password));
    assert_eq!(answer.code(), 49);
    answer.diagnostic()
}

#[test]
fn incorrect_password_messages_of_other_directory_products_are_cached_but_lockout_messages_are_not() {
    let (directory, proxy) = fixture();
    for (text, attempts) in [
        (format!("{APACHE_DS}{ALICE}").as_str(), 1),
        ("NDS error: failed authentication (-669)", 1),
        ("Incorrect password", 1),
        ("INVALID_CREDENTIALS: Bind failed: account was permanently locked", 20),
        ("INVALID_CREDENTIALS: Bind failed: ERR_2290 something else", 20),
        ("NDS error: login lockout (-197)", 20),
        ("Incorrect password, or the account is suspended", 20),
    ] {
        refuse(&directory, ALICE, text);
        let before = directory.binds(ALICE);
        (0..20).for_each(|_| assert_eq!(refused(&proxy, ALICE, text), text));
        assert_eq!(directory.binds(ALICE) - before, attempts, "{text}");
    }
}

#[test]
fn rejections_that_contain_the_bind_name_are_still_cached_after_a_thousand_accounts() {
    for (text, cache) in [(APACHE_DS, "ttlSeconds: 600"), (UNKNOWN, RULE)] {
        let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", PATIENT).section("cache", cache));
        let mut client = proxy.endpoint().connect();
        for number in 0..1100 {
            let name = format!("uid=user{number},{PEOPLE}");
            refuse(&directory, &name, &format!("{text}{name}"));
            assert_eq!(client.bind(&name, "typo"), 49);
        }
        refuse(&directory, ALICE, &format!("{text}{ALICE}"));
        let answers = [(); 3].map(|()| refused(&proxy, ALICE, "stale"));
        assert_eq!(directory.binds(ALICE), 1, "{text}");
        assert_eq!(answers[2], if text == APACHE_DS { &answers[0] } else { "" });
    }
}

#[test]
fn a_rejection_by_the_proxy_does_not_contain_another_users_name() {
    for (text, cache, expected) in
        [(APACHE_DS, "ttlSeconds: 600", format!("{APACHE_DS}{BOB}")), (UNKNOWN, RULE, String::new())]
    {
        let (directory, proxy) = fixture_with(|c| {
            c.section("upstreamPolicy", PATIENT).section("cache", cache).section("spraying", "mode: Refuse, names: 3")
        });
        for user in ["carol", "dave", "erin"] {
            let name = format!("uid={user},{PEOPLE}");
            refuse(&directory, &name, &format!("{text}{name}"));
            refused(&proxy, &name, "Winter2026");
        }
        assert_eq!(refused(&proxy, BOB, "Winter2026"), expected);
        assert_eq!(directory.binds(BOB), 0);
    }
}

#[test]
fn a_password_policy_control_without_a_value_counts_as_absent() {
    for value in [None, Some(&b""[..])] {
        let rules = format!("rules: [{{name: people, base: '{PEOPLE}'}}]");
        let (directory, proxy) = fixture_with(|c| {
            c.section("upstreamPolicy", PATIENT)
                .section("cache", "requestPasswordPolicy: Always")
                .section("searchCache", &rules)
        });
        directory.script(|script| {
            for (password, code) in [("stale", 49), ("right", 0)] {
                let result = ScriptedResult::code(code).with_control(request::control(PASSWORD_POLICY, false, value));
                script.when(Match::bind().with_password(password), Behaviour::Result(result));
            }
        });
        (0..3).for_each(|_| assert_eq!(refused(&proxy, ALICE, "stale"), ""));
        assert_eq!(directory.binds(ALICE), 1);

        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(ALICE, "right"), 0);
        let searches = [(); 2].map(|()| {
            assert_eq!(client.values(ALICE, "uid"), [b"alice"]);
            directory.log(|log| log.requests(op::SEARCH_REQUEST))
        });
        assert_eq!(searches[0], searches[1]);
        assert!(!proxy.log().contains("cannot be read"), "{}", proxy.log());
    }
}
