//! `bindproxy check --connect` reads a directory's lockout policy, and calculates whether one old password can lock an
//! account. These tests change the policies, so they do not share their directories with other suites.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test says by panicking what went wrong")]

mod directory_server_389;
mod first_read;
mod layouts;
mod openldap;
mod samba;
mod several_servers;

use std::process::Command;

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::directory_server_389::{DirectoryServer389, MANAGER, MANAGER_PASSWORD, PEOPLE};
use bindproxy_tests::process;
use bindproxy_tests::proxy::{self, Configuration, binary};
use bindproxy_tests::request::Change;
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::test_directory::TestDirectory;
use parking_lot::Mutex;

/// One test at a time changes the policies of a directory, and removes those that it has added.
static TURN_AT_389: Mutex<()> = Mutex::new(());
static TURN_AT_SAMBA: Mutex<()> = Mutex::new(());

const PASSWORD: &str = "reader-password";
const SOFT_LOCKOUT: (&str, &str) = ("softLockout", "reserve: 2");
const PATIENT: (&str, &str) = ("upstreamPolicy", proxy::PATIENT);
const UNREADABLE: &str = "the directory does not show its lockout policy";
/// The lockout threshold (0: no lockout), and the observation window in seconds (0: until a success).
const POLICIES: [(u32, u32); 3] = [(5, 1800), (3, 0), (0, 0)];

/// Returns each of the [`POLICIES`] with its verdict, given what an account tolerates under those that lock.
fn verdicts(tolerated: [&str; 2]) -> impl Iterator<Item = (u32, u32, String)> {
    POLICIES.into_iter().enumerate().map(move |(index, (failures, window))| {
        let verdict = match tolerated.get(index) {
            Some(tolerated) => format!(
                "an old password causes 1 failure and the lockout threshold is {failures}, so an account tolerates up \
                 to {tolerated}\n"
            ),
            None => "no known lockout policy locks an account".to_owned(),
        };
        (failures, window, verdict)
    })
}

/// Returns what `check --connect` says with this service account.
fn check(directory: &dyn TestDirectory, service_account: &str, password: &str) -> String {
    let files = Scratch::new("reader");
    let file = files.write("directory.password", password);
    let fields = match service_account {
        "" => String::new(),
        _ => format!("bindDN: '{service_account}', passwordFile: {}", file.display()),
    };
    let proxy = Configuration::in_front_of(&directory.endpoint()).section("directory", &fields).start();
    process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(proxy.file())).1
}

/// Sets attributes of one entry.
fn set(directory: &dyn TestDirectory, dn: &str, attributes: &[(&str, String)]) {
    let values: Vec<[&[u8]; 1]> = attributes.iter().map(|(_, value)| [value.as_bytes()]).collect();
    let changes = attributes.iter().zip(&values).map(|((name, _), value)| (Change::Replace, *name, &value[..]));
    directory.modify(dn, &changes.collect::<Vec<_>>());
}

/// The proxy concludes that it can read accounts only if it finds one, so the directory needs at least one.
fn add_account(directory: &dyn TestDirectory) {
    let dn = directory.add_user("changed", "former");
    directory.modify(&dn, &[(Change::Replace, "userPassword", &[b"present"])]);
}

fn expect(directory: &dyn TestDirectory, service_account: &str, password: &str, expected: &str) {
    let output = check(directory, service_account, password);
    assert!(output.contains(&format!("lockout at directory: {expected}")), "{expected}:\n{output}");
}

#[test]
fn check_predicts_lockouts_from_the_policy_of_openldap() {
    const POLICY: &str = "cn=default,ou=policies,dc=example,dc=org";
    let slapd = Slapd::start(&Settings::default());
    add_account(&slapd);
    for (failures, window, expected) in verdicts(["3 old passwords and one retry", "1 old password and one retry"]) {
        let attributes = [
            ("pwdMaxFailure", failures.to_string()),
            ("pwdFailureCountInterval", window.to_string()),
            ("pwdLockout", if failures > 0 { "TRUE" } else { "FALSE" }.to_owned()),
        ];
        set(&slapd, POLICY, &attributes);
        expect(&slapd, "", "", &expected);
    }
    let access = vec![format!("to dn.base={POLICY} by * none"), "to * by * read".to_owned()];
    let closed = Slapd::start(&Settings { access, ..Settings::default() });
    expect(&closed, "", "", UNREADABLE);
}

#[test]
fn check_predicts_lockouts_from_the_policy_of_389_ds() {
    let directory = DirectoryServer389::shared();
    let _turn = TURN_AT_389.lock();
    add_account(directory);
    for (failures, window, expected) in verdicts(["3 old passwords and one retry", "2 old passwords"]) {
        let attributes = [
            ("passwordMaxFailure", failures.max(1).to_string()),
            // 389 DS always expires failures after some time.
            ("passwordResetFailureCount", window.max(60).to_string()),
            ("passwordLockout", if failures > 0 { "on" } else { "off" }.to_owned()),
        ];
        set(directory, "cn=config", &attributes);
        expect(directory, MANAGER, MANAGER_PASSWORD, &expected);
    }
    let service_account = directory.add_user("reader", "reader-password");
    let rule = grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(&service_account));
    directory.modify(PEOPLE, &[(Change::Add, "aci", &[rule.as_bytes()])]);
    expect(directory, &service_account, "reader-password", UNREADABLE);
}

#[test]
fn check_predicts_lockouts_from_the_policy_of_samba() {
    let samba = Samba::shared();
    let _turn = TURN_AT_SAMBA.lock();
    for (failures, window, expected) in verdicts(["4 old passwords", "1 old password and one retry"]) {
        let interval = format!("-{}", u64::from(window) * 10_000_000);
        let attributes = [("lockoutThreshold", failures.to_string()), ("lockOutObservationWindow", interval)];
        set(samba, DOMAIN, &attributes);
        expect(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &expected);
    }
}
