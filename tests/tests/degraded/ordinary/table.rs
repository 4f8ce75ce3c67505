//! Compares the proxy with haproxy in some scenarios of routine disturbances, with default settings. `make sick-table`
//! runs this.

use std::thread;

use super::day::{Access, Day, Servers};
use super::disturbance::Disturbance;
use super::oracle::Verdict;
use crate::haproxy::Front;

fn days() -> Vec<(&'static str, Day)> {
    let day = |servers, disturbance| Day {
        servers,
        access: Access::Open,
        has_unused_suffix: false,
        is_far: false,
        has_tls: true,
        has_service_account: false,
        has_checks: true,
        has_programs: false,
        disturbances: vec![disturbance],
    };
    let beside_standby = |disturbance| day(Servers::WithReadOnlyStandby, disturbance);
    vec![
        ("the only server pauses for 7 s", day(Servers::One, Disturbance::Pause { seconds: 7 })),
        ("the only server pauses for 20 s", day(Servers::One, Disturbance::Pause { seconds: 20 })),
        ("the primary pauses for 5 s while a pool opens", beside_standby(Disturbance::Pause { seconds: 5 })),
        ("a rolling restart", day(Servers::TwoWritable, Disturbance::RollingRestart)),
        ("the primary is at its limit of connections", beside_standby(Disturbance::ConnectionLimit)),
        ("three phones send old passwords", beside_standby(Disturbance::PasswordChanges)),
        ("the primary hides more", Day { access: Access::StricterPrimary, ..beside_standby(Disturbance::Rush) }),
        ("an unused empty database", Day { has_unused_suffix: true, ..beside_standby(Disturbance::Rush) }),
    ]
}

#[test]
#[ignore = "a measurement, which needs haproxy"]
fn beside_haproxy_the_proxy_is_measured_under_routine_server_disturbances() {
    let days = days();
    let column = |front| {
        thread::scope(|scope| {
            let threads: Vec<_> = days.iter().map(|(_, day)| scope.spawn(move || day.play(front))).collect();
            threads.into_iter().map(|thread| thread.join().unwrap()).collect::<Vec<_>>()
        })
    };
    let (ours, theirs) = (column(Front::Bindproxy), column(Front::Haproxy));
    for (((name, _), ours), theirs) in days.iter().zip(&ours).zip(&theirs) {
        let [ours, theirs] = [ours, theirs].map(|outcome| {
            let is_worse = |(verdict, _): &(&Verdict, _)| !matches!(verdict, Verdict::NoWorse | Verdict::TwinsApart);
            let worse: usize = outcome.tally.iter().filter(is_worse).map(|(_, count)| count).sum();
            format!("{worse} of {}", outcome.tally.values().sum::<usize>())
        });
        println!("| {name} | {ours} | {theirs} |");
    }
    assert_eq!(ours.iter().flat_map(|outcome| &outcome.harm).collect::<Vec<_>>(), [""; 0]);
}
