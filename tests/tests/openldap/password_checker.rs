//! slapd delegates passwords to saslauthd (`{SASL}`), which is down. slapd then answers a bare 49 to every password,
//! right or wrong.

use std::time::Duration;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

const SUSPECT: &str = "bindproxy_upstream_distrusted";

/// Accounts do not lock, because with `{SASL}` that is the job of the password backend.
const NO_LOCKOUT: &str = "dn: cn=none,ou=policies,dc=example,dc=org
objectClass: device
objectClass: pwdPolicy
cn: none
pwdAttribute: userPassword
";

fn fixture(users: usize) -> (Slapd, Proxy, Vec<String>) {
    let slapd = Slapd::start(&Settings { entries: NO_LOCKOUT.to_owned(), ..Settings::default() });
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "firstTTLSeconds: 1").start();
    let policy = [("pwdPolicySubentry", "cn=none,ou=policies,dc=example,dc=org")];
    let users: Vec<String> =
        (0..users).map(|number| slapd.add_user_with(&format!("user{number}"), "right", &policy)).collect();
    for dn in &users {
        assert_eq!(login(&proxy.endpoint(), dn, "right"), 0);
    }
    (slapd, proxy, users)
}

fn set_password(slapd: &Slapd, dn: &str, value: &str) {
    slapd.modify(dn, &[(Change::Replace, "userPassword", &[value.as_bytes()])]);
}

fn suspect(proxy: &Proxy) -> bool {
    proxy.metric(SUSPECT, &[("upstream", "directory")]) == 1.0
}

/// Sets up six users whose passwords saslauthd checks, and a service whose password slapd stores itself.
#[test]
fn no_user_is_rejected_after_an_outage_of_the_password_backend() {
    let (slapd, proxy, users) = fixture(6);
    let front = proxy.endpoint();
    // Each user tries another password before the proxy can tell that something is wrong.
    for dn in &users {
        set_password(&slapd, dn, "{SASL}somebody@example.org");
    }
    assert_eq!(login(&front, &users[0], "next"), 49);
    let asked = |dn: &String| slapd.binds(dn);
    let before: Vec<usize> = users.iter().map(asked).collect();
    // Let the directory reject each password twice, so that the proxy caches the failure for 15 minutes.
    wait::until_true("two refusals each", Duration::from_secs(30), || {
        assert_eq!(login(&front, ADMIN, ADMIN_PASSWORD), 0);
        assert!(users.iter().all(|dn| login(&front, dn, "right") == 49));
        users.iter().zip(&before).all(|(dn, before)| asked(dn) >= before + 2)
    });
    assert!(suspect(&proxy));
    assert!(proxy.log().contains("is rejecting the known-good passwords"), "{}", proxy.log());

    for dn in &users {
        set_password(&slapd, dn, if *dn == users[0] { "next" } else { "right" });
    }
    wait::until_true("everybody to be let in", PATIENCE, || {
        let refused = users.iter().filter(|dn| login(&front, dn, if **dn == users[0] { "next" } else { "right" }) != 0);
        refused.count() == 0
    });
    assert!(!suspect(&proxy));
    assert!(proxy.log().contains("accepts passwords again"), "{}", proxy.log());
}

/// Many passwords are changed on one day, and all these users' old devices fail at once. The other users still log in.
#[test]
fn many_password_changes_in_one_day_are_not_mistaken_for_an_outage() {
    let (slapd, proxy, users) = fixture(30);
    let front = proxy.endpoint();
    let (changed, others) = users.split_at(8);
    for dn in changed {
        set_password(&slapd, dn, "new");
        assert_eq!(login(&front, dn, "right"), 49);
    }
    assert!(!suspect(&proxy));
    for dn in others {
        assert_eq!(login(&front, dn, "right"), 0);
    }
    assert!(!suspect(&proxy));
}

/// Applications that store what the user typed send the same one-time code again.
#[test]
fn reused_one_time_codes_are_not_mistaken_for_an_outage() {
    // The first code for this secret, from RFC 4226 appendix D.
    const SECRET: &str = "12345678901234567890";
    const PASSWORD_AND_CODE: &str = "right755224";
    let entries = format!(
        "dn: ou=codes,{SUFFIX}\nobjectClass: organizationalUnit\nobjectClass: oathHOTPParams\nou: codes\n\
         oathOTPLength: 6\noathHOTPLookAhead: 0\noathHMACAlgorithm: 1.2.840.113549.2.7\n"
    );
    let slapd = Slapd::start(&Settings { entries, checks_codes: true, ..Settings::default() });
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let front = proxy.endpoint();
    let users = ["a", "b", "c", "d"].map(|uid| slapd.add_user(uid, "right"));
    for dn in &users {
        let parameters = format!("ou=codes,{SUFFIX}");
        let token: [(Change, &str, &[&[u8]]); 5] = [
            (Change::Add, "objectClass", &[b"oathHOTPUser", b"oathHOTPToken"]),
            (Change::Add, "oathHOTPToken", &[dn.as_bytes()]),
            (Change::Add, "oathHOTPParams", &[parameters.as_bytes()]),
            (Change::Add, "oathSecret", &[SECRET.as_bytes()]),
            (Change::Add, "oathHOTPCounter", &[b"-1"]),
        ];
        slapd.modify(dn, &token);
        assert_eq!([(); 2].map(|()| login(&front, dn, PASSWORD_AND_CODE)), [0, 49]);
    }
    assert!(!proxy.log().contains("is rejecting the known-good passwords"), "{}", proxy.log());
}
