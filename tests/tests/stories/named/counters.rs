//! Cases in which the failure count that the proxy reads is not the one that locks the account.

use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::stale_device::login;

use super::{ATTACKER, USER, fixture};
use crate::directory::{self, openldap};
use crate::fixture::{FIRST_PASSWORD, Fixture, Way};
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

#[test]
fn soft_lockout_counts_the_failures_at_all_controllers_behind_one_address_together() {
    let domain = directory::of(Kind::ThreeControllers);
    let (setup, mut admin, controllers) = (Setup::under(Policy::for_good(5)), domain.admin(), domain.servers());
    domain.add_user(&mut admin, "balanced", "right", Some(setup.policy));
    let (dn, balancer) = (domain.dn("balanced"), Forwarder::start(controllers[1].socket_address()));
    let service_account = domain.dn(&Rights::Full.service_account());
    let proxies = Proxies::start(&setup, domain.kind(), &[balancer.endpoint()], &service_account);
    let (front, mut staying) = (proxies.member(0).endpoint(), Vec::new());
    for number in 0..8 {
        balancer.point_at(controllers[1 + number % 2].socket_address());
        let mut attacker = front.connect_from(Ipv4Addr::new(127, 0, 1, 1 + number as u8));
        assert_eq!(attacker.bind(&dn, format!("guess-{number}")), 49);
        // These clients occupy the idle directory connections of both worker threads, so the next guess needs a new
        // connection.
        for worker in 0..2 {
            let (user, mut client) = (format!("staying-{number}-{worker}"), front.connect());
            domain.add_user(&mut admin, &user, "right", None);
            assert_eq!(client.bind(&domain.dn(&user), "right"), 0);
            staying.push(client);
        }
    }
    assert!(balancer.connections() >= 8, "otherwise this test shows nothing");
    let counter = domain.counter(&mut admin, &dn, setup.policy);
    assert_eq!((counter.failures, counter.has_locked), (3, false));
}

/// As on Debian, this slapd has no `cn=Monitor` that would tell its time.
fn with_clock(clock_lead: i32, members: usize, story: impl FnOnce(&Fixture<'_>)) {
    let slapd = openldap::start(Settings { clock_lead, ..Settings::default() });
    let policy = Policy { window_seconds: Some(120), ..Policy::for_good(5) };
    story(&Fixture::set(&slapd, "clock", Setup { members, ..Setup::under(policy) }));
}

#[test]
fn guesses_do_not_lock_while_the_clock_of_slapd_is_behind() {
    with_clock(-300, 3, |fixture| {
        (0..3).for_each(|round| fixture.spend_budget(round));
        assert_eq!(fixture.counter().failures, 3);
    });
}

#[test]
fn one_failure_reveals_the_servers_clock_offset_so_that_failures_that_bypass_the_proxy_count() {
    with_clock(-300, 1, |fixture| {
        assert_eq!(fixture.login(ATTACKER, "first"), 49);
        (0..3).for_each(|_| assert_eq!(login(&fixture.directory.servers()[0], fixture.dn(), "elsewhere"), 49));
        fixture.spend_budget(0);
        assert_eq!(fixture.counter().failures, 4);
    });
}

#[test]
fn an_unlock_is_seen_whatever_the_clock_of_slapd_says() {
    for clock_lead in [-300, 300] {
        with_clock(clock_lead, 1, |fixture| {
            fixture.spend_budget(0);
            // slapd removes the failures only together with a lock.
            front::replace(&mut fixture.directory.admin(), fixture.dn(), &[("pwdAccountLockedTime", "000001010000Z")]);
            fixture.unlock();
            assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
        });
    }
}

#[test]
fn a_bind_that_could_lock_the_account_is_reported_as_unprotected_while_the_clock_offset_is_unknown() {
    with_clock(-300, 1, |fixture| {
        (0..4).for_each(|_| assert_eq!(login(&fixture.directory.servers()[0], fixture.dn(), "elsewhere"), 49));
        assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
        assert_eq!(fixture.proxies.unprotected("last_attempt"), 1.0);
    });
}

#[test]
fn a_restart_does_not_prolong_throttling_where_only_the_first_failure_has_a_timestamp() {
    let setup = Setup::under(Policy { lock_seconds: Some(3), ..Policy::for_good(9) });
    let mut fixture = fixture(Kind::DirectoryServer389, "undated", Setup { reserve: Some(6), ..setup });
    (1..=3).for_each(|source| assert_eq!(fixture.login(Way { source, ..ATTACKER }, &format!("guess-{source}")), 49));
    sleep(Duration::from_secs(5));
    fixture.proxies.restart(0);
    assert_eq!((fixture.counter().failures, fixture.login(USER, FIRST_PASSWORD)), (3, 0));
}
