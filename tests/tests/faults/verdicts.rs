//! Which answers of a directory enter the negative cache. This covers the answers that no real server in the tests
//! gives.

use std::time::Duration;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::ldap::Frame;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, PASSWORD_POLICY};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{ALICE, fixture, fixture_with};

const ACTIVE_DIRECTORY: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data ";

fn active_directory(sub_code: &str) -> ScriptedResult {
    ScriptedResult::code(49).with_diagnostic(&format!("{ACTIVE_DIRECTORY}{sub_code}, v1db1"))
}

/// A passwordPolicyResponse with this error.
fn policy_error(error: u8) -> Vec<u8> {
    request::control(PASSWORD_POLICY, false, Some(&[0x30, 3, 0x81, 1, error]))
}

/// Makes the directory answer every bind with `result`, and returns how many of three attempts reach it.
fn asked(directory: &RunningDirectory, proxy: &Proxy, password: &str, result: &ScriptedResult) -> (u64, Vec<Frame>) {
    directory.script(|script| {
        script.clear();
        script.when(Match::bind().with_password(password), Behaviour::Result(result.clone()));
    });
    let before = directory.binds(ALICE);
    let answers = (0..3).map(|_| proxy.endpoint().connect().ask(&request::bind(ALICE, password))).collect();
    (directory.binds(ALICE) - before, answers)
}

#[test]
fn every_result_code_except_49_is_forwarded_and_not_cached() {
    let (directory, proxy) = fixture();
    for code in [1, 2, 3, 7, 8, 10, 11, 12, 13, 16, 19, 21, 32, 34, 36, 48, 50, 51, 52, 53, 54, 64, 80, 118, 4096] {
        let result = ScriptedResult::code(code).with_diagnostic("the directory's own words");
        let (asked, answers) = asked(&directory, &proxy, &format!("code {code}"), &result);
        assert_eq!(asked, 3, "{code}");
        for answer in answers {
            assert_eq!(answer.code(), code);
            assert_eq!(answer.diagnostic(), "the directory's own words");
        }
    }
}

#[test]
fn only_the_active_directory_sub_codes_for_a_wrong_password_or_name_are_cached() {
    let (directory, proxy) = fixture();
    for (sub_code, remembered) in [
        ("52e", true),
        ("525", true),
        ("57", true),
        ("530", false),
        ("531", false),
        ("532", false),
        ("533", false),
        ("701", false),
        ("773", false),
        ("775", false),
    ] {
        let (asked, answers) = asked(&directory, &proxy, sub_code, &active_directory(sub_code));
        assert_eq!(asked, if remembered { 1 } else { 3 }, "{sub_code}");
        for answer in answers {
            assert_eq!(answer.code(), 49);
            assert_eq!(answer.diagnostic(), format!("{ACTIVE_DIRECTORY}{sub_code}, v1db1"));
        }
    }
}

/// The user may have been created a moment ago, so "no such user" is cached for `firstTTLSeconds` only.
#[test]
fn a_rejection_for_an_unknown_user_is_cached_for_a_short_time() {
    let (directory, proxy) = fixture_with(|c| c.section("cache", "ttlSeconds: 600, firstTTLSeconds: 1"));
    directory.script(|script| {
        script.when(Match::bind().named(ALICE), Behaviour::Result(active_directory("525")));
    });
    let watch = Stopwatch::start();
    wait::until_true("the entry to expire", PATIENCE, || {
        assert_eq!(proxy.endpoint().connect().bind(ALICE, "created later"), 49);
        directory.binds(ALICE) == 2
    });
    assert!(watch.has_reached(Duration::from_secs(1)), "{:?}", watch.elapsed());
}

#[test]
fn rejections_are_cached_according_to_their_password_policy_error() {
    let (directory, proxy) = fixture();
    for (error, remembered) in [(0, false), (1, false), (2, false)] {
        let result = ScriptedResult::code(49).with_control(policy_error(error));
        let (asked, answers) = asked(&directory, &proxy, &format!("policy {error}"), &result);
        assert_eq!(asked, if remembered { 1 } else { 3 }, "error {error}");
        assert!(answers.iter().all(|answer| answer.control(PASSWORD_POLICY).is_none()), "nobody asked for it");
    }
    let silent = ScriptedResult::code(49).with_control(request::control(PASSWORD_POLICY, false, Some(&[0x30, 0])));
    assert_eq!(asked(&directory, &proxy, "no error", &silent).0, 1);
}

/// Result code 49 with an unknown diagnostic message may mean anything.
#[test]
fn rejections_with_an_unknown_message_are_not_cached_unless_a_rule_says_so() {
    let (directory, proxy) = fixture();
    for words in ["password expired!", "Account inactivated", "intruder lockout", "x"] {
        let result = ScriptedResult::code(49).with_diagnostic(words);
        assert_eq!(asked(&directory, &proxy, words, &result).0, 3, "{words}");
    }
    let rules = "ttlSeconds: 600, verdicts: {rules: [{code: 49, diagnosticContains: \"NDS error: failed auth\", \
                 action: Cache}, {code: 53, diagnostic: \"go away\", action: Cache}, \
                 {code: 49, diagnostic: \"\", action: Ignore}]}";
    let (directory, proxy) = fixture_with(|c| c.section("cache", rules));
    let result = ScriptedResult::code(49).with_diagnostic("NDS error: failed authentication (-669)");
    let (times, answers) = asked(&directory, &proxy, "by rule", &result);
    assert_eq!(times, 1);
    assert!(answers.iter().all(|answer| answer.diagnostic() == "NDS error: failed authentication (-669)"));
    let (times, answers) = asked(&directory, &proxy, "53", &ScriptedResult::code(53).with_diagnostic("go away"));
    assert_eq!(times, 1);
    assert!(answers.iter().all(|answer| answer.code() == 53));
    assert_eq!(asked(&directory, &proxy, "ignored", &ScriptedResult::code(49)).0, 3);
}

/// The whole result is replayed: matchedDN, diagnostic message and controls as they came.
#[test]
fn a_rejection_from_the_cache_equals_the_directorys_original_answer() {
    let (directory, proxy) = fixture();
    let mut result = active_directory("52e");
    result.matched_dn = b"dc=example,dc=org".to_vec();
    result.controls.push(request::control("1.2.3.4", false, Some(b"whatever this is")));
    let (asked, answers) = asked(&directory, &proxy, "exact", &result);
    assert_eq!(asked, 1);
    assert_eq!(answers[0].after_message_id(), answers[1].after_message_id());
    assert_eq!(answers[0].control("1.2.3.4").as_deref(), Some(b"whatever this is".as_slice()));
    assert_eq!(answers[1].result().matched_dn, b"dc=example,dc=org");
}
