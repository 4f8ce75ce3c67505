//! The user is no worse off than without the proxy. In the cases that are exceptions, `explain` names the fix.

use std::process::Command;
use std::thread::sleep;

use bindproxy_tests::front;
use bindproxy_tests::process;
use bindproxy_tests::proxy::binary;
use bindproxy_tests::slapd::Settings;

use super::{ATTACKER, USER, fixture};
use crate::directory::openldap;
use crate::fixture::{FIRST_PASSWORD, Fixture, Place};
use crate::play::PAUSE;
use crate::setup::{Kind, Policy, Setup};

impl Fixture<'_> {
    fn explain(&self) -> String {
        let admin = self.proxies.member(0).admin_url();
        let text = process::run(Command::new(binary()).args(["explain", self.dn(), "--admin", &admin]));
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn fail_elsewhere(&self, times: u32) {
        let mut direct = self.directory.servers()[0].connect();
        (0..times).for_each(|number| assert_eq!(direct.bind(self.dn(), format!("elsewhere-{number}")), 49));
    }

    /// OpenLDAP shows two changes within a second as one, and the proxy reads an account once in `checkSeconds`.
    fn set_later(&self, password: &str) {
        sleep(PAUSE);
        assert_eq!(self.reset(Place::Elsewhere, password), 0);
        sleep(PAUSE);
    }
}

#[test]
fn after_failures_that_bypassed_the_proxy_a_correct_password_that_it_has_not_seen_may_need_two_tries() {
    for kind in [Kind::OpenLdap, Kind::Samba] {
        let fixture = fixture(kind, "mapped-drive", Setup::under(Policy::for_good(5)));
        fixture.fail_elsewhere(3);
        let text = fixture.explain();
        assert_eq!((fixture.try_twice(USER, FIRST_PASSWORD), fixture.counter().failures), (0, 0));
        assert!(text.contains("may need two attempts"), "{text}");
    }
}

#[test]
fn after_a_restart_an_attacker_does_not_get_the_attempt_that_soft_lockout_reserves_for_the_user() {
    let mut fixture = fixture(Kind::OpenLdap, "restarted", Setup::under(Policy::for_good(5)));
    for round in 0..2 {
        (0..5).for_each(|number| assert_eq!(fixture.login(ATTACKER, &format!("guess-{round}-{number}")), 49));
        if round == 0 {
            fixture.proxies.restart(0);
        }
    }
    assert_eq!((fixture.counter().failures, fixture.try_twice(USER, FIRST_PASSWORD)), (3, 0));
}

#[test]
fn a_new_password_works_at_the_first_try_after_a_phones_old_password_and_one_typo() {
    let fixture = fixture(Kind::OpenLdap, "phone-and-typo", Setup::under(Policy::for_good(5)));
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
    fixture.set_later("changed");
    assert_eq!([FIRST_PASSWORD, "typing-error", "changed"].map(|password| fixture.login(USER, password)), [49, 49, 0]);
}

#[test]
fn a_password_that_was_set_again_is_explained_as_throttled_and_works_after_a_flush() {
    let fixture = fixture(Kind::OpenLdap, "set-again", Setup::under(Policy::for_good(3)));
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
    fixture.set_later(FIRST_PASSWORD);
    assert_eq!((fixture.login(USER, "typing-error"), fixture.try_twice(USER, FIRST_PASSWORD)), (49, 49));
    let text = fixture.explain();
    assert!(
        text.contains("throttles a password that was used before the last password change") && text.contains("(flush)"),
        "{text}"
    );
    fixture.proxies.flush(0, fixture.dn());
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
}

#[test]
fn a_new_password_that_was_tried_before_it_was_set_works_after_a_flush() {
    let fixture = fixture(Kind::OpenLdap, "tried-early", Setup::under(Policy::for_good(3)));
    assert_eq!([FIRST_PASSWORD, "next", "next", "next"].map(|password| fixture.login(USER, password)), [0, 49, 49, 49]);
    fixture.set_later("next");
    assert_eq!((fixture.login(USER, "typing-error"), fixture.try_twice(USER, "next")), (49, 49));
    let text = fixture.explain();
    fixture.proxies.flush(0, fixture.dn());
    assert_eq!(fixture.login(USER, "next"), 0);
    assert!(
        text.contains("throttles a password that was used before the last password change") && text.contains("(flush)"),
        "{text}"
    );
}

#[test]
fn explain_names_the_fix_for_a_password_that_has_failed_and_may_be_correct() {
    for (reserve, failures, remedy) in [(None, 0, "(flush)"), (Some(2), 2, "reset the failure count")] {
        let (user, setup) =
            (format!("was-disabled-{failures}"), Setup { reserve, ..Setup::under(Policy::for_good(5)) });
        let fixture = fixture(Kind::OpenLdap, &user, setup);
        (0..6).for_each(|_| assert_eq!(fixture.login(USER, "polled"), 49));
        fixture.fail_elsewhere(failures);
        let text = fixture.explain();
        let step = text.split_once("If the password that failed is correct");
        assert!(step.is_some_and(|(_, step)| step.contains(remedy)), "{text}");
    }
}

/// slapd rejects an account that an access rule has disabled in the same way as an incorrect password, and counts the
/// failure.
#[test]
fn a_password_of_an_account_that_an_access_rule_had_disabled_works_again_without_a_flush() {
    let settings = Settings { disabled: Some("(employeeType=disabled)"), ..Settings::default() };
    let slapd = openldap::start(settings);
    for (user, reserve) in [("barred", None), ("barred-and-held", Some(2))] {
        let fixture = Fixture::set(&slapd, user, Setup { reserve, ..Setup::under(Policy::for_good(5)) });
        let set_type = |value| front::replace(&mut slapd.admin(), fixture.dn(), &[("employeeType", value)]);
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
        set_type("disabled");
        for _ in 0..3 {
            assert_eq!(fixture.login(USER, FIRST_PASSWORD), 49);
            sleep(PAUSE);
        }
        set_type("enabled");
        sleep(PAUSE);
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0, "{reserve:?}");
    }
}

#[test]
fn explain_says_how_to_reset_the_failure_count_that_throttles_a_temporary_password() {
    let fixture = fixture(Kind::Samba, "temporary", Setup::under(Policy::for_good(5)));
    fixture.fail_elsewhere(4);
    assert_eq!(fixture.reset(Place::Elsewhere, "Temporary-1"), 0);
    front::replace(&mut fixture.directory.admin(), fixture.dn(), &[("pwdLastSet", "0")]);
    assert_eq!((fixture.try_twice(USER, "Temporary-1"), fixture.forwarded("Temporary-1")), (49, 0));
    let text = fixture.explain();
    assert!(text.contains("throttles the temporary password") && text.contains("unlock the account"), "{text}");
    fixture.unlock();
    assert!(fixture.bind(USER, "Temporary-1").diagnostic().contains("data 773"));
}
