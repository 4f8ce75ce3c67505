//! A write through the proxy clears the cached failures, but may only have appeared to succeed. So it does not reset
//! the guess limit, and grants an attempt only if the account cannot be read.

use std::time::Duration;

use super::site::Site;
use crate::account::Kind::OpenLdap;
use crate::decision::Found;
use crate::store::{BindCache, FlushScope, Role, StorePolicy, fixture};

const MAIL: u8 = 1;
const WIKI: u8 = 2;

type Write = fn(&mut Site);

/// The two kinds of writes: an unlock or a rename, and a new password. In these tests, the directory itself changes
/// nothing.
const WRITES: [Write; 2] = [unlock, |site| {
    site.wait(0.01);
    let _ = site.cache.password_set(b"a", site.now);
}];

fn unlock(site: &mut Site) {
    site.wait(0.01);
    let _ = site.cache.password_changed(b"a", site.now);
}

fn without_account(found: Found) -> Site {
    let mut site = Site::soft(OpenLdap, 5);
    site.found = Some(found);
    assert!(site.sends(WIKI, "right"));
    site
}

/// Lets `site` start from the state file of `earlier`.
fn restore(site: &mut Site, earlier: &BindCache<()>) {
    site.wait(1.0);
    let saved = earlier.save(Role::Member, || (site.now, site.now));
    let _ = site.cache.restore(saved.into_restorable(site.now, site.now), Role::Member, site.now);
}

#[test]
fn a_write_to_the_account_before_each_guess_gives_an_attacker_no_more_guesses() {
    for write in WRITES {
        let mut site = Site::with_good_password(OpenLdap);
        let mut guess = || {
            write(&mut site);
            site.guess(MAIL)
        };
        let checked = (0..200).take_while(|_| !guess().ends_with("stopped")).count();
        assert_eq!(checked, 26);
        write(&mut site);
        assert!(!site.sends(MAIL, "right") && site.sends(WIKI, "right"));
    }
}

#[test]
fn with_an_unreadable_failure_count_only_a_flush_grants_an_attempt_that_may_lock_the_account() {
    for write in WRITES {
        let mut site = Site::soft(OpenLdap, 5);
        site.state.failures = None;
        assert!(site.sends(WIKI, "right"));
        let mut sent = 0;
        for source in 10..20 {
            write(&mut site);
            sent += usize::from(site.guess(source).ends_with("send"));
        }
        assert!((3..=4).contains(&sent), "{sent}");
        site.flush();
        assert!(site.guess(20).ends_with("send"));
    }
}

#[test]
fn for_an_unresolved_name_only_a_flush_and_not_an_ldap_write_allows_a_guess_that_may_cause_a_lockout() {
    for (write, found) in WRITES.into_iter().zip([Found::Nobody, Found::Unreadable]) {
        let mut site = without_account(found);
        assert_eq!(site.scattered_guesses(), 3);
        write(&mut site);
        assert!(site.guess(MAIL).ends_with("send"));
        write(&mut site);
        assert!(!site.guess(3).ends_with("send"));
        site.flush();
        assert!(site.guess(WIKI).ends_with("send"));
    }
}

#[test]
fn writes_do_not_extend_the_throttling_of_guesses_at_a_name_without_an_account() {
    for write in WRITES {
        let mut site = without_account(Found::Nobody);
        let mut guess = || {
            write(&mut site);
            site.guess(MAIL)
        };
        assert_eq!((0..100).filter(|_| guess().ends_with("held")).count(), 22);
    }
}

#[test]
fn a_write_to_the_account_clears_a_cached_failure_but_the_failure_still_counts_toward_throttling() {
    for write in WRITES {
        let mut site = Site::soft(OpenLdap, 5);
        site.state.failures = None;
        assert!(site.sends(WIKI, "guess") && site.sends(MAIL, "early"));
        write(&mut site);
        assert_eq!(site.view(None, |view| view.spent()), Some(2));
        site.right = "early";
        assert!(site.bind("another name", "early").ends_with("send"));
    }
}

#[test]
fn a_failure_cleared_by_an_unlock_stays_cleared_after_the_cache_has_forgotten_the_unlock() {
    let mut site = Site::reading(OpenLdap, 5);
    let minute = Duration::from_secs(60);
    site.cache.set_policy(StorePolicy { ttl: minute, max_ttl: minute, ..fixture::policy() });
    assert!(site.sends(MAIL, "early"));
    unlock(&mut site);
    site.wait(600.0);
    site.cache.sweep(site.now, 100);
    assert_eq!(site.cache.stats().names, 0);
    assert!(site.sends(MAIL, "early"));
}

#[test]
fn an_unlock_clears_an_earlier_failure_even_if_this_member_learns_of_the_failure_afterwards() {
    let mut site = Site::reading(OpenLdap, 5);
    assert!(site.sends(MAIL, "early"));
    let unreachable = std::mem::replace(&mut site.cache, BindCache::new(100, fixture::policy()));
    unlock(&mut site);
    restore(&mut site, &unreachable);
    assert!(site.bind("another name", "early").ends_with("send"));
}

#[test]
fn a_source_block_restored_from_a_state_file_is_ended_by_a_flush_but_not_by_a_write_to_the_account() {
    for is_flush in [false, true] {
        let mut site = Site::with_good_password(OpenLdap);
        assert_eq!(site.guesses_until_blocked(MAIL), 26);
        let earlier = std::mem::replace(&mut site.cache, BindCache::new(100, fixture::policy()));
        unlock(&mut site);
        if is_flush {
            let _ = site.cache.flush(FlushScope::Name(b"a"), site.now);
        }
        restore(&mut site, &earlier);
        assert_eq!(site.sends(MAIL, "right"), is_flush);
    }
}
