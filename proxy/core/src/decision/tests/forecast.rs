//! Tests of the forecast that `explain` gets for the passwords of an account.

use std::time::Duration;

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, FreeIpa, OpenLdap};
use crate::account::{AccountState, PasswordChange};
use crate::decision::judge::PasswordClass::{self, KnownBad, KnownGood, ProbablyGood, Stale, Unknown};
use crate::decision::judge::{Reason, Ruling};

const USER: u8 = 1;
const ATTACKER: u8 = 2;

fn classes(site: &Site) -> Vec<PasswordClass> {
    site.forecast().known.iter().map(|known| known.outlook.class).collect()
}

#[test]
fn the_login_forecast_lists_each_password_once_and_predicts_its_result_for_the_address_that_sent_it() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(USER, "right");
    site.sends(USER + 10, "one");
    assert!(!site.forecast().has_failing_source, "any address is still served at once");
    assert!(site.sends(ATTACKER, "two") && !site.sends(ATTACKER, "three") && !site.sends(ATTACKER, "three"));
    assert_eq!(classes(&site), [KnownGood, Unknown, KnownBad, KnownBad]);
    assert!(site.forecast().has_failing_source);
    assert_eq!(site.forecast().known[1].outlook.now, Ruling::Refuse(Reason::NotRepeated));
}

#[test]
fn the_result_of_a_throttled_unknown_password_is_predicted_for_the_address_that_sent_it() {
    let mut site = Site::soft(FreeIpa, 5);
    site.scattered_guesses();
    site.wait(11.0);
    site.sends(ATTACKER, "one");
    site.sends(ATTACKER, "two");
    site.sends(USER, "three");
    site.change_just_now("right");
    let rulings: Vec<_> = site.forecast().known.iter().take(2).map(|known| known.outlook.now).collect();
    assert_eq!(rulings, [Ruling::Send, Ruling::Refuse(Reason::NotRepeated)]);
}

#[test]
fn the_last_good_password_is_predicted_to_be_forwarded_despite_a_password_change_not_yet_noticed() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(ATTACKER, "old");
    site.sends(USER, "right");
    assert_eq!(classes(&site), [KnownGood, KnownBad]);
    site.change("new");
    assert_eq!(classes(&site)[0], KnownGood);
    assert!(site.bind("a", "right").ends_with("slot/3 send"));

    // The password was changed where no attribute shows it, and only another name has used the new one.
    let mut site = Site::soft(OpenLdap, 5);
    site.bind("a", "right");
    site.right = "new";
    site.bind("b", "new");
    site.fail_elsewhere(4);
    assert_eq!(classes(&site), [KnownGood, KnownGood]);
    assert!(site.bind("a", "right").ends_with("slot/3 send"));
}

#[test]
fn a_password_counts_as_probably_good_if_it_succeeded_over_two_seconds_after_the_last_password_change() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(USER, "right");
    site.change_just_now("right");
    site.wait(9.98);
    site.sends(USER, "typing error");
    // The password change is 10 s old. A login within two seconds of the change does not show which password is
    // current.
    let class = |ago| site.forecast_after_login(Some(Duration::from_millis(ago))).known[0].outlook.class;
    assert_eq!([7_999, 8_000, 8_001].map(class), [ProbablyGood, Stale, Stale]);
}

#[test]
fn a_missing_password_change_time_implies_a_lagging_replica_unless_a_password_reset_can_clear_it() {
    for (kind, class) in [(OpenLdap, ProbablyGood), (ActiveDirectory, Stale)] {
        let mut site = Site::soft(kind, 5);
        let first = site.state.clone();
        site.change("new");
        assert!(site.sends(USER, "new"));
        site.sends(ATTACKER, "guess");
        site.state = AccountState { changed: PasswordChange::Never, read_at: site.state.read_at, ..first };
        assert_eq!(classes(&site)[0], class, "{kind:?}");
    }
}

#[test]
fn a_password_counts_as_known_bad_until_its_cached_failure_expires_and_then_as_outdated() {
    let mut site = Site::soft(OpenLdap, 5);
    site.state.changed = PasswordChange::Hidden;
    site.sends(ATTACKER, "old");
    let (_, failed) = site.record().failures().next().unwrap();
    site.wait(site.now.until(failed.until).as_secs_f64() - 0.001);
    assert_eq!(classes(&site), [KnownBad]);
    site.wait(0.001);
    assert_eq!(classes(&site), [Stale]);
}

#[test]
fn explain_lists_rejected_passwords_as_possibly_correct_only_while_no_password_is_known_good() {
    let mut site = Site::soft(OpenLdap, 5);
    assert_eq!(site.guesses(ATTACKER), 2);
    assert_eq!(site.forecast().refused_candidates().count(), 2);
    site.sends(USER, "right");
    assert_eq!(site.forecast().known.iter().filter(|known| known.is_refused()).count(), 2);
    assert_eq!(site.forecast().refused_candidates().count(), 0);
}
