//! Tests of which sources the guess limit blocks, and for how long.

use std::net::IpAddr;
use std::time::Duration;

use bindproxy_config::UnresolvedNames;

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, FreeIpa, OpenLdap};
use crate::account::{AccountId, AccountPolicy, Lockout, PasswordChange};
use crate::decision::judge::BlockedSources;
use crate::decision::unprotected::UnprotectedAttempt;
use crate::decision::{Accounts, Found};
use crate::store::{FlushScope, HashKey, Keys, Source, StorePolicy, fixture};

const MAIL: u8 = 1;
const WIKI: u8 = 2;

fn blocked_at_mail() -> Site {
    let mut site = Site::with_good_password(OpenLdap);
    assert_eq!(site.guesses_until_blocked(MAIL), 26);
    site
}

fn exempt() -> Site {
    let mut site = Site::soft(OpenLdap, 5);
    site.state.policy = AccountPolicy::Exempt(site.state.policy.limits().unwrap());
    assert!(site.sends(MAIL, "right"));
    site
}

#[test]
fn an_attacker_is_blocked_at_half_of_the_guess_limit_and_the_account_is_not_locked() {
    for kind in [OpenLdap, DirectoryServer389, FreeIpa, ActiveDirectory] {
        let mut site = Site::with_good_password(kind);
        assert_eq!(site.guesses_until_blocked(MAIL), 2 + 4 + 20);
        assert_eq!((site.bind("a", "right").as_str(), site.state.failures), ("stopped", Some(2)));
        assert!(site.sends(WIKI, "typing error") && site.sends(WIKI, "right"));
        assert!(!site.sends(MAIL, "right"), "a login does not end it");
    }
}

#[test]
fn a_source_needs_three_guesses_to_be_blocked() {
    let mut site = blocked_at_mail();
    site.fail_elsewhere(1);
    assert_eq!(site.guesses_until_blocked(WIKI), 3);
}

#[test]
fn an_attacker_who_sends_each_password_twice_is_blocked_without_affecting_other_sources() {
    let mut site = Site::with_good_password(OpenLdap);
    for number in 0..100 {
        for _ in 0..2 {
            site.sends(MAIL, &format!("guess {number}"));
        }
    }
    assert!(!site.sends(MAIL, "right") && site.sends(WIKI, "right"));
}

#[test]
fn guesses_from_many_addresses_block_all_sources_at_the_full_guess_limit() {
    for (extra, checked) in [(40, 46), (7, 13), (0, 6)] {
        let mut site = Site::with_good_password(OpenLdap);
        site.allow(extra);
        assert_eq!((10..250).take_while(|source| !site.guess(*source).ends_with("stopped")).count(), checked);
        assert_eq!(site.last.new_block.take().unwrap().sources, BlockedSources::All);
        assert!(!site.sends(MAIL, "right") && site.last.new_block.is_none());
    }
}

#[test]
fn a_new_block_of_a_source_is_reported_once_and_the_explain_command_shows_the_same_block() {
    let mut site = blocked_at_mail();
    let block = site.last.new_block.take().unwrap();
    let [mail, wiki] = [MAIL, WIKI].map(|source| Source::from(IpAddr::from([10, 0, 0, source])));
    assert_eq!((&block.sources, block.guesses), (&BlockedSources::Guessing(vec![mail]), 20));
    assert!(block.applies_to(mail) && !block.applies_to(wiki));
    assert_eq!(site.view(None, |view| view.block()), Some(block));
    site.wait(5.0);
    assert_eq!((site.guess(MAIL).as_str(), site.last.new_block.take()), ("glance stopped", None));
    site.change("new");
    assert_eq!(site.view(None, |view| view.block()), None);
}

#[test]
fn a_blocked_source_causes_one_account_read_per_check_interval_and_its_binds_are_not_recorded() {
    let mut site = Site { refuses_sprays: Some(false), ..blocked_at_mail() };
    site.wait(2.0);
    let before = site.record();
    let steps: Vec<String> = (0..300).map(|_| site.guess(MAIL)).collect();
    assert_eq!(steps.iter().filter(|steps| *steps == "glance stopped").count(), 2);
    assert_eq!(steps.iter().filter(|steps| *steps == "stopped").count(), 298);
    site.wait(2.0);
    assert_eq!((site.bind("a", "right").as_str(), site.last.spray_evidence), ("glance stopped", None));
    assert_eq!(site.record(), before);
}

#[test]
fn a_block_ends_with_a_flush_a_password_change_the_lockout_duration_or_removal_of_the_guess_limit() {
    let ends: [fn(&mut Site); 5] = [
        Site::flush,
        |site| site.wait(600.0),
        |site| site.allow(-1),
        |site| site.protection.is_shadow = true,
        |site| site.change("new"),
    ];
    for end in ends {
        let mut site = blocked_at_mail();
        end(&mut site);
        let right = site.right;
        assert!(site.sends(MAIL, right) && site.sends(MAIL, right));
    }
}

#[test]
fn a_block_outlasts_an_unlock_a_flush_of_all_names_and_most_of_the_lockout_duration() {
    let mut site = blocked_at_mail();
    site.unlock();
    let _ = site.cache.flush(FlushScope::All, site.now);
    site.wait(595.0);
    assert!(!site.sends(MAIL, "right"));
}

#[test]
fn with_permanent_lockouts_a_block_lasts_one_day() {
    let mut site = Site::with_good_password(OpenLdap);
    site.set_policy(|policy| policy.lockout = None);
    site.guesses_until_blocked(MAIL);
    site.wait(86_390.0);
    assert!(!site.sends(MAIL, "right"));
    site.wait(10.0);
    assert!(site.sends(MAIL, "right"));
}

#[test]
fn a_replica_that_lacks_the_last_password_change_does_not_unblock_a_source() {
    let mut site = Site::with_good_password(OpenLdap);
    let behind = site.state.clone();
    site.change("new");
    assert!(site.sends(WIKI, "new"));
    site.guesses_until_blocked(MAIL);
    site.found = Some(Found::Account(behind));
    site.wait(3.0);
    assert_eq!(site.bind("a", "new"), "glance stopped");
}

#[test]
fn a_password_change_resets_the_guess_limit_only_once_even_if_reads_switch_to_a_lagging_replica() {
    for first_change in [PasswordChange::Never, Site::soft(OpenLdap, 5).state.changed] {
        let mut site = Site::soft(OpenLdap, 5);
        site.state.changed = first_change;
        site.allow(8);
        site.fail_elsewhere(4);
        let behind = site.state.clone();
        site.change("new");
        assert!(site.sends(WIKI, "new"));
        site.fail_elsewhere(4);
        let checked = (0..200).filter(|number| {
            site.found = (number % 4 < 2).then(|| Found::Account(behind.clone()));
            !site.guess(MAIL).ends_with("stopped")
        });
        assert_eq!(checked.count(), 2 + 2 + 4);
    }
}

#[test]
fn an_attacker_is_still_blocked_if_reads_alternate_with_a_replica_that_lacks_a_password_change() {
    let mut site = Site::soft(OpenLdap, 5);
    site.allow(8);
    site.fail_elsewhere(4);
    let behind = site.state.clone();
    site.change("new");
    assert!(site.sends(WIKI, "new"));
    site.fail_elsewhere(4);
    let checked = (0..200).filter(|_| {
        let is_in_lock = site.record().prevented_lock().is_some_and(|(_, lock)| site.now < lock.until);
        site.found = (!is_in_lock).then(|| Found::Account(behind.clone()));
        !site.guess(MAIL).ends_with("stopped")
    });
    assert_eq!(checked.count(), 2 + 2 + 4);
}

#[test]
fn a_previously_blocked_source_does_not_take_the_attempt_granted_by_a_flush() {
    for (extra, pause, is_sent) in [(40, 9.0, false), (0, 9.0, false), (40, 11.0, true)] {
        let mut site = Site::with_good_password(OpenLdap);
        site.allow(extra);
        site.guesses_until_blocked(MAIL);
        site.wait(60.0);
        site.flush();
        site.wait(pause);
        assert_eq!(site.guess(MAIL).ends_with("send"), is_sent);
    }
}

#[test]
fn a_blocked_source_stays_blocked_when_it_uses_a_new_bind_name_for_the_same_account() {
    let mut site = blocked_at_mail();
    assert_eq!([site.bind("b", "right"), site.bind("b", "right")], ["read stopped", "stopped"]);
}

#[test]
fn a_source_stays_blocked_for_a_name_whose_link_to_its_account_was_lost_in_a_key_rotation() {
    let mut site = Site::with_good_password(OpenLdap);
    let [old, new] = [3, 4].map(|byte| HashKey::from_bytes([byte; 32]));
    site.cache.set_policy(StorePolicy { keys: Keys::new(&new, Some(&old), true), ..fixture::policy() });
    assert!(site.sends(MAIL, "right"));
    site.cache.set_policy(StorePolicy { keys: Keys::new(&new, None, true), ..fixture::policy() });
    for number in 0..50 {
        site.bind("b", &format!("guess {number}"));
    }
    site.accounts = Accounts::default();
    assert_eq!(site.bind("a", "right"), "glance stopped");
}

#[test]
fn a_new_account_that_reuses_the_name_of_a_blocked_account_is_not_blocked() {
    let mut site = blocked_at_mail();
    site.state.account = AccountId([2; 16]);
    site.unlock();
    site.wait(2.0);
    assert!(site.sends(MAIL, "right") && site.sends(MAIL, "right"));
}

#[test]
fn if_sources_cannot_be_blocked_for_an_account_guesses_beyond_half_of_the_guess_limit_are_forwarded() {
    let without_account = |found| {
        let mut site = Site { found: Some(found), ..Site::soft(OpenLdap, 5) };
        assert!(site.sends(MAIL, "right"));
        site
    };
    for (mut site, reason) in [
        (exempt(), UnprotectedAttempt::TooManyGuesses),
        (without_account(Found::Nobody), UnprotectedAttempt::UnresolvedName),
        (without_account(Found::Unreadable), UnprotectedAttempt::Unreadable),
    ] {
        let sent: Vec<usize> = (0..28).filter(|_| site.guess(MAIL).ends_with("send")).collect();
        assert_eq!((sent, site.last.unprotected), (vec![0, 1, 26, 27], Some(reason)));
        assert!(site.sends(MAIL, "right"));
    }
}

#[test]
fn exempting_an_account_from_lockout_ends_its_block() {
    let policies = [AccountPolicy::Own(Lockout::Never), exempt().state.policy];
    for policy in policies {
        let mut site = blocked_at_mail();
        site.state.policy = policy;
        site.wait(2.0);
        assert!(site.sends(MAIL, "right"));
    }
}

#[test]
fn an_exempt_account_has_no_login_queue_and_its_new_password_is_sent_at_any_failure_count() {
    let mut site = exempt();
    site.bind("a", "right");
    assert_eq!(site.last.slots.unwrap().count, u32::MAX);
    site.state.directory = FreeIpa;
    site.bind("a", "guess");
    site.fail_elsewhere(20);
    assert_eq!(site.bind("a", "right"), "slot/4294967295 glance send");
    site.change("new");
    site.fail_elsewhere(20);
    assert!(site.sends(MAIL, "new"));
}

#[test]
fn the_option_to_reject_bind_names_without_an_account_does_not_apply_to_a_name_that_has_logged_in() {
    let mut site = Site { found: Some(Found::Nobody), ..Site::soft(OpenLdap, 5) };
    assert!(site.sends(MAIL, "right"));
    site.protection.soft_lockout.as_mut().unwrap().unresolved_names = UnresolvedNames::Refuse;
    assert_eq!(site.guesses(MAIL), 2);
    assert!(site.bind("b", "right").ends_with("held"));
}

#[test]
fn a_sprayed_password_counts_as_an_ordinary_guess_if_the_account_has_logged_in_before() {
    let mut site = Site { refuses_sprays: Some(true), ..Site::with_good_password(OpenLdap) };
    assert_eq!(site.guesses_until_blocked(MAIL), 26);
    site.protection.soft_lockout = None;
    for reread_after in [Some(Duration::from_secs(2)), None] {
        site.protection.reread_after = reread_after;
        assert!(site.guess(MAIL).ends_with("send"));
        assert_eq!(site.bind("b", "right"), "sprayed");
    }
}
