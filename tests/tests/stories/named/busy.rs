//! Soft lockout allows only a few logins of an account to be in flight at once. Here, logins arrive faster than that
//! limit can serve them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::slapd::{self, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::load::{SlowLogins, under_load};
use crate::directory::{Directory, openldap};
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

/// The number of concurrent logins that soft lockout allows for an account at a lockout threshold of 5.
const ROOM: usize = 3;

/// Adds the user with the password "right", and starts the proxies in front of it.
fn start(slapd: &Slapd, user: &str, threshold: u32, members: usize, front: &Front) -> Proxies {
    let setup = Setup { members, ..Setup::under(Policy::for_good(threshold)) };
    Directory::add_user(slapd, &mut slapd.admin(), user, "right", Some(setup.policy));
    let proxies =
        Proxies::start(&setup, Kind::OpenLdap, &[front.endpoint()], &Slapd::dn(&Rights::Full.service_account()));
    wait::until_true("the survey", PATIENCE, || proxies.say_safe());
    proxies
}

/// Logs in twenty times at once, as a browser does at a site with Basic authentication. Returns the result codes.
fn open_page(proxies: &Proxies, dn: &str) -> Vec<u32> {
    let connections: Vec<_> = (0..20).map(|_| proxies.member(0).endpoint().connect()).collect();
    thread::scope(|scope| {
        let requests: Vec<_> =
            connections.into_iter().map(|mut it| scope.spawn(move || it.bind(dn, "right"))).collect();
        requests.into_iter().map(|request| request.join().unwrap()).collect()
    })
}

fn warnings(proxies: &Proxies, member: usize) -> usize {
    const WARNING: &str = "a change of its password could lock it; exempt it";
    proxies.member(member).log().lines().filter(|line| line.contains(WARNING)).count()
}

#[test]
fn a_browsers_burst_of_logins_for_one_account_is_forwarded_concurrently_without_an_alert() {
    let slapd = &openldap::start(Settings::default());
    let (front, logins) = SlowLogins::before(slapd, "browsing", 100);
    let proxies = start(slapd, "browsing", 5, 1, &front);
    for _page in 0..2 {
        assert_eq!(open_page(&proxies, &Slapd::dn("browsing")), [0; 20]);
    }
    assert!(logins.peak() > ROOM, "{} were in flight", logins.peak());
    assert_eq!((proxies.too_many_logins(), proxies.say_safe(), warnings(&proxies, 0)), (0.0, true, 0));
}

/// Sets a new password just before the success of a slow login reaches the proxy.
struct ChangeAfterLogin {
    slapd: &'static Slapd,
    is_armed: AtomicBool,
}

impl Script for ChangeAfterLogin {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?.octets();
        if let Some((name, _)) = request.login().filter(|(name, _)| name.contains("unlucky")) {
            sleep(Duration::from_millis(300));
            if self.is_armed.swap(false, Ordering::Relaxed) {
                assert_eq!(self.slapd.admin().ask(&self.slapd.new_password(&name, None, "next")).code(), 0);
            }
        }
        Ok(answers)
    }
}

#[test]
fn a_burst_of_logins_that_fails_because_of_a_password_change_is_reported_as_a_lockout_risk() {
    let slapd = openldap::shared();
    let script = Arc::new(ChangeAfterLogin { slapd, is_armed: AtomicBool::new(false) });
    let (front, dn) = (Front::before(slapd.endpoint(), script.clone()), Slapd::dn("unlucky"));
    let proxies = start(slapd, "unlucky", 5, 1, &front);
    assert_eq!(login(&proxies.member(0).endpoint(), &dn, "right"), 0);
    script.is_armed.store(true, Ordering::Relaxed);
    assert_eq!(open_page(&proxies, &dn).iter().filter(|code| **code == 0).count(), 1);
    // On an overloaded machine, the other requests may arrive too late to be sent together right after the first.
    let was_burst = slapd.failures(&dn) > ROOM;
    assert_eq!((proxies.too_many_logins() > 0.0, !proxies.say_safe()), (was_burst, was_burst));
}

#[test]
fn many_concurrent_logins_of_one_account_are_not_queued_but_are_reported_as_a_lockout_risk() {
    let slapd = &openldap::start(Settings::default());
    let (front, logins) = SlowLogins::before(slapd, "serving", 40);
    let (proxies, dn) = (start(slapd, "serving", 5, 3, &front), Slapd::dn("serving"));
    let work = |client| assert_eq!(login(&proxies.member(client).endpoint(), &dn, "right"), 0);
    under_load(24, work, |more| {
        more(100);
        assert!(logins.peak() > ROOM, "{} were in flight", logins.peak());
        wait::until_true("a warning at each member", PATIENCE * 6, || (0..3).all(|it| warnings(&proxies, it) > 0));
    });
    assert!(proxies.too_many_logins() > 0.0 && !proxies.say_safe());
    assert_eq!([0, 1, 2].map(|member| warnings(&proxies, member)), [1; 3]);
}

#[test]
fn concurrent_logins_of_the_root_dn_are_not_queued() {
    let slapd = &openldap::start(Settings::default());
    let (front, logins) = SlowLogins::before(slapd, slapd::ADMIN, 40);
    let proxies = start(slapd, "beside-root", 5, 3, &front);
    let work = |client| assert_eq!(login(&proxies.member(client).endpoint(), slapd::ADMIN, slapd::ADMIN_PASSWORD), 0);
    under_load(24, work, |more| more(100));
    assert!(logins.peak() > ROOM, "{} were in flight", logins.peak());
}

/// Three members may have three logins in flight, and a threshold of 3 locks the account if they all fail.
#[test]
fn with_as_many_members_as_the_lockout_threshold_a_lockout_risk_is_reported_only_under_concurrent_logins() {
    let slapd = &openldap::start(Settings::default());
    let (front, _) = SlowLogins::before(slapd, "crowded", 20);
    let (proxies, dn) = (start(slapd, "crowded", 3, 3, &front), Slapd::dn("crowded"));
    let work = |member| {
        assert_eq!(login(&proxies.member(member).endpoint(), &dn, "right"), 0);
        sleep(Duration::from_millis(80));
    };
    (0..12).for_each(work);
    assert!(proxies.say_safe());
    under_load(3, work, |_| {
        let says_unsafe = |member| proxies.member(member).metric("bindproxy_lockout_safe", &[]) == 0.0;
        wait::until_true("each member to say that it is not safe", PATIENCE * 6, || (0..3).all(says_unsafe));
        wait::until_true("a warning at each member", PATIENCE, || (0..3).all(|it| warnings(&proxies, it) > 0));
    });
    assert!(proxies.too_many_logins() > 0.0);
    assert_eq!([0, 1, 2].map(|member| warnings(&proxies, member)), [1; 3]);
}
