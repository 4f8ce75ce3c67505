//! Two servers that replicate. Their failures add up.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::guessing::{RIGHT, USER, guess, login_from};
use bindproxy_tests::opendj::OpenDj;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use super::site::{Site, WRITTEN_POLICY, settle};

#[derive(Default)]
struct Guesses(AtomicUsize);

impl Script for Guesses {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(_, password)| password.starts_with("guess")) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
        Ok(server.pass(request)?.octets())
    }
}

fn failures_add_up_directly(servers: &[OpenDj; 2]) {
    let accounts: Vec<_> = (0..10).map(|number| servers[0].add_user(&format!("direct{number}"), RIGHT, &[])).collect();
    settle();
    let mut admins = servers.each_ref().map(OpenDj::admin);
    let mut delays = Vec::new();
    for dn in &accounts {
        for number in 0..5 {
            guess(&servers[number % 2].endpoint(), dn, 0..1);
            let watch = Stopwatch::start();
            while admins[1 - number % 2].values(dn, "pwdFailureTime").len() <= number {
                assert!(!watch.has_reached(PATIENCE), "the failure is not replicated");
            }
            delays.push(watch.elapsed());
        }
        assert!(servers.iter().all(|server| server.locked(dn)));
    }
    delays.sort();
    println!("a failure shows at the other server after {:?} (median), {:?} at most", delays[25], delays[49]);
}

#[test]
#[ignore = "needs a server that `make directories` installs"]
fn all_guesses_for_an_account_go_to_one_of_two_replicas_and_an_unlock_at_either_works() {
    let servers = std::thread::scope(|scope| [(); 2].map(|()| scope.spawn(OpenDj::start)).map(|it| it.join().unwrap()));
    let site = Site::new(&servers[0], "reader");
    servers[0].replicate_with(&servers[1]);
    failures_add_up_directly(&servers);

    let counters = [(); 2].map(|()| Arc::new(Guesses::default()));
    let taps = [0, 1].map(|number| Front::before(servers[number].endpoint(), counters[number].clone()));
    let upstreams =
        Configuration::default().upstream("one", &taps[0].endpoint(), "").upstream("two", &taps[1].endpoint(), "");
    let proxy = (site.reading(upstreams).section("upstreamPolicy", &format!("strategy: RoundRobin, {PATIENT}")))
        .section("softLockout", "")
        .section("lockoutPolicy", WRITTEN_POLICY)
        .start();
    wait::until_true("both surveys", PATIENCE, || proxy.log().matches("the state of accounts can be").count() == 2);
    let front = proxy.endpoint();
    for number in 0..6 {
        let dn = servers[0].add_user(&format!("guessed{number}"), RIGHT, &[]);
        settle();
        for source in 1..=12 {
            assert_eq!(login_from(Ipv4Addr::new(127, 0, 3, source), &front, &dn, &format!("guess-{source}")), 49);
        }
        let mut forwarded = counters.each_ref().map(|guesses| guesses.0.swap(0, Ordering::Relaxed));
        forwarded.sort_unstable();
        assert_eq!(forwarded, [0, 3], "{dn}");

        let server = &servers[number % 2];
        guess(&server.endpoint(), &dn, 0..5);
        assert!(server.locked(&dn));
        server.unlock(&dn);
        settle();
        assert_eq!(login_from(USER, &front, &dn, RIGHT), 0, "{dn}");
    }
}
