//! Many clients keep trying to log in while all servers are silent. `make outage` runs this.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use crate::server::{PERSONS, RIGHT, Server};
use crate::site::Site;

const CLIENTS: usize = 1_000;
const BETWEEN_LOGINS: Duration = Duration::from_secs(5);

/// Returns the proxy's peak number of open files and peak resident bytes during the given number of seconds.
fn peak(proxy: &Proxy, seconds: u32) -> (usize, u64) {
    (0..4 * seconds).fold((0, 0), |(files, bytes), _| {
        sleep(Duration::from_millis(250));
        let open = std::fs::read_dir(format!("/proc/{}/fd", proxy.process().id())).unwrap().count();
        (files.max(open), bytes.max(proxy.process().resident_bytes()))
    })
}

#[test]
#[ignore = "a measurement of three minutes"]
fn a_long_silence_of_all_servers_does_not_accumulate_sockets_or_memory() {
    let mut servers = [Server::slapd(), Server::slapd()];
    let site = Site::new(&mut servers, true);
    let (proxy, clock) = (site.by_upstreams().start(), Stopwatch::start());
    let (is_over, last_failure, logins) = (AtomicBool::new(false), Mutex::new(Duration::ZERO), AtomicU64::new(0));
    let client = |number: usize| {
        sleep(BETWEEN_LOGINS * number as u32 / CLIENTS as u32);
        while !is_over.load(Ordering::Relaxed) {
            let result = proxy.endpoint().try_connect().ok().and_then(|mut connection| {
                connection.set_patience(Duration::from_secs(120));
                connection.try_bind(&Slapd::dn(&format!("person-{}", number % PERSONS)), RIGHT)
            });
            match result {
                Some(0) => _ = logins.fetch_add(1, Ordering::Relaxed),
                Some(_) | None => *last_failure.lock() = clock.elapsed(),
            }
            sleep(BETWEEN_LOGINS);
        }
    };
    let (peaks, returned) = thread::scope(|scope| {
        (0..CLIENTS).for_each(|number| drop(scope.spawn(move || client(number))));
        let before = peak(&proxy, 10);
        site.servers.iter().for_each(|server| server.process().freeze());
        let silent = [peak(&proxy, 60), peak(&proxy, 60)];
        site.servers.iter().for_each(|server| server.process().thaw());
        let returned = clock.elapsed();
        logins.store(0, Ordering::Relaxed);
        let after = peak(&proxy, 20);
        is_over.store(true, Ordering::Relaxed);
        ([before, silent[0], silent[1], after], returned)
    });
    for (time, (files, bytes)) in ["before", "first minute", "second minute", "after"].into_iter().zip(peaks) {
        println!("{time}: at most {files} open files and {} MiB", bytes >> 20);
    }
    let (recovery, logins) = (last_failure.into_inner().saturating_sub(returned), logins.into_inner());
    println!("the last login failed {recovery:.1?} after the return, and {logins} succeeded");
    let [_, first, second, _] = peaks;
    // While requests wait, each has its own client socket and a connection attempt to each server.
    assert!(first.0 <= 3 * CLIENTS + 100 && second.0 <= CLIENTS && second.1 <= first.1 * 11 / 10, "{peaks:?}");
    assert!(recovery <= Duration::from_secs(10) && logins >= CLIENTS as u64);
}
