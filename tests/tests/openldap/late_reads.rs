//! What the help desk is told after the proxy has handled a bind without its account's state, because reading that
//! state took too long.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bindproxy::codec::op;
use bindproxy_tests::front::{self, Front, Request, Script, Server};
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::slapd::{SUFFIX, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::blocked_source_reports::{MAIL, bind, directory, explain};

/// Never answers the first searches that match.
struct Silence {
    is_meant: fn(&Request) -> bool,
    searches: usize,
    seen: AtomicUsize,
}

impl Silence {
    fn new(searches: usize, is_meant: fn(&Request) -> bool) -> Arc<Self> {
        Arc::new(Self { is_meant, searches, seen: AtomicUsize::new(0) })
    }

    fn seen(&self) -> usize {
        self.seen.load(Ordering::Relaxed)
    }
}

impl Script for Silence {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let is_meant = request.op() == op::SEARCH_REQUEST && (self.is_meant)(request);
        if is_meant && self.seen.fetch_add(1, Ordering::Relaxed) < self.searches {
            return Ok(Vec::new());
        }
        Ok(server.pass(request)?.octets())
    }
}

fn start(front: &Front) -> Proxy {
    let configuration = Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", PATIENT);
    configuration.section("directory", "").keep_read_limit().start()
}

#[test]
fn a_policy_discovery_that_timed_out_during_a_login_does_not_make_explain_fail() {
    let slapd = directory("1800");
    // The proxy starts one discovery of the lockout policies by itself, and the first login starts a second one.
    let surveys = Silence::new(2, |request| request.asks_for("ipaDomainLevel"));
    let front = Front::before(slapd.endpoint(), surveys.clone());
    let proxy = start(&front);
    wait::until_true("the proxy's own survey", PATIENCE, || surveys.seen() == 1);
    assert_eq!(bind(&proxy, MAIL, "old"), 49);
    wait::until_true("the survey of the login", PATIENCE, || surveys.seen() >= 2);
    let explained = explain(&proxy);
    assert_eq!(explained["directories"][0]["account"]["failures"], 1, "{explained}");
}

#[test]
fn the_prevented_lockouts_metric_does_not_use_another_accounts_threshold_if_an_account_read_times_out() {
    let slapd = directory("1800");
    let strict = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "userPassword"),
        ("pwdLockout", "TRUE"),
        ("pwdMaxFailure", "3"),
    ];
    front::add(&mut slapd.admin(), &format!("cn=strict,ou=policies,{SUFFIX}"), &strict);
    let own = format!("cn=default,ou=policies,{SUFFIX}");
    front::replace(&mut slapd.admin(), &Slapd::dn("alice"), &[("pwdPolicySubentry", &own)]);
    let reads = Silence::new(usize::MAX, |request| {
        request.parts()[0].starts_with(b"uid=alice,") && request.asks_for("entryUUID")
    });
    let front = Front::before(slapd.endpoint(), reads);
    let proxy = start(&front);
    wait::until_true("the policies", PATIENCE, || proxy.get("/api/v1/report").unwrap().1.contains("lockoutsPrevented"));

    assert_eq!(bind(&proxy, MAIL, "right"), 0);
    // The user's own policy allows five failures.
    (0..4).for_each(|_| assert_eq!(bind(&proxy, MAIL, "old"), 49));
    assert!(slapd.failures(&Slapd::dn("alice")) < 3, "otherwise this test shows nothing");
    assert_eq!(proxy.metric("bindproxy_lockouts_prevented_total", &[]), 0.0);
}
