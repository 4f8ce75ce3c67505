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

/// More than the default guess limit allows.
const GUESSES: usize = 60;
/// The last part of the address from which the guesses come.
const ATTACKER: u8 = 1;

/// Counts the proxy's reads of one account until its user's bind arrives, and holds these reads while `gate` is locked.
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

/// Sends the right password from `host` while all guesses are waiting. Returns its result code, and the reads of the
/// account that have come before it.
fn login_behind_guesses(user: &str, has_logged_in: bool, host: u8) -> (u32, usize) {
    let slapd = openldap::shared();
    let (setup, dn) = (Setup::under(Policy::for_good(5)), Slapd::dn(user));
    Directory::add_user(slapd, &mut slapd.admin(), user, "right", Some(setup.policy));
    let reads = Arc::new(Reads { dn: dn.clone(), gate: RwLock::new(()), all: 0.into(), before_login: 0.into() });
    let front = Front::before(slapd.endpoint(), reads.clone());
    let proxies =
        Proxies::start(&setup, Kind::OpenLdap, &[front.endpoint()], &Slapd::dn(&Rights::Full.service_account()));
    let proxy = proxies.member(0);
    let login =
        |host, password: &str| proxy.endpoint().connect_from(Ipv4Addr::new(127, 0, 1, host)).bind(&dn, password);
    let looked_up = || proxy.metric("bindproxy_cache_lookups_total", &[("result", "miss")]) as usize;
    if has_logged_in {
        assert_eq!(login(2, "right"), 0);
    }
    assert_eq!(["one", "two"].map(|guess| login(ATTACKER, guess)), [49; 2]);
    let earlier = looked_up();
    let have_come = |binds| wait::until_true("the binds to wait", PATIENCE, || looked_up() >= earlier + binds);
    let code = thread::scope(|scope| {
        let held = reads.gate.write();
        reads.all.store(0, Ordering::SeqCst);
        for guess in 0..GUESSES {
            scope.spawn(move || assert_eq!(login(ATTACKER, &format!("guess-{guess}")), 49));
        }
        have_come(GUESSES);
        let right = scope.spawn(|| login(host, "right"));
        have_come(GUESSES + 1);
        drop(held);
        right.join().unwrap()
    });
    (code, reads.before_login.load(Ordering::SeqCst))
}

#[test]
fn the_user_does_not_wait_behind_all_guesses_of_another_source() {
    let (code, reads) = login_behind_guesses("flooded", false, 2);
    assert_eq!(code, 0);
    assert!((2..20).contains(&reads), "{reads} reads");
}

#[test]
fn the_last_working_password_must_wait_behind_queued_guesses_from_the_same_source() {
    let (code, _) = login_behind_guesses("overtaken", true, ATTACKER);
    assert_eq!(code, 49);
}
