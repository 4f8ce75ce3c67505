//! The directory's security controls in the table of `docs/threat-model.md`, each tested without and with the proxy.
//! Those of Active Directory are in the suite `samba`.

use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::ldap::{Connection, Endpoint, Security};
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, PEOPLE, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process};

const SIZE_LIMIT_EXCEEDED: u32 = 4;
const CONFIDENTIALITY_REQUIRED: u32 = 13;
const CONSTRAINT_VIOLATION: u32 = 19;
const INSUFFICIENT_ACCESS: u32 = 50;
const UNWILLING_TO_PERFORM: u32 = 53;

/// Runs a scenario on three paths: directly, through a proxy with the defaults, and through one with soft lockout. Each
/// run has its own account, which has already logged in on that path, so that the proxy knows its correct password.
fn on_each_path(settings: &Settings, scenario: impl Fn(&Site, &Endpoint, &str)) {
    let site = Site::start(settings);
    let directory = site.slapd.endpoint();
    let configuration = Configuration::in_front_of(&directory).section("upstreamPolicy", PATIENT);
    let (plain, protecting) =
        (configuration.start(), Reading::configured(configuration.section("softLockout", ""), ADMIN, ADMIN_PASSWORD));
    protecting.safety();
    for (path, front) in [("direct", directory), ("plain", plain.endpoint()), ("soft", protecting.proxy.endpoint())] {
        println!("{path}");
        scenario(&site, &front, &site.add_known_account(path, &front));
    }
}

fn logged_in(front: &Endpoint, dn: &str) -> Connection {
    let mut client = front.connect();
    assert_eq!(client.bind(dn, RIGHT), 0, "{dn}");
    client
}

fn search(base: &str, scope: Scope) -> Vec<u8> {
    request::search(base, scope, &request::present("objectClass"), &["1.1"], 0)
}

fn with_access(rule: &str) -> Settings {
    Settings { access: vec![rule.to_owned(), "to * by * read".to_owned()], ..Settings::default() }
}

#[test]
fn a_replaced_password_no_longer_logs_in() {
    on_each_path(&Settings::default(), |site, front, dn| {
        site.slapd.modify(dn, &[(Change::Replace, "userPassword", &[b"another"])]);
        assert_eq!(login(front, dn, RIGHT), 49);
    });
}

#[test]
fn a_deleted_account_no_longer_logs_in() {
    on_each_path(&Settings::default(), |site, front, dn| {
        assert_eq!(site.slapd.admin().ask(&request::delete(dn)).code(), 0);
        assert_eq!(login(front, dn, RIGHT), 49);
    });
}

#[test]
fn a_locked_account_does_not_log_in() {
    on_each_path(&Settings::default(), |site, front, dn| {
        guessing::guess(&site.slapd.endpoint(), dn, 0..5);
        assert!(site.slapd.locked(dn));
        assert_eq!(login(front, dn, RIGHT), 49);
    });
}

#[test]
fn an_expired_password_does_not_log_in() {
    on_each_path(&Settings::default(), |site, front, dn| {
        site.slapd.modify(dn, &[(Change::Replace, "pwdChangedTime", &[time_after(-400 * 86_400).as_bytes()])]);
        assert_eq!(login(front, dn, RIGHT), 49);
    });
}

#[test]
fn a_new_password_must_follow_the_directorys_password_policy() {
    on_each_path(&Settings::default(), |site, front, dn| {
        site.set_policy(&[("pwdCheckQuality", "2"), ("pwdMinLength", "5"), ("pwdInHistory", "3")]);
        let mut client = logged_in(front, dn);
        let mut change_to = |new| client.ask(&request::password_modify(None, None, new)).code();
        let answers = ["abc", "long enough", RIGHT].map(&mut change_to);
        assert_eq!(answers, [CONSTRAINT_VIOLATION, 0, CONSTRAINT_VIOLATION], "too short, good, used before");
    });
}

#[test]
fn access_rules_apply_to_the_clients_account() {
    on_each_path(&with_access("to attrs=mobile by self write by * none"), |site, front, dn| {
        let write = request::modify(dn, &[(Change::Replace, "mobile", &[b"123"])]);
        let rights = |mut client: Connection| (client.ask(&write).code(), client.values(dn, "mobile").len());
        assert_eq!(rights(logged_in(front, dn)), (0, 1));
        assert_eq!(rights(logged_in(front, &Slapd::dn("changed"))), (INSUFFICIENT_ACCESS, 0), "a colleague");
        assert_eq!(rights(front.connect()).1, 0, "an anonymous client");
        assert_eq!(site.slapd.values(dn, "mobile").len(), 1);
    });
}

#[test]
fn removal_from_a_group_takes_its_rights_from_an_open_connection() {
    const GROUP: &str = "cn=staff,ou=scratch,dc=example,dc=org";
    let entries = format!("dn: {GROUP}\nobjectClass: groupOfNames\nmember: {ADMIN}\n");
    let settings = Settings { entries, ..with_access(&format!("to attrs=sn by group={GROUP} read by * none")) };
    on_each_path(&settings, |site, front, dn| {
        site.slapd.modify(GROUP, &[(Change::Add, "member", &[dn.as_bytes()])]);
        let mut client = logged_in(front, dn);
        let mut seen = || (client.values(dn, "sn").len(), client.values(GROUP, "member").len());
        assert_eq!(seen(), (1, 2));
        site.slapd.modify(GROUP, &[(Change::Delete, "member", &[dn.as_bytes()])]);
        assert_eq!(seen(), (0, 1));
    });
}

#[test]
fn an_anonymous_client_is_refused_after_another_has_logged_in() {
    on_each_path(&Settings { global: "require authc", ..Settings::default() }, |_, front, dn| {
        assert_eq!(logged_in(front, dn).values(dn, "sn").len(), 1);
        assert_eq!(front.connect().ask(&search(dn, Scope::Base)).code(), UNWILLING_TO_PERFORM);
    });
}

#[test]
fn the_directorys_size_limit_ends_a_search() {
    on_each_path(&Settings { global: "sizelimit 2", ..Settings::default() }, |_, front, dn| {
        let answers = logged_in(front, dn).call(&search(PEOPLE, Scope::Subtree));
        assert_eq!((answers.len(), answers[answers.len() - 1].code()), (3, SIZE_LIMIT_EXCEEDED));
    });
}

#[test]
fn without_soft_lockout_different_guesses_lock_the_account_at_the_directorys_threshold() {
    let site = Site::start(&Settings::default());
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", PATIENT);
    let (plain, reading) = (configuration.start(), guessing::start(&configuration.section("directory", "")));
    for (path, front) in
        [("direct", site.slapd.endpoint()), ("plain", plain.endpoint()), ("reading", reading.endpoint())]
    {
        let dn = site.add_known_account(path, &front);
        guessing::guess(&front, &dn, 0..4);
        assert!(!site.slapd.locked(&dn), "{path}");
        guessing::guess(&front, &dn, 4..5);
        assert_eq!((site.slapd.locked(&dn), login(&front, &dn, RIGHT)), (true, 49), "{path}");
    }
}

#[test]
fn the_directorys_demand_for_encryption_applies_to_clients_only_with_require_tls() {
    let mut slapd = Slapd::start(&Settings::default());
    let (dn, strict) = (slapd.add_user("alice", RIGHT), ports::free_address());
    slapd.reconfigure(&Settings { global: "security simple_bind=128", ..Settings::default() });
    let proxy = Configuration::in_front_of(&slapd.ldaps())
        .section("upstreamPolicy", PATIENT)
        .listener(&format!("name: strict, address: '{strict}', tls: StartTLS, requireTLS: true"))
        .start();
    let secured = Endpoint::tcp(strict).secured(Security::StartTls, &proxy.authority().ca_file);
    let answers =
        [slapd.endpoint(), proxy.endpoint(), Endpoint::tcp(strict), secured].map(|front| login(&front, &dn, RIGHT));
    assert_eq!(answers, [CONFIDENTIALITY_REQUIRED, 0, CONFIDENTIALITY_REQUIRED, 0]);
}

#[test]
fn access_rules_by_address_and_tls_strength_apply_to_the_proxy_not_the_client() {
    for who in ["peername.ip=127.0.0.1", "tls_ssf=128"] {
        let slapd = Slapd::start(&with_access(&format!("to attrs=sn by {who} read by * none")));
        let dn = slapd.add_user("alice", RIGHT);
        let proxy = Configuration::in_front_of(&slapd.ldaps()).section("upstreamPolicy", PATIENT).start();
        let seen = |front: Endpoint| front.connect_from(Ipv4Addr::new(127, 0, 0, 2)).values(&dn, "sn").len();
        assert_eq!([slapd.endpoint(), proxy.endpoint()].map(seen), [0, 1], "{who}");
    }
}

#[test]
fn min_version_keeps_clients_of_tls_1_2_out() {
    let slapd = Slapd::shared();
    let (configuration, page) = (Configuration::in_front_of(&slapd.endpoint()), ports::free_address());
    let configuration = configuration.section("statusPage", &format!("address: '{page}'"));
    let proxy = configuration.start();
    let ways: [(_, &[&str]); 3] = [
        (proxy.ldaps().socket_address(), &[]),
        (proxy.endpoint().socket_address(), &["-starttls", "ldap"]),
        (page, &[]),
    ];
    let connects = |version| {
        ways.map(|(address, more)| {
            let mut client = Command::new("openssl");
            client.args(["s_client", version, "-connect", &address.to_string()]).args(more);
            // Check the output rather than the exit status, which also depends on how the connection ends.
            process::outcome(client.stdin(std::process::Stdio::null())).1.contains("New, TLSv1.")
        })
    };
    assert_eq!(["-tls1_2", "-tls1_3"].map(connects), [[true; 3], [true; 3]]);
    proxy.reconfigure(&configuration.server_tls("minVersion: TLSv1.3"));
    assert_eq!(["-tls1_2", "-tls1_3"].map(connects), [[false; 3], [true; 3]]);
}
