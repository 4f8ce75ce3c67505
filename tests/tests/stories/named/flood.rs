//! One source sends many guesses at once.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};
use parking_lot::RwLock;

use crate::directory::{Directory, openldap};
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

const GUESSES: usize = 40;

/// Counts the reads of one account until its owner's bind, and holds them while `gate` is locked.
struct Reads {
    dn: String,
    gate: RwLock<()>,
    all: AtomicUsize,
    before_login: AtomicUsize,
}

impl Script for Reads {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(_, password)| password == "right") {
            self.before_login.store(self.all.load(Ordering::SeqCst), Ordering::SeqCst);
        } else if request.parts().first() == Some(&self.dn.as_bytes()) {
            drop(self.gate.read());
            self.all.fetch_add(1, Ordering::SeqCst);
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn the_owner_does_not_wait_behind_all_guesses_of_another_source() {
    let Some(slapd) = openldap::shared() else { return };
    let (setup, dn) = (Setup::under(Policy::for_good(5)), Slapd::dn("flooded"));
    Directory::add_user(slapd, &mut slapd.admin(), "flooded", "right", Some(setup.policy));
    let reads = Arc::new(Reads { dn: dn.clone(), gate: RwLock::new(()), all: 0.into(), before_login: 0.into() });
    let front = Front::before(slapd.endpoint(), reads.clone());
    let proxies = Proxies::start(&setup, Kind::OpenLdap, &[front.endpoint()], &Slapd::dn(&Rights::Full.reader()));
    let proxy = proxies.member(0);
    let login =
        |host, password: &str| proxy.endpoint().connect_from(Ipv4Addr::new(127, 0, 1, host)).bind(&dn, password);
    let have_come = |binds: usize| {
        let looked_up = || proxy.metric("bindproxy_cache_lookups_total", &[("result", "miss")]);
        wait::until_true("the binds to wait", PATIENCE, || looked_up() >= binds as f64);
    };
    assert_eq!(["one", "two"].map(|guess| login(1, guess)), [49; 2]);
    thread::scope(|scope| {
        let held = reads.gate.write();
        reads.all.store(0, Ordering::SeqCst);
        for guess in 0..GUESSES {
            scope.spawn(move || assert_eq!(login(1, &format!("guess-{guess}")), 49));
        }
        have_come(2 + GUESSES);
        scope.spawn(|| assert_eq!(login(2, "right"), 0));
        have_come(3 + GUESSES);
        drop(held);
    });
    let before_login = reads.before_login.load(Ordering::SeqCst);
    assert!((2..GUESSES / 2).contains(&before_login), "{before_login} reads");
}
