//! The known-good password does not overtake guesses that have not been counted yet.

use super::bind::Bind;
use super::site::Site;
use crate::account::AccountPolicy;
use crate::account::Kind::OpenLdap;
use crate::decision::Found;
use crate::decision::ask_coordinator::CoordinatorAnswer;
use crate::decision::step::{FlowError, RefusalReason, Step, StepResult};

pub(super) fn is_waiting(bind: &Bind) -> bool {
    matches!(bind.step, Step::AwaitIdentical(()))
}

fn is_refused(bind: &Bind, why: RefusalReason) -> bool {
    matches!(bind.step, Step::Refuse { reason, .. } if reason == why)
}

fn counted(site: &Site) -> u32 {
    site.record().guess_counts().map(|(_, count)| count.guesses).sum()
}

/// Returns a site at which one more guess makes the guess limit block all sources.
fn one_short_of_a_block() -> Site {
    let mut site = Site::with_good_password(OpenLdap);
    site.allow(0);
    for _ in 0..5 {
        site.guess(1);
    }
    site.fail_elsewhere(1);
    site
}

#[test]
fn the_correct_password_waits_behind_earlier_guesses_and_is_rejected_if_they_get_its_source_blocked() {
    for name in ["a", "unseen"] {
        let site = &mut one_short_of_a_block();
        let [first, second] = ["one", "two"].map(|guess| Bind::begin(site, "a", guess));
        let mut right = Bind::begin(site, name, "right").prepare(site);
        assert!(is_waiting(&right));
        let mut first = first.prepare(site);
        right.tell(site, first.release());
        let right = right.prepare(site);
        assert!(is_refused(&right, RefusalReason::Blocked) && right.flow.has_ended());
        assert!(is_refused(&second.prepare(site), RefusalReason::Throttled { began_at: None }));
        assert_eq!(counted(site), 1, "the second was looked at, and is the first of the prevented lock");
    }
}

#[test]
fn binds_under_a_new_bind_name_queue_in_the_order_of_their_account_reads_regardless_of_password() {
    for password in ["right", "three"] {
        for has_read_first in [true, false] {
            let site = &mut one_short_of_a_block();
            let [mut first, mut second, mut last] = ["one", "two", password].map(|it| Bind::begin(site, "unseen", it));
            let order = if has_read_first {
                [&mut last, &mut first, &mut second]
            } else {
                [&mut first, &mut second, &mut last]
            };
            for bind in order {
                let read = site.read();
                bind.tell(site, StepResult::Read(Some(read)));
            }
            assert_eq!(is_waiting(&last), !has_read_first, "{password}");
        }
    }
}

#[test]
fn a_bind_that_waits_too_long_gets_an_error_and_is_not_counted_as_a_guess() {
    let site = &mut Site::with_good_password(OpenLdap);
    let [first, _second, mut third] = ["one", "two", "right"].map(|password| Bind::begin(site, "a", password));
    assert!(matches!(third.tell(site, StepResult::Released(None)), Step::Fail(FlowError::TimedOut)));
    assert!(third.flow.has_ended() && first.prepare(site).out.released.is_empty());
    assert_eq!(counted(site), 0);
}

#[test]
fn a_queue_position_is_released_when_its_bind_is_sent_abandoned_or_not_a_guess() {
    let site = &mut Site::with_good_password(OpenLdap);
    let [first, mut second, mut right, mut fourth, fifth] =
        ["one", "two", "right", "four", "five"].map(|password| Bind::begin(site, "a", password));
    let mut first = first.prepare(site);
    assert!(matches!(first.step, Step::Send { .. }));
    right.tell(site, first.release());
    fourth.tell(site, right.release());
    assert!(!is_waiting(&right) && !is_waiting(&fourth) && fourth.out.released.is_empty() && is_waiting(&fifth));
    second.flow.abandon(&site.cache, site.now, &mut second.out);
    assert_eq!(second.out.released.len(), 1);
}

#[test]
fn logins_identical_binds_and_previously_seen_passwords_do_not_delay_other_binds() {
    let site = &mut Site::with_good_password(OpenLdap);
    for known in ["failed", "failed too", "held", "held too"] {
        site.bind("a", known);
    }
    site.wait(3.0);
    let others = ["failed", "failed too", "held", "held too", "new", "new", "new"];
    let _under_way = others.map(|password| Bind::begin(site, "a", password));
    assert!(!is_waiting(&Bind::begin(site, "a", "right")));
}

#[test]
fn guesses_do_not_delay_the_logins_of_an_exempt_account() {
    let site = &mut Site::soft(OpenLdap, 5);
    site.state.policy = AccountPolicy::Exempt(site.state.policy.limits().unwrap());
    site.bind("a", "right");
    let _under_way = ["one", "two", "three"].map(|guess| Bind::begin(site, "a", guess));
    assert!(!is_waiting(&Bind::begin(site, "a", "right")));
}

#[test]
fn guesses_count_even_if_the_accounts_mutex_cannot_be_acquired() {
    let mut site = Site { lock_result: Err(FlowError::TimedOut), ..Site::with_good_password(OpenLdap) };
    site.fail_elsewhere(1);
    (0..50).for_each(|_| assert!(site.bind("a", "retried by a service").ends_with("busy")));
    assert_eq!(site.guesses_until_blocked(1), 4 + 20);
}

#[test]
fn guesses_that_end_in_errors_count_toward_the_guess_limit_although_the_directory_counts_no_failure() {
    let mut site = Site { lock_result: Err(FlowError::TimedOut), ..Site::with_good_password(OpenLdap) };
    assert_eq!(site.guesses_until_blocked(1), 6 + 20);
}

#[test]
fn a_guess_counts_even_if_the_coordinator_of_its_name_is_unreachable() {
    for answer in [CoordinatorAnswer::Busy, CoordinatorAnswer::TimedOut] {
        let site = &mut Site::soft(OpenLdap, 5);
        site.bind("foreign", "right");
        let mut guess = Bind::begin(site, "foreign", "guess");
        guess.tell(site, StepResult::CoordinatorAnswered(answer));
        assert!(matches!(guess.prepare(site).step, Step::Fail(_)));
        assert_eq!(counted(site), 1);
    }
}

#[test]
fn a_bind_that_waited_for_an_identical_blocked_bind_is_checked_for_a_block_on_its_own() {
    let site = &mut one_short_of_a_block();
    site.guess(1);
    let [first, mut second] = [(); 2].map(|()| Bind::begin(site, "unseen", "right"));
    let mut first = first.prepare(site);
    assert!(is_refused(&first, RefusalReason::Blocked));
    second.tell(site, first.release());
    assert!(is_refused(&second, RefusalReason::Blocked), "it was screened by itself");
}

#[test]
fn binds_from_a_blocked_source_wait_for_the_account_read_that_may_end_the_block() {
    for has_changed in [true, false] {
        let site = &mut one_short_of_a_block();
        site.guess(1);
        if has_changed {
            site.change("new");
        }
        let [first, mut second] = [(); 2].map(|()| Bind::begin(site, "a", "new"));
        assert!(matches!(first.step, Step::Read { .. }) && is_waiting(&second));
        let mut first = first.prepare(site);
        assert_eq!(is_refused(&first, RefusalReason::Blocked), !has_changed);
        second.tell(site, first.release());
        assert_eq!(is_refused(&second, RefusalReason::Blocked), !has_changed, "without a read of its own");
    }
}

/// Begins the given number of guesses, none of which gets the mutex on the account.
pub(super) fn crowd(site: &mut Site, guesses: usize) -> Vec<Bind> {
    (0..guesses).map(|number| Bind::begin(site, "a", format!("guess {number}").leak())).collect()
}

pub(super) fn is_sent(bind: &Bind) -> bool {
    matches!(bind.step, Step::Send { .. })
}

#[test]
fn if_the_guess_limit_cannot_block_sources_32_guesses_wait_and_further_ones_are_sent_immediately() {
    let kinds: [fn(&mut Site); 3] = [
        |site| site.found = Some(Found::Nobody),
        |site| site.found = Some(Found::Unreadable),
        |site| site.state.policy = AccountPolicy::Exempt(site.state.policy.limits().unwrap()),
    ];
    for kind in kinds {
        let site = &mut Site::soft(OpenLdap, 5);
        kind(site);
        assert!(site.sends(1, "right"));
        let mut guesses = crowd(site, 40);
        assert_eq!(guesses.iter().map(is_sent).collect::<Vec<_>>(), [&[false; 32][..], &[true; 8]].concat());
        let right = Bind::begin(site, "a", "right");
        assert!(matches!(right.step, Step::TakeSlot(_)), "{:?}", right.step);

        assert!(is_sent(&guesses.remove(0).prepare(site)));
        assert!(!is_sent(&Bind::begin(site, "a", "takes the free place")));
    }
}

#[test]
fn the_guess_queue_is_unlimited_if_the_correct_password_would_not_overtake_the_queued_guesses() {
    let without_login: fn(&mut Site) = |site| {
        site.found = Some(Found::Nobody);
        site.guess(1);
    };
    let without_limit: fn(&mut Site) = |site| {
        site.found = Some(Found::Nobody);
        site.allow(-1);
        site.sends(1, "right");
    };
    for prepare in [without_login, without_limit, |site| assert!(site.sends(1, "right"))] {
        let site = &mut Site::soft(OpenLdap, 5);
        prepare(site);
        assert!(!crowd(site, 40).iter().any(is_sent));
    }
}
