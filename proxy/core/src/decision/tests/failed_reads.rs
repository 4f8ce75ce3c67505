//! Tests of the behavior while an account cannot be read, and of full recovery afterward.

use super::bind::Bind;
use super::guess_queue::{crowd, is_sent, is_waiting};
use super::site::Site;
use crate::account::Kind::{self, OpenLdap};
use crate::decision::judge::Ruling;
use crate::decision::step::{Step, StepResult};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::decision::{Accounts, Found, Read};
use crate::store::{FlushScope, ProvisionalFailure, ProvisionalFailures};

/// Returns a site at which the user's first login had no account read, and `checkSeconds` have passed since.
fn after_unread_login() -> Site {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::soft(OpenLdap, 5) };
    assert!(site.sends(1, "right"));
    site.wait(2.0);
    site
}

/// Returns a site at which the user's only login came before account state tracking (`directory`) was enabled.
fn after_login_with_cache_alone() -> Site {
    let mut site = Site::soft(OpenLdap, 5);
    let protection = std::mem::take(&mut site.protection);
    assert!(site.sends(1, "right"));
    Site { protection, ..site }
}

fn is_glancing(bind: &Bind) -> bool {
    matches!(bind.step, Step::Read { is_needed: false, .. })
}

/// Ends the read of the first bind, behind which all others must be waiting, and gives each its turn.
fn end_first_read(site: &mut Site, binds: &mut [Bind], read: Option<Read>) {
    assert!(is_glancing(&binds[0]) && binds[1..].iter().all(is_waiting));
    binds[0].tell(site, StepResult::Read(read));
    for next in 1..binds.len() {
        let turn = binds[next - 1].release();
        binds[next].tell(site, turn);
    }
}

/// Begins 40 guesses at once, and then ends the account read that they wait for.
fn crowd_after_reads(site: &mut Site) -> Vec<Bind> {
    let mut guesses = crowd(site, 40);
    end_first_read(site, &mut guesses, Some(site.read()));
    guesses
}

#[test]
fn a_burst_of_guesses_is_queued_once_the_account_can_be_read_again() {
    for has_restarted in [false, true] {
        let site = &mut Site { found: None, ..after_unread_login() };
        if has_restarted {
            site.accounts = Accounts::default();
        }
        assert_eq!(crowd_after_reads(site).iter().filter(|guess| is_waiting(guess)).count(), 38);
    }
}

#[test]
fn a_burst_of_guesses_is_forwarded_while_account_reads_still_fail() {
    let guesses = crowd_after_reads(&mut after_unread_login());
    assert_eq!(guesses.iter().filter(|guess| is_sent(guess)).count(), 8);
}

#[test]
fn a_failed_account_read_after_a_restart_does_not_mark_the_account_as_exempt_from_lockout() {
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
fn the_known_good_password_keeps_its_position_in_the_queue_during_a_burst_of_guesses() {
    for prepare in [after_unread_login, after_login_with_cache_alone] {
        for place in [0, 1, 2, 39] {
            let site = &mut Site { found: None, ..prepare() };
            let mut binds = crowd(site, place);
            binds.push(Bind::begin(site, "a", "right"));
            end_first_read(site, &mut binds, Some(site.read()));
            assert_eq!(is_waiting(&binds[place]), place >= 2);
        }
    }
}

#[test]
fn a_bind_arriving_just_after_an_account_read_queues_behind_the_binds_that_waited_for_the_read() {
    let site = &mut after_login_with_cache_alone();
    let mut guesses = crowd(site, 3);
    guesses[0].tell(site, StepResult::Read(Some(site.read())));
    assert!(is_waiting(&Bind::begin(site, "a", "right")));
}

#[test]
fn after_an_account_read_times_out_guesses_that_overflow_the_queue_are_forwarded_and_reported() {
    for prepare in [after_unread_login, after_login_with_cache_alone] {
        let site = &mut Site { found: Some(Found::Late), ..prepare() };
        let mut binds = crowd(site, 40);
        binds.push(Bind::begin(site, "a", "right"));
        end_first_read(site, &mut binds, Some(site.read()));
        assert!(binds[..32].iter().all(|guess| matches!(guess.step, Step::Lock { .. })));
        for guess in &binds[32..40] {
            assert!(matches!(guess.step, Step::Send { unprotected: Some(UnprotectedAttempt::TooManyGuesses) }));
        }
        assert!(matches!(binds[40].step, Step::TakeSlot(_)));
    }
}

#[test]
fn waiting_binds_each_read_the_account_in_parallel_if_the_first_read_reaches_no_server() {
    let site = &mut after_login_with_cache_alone();
    let mut guesses = crowd(site, 5);
    end_first_read(site, &mut guesses, None);
    assert!(guesses[0].flow.has_ended() && guesses[1..].iter().all(is_glancing));
}

#[test]
fn binds_for_a_name_that_never_logged_in_each_read_the_account_with_the_full_timeout() {
    let site = &mut Site::soft(OpenLdap, 5);
    assert!(crowd(site, 3).iter().all(|bind| matches!(bind.step, Step::Read { is_needed: true, .. })));
    assert_eq!(site.bind("a", "right"), "read budget read send");
}

#[test]
fn guesses_are_queued_again_a_minute_after_a_lookup_of_their_bind_name_found_no_account() {
    let site = &mut Site { found: Some(Found::Nobody), ..Site::soft(OpenLdap, 5) };
    assert!(site.sends(1, "right"));
    site.found = None;
    site.wait(60.0);
    assert_eq!(crowd_after_reads(site).iter().filter(|guess| is_waiting(guess)).count(), 38);
}

#[test]
fn logins_retry_a_failed_account_read_once_per_check_interval_until_the_read_succeeds() {
    for (answer, much_later) in [(None, "slot/3 send"), (Some(Found::Nobody), "glance slot/3 send")] {
        let mut site = after_unread_login();
        assert_eq!(site.bind("a", "right"), "glance slot/3 send");
        assert_eq!(site.bind("a", "right"), "slot/3 send");
        site.found = answer;
        site.wait(2.0);
        assert!(site.bind("a", "right").starts_with("glance"));
        site.wait(59.0);
        assert_eq!(site.bind("a", "right"), "slot/3 send");
        site.wait(600.0);
        assert_eq!(site.bind("a", "right"), much_later);
    }
}

#[test]
fn a_password_reset_through_the_proxy_grants_an_extra_attempt_as_the_explain_command_predicts() {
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
fn flushing_the_whole_cache_grants_no_attempt_beyond_the_failures_that_soft_lockout_allows() {
    let mut site = Site { found: Some(Found::Unreadable), ..Site::with_good_password(OpenLdap) };
    assert_eq!(site.scattered_guesses(), 3);
    let _ = site.cache.flush(FlushScope::All, site.now);
    assert_ne!(site.forecast().unknown.now, Ruling::Send);
    assert_eq!(site.scattered_guesses(), 0);
}

#[test]
fn a_write_to_the_account_grants_no_attempt_whose_failure_would_lock_it() {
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

/// Returns the site after this password has failed while account reads were too slow.
fn after_slow_failure(site: Site, password: &str) -> Site {
    let mut site = Site { found: Some(Found::Late), ..site };
    assert!(site.sends(1, password));
    site.wait(5.0);
    Site { found: None, ..site }
}

#[test]
fn a_password_reset_clears_a_failure_that_was_cached_during_a_slow_account_read() {
    for kind in Kind::ALL.iter().copied() {
        let site = &mut after_slow_failure(Site::reading(kind, 5), "next");
        assert!(!site.sends(1, "next"), "{kind:?}");
        site.change("next");
        assert!(site.sends(1, "next"), "{kind:?}");
    }
}

#[test]
fn an_old_password_cached_during_a_slow_account_read_is_forwarded_at_most_once_after_a_password_reset() {
    for (failures_elsewhere, expected) in [(0, 1), (3, 1), (4, 0)] {
        let site = &mut after_slow_failure(Site::reading(OpenLdap, 5), "old");
        site.change("next");
        site.fail_elsewhere(failures_elsewhere);
        let sent = (0..20).filter(|_| {
            site.wait(3.0);
            site.sends(1, "old")
        });
        assert_eq!(sent.count(), expected, "{failures_elsewhere}");
    }
}

#[test]
fn failures_that_are_withdrawn_after_a_missed_health_check_still_use_up_the_budget() {
    let sent = [false, true].map(|misses_checks| {
        let mut site = Site { found: Some(Found::Unreadable), ..Site::with_good_password(OpenLdap) };
        let mut withdrawn = 0;
        let sent = (0..10).filter(|_| {
            site.wait(1.0);
            let is_sent = site.guess(2).ends_with("send");
            if let Some(failure) = ProvisionalFailure::among(&site.last.effects).filter(|_| misses_checks) {
                let first = ProvisionalFailures::from(failure).take_first_failures();
                withdrawn += usize::from(!site.cache.withdraw_failures(first, site.now).is_empty());
            }
            is_sent
        });
        (sent.count(), withdrawn)
    });
    assert_eq!(sent, [(2, 0), (2, 2)]);
}
