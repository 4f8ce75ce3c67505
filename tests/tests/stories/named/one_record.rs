//! What is known about an account holds under all its names, at all members, and after a restart.

use std::thread::sleep;

use bindproxy_tests::request;

use super::{USER, fixture};
use crate::fixture::{FIRST_PASSWORD, Fixture, Place, SETTLED};
use crate::play::PAUSE;
use crate::setup::{Kind, Policy, Setup};

#[test]
fn a_user_who_logged_in_by_dn_can_log_in_under_every_name_during_an_attack() {
    let fixture = fixture(Kind::Samba, "known-by-dn", Setup::under(Policy::for_good(5)));
    assert_eq!(fixture.login(USER, FIRST_PASSWORD), 0);
    for name in 1..fixture.names.len() {
        fixture.spend_budget(name);
        assert_eq!(fixture.login(USER.after(name), FIRST_PASSWORD), 0, "{}", fixture.names[name]);
    }
}

#[test]
fn the_former_password_that_samba_still_accepts_does_not_displace_the_new_one() {
    let fixture = fixture(Kind::Samba, "two-passwords", Setup::under(Policy::for_good(5)));
    assert_eq!(fixture.reset(Place::Elsewhere, "new"), 0);
    sleep(SETTLED);
    assert_eq!(["new", FIRST_PASSWORD].map(|password| fixture.login(USER, password)), [0, 0]);
    fixture.spend_budget(0);
    assert_eq!(fixture.login(USER, "new"), 0);
}

#[test]
fn a_password_that_is_set_through_the_proxy_works_at_once_under_every_name() {
    let fixture = fixture(Kind::Samba, "set-through", Setup::under(Policy::for_good(20)));
    let everywhere = |code| {
        (0..fixture.names.len())
            .for_each(|name| assert_eq!(fixture.login(USER.after(name), "new"), code, "{}", fixture.names[name]))
    };
    everywhere(49);
    everywhere(49);
    assert_eq!(fixture.reset(Place::Proxy, "new"), 0);
    everywhere(0);
}

/// One proxy sees logins under one name of the account. After `between` has run, the other proxies are tested under the
/// account's other names.
fn the_record_is_kept(mut fixture: Fixture<'_>, between: impl Fn(&mut Fixture<'_>)) {
    assert_eq!([FIRST_PASSWORD, "stale"].map(|password| fixture.login(USER, password)), [0, 49]);
    between(&mut fixture);
    (0..6).for_each(|name| assert_eq!(fixture.login(USER.after(name), "stale"), 49));
    assert_eq!(fixture.forwarded("stale"), 1);
    fixture.spend_budget(0);
    assert_eq!(fixture.login(USER.after(2), FIRST_PASSWORD), 0);
}

#[test]
fn what_the_proxy_knows_about_an_account_survives_a_restart_with_a_state_file() {
    let setup = Setup { has_state_file: true, ..Setup::under(Policy::for_good(5)) };
    let fixture = fixture(Kind::Samba, "state-file", setup);
    the_record_is_kept(fixture, |fixture| fixture.proxies.restart(0));
}

#[test]
fn members_share_what_they_know_about_an_account() {
    let setup = Setup { members: 3, ..Setup::under(Policy::for_good(5)) };
    let fixture = fixture(Kind::Samba, "members", setup);
    the_record_is_kept(fixture, |fixture| fixture.proxies.restart(2));
}

#[test]
fn a_password_throttled_at_one_member_is_forwarded_when_it_is_repeated_at_another() {
    let setup = Setup { members: 3, ..Setup::under(Policy::for_good(3)) };
    let fixture = fixture(Kind::OpenLdap, "held-elsewhere", setup);
    assert_eq!(["typing-error", FIRST_PASSWORD].map(|password| fixture.login(USER, password)), [49, 49]);
    sleep(PAUSE);
    assert_eq!(fixture.login(USER.after(1), FIRST_PASSWORD), 0);
}

/// Even if the proxy finds no account for a name, another domain of the forest may know that name and count its
/// failures.
#[test]
fn a_name_without_a_readable_account_is_limited_by_soft_lockout_or_rejected_as_configured() {
    for (user, refuses_unresolved_names, forwarded) in [("limited", false, 1..=3), ("refused", true, 0..=0)] {
        let setup = Setup { refuses_unresolved_names, ..Setup::under(Policy::for_good(5)) };
        let fixture = fixture(Kind::Samba, user, setup);
        for guess in 0..10 {
            let name = ["somebody@child.example.test", "SOMEBODY@child.example.test"][guess % 2];
            assert_eq!(fixture.connect(USER).ask(&request::bind(name, format!("guess-{guess}"))).code(), 49);
        }
        let reached = fixture.tap.take().len();
        assert!(forwarded.contains(&reached), "{user}: {reached}");
        let unprotected = fixture.proxies.member(0).metric("bindproxy_unprotected_attempts_total", &[]);
        assert!(unprotected >= reached as f64, "{user}: {unprotected}");
        assert_eq!(fixture.login(USER.after(1), FIRST_PASSWORD), 0);
    }
}
