//! Tests the time limits for servers that are removed, missing from DNS, or stalled, and the repeated server check of a
//! pending reload.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::client::Client;
use super::client::Response::{self, Success};
use super::directory::Logged;
use super::run::{Run, pass, simulate};
use super::site::Condition::{Busy, Refusing, Silent, Stalled, Up};
use super::site::Event::{
    Add, Becomes, ChangePassword, CloseToAnonymous, Holds, LacksContextCsn, List, Omit, OpenToAnonymous, Remove,
    Rename, SavePassword,
};
use super::site::Naming::{Discovered, Own, SharedName};
use super::site::{BASE, CORRECT, Data, FIRST_USER, OLD, Site};
use crate::codec::code::{BUSY, INVALID_CREDENTIALS};

async fn log_in(run: &Run, member: usize, server: usize) -> Client {
    let mut client = run.members[member].connect();
    assert_eq!(client.bind(&format!("uid=app,{BASE}"), CORRECT).await, Success(server));
    client
}

#[test]
fn clients_leave_a_server_once_dns_has_omitted_it_for_five_consecutive_minutes() {
    simulate(Site::of(&[Discovered; 2]), async |run| {
        let mut client = log_in(run, 0, 0).await;
        for (event, seconds) in [(Omit(0), 280), (List(0), 10), (Omit(0), 299)] {
            run.apply(event);
            pass(seconds).await;
            assert_eq!(client.search(&[]).await, Success(0));
        }
        log_in(run, 0, 1).await;
        assert_eq!(client.page(0, 9).await, Success(0));
        pass(15).await;
        assert!(!client.is_connected(), "a paged search gets no second five minutes");
    });
}

#[test]
fn one_dns_response_that_omits_a_server_disconnects_no_client_despite_a_long_ttl() {
    simulate(Site { dns_ttl_seconds: 3_600, ..Site::of(&[Discovered; 2]) }, async |run| {
        let client = log_in(run, 0, 0).await;
        run.apply(Omit(0));
        pass(310).await;
        log_in(run, 0, 1).await;
        run.apply(List(0));
        pass(310).await;
        assert!(client.is_connected());
    });
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    Search,
    SharedSearch,
    AnonymousSearch,
    Transaction,
}

impl Work {
    async fn step(self, client: &mut Client, step: u8, steps: u8) -> Response {
        if self == Self::Transaction { client.transact(step, steps).await } else { client.page(step, steps).await }
    }
}

/// Removes the server after the first step of a paged search or a transaction, and asserts how many steps succeed in
/// each case.
fn expect_steps_at_removed_server(steps: u8, pause_seconds: u64, expected: u8) {
    for work in [Work::Search, Work::SharedSearch, Work::AnonymousSearch, Work::Transaction] {
        let site = Site { shares_connections: work == Work::SharedSearch, ..Site::of(&[Own; 2]) };
        simulate(site, async |run| {
            let idle = log_in(run, 0, 0).await;
            let is_anonymous = work == Work::AnonymousSearch;
            let mut client = if is_anonymous { run.members[0].connect() } else { log_in(run, 0, 0).await };
            pass(2).await;
            let mut done = 0;
            while done < steps && work.step(&mut client, done, steps).await == Success(0) {
                if done == 0 {
                    run.apply(Remove(0));
                }
                done += 1;
                pass(pause_seconds).await;
                assert!(!idle.is_connected(), "{work:?}");
            }
            assert_eq!(done, expected, "{work:?}");
            assert_eq!(client.is_connected(), is_anonymous && done == steps, "{work:?}");
        });
    }
}

#[test]
fn a_paged_search_or_transaction_finishes_at_a_removed_server() {
    expect_steps_at_removed_server(4, 25, 4);
}

#[test]
fn a_paged_search_or_transaction_at_a_removed_server_ends_after_30_seconds_without_progress() {
    expect_steps_at_removed_server(4, 32, 1);
}

#[test]
fn a_paged_search_or_transaction_ends_five_minutes_after_its_server_was_removed() {
    expect_steps_at_removed_server(100, 20, 16);
}

#[test]
fn a_paged_search_begun_after_the_server_was_removed_does_not_delay_the_disconnect() {
    simulate(Site::of(&[Own; 2]), async |run| {
        let mut client = log_in(run, 0, 0).await;
        assert_eq!(client.page(0, 50).await, Success(0));
        run.apply(Remove(0));
        pass(20).await;
        assert_eq!(client.page(0, 9).await, Success(0));
        pass(12).await;
        assert!(!client.is_connected());
    });
}

#[test]
fn a_standby_that_wrongly_appears_empty_takes_over_from_a_primary_that_does_not_recover() {
    for (appearance, faults) in
        [(CloseToAnonymous(1), &[Silent, Refusing][..]), (LacksContextCsn(1), &[Stalled, Busy, Silent, Refusing])]
    {
        for &fault in faults {
            simulate(Site::of(&[Own; 2]).after(appearance), async |run| {
                pass(20).await;
                let client = log_in(run, 0, 0).await;
                run.apply(Becomes(0, fault));
                for _ in 0..3 {
                    let mut phone = run.members[0].connect();
                    tokio::join!(phone.bind("uid=phone", OLD), pass(14));
                }
                run.members[0].connect().bind("uid=phone", OLD).await;
                let failures =
                    run.directory.log.take().into_iter().filter(|it| matches!(it.1, Logged::OldPasswordFailed { .. }));
                assert_eq!(failures.count(), 1, "{fault:?} {appearance:?}");
                log_in(run, 0, 1).await;
                pass(2).await;
                assert!(!client.is_connected(), "{fault:?} {appearance:?}");
            });
        }
    }
}

/// Sends logins until the primary has been stalled for long enough, and has failed one of them.
async fn stall_primary(run: &mut Run) {
    pass(20).await;
    run.apply(Becomes(0, Stalled));
    pass(20).await;
    let responses = join_all(run.members.iter().map(async |it| it.connect().bind("uid=early", CORRECT).await)).await;
    // With soft lockout, the bind waits for an account read and has not been sent, so it can still go to the standby.
    let expected = if run.site().has_soft_lockout { Success(1) } else { Response::Disconnected };
    assert_eq!(responses, vec![expected; run.members.len()]);
    pass(20).await;
}

#[test]
fn a_standby_without_a_context_csn_takes_over_when_soft_lockout_is_enabled() {
    let site = Site { has_soft_lockout: true, shows_users: true, ..Site::of(&[Own; 2]) }.with_service_account();
    simulate(site.after(LacksContextCsn(1)), async |run| {
        stall_primary(run).await;
        log_in(run, 0, 1).await;
    });
}

#[test]
fn a_standby_that_is_being_rebuilt_gets_no_client_for_two_minutes_without_the_primary() {
    let sites = [(Site::of(&[Own; 2]), Data::Partial), (Site::of(&[Own; 2]).with_service_account(), Data::Empty)];
    for ((site, data), fault) in sites.iter().flat_map(|site| [Refusing, Silent, Stalled, Busy].map(|it| (site, it))) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.apply(Holds(1, *data));
            pass(20).await;
            run.apply(Becomes(0, fault));
            let has_reached_standby = |run: &Run| run.directory.binds.borrow().contains(&(1, FIRST_USER.to_owned()));
            for second in 0..155 {
                assert!(second > 120 || !has_reached_standby(run), "{data:?} {fault:?} {second}");
                if second == 60 {
                    assert_eq!(run.members[0].is_port_open(), matches!(fault, Stalled | Busy), "{data:?} {fault:?}");
                }
                if let Some(mut client) = run.members[0].try_connect() {
                    tokio::task::spawn_local(async move { client.bind(FIRST_USER, &format!("{second}")).await });
                }
                pass(1).await;
            }
            assert!(has_reached_standby(run), "{data:?} {fault:?}");
        });
    }
}

#[test]
fn an_old_password_is_tried_only_once_by_all_members_at_a_standby_that_hides_its_entries() {
    simulate(Site { members: 3, ..Site::of(&[Own; 2]) }.after(CloseToAnonymous(1)), async |run| {
        pass(20).await;
        run.apply(Becomes(0, Refusing));
        for member in &run.members {
            assert_eq!(member.connect().bind("uid=phone", OLD).await, Response::Error(INVALID_CREDENTIALS));
            pass(1).await;
        }
        assert_eq!(
            run.directory.log.take().iter().filter(|it| matches!(it.1, Logged::OldPasswordFailed { .. })).count(),
            1
        );
    });
}

#[test]
fn disabling_anonymous_access_does_not_make_servers_look_empty_compared_with_an_unresponsive_server() {
    simulate(Site::of(&[Own; 3]), async |run| {
        for (event, seconds) in [(Becomes(2, Silent), 60), (CloseToAnonymous(0), 7), (CloseToAnonymous(1), 30)] {
            pass(10).await;
            run.apply(event);
            pass(seconds).await;
        }
        log_in(run, 0, 0).await;
    });
}

#[test]
fn a_silent_server_does_not_delay_the_detection_of_an_empty_one_after_a_reload() {
    let site = Site::of(&[Own; 3]).with_service_account().after(CloseToAnonymous(2));
    simulate(site.after(Remove(0)).after(Becomes(0, Silent)), async |run| {
        pass(20).await;
        run.apply(Add(0));
        while !run.is_applied() {
            pass(1).await;
        }
        run.apply(Holds(2, Data::Partial));
        pass(11).await;
        assert!(run.members[0].address(2).unwrap().plan().lacks_entries());
    });
}

#[test]
fn a_discovered_server_stays_down_when_its_upstream_is_renamed() {
    simulate(Site::of(&[Discovered; 2]), async |run| {
        run.apply(Becomes(0, Silent));
        pass(40).await;
        run.apply(Rename);
        while !run.is_applied() {
            pass(1).await;
        }
        assert_eq!(run.members[0].settings.load().targets.iter().filter(|it| it.plan().is_up).count(), 1);
    });
}

#[test]
fn clients_leave_a_frozen_server_that_dns_no_longer_lists_even_without_health_checks() {
    simulate(Site { has_health_checks: false, ..Site::of(&[Discovered; 2]) }, async |run| {
        let client = log_in(run, 0, 0).await;
        run.apply(Omit(0));
        pass(40).await;
        assert!(client.is_connected());
        run.apply(Becomes(0, Silent));
        pass(30).await;
        assert!(!client.is_connected());
    });
}

#[test]
fn a_standby_without_a_context_csn_takes_over_from_two_busy_servers() {
    simulate(Site::of(&[Own; 3]).after(LacksContextCsn(2)), async |run| {
        pass(20).await;
        run.apply(Becomes(0, Busy));
        run.apply(Becomes(1, Busy));
        pass(20).await;
        assert_eq!(run.members[0].connect().bind("uid=early", CORRECT).await, Response::Error(BUSY));
        pass(10).await;
        log_in(run, 0, 2).await;
    });
}

#[test]
fn an_anonymous_search_succeeds_on_an_idle_connection_to_a_distant_server() {
    simulate(Site { latency_milliseconds: 90, ..Site::of(&[Own]) }, async |run| {
        for idle_seconds in [20, 20, 10, 10] {
            pass(idle_seconds).await;
            assert_eq!(run.members[0].connect().page(0, 1).await, Success(0));
        }
    });
}

#[test]
fn the_listener_closes_when_a_client_finds_no_server_and_reopens_within_a_second_of_recovery() {
    simulate(Site::of(&[Own; 2]), async |run| {
        log_in(run, 0, 0).await;
        run.apply(Becomes(0, Refusing));
        run.apply(Becomes(1, Refusing));
        assert_eq!(run.members[0].connect().find_user().await, Response::Disconnected);
        assert!(!run.members[0].is_port_open());
        pass(60).await;
        run.apply(Becomes(1, Up));
        pass(1).await;
        log_in(run, 0, 1).await;
    });
}

#[test]
fn a_search_survives_a_24_second_server_pause_that_begins_long_after_the_last_answer() {
    for quiet_seconds in 20..25 {
        simulate(Site::of(&[Own]), async |run| {
            let mut client = log_in(run, 0, 0).await;
            pass(quiet_seconds).await;
            run.apply(Becomes(0, Silent));
            let pause = async {
                pass(24).await;
                run.apply(Becomes(0, Up));
            };
            assert_eq!(tokio::join!(client.find_user(), pause).0, Success(0), "{quiet_seconds}");
        });
    }
}

#[test]
fn a_login_survives_a_server_pause_while_another_address_never_answers() {
    simulate(Site::of(&[SharedName; 2]).after(Becomes(1, Silent)), async |run| {
        pass(60).await;
        run.apply(Becomes(0, Silent));
        pass(8).await;
        let mut client = run.members[0].connect();
        let pause = async {
            pass(8).await;
            run.apply(Becomes(0, Up));
        };
        assert_eq!(tokio::join!(client.bind(FIRST_USER, CORRECT), pause).0, Success(0));
    });
}

#[test]
fn the_listener_reopens_when_only_the_last_of_a_servers_many_addresses_recovers() {
    let site = (0..6).fold(Site::of(&[SharedName; 6]), |site, server| site.after(Becomes(server, Refusing)));
    simulate(site, async |run| {
        pass(20).await;
        assert!(!run.members[0].is_port_open());
        run.apply(Becomes(5, Up));
        pass(1).await;
        log_in(run, 0, 5).await;
    });
}

#[test]
fn the_listener_stays_open_while_a_server_at_its_connection_limit_serves_an_existing_connection() {
    for (has_health_checks, stays_connected) in [(true, false), (true, true), (false, true)] {
        simulate(Site { has_health_checks, ..Site::of(&[Own]) }, async |run| {
            let _client = stays_connected.then_some(log_in(run, 0, 0).await);
            pass(if stays_connected { 40 } else { 1 }).await;
            run.directory.is_full.set(true);
            let response = run.members[0].connect().find_user().await;
            assert_eq!(response, if stays_connected { Response::Disconnected } else { Success(0) });
            for _ in 0..400 {
                sleep(Duration::from_millis(250)).await;
                assert!(run.members[0].is_port_open(), "{has_health_checks} {stays_connected}");
            }
        });
    }
}

#[test]
fn the_listener_reopens_for_a_server_that_works_but_is_too_slow_for_the_health_checks() {
    for has_health_checks in [true, false] {
        let site = Site { has_health_checks, latency_milliseconds: 4_000, ..Site::of(&[Own]) };
        simulate(site.after(Becomes(0, Refusing)), async |run| {
            if let Some(mut client) = run.members[0].try_connect() {
                assert_eq!(client.find_user().await, Response::Disconnected);
            }
            pass(60).await;
            assert!(!run.members[0].is_port_open());
            run.apply(Becomes(0, Up));
            for _ in 0..5 {
                pass(6).await;
                log_in(run, 0, 0).await;
            }
        });
    }
}

#[test]
fn a_search_waits_25_seconds_for_the_only_server_and_an_idle_client_stays_connected() {
    for (pause_seconds, expected) in [(24, Success(0)), (28, Response::Disconnected)] {
        simulate(Site::of(&[Own]), async |run| {
            pass(20).await;
            let mut idle = log_in(run, 0, 0).await;
            let mut waiting = log_in(run, 0, 0).await;
            run.apply(Becomes(0, Silent));
            let pause = async {
                pass(pause_seconds).await;
                assert_eq!(run.members[0].is_port_open(), expected == Success(0));
                run.apply(Becomes(0, Up));
            };
            assert_eq!(tokio::join!(waiting.find_user(), pause).0, expected);
            assert_eq!(idle.find_user().await, Success(0));
        });
    }
}

fn service_account_failures(run: &Run) -> usize {
    run.directory.log.borrow().iter().filter(|(_, line)| matches!(line, Logged::ServiceAccountFailed { .. })).count()
}

#[test]
fn a_slow_rejection_of_the_service_account_is_awaited_and_its_password_is_not_tried_again() {
    for (rejection_seconds, members, expected) in [(2, 1, 1), (9, 3, 1), (12, 1, 1), (25, 1, 1), (12, 3, 2)] {
        simulate(Site { rejection_seconds, members, ..Site::of(&[Own]) }.with_service_account(), async |run| {
            pass(20).await;
            run.apply(ChangePassword);
            for second in 0..90 {
                let mut client = run.members[second % members].connect();
                tokio::task::spawn_local(async move { client.bind(&format!("uid=user{second},{BASE}"), OLD).await });
                pass(1).await;
            }
            assert_eq!(service_account_failures(run), expected, "{rejection_seconds} s, {members} members");
        });
    }
}

/// Returns a site that uses server 0, and has two other servers without anonymous access.
fn before_move() -> Site {
    let site = Site { members: 3, cache_ttl_seconds: Some(30), ..Site::of(&[Own; 3]) }.with_service_account();
    [Remove(1), Remove(2), CloseToAnonymous(1), CloseToAnonymous(2)].into_iter().fold(site, Site::after)
}

async fn begin_move(run: &mut Run) {
    pass(10).await;
    for member in 0..run.members.len() {
        log_in(run, member, 0).await;
    }
    for event in [Becomes(0, Refusing), Add(1), Add(2), Remove(0)] {
        run.apply(event);
    }
}

#[test]
fn a_wrong_service_account_password_is_tried_only_once_while_a_reload_waits_to_be_applied() {
    simulate(before_move(), async |run| {
        begin_move(run).await;
        run.apply(ChangePassword);
        pass(70).await;
        run.apply(Remove(2));
        pass(10).await;
        assert!(!run.is_applied());
        run.apply(SavePassword);
        pass(10).await;
        assert!(run.is_applied());
        assert_eq!(service_account_failures(run), 1);
    });
}

#[test]
fn a_rejected_service_account_password_is_not_retried_when_the_new_server_allows_anonymous_reads() {
    simulate(Site { members: 1, ..before_move() }, async |run| {
        run.apply(ChangePassword);
        run.apply(Becomes(0, Refusing));
        run.apply(Becomes(0, Up));
        pass(20).await;
        log_in(run, 0, 0).await;
        assert_eq!(service_account_failures(run), 1);
        run.apply(Add(1));
        run.apply(Remove(0));
        pass(10).await;
        assert!(!run.is_applied());
        run.apply(OpenToAnonymous(1));
        pass(20).await;
        assert!(run.is_applied());
        assert_eq!(service_account_failures(run), 2);
    });
}

#[test]
fn a_reload_that_switches_to_empty_servers_waits_for_their_data_even_if_the_old_server_hides_entries() {
    let events = [CloseToAnonymous(0), Holds(1, Data::Empty), Holds(2, Data::Empty)];
    simulate(events.into_iter().fold(before_move(), Site::after), async |run| {
        begin_move(run).await;
        pass(20).await;
        assert!(!run.is_applied());
        run.apply(Holds(2, Data::Complete));
        pass(15).await;
        assert!(run.is_applied());
    });
}

#[test]
fn a_failed_first_health_check_is_repeated_after_a_second() {
    simulate(Site::of(&[Own]).after(Becomes(0, Refusing)), async |run| {
        run.apply(Becomes(0, Up));
        pass(1).await;
        assert!(run.members[0].settings.load().targets.iter().all(|it| it.plan().has_served));
    });
}
