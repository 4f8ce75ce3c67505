//! The slapd of the connection pool tests, and helpers that compare results with and without the proxy.

use std::fmt::Debug;

use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::pool::{self, Answer, SUCCESS};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{self, PEOPLE, Settings, Slapd};

pub const PEOPLE_LISTED: usize = 30;
pub const SAME_CREDENTIALS: &str = "sharing: {mode: SameCredentials}";

pub fn settings() -> Settings {
    Settings { sorts: true, entries: slapd::listed_people(PEOPLE_LISTED, 0), ..Settings::default() }
}

/// The number of workers is fixed, so that the tests mean the same on every machine.
pub fn proxy(directory: &Endpoint, policy: &str) -> Proxy {
    Configuration::in_front_of(directory).section("upstreamPolicy", policy).argument("--workers=2").start()
}

/// Runs `client` against a new slapd, and against another one behind a proxy with this `upstreamPolicy`. Asserts that
/// both results are the same, and returns the result.
pub fn as_directly<T: Debug + PartialEq + Send>(
    settings: &Settings,
    policy: &str,
    client: impl Fn(&mut Slapd, &Endpoint) -> Vec<T> + Sync,
) -> Vec<T> {
    let mut alone = Slapd::start(settings);
    let mut behind = Slapd::start(settings);
    let (direct, proxy) = (alone.endpoint(), proxy(&behind.endpoint(), policy));
    pool::assert_same(|| client(&mut alone, &direct), || client(&mut behind, &proxy.endpoint()))
}

/// Adds an account, and returns a pool of connections that are logged in as that account.
pub fn pool_of(slapd: &Slapd, front: &Endpoint, uid: &str, count: usize) -> Vec<Connection> {
    pool::logged_in(front, &slapd.add_user(uid, "right"), "right", count)
}

/// Returns the search for [`slapd::listed_people`].
pub fn list() -> Vec<u8> {
    request::search(PEOPLE, Scope::One, &request::equals("title", "listed"), &["cn", "jpegPhoto"], 0)
}

pub fn sorted(connection: &mut Connection) -> Answer {
    pool::ask(connection, &list(), &[request::sort("cn", false)])
}

/// Each connection reads its first page, then each its second one, and so on.
pub fn pages_in_turn(pool: &mut [Connection], size: usize, pages: usize) -> Vec<Answer> {
    let mut cookies = vec![Vec::new(); pool.len()];
    let mut answers = Vec::new();
    for _ in 0..pages {
        for (connection, cookie) in pool.iter_mut().zip(&mut cookies) {
            answers.push(pool::page(connection, &list(), size.try_into().unwrap(), cookie, &[]));
        }
    }
    answers
}

#[track_caller]
pub fn assert_all_have(answers: &[Answer], entries: usize) {
    assert!(!answers.is_empty());
    assert!(answers.iter().all(|answer| (answer.end, answer.entries) == (SUCCESS, entries)), "{answers:?}");
}
