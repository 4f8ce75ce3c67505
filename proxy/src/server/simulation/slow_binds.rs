//! Tests binds that a server answers late or never.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use super::client::Response::{self, Disconnected, Success};
use super::run::{Run, pass, simulate};
use super::site::Condition::{Silent, Up};
use super::site::Data::Partial;
use super::site::Event::{Becomes, Holds};
use super::site::Naming::Own;
use super::site::{CORRECT, FIRST_USER, OLD, SERVICE_ACCOUNT, Site};
use crate::codec::code::INVALID_CREDENTIALS;

const REJECTED: Response = Response::Error(INVALID_CREDENTIALS);
const FOR_EVER: Duration = Duration::from_secs(86_400);

/// Returns the servers at which the user's binds have arrived.
fn binds(run: &Run) -> Vec<usize> {
    run.directory.binds.borrow().iter().filter(|(_, name)| name == FIRST_USER).map(|(server, _)| *server).collect()
}

/// Binds like Dovecot, which sends a bind again if its connection is closed.
async fn bind_until_answered(run: &Run, member: usize, password: &str) -> Response {
    for _ in 0..10 {
        let response = run.members[member].connect().bind(FIRST_USER, password).await;
        if response != Disconnected {
            return response;
        }
    }
    Disconnected
}

/// Returns the site with and without health checks, the service account, and soft lockout.
fn variants(site: &Site) -> [Site; 4] {
    [
        site.clone(),
        Site { has_health_checks: false, ..site.clone() },
        site.clone().with_service_account(),
        Site { has_soft_lockout: true, ..site.clone().with_service_account() },
    ]
}

/// The health check's bind with an invented name is just as slow.
fn rejects_after_12_seconds(_: usize, name: &str, password: &str) -> Duration {
    let is_accepted = name.is_empty() || name == SERVICE_ACCOUNT || password == CORRECT;
    Duration::from_secs(if is_accepted { 0 } else { 12 })
}

fn hangs_at_primary(server: usize, name: &str, _: &str) -> Duration {
    if server == 0 && name == FIRST_USER { FOR_EVER } else { Duration::ZERO }
}

#[test]
fn a_slow_rejection_counts_once_with_or_without_a_standby() {
    for site in [Site::of(&[Own]), Site::of(&[Own; 2])].iter().flat_map(variants) {
        for delay in 20..25 {
            simulate(Site { members: 2, ..site.clone() }, async |run| {
                run.directory.backend_delay.set(rejects_after_12_seconds);
                pass(delay).await;
                for typo in ["typo 1", "typo 2"] {
                    let responses = join_all([0, 1].map(|member| bind_until_answered(run, member, typo))).await;
                    assert_eq!(responses, [REJECTED; 2], "{site:?}");
                }
                assert_eq!(binds(run), [0, 0], "{delay} {site:?}");
            });
        }
    }
}

#[test]
fn a_client_that_never_reconnects_survives_a_pause_of_the_only_server() {
    for site in variants(&Site::of(&[Own])) {
        for earlier_password in [CORRECT, OLD] {
            for (idle_seconds, pause_seconds) in [(0, 13), (3, 13), (0, 19), (3, 19)] {
                for searches_first in [false, true] {
                    simulate(site.clone(), async |run| {
                        pass(20).await;
                        let mut client = run.members[0].connect();
                        client.bind(FIRST_USER, earlier_password).await;
                        pass(idle_seconds).await;
                        run.apply(Becomes(0, Silent));
                        let log_in = async {
                            if searches_first {
                                assert_eq!(client.find_user().await, Success(0));
                            }
                            client.bind(FIRST_USER, CORRECT).await
                        };
                        let pause = async {
                            pass(pause_seconds).await;
                            run.directory.change(|site| site.servers[0].condition = Up);
                        };
                        let case =
                            format!("{earlier_password} {idle_seconds} {pause_seconds} {searches_first} {site:?}");
                        assert_eq!(tokio::join!(log_in, pause).0, Success(0), "{case}");
                        assert_eq!(binds(run), [0, 0], "{case}");
                    });
                }
            }
        }
    }
}

#[test]
fn a_bind_waits_two_minutes_in_total_for_a_server_that_answers_other_requests() {
    for site in variants(&Site::of(&[Own])) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.directory.backend_delay.set(hangs_at_primary);
            let bind_after = async |seconds| {
                pass(seconds).await;
                let began = Instant::now();
                let response = run.members[0].connect().bind(FIRST_USER, "typo").await;
                (response, began.elapsed().as_secs())
            };
            assert_eq!(join_all([0, 30].map(bind_after)).await, [(Disconnected, 120); 2], "{site:?}");
            assert_eq!(binds(run), [0, 0]);
            assert!(run.members[0].is_port_open());
        });
    }
}

#[test]
fn a_waiting_bind_is_not_forwarded_after_its_client_has_left() {
    simulate(Site::of(&[Own]), async |run| {
        run.directory.backend_delay.set(|_, _, _| Duration::from_secs(60));
        for _ in 0..5 {
            let mut client = run.members[0].connect();
            assert!(timeout(Duration::from_secs(6), client.bind(FIRST_USER, CORRECT)).await.is_err());
        }
        pass(120).await;
        assert_eq!(binds(run), [0]);
    });
}

#[test]
fn one_client_fails_over_from_a_password_backend_that_hangs() {
    for site in variants(&Site::of(&[Own; 2])) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.directory.backend_delay.set(hangs_at_primary);
            let began = Instant::now();
            assert_eq!(bind_until_answered(run, 0, CORRECT).await, Success(1), "{site:?}");
            assert!(began.elapsed().as_secs() <= 31, "{:?} {site:?}", began.elapsed());
            assert_eq!(binds(run), [0, 1]);
        });
    }
}

#[test]
fn a_server_that_is_slow_to_accept_passwords_stays_skipped_despite_its_late_answers() {
    simulate(Site::of(&[Own; 2]), async |run| {
        pass(20).await;
        run.directory
            .backend_delay
            .set(|server, name, _| Duration::from_secs(if server == 0 && name.starts_with("uid=") { 15 } else { 0 }));
        let log_in = async |number: u64| {
            pass(number).await;
            let name = format!("uid=user{number}");
            match run.members[0].connect().bind(&name, CORRECT).await {
                Disconnected => run.members[0].connect().bind(&name, CORRECT).await,
                response => response,
            }
        };
        let responses = join_all((0..60).map(log_in)).await;
        assert_eq!((&responses[..1], &responses[1..]), (&[Success(0)][..], &[Success(1); 59][..]));
    });
}

#[test]
fn a_lost_bind_delays_a_known_good_password_only_for_the_request_timeout() {
    for site in variants(&Site::of(&[Own])) {
        simulate(Site { members: 2, ..site.clone() }, async |run| {
            pass(20).await;
            assert_eq!(bind_until_answered(run, 0, CORRECT).await, Success(0));
            run.directory.backend_delay.set(hangs_at_primary);
            let mut lost = run.members[0].connect();
            assert!(timeout(Duration::from_secs(1), lost.bind(FIRST_USER, CORRECT)).await.is_err());
            run.directory.backend_delay.set(|_, _, _| Duration::ZERO);
            for limit in [10, 1] {
                let logins = join_all([0, 1, 1].map(|member| bind_until_answered(run, member, CORRECT)));
                assert_eq!(timeout(Duration::from_secs(limit), logins).await, Ok(vec![Success(0); 3]), "{site:?}");
            }
        });
    }
}

#[test]
fn a_rejection_is_cached_even_if_it_arrives_after_the_client_was_disconnected() {
    for site in [Site::of(&[Own]), Site::of(&[Own; 2])].iter().flat_map(variants) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.directory.backend_delay.set(|_, name, _| Duration::from_secs(u64::from(name == FIRST_USER)));
            let mut client = run.members[0].connect();
            let freeze = async {
                tokio::time::sleep(Duration::from_millis(900)).await;
                run.directory.change(|site| site.servers[0].condition = Silent);
            };
            assert_eq!(tokio::join!(client.bind(FIRST_USER, OLD), freeze).0, Disconnected, "{site:?}");
            pass(10).await;
            run.apply(Becomes(0, Up));
            pass(10).await;
            assert_eq!(bind_until_answered(run, 0, OLD).await, REJECTED);
            assert_eq!(binds(run), [0], "{site:?}");
        });
    }
}

#[test]
fn an_identical_bind_does_not_wait_for_a_server_that_is_down_beside_a_standby() {
    simulate(Site { members: 2, ..Site::of(&[Own; 2]) }, async |run| {
        pass(20).await;
        assert_eq!(run.members[0].connect().bind(FIRST_USER, OLD).await, REJECTED);
        run.apply(Becomes(0, Silent));
        let began = Instant::now();
        let responses = join_all([0, 1].map(|member| bind_until_answered(run, member, CORRECT))).await;
        assert_eq!(responses, [Success(1); 2]);
        assert!(began.elapsed().as_secs() <= 18, "{:?}", began.elapsed());
    });
}

#[test]
fn a_client_that_binds_as_its_service_account_first_fails_over_from_a_password_backend_that_hangs() {
    for site in variants(&Site::of(&[Own; 2])) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            let hangs = |server, name: &str, _: &str| {
                if server == 0 && name.starts_with("uid=mail") { FOR_EVER } else { Duration::ZERO }
            };
            run.directory.backend_delay.set(hangs);
            for user in ["uid=mail1", "uid=mail2"] {
                for expected in [Disconnected, Success(1)] {
                    let mut client = run.members[0].connect();
                    assert_eq!(client.bind("uid=dovecot", CORRECT).await, Success(0), "{site:?}");
                    assert_eq!(client.bind(user, CORRECT).await, expected, "{site:?}");
                }
            }
            pass(30).await;
            assert_eq!(run.members[0].connect().bind("uid=mail3", CORRECT).await, Success(1), "{site:?}");
        });
    }
}

#[test]
fn one_slow_second_factor_does_not_send_other_clients_to_the_standby() {
    for (pause, server_of_retry) in [(1, 1), (10, 0)] {
        simulate(Site::of(&[Own; 2]), async |run| {
            pass(20).await;
            run.directory.backend_delay.set(|_, name, _| Duration::from_secs(if name == FIRST_USER { 35 } else { 0 }));
            assert_eq!(run.members[0].connect().bind(FIRST_USER, CORRECT).await, Disconnected);
            run.directory.backend_delay.set(|_, _, _| Duration::ZERO);
            pass(pause).await;
            for (name, server) in [("uid=other", 0), (FIRST_USER, server_of_retry), ("uid=other", 0)] {
                assert_eq!(run.members[0].connect().bind(name, CORRECT).await, Success(server), "{pause} {name}");
            }
        });
    }
}

#[test]
fn three_slow_rejections_at_once_are_not_repeated_at_the_standby() {
    for site in variants(&Site::of(&[Own; 2])) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.directory.backend_delay.set(rejects_after_12_seconds);
            let mistype = async |name| run.members[0].connect().bind(name, "typo").await;
            assert_eq!(join_all(["uid=a", "uid=b", "uid=c"].map(mistype)).await, [REJECTED; 3], "{site:?}");
        });
    }
}

#[test]
fn identical_binds_do_not_lock_an_account_whose_known_good_password_is_now_rejected_slowly() {
    for site in variants(&Site::of(&[Own])) {
        simulate(Site { members: 2, rejection_seconds: 12, ..site.clone() }, async |run| {
            pass(20).await;
            assert_eq!(bind_until_answered(run, 0, CORRECT).await, Success(0));
            run.directory.set_password(FIRST_USER, "new");
            pass(20).await;
            let logins = join_all((0..8).map(|number| bind_until_answered(run, number % 2, CORRECT)));
            assert_eq!(logins.await, [REJECTED; 8], "{site:?}");
            assert_eq!(binds(run), [0; 3], "one login and two failures: {site:?}");
        });
    }
}

#[test]
fn a_first_login_does_not_wait_for_repeated_slow_rejections_of_a_missing_service_account() {
    let site = Site { has_soft_lockout: true, rejection_seconds: 12, ..Site::of(&[Own]).with_service_account() };
    // The logins of the service account are 17 seconds apart.
    for seconds in 30..50 {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.apply(Holds(0, Partial));
            pass(seconds).await;
            let login = timeout(Duration::from_secs(3), bind_until_answered(run, 0, CORRECT));
            assert_eq!(login.await, Ok(Success(0)), "after {seconds} s");
        });
    }
}

#[test]
fn a_lost_typo_delays_a_first_login_only_for_the_request_timeout() {
    for site in variants(&Site::of(&[Own])) {
        simulate(site.clone(), async |run| {
            pass(20).await;
            run.directory
                .backend_delay
                .set(|_, _, password| if password == "typo" { FOR_EVER } else { Duration::ZERO });
            let mut lost = run.members[0].connect();
            assert!(timeout(Duration::from_secs(1), lost.bind(FIRST_USER, "typo")).await.is_err());
            let login = timeout(Duration::from_secs(10), bind_until_answered(run, 0, CORRECT));
            assert_eq!(login.await, Ok(Success(0)), "{site:?}");
        });
    }
}
