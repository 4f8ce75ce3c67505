//! A read-only domain controller, which passes password checks on to a writable controller (its hub) and does not count
//! their failures.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bindproxy::codec::build;
use bindproxy_tests::front::{self, Front, Request, Script, Server};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request;
use bindproxy_tests::samba::{Branch, DOMAIN, Samba};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

const RIGHT: &str = "right";
const PEOPLE: [&str; 4] = ["branch-0", "branch-1", "branch-2", "branch-3"];

/// Joining a controller to the domain is slow, so all cases share the same two controllers.
#[test]
fn a_read_only_controller_locks_no_account_whether_or_not_its_writable_controller_is_reachable() {
    let mut branch = Branch::start(&["branch-reader", "cached"], |hub| {
        front::replace(&mut hub.admin(), DOMAIN, &[("lockoutThreshold", "5")]);
        for account in PEOPLE.iter().chain(&["branch-reader", "cached", "guessed", "stale"]) {
            hub.add_user(account, RIGHT);
        }
    });
    // From now on, the read-only controller shows the failure count of one account, as it does at any site that uses
    // it.
    assert_eq!(["typo", RIGHT].map(|password| login(&branch.read_only(), &Samba::dn("cached"), password)), [49, 0]);
    let passes = |case: &mut dyn FnMut()| catch_unwind(AssertUnwindSafe(case)).is_ok();
    let passed = [
        passes(&mut || guesses_lock_nobody(&branch)),
        passes(&mut || an_old_password_is_sent_once(&branch)),
        passes(&mut || without_its_hub_it_is_skipped(&mut branch)),
        passes(&mut || without_its_hub_guesses_lock_no_cached_account(&branch)),
    ];
    assert_eq!(passed, [true; 4]);
}

fn guesses_lock_nobody(branch: &Branch) {
    let (hub, dn) = (&branch.hub, Samba::dn("guessed"));
    let reading =
        Reading::before(&branch.read_only(), &Samba::dn("branch-reader"), RIGHT, &[("softLockout", "reserve: 2")]);
    let proxy = &reading.proxy;
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    reading.guess(&dn, 12);
    reading.guess("guessed@example.test", 12);
    assert_eq!((hub.failures(&dn), hub.locked(&dn)), (2, false));
    assert_eq!(reading.explain(&dn)["account"]["failuresHidden"], true);
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    assert_eq!(hub.failures(&dn), 0);

    assert_eq!(reading.safety()["gap"], "ReadOnlyController");
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
    assert!(proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "hidden_counter")]) >= 2.0);
    let (status, output) = check(proxy);
    assert!(status == Some(0) && output.contains("a read-only domain controller"), "{output}");
}

fn an_old_password_is_sent_once(branch: &Branch) {
    let (reading, dn) =
        (Reading::before(&branch.read_only(), &Samba::dn("branch-reader"), RIGHT, &[]), Samba::dn("stale"));
    for _ in 0..20 {
        assert_eq!(login(&reading.proxy.endpoint(), &dn, "old"), 49);
    }
    assert_eq!(branch.hub.failures(&dn), 1);
    assert_eq!(reading.explain(&dn)["account"]["failuresHidden"], true);
    assert_eq!(login(&reading.proxy.endpoint(), &dn, RIGHT), 0);
}

/// Without its hub, the read-only controller is skipped. The Samba that all tests share plays a writable controller
/// that the proxy can still reach.
fn without_its_hub_it_is_skipped(branch: &mut Branch) {
    let writable = Samba::shared();
    let people = PEOPLE.map(|person| writable.add_user(person, RIGHT));
    let both = first_and_second(&branch.read_only(), &writable.endpoint());
    let plain = both.start();
    let reading = Reading::configured(
        both.section("softLockout", "reserve: 2"),
        &writable.add_user("branch-reader", RIGHT),
        RIGHT,
    );
    assert!(reading.has_access());
    branch.hub.stop();
    let direct = branch.read_only().connect().ask(&request::bind(&people[0], RIGHT)).diagnostic();
    assert!(direct.contains("data 51f") || direct.contains("data 54f"), "{direct}");

    for proxy in [&plain, &reading.proxy] {
        let log_in = || people.each_ref().map(|dn| login(&proxy.endpoint(), dn, RIGHT));
        assert_eq!([log_in(), log_in()], [[49; 4], [0; 4]]);
        assert_eq!(degraded(proxy), [true, false]);
        assert!(proxy.log().contains("it finds no logon server"), "{}", proxy.log());
    }
}

/// The read-only controller counts these failures itself, although it answers that it has found no logon server.
fn without_its_hub_guesses_lock_no_cached_account(branch: &Branch) {
    let reading =
        Reading::before(&branch.read_only(), &Samba::dn("branch-reader"), RIGHT, &[("softLockout", "reserve: 2")]);
    let dn = Samba::dn("cached");
    assert_eq!(login(&reading.proxy.endpoint(), &dn, RIGHT), 0);
    reading.guess(&dn, 12);
    assert_eq!(reading.explain(&dn)["account"]["failures"], 3);
    assert_eq!(login(&reading.proxy.endpoint(), &dn, RIGHT), 0);
}

/// Controllers also answer "no logon server" for the accounts of a trusted domain that is down.
#[test]
fn if_all_controllers_answer_no_logon_server_none_is_marked_as_degraded() {
    let samba = Samba::shared();
    let fronts = [(); 2].map(|()| Front::before(samba.endpoint(), Arc::new(CutOff(AtomicBool::new(true)))));
    for names in [["a"; 6], ["a", "b", "c", "a", "b", "c"]] {
        let proxy = first_and_second(&fronts[0].endpoint(), &fronts[1].endpoint()).start();
        for name in names {
            assert_eq!(login(&proxy.endpoint(), &format!("{name}@trusted.test"), RIGHT), 49);
            assert_eq!(degraded(&proxy), [false; 2]);
        }
    }
}

#[test]
fn the_only_controller_stays_in_use_without_a_logon_server_and_the_log_says_so() {
    let samba = Samba::shared();
    let (dn, script) = (samba.add_user("cut-off", RIGHT), Arc::new(CutOff(AtomicBool::new(true))));
    let front = Front::before(samba.endpoint(), script.clone());
    let proxy = Configuration::default().upstream("first", &serial(&front.endpoint()), "").start();
    assert_eq!([(); 3].map(|()| login(&proxy.endpoint(), &dn, RIGHT)), [49; 3]);
    wait::until_true("the warning", PATIENCE, || proxy.log().contains("it finds no logon server"));
    assert!(!is_degraded(&proxy, "first"));
    script.0.store(false, Ordering::Relaxed);
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
}

/// Answers that there is no logon server, while the flag is true.
struct CutOff(AtomicBool);

impl Script for CutOff {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        const TEXT: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 51f, v1db1";
        if request.login().is_some() && self.0.load(Ordering::Relaxed) {
            return Ok(build::bind_response(request.message_id(), 49, TEXT));
        }
        Ok(server.pass(request)?.octets())
    }
}

fn serial(endpoint: &Endpoint) -> Endpoint {
    Endpoint { is_serial: true, ..endpoint.clone() }
}

fn first_and_second(first: &Endpoint, second: &Endpoint) -> Configuration {
    Configuration::default().upstream("first", &serial(first), "").upstream("second", second, "priority: 1")
}

fn degraded(proxy: &Proxy) -> [bool; 2] {
    ["first", "second"].map(|upstream| is_degraded(proxy, upstream))
}

fn is_degraded(proxy: &Proxy, upstream: &str) -> bool {
    proxy.metric("bindproxy_upstream_sick", &[("upstream", upstream), ("reason", "logins_fail")]) == 1.0
}
