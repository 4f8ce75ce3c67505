//! The fine-grained policies of Samba, what it hides, and all names that it accepts for an account.

use std::time::Duration;

use bindproxy_tests::front;
use bindproxy_tests::guessing::block_ends_with_the_lock_time;
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba, unicode_password};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use parking_lot::MutexGuard;

use crate::{PASSWORD, PATIENT, SOFT_LOCKOUT, TURN_AT_SAMBA};

const HOUR: &str = "-36000000000";

pub(crate) fn with_threshold(threshold: &str) -> (&'static Samba, MutexGuard<'static, ()>) {
    let samba = Samba::shared();
    let turn = TURN_AT_SAMBA.lock();
    front::replace(&mut samba.admin(), DOMAIN, &[("lockoutThreshold", threshold), ("lockOutObservationWindow", HOUR)]);
    (samba, turn)
}

/// Deletes an entry that other tests must not find.
pub(crate) struct Added(&'static Samba, String);

impl Drop for Added {
    fn drop(&mut self) {
        self.0.admin().ask(&request::delete(&self.1));
    }
}

pub(crate) fn add_fine_grained_policy(samba: &'static Samba, threshold: &str, accounts: &[String]) -> Added {
    let policy = Added(samba, format!("CN=fine-grained,CN=Password Settings Container,CN=System,{DOMAIN}"));
    let mut settings = vec![
        ("objectClass", "msDS-PasswordSettings"),
        ("msDS-PasswordSettingsPrecedence", "1"),
        ("msDS-PasswordReversibleEncryptionEnabled", "FALSE"),
        ("msDS-PasswordHistoryLength", "0"),
        ("msDS-PasswordComplexityEnabled", "FALSE"),
        ("msDS-MinimumPasswordLength", "1"),
        ("msDS-MinimumPasswordAge", "0"),
        ("msDS-MaximumPasswordAge", "-9223372036854775808"),
        ("msDS-LockoutThreshold", threshold),
        ("msDS-LockoutObservationWindow", HOUR),
        ("msDS-LockoutDuration", HOUR),
    ];
    settings.extend(accounts.iter().map(|dn| ("msDS-PSOAppliesTo", dn.as_str())));
    front::add(&mut samba.admin(), &policy.1, &settings);
    policy
}

#[test]
fn a_fine_grained_policy_is_followed_or_reported_as_hidden() {
    let (samba, _turn) = with_threshold("0");
    let service_account = samba.add_user("pso-reader", PASSWORD);
    let dn = samba.add_user("under-pso", "right");
    let _policy = add_fine_grained_policy(samba, "5", std::slice::from_ref(&dn));

    let ordinary = Reading::with(samba, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(ordinary.safety()["gap"], "HiddenPolicy");
    let (status, output) = check(&ordinary.proxy);
    assert!(status == Some(1) && output.contains("Password Settings Container"), "{output}");

    assert!(output.contains("coversHidden: true"), "{output}");
    let written = ("lockoutPolicy", "maxFailures: 5, windowSeconds: 3600, lockoutSeconds: 3600, coversHidden: true");
    let covered = Reading::with(samba, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT, written]);
    let (status, output) = check(&covered.proxy);
    assert!(status == Some(0) && covered.safety()["gap"].is_null(), "{output}");
    covered.guess(&dn, 8);
    assert!((2..=3).contains(&samba.failures(&dn)) && !samba.locked(&dn));
    samba.unlock(&dn);

    let reading = Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(reading.safety()["maxFailures"], 5);
    reading.guess(&dn, 8);
    assert!((2..=3).contains(&samba.failures(&dn)) && !samba.locked(&dn));
    assert!(reading.explain(&service_account)["account"]["maxFailures"].is_null());
}

/// Because Samba keeps its failure count when a lockout ends, soft lockout allows no new failures at that point. The
/// simulation's model of the directory keeps the failures in the same way.
#[test]
fn samba_keeps_its_failure_count_after_a_lockout_that_is_shorter_than_the_observation_window() {
    const SECOND: &str = "-10000000";
    let (samba, _turn) = with_threshold("2");
    let (dn, usual) = (samba.add_user("locked-twice", "right"), samba.admin().values(DOMAIN, "lockoutDuration"));
    front::replace(&mut samba.admin(), DOMAIN, &[("lockoutDuration", SECOND)]);
    let mut connection = samba.ldaps().connect();
    let after_each = [(); 3].map(|()| {
        let is_checked = || connection.ask(&request::bind(&dn, "wrong")).diagnostic().contains("data 52e");
        wait::until_true("a refusal without a lock", PATIENCE, is_checked);
        (samba.failures(&dn), samba.admin().values(&dn, "lockoutTime"))
    });
    samba.modify(DOMAIN, &[(Change::Replace, "lockoutDuration", &[&usual[0]])]);
    samba.unlock(&dn);
    assert!(matches!(&after_each, [(1, _), (2, first), (3, second)] if first < second), "{after_each:?}");
}

#[test]
fn an_attacker_is_blocked_for_the_lockout_duration_of_the_domain() {
    const SIX_SECONDS: &str = "-60000000";
    let (samba, _turn) = with_threshold("5");
    let dn = samba.add_user("stopped", "right");
    let usual = samba.admin().values(DOMAIN, "lockoutDuration");
    front::replace(&mut samba.admin(), DOMAIN, &[("lockoutDuration", SIX_SECONDS)]);
    let reading = Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    assert_eq!(reading.safety()["maxFailures"], 5);
    block_ends_with_the_lock_time(samba, &reading.proxy.endpoint(), &dn, Duration::from_secs(6));
    samba.modify(DOMAIN, &[(Change::Replace, "lockoutDuration", &[&usual[0]])]);
}

/// Returns a security descriptor ([MS-DTYP] 2.4.6) that allows everything but to read `badPwdCount`.
fn all_but_the_counter() -> Vec<u8> {
    const AUTHENTICATED: &[u8] = &[1, 1, 0, 0, 0, 0, 0, 5, 11, 0, 0, 0];
    const COUNTER: &[u8] = b"\x2e\x79\x96\xbf\xe6\x0d\xd0\x11\xa2\x85\x00\xaa\x00\x30\x49\xe2";
    let header = [1, 0, 0x04, 0x90, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 20, 0, 0, 0];
    let list = [4, 0, 68, 0, 2, 0, 0, 0];
    let deny = [6, 0, 40, 0, 0x10, 0, 0, 0, 1, 0, 0, 0];
    let allow = [0, 0, 20, 0, 0xFF, 0x01, 0x0F, 0];
    [&header[..], &list, &deny, COUNTER, AUTHENTICATED, &allow, AUTHENTICATED].concat()
}

#[test]
fn a_hidden_failure_count_of_one_account_is_not_treated_as_zero() {
    let (samba, _turn) = with_threshold("5");
    let service_account = samba.add_user("denied-reader", PASSWORD);
    let reading = Reading::with(samba, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    let account = Added(samba, samba.add_user("closed", "right"));
    samba.modify(&account.1, &[(Change::Replace, "nTSecurityDescriptor", &[&all_but_the_counter()])]);
    assert_eq!(login(&reading.proxy.endpoint(), &account.1, "right"), 0);
    reading.proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
    wait::until_true("the reason", PATIENCE, || reading.safety()["gap"] == "HiddenCounter");
    assert_eq!(reading.explain(&account.1)["account"]["failuresHidden"], true);
}

#[test]
fn a_second_password_reset_is_detected_although_both_resets_set_pwd_last_set_to_zero() {
    let (samba, _turn) = with_threshold("5");
    let (service_account, dn) = (samba.add_user("reset-reader", PASSWORD), samba.add_user("reset-twice", "right"));
    let reset = |password| {
        samba.modify(&dn, &[(Change::Replace, "unicodePwd", &[&unicode_password(password)])]);
        samba.modify(&dn, &[(Change::Replace, "pwdLastSet", &[b"0"])]);
    };
    let reading = Reading::with(samba, &service_account, PASSWORD, &[PATIENT]);
    let answer = || reading.proxy.endpoint().connect().ask(&request::bind(&dn, "second")).diagnostic();
    reset("first");
    assert!(answer().contains("data 52e") && answer().contains("data 52e"));
    assert_eq!(samba.binds(&dn), 1);
    reset("second");
    wait::until_true("Samba's own answer", PATIENCE, || answer().contains("data 773"));
}

/// The test asks Samba which spellings it accepts, and the proxy must find the account for each of them.
#[test]
fn every_name_that_samba_accepts_resolves_to_the_account() {
    let (samba, _turn) = with_threshold("5");
    let service_account = samba.add_user("forms-reader", PASSWORD);
    let more = [("userPrincipalName", "jürgen.k@mail.example"), ("displayName", "Jürgen K")];
    let dn = samba.add_user_with("jü k", "right", &more);
    let octets = samba.values(&dn, "objectSid").remove(0);
    let numbers = octets[8..].chunks(4).map(|part| u32::from_le_bytes(part.try_into().unwrap()).to_string());
    let tail = numbers.collect::<Vec<_>>().join("-");
    let guid: String = samba.values(&dn, "objectGUID")[0].iter().map(|octet| format!("{octet:02x}")).collect();
    let plain = [
        dn.clone(),
        dn.to_uppercase().replace(',', ", "),
        dn.replace(',', ";"),
        "jürgen.k@mail.example".to_owned(),
        "JÜRGEN.K@MAIL.EXAMPLE".to_owned(),
        "jürgen\\.k@mail.example".to_owned(),
        "JÜ  K@example.test".to_owned(),
        "jü k @ EXAMPLE".to_owned(),
        "j\\ü k@example".to_owned(),
        "EXAMPLE\\jü k".to_owned(),
        "example \\ JÜ   K".to_owned(),
        "example.test/Users/jü k".to_owned(),
        "EXAMPLE.TEST / users / JÜ  K".to_owned(),
        "example.test/Users\njü k".to_owned(),
        format!("S-1-5-{tail}"),
        format!("s-1-5-{tail}"),
        format!("S-01-0x5-0{tail}"),
        format!("S-1-05-{tail}x"),
        format!("<SID=S-1-5-{tail}>"),
        format!("<GUID={guid}>"),
        format!("<GUID={guid}>;{dn}"),
        format!("<SID=S-1-5-{tail}>;<GUID={guid}>"),
        "jü k".to_owned(),
        "Jürgen K".to_owned(),
    ];
    let padded = |name: &String| [name.clone(), format!("{name} "), format!(" {name}"), format!("{name}\0more")];
    let mut direct = samba.endpoint().connect();
    let taken: Vec<_> = plain.iter().flat_map(padded).filter(|name| direct.bind(name, "right") == 0).collect();
    println!("Samba takes {} of {} names", taken.len(), plain.len() * 4);
    assert!(taken.len() > plain.len(), "{taken:?}");

    let reading = Reading::with(samba, &service_account, PASSWORD, &[SOFT_LOCKOUT, PATIENT]);
    let unfound = || reading.proxy.metric("bindproxy_account_reads_total", &[("result", "not_found")]);
    let is_missed = |name: &&String| {
        let before = unfound();
        reading.guess(name, 1);
        unfound() > before
    };
    assert_eq!(taken.iter().filter(is_missed).collect::<Vec<_>>(), [""; 0]);
    assert!(samba.failures(&dn) <= 3, "{} failures", samba.failures(&dn));
    assert_eq!(login(&samba.endpoint(), &dn, "right"), 0);
}
