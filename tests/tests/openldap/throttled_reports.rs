//! What the help desk is told about throttled binds, and about the next bind. The tests verify it against slapd's
//! failure count and the result of that next bind.

use std::io;
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};
use serde_json::Value;

use crate::blocked_source_reports::{MAIL, RIGHT, bind, directory, explain, guess, protecting};
use crate::every_directory::pasted_names::run;

/// A person's pause between two attempts.
const PAUSE: Duration = Duration::from_millis(1_200);
/// After this time, a change of the password no longer counts as recent.
const SETTLED: Duration = Duration::from_millis(3_600);

/// Starts a proxy that has not seen Alice.
fn start(configuration: &Configuration) -> Proxy {
    let proxy = configuration.start();
    wait::until_true("the policy to be read", PATIENCE, || report(&proxy)["total"]["lockoutsPrevented"].is_u64());
    proxy
}

fn report(proxy: &Proxy) -> Value {
    serde_json::from_str(&proxy.get("/api/v1/report").unwrap().1).unwrap()
}

fn fail_directly(slapd: &Slapd, times: usize) {
    (0..times).for_each(|_| assert_eq!(login(&slapd.endpoint(), &Slapd::dn("alice"), "elsewhere"), 49));
}

/// slapd shows two changes within a second as one, and the account has just been created.
fn set_password(slapd: &Slapd, password: &str) {
    sleep(PAUSE);
    slapd.modify(&Slapd::dn("alice"), &[(Change::Replace, "userPassword", &[password.as_bytes()])]);
}

#[test]
fn a_user_who_mistypes_twice_and_is_throttled_once_is_not_reported_as_an_attacker() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, ""));
    assert_eq!(["typo", "tpyo", RIGHT].map(|password| bind(&proxy, MAIL, password)), [49; 3]);
    assert_eq!(slapd.failures(&Slapd::dn("alice")), 2);
    let said = run(&proxy, &["explain", "alice"]);
    assert!(said.contains("may need two attempts") && !said.contains("notify your security team"), "{said}");
    sleep(PAUSE);
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
    assert_eq!(explain(&proxy)["sentence"], "Alice Moreau can log in. Nothing is wrong here.");
}

#[test]
fn a_throttled_correct_password_is_not_reported_as_old_or_as_a_prevented_lockout() {
    let slapd = directory("1800");
    let address = ports::free_address();
    let proxy = start(&protecting(&slapd, "").section("statusPage", &format!("address: \"{address}\"")));
    fail_directly(&slapd, 4);
    (0..5).for_each(|_| assert_eq!(bind(&proxy, MAIL, RIGHT), 49));
    // A browser sends several identical binds at once, and those that wait share the answer to the first.
    thread::scope(|scope| (0..10).for_each(|_| drop(scope.spawn(|| assert_eq!(bind(&proxy, MAIL, RIGHT), 49)))));

    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
    let page = process::run(curl.arg(format!("https://{address}/status")));
    assert!(page.contains("No known device keeps sending an incorrect password."), "{page}");
    assert_eq!(proxy.metric("bindproxy_lockouts_prevented_total", &[]), 0.0);
    assert_eq!(proxy.metric("bindproxy_lockout_attempts_prevented_total", &[]), 15.0);
    let report = report(&proxy);
    assert_eq!(
        ["refused", "heldBack", "lockoutsPrevented"].map(|it| report["total"][it].as_u64()),
        [15, 15, 0].map(Some)
    );
    let device = &report["devices"]["offenders"][0];
    assert!(device["suppressed"] == 15 && device["heldBack"] == 15 && device["onlyHeldBack"] == true, "{device}");
    assert!(run(&proxy, &["offenders"]).contains("15 (15 throttled)"));

    let said = run(&proxy, &["explain", "alice"]);
    assert_eq!(said.matches("pwdFailureTime").count(), 1, "{said}");
    assert!(!said.contains("passwordRetryCount") && !said.contains("Find the device"), "{said}");
    assert_eq!(login(&slapd.endpoint(), &Slapd::dn("alice"), RIGHT), 0);
}

#[test]
fn a_correct_password_rejected_during_a_lockout_is_not_reported_as_old() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, ""));
    fail_directly(&slapd, 5);
    (0..4).for_each(|_| assert_eq!(bind(&proxy, MAIL, RIGHT), 49));
    slapd.modify(&Slapd::dn("alice"), &[(Change::Delete, "pwdAccountLockedTime", &[])]);
    let explained = explain(&proxy);
    assert!(explained["finding"] == "nothingWrong" && explained["devices"][0]["barred"] == 4, "{explained}");
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
}

#[test]
fn explain_does_not_blame_later_logins_for_a_lockout_caused_by_failures_that_bypassed_the_proxy() {
    let slapd = directory("1800");
    let proxy = start(&Configuration::in_front_of(&slapd.endpoint()).section("directory", ""));
    assert_eq!(["typo", RIGHT].map(|password| bind(&proxy, MAIL, password)), [49, 0]);
    fail_directly(&slapd, 5);
    assert_eq!([RIGHT; 6].map(|password| bind(&proxy, MAIL, password)), [49; 6]);
    let explained = explain(&proxy);
    assert_eq!(explained["finding"], "lockedElsewhere", "{explained}");
}

#[test]
fn throttled_guesses_appear_as_guesses_in_every_report() {
    // Two more guesses would block the source.
    const GUESSES: u64 = 24;
    let slapd = directory("1800");
    let files = Scratch::new("held-back");
    let audit = format!("intervalSeconds: 1, output: {{file: {}}}", files.join("audit").display());
    let proxy = start(&protecting(&slapd, "").section("audit", &audit));
    guess(&proxy, MAIL, 0..GUESSES as u32);
    let throttled = GUESSES - slapd.failures(&Slapd::dn("alice")) as u64;

    let sum = |events: &[Value], field: &str| events.iter().filter_map(|it| it.pointer(field)?.as_u64()).sum::<u64>();
    let events = wait::until("the events", PATIENCE, || {
        let lines = std::fs::read_to_string(files.join("audit")).ok()?;
        let events: Vec<Value> = lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        (sum(&events, "/count") == GUESSES).then_some(events)
    });
    assert_eq!(sum(&events, "/unmapped/held_back"), throttled);
    let last = events.iter().rfind(|event| event["count"].is_u64()).unwrap();
    assert!(last["message"].as_str().unwrap().starts_with("throttled"), "{last}");
    assert_eq!(last["unmapped"]["decision"], "cache_rejected");
    assert!((GUESSES / 2..=GUESSES).contains(&last["unmapped"]["passwords"].as_u64().unwrap()), "{last}");

    let explained = explain(&proxy);
    assert!(explained["nextSteps"][0].as_str().unwrap().contains("notify your security team"), "{explained}");
    assert_eq!(explained["devices"][0]["passwords"], last["unmapped"]["passwords"]);
}

#[test]
fn explain_says_that_shadow_mode_forwards_the_password_that_locks_the_account() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, "").section("cache", "mode: Shadow"));
    (0..4).for_each(|_| assert_eq!(bind(&proxy, MAIL, "old"), 49));
    let explained = explain(&proxy);
    let sentence = explained["sentence"].as_str().unwrap();
    assert!(sentence.ends_with("Shadow mode forwards it, and the next failure locks the account."), "{sentence}");
    assert!(explained["next"].as_str().unwrap().starts_with("shadow mode forwards every password"), "{explained}");
    assert_eq!(explained["entries"][0]["wouldAnswer"], false);
    assert_eq!(bind(&proxy, MAIL, "old"), 49);
    assert!(slapd.locked(&Slapd::dn("alice")));
}

#[test]
fn explain_says_that_the_root_dn_is_throttled_and_that_a_flush_ends_it() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, ""));
    let root =
        |host, password: &str| proxy.endpoint().connect_from(Ipv4Addr::new(127, 40, 0, host)).bind(ADMIN, password);
    (1..=3).for_each(|host| assert_eq!(root(host, &format!("typo {host}")), 49));
    assert_eq!(root(4, ADMIN_PASSWORD), 49);
    let said = run(&proxy, &["explain", ADMIN]);
    assert!(said.contains("throttles every password") && said.contains("(flush)"), "{said}");
    assert!(!said.contains("Check the spelling"), "{said}");

    run(&proxy, &["flush", ADMIN]);
    assert_eq!(root(4, ADMIN_PASSWORD), 0);
    let (_, explained) = ask(&proxy, ADMIN);
    assert!(explained["canLogIn"] != false && !explained.to_string().contains("spelling"), "{explained}");
}

/// Once `is_armed` is set, makes Alice's next logins fail together: none is answered until the directory has received
/// all of them.
struct FailTogether {
    is_armed: AtomicBool,
    logins: Barrier,
}

impl Script for FailTogether {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?.octets();
        if request.login().is_some_and(|(name, _)| name.contains("alice")) && self.is_armed.load(Ordering::Relaxed) {
            self.logins.wait();
        }
        Ok(answers)
    }
}

#[test]
fn the_failure_count_of_a_standby_throttles_nothing_while_the_primary_is_healthy() {
    let mut primary = directory("1800");
    let standby = directory("1800");
    let dn = Slapd::dn("alice");
    (0..4).for_each(|_| assert_eq!(login(&standby.endpoint(), &dn, "typo"), 49));
    let configuration = protecting(&primary, "reserve: 2").upstream("standby", &standby.endpoint(), "priority: 1");
    let proxy = configuration.start();
    assert_eq!((explain(&proxy)["canLogIn"].as_bool(), bind(&proxy, MAIL, RIGHT)), (Some(true), 0));

    primary.stop();
    let proxy = configuration.start();
    assert_eq!((explain(&proxy)["finding"].as_str(), bind(&proxy, MAIL, RIGHT)), (Some("heldBack"), 49));
    assert_eq!(standby.failures(&dn), 4);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn explain_uses_the_account_state_not_the_ttl_to_say_whether_a_cached_failure_still_applies() {
        let slapd = directory("1800");
        let reading = Configuration::in_front_of(&slapd.endpoint()).section("directory", "checkSeconds: 1");
        let [long, short] = ["ttlSeconds: 900", "ttlSeconds: 1, firstTTLSeconds: 1"]
            .map(|ttl| start(&reading.clone().section("cache", ttl)));
        let told = |proxy: &Proxy| {
            let explained = explain(proxy);
            (explained["entries"][0]["wouldAnswer"].as_bool().unwrap(), explained["next"].as_str().unwrap().to_owned())
        };

        // Wait, because a failure just after the account was created would be cached only for its TTL, not until the
        // account changes.
        sleep(SETTLED);
        assert_eq!(bind(&long, MAIL, "next"), 49);
        set_password(&slapd, "next");
        sleep(SETTLED);
        assert_eq!(told(&long), (false, "every password is forwarded to the directory".to_owned()));
        assert_eq!(bind(&long, MAIL, "next"), 0);

        assert_eq!(bind(&short, MAIL, "old"), 49);
        wait::until_true("the TTL to end", PATIENCE, || explain(&short)["entries"][0]["remainingSeconds"] == 0);
        sleep(PAUSE);
        let (is_refused, next) = told(&short);
        assert!(is_refused && next.starts_with("the cache rejects 1 incorrect password"), "{next}");
        assert_eq!((bind(&short, MAIL, "old"), slapd.failures(&Slapd::dn("alice"))), (49, 1));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_lockout_by_concurrent_logins_is_not_blamed_on_failures_that_bypassed_the_proxy() {
        const LOGINS: usize = 8;
        let slapd = directory("1800");
        let script = Arc::new(FailTogether { is_armed: AtomicBool::new(false), logins: Barrier::new(LOGINS) });
        let front = Front::before(slapd.endpoint(), script.clone());
        let configuration = Configuration::in_front_of(&front.endpoint()).section("directory", "");
        let proxy = start(&configuration.section("cache", "mode: Shadow"));
        assert_eq!(["typo", RIGHT].map(|password| bind(&proxy, MAIL, password)), [49, 0]);
        set_password(&slapd, "next");
        sleep(SETTLED);

        script.is_armed.store(true, Ordering::Relaxed);
        thread::scope(|scope| {
            (0..LOGINS).for_each(|_| drop(scope.spawn(|| assert_eq!(bind(&proxy, MAIL, RIGHT), 49))))
        });
        assert!(slapd.locked(&Slapd::dn("alice")));
        sleep(SETTLED);
        let explained = explain(&proxy);
        assert!(explained["elsewhere"].is_null() && !explained.to_string().contains("knows of none"), "{explained}");
        assert_eq!(explained["nextSteps"][0], format!("Find the device. It connects from {MAIL}."), "{explained}");
    }
}
