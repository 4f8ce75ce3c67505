//! The user is no worse off than without the proxy, and `explain` reports the exceptions.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, FreeIpa, OpenLdap};
use crate::account::Lock;
use crate::decision::Found;
use crate::decision::judge::{PasswordClass, Reason, Ruling};
use crate::store::record::{EventKind, PresentedPassword, RecordKey, SourceTag};
use crate::store::{FlushScope, PasswordTag};

const USER: u8 = 1;
const ATTACKER: u8 = 2;

/// Returns whether each of two tries, with a pause between them, is sent.
fn tries(site: &mut Site, password: &str) -> [bool; 2] {
    [(); 2].map(|()| (site.sends(USER, password), site.wait(1.0)).0)
}

#[test]
fn a_throttled_password_is_forwarded_on_its_second_try_if_some_failures_bypassed_the_proxy() {
    for (own, elsewhere, is_sent) in [(0, 3, true), (2, 1, true), (0, 4, false), (3, 0, false)] {
        let mut site = Site::soft(ActiveDirectory, 5);
        (0..own).for_each(|number| assert!(site.sends(10 + number, &format!("guess {number}"))));
        site.fail_elsewhere(elsewhere);
        assert_eq!((site.scattered_guesses(), site.forecast().unknown.now.is_sent_by_second_try()), (0, is_sent));
        assert_eq!(tries(&mut site, "right"), [false, is_sent], "{own} {elsewhere}");
    }
}

#[test]
fn retyped_guesses_are_forwarded_only_until_the_proxys_own_failures_reach_the_throttling_limit() {
    let mut site = Site::soft(OpenLdap, 10);
    site.protection.soft_lockout.as_mut().unwrap().reserve = 7;
    site.fail_elsewhere(3);
    let sent = ["one", "two", "three", "four"].map(|guess| tries(&mut site, guess)[1]);
    assert_eq!(sent, [true, true, true, false]);
}

#[test]
fn failures_before_a_failure_count_reset_no_longer_count_as_forwarded_by_the_proxy() {
    let mut site = Site::soft(OpenLdap, 5);
    site.scattered_guesses();
    site.unlock();
    assert!(site.sends(ATTACKER, "after the reset"));
    site.fail_elsewhere(2);
    assert_eq!(tries(&mut site, "right"), [false, true]);
}

#[test]
fn after_a_password_change_an_old_password_and_one_typo_do_not_force_the_user_to_try_twice() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(USER, "right");
    site.change("new");
    assert_eq!(["right", "typing error", "new"].map(|password| site.sends(USER, password)), [true; 3]);
}

/// Returns a site at which a job has set the same password again, and the user has then mistyped it.
fn set_again() -> Site {
    let mut site = Site::soft(FreeIpa, 3);
    site.sends(USER, "right");
    site.change("right");
    site.sends(USER, "typing error");
    site
}

#[test]
fn a_correct_password_throttled_for_failing_earlier_is_forwarded_after_a_flush_but_not_by_waiting() {
    let mut site = set_again();
    site.wait(601.0);
    assert_eq!(tries(&mut site, "right"), [false, false]);
    let outlook = site.forecast().refused_candidates().next().unwrap().outlook;
    assert_eq!(
        (outlook.class, outlook.now, outlook.after_flush),
        (PasswordClass::Stale, Ruling::Refuse(Reason::WouldLeaveNoAttempt), Ruling::Send)
    );
    site.flush();
    assert!(site.sends(USER, "right"));
    assert_eq!(site.forecast().refused_candidates().count(), 0);
}

#[test]
fn the_extra_attempt_that_a_flush_grants_a_previously_failed_password_can_expire_or_be_cancelled() {
    type Happening = fn(&mut Site);
    let happenings: [(Happening, bool); 4] = [
        (|site| site.wait(599.889), true),
        (|site| site.wait(599.89), false),
        (|site| site.change("right"), false),
        (|site| drop(site.cache.password_set(b"a", site.now)), false),
    ];
    for (number, (happen, is_sent)) in happenings.into_iter().enumerate() {
        let mut site = set_again();
        site.flush();
        site.wait(0.1);
        happen(&mut site);
        assert_eq!(site.sends(USER, "right"), is_sent, "{number}");
    }
    for (times, is_sent) in [(1, true), (2, false)] {
        let mut site = set_again();
        (0..times).for_each(|_| assert!(!site.sends(USER, "new")));
        site.flush();
        assert_eq!(site.sends(USER, "right"), is_sent, "{times}");
    }
}

#[test]
fn a_throttled_old_password_gets_another_attempt_from_a_flush_but_not_from_a_password_change() {
    let mut site = Site::soft(FreeIpa, 3);
    site.sends(USER, "right");
    site.sends(ATTACKER, "guess");
    site.change_just_now("new");
    drop(site.cache.password_set(b"a", site.now));
    site.wait(0.1);
    assert!(!site.sends(USER, "right") && !site.sends(USER, "right"));
    site.flush();
    assert!(site.sends(USER, "right"));

    let mut site = set_again();
    assert!(!site.sends(USER, "right"));
    site.change_just_now("new");
    drop(site.cache.password_set(b"a", site.now));
    site.wait(0.1);
    assert!(!site.sends(USER, "right"), "its refusal before the change says nothing");
}

#[test]
fn a_flush_does_not_let_a_previously_failed_password_through_if_it_could_lock_the_account() {
    let mut site = set_again();
    site.fail_elsewhere(1);
    site.flush();
    assert_eq!(site.forecast().known[0].outlook.now, Ruling::Refuse(Reason::WouldLock));
    assert!(!site.sends(USER, "right"));
}

#[test]
fn a_flush_unblocks_a_failed_password_only_if_the_flush_follows_the_last_failure_and_password_change() {
    let flush_now = |site: &mut Site| drop(site.cache.flush(FlushScope::Name(b"a"), site.now));
    for (after_failure, is_sent) in [(0.0, false), (0.001, true)] {
        let mut site = set_again();
        site.wait(after_failure);
        flush_now(&mut site);
        assert_eq!(site.sends(USER, "right"), is_sent, "{after_failure}");
    }
    for (after_change, is_sent) in [(2.0, false), (2.001, true)] {
        let mut site = set_again();
        site.change_just_now("right");
        site.wait(after_change);
        flush_now(&mut site);
        assert_eq!(site.sends(USER, "right"), is_sent, "{after_change}");
    }
    // Another member has found a password change that no attribute shows, just before this member rejected the password
    // or at that moment.
    for (is_same_moment, is_sent) in [(true, false), (false, true)] {
        let mut site = set_again();
        let before = site.now.next();
        assert!(!site.sends(USER, "right"));
        let (account, unseen) = (RecordKey::Account(site.state.account), site.state.password_version);
        let _ = site.cache.add_event(
            account,
            EventKind::ChangedUnseen(unseen),
            if is_same_moment { site.now } else { before },
        );
        site.flush();
        assert_eq!(site.sends(USER, "right"), is_sent, "{is_same_moment}");
    }
}

#[test]
fn only_passwords_throttled_since_the_last_login_compete_for_the_extra_attempt_after_a_flush() {
    for (is_after_login, is_sent) in [(false, true), (true, false)] {
        let mut site = set_again();
        let login = site.record().last_success().unwrap();
        let presented =
            PresentedPassword { password: PasswordTag(7), source: SourceTag(7), version: None, is_stale: false };
        let (held, at) =
            (EventKind::Throttled { presented, tries: 2 }, if is_after_login { login.next() } else { login });
        let _ = site.cache.add_event(RecordKey::Account(site.state.account), held, at);
        site.flush();
        assert_eq!(site.sends(USER, "right"), is_sent, "{is_after_login}");
    }
}

#[test]
fn after_a_password_change_the_old_password_is_throttled_if_other_failures_used_up_the_attempts() {
    for (failures, is_sent) in [(5, true), (6, false)] {
        let mut site = Site::soft(OpenLdap, 10);
        site.protection.soft_lockout.as_mut().unwrap().reserve = 4;
        site.sends(USER, "right");
        site.change("new");
        site.sends(ATTACKER, "guess");
        site.fail_elsewhere(failures - 1);
        assert_eq!(site.sends(USER, "right"), is_sent, "{failures}");
    }
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(USER, "right");
    site.change("new");
    assert_eq!(site.scattered_guesses(), 4);
    site.unlock();
    site.fail_elsewhere(2);
    assert!(!site.sends(USER, "right"));
}

/// Returns a site whose failure budget is spent, and at which this password was then throttled the given number of
/// times.
fn throttled(password: &str, times: u32) -> Site {
    let mut site = Site::soft(FreeIpa, 5);
    site.scattered_guesses();
    (0..times).for_each(|_| assert!(!site.sends(USER, password)));
    site
}

#[test]
fn a_password_throttled_five_times_before_a_password_change_is_treated_as_old_and_not_as_a_guess() {
    for (times, is_sent) in [(4, false), (5, true)] {
        let mut site = throttled("old", times);
        site.change("new");
        assert_eq!(site.sends(USER, "new"), is_sent, "{times}");
    }
    let mut site = throttled("old", 5);
    site.change("new");
    site.unlock();
    assert!(site.sends(USER, "old"));
    assert!(site.record().failures().next_back().unwrap().1.presented.is_stale);
}

#[test]
fn a_password_tried_before_a_password_change_does_not_count_as_retyped_when_sent_after_it() {
    let mut site = throttled("new", 1);
    assert!(!site.sends(USER, "guess"));
    site.change("new");
    assert_eq!(tries(&mut site, "new"), [false, true]);
}

#[test]
fn a_password_accepted_while_the_account_was_unreadable_cannot_lock_it_after_a_password_change() {
    for (is_name_known, is_changed) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut site = Site::soft(OpenLdap, 5);
        site.change("right");
        assert!(!is_name_known || site.sends(1, "typo"));
        site.found = Some(Found::Unreadable);
        assert!(site.sends(1, "right"));
        site.found = None;
        if is_changed {
            site.change("new");
        }
        site.guess(2);
        site.fail_elsewhere(3);
        assert_eq!(site.state.failures, Some(4));
        assert_eq!(site.sends(1, "right"), !is_changed, "{is_name_known}");
    }
}

#[test]
fn a_failed_read_does_not_make_a_former_password_known_good_again() {
    for (found, last_step) in [(Found::Late, "busy"), (Found::Unreadable, "held")] {
        let mut site = Site::with_good_password(OpenLdap);
        site.change("new");
        assert_eq!(site.scattered_guesses(), 4);
        site.found = Some(found);
        let steps = site.bind("a", "right");
        assert!(steps.ends_with(last_step), "{steps}");
    }
}

#[test]
fn guesses_at_a_locked_account_are_throttled_only_while_it_cannot_be_read() {
    let mut site = Site::with_good_password(OpenLdap);
    assert_eq!(site.scattered_guesses(), 3);
    site.state.lock = Lock::Permanent;
    assert!(site.guess(ATTACKER).ends_with("send"));
    site.found = Some(Found::Unreadable);
    assert!(site.guess(ATTACKER).ends_with("held"));
}

#[test]
fn one_password_does_not_get_its_source_blocked_if_the_failure_count_stays_high_after_a_lockout() {
    let mut site = Site::soft(ActiveDirectory, 5);
    site.allow(0);
    site.fail_elsewhere(5);
    for _ in 0..2 {
        site.wait(3.0);
        assert!(site.bind("a", "right").ends_with("held"));
    }
    assert!(site.guess(ATTACKER).ends_with("held") && site.guess(ATTACKER).ends_with("stopped"));
}
