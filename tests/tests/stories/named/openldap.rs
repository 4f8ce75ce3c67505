//! Cases in which slapd's rejection or failure count does not mean what it seems to.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::request::Change;
use bindproxy_tests::saslauthd;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use parking_lot::Mutex;

use super::{USER, fixture};
use crate::directory::{SERVICE_ACCOUNT_PASSWORD, openldap};
use crate::fixture::{FIRST_PASSWORD, Fixture};
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

/// With one-time codes, no password is correct twice, so the proxy never knows the user's password.
#[test]
fn typos_do_not_keep_a_user_with_one_time_codes_out() {
    // The secret, and its first two codes, are from RFC 4226 appendix D.
    const SECRET: &str = "12345678901234567890";
    let entries = format!(
        "dn: ou=codes,{SUFFIX}\nobjectClass: organizationalUnit\nobjectClass: oathHOTPParams\nou: codes\n\
         oathOTPLength: 6\noathHOTPLookAhead: 2\noathHMACAlgorithm: 1.2.840.113549.2.7\n"
    );
    let slapd = openldap::start(Settings { entries, checks_codes: true, ..Settings::default() });
    let fixture = Fixture::set(&slapd, "codes", Setup::under(Policy::for_good(5)));
    let parameters = format!("ou=codes,{SUFFIX}");
    let token: [(Change, &str, &[&[u8]]); 5] = [
        (Change::Add, "objectClass", &[b"oathHOTPUser", b"oathHOTPToken"]),
        (Change::Add, "oathHOTPToken", &[fixture.dn().as_bytes()]),
        (Change::Add, "oathHOTPParams", &[parameters.as_bytes()]),
        (Change::Add, "oathSecret", &[SECRET.as_bytes()]),
        (Change::Add, "oathHOTPCounter", &[b"-1"]),
    ];
    slapd.modify(fixture.dn(), &token);
    for (round, code) in ["755224", "287082"].into_iter().enumerate() {
        (0..3).for_each(|error| assert_eq!(fixture.login(USER, &format!("{FIRST_PASSWORD}0000{round}{error}")), 49));
        assert!(fixture.counter().failures > 0, "otherwise this test shows nothing");
        assert_eq!(fixture.try_twice(USER, &format!("{FIRST_PASSWORD}{code}")), 0, "round {round}");
    }
}

/// The replication consumer forwards each failure to the provider, and shows it only after its next refresh.
#[test]
fn guesses_at_a_lagging_consumer_do_not_lock_the_account() {
    let provider = openldap::start(Settings { provides_sync: true, ..Settings::default() });
    let dn = provider.add_user("lagging", "initial");
    provider.modify(&dn, &[(Change::Replace, "userPassword", &[FIRST_PASSWORD.as_bytes()])]);
    let settings = Settings { follows: Some(provider.endpoint()), forwards_failures: true, ..Settings::default() };
    let consumer = Slapd::start(&settings);
    let service_account = Slapd::dn(&Rights::Full.service_account());
    wait::until_true("the consumer to have the accounts", PATIENCE, || {
        login(&consumer.endpoint(), &service_account, SERVICE_ACCOUNT_PASSWORD) == 0
            && login(&consumer.endpoint(), &dn, FIRST_PASSWORD) == 0
    });
    // The guess limit would block the attacker before the consumer has shown a failure.
    let setup = Setup { reserve: Some(1), extra_guesses: Some(-1), ..Setup::under(Policy::for_good(3)) };
    let proxies = Proxies::start(&setup, Kind::OpenLdap, &[consumer.endpoint()], &service_account);
    let (watch, mut guesses) = (Stopwatch::start(), 0);
    while guesses < 10 || consumer.failures(&dn) == 0 {
        guesses += 1;
        assert_eq!(login(&proxies.member(0).endpoint(), &dn, &format!("guess-{guesses}")), 49);
        assert!(watch.elapsed() < PATIENCE * 3, "no failure comes back to the consumer");
        sleep(Duration::from_millis(50));
    }
    let failures = provider.failures(&dn);
    assert!((1..=2).contains(&failures), "{failures} failures after {guesses} guesses");
}

/// With `{SASL}` pass-through authentication, no attribute shows a password change.
#[test]
fn a_password_that_is_stored_in_a_backend_is_rejected_no_longer_than_the_ttl() {
    static RIGHT: Mutex<&str> = Mutex::new("old");
    let files = Scratch::new("saslauthd");
    saslauthd::start(&files.join("mux"), |password| password == RIGHT.lock().as_bytes());
    let slapd = openldap::start(Settings { saslauthd: Some(files.join("mux")), ..Settings::default() });
    let fixture =
        Fixture::set(&slapd, "passed-on", Setup { has_short_ttls: true, ..Setup::under(Policy::for_good(10)) });
    slapd.modify(fixture.dn(), &[(Change::Replace, "userPassword", &[b"{SASL}passed-on"])]);
    slapd.modify(fixture.dn(), &[(Change::Delete, "pwdChangedTime", &[])]);
    assert_eq!(["old", "new"].map(|password| fixture.login(USER, password)), [0, 49]);
    *RIGHT.lock() = "new";
    wait::until_true("the new password to be accepted", PATIENCE, || fixture.login(USER, "new") == 0);
}

/// Outside an account's validity period, slapd rejects every password as if it were incorrect, and counts no failure.
fn the_right_password_is_not_remembered_as_wrong(user: &str, attribute: &str, seconds: i64) {
    let fixture = fixture(Kind::OpenLdap, user, Setup::under(Policy::for_good(5)));
    let slapd = openldap::shared();
    slapd.modify(fixture.dn(), &[(Change::Add, attribute, &[time_after(seconds).as_bytes()])]);
    assert_eq!([(); 2].map(|()| fixture.login(USER, FIRST_PASSWORD)), [49, 49]);
    slapd.modify(fixture.dn(), &[(Change::Replace, attribute, &[time_after(-seconds).as_bytes()])]);
    wait::until_true("the owner to be let in", PATIENCE, || fixture.login(USER, FIRST_PASSWORD) == 0);
}

#[test]
fn a_password_rejected_before_the_accounts_start_time_is_not_cached_as_incorrect() {
    the_right_password_is_not_remembered_as_wrong("starts-later", "pwdStartTime", 3_600);
}

#[test]
fn a_password_rejected_after_the_accounts_end_time_is_not_cached_as_incorrect() {
    the_right_password_is_not_remembered_as_wrong("has-ended", "pwdEndTime", -3_600);
}
