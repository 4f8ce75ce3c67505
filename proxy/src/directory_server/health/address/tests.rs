use super::super::advice::Advice::{self, CutOff, Leave, Stay};
use super::super::advice::Situation;
use super::super::comparison::tests::view;
use super::super::view::BaseAnswer::{self, Entry, Fails, Missing, Synchronized, Unanswered, Unsynchronized};
use super::*;

/// Returns the health of an address after one check every 5 s, in which it gives these answers, while another server
/// shows its base entry.
fn checked(answers: &[BaseAnswer]) -> AddressHealth {
    let mut health = AddressHealth::default();
    answers.iter().zip(1..).for_each(|(answer, number)| check(&mut health, *answer, number * 5_000));
    health
}

fn check(health: &mut AddressHealth, answer: BaseAnswer, at: u64) {
    health.record_success();
    health.record_check(view(&[answer]), ProcessTick(at));
    health.diagnose(&[&shown(&view(&[Entry]))], &HealthCheck::default(), ProcessTick(at));
}

fn advice(health: &AddressHealth, opened: u64, last_heard: u64, is_another_healthy: bool, now: u64) -> Advice {
    let situation = Situation {
        opened: ProcessTick(opened),
        last_heard: ProcessTick(last_heard),
        is_another_healthy,
        now: ProcessTick(now),
    };
    health.advice(situation, &HealthCheck::default())
}

#[test]
fn two_failed_checks_make_a_server_degraded_and_one_successful_check_makes_it_healthy() {
    assert!(checked(&[Entry, Fails(51)]).is_healthy());
    assert_eq!(
        checked(&[Unanswered(Duration::from_secs(3)), Fails(52)]).degradation(),
        Some(Degradation::BaseFails(52))
    );
    assert!(checked(&[Missing, Missing, Entry]).is_healthy());
}

#[test]
fn an_empty_replica_cannot_replace_a_populated_server_whose_latest_health_checks_failed() {
    let health = checked(&[Entry, BaseAnswer::Dropped, Unanswered(Duration::from_secs(3))]);
    let old = health.answered_view().unwrap();
    assert!(view(&[Missing]).obstacle_to_replacing(&[old]).is_some());
    assert!(view(&[Entry]).obstacle_to_replacing(&[old]).is_none());
}

#[test]
fn a_replica_still_counts_as_empty_however_many_checks_of_the_primary_are_interrupted() {
    let hidden = |service_account| View { service_account, ..view(&[Missing]) };
    let logged_in = |answer| hidden(ServiceAccountView::LoggedIn(view(&[answer]).anonymous));
    let timeout = Unanswered(Duration::from_secs(3));
    let table = [
        (view(&[Entry, Entry]), view(&[timeout]), view(&[Missing, Missing])),
        (view(&[Entry]), view(&[Fails(51)]), view(&[Missing])),
        (view(&[Entry]), view(&[BaseAnswer::Dropped]), view(&[Missing])),
        (view(&[Entry]), view(&[BaseAnswer::Errs(80)]), view(&[Missing])),
        (logged_in(Entry), logged_in(timeout), logged_in(Missing)),
        (logged_in(Entry), hidden(ServiceAccountView::Unanswered), hidden(ServiceAccountView::Missing)),
        (view(&[Synchronized]), view(&[BaseAnswer::CsnUnanswered]), view(&[Unsynchronized])),
    ];
    for (complete, interrupted, empty) in table {
        let mut primary = AddressHealth::default();
        let mut replica = AddressHealth::default();
        let is_healthy = [&complete, &interrupted, &interrupted].map(|seen| {
            primary.observe(Observation::Checked { view: seen.clone(), began: ProcessTick(0) });
            let views = primary.views_for_comparison(ProcessTick(0), ProcessTick(0)).unwrap();
            is_healthy_compared_with(&mut replica, &empty, &views, 0)
        });
        assert_eq!(is_healthy, [false; 3], "{interrupted:?}");
    }
}

#[test]
fn a_replica_in_initial_replication_is_not_healthy_until_its_context_csn_search_is_answered() {
    let primary = checked(&[Synchronized]);
    let views = primary.views_for_comparison(ProcessTick(0), ProcessTick(0)).unwrap();
    let mut replica = AddressHealth::default();
    let is_healthy = [Missing, BaseAnswer::CsnUnanswered, BaseAnswer::CsnUnanswered, Entry]
        .map(|answer| is_healthy_compared_with(&mut replica, &view(&[answer]), &views, 0));
    assert_eq!(is_healthy, [false, false, false, true]);
}

#[test]
fn a_server_stays_healthy_if_the_search_for_the_base_entry_fails_at_all_servers() {
    for answer in [Missing, BaseAnswer::Errs(80), BaseAnswer::Dropped] {
        let mut first = AddressHealth::default();
        let second = checked(&[Entry, answer]);
        let views = second.views_for_comparison(ProcessTick(0), ProcessTick(10_000)).unwrap();
        assert!(is_healthy_compared_with(&mut first, &view(&[answer]), &views, 10_000), "{answer:?}");
    }
}

#[test]
fn a_replica_still_counts_as_empty_when_one_service_account_login_is_unanswered() {
    let hidden = |service_account| View { service_account, ..view(&[Missing]) };
    let other = hidden(ServiceAccountView::LoggedIn(view(&[Entry]).anonymous));
    let mut replica = AddressHealth::default();
    assert!(!is_healthy_beside(&mut replica, &hidden(ServiceAccountView::Missing), &other, 0));
    for own in [hidden(ServiceAccountView::Unanswered), hidden(ServiceAccountView::Missing)] {
        replica.observe(Observation::Checked { view: own, began: ProcessTick(0) });
        replica.diagnose(&[&shown(&other)], &HealthCheck::default(), ProcessTick(0));
        assert_eq!(replica.degradation(), Some(Degradation::Empty));
        assert_eq!(replica.entries_to_prove(b"uid=ann,dc=0"), ["uid=ann,dc=0"]);
    }
    assert!(is_healthy_beside(&mut replica, &other, &other, 0));
}

#[test]
fn a_replica_still_counts_as_empty_when_the_other_server_disables_anonymous_access() {
    let closed = View { service_account: ServiceAccountView::LoggedIn(view(&[Entry]).anonymous), ..view(&[Missing]) };
    let mut replica = checked(&[Missing, Missing]);
    replica.diagnose(&[&shown(&closed)], &HealthCheck::default(), ProcessTick(15_000));
    assert_eq!(replica.degradation(), Some(Degradation::Empty));
    assert!(is_healthy_beside(&mut replica, &closed, &closed, 20_000));
}

#[test]
fn successful_logins_of_two_users_show_that_a_server_hides_its_base_entry_and_is_not_empty() {
    for (names, is_healthy) in [(["cn=admin", "cn=admin"], false), (["cn=admin", "uid=ann"], true)] {
        let mut health = checked(&[Entry, Missing]);
        names.iter().for_each(|name| health.bind_answered(Some(name.as_bytes())));
        check(&mut health, Missing, 15_000);
        assert_eq!(health.is_healthy(), is_healthy);
        health.failed(Failure::Other, &HealthCheck::default(), ProcessTick(20_000));
        check(&mut health, Missing, 25_000);
        assert_eq!(health.is_healthy(), is_healthy, "after a restart");
    }
}

#[test]
fn a_server_believed_to_hide_its_entries_counts_as_empty_if_it_rejects_a_login_that_another_accepts() {
    let (mut health, login, now) = (checked(&[Missing, Missing]), LoginHash([0; 16]), ProcessTick(11_000));
    health.failed(Failure::Timeout, &HealthCheck::default(), now);
    assert_eq!(health.entries_to_prove(b"uid=ann,dc=0"), ["dc=0"], "for a login that has waited through a pause");
    health.observe(Observation::ShowedEntry);
    health.observe(Observation::RefusedGoodPassword { login, is_suspect: true, now });
    check(&mut health, Missing, 15_000);
    assert!(health.is_healthy() && health.entries_to_prove(b"uid=ann,dc=0").is_empty());
    health.observe(Observation::LoginElsewhere { login, is_accepted: true, now });
    check(&mut health, Missing, 20_000);
    assert_eq!(health.degradation(), Some(Degradation::Empty));
}

/// Returns whether the server is healthy after two checks in which it shows `own` and another server shows `other`.
fn is_healthy_beside(health: &mut AddressHealth, own: &View, other: &View, at: u64) -> bool {
    is_healthy_compared_with(health, own, &shown(other), at)
}

fn shown(view: &View) -> ComparedViews {
    ComparedViews { latest: Some(view.clone()), answered: view.clone(), checked: ProcessTick(0) }
}

fn is_healthy_compared_with(health: &mut AddressHealth, own: &View, other: &ComparedViews, at: u64) -> bool {
    for _ in 0..2 {
        health.observe(Observation::Checked { view: own.clone(), began: ProcessTick(at) });
        health.diagnose(&[other], &HealthCheck::default(), ProcessTick(at));
    }
    health.is_healthy()
}

#[test]
fn a_server_that_lacks_only_the_service_account_stays_healthy_after_a_short_outage_but_not_a_long_one() {
    let own = View { service_account: ServiceAccountView::Missing, ..view(&[Entry]) };
    let other = View { service_account: ServiceAccountView::LoggedIn(view(&[Entry]).anonymous), ..view(&[Entry]) };
    let mut health = AddressHealth::default();
    assert!(!is_healthy_beside(&mut health, &own, &other, 5_000));
    assert_eq!(health.entries_to_prove(b"uid=ann,dc=0"), ["uid=ann,dc=0"]);
    health.observe(Observation::ShowedEntry);
    for (failures, is_healthy) in [([20_000, 44_999], true), ([60_000, 85_000], false)] {
        for at in failures {
            health.failed(Failure::Timeout, &HealthCheck::default(), ProcessTick(at));
        }
        assert_eq!(is_healthy_beside(&mut health, &own, &other, failures[1] + 5_000), is_healthy);
    }
}

#[test]
fn an_empty_suffix_degrades_a_server_only_for_ten_minutes_after_a_client_has_used_it() {
    let (own, other, mut health) = (view(&[Entry, Missing]), view(&[Entry, Entry]), AddressHealth::default());
    assert!(is_healthy_beside(&mut health, &own, &other, 0));
    for name in [b"uid=ann,dc=0", b"uid=bob,dc=0"] {
        health.observe(Observation::Requested { name, now: ProcessTick(0) });
        health.bind_answered(Some(name));
    }
    assert!(is_healthy_beside(&mut health, &own, &other, 0));
    health.observe(Observation::Requested { name: b"uid=eve, DC=1", now: ProcessTick(0) });
    assert_eq!([0, 599_999, 600_000].map(|at| is_healthy_beside(&mut health, &own, &other, at)), [false, false, true]);
}

/// Returns whether the server is healthy after two checks while a client binds below the suffix `dc=0`.
fn is_healthy_in_use(health: &mut AddressHealth, own: &[BaseAnswer], other: &[BaseAnswer]) -> bool {
    is_healthy_beside(health, &view(own), &view(other), 0);
    health.observe(Observation::Requested { name: b"uid=ann,dc=0", now: ProcessTick(0) });
    is_healthy_beside(health, &view(own), &view(other), 0)
}

#[test]
fn a_standby_without_a_context_csn_is_degraded_if_it_is_emptied_right_after_or_during_its_test() {
    // The second suffix is unused. It is populated nowhere, only at the primary, or at both servers.
    for (unused, at_primary) in [(Missing, Missing), (Missing, Entry), (Entry, Entry)] {
        for is_result_late in [false, true] {
            let primary = [Synchronized, at_primary];
            let mut standby = AddressHealth::default();
            assert!(!is_healthy_in_use(&mut standby, &[Unsynchronized, unused], &primary));
            if is_result_late {
                standby.record_check(view(&[Missing, unused]), ProcessTick(0));
            }
            standby.observe(Observation::ShowedEntryWithoutCsn);
            assert!(standby.is_healthy());
            assert!(!is_healthy_in_use(&mut standby, &[Missing, unused], &primary), "{unused:?} {is_result_late}");
        }
    }
}

#[test]
fn a_standby_without_a_context_csn_is_not_tested_with_a_users_entry_while_a_base_entry_is_missing() {
    for (second, is_tested) in [(Missing, false), (Entry, true)] {
        let mut standby = AddressHealth::default();
        assert!(!is_healthy_in_use(&mut standby, &[Unsynchronized, second], &[Synchronized, second]));
        assert_eq!(standby.lacks_only_context_csn(), is_tested);
        assert_eq!(standby.can_be_tested_by_search(), is_tested);
    }
}

#[test]
fn a_server_that_hides_one_suffix_stays_healthy_when_it_begins_to_hide_another() {
    let other = [Entry, Entry];
    let mut health = AddressHealth::default();
    is_healthy_in_use(&mut health, &[Entry, Missing], &other);
    health.observe(Observation::ShowedEntry);
    assert!(is_healthy_in_use(&mut health, &[Missing, Missing], &other));
}

#[test]
fn failed_binds_at_an_empty_server_are_removed_from_the_cache_once_another_server_is_healthy() {
    let mut health = checked(&[Missing, Missing]);
    let withdrawn =
        [false, true, true].map(|is_any_healthy| health.sweep(false, is_any_healthy, ProcessTick(11_000)).is_some());
    assert_eq!(withdrawn, [false, true, false]);
}

fn down(failure: Failure) -> AddressHealth {
    let mut health = AddressHealth::default();
    (0..3).for_each(|_| health.failed(failure, &HealthCheck::default(), ProcessTick(20_000)));
    health
}

#[test]
fn requests_in_flight_are_aborted_only_if_their_server_is_silent_and_another_server_is_healthy() {
    let (frozen, full) = (down(Failure::Timeout), down(Failure::Other));
    assert_eq!([29_999, 30_000].map(|now| advice(&frozen, 0, 0, true, now)), [Stay, CutOff]);
    assert_eq!(advice(&frozen, 0, 0, false, 600_000), Stay);
    assert_eq!([false, true].map(|other| advice(&frozen, 0, 25_000, other, 30_000)), [Stay, Leave]);
    assert_eq!([false, true].map(|other| advice(&full, 0, 0, other, 30_000)), [Stay, CutOff]);
}

#[test]
fn clients_stay_at_a_server_that_refuses_new_connections_while_its_open_connections_still_work() {
    let (mut full, policy) = (down(Failure::Timeout), HealthCheck::default());
    let begun = [24_999, 25_000, 25_001, 30_000].map(|now| full.begin_test(&policy, ProcessTick(now)));
    assert_eq!(begun, [false, true, false, true]);
    full.observe(Observation::PassedTest { now: ProcessTick(30_000) });
    full.failed(Failure::Timeout, &policy, ProcessTick(31_000));
    assert_eq!([40_000, 40_001].map(|now| advice(&full, 0, 30_000, true, now)), [Stay, CutOff]);
    assert!(!down(Failure::Tls).begin_test(&policy, ProcessTick(25_000)), "its certificate is not trusted");
}

#[test]
fn clients_wait_for_a_server_that_times_out_until_it_has_been_silent_for_25_seconds() {
    let is_over = |failure, last_heard, now| {
        let mut health = checked(&[Entry]);
        health.failed(failure, &HealthCheck::default(), ProcessTick(13_000));
        health.is_long_silent(ProcessTick(last_heard), ProcessTick(now))
    };
    assert_eq!([29_999, 30_000].map(|now| is_over(Failure::Timeout, 0, now)), [false, true]);
    assert_eq!([32_999, 33_000].map(|now| is_over(Failure::Timeout, 8_000, now)), [false, true]);
    assert!(!is_over(Failure::Other, 0, 600_000), "a server that refuses connections keeps nobody waiting");
}

#[test]
fn a_server_that_has_never_answered_counts_as_silent_from_the_start_of_the_first_attempt() {
    let mut health = AddressHealth::default();
    health.failed(Failure::Timeout, &HealthCheck::default(), ProcessTick(13_000));
    health.observe(Observation::Unanswered { since: ProcessTick(10_000) });
    assert_eq!([34_999, 35_000].map(|now| health.is_long_silent(ProcessTick(0), ProcessTick(now))), [false, true]);
}

#[test]
fn without_health_checks_a_slow_search_from_before_a_pause_does_not_count_as_silence() {
    for (is_probed, last_heard) in [(true, 0), (false, 1_000)] {
        let mut health = AddressHealth::default();
        if is_probed {
            health.observe(Observation::Answered);
        }
        health.failed(Failure::Timeout, &HealthCheck::default(), ProcessTick(30_000));
        health.observe(Observation::Unanswered { since: ProcessTick(2_000) });
        let is_long_silent = |now| health.is_long_silent(ProcessTick(last_heard), ProcessTick(now));
        assert_eq!([54_999, 55_000].map(is_long_silent), [false, true], "{is_probed}");
    }
}

#[test]
fn a_connection_opened_before_the_base_entry_disappeared_is_kept_until_a_request_fails() {
    let mut health = checked(&[Entry, Missing, Missing]);
    assert_eq!([4_999, 5_000].map(|opened| advice(&health, opened, 0, true, 16_000)), [Stay, Leave]);
    health.observe(Observation::RequestFailed);
    assert_eq!([false, true].map(|other| advice(&health, 0, 0, other, 16_000)), [Stay, Leave]);
}
