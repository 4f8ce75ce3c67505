//! An administrator takes a server out of service, or lets its standby take over.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{self, Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, front, ports, process, request};

use crate::server::{RIGHT, slapd};
use crate::site::with_service_account;

pub(crate) fn command(proxy: &Proxy, arguments: &[&str]) -> (bool, String) {
    let (status, output) =
        process::outcome(Command::new(proxy::binary()).args(arguments).arg("--config").arg(proxy.file()));
    (status.success(), output)
}

/// Lists servers with their priorities.
fn listing(servers: &[(&str, &Slapd, u32)], scratch: &Scratch) -> Configuration {
    let upstreams = servers.iter().fold(Configuration::default(), |all, (name, server, priority)| {
        all.upstream(name, &server.endpoint(), &format!("priority: {priority}"))
    });
    with_service_account(upstreams, scratch)
}

/// The standby gets the service account's new password only after it has rejected that password.
fn guesses_lock_no_user_after_a_promotion(keeps_old_primary: bool) {
    let [primary, standby] = [(); 2].map(|()| slapd(Settings::default()));
    let (service_account, user, scratch) = (Slapd::dn("reader"), Slapd::dn("person-0"), Scratch::new("promotion"));
    // After a reset by the administrator, the account would have to change its password.
    let change = |from, to| {
        front::replace(
            &mut crowd::log_in(&standby.endpoint(), &service_account, from),
            &service_account,
            &[("userPassword", to)],
        )
    };
    change(RIGHT, "before the rotation");
    let configuration = |servers: &[_]| listing(servers, &scratch).section("softLockout", "");
    let proxy = configuration(&[("primary", &primary, 0), ("standby", &standby, 1)]).start();
    wait::until_true("the rejection", PATIENCE, || standby.refused_binds(&service_account) == 1);
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts cannot be read"));
    assert_eq!(login(&proxy.endpoint(), &user, RIGHT), 0);
    change("before the rotation", RIGHT);

    let promoted = [("standby", &standby, 1), ("primary", &primary, 2)];
    proxy.reconfigure(&configuration(&promoted[..if keeps_old_primary { 2 } else { 1 }]));
    let answers: Vec<_> = (0..12).map(|guess| try_login(&proxy.endpoint(), &user, &format!("guess-{guess}"))).collect();
    assert!(!standby.locked(&user), "{answers:?}\n{}", proxy.log());
    assert!(standby.failures(&user) > 0 && primary.failures(&user) == 0, "the guesses did not reach the standby");
    assert_eq!(login(&proxy.endpoint(), &user, RIGHT), 0);
    assert_eq!(standby.refused_binds(&service_account), 1);
}

#[test]
fn soft_lockout_works_at_a_lagging_standby_once_the_primary_is_removed() {
    guesses_lock_no_user_after_a_promotion(false);
}

#[test]
fn soft_lockout_works_at_a_lagging_standby_once_the_primary_is_demoted() {
    guesses_lock_no_user_after_a_promotion(true);
}

#[test]
fn no_client_can_change_its_password_on_a_server_that_a_forced_reload_has_removed() {
    let (removed, dn) = (slapd(Settings::default()), Slapd::dn("person-0"));
    let proxy = Configuration::in_front_of(&removed.endpoint()).start();
    let mut client = crowd::log_in(&proxy.endpoint(), &dn, RIGHT);
    proxy.write(&Configuration::in_front_of(&Endpoint::tcp(ports::free_address())));
    let (has_succeeded, output) = command(&proxy, &["reload", "--force"]);
    assert!(has_succeeded, "{output}");
    assert_eq!(client.try_code(&request::password_modify(None, Some(RIGHT), "new")), None);
    wait::until_true("all connections to close", PATIENCE, || removed.connections().open == 0);
    assert_eq!(login(&removed.endpoint(), &dn, RIGHT), 0);
}

#[test]
fn status_and_log_do_not_advise_setting_the_lockout_policy_just_because_a_standby_is_down() {
    let [primary, mut standby] = [(); 2].map(|()| slapd(Settings::default()));
    let scratch = Scratch::new("advice");
    let both = listing(&[("primary", &primary, 0), ("standby", &standby, 1)], &scratch);
    let running = both.start();
    running.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    standby.stop();
    running.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "standby")], 0.0);
    // A reload makes the proxy read the lockout policies, which it otherwise does once a minute.
    running.reconfigure(&both.clone().section("cache", "ttlSeconds: 901"));
    for proxy in [running, both.start()] {
        wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts cannot be read"));
        for report in [command(&proxy, &["status"]).1, proxy.get("/statusz").unwrap().1, proxy.log()] {
            assert!(report.contains("standby") && !report.contains("set lockoutPolicy"), "{report}");
        }
        assert!(proxy.log().contains("the server is not accepting binds"), "{}", proxy.log());
    }
}
