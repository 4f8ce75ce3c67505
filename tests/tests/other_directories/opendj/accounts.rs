//! Tests the account protection guarantees on a server that shows the service account only what the ACI printed by
//! `check --connect` allows.

use std::process::Command;
use std::sync::LazyLock;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::guessing::{ATTACKER, RIGHT, USER, guess, login_from, start};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::opendj::OpenDj;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::{ports, process, reading, unlocking};

use super::site::{SHORT_TTLS, Site, run, says_safe, settle};

const DISABLED: &str = "ds-pwp-account-disabled";
const EXPIRES: &str = "ds-pwp-account-expiration-time";

static CLOSED: LazyLock<OpenDj> = LazyLock::new(|| {
    let server = OpenDj::start();
    let handler = "cn=Access Control Handler,cn=config";
    let mut admin = server.admin();
    let all = admin.values(handler, "ds-cfg-global-aci");
    for name in ["Anonymous read access", "User-Visible Operational Attributes"] {
        let aci = all.iter().find(|aci| String::from_utf8_lossy(aci).contains(name)).expect(name);
        assert_eq!(admin.ask(&request::modify(handler, &[(Change::Delete, "ds-cfg-global-aci", &[aci])])).code(), 0);
    }
    server.add_user("somebody", RIGHT, &[]);
    server
});
static SITE: LazyLock<Site<'_>> = LazyLock::new(|| Site::new(&CLOSED, "reader"));

/// Sends the password repeatedly, for long enough that several of the short cache TTLs expire.
fn let_phone_try(front: &Endpoint, dn: &str, password: &str) {
    for _ in 0..12 {
        assert_eq!(login_from(ATTACKER, front, dn, password), 49);
        sleep(Duration::from_millis(600));
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn the_printed_aci_and_a_configured_policy_are_enough_to_protect_accounts() {
    let proxy = SITE.start();
    let (status, output) = reading::check(&proxy);
    assert!(status == Some(0) && output.contains("their state can be read"), "{output}");
    assert!(says_safe(&proxy));

    let without_policy = start(&SITE.directory_alone().section("softLockout", ""));
    let (status, output) = reading::check(&without_policy);
    assert!(status == Some(1) && output.contains("set lockoutPolicy to the default policy"), "{output}");
    assert!(!says_safe(&without_policy));
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn an_old_password_costs_one_failure_even_while_the_account_is_disabled() {
    let proxies = [SITE.directory_alone(), SITE.soft_lockout()].map(|it| start(&it.section("cache", SHORT_TTLS)));
    let play = |front: &Endpoint, user: &str, is_disabled: &str| {
        let dn = SITE.add_known_account(user, front);
        CLOSED.replace(&dn, &[("userPassword", "new"), (DISABLED, is_disabled)]);
        settle();
        let_phone_try(front, &dn, RIGHT);
        CLOSED.replace(&dn, &[(DISABLED, "false")]);
        (CLOSED.failures(&dn), login_from(USER, front, &dn, "new"))
    };
    for is_disabled in ["false", "true"] {
        assert_eq!(play(&CLOSED.endpoint(), &format!("phone-{is_disabled}"), is_disabled), (5, 49));
        for (number, proxy) in proxies.iter().enumerate() {
            let user = format!("phone-{is_disabled}-{number}");
            assert_eq!(play(&proxy.endpoint(), &user, is_disabled), (1, 0), "{user}");
        }
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_thousand_guesses_lock_no_account_and_are_blocked() {
    let direct = CLOSED.add_user("guessed-directly", RIGHT, &[]);
    guess(&CLOSED.endpoint(), &direct, 0..1_000);
    assert_eq!(login_from(USER, &CLOSED.endpoint(), &direct, RIGHT), 49);

    let proxy = SITE.start();
    let front = proxy.endpoint();
    let dn = SITE.add_known_account("guessed", &front);
    let is_blocked_by = |count: &usize| {
        guess(&front, &dn, count - 1..*count);
        reading::ask(&proxy, &dn).1["stop"].is_object()
    };
    let checked = (1..100).find(is_blocked_by).expect("a stop");
    guess(&front, &dn, checked..1_000);
    println!("stopped after {checked} guesses, with {} failures", CLOSED.failures(&dn));
    assert!((20..=27).contains(&checked), "{checked}");
    assert_eq!((CLOSED.failures(&dn), CLOSED.locked(&dn)), (2, false));
    assert_eq!([ATTACKER, USER].map(|source| login_from(source, &front, &dn, RIGHT)), [49, 0]);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_password_that_was_tried_before_it_was_set_works() {
    let proxy = SITE.start();
    for (user, front) in [("early-directly", CLOSED.endpoint()), ("early", proxy.endpoint())] {
        let dn = SITE.add_known_account(user, &front);
        assert_eq!([(); 3].map(|()| login_from(USER, &front, &dn, "new")), [49; 3]);
        CLOSED.replace(&dn, &[("userPassword", "new")]);
        settle();
        assert_eq!(login_from(USER, &front, &dn, "new"), 0, "{user}");
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn the_user_can_log_in_after_an_unlock_whatever_was_tried_during_the_lockout() {
    let proxy = SITE.start();
    let without_control = start(&SITE.soft_lockout().section("cache", "requestPasswordPolicy: Never"));
    for (number, front) in [CLOSED.endpoint(), proxy.endpoint(), without_control.endpoint()].iter().enumerate() {
        let user = format!("unlocked{number}");
        let dn = SITE.add_known_account(&user, front);
        guess(&CLOSED.endpoint(), &dn, 0..5);
        for password in [RIGHT, RIGHT, "typo", "old", RIGHT, "old", RIGHT, RIGHT] {
            assert_eq!(login_from(USER, front, &dn, password), 49);
        }
        assert_eq!(reading::explain(&proxy, &user)["account"]["locked"], true);
        if number == 1 {
            println!("{}", run(&proxy, &["explain", &user]));
            assert!(run(&proxy, &["offenders", "--locked"]).contains(&user));
            let command = unlocking::advised_command(&proxy, &dn);
            unlocking::assert_in_manual(&command, &user);
            CLOSED.run_as_manager(&command);
        } else {
            CLOSED.unlock(&dn);
        }
        assert_eq!(CLOSED.failures(&dn), 0);
        settle();
        assert_eq!(login_from(USER, front, &dn, RIGHT), 0, "{user}");
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_disabled_or_expired_account_is_explained_and_works_once_it_is_fixed() {
    let proxy = SITE.start();
    let front = proxy.endpoint();
    for (field, attribute, locked_or_disabled, mended) in
        [("disabled", DISABLED, "true", "false"), ("accountExpired", EXPIRES, "20200101000000Z", "209901010000+0100")]
    {
        let dn = SITE.add_known_account(field, &front);
        for (value, code) in [(locked_or_disabled, 49), (mended, 0)] {
            CLOSED.replace(&dn, &[(attribute, value)]);
            settle();
            assert_eq!([(); 8].map(|()| login_from(USER, &front, &dn, RIGHT)), [code; 8], "{field}");
            assert_eq!(login_from(USER, &CLOSED.endpoint(), &dn, RIGHT), code);
            let explained = reading::explain(&proxy, field);
            assert_eq!(explained["account"][field] == true, code == 49, "{explained}");
            println!("{}", run(&proxy, &["explain", field]));
        }
    }
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn the_help_desk_signs_in_and_sees_who_is_locked() {
    let address = ports::free_address();
    let page = format!("address: '{address}', login: {{viewers: '(uid=support)'}}");
    let [_, victim] = ["support", "victim"].map(|user| CLOSED.add_user(user, RIGHT, &[]));
    guess(&CLOSED.endpoint(), &victim, 0..5);
    let proxy = start(&SITE.soft_lockout().section("statusPage", &page));
    let curl = |arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--location", "--cookie", "", "--cacert"])
            .arg(&proxy.authority().ca_file);
        process::run(curl.args(arguments).arg(format!("https://{address}/status/login")))
    };
    let form = curl(&[]);
    let token = form.split("name=\"token\" value=\"").nth(1).and_then(|rest| rest.split('"').next()).expect(&form);
    for (user, may_see) in [("support", true), ("somebody", false)] {
        let page =
            curl(&["--data", &format!("name={user}&password={RIGHT}"), "--data-urlencode", &format!("token={token}")]);
        assert_eq!(page.contains("victim"), may_see, "{page}");
    }
}
