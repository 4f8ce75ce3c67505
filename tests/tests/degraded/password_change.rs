//! The directory's password filter delays a password change for longer than the proxy or the client waits, but the
//! change is still carried out.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use bindproxy::codec::op;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::server::{RIGHT, slapd};

const HELD: u8 = 1;
const RELEASED: u8 = 2;
const DONE: u8 = 3;

#[derive(Default)]
struct Filter(AtomicU8);

impl Filter {
    fn wait_for(&self, stage: u8) {
        wait::until_true("the filter", PATIENCE, || self.0.load(Ordering::SeqCst) == stage);
    }
}

impl Script for Filter {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if !matches!(request.op(), op::EXTENDED_REQUEST | op::MODIFY_REQUEST) {
            return Ok(server.pass(request)?.octets());
        }
        self.0.store(HELD, Ordering::SeqCst);
        self.wait_for(RELEASED);
        let answers = server.pass(request)?;
        assert_eq!(answers.result().code(), 0);
        self.0.store(DONE, Ordering::SeqCst);
        Ok(answers.octets())
    }
}

/// The user tries the new password before and after the proxy has stopped waiting for the change.
fn new_password_works_afterwards(change: impl Fn(&str) -> Vec<u8>, client_waits: bool, old_password_is_retried: usize) {
    let server = slapd(Settings::default());
    let filter = Arc::new(Filter::default());
    let (front, dn) = (Front::before(server.endpoint(), filter.clone()), Slapd::dn("person-0"));
    let configuration = Configuration::in_front_of(&front.endpoint()).section("cache", "firstTTLSeconds: 2");
    let proxy = configuration.section("upstreamPolicy", "requestTimeoutSeconds: 3").start();
    let (mut user, front) = (proxy.endpoint().connect(), proxy.endpoint());
    assert_eq!((login(&front, &dn, "old"), user.bind(&dn, RIGHT)), (49, 0));
    user.send(&request::message(2, &change(&dn)));
    filter.wait_for(HELD);
    assert_eq!(login(&front, &dn, "new"), 49);
    if client_waits {
        assert!(user.frames_to_end().is_empty());
        assert_eq!(login(&front, &dn, "new"), 49);
    }
    drop(user);
    proxy.wait_for_gauge("bindproxy_connections_active", &[], 0.0);
    filter.0.store(RELEASED, Ordering::SeqCst);
    filter.wait_for(DONE);

    wait::until_true("the new password to work", PATIENCE, || login(&front, &dn, "new") == 0);
    let (asked, watch) = (server.binds(&dn), Stopwatch::start());
    wait::until_true("twice the first TTL", PATIENCE, || {
        login(&front, &dn, "old") == 49 && watch.elapsed().as_secs() >= 4
    });
    assert_eq!(server.binds(&dn) - asked, old_password_is_retried);
}

#[test]
fn the_new_password_works_after_the_proxy_has_timed_out_waiting_for_the_password_change() {
    new_password_works_afterwards(|_| request::password_modify(None, Some(RIGHT), "new"), true, 0);
}

#[test]
fn the_new_password_works_after_the_client_has_disconnected_during_the_change() {
    new_password_works_afterwards(|dn| request::replace_password(dn, "new"), false, 0);
}

#[test]
fn the_new_password_works_after_a_client_that_set_it_as_a_hash_has_disconnected_during_the_change() {
    new_password_works_afterwards(|dn| request::replace_password(dn, "{SHA}wqawPxkN+ytKqR+K+NR3qbw0Adw="), false, 1);
}
