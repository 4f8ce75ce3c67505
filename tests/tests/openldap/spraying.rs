//! One password that is tried for many names, and cases that only look like such a spray.

use std::collections::BTreeSet;
use std::ops::Range;
use std::process::Command;
use std::thread;

use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::spray::{self, GUESSED, GUESSES, Site, dn, hits, report, through};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};
use serde_json::Value;

const WINTER: &str = GUESSES[0];

fn with(slapd: &Slapd, fields: &str) -> Configuration {
    Configuration::in_front_of(&slapd.endpoint()).section("spraying", fields)
}

fn with_soft_lockout(configuration: Configuration) -> Proxy {
    let proxy = configuration.section("directory", "").section("softLockout", "reserve: 2").start();
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    proxy
}

/// Sends one password for these accounts of the site, and expects this answer for each.
fn try_for(front: &Endpoint, accounts: Range<usize>, password: &str, code: u32) {
    let mut client = front.connect();
    accounts.for_each(|number| assert_eq!(client.bind(&dn(number), password), code, "{number}"));
}

fn sprayed(proxy: &Proxy) -> usize {
    let listed = report(proxy)["passwords"].as_array().unwrap().len();
    assert_eq!(proxy.metric("bindproxy_sprayed_passwords", &[]), listed as f64);
    listed
}

fn command(proxy: &Proxy, arguments: &[&str]) -> String {
    process::run(Command::new(binary()).args(arguments).args(["--admin", &proxy.admin_url()]))
}

#[test]
fn a_thousand_old_passwords_from_one_address_are_not_a_spray() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = with(&slapd, "mode: Refuse").start();
    let mut client = proxy.endpoint().connect();
    (0..1000).for_each(|number| assert_eq!(client.bind(&dn(number), format!("old-{number}")), 49));
    assert_eq!((spray::binds(&slapd).len(), sprayed(&proxy)), (1000, 0));
}

#[test]
fn the_shared_former_password_of_a_whole_class_of_users_is_not_a_spray() {
    let site = Site::start(Settings::default());
    let slapd = &site.slapd;
    let set = |password: &str| {
        let changes: [(Change, &str, &[&[u8]]); 2] =
            [(Change::Replace, "userPassword", &[password.as_bytes()]), (Change::Replace, "pwdReset", &[b"FALSE"])];
        (0..30).for_each(|number| slapd.modify(&dn(number), &changes));
    };
    let proxy = with(slapd, "mode: Refuse").section("cache", "firstTTLSeconds: 1, ttlSeconds: 1").start();
    set("Class-7b");
    try_for(&proxy.endpoint(), 0..30, "Class-7b", 0);
    set("Class-8b");
    wait::until_true("each old password to be tried again after its TTL", PATIENCE, || {
        try_for(&proxy.endpoint(), 0..30, "Class-7b", 49);
        site.failures() >= 2 * 30
    });
    assert_eq!(sprayed(&proxy), 0);
}

#[test]
fn faults_and_locked_accounts_do_not_count_toward_a_spray() {
    let mut site = Site::start(Settings::default());
    let proxy = with(&site.slapd, "mode: Refuse").section("directory", "").start();
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    (0..5).for_each(|guess| try_for(&site.slapd.endpoint(), 0..12, GUESSES[guess], 49));
    assert!(site.slapd.locked(&dn(11)));
    try_for(&proxy.endpoint(), 0..12, WINTER, 49);
    // These clients connect before the directory's outage makes the proxy close its LDAP port.
    let mut clients: Vec<_> = (20..70).map(|number| (dn(number), proxy.endpoint().connect())).collect();
    proxy.wait_for_metric("bindproxy_connections_active", &[], 50.0);
    site.slapd.stop();
    clients.iter_mut().for_each(|(name, client)| assert_eq!(client.try_bind(name, WINTER), None, "{name}"));
    assert_eq!(sprayed(&proxy), 0);
}

#[test]
fn after_a_flush_a_new_user_can_log_in_with_a_sprayed_password_and_the_account_is_reported() {
    let Site { slapd } = Site::start(Settings::default());
    let files = Scratch::new("spraying");
    let audit = format!("format: ECS, output: {{file: {}}}", files.join("audit").display());
    let configuration = with(&slapd, "mode: Refuse").section("audit", &audit);
    let mut proxy = with_soft_lockout(configuration.section("sources", "[{cidr: 127.0.0.0/8, name: Mail server}]"));
    let (front, newcomer) = (proxy.endpoint(), dn(GUESSED[3]));
    try_for(&front, 0..10, WINTER, 49);
    (0..5).for_each(|_| assert_eq!(login(&front, &newcomer, WINTER), 49));
    assert_eq!((slapd.binds(&newcomer), hits(&report(&proxy)).len()), (0, 0));
    assert_eq!(proxy.metric("bindproxy_binds_total", &[("decision", "spray_refused")]), 5.0);
    let said = command(&proxy, &["explain", "u102"]);
    assert!(
        said.starts_with(
            "x may not be able to log in. A password was rejected because it failed for many other accounts"
        ),
        "{said}"
    );
    assert!(said.contains("(flush)") && ask(&proxy, "u102").1.get("canLogIn").is_none(), "{said}");

    command(&proxy, &["flush", "u102"]);
    (0..3).for_each(|_| assert_eq!(login(&front, &newcomer, WINTER), 0));
    assert_eq!(spray::binds(&slapd)[10..], vec![(newcomer.clone(), 0); 3]);
    assert_eq!(ask(&proxy, "u102").1["canLogIn"], true);
    assert_eq!(proxy.metric("bindproxy_spray_hits_total", &[]), 3.0);
    let said = command(&proxy, &["sprays"]);
    println!("{said}");
    assert!(said.contains(" #1 ") && said.contains("\nu102  from Mail server, "), "{said}");

    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    let text = std::fs::read_to_string(files.join("audit")).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let alerts: Vec<Value> = lines.filter(|line| line["event"]["kind"] == "alert").collect();
    let actions: Vec<&Value> = alerts.iter().map(|line| &line["event"]["action"]).collect();
    assert_eq!(actions, ["password-sprayed", "sprayed-password-accepted"]);
    assert_eq!(alerts[1]["user"]["id"], newcomer);
}

#[test]
fn a_mode_change_keeps_the_spray_counts_and_a_flush_of_all_or_disabling_spraying_clears_them() {
    let Site { slapd } = Site::start(Settings::default());
    let proxy = with(&slapd, "").start();
    let forwarded = |accounts: Range<usize>| {
        let before = spray::binds(&slapd).len();
        try_for(&proxy.endpoint(), accounts, WINTER, 49);
        spray::binds(&slapd).len() - before
    };
    assert_eq!(forwarded(0..15), 15);
    proxy.reconfigure(&with(&slapd, "mode: Refuse"));
    assert_eq!(forwarded(15..30), 0);
    command(&proxy, &["flush", "--all"]);
    assert_eq!(forwarded(15..30), 10, "a refusal is not remembered as a failure");
    proxy.reconfigure(&Configuration::in_front_of(&slapd.endpoint()));
    assert!(command(&proxy, &["sprays"]).starts_with("Password spraying detection is disabled"));
    proxy.reconfigure(&with(&slapd, "mode: Refuse, names: 3"));
    assert_eq!(forwarded(30..45), 3);
}

#[test]
fn a_listener_in_shadow_mode_counts_sprays_but_rejects_nothing() {
    let Site { slapd } = Site::start(Settings::default());
    let address = ports::free_address();
    let listener = format!("name: trial, address: \"{address}\", cacheMode: Shadow");
    let proxy = with(&slapd, "mode: Refuse").listener(&listener).start();
    let shadow = Endpoint::tcp(address);
    try_for(&shadow, 0..50, WINTER, 49);
    assert_eq!(login(&shadow, &dn(GUESSED[3]), WINTER), 0);
    try_for(&proxy.endpoint(), 50..60, WINTER, 49);
    assert_eq!((spray::binds(&slapd).len(), sprayed(&proxy)), (51, 1));
    assert_eq!(hits(&report(&proxy)), [dn(GUESSED[3])].into());
}

/// The test does not know the key with which sprayed passwords are hashed, so it cannot search for their hashes.
/// Instead, it checks that the state file gains nothing.
#[test]
fn spraying_detection_adds_nothing_to_the_state_file() {
    let Site { slapd } = Site::start(Settings::default());
    let files = Scratch::new("spraying");
    let key = files.write("key", new_hash_key());
    let plain = Configuration::in_front_of(&slapd.endpoint());
    let [with_it, without] = [("with", with(&slapd, "")), ("without", plain)].map(|(file, configuration)| {
        let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join(file).display());
        let mut proxy = configuration.section("cache", &cache).start();
        try_for(&proxy.endpoint(), 0..20, WINTER, 49);
        assert_eq!(login(&proxy.endpoint(), &dn(GUESSED[0]), WINTER), 0);
        assert_eq!(sprayed(&proxy), usize::from(file == "with"));
        // The state file keeps only the failures that are repeated after a login.
        (0..20).for_each(|number| try_for(&proxy.endpoint(), number..number + 1, &spray::own(number).1, 0));
        try_for(&proxy.endpoint(), 0..20, WINTER, 49);
        proxy.terminate();
        assert!(proxy.wait(PATIENCE).success());
        std::fs::read(files.join(file)).unwrap()
    });
    assert!(with_it.len() > 20 * 32 && !with_it.windows(WINTER.len()).any(|part| part == WINTER.as_bytes()));
    assert_eq!(with_it.len(), without.len());
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn refuse_mode_shields_accounts_that_have_not_logged_in_from_a_spray_and_lets_users_log_in() {
        let site = Site::start(Settings::default());
        let proxy = with_soft_lockout(with(&site.slapd, "mode: Refuse"));
        site.work(through(&[proxy.endpoint()]));
        site.withstands(1, through(&[proxy.endpoint()]));
        assert_eq!(sprayed(&proxy), GUESSES.len());
        assert_eq!(hits(&report(&proxy)), GUESSED[..3].iter().copied().map(dn).collect());
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn report_mode_changes_no_bind_and_names_every_compromised_account() {
        let run = |reports: bool| {
            let site = Site::start(Settings::default());
            let plain = Configuration::in_front_of(&site.slapd.endpoint());
            let proxy = with_soft_lockout(if reports { plain.section("spraying", "") } else { plain });
            site.work(through(&[proxy.endpoint()]));
            let before = spray::binds(&site.slapd).len();
            site.spray(through(&[proxy.endpoint()]));
            println!("{} failures at slapd", site.failures());
            (spray::binds(&site.slapd).split_off(before), report(&proxy))
        };
        let runs = thread::scope(|scope| {
            [true, false].map(|reports| scope.spawn(move || run(reports))).map(|run| run.join().unwrap())
        });
        let [(binds, report), (binds_without, _)] = runs;
        assert_eq!(binds, binds_without);
        let entered: BTreeSet<String> = binds.into_iter().filter(|(_, code)| *code == 0).map(|(dn, _)| dn).collect();
        assert_eq!(entered, GUESSED.map(dn).into());
        assert_eq!(hits(&report), entered);
        assert_eq!(report["sprayed"], GUESSES.len(), "passwords that the soft lockout held back count too");
    }

    /// Set `BINDPROXY_TESTS_PASSWORDS=1000000` to run this test at full size. Even the default is more passwords than
    /// the proxy can track at a time.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn random_passwords_do_not_evict_a_sprayed_password_from_spray_detection() {
        let passwords = std::env::var("BINDPROXY_TESTS_PASSWORDS").map_or(18_000, |number| number.parse().unwrap());
        let site = Site::start(Settings::default());
        let proxy = with(&site.slapd, "mode: Refuse").section("cache", "maxEntries: 1000").start();
        let front = proxy.endpoint();
        try_for(&front, 0..50, WINTER, 49);
        let flood = |numbers: Range<usize>| {
            let client = |first| {
                let mut client = front.connect();
                for number in numbers.clone().skip(first).step_by(4) {
                    assert_eq!(client.bind(&dn(1000 + number % 100), format!("random-{number}")), 49);
                }
            };
            thread::scope(|scope| (0..4).for_each(|first| _ = scope.spawn(move || client(first))));
            proxy.process().resident_bytes()
        };
        let (before, after) = (flood(0..2_000), flood(2_000..passwords));
        println!("resident memory: {before} octets before the flood, {after} after it");
        assert!(after <= before + (4 << 20));
        assert!(proxy.metric("bindproxy_spray_evictions_total", &[]) >= (passwords - 16_384) as f64);
        try_for(&front, 50..100, WINTER, 49);
        assert_eq!((site.failures(), sprayed(&proxy)), (10, 1));
    }
}
