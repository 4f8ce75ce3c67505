//! Each connection in an application's pool sends a request that the proxy cannot send over a shared directory
//! connection.

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::pool::{self, Answer, End, SUCCESS};
use bindproxy_tests::request::{self, Change, PROXIED_AUTHORIZATION};
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::{ber, crowd};

use super::fixture::{self, PEOPLE_LISTED, as_directly, list};
use crate::transaction::wait_until_write_is_queued;

const START_TRANSACTION: &str = "1.3.6.1.1.21.1";
const IN_TRANSACTION: &str = "1.3.6.1.1.21.2";
const END_TRANSACTION: &str = "1.3.6.1.1.21.3";
const DIR_SYNC: &str = "1.2.840.113556.1.4.841";
const POLICY_HINTS: &str = "1.2.840.113556.1.4.2239";
/// An OID below the enterprise number that RFC 5612 reserves for examples.
const UNKNOWN: &str = "1.3.6.1.4.1.32473.1";

/// Every connection of the pool sends `requests` twice. Asserts how each answer ends, and how many entries it has.
fn each_connection(requests: impl Fn(&Slapd, &mut Connection) -> Vec<Answer> + Sync, expected: &[(End, usize)]) {
    // slapd keeps half as many virtual list views open as it has threads.
    let settings = Settings { global: "threads 64\nauthz-policy to", ..fixture::settings() };
    let answers = as_directly(&settings, "", |slapd, front| {
        let dn = slapd.add_user_with("application", "right", &[("authzTo", &represented())]);
        let mut pool = pool::logged_in(front, &dn, "right", 10);
        let mut answers = Vec::new();
        for _ in 0..2 {
            for connection in &mut pool {
                answers.extend(requests(slapd, connection));
                answers.push(pool::who_am_i(connection));
            }
        }
        answers
    });
    let got: Vec<(End, usize)> = answers.iter().map(|answer| (answer.end, answer.entries)).collect();
    assert_eq!(got, [expected, &[(SUCCESS, 0)]].concat().repeat(20));
}

fn represented() -> String {
    format!("dn:{}", Slapd::dn("listed-1"))
}

fn scratch() -> String {
    format!("ou=scratch,{SUFFIX}")
}

fn describe(text: &str) -> Vec<u8> {
    request::modify(&scratch(), &[(Change::Replace, "description", &[text.as_bytes()])])
}

#[test]
fn each_pooled_connection_can_sort() {
    each_connection(|_, connection| vec![fixture::sorted(connection)], &[(SUCCESS, PEOPLE_LISTED)]);
}

#[test]
fn each_pooled_connection_can_use_a_virtual_list_view() {
    let controls = [request::sort("cn", true), request::view(3, 5)];
    each_connection(|_, connection| vec![pool::ask(connection, &list(), &controls)], &[(SUCCESS, 5)]);
}

fn write_in_transaction(slapd: &Slapd, connection: &mut Connection) -> Answer {
    let answer = pool::ask(connection, &describe("after"), &[request::control(IN_TRANSACTION, true, Some(b""))]);
    wait_until_write_is_queued(slapd);
    answer
}

/// slapd's transaction identifier is an empty string.
#[test]
fn each_pooled_connection_can_commit_a_transaction() {
    let commit = ber::sequence(&[&ber::octets("")]);
    let requests = |slapd: &Slapd, connection: &mut Connection| {
        vec![
            pool::ask(connection, &describe("before"), &[]),
            pool::ask(connection, &request::extended(START_TRANSACTION, None), &[]),
            write_in_transaction(slapd, connection),
            pool::ask(connection, &request::compare(&scratch(), "description", "after"), &[]),
            pool::ask(connection, &request::extended(END_TRANSACTION, Some(&commit)), &[]),
            pool::ask(connection, &request::compare(&scratch(), "description", "after"), &[]),
        ]
    };
    each_connection(requests, &[0, 0, 0, 5, 0, 6].map(|code| (End::Result(code), 0)));
}

#[test]
fn each_pooled_connection_can_use_proxied_authorization() {
    let controls = [request::control(PROXIED_AUTHORIZATION, true, Some(represented().as_bytes()))];
    let requests = [crowd::read(SUFFIX, "o"), request::extended(request::WHO_AM_I, None)];
    each_connection(
        |_, connection| requests.iter().map(|request| pool::ask(connection, request, &controls)).collect(),
        &[(SUCCESS, 1), (SUCCESS, 0)],
    );
}

/// slapd supports none of the controls that are passed as `oid`.
fn with_control(operation: &[u8], oid: &str, entries: usize) {
    let value = ber::sequence(&[&ber::integer(2, 1)]);
    let controls = [false, true].map(|critical| [request::control(oid, critical, Some(&value))]);
    each_connection(
        |_, connection| controls.iter().map(|controls| pool::ask(connection, operation, controls)).collect(),
        &[(SUCCESS, entries), (End::Result(12), 0)],
    );
}

#[test]
fn each_pooled_connection_can_send_dir_sync() {
    with_control(&list(), DIR_SYNC, PEOPLE_LISTED);
}

#[test]
fn each_pooled_connection_can_write_with_the_policy_hints_of_active_directory() {
    with_control(&describe("hinted"), POLICY_HINTS, 0);
}

#[test]
fn each_pooled_connection_can_send_an_unknown_control() {
    with_control(&list(), UNKNOWN, PEOPLE_LISTED);
}

#[test]
fn each_pooled_connection_can_send_an_unknown_extended_operation() {
    let operation = request::extended(UNKNOWN, None);
    each_connection(|_, connection| vec![pool::ask(connection, &operation, &[])], &[(End::Result(2), 0)]);
}
