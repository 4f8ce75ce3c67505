//! Simulates each kind of server failure once, at the first of two servers and with default settings. `make sick-table`
//! measures haproxy for comparison.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::wait::Stopwatch;

use crate::clients::Clients;
use crate::haproxy::{self, Front};
use crate::server::Server;
use crate::site::{ILLNESSES, Illness, Site};

/// When the server fails: just after the second health check, which is the worst moment for both the proxy and haproxy.
const ONSET: Duration = Duration::from_millis(5_500);

type Start = fn() -> Server;

fn served_again(front: Front, start: Start, illness: Illness) -> Result<Duration, String> {
    let mut servers = [start(), start()];
    let mut site = Site::new(&mut servers, true);
    let (mut proxy, mut haproxy) = (None, None);
    let endpoint = match front {
        Front::Bindproxy => proxy.insert(site.by_upstreams().start()).endpoint(),
        Front::Haproxy => haproxy.insert(haproxy::start(&site)).1.clone(),
    };
    let (watch, clients) = (Stopwatch::start(), Clients::start(endpoint));
    sleep(ONSET.saturating_sub(watch.elapsed()));
    let served = site.suffer(0, illness, &clients);
    let log = proxy.map(|proxy| proxy.log()).or(haproxy.map(|(process, _)| process.log())).unwrap_or_default();
    assert!(!log.contains("ldap/second is DOWN"), "the comparison is unfair: {log}");
    served.map_err(|report| format!("{report}\n{log}"))
}

fn side_by_side<T: Send>(cases: &[(Start, Illness)], play: impl Fn(Start, Illness) -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let play = &play;
        let threads: Vec<_> = cases.iter().map(|&(start, illness)| scope.spawn(move || play(start, illness))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

fn cases() -> Vec<(Start, Illness)> {
    let of_slapd = ILLNESSES.map(|illness| (Server::slapd as Start, illness));
    [&of_slapd[..], &[(Server::server_389, Illness::NoDatabase)]].concat()
}

#[test]
fn clients_are_served_again_after_every_kind_of_fault_at_the_first_server() {
    let outcomes =
        side_by_side(&cases(), |start, illness| Some((illness, served_again(Front::Bindproxy, start, illness).err()?)));
    let unserved: Vec<_> =
        outcomes.into_iter().flatten().map(|(illness, report)| format!("{illness:?}: {report}")).collect();
    assert!(unserved.is_empty(), "{}", unserved.join("\n"));
}

#[test]
#[ignore = "a measurement, which needs haproxy"]
fn beside_haproxy_the_proxys_recovery_time_is_measured_for_each_kind_of_server_failure() {
    let column = |front| {
        side_by_side(&cases(), |start, illness| {
            served_again(front, start, illness).inspect_err(|report| println!("{front:?}, {illness:?}: {report}")).ok()
        })
    };
    let (ours, theirs) = (column(Front::Bindproxy), column(Front::Haproxy));
    let shown = |time: &Option<Duration>| {
        time.map_or_else(|| "not within 30".to_owned(), |it| format!("{:.1}", it.as_secs_f32()))
    };
    for (((_, illness), ours), theirs) in cases().iter().zip(&ours).zip(&theirs) {
        println!("| {illness:?} | {} | {} |", shown(ours), shown(theirs));
    }
    assert!(ours.iter().all(Option::is_some));
}
