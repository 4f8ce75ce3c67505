//! Many incorrect passwords block no source if they are not an attack, or if they would not lock the account without
//! the proxy.
//!
//! All the incorrect passwords come from the address from which the user logs in, as they do behind a mail server.

use bindproxy_tests::guessing::{ATTACKER, RIGHT, Site, guess, login_from, start, try_twice};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{SUFFIX, Settings};

/// With this setting, a single prevented lockout would block all sources.
const STRICTEST: &str = "extraGuesses: 0";

#[test]
fn twenty_devices_that_each_send_a_different_old_password_block_no_source() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    let poll =
        || (0..20).for_each(|device| assert_eq!(login_from(ATTACKER, &front, &dn, &format!("old-{device}")), 49));
    (0..8).for_each(|_| poll());
    for round in 0..12 {
        assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 0, "round {round}");
        poll();
        assert!(!site.slapd.locked(&dn));
    }
}

#[test]
fn one_time_codes_with_some_typos_block_no_source() {
    // The secret and its codes are from RFC 4226 appendix D.
    const SECRET: &[u8] = b"12345678901234567890";
    const CODES: [u32; 10] = [755_224, 287_082, 359_152, 969_429, 338_314, 254_676, 287_922, 162_583, 399_871, 520_489];
    const TYPING_ERRORS: [u32; 10] = [1, 3, 0, 1, 1, 2, 1, 0, 3, 1];
    let parameters = format!("ou=codes,{SUFFIX}");
    let entries = format!(
        "dn: {parameters}\nobjectClass: organizationalUnit\nobjectClass: oathHOTPParams\nou: codes\n\
         oathOTPLength: 6\noathHOTPLookAhead: 0\noathHMACAlgorithm: 1.2.840.113549.2.7\n"
    );
    let site = Site::start(&Settings { entries, checks_codes: true, ..Settings::default() });
    let dn = site.add_account("alice");
    let token: [(Change, &str, &[&[u8]]); 5] = [
        (Change::Add, "objectClass", &[b"oathHOTPUser", b"oathHOTPToken"]),
        (Change::Add, "oathHOTPToken", &[dn.as_bytes()]),
        (Change::Add, "oathHOTPParams", &[parameters.as_bytes()]),
        (Change::Add, "oathSecret", &[SECRET]),
        (Change::Add, "oathHOTPCounter", &[b"-1"]),
    ];
    site.slapd.modify(&dn, &token);
    let proxy = start(&site.soft_lockout(STRICTEST));
    let front = proxy.endpoint();
    for (code, errors) in CODES.into_iter().zip(TYPING_ERRORS) {
        for error in 1..=errors {
            assert_eq!(login_from(ATTACKER, &front, &dn, &format!("{RIGHT}{}", code + error)), 49);
        }
        assert_eq!(try_twice(ATTACKER, &front, &dn, &format!("{RIGHT}{code}")), 0, "the code {code}");
    }
}

#[test]
fn four_guesses_between_logins_block_no_source_even_if_the_logins_bypass_the_proxy() {
    let site = Site::start(&Settings::default());
    for (setting, fields, guesses) in [("default", "", 64), ("strictest", STRICTEST, 16)] {
        let proxy = start(&site.soft_lockout(fields));
        let front = proxy.endpoint();
        for (way, logins) in [("through", &front), ("past", &site.slapd.endpoint())] {
            let dn = site.add_known_account(&format!("{setting}-{way}"), &front);
            for first in (0..guesses).step_by(4) {
                assert_eq!(login_from(ATTACKER, logins, &dn, RIGHT), 0, "{dn}, before guess {first}");
                guess(&front, &dn, first..first + 4);
            }
            assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 0, "{dn}");
        }
    }
}
