//! Tests of when logins that exceed their account's concurrency limit are reported.

use super::site::Site;
use crate::account::Kind::OpenLdap;
use crate::account::{AccountPolicy, Lockout};
use crate::decision::login_queue::LoginRate::{Busy, Quiet};
use crate::decision::step::SlotResult::{Alone, AmongOthers, Missed, Together};
use crate::decision::unprotected::UnprotectedAttempt::TooManyLogins;
use crate::store::record::RecordKey;

fn after_login(threshold: u32, members: u32) -> Site {
    let mut site = Site { members, ..Site::soft(OpenLdap, threshold) };
    site.bind("a", "right");
    site
}

/// Returns whether the last bind was reported as one of too many concurrent logins before it was sent, and after its
/// answer.
fn reports(site: &Site) -> [bool; 2] {
    [site.last.unprotected, site.last.outcome.unwrap().unprotected].map(|reason| reason == Some(TooManyLogins))
}

#[test]
fn logins_beyond_the_concurrency_limit_are_reported_once_and_only_if_they_fail_or_the_account_is_busy() {
    for (slot_result, rate, is_changed, reported) in [
        (Together, Quiet, false, [false, false]),
        (Together, Quiet, true, [false, true]),
        (Together, Busy, false, [true, false]),
        (Together, Busy, true, [true, false]),
        (Missed, Quiet, false, [false, false]),
        (Missed, Quiet, true, [false, true]),
        (Missed, Busy, false, [true, false]),
        (AmongOthers, Busy, true, [false, false]),
    ] {
        let mut site = Site { slot_result, rate, ..after_login(5, 1) };
        if is_changed {
            site.change("new");
        }
        assert_eq!(site.bind("a", "right"), "slot/3 send");
        assert_eq!(reports(&site), reported, "{slot_result:?} {rate:?} {is_changed}");
    }
}

#[test]
fn a_busy_account_is_reported_if_its_lockout_threshold_is_too_low_for_one_parallel_login_per_member() {
    for (threshold, members, rate, is_reported) in
        [(3, 3, Busy, true), (4, 3, Busy, true), (5, 3, Busy, false), (3, 1, Busy, false), (3, 3, Quiet, false)]
    {
        let mut site = Site { rate, ..after_login(threshold, members) };
        assert_eq!(site.bind("a", "right"), "slot/1 send");
        assert_eq!(reports(&site), [is_reported, false], "{members} members at a threshold of {threshold}, {rate:?}");
    }
}

#[test]
fn the_policy_of_a_busy_account_is_read_although_its_logins_never_overlap() {
    let mut site = Site { rate: Busy, slot_result: Alone, ..after_login(3, 3) };
    site.state.policy = AccountPolicy::Own(Lockout::Never);
    site.wait(61.0);
    assert_eq!(site.bind("a", "right"), "slot/1 glance send");
    assert_eq!((site.bind("a", "right"), reports(&site)), (format!("slot/{} send", u32::MAX), [false, false]));
}

#[test]
fn a_password_that_is_not_known_good_is_never_sent_beyond_the_concurrency_limit() {
    let mut site = after_login(5, 1);
    site.bind("a", "right");
    assert!(site.last.slots.unwrap().is_for_good_password);
    site.change("new");
    site.slot_result = Missed;
    assert!(site.bind("a", "new").ends_with("slot/1 read send"));
    assert!(!site.last.slots.unwrap().is_for_good_password);
    assert_eq!(reports(&site), [true, false]);
}

#[test]
fn a_login_may_no_longer_exceed_the_concurrency_limit_once_a_read_shows_a_password_change() {
    let mut site = Site { slot_result: Together, ..after_login(5, 1) };
    site.change("new");
    site.wait(61.0);
    assert_eq!(site.bind("a", "right"), "slot/3 glance budget read slot/1 read send");
}

#[test]
fn with_soft_lockout_a_login_records_its_accounts_queue_so_that_the_queue_learns_of_its_success() {
    let mut site = after_login(5, 1);
    let account = Some(RecordKey::Account(site.state.account));
    assert_eq!(site.last.login_queue_key, account, "the first one has no slot");
    site.bind("a", "right");
    assert_eq!(site.last.login_queue_key, account);

    let mut site = Site::reading(OpenLdap, 5);
    site.bind("a", "right");
    assert_eq!(site.last.login_queue_key, None);
}
