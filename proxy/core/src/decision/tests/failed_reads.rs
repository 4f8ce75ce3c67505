//! What holds while an account cannot be read, and that nothing of it is left afterwards.

use super::bind::Bind;
use super::guess_queue::{crowd, is_sent, is_waiting};
use super::site::Site;
use crate::account::Kind::OpenLdap;
use crate::decision::judge::Ruling;
use crate::decision::step::{Step, StepResult};
use crate::decision::{Accounts, Found};
use crate::store::FlushScope;

/// The owner's first login had no read, and `checkSeconds` have passed since.
fn after_unread_login() -> Site {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::soft(OpenLdap, 5) };
    assert!(site.sends(1, "right"));
    site.wait(2.0);
    site
}

/// Begins 40 guesses at once, and then ends the read of each.
fn crowd_after_reads(site: &mut Site) -> Vec<Bind> {
    let mut guesses = crowd(site, 40);
    for guess in &mut guesses {
        assert!(matches!(guess.step, Step::Read { is_needed: true, .. }), "{:?}", guess.step);
        guess.tell(site, StepResult::Read(Some(site.read())));
    }
    guesses
}

#[test]
fn a_burst_queues_once_the_account_can_be_read_again() {
    for has_restarted in [false, true] {
        let site = &mut Site { found: None, ..after_unread_login() };
        if has_restarted {
            site.accounts = Accounts::default();
        }
        assert_eq!(crowd_after_reads(site).iter().filter(|guess| is_waiting(guess)).count(), 38);
    }
}

#[test]
fn a_burst_goes_to_the_directory_while_reads_still_fail() {
    let guesses = crowd_after_reads(&mut after_unread_login());
    assert_eq!(guesses.iter().filter(|guess| is_sent(guess)).count(), 8);
}

#[test]
fn a_failed_read_after_a_restart_does_not_say_that_the_account_never_locks() {
    for failure in [Found::Late, Found::Unreadable] {
        let site = &mut Site::with_good_password(OpenLdap);
        site.guess(1);
        site.accounts = Accounts::default();
        site.is_surveyed = false;
        site.found = Some(failure);
        assert!(site.bind("a", "right").ends_with("glance send"));
        assert_eq!(crowd(site, 40).iter().filter(|guess| is_waiting(guess)).count(), 38);
    }
}

#[test]
fn a_good_password_that_gives_up_its_read_queues_behind_guesses_that_have_found_the_account() {
    let site = &mut Site { found: None, ..after_unread_login() };
    let mut right = Bind::begin(site, "a", "right");
    let _guesses = crowd_after_reads(site);
    site.found = Some(Found::Late);
    right.tell(site, StepResult::Read(Some(site.read())));
    assert!(is_waiting(&right));
}

#[test]
fn logins_repeat_a_failed_read_once_in_check_seconds_until_one_is_answered() {
    for answer in [None, Some(Found::Nobody)] {
        let mut site = after_unread_login();
        assert_eq!(site.bind("a", "right"), "glance slot/3 send");
        assert_eq!(site.bind("a", "right"), "slot/3 send");
        site.found = answer;
        site.wait(2.0);
        assert!(site.bind("a", "right").starts_with("glance"));
        site.wait(600.0);
        assert_eq!(site.bind("a", "right"), "slot/3 send");
    }
}

#[test]
fn a_reset_through_the_proxy_gives_an_attempt_as_the_forecast_says() {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::with_good_password(OpenLdap) };
    assert!(site.sends(1, "forgotten") && site.sends(1, "forgotten too"));
    site.change("new");
    let _ = site.cache.password_set(b"a", site.now);
    site.wait(1.0);
    assert!(site.sends(2, "right"));
    assert_eq!(site.forecast().unknown.now, Ruling::Send);
    assert!(site.sends(1, "new"));
}

#[test]
fn a_flush_of_everything_gives_no_attempt() {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::with_good_password(OpenLdap) };
    assert_eq!(site.scattered_guesses(), 3);
    let _ = site.cache.flush(FlushScope::All, site.now);
    assert_ne!(site.forecast().unknown.now, Ruling::Send);
    assert_eq!(site.scattered_guesses(), 0);
}

#[test]
fn writes_give_no_attempt_whose_failure_would_lock() {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::with_good_password(OpenLdap) };
    for source in 1..10 {
        site.wait(1.0);
        let _ = site.cache.password_changed(b"a", site.now);
        site.wait(1.0);
        let is_forecast = site.forecast().unknown.now == Ruling::Send;
        assert_eq!(site.guess(source).ends_with("send"), is_forecast);
    }
    assert_eq!(site.state.failures, Some(4));
}
