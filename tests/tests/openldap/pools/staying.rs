//! An idle connection ends only when it would end without the proxy, which is when the directory closes it.

use std::io::ErrorKind;
use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::pool;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{PATIENCE, Stopwatch};

use super::fixture::{as_directly, assert_all_have, pool_of};
use crate::migration::await_open_port;

fn has_ended(connection: &mut Connection, patience: Duration) -> bool {
    connection.set_patience(patience.max(Duration::from_millis(1)));
    loop {
        match connection.try_frame() {
            Ok(Some(_notice)) => {}
            Ok(None) => return true,
            Err(error) => return error.kind() != ErrorKind::WouldBlock,
        }
    }
}

/// A proxy that took `connectTimeoutSeconds` to notify the clients would exceed the test's timeout.
fn a_restart_is_told_to_all(sharing: &str) {
    let policy = format!("connectTimeoutSeconds: 60, sharing: {{{sharing}}}");
    let ended = as_directly(&Settings::default(), &policy, |slapd, front| {
        let mut pool = pool_of(slapd, front, "application", 40);
        slapd.stop();
        slapd.start_again();
        let watch = Stopwatch::start();
        let ended = pool.iter_mut().map(|idle| has_ended(idle, PATIENCE.saturating_sub(watch.elapsed()))).collect();
        await_open_port(front);
        assert_eq!(login(front, &Slapd::dn("application"), "right"), 0);
        ended
    });
    assert_eq!(ended, [true; 40]);
}

#[test]
fn an_applications_idle_connections_are_notified_when_the_directory_restarts() {
    a_restart_is_told_to_all("");
}

#[test]
fn idle_clients_on_shared_connections_are_notified_when_the_directory_restarts() {
    a_restart_is_told_to_all("mode: SameCredentials");
}

/// This test waits in real time. A release build is linked statically, so no preloaded library can make its clock run
/// faster.
#[test]
#[ignore = "waits for 15 minutes: make test ARGS='--test openldap -- --ignored idle_for_15_minutes'"]
fn an_applications_pooled_connections_stay_logged_in_while_idle_for_15_minutes() {
    let answers = as_directly(&Settings::default(), "", |slapd, front| {
        let mut connections = pool_of(slapd, front, "application", 10);
        connections.extend(pool_of(slapd, front, "single", 1));
        thread::sleep(Duration::from_secs(15 * 60 + 10));
        connections.iter_mut().map(pool::who_am_i).collect()
    });
    assert_all_have(&answers, 0);
}
