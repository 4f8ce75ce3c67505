//! The owner is not worse off than without the proxy, and `explain` says so where she is.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, FreeIpa, OpenLdap};
use crate::decision::judge::{PasswordClass, Reason, Ruling};

const OWNER: u8 = 1;
const GUESSER: u8 = 2;

/// Returns whether each of two tries, with a pause between them, is sent.
fn tries(site: &mut Site, password: &str) -> [bool; 2] {
    [(); 2].map(|()| (site.sends(OWNER, password), site.wait(1.0)).0)
}

#[test]
fn failures_elsewhere_leave_an_attempt_to_a_password_that_is_sent_again() {
    for (own, elsewhere, is_sent) in [(0, 3, true), (2, 1, true), (0, 4, false), (3, 0, false)] {
        let mut site = Site::soft(ActiveDirectory, 5);
        (0..own).for_each(|number| assert!(site.sends(10 + number, &format!("guess {number}"))));
        site.fail_elsewhere(elsewhere);
        assert_eq!((site.scattered_guesses(), site.forecast().unknown.now.is_sent_by_second_try()), (0, is_sent));
        assert_eq!(tries(&mut site, "right"), [false, is_sent], "{own} {elsewhere}");
    }
}

#[test]
fn repeated_guesses_use_the_reserve_only_until_the_proxy_has_forwarded_a_budget_of_them() {
    let mut site = Site::soft(OpenLdap, 10);
    site.protection.soft_lockout.as_mut().unwrap().reserve = 7;
    site.fail_elsewhere(3);
    let sent = ["one", "two", "three", "four"].map(|guess| tries(&mut site, guess)[1]);
    assert_eq!(sent, [true, true, true, false]);
}

#[test]
fn the_failures_before_a_reset_of_the_counter_are_no_longer_the_proxys_own() {
    let mut site = Site::soft(OpenLdap, 5);
    site.scattered_guesses();
    site.unlock();
    assert!(site.sends(GUESSER, "after the reset"));
    site.fail_elsewhere(2);
    assert_eq!(tries(&mut site, "right"), [false, true]);
}

#[test]
fn after_a_change_the_phone_and_one_typing_error_cost_no_second_try() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(OWNER, "right");
    site.change("new");
    assert_eq!(["right", "typing error", "new"].map(|password| site.sends(OWNER, password)), [true; 3]);
}

/// Returns a site at which a job has set the same password again, and the owner has then mistyped it.
fn set_again() -> Site {
    let mut site = Site::soft(FreeIpa, 3);
    site.sends(OWNER, "right");
    site.change("right");
    site.sends(OWNER, "typing error");
    site
}

#[test]
fn a_flush_frees_a_right_password_that_is_stale_and_the_end_of_the_lock_time_does_not() {
    let mut site = set_again();
    site.wait(601.0);
    assert_eq!(tries(&mut site, "right"), [false, false]);
    let outlook = site.forecast().refused_candidates().next().unwrap().outlook;
    assert_eq!(
        (outlook.class, outlook.now, outlook.after_flush),
        (PasswordClass::Stale, Ruling::Refuse(Reason::WouldLeaveNoAttempt), Ruling::Send)
    );
    site.flush();
    assert!(site.sends(OWNER, "right"));
    assert_eq!(site.forecast().refused_candidates().count(), 0);
}

#[test]
fn the_attempt_of_a_flush_for_a_stale_password_ends_with_time_or_a_change_and_yields_to_a_new_password() {
    type Happening = fn(&mut Site);
    let happenings: [(Happening, bool); 4] = [
        (|site| site.wait(599.0), true),
        (|site| site.wait(601.0), false),
        (|site| site.change("right"), false),
        (|site| drop(site.cache.password_set(b"a", site.now)), false),
    ];
    for (number, (happen, is_sent)) in happenings.into_iter().enumerate() {
        let mut site = set_again();
        site.flush();
        site.wait(0.1);
        happen(&mut site);
        assert_eq!(site.sends(OWNER, "right"), is_sent, "{number}");
    }
    for (times, is_sent) in [(1, true), (2, false)] {
        let mut site = set_again();
        (0..times).for_each(|_| assert!(!site.sends(OWNER, "new")));
        site.flush();
        assert_eq!(site.sends(OWNER, "right"), is_sent, "{times}");
    }
}

#[test]
fn a_change_through_the_proxy_gives_the_phone_no_attempt_and_a_flush_right_after_its_refusal_does() {
    let mut site = Site::soft(FreeIpa, 3);
    site.sends(OWNER, "right");
    site.sends(GUESSER, "guess");
    site.change_just_now("new");
    drop(site.cache.password_set(b"a", site.now));
    site.wait(0.1);
    assert!(!site.sends(OWNER, "right"));
    site.flush();
    assert!(site.sends(OWNER, "right"));
}
