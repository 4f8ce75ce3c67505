//! An account is changed at the directory, and a user with its correct password can log in.

use std::io;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, request};
use parking_lot::Mutex;

use super::{USER, fixture};
use crate::directory::{Directory as _, openldap};
use crate::fixture::{FIRST_PASSWORD, Fixture, Place, SETTLED, Way};
use crate::play::PAUSE;
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

fn reset(fixture: &Fixture<'_>, password: &str) {
    assert_eq!(fixture.reset(Place::Elsewhere, password), 0);
    sleep(SETTLED);
}

#[test]
fn the_new_password_works_after_three_devices_have_sent_old_ones() {
    for kind in [Kind::OpenLdap, Kind::DirectoryServer389] {
        let fixture = fixture(kind, "forgotten", Setup::under(Policy::for_good(5)));
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
        reset(&fixture, "new");
        assert_eq!(["tablet", "laptop", FIRST_PASSWORD].map(|password| fixture.login(USER, password)), [49; 3]);
        assert_eq!(fixture.try_twice(USER, "new"), 0, "{kind:?}");
    }
}

#[test]
fn a_password_that_was_correct_between_two_resets_does_not_lock_the_account() {
    // In 389 DS, if the service account cannot read the policy, only `modifyTimestamp` shows a password change.
    for (kind, rights) in
        [(Kind::OpenLdap, Rights::Full), (Kind::FreeIpa, Rights::Full), (Kind::DirectoryServer389, Rights::NoPolicy)]
    {
        let setup = Setup { reserve: Some(1), rights, ..Setup::under(Policy::for_good(5)) };
        let fixture = fixture(kind, "reset-twice", setup);
        // Start at the beginning of a second, so that both resets can get the same timestamp.
        let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap();
        sleep(Duration::from_secs(since_epoch.as_secs() + 1) - since_epoch + Duration::from_millis(50));
        assert_eq!(fixture.reset(Place::Elsewhere, "between"), 0);
        assert_eq!(fixture.login(USER, "between"), 0);
        reset(&fixture, "last");
        fixture.spend_budget(0);
        assert_eq!(fixture.login(USER, "between"), 49);
        assert!(!fixture.counter().has_locked, "{kind:?}");
    }
}

/// The user tries three incorrect passwords, each twice, which uses up the failures that soft lockout allows.
fn after_three_wrong_tries(user: &str) -> Fixture<'static> {
    let fixture = fixture(Kind::Samba, user, Setup::under(Policy::for_good(5)));
    assert_eq!(["one", "two", "three"].map(|password| fixture.try_twice(USER, password)), [49; 3]);
    assert_eq!(fixture.counter().failures, 3);
    fixture
}

#[test]
fn a_temporary_password_gets_the_answer_that_it_must_be_changed() {
    let fixture = after_three_wrong_tries("temporary");
    assert_eq!(fixture.reset(Place::Elsewhere, "temporary"), 0);
    front::replace(&mut fixture.directory.admin(), fixture.dn(), &[("pwdLastSet", "0")]);
    let answer = fixture.bind(Way { source: 2, ..USER }, "temporary");
    assert!(answer.diagnostic().contains("data 773"), "{answer:?}");
}

#[test]
fn a_password_that_had_failed_works_once_an_administrator_sets_it() {
    let fixture = after_three_wrong_tries("tried-before");
    reset(&fixture, "two");
    assert_eq!(fixture.try_twice(USER, "two"), 0);
}

#[test]
fn a_password_that_has_failed_after_a_change_gets_in_once_it_is_set_again() {
    let fixture = fixture(Kind::OpenLdap, "printer", Setup::under(Policy::for_good(5)));
    for next in ["other", "printer"] {
        (0..6).for_each(|_| assert_eq!(fixture.login(USER, "printer"), 49));
        reset(&fixture, next);
    }
    assert_eq!((fixture.forwarded("printer"), fixture.login(USER, "printer")), (2, 0));
}

#[test]
fn an_account_that_an_access_rule_had_disabled_gets_in_after_the_ttl() {
    let slapd = openldap::start(Settings { disabled: Some("(title=disabled)"), ..Settings::default() });
    let fixture = Fixture::set(&slapd, "on-leave", Setup { has_short_ttls: true, ..Setup::under(Policy::for_good(5)) });
    front::replace(&mut slapd.admin(), fixture.dn(), &[("title", "disabled")]);
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 49);
    sleep(PAUSE);
    front::replace(&mut slapd.admin(), fixture.dn(), &[("title", "back")]);
    wait::until_true("the owner to be let in", PATIENCE, || fixture.login(USER, FIRST_PASSWORD) == 0);
}

#[test]
fn if_a_local_policy_hides_a_password_change_the_new_password_works_after_the_ttl() {
    let setup = Setup::under(Policy::for_good(5));
    let setup = Setup { rights: Rights::NoChange, has_short_ttls: true, ..setup };
    let fixture = fixture(Kind::DirectoryServer389, "hidden-change", setup);
    assert_eq!([FIRST_PASSWORD, "early"].map(|password| fixture.login(USER, password)), [0, 49]);
    reset(&fixture, "early");
    wait::until_true("the owner to be let in", PATIENCE, || fixture.login(USER, "early") == 0);
}

#[test]
fn the_phones_of_deleted_users_lock_no_other_account() {
    let slapd = openldap::shared();
    let fixture = Fixture::set(slapd, "stays", Setup { reserve: None, ..Setup::under(Policy::for_good(5)) });
    let leavers = ["left-1", "left-2", "left-3"].map(|user| slapd.add_user(user, "right"));
    let phones = || leavers.each_ref().map(|dn| fixture.connect(USER).bind(dn, "right"));
    assert_eq!(phones(), [0; 3]);
    leavers.iter().for_each(|dn| assert_eq!(slapd.admin().ask(&request::delete(dn)).code(), 0));
    for _ in 0..12 {
        assert_eq!((phones(), fixture.login(USER, "old")), ([49; 3], 49));
        sleep(Duration::from_millis(300));
    }
    assert_eq!(fixture.counter().failures, 1);
}

/// Deletes an account as soon as a search has returned its state.
struct Leaver {
    dn: String,
    admin: Mutex<Option<Connection>>,
}

impl Script for Leaver {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answer = server.pass(request)?.octets();
        let is_shown = String::from_utf8_lossy(&answer).contains(&self.dn) && request.asks_for("pwdFailureTime");
        if let Some(mut admin) = self.admin.lock().take_if(|_| is_shown) {
            assert_eq!(admin.ask(&request::delete(&self.dn)).code(), 0);
        }
        Ok(answer)
    }
}

#[test]
fn an_account_deleted_during_policy_discovery_causes_no_warning_about_hidden_failure_counts() {
    let slapd = &openldap::start(Settings::default());
    let setup = Setup::under(Policy::for_good(5));
    slapd.set_default(&mut slapd.admin(), setup.policy);
    let leaver = Arc::new(Leaver { dn: slapd.add_user("leaving", "right"), admin: Mutex::new(Some(slapd.admin())) });
    let front = Front::before(slapd.endpoint(), leaver.clone());
    let proxies =
        Proxies::start(&setup, Kind::OpenLdap, &[front.endpoint()], &Slapd::dn(&Rights::Full.service_account()));
    wait::until_true("the survey", PATIENCE, || proxies.say_safe());
    let log = proxies.member(0).log();
    assert!(leaver.admin.lock().is_none() && !log.contains("hides"), "{log}");
}

#[test]
fn a_phone_with_the_name_from_before_a_rename_does_not_keep_the_user_out() {
    let slapd = openldap::shared();
    let fixture = Fixture::set(slapd, "maiden-name", Setup::under(Policy::for_good(5)));
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
    assert_eq!(slapd.admin().ask(&request::modify_dn(fixture.dn(), "uid=married-name")).code(), 0);
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 49);
    let bind =
        |source, password: &str| fixture.connect(Way { source, ..USER }).bind(&Slapd::dn("married-name"), password);
    (1..6).for_each(|source| assert_eq!(bind(source, &format!("guess-{source}")), 49));
    assert_eq!(bind(0, FIRST_PASSWORD), 0);
}

/// If it cannot read the policy, the proxy cannot tell an edit of the entry from a password reset. After a reset, the
/// password of the last login would lock the account.
#[test]
fn explain_says_that_even_the_last_working_password_is_throttled_after_an_entry_edit_or_password_reset() {
    let setup = Setup { rights: Rights::NoPolicy, ..Setup::under(Policy::for_good(2)) };
    for attribute in ["sn", "userPassword"] {
        let fixture = fixture(Kind::DirectoryServer389, &format!("other-{attribute}"), setup.clone());
        let explain = format!("/api/v1/explain?name={}", fixture.dn());
        let explained = || fixture.proxies.member(0).get(&explain).unwrap().1;
        assert_eq!([FIRST_PASSWORD, "first guess"].map(|password| fixture.login(USER, password)), [0, 49]);
        assert!(explained().contains("every password except the one used for the last login"), "{}", explained());
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);

        front::replace(&mut fixture.directory.admin(), fixture.dn(), &[(attribute, "another")]);
        assert_eq!(["second guess", FIRST_PASSWORD].map(|password| fixture.login(USER, password)), [49; 2]);
        assert!(explained().contains("throttles every password"), "{}", explained());
        assert!(!fixture.counter().has_locked && !fixture.proxies.say_safe());
    }
}
