//! Tests of the failures that count although the directory's failure count does not show them.

use std::time::Duration;

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, FreeIpa, OpenLdap};

/// Returns how many guesses are sent when, the given number of seconds after three failures, the failure count shows
/// none of them.
fn after_three(mut site: Site, seconds: f64, happen: impl FnOnce(&mut Site)) -> usize {
    site.set_policy(|policy| policy.lockout = None);
    assert_eq!(site.scattered_guesses(), 3);
    site.unlock();
    happen(&mut site);
    site.wait(seconds);
    site.counts = true;
    site.scattered_guesses()
}

fn unshown(site: Site) -> Site {
    Site { counts: false, ..site }
}

fn hidden(mut site: Site) -> Site {
    site.state.failures = None;
    site
}

#[test]
fn an_unlock_in_the_directory_restores_the_number_of_failures_that_soft_lockout_allows() {
    for kind in [OpenLdap, DirectoryServer389, FreeIpa, ActiveDirectory] {
        assert_eq!(after_three(Site::soft(kind, 5), 0.0, |_| {}), 3);
    }
}

#[test]
fn a_failure_counts_while_it_may_still_be_replicating() {
    let elsewhere = |site: &mut Site| site.server = 2;
    assert_eq!([58.0, 61.0].map(|seconds| after_three(Site::soft(OpenLdap, 5), seconds, elsewhere)), [0, 3]);
    assert_eq!([298.0, 301.0].map(|seconds| after_three(unshown(Site::soft(OpenLdap, 5)), seconds, |_| {})), [0, 3]);
    assert_eq!([1.0, 2.1].map(|seconds| after_three(unshown(Site::soft(FreeIpa, 5)), seconds, |_| {})), [0, 3]);
    assert_eq!(after_three(Site::soft(ActiveDirectory, 5), 9_000.0, elsewhere), 0);
    assert_eq!(after_three(hidden(Site::soft(OpenLdap, 5)), 9_000.0, |_| {}), 0);
}

#[test]
fn a_failure_no_longer_counts_after_the_observation_window() {
    let window = |site: &mut Site| site.set_policy(|policy| policy.window = Some(Duration::from_secs(100)));
    assert_eq!([101.0, 102.0].map(|seconds| after_three(hidden(Site::soft(OpenLdap, 5)), seconds, window)), [0, 3]);
}

#[test]
fn a_failure_no_longer_counts_after_a_change_that_clears_the_failure_count() {
    let change = |site: &mut Site| site.change("new");
    assert_eq!([OpenLdap, FreeIpa].map(|kind| after_three(hidden(Site::soft(kind, 5)), 0.0, change)), [4, 1]);
}

#[test]
fn a_success_clears_a_failure_unless_an_openldap_provider_may_still_count_it() {
    let logged_in = |mut site: Site| (site.sends(1, "right"), site).1;
    let login = |site: &mut Site| assert!(site.sends(1, "right"));
    assert_eq!(after_three(hidden(logged_in(Site::soft(OpenLdap, 5))), 0.0, login), 3);
    assert_eq!(after_three(unshown(logged_in(Site::soft(FreeIpa, 5))), 0.0, login), 3);
    assert_eq!(after_three(unshown(logged_in(Site::soft(OpenLdap, 5))), 0.0, login), 0);
}

#[test]
fn an_unlock_clears_failures_that_appeared_late_in_the_failure_count() {
    let shows_late = |site: &mut Site| {
        site.fail_elsewhere(3);
        assert_eq!(site.scattered_guesses(), 0);
        site.unlock();
    };
    assert_eq!(after_three(unshown(Site::soft(OpenLdap, 5)), 0.0, shows_late), 3);
}

#[test]
fn failures_count_by_the_proxys_clock_even_if_the_directory_dates_them_earlier() {
    let behind = |site: &mut Site| site.state.last_failure = Some(site.state.read_at.before(Duration::from_secs(300)));
    assert_eq!([OpenLdap, FreeIpa].map(|kind| after_three(Site::soft(kind, 5), 0.0, behind)), [0, 3]);
}

#[test]
fn the_failures_at_two_controllers_add_up() {
    let mut site = Site::soft(ActiveDirectory, 5);
    assert!(site.sends(1, "first"));
    site.unlock();
    site.server = 2;
    assert_eq!(site.scattered_guesses(), 2);
}

#[test]
fn failures_at_a_domain_controller_without_a_failure_count_count_at_the_other_controllers() {
    let elsewhere = |site: &mut Site| (site.server, site.state.failures) = (2, Some(0));
    let at = |kind| unshown(hidden(Site::soft(kind, 5)));
    assert_eq!(after_three(at(ActiveDirectory), 9_000.0, |_| {}), 0);
    assert_eq!([ActiveDirectory, FreeIpa].map(|kind| after_three(at(kind), 10.0, elsewhere)), [0, 3]);
}

#[test]
fn a_count_reset_clears_failures_recorded_under_the_configured_name_of_the_same_domain_controller() {
    let named = |name: &'static str| move |site: &mut Site| site.state.server = Some(name.into());
    assert_eq!(after_three(Site::soft(ActiveDirectory, 5), 0.0, named("first.corp.example")), 3);

    let mut site = Site::soft(ActiveDirectory, 5);
    named("first.corp.example")(&mut site);
    assert_eq!(after_three(site, 0.0, named("second.corp.example")), 0, "two controllers behind one name");
}

#[test]
fn a_failure_that_active_directory_did_not_count_does_not_count_toward_throttling() {
    let mut site = unshown(Site::soft(ActiveDirectory, 5));
    assert_eq!(site.guesses(1), 10);
}

#[test]
fn a_password_change_does_not_clear_the_failures_that_immediately_follow_it() {
    let mut site = hidden(Site::soft(OpenLdap, 5));
    site.change_just_now("new");
    assert_eq!(site.guesses(1), 2);
}

#[test]
fn the_last_attempt_is_kept_for_the_new_password_if_the_old_one_fails_while_the_change_replicates() {
    let mut site = unshown(Site::soft(OpenLdap, 3));
    site.set_before_answer = Some("new");
    assert!(site.sends(1, "right"));
    site.wait(2.0);
    site.fail_elsewhere(1);
    site.wait(11.0);
    assert!(!site.sends(1, "right"));
    assert!(site.sends(2, "new"));
}

#[test]
fn failures_are_kept_for_two_days() {
    for (hours, sent) in [(47.0, 0), (49.0, 3)] {
        let sweep = |site: &mut Site| {
            site.wait(hours * 3_600.0);
            site.cache.sweep(site.now, 10);
        };
        assert_eq!(after_three(hidden(Site::soft(OpenLdap, 5)), 0.0, sweep), sent);
    }
}
