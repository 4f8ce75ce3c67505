//! Each way to fail once, at the first of two servers and with default settings. `make sick-table` adds haproxy.

use std::process::Command;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::process::Process;
use bindproxy_tests::wait::{PATIENCE, Stopwatch};

use crate::clients::Clients;
use crate::server::Server;
use crate::site::{ILLNESSES, Illness, Site};

/// Just after the second check, which is the worst moment for both.
const ONSET: Duration = Duration::from_millis(5_500);

#[derive(Clone, Copy, Debug)]
enum Front {
    Bindproxy,
    Haproxy,
}

type Start = fn() -> Option<Server>;

/// Returns `None` if the servers are not installed.
fn served_again(front: Front, start: Start, illness: Illness) -> Option<Result<Duration, String>> {
    let mut servers = [start()?, start()?];
    let mut site = Site::new(&mut servers, true)?;
    let (mut proxy, mut haproxy) = (None, None);
    let endpoint = match front {
        Front::Bindproxy => proxy.insert(site.by_upstreams().start()).endpoint(),
        Front::Haproxy => haproxy.insert(start_haproxy(&site)).1.clone(),
    };
    let (watch, clients) = (Stopwatch::start(), Clients::start(endpoint));
    sleep(ONSET.saturating_sub(watch.elapsed()));
    let served = site.suffer(0, illness, &clients);
    let log = proxy.map(|proxy| proxy.log()).or(haproxy.map(|(process, _)| process.log())).unwrap_or_default();
    assert!(!log.contains("ldap/second is DOWN"), "the comparison is unfair: {log}");
    Some(served.map_err(|report| format!("{report}\n{log}")))
}

/// It has the proxy's default times and thresholds, and ends the sessions of a server that is down.
fn start_haproxy(site: &Site<'_>) -> (Process, Endpoint) {
    let (address, name) = (ports::free_address(), site.server_name());
    let [first, second] = [0, 1].map(|number| {
        format!("{} ca-file {}", site.lines[number].address, site.servers[number].ldaps().ca_file.unwrap().display())
    });
    let text = format!(
        "listen ldap\n bind {address}\n mode tcp\n option ldap-check\n option redispatch 1\n retries 3\n timeout connect 3s\n \
         timeout check 3s\n timeout client 1h\n timeout server 1h\n balance first\n default-server check inter 5s fall 3 rise 2 \
         on-marked-down shutdown-sessions ssl verify required verifyhost {name}\n \
         server first {first}\n server second {second}\n"
    );
    let mut command = Command::new("haproxy");
    command.args(["-db", "-f"]).arg(site.scratch.write("haproxy.cfg", text));
    let (mut process, endpoint) =
        (Process::start("haproxy", &mut command, &site.scratch.join("log")), Endpoint::tcp(address));
    process.wait_until("accepting connections", PATIENCE, || endpoint.try_connect().is_ok());
    (process, endpoint)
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
fn clients_are_served_again_whatever_the_first_server_has() {
    let outcomes = side_by_side(&cases(), |start, illness| {
        Some((illness, served_again(Front::Bindproxy, start, illness)?.err()?))
    });
    let unserved: Vec<_> =
        outcomes.into_iter().flatten().map(|(illness, report)| format!("{illness:?}: {report}")).collect();
    assert!(unserved.is_empty(), "{}", unserved.join("\n"));
}

#[test]
#[ignore = "a measurement, which needs haproxy"]
fn beside_haproxy() {
    let column = |front| {
        side_by_side(&cases(), |start, illness| {
            served_again(front, start, illness)
                .unwrap()
                .inspect_err(|report| println!("{front:?}, {illness:?}: {report}"))
                .ok()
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
