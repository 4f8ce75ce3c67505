//! Which steps a bind takes, and what the flow reports about it.

use std::time::Duration;

use bindproxy_config::{SoftLockout, UnresolvedNames};

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, FreeIpa, OpenLdap};
use crate::account::decide::Retention;
use crate::account::{AccountId, AccountPolicy, AccountState, Lock, Lockout, PasswordChange};
use crate::decision::Found;
use crate::decision::step::{FlowError, Protection, RefusalReason, SlotResult};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::store::sprays::SprayEvidence;
use crate::store::{HashKey, Keys, StoreEffect, StorePolicy, fixture};

fn after_login(mut site: Site) -> Site {
    site.bind("a", "right");
    site
}

#[test]
fn a_known_good_password_is_forwarded_without_an_account_read_until_another_password_fails() {
    let mut site = Site::soft(OpenLdap, 5);
    assert_eq!(site.bind("a", "right"), "read budget read send");
    assert_eq!(site.last.account_to_pin, Some(site.state.account));
    assert_eq!((site.bind("a", "right").as_str(), site.last.account_to_pin), ("slot/3 send", None));
    assert_eq!(site.guesses(2), 2);
    assert_eq!([site.bind("a", "right"), site.bind("a", "right")], ["slot/1 glance send", "slot/3 send"]);

    let mut site = after_login(Site::reading(OpenLdap, 5));
    site.guess(2);
    assert_eq!((site.bind("a", "right").as_str(), site.last.account_to_pin), ("send", None));
}

#[test]
fn a_known_good_password_is_forwarded_even_if_the_account_read_fails() {
    for found in [Found::Late, Found::Unreadable] {
        let mut site = after_login(Site::soft(OpenLdap, 5));
        site.guesses(2);
        site.found = Some(found);
        assert_eq!(site.bind("a", "right"), "slot/1 glance send");
    }
}

#[test]
fn members_divide_the_limit_on_logins_in_flight_among_themselves() {
    for (threshold, members, slots) in [(2, 1, 1), (5, 1, 3), (10, 3, 2), (5, 9, 1)] {
        let mut site = after_login(Site { members, ..Site::soft(OpenLdap, threshold) });
        assert_eq!(site.bind("a", "right"), format!("slot/{slots} send"));
    }
}

#[test]
fn an_account_whose_logins_overlap_is_read_once_a_minute() {
    let mut site = after_login(Site::soft(OpenLdap, 5));
    site.state.policy = AccountPolicy::Own(Lockout::Never);
    site.wait(61.0);
    assert_eq!(site.bind("a", "right"), "slot/3 send");
    site.slot_result = SlotResult::AmongOthers;
    assert_eq!(site.bind("a", "right"), "slot/3 glance send");
    site.wait(59.0);
    assert_eq!(site.bind("a", "right"), format!("slot/{} send", u32::MAX));
    site.bind("a", "guess");
    assert_eq!(site.bind("a", "right"), format!("slot/{} glance send", u32::MAX));
}

#[test]
fn a_known_good_password_takes_the_accounts_mutex_if_an_unnoticed_change_could_cause_a_lockout() {
    let last = Some(UnprotectedAttempt::LastAttempt);
    let with_budget_lock = "slot/1 glance budget slot/1 glance send";
    for (kind, has_changed_before, failures, steps, unprotected) in [
        (FreeIpa, true, 2, "slot/1 glance send", None),
        (FreeIpa, true, 3, with_budget_lock, None),
        (FreeIpa, true, 4, with_budget_lock, last),
        (OpenLdap, false, 4, with_budget_lock, last),
        (OpenLdap, true, 4, "slot/1 glance send", None),
        (ActiveDirectory, true, 4, "slot/1 glance send", None),
    ] {
        let mut site = Site::soft(kind, 5);
        site.state.changed = if has_changed_before { site.state.changed } else { PasswordChange::Never };
        site.bind("a", "right");
        site.bind("a", "guess");
        site.fail_elsewhere(failures - 1);
        assert_eq!(
            (site.bind("a", "right").as_str(), site.last.unprotected),
            (steps, unprotected),
            "{kind:?} {failures}"
        );
    }
}

#[test]
fn only_a_known_good_password_is_sent_if_the_accounts_mutex_cannot_be_acquired() {
    let mut site = after_login(Site::soft(FreeIpa, 5));
    site.scattered_guesses();
    site.lock_result = Err(FlowError::TimedOut);
    assert_eq!(
        [site.bind("a", "guess"), site.bind("a", "right")],
        ["budget read busy", "slot/1 glance budget glance send"]
    );
    assert_eq!(site.last.unprotected, Some(UnprotectedAttempt::TooManyLogins));
    let mut site = Site { lock_result: Err(FlowError::TimedOut), ..Site::reading(OpenLdap, 5) };
    assert_eq!(site.bind("a", "guess"), "read password read send");
}

#[test]
fn logins_under_different_names_of_one_account_take_a_mutex_for_their_password() {
    let mut site = after_login(Site::soft(OpenLdap, 5));
    assert_eq!(site.bind("b", "right"), "read password slot/1 glance send");
    site.wait(2.0);
    assert_eq!([site.bind("a", "right"), site.bind("a", "right")], ["password slot/3 send", "slot/3 send"]);
}

#[test]
fn a_bind_skips_the_coordinating_member_only_if_its_password_has_just_succeeded_twice() {
    let mut site = Site { protection: Protection::default(), ..Site::reading(OpenLdap, 5) };
    assert_eq!([(); 3].map(|()| site.bind("foreign", "right")), ["owner send", "owner send", "send"]);
    assert_eq!([site.bind("foreign", "old"), site.bind("foreign", "old")], ["owner send", "remembered"]);
    assert!(site.last.reads_after.is_empty());
}

#[test]
fn after_a_password_change_other_binds_wait_for_logins_that_may_still_be_in_flight() {
    for (members, steps) in
        [(1, "read budget read slot/1 read send"), (2, "read budget read wait budget read slot/1 read send")]
    {
        let mut site = after_login(Site { members, ..Site::soft(OpenLdap, 5) });
        site.change("new");
        site.answers = false;
        assert_eq!(site.bind("b", "guess"), steps);
        site.answers = true;
        assert_eq!(
            [site.bind("a", "right"), site.bind("b", "right")],
            ["budget read slot/1 read send", "budget read wrong"]
        );
    }

    for (password, steps) in
        [("new", "read password read send"), ("right", "read password read wait password read send")]
    {
        let mut site = after_login(Site::reading(OpenLdap, 5));
        site.change("new");
        assert_eq!(site.bind("b", password), steps);
    }
}

#[test]
fn with_soft_lockout_no_password_is_sent_in_the_same_second_as_a_password_change() {
    for (site, seconds, waited) in [
        (Site::soft(OpenLdap, 5), 0.0, 1_000),
        (Site::soft(FreeIpa, 5), 1.49, 500),
        (Site::soft(OpenLdap, 5), 1.99, 0),
        (Site::soft(ActiveDirectory, 5), 0.0, 0),
        (Site::reading(OpenLdap, 5), 0.0, 0),
    ] {
        let mut site = site;
        site.change_just_now("new");
        site.wait(seconds);
        let began = site.now;
        assert!(site.sends(1, "new"));
        assert_eq!(site.now.since(began).as_millis(), 10 + waited, "{seconds}");
    }
    let mut site = Site::soft(OpenLdap, 5);
    site.change_just_now("new");
    assert_eq!(site.bind("a", "new"), "read budget read wait budget read send");
}

#[test]
fn a_bind_waits_a_second_after_a_write_so_that_modify_timestamp_reveals_a_second_change() {
    let mut site = Site::soft(DirectoryServer389, 5);
    (site.state.changed, site.state.last_write) = (PasswordChange::Entry(site.state.read_at), Some(site.state.read_at));
    let began = site.now;
    assert!(site.sends(1, "right"));
    assert_eq!(site.now.since(began).as_millis(), 1_010);
}

#[test]
fn a_password_change_counts_as_later_than_the_previous_login_even_if_the_proxys_clock_goes_back() {
    let mut site = after_login(Site::reading(OpenLdap, 5));
    site.change("new");
    site.now.0 -= 3_100;
    assert_eq!(site.bind("b", "right"), "read password read wait password read send");
}

#[test]
fn a_failure_count_that_lags_behind_is_read_up_to_two_more_times() {
    for (site, reads) in [
        (Site { counts: false, ..Site::soft(DirectoryServer389, 5) }, &[0, 50, 100][..]),
        (Site::soft(DirectoryServer389, 5), &[0]),
        (Site { counts: false, ..Site::soft(OpenLdap, 5) }, &[0]),
        (Site { counts: false, ..Site::reading(DirectoryServer389, 5) }, &[0]),
        (Site { found: Some(Found::Nobody), ..Site::soft(OpenLdap, 5) }, &[0]),
    ] {
        let mut site = site;
        site.bind("a", "guess");
        assert_eq!(site.last.reads_after.iter().map(Duration::as_millis).collect::<Vec<_>>(), reads);
    }
}

#[test]
fn a_bind_is_reported_as_unprotected_from_lockout_if_the_accounts_lockout_state_cannot_be_read() {
    use UnprotectedAttempt::*;
    assert_eq!(Site { found: Some(Found::Late), ..Site::soft(OpenLdap, 5) }.bind("a", "guess"), "read busy");
    assert_eq!(Site { found: Some(Found::Late), ..Site::reading(OpenLdap, 5) }.bind("a", "guess"), "read send");
    let state = Site::soft(OpenLdap, 5).state;
    let (assumed, never) = (state.policy.limits().map(Lockout::After).unwrap(), AccountPolicy::Own(Lockout::Never));
    for (found, sent, reason) in [
        (Found::Unreadable, 2, Some(Unreadable)),
        (Found::Nobody, 2, Some(UnresolvedName)),
        (Found::Account(AccountState { failures: None, ..state.clone() }), 2, Some(HiddenCounter)),
        (Found::Account(AccountState { lock: Lock::Hidden, ..state.clone() }), 2, Some(HiddenLock)),
        (Found::Account(AccountState { changed: PasswordChange::Hidden, ..state.clone() }), 2, Some(HiddenChange)),
        (
            Found::Account(AccountState { policy: AccountPolicy::Assumed(assumed), ..state.clone() }),
            2,
            Some(UnknownPolicy),
        ),
        (Found::Account(AccountState { policy: AccountPolicy::Unknown, ..state.clone() }), 2, Some(UnknownPolicy)),
        (Found::Account(AccountState { policy: never, failures: None, ..state.clone() }), 10, None),
    ] {
        let mut site = Site { found: Some(found), counts: false, ..Site::soft(OpenLdap, 5) };
        site.bind("a", "first");
        assert_eq!((site.last.unprotected, (site.guesses(1) + 1).min(10)), (reason, sent));
    }
}

#[test]
fn names_without_an_account_can_be_rejected() {
    let mut site = Site::soft(OpenLdap, 5);
    site.protection.soft_lockout =
        Some(SoftLockout { unresolved_names: UnresolvedNames::Refuse, ..SoftLockout::default() });
    assert!(site.sends(1, "right"));
    site.found = Some(Found::Nobody);
    assert_eq!(site.bind("b", "right"), "read budget read held");
}

#[test]
fn the_failure_count_at_which_throttling_began_is_reported_only_for_the_first_throttled_bind() {
    let mut site = Site::soft(OpenLdap, 5);
    site.fail_elsewhere(3);
    let began = ["one", "two"].map(|guess| (site.bind("a", guess), site.last.refusal).1);
    assert_eq!(began, [Some(3), None].map(|began_at| Some(RefusalReason::Throttled { began_at })));
}

#[test]
fn shadow_mode_forwards_every_bind_and_reports_what_it_would_have_rejected() {
    let mut site = Site::soft(OpenLdap, 5);
    site.protection.is_shadow = true;
    let mut bind = |name, password| {
        assert_eq!(site.bind(name, password), "glance send");
        let outcome = site.last.outcome.unwrap();
        (site.last.was_remembered, outcome.would_be_refused.unwrap(), outcome.has_locked)
    };
    assert_eq!([bind("a", "old"), bind("a", "old")], [(false, false, false), (true, true, false)]);
    assert_eq!([bind("b", "old"), bind("c", "old")], [(false, true, false); 2]);
    assert_eq!([bind("a", "fifth"), bind("a", "sixth")], [(false, false, true), (false, false, false)]);
}

#[test]
fn a_sprayed_password_is_forwarded_only_after_a_flush_or_once_the_account_has_logged_in() {
    let mut site = Site::soft(OpenLdap, 5);
    site.bind("b", "guess");
    site.refuses_sprays = Some(true);
    assert_eq!([site.bind("a", "other"), site.bind("a", "right")], ["sprayed"; 2]);
    site.flush();
    site.wait(1.0);
    assert!(site.sends(1, "right"));
    assert!(site.bind("b", "right").ends_with("send") && site.bind("b", "other").ends_with("send"));
}

#[test]
fn neither_a_rename_nor_two_password_changes_in_a_row_are_mistaken_for_a_flush() {
    let renamed: fn(&mut Site) = |site| {
        (site.found, site.right) = (Some(Found::Nobody), "nothing");
        site.bind("a", "right");
        site.found = None;
        site.wait(3.0);
        site.bind("a", "right");
    };
    let changed_twice: fn(&mut Site) = |site| {
        for password in ["second", "third"] {
            site.wait(250.0);
            site.change(password);
            site.bind("a", password);
        }
    };
    for story in [renamed, changed_twice] {
        let mut site = after_login(Site::soft(OpenLdap, 5));
        site.cache.set_policy(StorePolicy { ttl: Duration::from_secs(60), ..fixture::policy() });
        story(&mut site);
        assert!(site.cache.shards().purged_at(&site.cache.hasher().name_key(b"a")).is_some());
        assert!(!site.cache.has_unused_flush(&site.cache.hasher().name_key(b"a"), site.now));
    }
}

#[test]
fn a_failure_counts_as_spraying_only_for_a_never_accepted_password_and_an_account_that_is_not_locked() {
    let mut site = after_login(Site { refuses_sprays: Some(false), ..Site::soft(OpenLdap, 5) });
    let guess = Some(SprayEvidence::Guess(Some(site.state.account)));
    let evidence = |site: &mut Site, password| (site.sends(1, password), site.last.spray_evidence);
    assert_eq!(
        [evidence(&mut site, "right"), evidence(&mut site, "one")],
        [(true, Some(SprayEvidence::Right)), (true, guess)]
    );
    site.change("new");
    site.fail_elsewhere(4);
    assert_eq!([evidence(&mut site, "two"), evidence(&mut site, "right")], [(false, guess), (false, None)]);
    site.unlock();
    assert_eq!(evidence(&mut site, "right"), (true, None));
}

#[test]
fn a_failure_timestamp_is_used_as_a_sample_of_the_directorys_clock() {
    for counts in [true, false] {
        let mut site = Site { counts, ..Site::soft(OpenLdap, 5) };
        site.fail_elsewhere(1);
        site.bind("a", "guess");
        let written = site.last.clock_sample.map(|sample| sample.written);
        assert_eq!(written, site.state.last_failure.filter(|_| counts));
    }
}

#[test]
fn shadow_mode_rejects_no_sprayed_password() {
    let mut site = Site { refuses_sprays: Some(true), ..Site::soft(OpenLdap, 5) };
    site.protection.is_shadow = true;
    assert!(site.sends(1, "sprayed"));
}

#[test]
fn without_any_lockout_policy_a_password_is_sent_and_reported_as_unprotected() {
    let mut site = Site::soft(OpenLdap, 5);
    site.state.policy = AccountPolicy::Unknown;
    assert_eq!((site.guesses(1), site.last.unprotected), (10, Some(UnprotectedAttempt::UnknownPolicy)));
}

#[test]
fn a_known_good_password_needs_no_mutex_on_the_account_while_the_failure_count_is_zero() {
    let mut site = after_login(Site::soft(FreeIpa, 2));
    assert_eq!(site.bind("b", "right"), "read password slot/1 glance send");
}

#[test]
fn soft_lockout_throttles_guesses_at_a_name_without_an_account_until_a_login_succeeds() {
    let mut site = after_login(Site { found: Some(Found::Nobody), ..Site::reading(OpenLdap, 5) });
    assert_eq!(site.bind("a", "right"), "send");
    site.protection.soft_lockout = Some(SoftLockout::default());
    assert_eq!((site.guesses(1), site.sends(1, "right"), site.guesses(2)), (2, true, 2));
}

#[test]
fn a_login_is_recorded_only_if_it_adds_information_to_the_accounts_history() {
    let is_recorded = |site: &mut Site, name| {
        site.bind(name, "right");
        site.last.effects.iter().any(|effect| matches!(effect, StoreEffect::Recorded(_)))
    };
    let site = &mut Site { protection: Protection::default(), ..Site::reading(OpenLdap, 5) };
    site.bind("c", "right");
    site.protection = Site::reading(OpenLdap, 5).protection;
    assert_eq!(["a", "b", "a", "b"].map(|name| is_recorded(site, name)), [true, true, false, false]);
    site.bind("c", "guess");
    assert!(is_recorded(site, "a"), "it ends the failures");
    assert!(is_recorded(site, "c"), "nobody has logged in under this name yet");
}

#[test]
fn a_bind_without_an_answer_does_not_count_as_a_failure() {
    let mut site = Site { answers: false, ..Site::soft(OpenLdap, 5) };
    assert_eq!((site.guesses(1), site.record().failures().count()), (10, 0));
}

#[test]
fn the_names_that_were_read_can_be_looked_up_by_their_account() {
    let site = after_login(Site::reading(OpenLdap, 5));
    let (account, other) = (site.state.account, AccountId([9; 16]));
    assert_eq!(site.accounts.names_of(&[account]), [(account, site.cache.hasher().name_key(b"a"))]);
    assert!(site.accounts.names_of(&[other]).is_empty());
}

#[test]
fn a_bind_is_reported_as_risking_a_lockout_if_the_expiry_of_earlier_failures_is_uncertain() {
    for (failures, doubtful, is_safe) in [(1, 2, true), (1, 3, false), (4, 0, true)] {
        let mut site = Site { counts: false, ..Site::soft(OpenLdap, 5) };
        (site.state.failures, site.state.doubtful_failures, site.state.lock) = (Some(failures), doubtful, Lock::Over);
        assert!(site.sends(1, "guess"));
        assert_eq!(site.last.unprotected, (!is_safe).then_some(UnprotectedAttempt::LastAttempt));
    }
}

#[test]
fn a_names_last_password_is_no_longer_known_good_after_two_newer_passwords() {
    let mut site = after_login(Site::soft(OpenLdap, 5));
    for password in ["second", "third"] {
        site.change(password);
        site.bind("b", password);
    }
    assert_eq!(site.bind("a", "right"), "budget read send");
}

#[test]
fn a_password_stays_known_good_if_the_accounts_history_has_it_under_a_removed_hashing_key() {
    let mut site = after_login(Site::soft(OpenLdap, 5));
    let [old, new] = [3, 4].map(|byte| HashKey::from_bytes([byte; 32]));
    site.cache.set_policy(StorePolicy { keys: Keys::new(&new, Some(&old), true), ..fixture::policy() });
    site.bind("a", "right");
    site.cache.set_policy(StorePolicy { keys: Keys::new(&new, None, true), ..fixture::policy() });
    assert_eq!((site.scattered_guesses(), site.bind("a", "right").as_str()), (3, "password slot/1 glance send"));
}

#[test]
fn a_failure_is_cached_until_the_next_password_change_if_its_bind_waited_out_a_recent_change() {
    let mut site = Site::soft(OpenLdap, 5);
    site.change_just_now("new");
    assert!(site.bind("a", "guess").contains("wait"));
    assert_eq!(site.last.outcome.unwrap().retention, Retention::UntilChange(site.state.password_version));
}
