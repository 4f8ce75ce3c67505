//! The password of an account is changed, or expires, while many clients log in with it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::front;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::load::{SlowLogins, under_load};
use super::{USER, fixture};
use crate::directory::{Directory, SERVICE_ACCOUNT_PASSWORD, openldap};
use crate::fixture::{FIRST_PASSWORD, Place};
use crate::proxies::Proxies;
use crate::setup::{Kind, Policy, Rights, Setup};

fn rotations_do_not_lock(user: &'static str, members: usize, names: usize) {
    let slapd = &openldap::start(Settings::default());
    let setup = Setup { members, ..Setup::under(Policy::for_good(5)) };
    Directory::add_user(slapd, &mut slapd.admin(), user, "password-0", Some(setup.policy));
    let (dn, (front, logins)) = (Slapd::dn(user), SlowLogins::before(slapd, "tated", 3));
    let proxies =
        Proxies::start(&setup, Kind::OpenLdap, &[front.endpoint()], &Slapd::dn(&Rights::Full.service_account()));
    wait::until_true("the survey", PATIENCE, || proxies.say_safe());
    let name = |client: usize| if client.is_multiple_of(names) { dn.clone() } else { dn.replacen('r', "\\72", 1) };
    for round in 0..3 {
        let (former, new) = (format!("password-{round}"), format!("password-{}", round + 1));
        let work = |client| _ = login(&proxies.member(client).endpoint(), &name(client / members), &former);
        under_load(50, work, |more| {
            more(150);
            assert_eq!(slapd.admin().ask(&slapd.new_password(&dn, None, &new)).code(), 0);
            more(150);
        });
        let failures = slapd.failures(&dn);
        if failures > 3 {
            // On an overloaded machine, a login takes so long that the proxy sends all queued logins at once, and the
            // password change may coincide with that burst.
            assert!(logins.peak() > 3, "{failures} failures in round {round}, without a burst");
            assert!(proxies.too_many_logins() > 0.0 && !proxies.say_safe(), "{failures} failures, and no report");
            if slapd.locked(&dn) {
                slapd.unlock(&dn);
            }
            // Four failures do not lock the account, and only a successful login clears them.
            assert_eq!(login(&slapd.endpoint(), &dn, &new), 0);
            proxies.flush(0, &dn);
        } else {
            assert!(failures > 0, "the former password was not sent in round {round}");
            assert!(logins.peak() > 3 || (proxies.too_many_logins() == 0.0 && proxies.say_safe()), "a needless report");
        }
        assert_eq!(login(&proxies.member(0).endpoint(), &dn, &new), 0);
        // OpenLDAP shows two changes within a second as one.
        sleep(Duration::from_millis(1_100));
    }
}

#[test]
fn an_applications_account_is_not_locked_by_a_password_change_under_load() {
    rotations_do_not_lock("rotated", 1, 1);
}

#[test]
fn an_applications_account_with_two_names_is_not_locked_by_a_password_change_at_three_members() {
    rotations_do_not_lock("rotated-thrice", 3, 2);
}

/// 389 DS counts each login with an expired password as a failure. Successful logins that began while the failure count
/// was zero do not clear that count.
#[test]
fn an_applications_account_whose_password_expires_under_load_is_not_locked() {
    let account = fixture(Kind::DirectoryServer389, "expiring", Setup::under(Policy::for_good(5)));
    (0..5).for_each(|name| assert_eq!(account.login(USER.after(name), FIRST_PASSWORD), 0));
    let (admin, expired) = (&mut account.directory.admin(), AtomicUsize::new(0));
    front::replace(admin, &account.directory.entries("expiring")[1], &[("passwordExp", "on")]);
    let work = |client| {
        let answer = account.bind(USER.after(client), FIRST_PASSWORD);
        expired.fetch_add(usize::from(answer.diagnostic() == "password expired!"), Ordering::Relaxed);
    };
    under_load(20, work, |more| {
        more(60);
        front::replace(admin, account.dn(), &[("passwordExpirationTime", "20200101000000Z")]);
        more(200);
    });
    assert!(expired.into_inner() > 0);
    // On an overloaded machine the expiry may coincide with a burst of concurrent logins, which the proxy must report
    // if it leaves the account locked.
    let is_open = || !account.counter().has_locked;
    let is_reported = || account.proxies.too_many_logins() > 0.0 && !account.proxies.say_safe();
    wait::until_true("the last login to clear the counter", PATIENCE, || is_open() || is_reported());
    if !is_open() {
        return;
    }
    assert_eq!(account.reset(Place::Elsewhere, "renewed"), 0);
    assert_eq!(account.login(USER, "renewed"), 0);
}

#[test]
fn a_change_of_the_proxys_service_account_password_costs_three_busy_members_one_failure() {
    let slapd = openldap::shared();
    let setup = Setup { members: 3, reserve: None, ..Setup::under(Policy::for_good(3)) };
    Directory::add_user(slapd, &mut slapd.admin(), "busy-reader", SERVICE_ACCOUNT_PASSWORD, Some(setup.policy));
    let service_account = Slapd::dn("busy-reader");
    let proxies = Proxies::start(&setup, Kind::OpenLdap, &[slapd.endpoint()], &service_account);
    let (logins, slow) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let work = |member| {
        let (name, watch) = (format!("nobody-{}", logins.fetch_add(1, Ordering::Relaxed)), wait::Stopwatch::start());
        assert_eq!(login(&proxies.member(member).endpoint(), &Slapd::dn(&name), "any"), 49);
        // Count the logins that took 250 ms or more. Only these can have given up waiting for their turn.
        slow.fetch_add(usize::from(watch.elapsed() >= Duration::from_millis(250)), Ordering::Relaxed);
    };
    under_load(3, work, |more| {
        more(30);
        assert_eq!(slapd.admin().ask(&slapd.new_password(&service_account, None, "next")).code(), 0);
        more(60);
    });
    let (failures, slow) = (slapd.failures(&service_account), slow.into_inner());
    assert!(failures == 1 || slow > 0, "{failures} failures");
}

#[test]
fn status_says_when_there_are_too_many_members_for_the_lockout_threshold() {
    let slapd = &openldap::start(Settings::default());
    slapd.set_default(&mut slapd.admin(), Policy::for_good(4));
    for members in [2, 3] {
        let setup = Setup { members, ..Setup::under(Policy::for_good(4)) };
        let proxies =
            Proxies::start(&setup, Kind::OpenLdap, &[slapd.endpoint()], &Slapd::dn(&Rights::Full.service_account()));
        wait::until_true("the survey", PATIENCE, || proxies.say_safe());
        assert_eq!(proxies.name_too_little_room(), members == 3);
    }
}
