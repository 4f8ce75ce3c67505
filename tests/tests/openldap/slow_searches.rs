//! The help desk asks about a user while the directory's search for people is slow, or times out.

use std::io;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::{ask, check};
use bindproxy_tests::request;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::blocked_source_reports::directory;
use crate::every_directory::pasted_names::run;

const TIME_LIMIT_EXCEEDED: [u8; 9] = [0x65, 7, 10, 1, 3, 4, 0, 4, 0];

/// How the directory handles searches whose filter has the word `Moreau`.
enum Search {
    /// The search takes longer than a login may.
    Slow,
    Cut,
}

impl Script for Search {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let is_meant = request.op() == op::SEARCH_REQUEST && request.parts()[6].windows(6).any(|it| it == b"Moreau");
        match self {
            Self::Slow if is_meant => sleep(Duration::from_millis(3_100)),
            Self::Cut if is_meant => return Ok(request::message(request.message_id(), &TIME_LIMIT_EXCEEDED)),
            Self::Slow | Self::Cut => {}
        }
        Ok(server.pass(request)?.octets())
    }
}

fn start(front: &Front) -> Proxy {
    let proxy = Configuration::in_front_of(&front.endpoint()).section("directory", "").start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can be read"));
    proxy
}

#[test]
fn explain_finds_a_user_by_full_name_even_if_the_directory_search_is_slow() {
    let slapd = directory("1800");
    let front = Front::before(slapd.endpoint(), Arc::new(Search::Slow));
    let (_, explained) = ask(&start(&front), "Alice Moreau");
    assert_eq!(explained["person"]["login"], "alice", "{explained}");
}

#[test]
fn a_search_that_times_out_is_not_reported_as_an_unknown_name() {
    let slapd = directory("1800");
    let front = Front::before(slapd.endpoint(), Arc::new(Search::Cut));
    let proxy = start(&front);
    let (status, explained) = ask(&proxy, "Alice Moreau");
    assert!(status == 200 && explained["finding"] == "unknown", "{status}: {explained}");
    let said = run(&proxy, &["flush", "Alice Moreau"]);
    assert!(!said.contains("No account has the name"), "{said}");
}

/// Only `objectClass` and whole values of `uid` are indexed, so slapd can find a complete login name, but neither a
/// partial one nor locked accounts.
#[test]
fn a_limit_on_unindexed_searches_is_reported_with_the_fix_for_openldap() {
    let global = "sizelimit size.unchecked=10";
    let slapd = Slapd::start(&Settings { global, ..Settings::default() });
    slapd.add_user("amoreau", "right");
    let people = "people: {nameAttributes: [uid], displayNameAttribute: uid}";
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", people).start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can be read"));
    for number in 0..10 {
        slapd.add_user(&format!("colleague-{number}"), "right");
    }
    assert_eq!(ask(&proxy, "amoreau").1["person"]["login"], "amoreau");
    for said in [run(&proxy, &["offenders", "--locked"]), run(&proxy, &["explain", "moreau"]), check(&proxy).1] {
        assert!(said.contains("size.unchecked") && !said.contains("nsLookThroughLimit"), "{said}");
    }
}
