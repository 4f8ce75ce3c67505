//! A directory that takes longer than the default `requestTimeoutSeconds` to answer a bind.

use std::io;
use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};

use crate::dovecot::{self, Dovecot};
use crate::page::{Page, SERVICE_PASSWORD};

/// Delays every rejection, as a password backend does to slow down guessing.
struct DelaysRejections;

impl Script for DelaysRejections {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?;
        if answers.result().code() == INVALID_CREDENTIALS {
            sleep(Duration::from_secs(12));
        }
        Ok(answers.octets())
    }
}

fn mail_directory() -> Slapd {
    let server = Slapd::start(&Settings::default());
    server.add_user("dovecot", SERVICE_PASSWORD);
    server.add_user("mailuser", "right");
    server
}

/// Sends each of two typos through one Dovecot for each proxy. Dovecot sends a bind again if its connection is closed.
fn make_two_typos(proxies: &[Proxy]) {
    dovecot::require_packages();
    let page = Page::read("dovecot.md");
    let start = |proxy: &Proxy| Dovecot::configured(&page, &page.settings(dovecot::INTRODUCTION, &proxy.ldaps()));
    let mail_servers: Vec<_> = proxies.iter().map(start).collect();
    for typo in ["typo 1", "typo 2"] {
        thread::scope(|scope| {
            for mail_server in &mail_servers {
                scope.spawn(|| assert!(mail_server.try_login("mailuser", typo).contains("auth failed")));
            }
        });
    }
}

#[test]
fn two_typos_through_dovecot_count_twice_if_the_only_server_rejects_slowly() {
    let server = mail_directory();
    let slow = Front::before(server.endpoint(), Arc::new(DelaysRejections));
    make_two_typos(&[Configuration::in_front_of(&slow.endpoint()).section("directory", "").start()]);
    assert_eq!(server.failures(&Slapd::dn("mailuser")), 2);
}

#[test]
fn two_typos_through_dovecot_count_twice_at_two_members_beside_a_healthy_standby() {
    let [primary, standby] = [(); 2].map(|()| mail_directory());
    let slow = Front::before(primary.endpoint(), Arc::new(DelaysRejections));
    let files = Scratch::new("slow-directory");
    let cluster = Cluster::new(files.path(), "corp", 2);
    let start = |number| {
        let mut member = cluster.member(number);
        member.coordination = "Strict".to_owned();
        Configuration::in_front_of(&slow.endpoint())
            .upstream("standby", &standby.endpoint(), "priority: 1")
            .section("directory", "")
            .member(&member, "")
            .start()
    };
    let members =
        thread::scope(|scope| [0, 1].map(|number| scope.spawn(move || start(number))).map(|it| it.join().unwrap()));
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0);
    }
    make_two_typos(&members);
    assert_eq!([&primary, &standby].map(|server| server.failures(&Slapd::dn("mailuser"))), [2, 0]);
}

#[test]
fn an_application_that_never_reconnects_survives_a_13_second_pause_of_the_only_server() {
    let server = Slapd::start(&Settings::default());
    let users = ["before", "during", "after"].map(|uid| server.add_user(uid, "right"));
    let proxy = Configuration::in_front_of(&server.ldaps()).section("directory", "").keep_read_limit().start();
    let mut application = proxy.endpoint().connect();
    assert_eq!(application.bind(&users[0], "right"), SUCCESS);
    server.process().freeze();
    thread::scope(|scope| {
        scope.spawn(|| {
            sleep(Duration::from_secs(13));
            server.process().thaw();
        });
        assert_eq!(application.try_bind(&users[1], "right"), Some(SUCCESS));
    });
    assert_eq!(application.try_bind(&users[2], "right"), Some(SUCCESS));
}
