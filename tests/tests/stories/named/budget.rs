//! Guesses cannot lock an account, and cannot keep its user out.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::proxy::binary;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, request};

use super::{ATTACKER, USER, fixture};
use crate::fixture::{FIRST_PASSWORD, Fixture, Way};
use crate::setup::{Kind, Policy, Setup};

fn guesses_do_not_lock(kind: Kind) {
    let fixture = fixture(kind, "guessed", Setup::under(Policy::for_good(5)));
    (0..4).for_each(|round| fixture.spend_budget(round));
    let reached = fixture.tap.take().len();
    assert!((1..=3).contains(&reached), "{reached}");
}

#[test]
fn soft_lockout_counts_the_failures_at_three_controllers_together() {
    guesses_do_not_lock(Kind::ThreeControllers);
}

#[test]
fn guesses_do_not_lock_an_account_of_free_ipa() {
    guesses_do_not_lock(Kind::FreeIpa);
}

#[test]
fn after_a_typo_at_a_lockout_threshold_of_three_the_correct_password_works_within_two_tries() {
    let fixture = fixture(Kind::OpenLdap, "typing-three", Setup::under(Policy::for_good(3)));
    assert_eq!(fixture.login(USER, "typing-error"), 49);
    assert_eq!(fixture.try_twice(USER, FIRST_PASSWORD), 0);
}

/// While the directory still counts the typo, one more failure would lock the account, so a password that the proxy
/// does not know is a risk.
#[test]
fn a_typo_at_a_threshold_of_two_throttles_the_user_only_while_the_directory_counts_it() {
    let policy = Policy { window_seconds: Some(2), ..Policy::for_good(2) };
    let fixture = fixture(Kind::OpenLdap, "typing-two", Setup::under(policy));
    assert_eq!(fixture.login(USER, "typing-error"), 49);
    wait::until_true("the owner to be let in", PATIENCE, || fixture.login(USER, FIRST_PASSWORD) == 0);
    assert_eq!(["another-error", FIRST_PASSWORD].map(|password| fixture.login(USER, password)), [49, 0]);
}

#[test]
fn throttling_ends_when_a_lockout_would_have_ended() {
    let policy = Policy { lock_seconds: Some(2), ..Policy::for_good(5) };
    let fixture = fixture(Kind::OpenLdap, "lock-time", Setup::under(policy));
    fixture.spend_budget(0);
    assert_eq!(fixture.counter().failures, 3);
    wait::until_true("the owner to be let in", PATIENCE, || fixture.try_twice(USER, FIRST_PASSWORD) == 0);
}

/// Runs `story` while an attacker sends one password after the other. `story` receives a function that waits for ten
/// more guesses.
fn during_guessing(fixture: &Fixture<'_>, story: impl FnOnce(&dyn Fn()) + Send) {
    let guesses = AtomicUsize::new(0);
    let ten_more = || {
        let before = guesses.load(Ordering::Relaxed);
        wait::until_true("ten more guesses", PATIENCE, || guesses.load(Ordering::Relaxed) >= before + 10);
    };
    thread::scope(|scope| {
        let story = scope.spawn(|| story(&ten_more));
        while !story.is_finished() {
            assert_eq!(fixture.login(ATTACKER, &format!("guess-{}", guesses.fetch_add(1, Ordering::Relaxed))), 49);
            sleep(Duration::from_millis(30));
        }
    });
    assert!(!fixture.counter().has_locked);
}

/// Returns whether the user logs in at the first attempt from a separate source, or at the second from the attacker's
/// source.
fn is_let_in(fixture: &Fixture<'_>, way: Way) -> bool {
    (if way == ATTACKER { fixture.try_twice(way, FIRST_PASSWORD) } else { fixture.login(way, FIRST_PASSWORD) }) == 0
}

/// The guess limit would soon block the attacker's source, so it is disabled if the user shares that source.
fn setup_for(way_of_user: Way) -> Setup {
    Setup { extra_guesses: (way_of_user == ATTACKER).then_some(-1), ..Setup::under(Policy::for_good(5)) }
}

fn the_last_attempt_is_kept(user: &str, way_of_user: Way) {
    let fixture = fixture(Kind::OpenLdap, user, setup_for(way_of_user));
    during_guessing(&fixture, |ten_more| {
        ten_more();
        assert!(is_let_in(&fixture, way_of_user));
    });
}

#[test]
fn the_last_attempt_before_a_lockout_is_reserved_for_a_source_other_than_the_attackers() {
    the_last_attempt_is_kept("kept-two-sources", USER);
}

#[test]
fn the_last_attempt_before_a_lockout_is_reserved_for_a_password_that_is_entered_twice() {
    the_last_attempt_is_kept("kept-one-source", ATTACKER);
}

fn the_attempt_after_a_flush_is_kept(user: &str, way_of_user: Way) {
    let fixture = fixture(Kind::OpenLdap, user, setup_for(way_of_user));
    fixture.spend_budget(0);
    during_guessing(&fixture, |ten_more| {
        ten_more();
        assert_eq!(fixture.counter().failures, 3);
        fixture.proxies.flush(0, fixture.dn());
        ten_more();
        assert!(is_let_in(&fixture, way_of_user));
    });
}

#[test]
fn the_extra_attempt_after_a_flush_is_reserved_for_a_source_other_than_the_attackers() {
    the_attempt_after_a_flush_is_kept("flushed-two-sources", USER);
}

#[test]
fn the_extra_attempt_after_a_flush_is_reserved_for_a_password_that_is_entered_twice() {
    the_attempt_after_a_flush_is_kept("flushed-one-source", ATTACKER);
}

#[test]
fn a_throttled_password_gets_the_sub_code_of_an_incorrect_one() {
    let fixture = fixture(Kind::Samba, "sub-code", Setup::under(Policy::for_good(5)));
    let mut direct = fixture.directory.servers()[0].connect();
    let guess = |number| request::bind(fixture.dn(), format!("elsewhere-{number}"));
    let refusal = (0..3).map(|number| direct.ask(&guess(number))).last().unwrap();
    assert!(refusal.diagnostic().contains("data 52e"), "{refusal:?}");
    let throttled = fixture.bind(ATTACKER.after(1), "guess");
    assert_eq!((throttled.code(), fixture.forwarded("guess")), (49, 0));
    assert!(throttled.diagnostic().contains("data 52e"), "{throttled:?}");
}

#[test]
fn explain_says_first_that_passwords_are_throttled() {
    let fixture = fixture(Kind::OpenLdap, "explained", Setup::under(Policy::for_good(5)));
    fixture.spend_budget(0);
    let admin = fixture.proxies.member(0).admin_url();
    let text = process::run(Command::new(binary()).args(["explain", fixture.dn(), "--admin", &admin]));
    assert!(text.lines().next().is_some_and(|sentence| sentence.contains("throttles")), "{text}");
    assert!(text.contains("flush"), "{text}");
}
