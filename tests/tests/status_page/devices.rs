//! The page names the devices that exist, and no others.

use std::thread;
use std::time::Duration;

use bindproxy_tests::front;
use bindproxy_tests::guessing::{ATTACKER, RIGHT, USER, login_from};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::desk::{Desk, fetch, site};

fn reading(slapd: &Slapd) -> Configuration {
    Configuration::in_front_of(&slapd.endpoint()).section("directory", "")
}

#[test]
fn the_page_shows_that_the_user_can_log_in_and_that_a_phone_sends_an_old_password_despite_typos() {
    let (site, _) = site();
    site.set_policy(&[("pwdMaxFailure", "10")]);
    let desk = Desk::open(reading(&site.slapd), "");
    let front = desk.proxy.endpoint();
    for (user, phone) in [("together", USER), ("apart", ATTACKER)] {
        let dn = site.add_account(user);
        let poll = || (0..3).for_each(|_| assert_eq!(login_from(phone, &front, &dn, "old"), 49));
        poll();
        (0..4).for_each(|typo| assert_eq!(login_from(USER, &front, &dn, &format!("typo {typo}")), 49));
        let (page, device) = (format!("/status?name={user}"), format!("Find the device. It connects from {phone}."));
        desk.read(&page);
        let ongoing = format!("{user} can log in. Someone is trying different passwords. One device still sends");
        desk.assert_shows(&[&ongoing, &device], &[]);

        assert_eq!(login_from(USER, &front, &dn, RIGHT), 0);
        poll();
        desk.read(&page);
        let ended = format!("{user} can log in. Someone tried different passwords, most recently");
        desk.assert_shows(&[&ended, "One device still sends an old password.", &device], &["is trying"]);
    }
}

#[test]
fn a_password_that_was_tried_before_it_was_set_is_not_reported_as_a_devices_old_password() {
    let (site, _) = site();
    let desk = Desk::open(reading(&site.slapd), "");
    let front = desk.proxy.endpoint();
    for (user, earlier, later) in
        [("early", &[][..], &[][..]), ("typist", &["typo"], &["slip"]), ("phoner", &["old", "old"], &["old", "old"])]
    {
        let dn = site.add_account(user);
        earlier.iter().chain(&["new"; 3]).for_each(|password| assert_eq!(login(&front, &dn, password), 49));
        front::replace(&mut site.slapd.admin(), &dn, &[("userPassword", "new")]);
        // Poll `explain` instead of logging in, because an attempt that the cache rejects would add to the failure
        // statistics.
        let is_forwarded = || desk.run(&["explain", user]).contains("every password is forwarded");
        wait::until_true("the change to show", PATIENCE, is_forwarded);
        assert_eq!(login(&front, &dn, "new"), 0);
        later.iter().for_each(|password| assert_eq!(login(&front, &dn, password), 49));
        let has_phone = user == "phoner";
        let page = desk.read(&format!("/status?name={user}"));
        assert!(page.contains(&format!("{user} can log in.")), "{page}");
        assert_eq!([page.contains("still sends"), page.contains("A device connects")], [has_phone; 2], "{page}");
        for list in [desk.read("/status/people"), desk.run(&["report"])] {
            assert_eq!(list.contains(user), has_phone, "{user}: {list}");
        }
    }
    let csv = fetch(&desk.proxy, &desk.url("/status/report.csv"), "", &[]);
    for list in [csv, desk.run(&["offenders"])] {
        assert!(list.contains("phoner") && !list.contains("early"), "{list}");
    }
}

#[test]
fn a_lockout_caused_by_a_phone_and_by_failures_that_bypass_the_proxy_names_both_causes() {
    let (site, _) = site();
    // If shadow mode forwards the password of the last login eight times at once, no account read shows the failure
    // count from before these binds.
    let cases = [(false, 1), (false, 8), (true, 1), (true, 8)];
    for (mode, cases) in [("Enforce", &cases[..]), ("Shadow", &cases[..3])] {
        let desk = Desk::open(reading(&site.slapd).section("cache", &format!("mode: {mode}")), "");
        // A proxy that has only just started may have missed the failures, and names no cause.
        thread::sleep(Duration::from_secs(5));
        let front = desk.proxy.endpoint();
        for &(has_logged_in, at_once) in cases {
            let user = format!("{mode}-{has_logged_in}-{at_once}");
            let dn = site.add_account(&user);
            if has_logged_in {
                assert_eq!(login(&front, &dn, RIGHT), 0);
                front::replace(&mut site.slapd.admin(), &dn, &[("userPassword", "new")]);
            }
            let old = if has_logged_in { RIGHT } else { "old" };
            (0..4).for_each(|_| assert_eq!(login(&site.slapd.endpoint(), &dn, "wi-fi"), 49));
            thread::scope(|scope| {
                for _ in 0..at_once {
                    scope.spawn(|| (0..8 / at_once).for_each(|_| assert_eq!(login(&front, &dn, old), 49)));
                }
            });
            assert!(site.slapd.locked(&dn), "the premise");
            desk.read(&format!("/status?name={user}"));
            let causes = "a device with an old password and failures that bypassed bindproxy";
            desk.assert_shows(&[causes, "Find the device", "slapd's log"], &[]);
        }
    }
}
