//! Tests the plans for servers that pause, stop, or fail logins.

use std::time::Duration;

use bindproxy_config::HealthCheck;
use bindproxy_status::UpstreamReason;

use super::super::Advice::{self, CutOff, Leave, Stay};
use super::super::Observer::{Check, Client, EarlyCheck};
use super::super::ReachFailure::{Busy, Other, Timeout, Tls};
use super::super::view::BaseAnswer::{Entry, Unanswered};
use super::super::{LoginHash, Logins, Observation, Reach, ShownState, Standing, Tier};
use super::{Site, TIMEOUT, anonymous, fault};
use crate::time::ProcessTick;

const LOGIN: LoginHash = LoginHash([0; 16]);

fn working(servers: usize) -> Site {
    Site::showing(&vec![anonymous(&[Entry]); servers])
}

fn advice(site: &mut Site) -> Advice {
    site.address(0).advice(ProcessTick(0))
}

#[test]
fn a_server_is_silent_25_seconds_after_the_last_answer_to_a_check_or_a_client() {
    for heard_after in [0, 3_000] {
        let mut site = working(1);
        site.servers[0].last_heard = ProcessTick(site.now.0 + heard_after);
        site.pass(8_000).fail(0, Timeout, Check, 3);
        let states = [16_999 + heard_after, 1].map(|time| {
            let (plan, server) = (site.pass(time).address(0), site.server(0));
            (plan.reach, server.is_worth_trying, site.plan().is_cut_off)
        });
        assert_eq!(states, [(Reach::Paused, true, false), (Reach::Silent, false, true)]);
    }
}

#[test]
fn without_health_checks_silence_begins_at_the_first_failure_or_at_the_first_attempt_ever() {
    for (is_checked, last_heard, expected) in [(true, 0, 25_000), (false, 1, 25_000), (false, 0, 15_000)] {
        let mut site = Site::of(1);
        site.servers[0].last_heard = ProcessTick(last_heard);
        if is_checked {
            site.observe(0, Observation::Answered);
        }
        site.fail(0, Timeout, Client, 1);
        site.observe(0, Observation::Unanswered { since: site.now.before(Duration::from_secs(10)) });
        assert_eq!([expected - 1, 1].map(|time| site.pass(time).address(0).reach), [Reach::Paused, Reach::Silent]);
    }
}

#[test]
fn each_request_gets_25_seconds_until_one_has_waited_that_long() {
    let mut site = working(1);
    site.pass(4_000).fail(0, Timeout, Check, 3);
    let lost = [20_999, 1, 3_999, 1].map(|time| {
        let plan = site.pass(time).address(0);
        (plan.has_lost_request(Duration::from_secs(25)), plan.has_outlasted_pause())
    });
    assert_eq!(lost, [(false, false), (true, false), (true, false), (true, true)]);
    let standings = [999, 1_000].map(|it| site.address(0).standing(&site.server(0), LOGIN, Duration::from_millis(it)));
    assert_eq!(standings, [Standing::Chosen, Standing::GivenUp]);
}

#[test]
fn only_the_proxys_own_check_closes_the_port_and_an_early_one_marks_no_server_down() {
    let found = [Client, Check, EarlyCheck].map(|source| {
        let mut site = working(1);
        site.fail(0, Other, source, 3);
        (site.plan().is_cut_off, site.address(0).is_down)
    });
    assert_eq!(found, [(false, true), (true, true), (true, false)]);
}

#[test]
fn a_server_that_serves_open_connections_is_full_and_keeps_the_port_open() {
    for (failure, times, expected) in [(Other, 3, Reach::Full), (Tls, 2, Reach::Full), (Tls, 3, Reach::Refusing)] {
        let mut site = working(1);
        site.servers[0].has_connections = true;
        site.fail(0, failure, Check, times);
        let plan = site.address(0);
        assert_eq!((plan.reach, plan.is_untrusted), (expected, expected == Reach::Refusing));
        let tests =
            [14_999, 1].map(|time| (site.pass(time).address(0).needs_sign_of_life, site.address(0).is_test_due));
        assert_eq!(tests, [(false, false), (true, failure == Other)]);
        assert_eq!([9_999, 1].map(|time| site.pass(time).plan().is_cut_off), [expected.is_gone(), true]);
    }
    let mut site = working(1);
    site.fail(0, Busy, Check, 3);
    assert!(!site.pass(600_000).plan().is_cut_off);
}

#[test]
fn a_name_that_no_longer_exists_closes_the_port_after_25_seconds_of_silence() {
    let mut site = working(1);
    site.servers[0].is_unresolvable = true;
    site.servers[0].health.record(Err(fault(UpstreamReason::DNSFailed)), &HealthCheck::default());
    assert!(!site.server(0).has_working_address && site.server(0).has_failed && site.server(0).has_served);
    assert_eq!([24_999, 1].map(|time| site.pass(time).plan().is_cut_off), [false, true]);
}

#[test]
fn a_harmful_server_is_never_tried_and_a_loop_keeps_the_port_open() {
    for (reason, is_loop) in [(UpstreamReason::PointsAtItself, true), (UpstreamReason::OwnIdentity, false)] {
        let mut site = working(1);
        site.servers[0].health.record(Err(fault(reason)), &HealthCheck::default());
        let server = site.server(0);
        assert_eq!((server.is_worth_trying, server.leads_back, site.plan().is_cut_off), (false, is_loop, !is_loop));
        assert_eq!(server.state, ShownState::Down(fault(reason)));
    }
}

#[test]
fn clients_leave_after_ten_seconds_of_failures_and_only_if_another_server_answers() {
    let mut site = working(2);
    site.fail(0, Timeout, Check, 3);
    site.servers[0].last_heard = site.now.after(Duration::from_secs(2));
    assert_eq!([9_999, 1, 2_000].map(|time| advice(site.pass(time))), [Stay, Leave, CutOff]);
    site.fail(1, Timeout, Check, 1);
    assert_eq!(advice(&mut site), Stay);
    let removed =
        [9_999, 10_000].map(|now| Advice::at_removed_server(ProcessTick(0), &HealthCheck::default(), ProcessTick(now)));
    assert_eq!(removed, [Leave, CutOff]);
}

#[test]
fn clients_stay_while_an_open_connection_passes_its_test() {
    let mut site = working(2);
    site.fail(0, Timeout, Check, 3);
    assert_eq!([4_999, 1].map(|time| site.pass(time).address(0).is_test_due), [false, true]);
    site.observe(0, Observation::BeganTest { now: site.now });
    site.observe(0, Observation::PassedTest { now: site.now });
    assert!(!site.address(0).is_test_due);
    assert_eq!([9_999, 1].map(|time| advice(site.pass(time))), [Stay, CutOff]);
}

#[test]
fn a_stalled_server_loses_its_clients_to_a_healthy_one() {
    let mut site = working(2);
    site.show(&[anonymous(&[Unanswered(TIMEOUT)])]);
    assert!(site.address(0).is_stalled && site.server(0).is_stalled && !site.server(1).is_stalled);
    assert_eq!(advice(&mut site), CutOff);
}

#[test]
fn the_best_server_that_is_up_is_chosen_and_a_primary_is_awaited_for_a_minute_after_a_rejected_write() {
    let mut site = working(3);
    let chosen = |site: &mut Site| [0, 1, 2].map(|it| (site.server(it).is_candidate, site.server(it).is_chosen));
    assert_eq!(chosen(&mut site), [(true, true), (true, false), (true, false)]);
    site.servers[0].health.write_refused_elsewhere(site.now);
    assert!(!site.server(0).is_awaited_by_writers && site.server(1).is_standby);
    site.stop(0);
    assert_eq!(chosen(&mut site), [(false, false), (true, true), (true, false)]);
    assert_eq!([59_999, 1].map(|time| site.pass(time).server(0).is_awaited_by_writers), [true, false]);
    let tiers = [(); 2].map(|()| {
        site.check(&[anonymous(&[Entry])]);
        site.tiers()[0]
    });
    assert_eq!((tiers, site.server(0).last_fault), ([Tier::Down, Tier::Healthy], None));
}

#[test]
fn a_login_that_hangs_moves_only_to_a_server_whose_logins_work() {
    let (mut site, policy) = (working(2), &HealthCheck::default());
    let time_out = |site: &mut Site, server| {
        (0..3).for_each(|_| {
            site.observe(server, Observation::BindTimedOut { login: LOGIN, limit: TIMEOUT, policy, now: site.now })
        });
    };
    let standing = |site: &mut Site, login| site.address(0).standing(&site.server(0), login, TIMEOUT);
    time_out(&mut site, 0);
    assert_eq!(standing(&mut site, LOGIN), Standing::Suspect { accepts_slowly: false });
    assert_eq!(standing(&mut site, LoginHash([1; 16])), Standing::Chosen);
    assert!(site.address(0).awaits_binds && site.server(0).watches_logins && !site.server(1).watches_logins);
    site.observe(0, Observation::AcceptedLate);
    assert_eq!(standing(&mut site, LOGIN), Standing::Suspect { accepts_slowly: true });
    site.observe(0, Observation::LoginElsewhere { login: LOGIN, is_accepted: true, now: site.now });
    assert_eq!((standing(&mut site, LOGIN), advice(&mut site)), (Standing::GivenUp, Stay));
    time_out(&mut site, 1);
    assert_eq!(standing(&mut site, LOGIN), Standing::Chosen);
    site.observe(0, Observation::BindAnswered);
    site.stop(1);
    site.observe(1, Observation::Answered);
    assert_eq!([0, 1].map(|it| site.address(it).logins), [Logins::Working; 2]);
}

#[test]
fn the_port_stays_open_until_a_server_that_stopped_earlier_has_been_checked_again() {
    let mut site = Site::of(2);
    site.stop(0);
    site.pass(1_000).stop(1);
    assert!(!site.plan().is_cut_off);
    site.fail(0, Other, EarlyCheck, 1);
    assert!(site.plan().is_cut_off);
}
