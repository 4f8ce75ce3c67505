//! Tests the soft lockout preview, and the report of a prevented lockout.

use super::bind::Bind;
use super::site::Site;
use crate::account::{AccountPolicy, Kind, Lock, Lockout};
use crate::decision::Found;
use crate::decision::flow::FlowNews;
use crate::stats::preview::Previewed;

fn described(news: Option<&FlowNews>) -> &'static str {
    match news {
        None => "-",
        Some(FlowNews::Previewed(Previewed::Unjudged)) => "unjudged",
        Some(FlowNews::Previewed(Previewed::Rejection { is_exact: true, .. })) => "rejected",
        Some(FlowNews::Previewed(Previewed::Rejection { is_exact: false, .. })) => "estimated",
        Some(FlowNews::Previewed(Previewed::Lockout { is_preventable: Some(true), .. })) => "preventable",
        Some(FlowNews::Previewed(Previewed::Lockout { is_preventable: Some(false), .. })) => "external",
        Some(FlowNews::Previewed(Previewed::Lockout { is_preventable: None, .. })) => "unjudged lockout",
        Some(FlowNews::PreventedLockout(_)) => "prevented",
        Some(FlowNews::Block(_)) => "block",
    }
}

/// Sends the passwords from one source, and returns what each bind has reported.
fn play(site: &mut Site, passwords: &str) -> String {
    let mut news = |password| {
        site.bind("a", password);
        described(site.last.news.as_ref())
    };
    passwords.split(' ').map(&mut news).collect::<Vec<_>>().join(" ")
}

fn site() -> Site {
    Site::reading(Kind::OpenLdap, 5)
}

#[test]
fn a_login_is_reported_exactly_if_soft_lockout_rejects_it() {
    for (passwords, expected) in [
        ("1 right", "- -"),
        ("1 2 right", "- - rejected"),
        ("right 1 2 3 4 right", "- - - - - -"),
        ("1 2 3 right", "- - - estimated"),
    ] {
        assert_eq!(play(&mut site(), passwords), expected);
        let mut soft = Site::soft(Kind::OpenLdap, 5);
        play(&mut soft, passwords);
        assert_eq!(soft.last.refusal.is_some(), !expected.ends_with('-'), "{passwords}");
    }
}

#[test]
fn the_first_throttle_after_each_login_is_exact() {
    let mut site = site();
    assert_eq!(play(&mut site, "1 2 3 right"), "- - - estimated");
    site.fail_elsewhere(4);
    site.right = "set unseen";
    assert_eq!(play(&mut site, "unseen"), "preventable");
    (site.state.lock, site.right) = (Lock::Open, "new");
    site.unlock();
    assert_eq!(play(&mut site, "new"), "-");
    site.change("newer");
    site.fail_elsewhere(4);
    assert_eq!(play(&mut site, "newer"), "rejected");
}

#[test]
fn a_lockout_is_preventable_only_if_soft_lockout_would_have_withheld_one_of_its_failures() {
    assert_eq!(play(&mut site(), "1 2 3 4 5 6"), "- - - - preventable preventable");
    for (passwords, expected) in [("1 2", "external"), ("1 2 3", "preventable")] {
        let mut site = site();
        play(&mut site, passwords);
        site.fail_elsewhere(3);
        site.state.lock = Lock::Permanent;
        assert_eq!(play(&mut site, "typo"), expected);
    }
}

#[test]
fn a_withheld_failure_from_before_an_unlock_does_not_make_a_later_lockout_preventable() {
    let mut site = site();
    play(&mut site, "1 2 3 4");
    site.unlock();
    site.wait(60.0);
    site.fail_elsewhere(5);
    (site.state.lock, site.state.failures_began) = (Lock::Permanent, site.state.last_failure);
    assert_eq!(play(&mut site, "typo"), "external");
}

#[test]
fn a_lockout_by_parallel_guesses_is_preventable_although_each_has_read_a_count_of_zero() {
    let mut site = site();
    let binds = ["1", "2", "3", "4", "5"].map(|password| Bind::begin(&mut site, "a", password).prepare(&mut site));
    let news = binds.map(|bind| described(bind.send(&mut site).flow.news()));
    assert_eq!(news, ["-", "-", "-", "-", "preventable"]);
}

#[test]
fn what_cannot_be_known_is_counted_as_unjudged() {
    type Edit = fn(&mut Site);
    let cases: [(Edit, &str); 5] = [
        (|site| site.protection.is_shadow = true, "unjudged - unjudged -"),
        (|site| site.found = Some(Found::Late), "unjudged - unjudged -"),
        (|site| site.state.failures = None, "unjudged - unjudged -"),
        (|site| (site.state.policy, site.is_surveyed) = (AccountPolicy::Unknown, false), "unjudged - unjudged -"),
        (|site| site.found = Some(Found::Nobody), "- - unjudged -"),
    ];
    for (number, (edit, expected)) in cases.into_iter().enumerate() {
        let mut site = site();
        edit(&mut site);
        assert_eq!(play(&mut site, "1 1 right right"), expected, "case {number}");
    }
}

#[test]
fn the_cause_of_a_lockout_in_shadow_mode_is_not_judged() {
    let mut site = site();
    site.protection.is_shadow = true;
    assert_eq!(play(&mut site, "old old old old old"), "unjudged - - - unjudged lockout");
}

#[test]
fn a_lock_that_an_administrator_has_set_is_no_lockout() {
    let mut site = site();
    (site.state.lock, site.state.stored_lock_time) = (Lock::Permanent, Some(site.state.read_at));
    assert_eq!(play(&mut site, "typo"), "-");
}

#[test]
fn a_prevented_lockout_by_failures_elsewhere_is_reported_only_at_the_third_password() {
    let mut site = Site::soft(Kind::OpenLdap, 5);
    site.fail_elsewhere(4);
    assert_eq!(play(&mut site, "old right old 1 2 3"), "- - - prevented - -");
}

#[test]
fn there_is_no_preview_with_soft_lockout_or_without_reads_or_for_an_account_that_is_never_locked() {
    let mut exempt = site();
    exempt.state.policy = AccountPolicy::Own(Lockout::Never);
    for mut site in [Site::soft(Kind::OpenLdap, 5), Site::cache_alone(), exempt] {
        assert_eq!(play(&mut site, "1 2 3 right"), "- - - -");
    }
}

#[test]
fn a_prevented_lockout_is_reported_once_and_never_for_one_old_password_or_an_invented_name() {
    let guesses = "1 2 3 4 5 6 7 8 9 10 11 12";
    let mut site = Site::with_good_password(Kind::OpenLdap);
    assert_eq!(play(&mut site, &["old"; 12].join(" ")), ["-"; 12].join(" "));
    assert_eq!(play(&mut site, guesses), "- - - - prevented - - - - - - -");
    let mut site = Site { found: Some(Found::Nobody), ..Site::soft(Kind::OpenLdap, 5) };
    assert_eq!(play(&mut site, guesses), ["-"; 12].join(" "));
}
