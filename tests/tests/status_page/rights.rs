//! What users may do on the page, tested with plain HTTP requests instead of a browser.

use crate::visitor::Visitor;
use crate::{Fixture, OLD_PASSWORD};

#[test]
fn reading_the_page_and_flushing_each_need_their_own_permission() {
    let fixture = Fixture::open("rights");
    let alice = ("name", "alice-rights");

    let (status, answer) = Visitor::new(&fixture).ask("/status?name=alice-rights", &[], &[]);
    assert!(status == 303 && answer.contains("/status/login?next="), "{answer}");
    for path in ["/status/people", "/status/locked", "/status/safety", "/status/report.csv", "/status/forget"] {
        assert_eq!(Visitor::new(&fixture).ask(path, &[], &[]).0, 303, "{path}");
    }

    let viewer = Visitor::signed_in(&fixture, "viewer-rights");
    let (status, answer) = viewer.ask("/status?name=alice-rights", &[], &[]);
    assert!(status == 200 && answer.contains("One device still sends an old password."), "{answer}");
    assert!(!answer.contains(OLD_PASSWORD), "{answer}");
    let digest = answer.split(|c: char| !c.is_ascii_hexdigit()).find(|run| run.len() >= 16);
    assert_eq!(digest, None, "{answer}");
    assert!(answer.contains("content-security-policy: default-src 'none'; style-src 'sha256-"), "{answer}");
    assert!(answer.contains("cache-control: no-store"), "{answer}");
    let (status, answer) = viewer.ask("/status/report.csv?days=1", &[], &[]);
    assert!(status == 200 && answer.contains("content-type: text/csv") && answer.contains(&fixture.alice), "{answer}");
    assert!(answer.contains("\u{feff}person,login,"), "Excel needs the byte order mark: {answer}");
    let token = viewer.token("/status");
    assert_eq!(viewer.ask("/status/forget", &[alice, ("token", &token), ("form", "1")], &[]).0, 403);

    let flusher = Visitor::signed_in(&fixture, "flusher-rights");
    let forget = |token: &str, headers: &[&str]| {
        flusher.ask("/status/forget", &[alice, ("token", token), ("form", "2")], headers).0
    };
    assert_eq!((forget("", &[]), forget(&token, &[])), (403, 403), "without a token, and with that of somebody else");
    let token = flusher.token("/status/forget?name=alice-rights");
    assert_eq!(forget(&token, &["Sec-Fetch-Site: cross-site"]), 403);
    assert_eq!(forget(&token, &[]), 303);
}

#[test]
fn a_sign_in_says_that_the_directory_is_down() {
    let fixture = Fixture::open("down");
    fixture.lose_directory();
    let (status, answer) = Visitor::new(&fixture).sign_in("viewer-down", "right");
    assert!(status == 503 && answer.contains("The directory is not responding, so you cannot sign in"), "{answer}");
}

#[test]
fn an_incorrect_password_costs_one_failure_and_accounts_without_access_cost_none() {
    let fixture = Fixture::open("guesses");
    let [viewer, without_role] = ["viewer-guesses", "stranger-guesses"].map(bindproxy_tests::slapd::Slapd::dn);
    let visitor = Visitor::new(&fixture);
    for _ in 0..4 {
        let (status, answer) = visitor.sign_in("viewer-guesses", "wrong");
        assert!(status == 403 && answer.contains("That did not work."), "{answer}");
    }
    assert_eq!(fixture.slapd.failures(&viewer), 1);
    // If an account may not see the page, its password is not sent to the directory, whatever it is.
    for password in ["right", "wrong", ""] {
        assert_eq!(visitor.sign_in("stranger-guesses", password).0, 403);
    }
    assert_eq!((fixture.slapd.binds(&without_role), fixture.slapd.failures(&without_role)), (0, 0));
    assert_eq!(visitor.sign_in("viewer-guesses", "").0, 403, "that would be an anonymous bind");
    assert_eq!(visitor.sign_in("viewer-guesses", "right").0, 303);

    // A user who has left the permitted group can no longer sign in.
    fixture.slapd.modify(&viewer, &[(bindproxy_tests::request::Change::Replace, "title", &[b"clerk"])]);
    assert_eq!(visitor.ask("/status", &[], &[]).0, 403);
    assert_eq!(visitor.ask("/status", &[], &[]).0, 303, "another account can sign in");
}

#[test]
fn a_trusted_reverse_proxy_signs_users_in_by_a_header() {
    let fields = "proxyLogin: {userHeader: X-Forwarded-User, trustedCIDRs: [127.0.0.1/32]}";
    let fixture = Fixture::with("forwarded", fields);
    let visitor = Visitor::new(&fixture);
    let jonas = ["X-Forwarded-User: jonas"];
    assert_eq!(visitor.ask("/status", &[], &[]).0, 403);
    let (status, answer) = visitor.ask("/status?name=alice-forwarded", &[], &jonas);
    assert!(status == 200 && answer.contains("<span>jonas</span>") && !answer.contains("Sign out"), "{answer}");
    assert_eq!(visitor.ask("/status/forget", &[("name", "alice-forwarded"), ("form", "1")], &jonas).0, 403);
    // The same header from an address that is not the reverse proxy's.
    let fields = fields.replace("127.0.0.1", "127.0.0.2");
    let fixture = Fixture::with("forged", &fields);
    assert_eq!(Visitor::new(&fixture).ask("/status", &[], &jonas).0, 403);
}

#[test]
fn without_a_configured_login_only_localhost_may_use_the_page() {
    let fixture = Fixture::with("local", "");
    let visitor = Visitor::new(&fixture);
    assert_eq!(visitor.ask("/status?name=alice-local", &[], &[]).0, 200);
    assert_eq!(visitor.ask("/status", &[], &["Host: evil.example"]).0, 403, "DNS rebinding");
    let token = visitor.token("/status/forget?name=alice-local");
    let forget =
        |token: &str| visitor.ask("/status/forget", &[("name", "alice-local"), ("token", token), ("form", "1")], &[]).0;
    assert_eq!((forget(""), forget(&token)), (403, 303));
}
