//! Applications have the addresses of two proxies, and the first proxy loses its route to the directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::OnceLock;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::packages;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::Stopwatch;

use crate::failover::{self, Login, Program};
use crate::page::{Page, SERVICE_PASSWORD};
use crate::{dovecot, postfix, sssd};

/// The manual guarantees that the applications switch to the second proxy within this time.
const PROMISE: Duration = Duration::from_secs(30);

fn postfix_lookup(addresses: &[Endpoint; 2], ca_file: &Path) -> Login {
    let scratch = Scratch::new("postfix");
    scratch.write("main.cf", "compatibility_level = 3.6\n");
    let both = addresses.each_ref().map(Endpoint::url).join(" ");
    let settings = Page::read("postfix.md").settings_for("`/etc/postfix/ldap-aliases.cf`", &both, ca_file);
    Box::new(move || {
        // Postfix lookups overlap and each writes its own table file, so each needs its own folder.
        let own = Scratch::new("lookup");
        fs::hard_link(scratch.join("main.cf"), own.join("main.cf")).unwrap();
        postfix::look_up(&own, &settings, "recipient@example.org").0.as_deref() == Some("recipient")
    })
}

/// Begins a login every second, and returns the time at which the first one succeeded.
fn first_success(login: &Login, since: Stopwatch) -> Option<Duration> {
    let first = OnceLock::new();
    thread::scope(|scope| {
        while first.get().is_none() && since.elapsed() < PROMISE {
            scope.spawn(|| login().then(|| first.get_or_init(|| since.elapsed())));
            sleep(Duration::from_secs(1));
        }
    });
    first.into_inner()
}

fn applications_move_after(fault: State) {
    dovecot::require_packages();
    packages::require(&["/usr/sbin/apache2", "/usr/bin/curl", "/usr/lib/postfix/postfix-ldap.so"]);
    let server = Slapd::start(&Settings::default());
    sssd::add_unix_user(&server);
    server.add_user_with("recipient", "right", &[("mail", "recipient@example.org")]);
    for service in ["apache", "dovecot", "postfix"] {
        server.add_user(service, SERVICE_PASSWORD);
    }
    let routes = [(); 2].map(|()| Forwarder::start(server.ldaps().socket_address()));
    let identity = server.authority().server("proxy", &[]);
    let proxies = routes
        .each_ref()
        .map(|route| Configuration::in_front_of(&failover::address(&server, route)).certificate(&identity).start());
    // Apache reads the CA certificate as `www-data`.
    let files = Scratch::new("authority");
    fs::set_permissions(files.path(), PermissionsExt::from_mode(0o755)).unwrap();
    let ca_file = files.write("ca.crt", fs::read(&server.authority().ca_file).unwrap());
    let addresses = proxies.each_ref().map(Proxy::ldaps);
    let applications = [
        ("Apache", Program::Apache.start(&addresses, &ca_file)),
        ("Dovecot", Program::Dovecot.start(&addresses, &ca_file)),
        ("Postfix", postfix_lookup(&addresses, &ca_file)),
    ];
    assert!(applications.iter().all(|(_, login)| login()));
    assert_eq!(proxies[1].metric("bindproxy_connections_active", &[]), 0.0, "clients of the second proxy");

    routes[0].set(fault);
    let since = Stopwatch::start();
    let moves = thread::scope(|scope| {
        let running =
            applications.each_ref().map(|(name, login)| scope.spawn(move || (name, first_success(login, since))));
        running.map(|application| application.join().unwrap())
    });
    println!("{fault:?}: {moves:.1?}");
    assert!(moves.iter().all(|(_, time)| time.is_some_and(|time| time <= PROMISE)), "{moves:.1?}");
    for (name, login) in &applications {
        assert_eq!([(); 5].map(|()| login()), [true; 5], "{name} after its move");
    }
}

#[test]
fn apache_dovecot_and_postfix_switch_proxies_if_the_directory_refuses_or_resets_the_first_proxy() {
    applications_move_after(State::Refused);
    applications_move_after(State::Reset);
}

#[test]
fn apache_dovecot_and_postfix_switch_proxies_if_the_first_proxys_packets_to_the_directory_are_dropped() {
    applications_move_after(State::Silent);
}
