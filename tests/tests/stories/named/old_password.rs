//! One old password costs one failed bind.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_core::decision::LOGIN_DRAIN_TIME;

use super::{USER, fixture};
use crate::fixture::{FIRST_PASSWORD, Place, SETTLED};
use crate::setup::{Kind, Policy, Setup};
use crate::tap::Span;

/// The device has logged in with the password, and goes on with it for longer than `firstTTLSeconds` after the change.
fn costs_one_failure(kind: Kind, user: &str, setup: Setup, names: usize) {
    let fixture = fixture(kind, user, setup);
    (0..names).for_each(|name| assert_eq!(fixture.login(USER.after(name), FIRST_PASSWORD), 0));
    assert_eq!(fixture.reset(Place::Elsewhere, "new"), 0);
    sleep(SETTLED);
    fixture.tap.take();
    for attempt in 0..10 {
        assert_eq!(fixture.login(USER.after(attempt % names), FIRST_PASSWORD), 49);
        sleep(Duration::from_millis(300));
    }
    assert_eq!(fixture.forwarded(FIRST_PASSWORD), 1);
}

#[test]
fn an_old_password_costs_one_failure_after_a_password_change_that_bypassed_the_proxy() {
    costs_one_failure(Kind::OpenLdap, "old-one-name", Setup::under(Policy::for_good(10)), 1);
}

#[test]
fn an_old_password_costs_one_failure_under_five_names() {
    costs_one_failure(Kind::DirectoryServer389, "old-five-names", Setup::under(Policy::for_good(10)), 5);
}

#[test]
fn an_old_password_costs_one_failure_at_a_threshold_of_two() {
    costs_one_failure(Kind::OpenLdap, "old-at-two", Setup { reserve: None, ..Setup::under(Policy::for_good(2)) }, 5);
}

#[test]
fn an_old_password_costs_one_failure_under_several_names_at_once() {
    for (user, reserve) in [("old-at-once", None), ("old-at-once-soft", Some(1))] {
        let setup = Setup { reserve, ..Setup::under(Policy::for_good(2)) };
        let fixture = fixture(Kind::FreeIpa, user, setup);
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
        assert_eq!(fixture.reset(Place::Elsewhere, "new"), 0);
        sleep(SETTLED);
        fixture.tap.take();
        let login = |name| fixture.tap.timed(|| fixture.login(USER.after(name), FIRST_PASSWORD));
        let answers = thread::scope(|scope| {
            [2, 1, 0].map(|name| scope.spawn(move || login(name))).map(|client| client.join().unwrap())
        });
        assert_eq!(answers.map(|(code, _)| code), [49; 3]);
        let is_late = |(_, span): &(u32, Span)| span.ended - span.began > LOGIN_DRAIN_TIME.as_secs_f64() * 0.8;
        let forwarded = fixture.forwarded(FIRST_PASSWORD);
        assert!(forwarded == 1 || answers.iter().all(is_late), "{user}: {forwarded} failures, {answers:?}");
    }
}

/// In FreeIPA, each failure changes `modifyTimestamp`.
#[test]
fn an_old_password_costs_one_failure_at_free_ipa() {
    costs_one_failure(Kind::FreeIpa, "old-at-ipa", Setup::under(Policy::for_good(12)), 2);
}
