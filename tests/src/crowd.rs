//! Many clients of one account, and their requests.

use std::process::Command;

use crate::ldap::{Connection, Endpoint, Frame};
use crate::proxy::{Configuration, Proxy};
use crate::request::{self, PAGED_RESULTS, Scope};

/// Starts a proxy with one worker, whose clients share `connections` as soon as they have logged in.
pub fn eager_proxy(directory: &Endpoint, connections: usize) -> Proxy {
    let sharing = format!("sharing: {{mode: SameCredentials, connections: {connections}, afterMilliseconds: 0}}");
    Configuration::in_front_of(directory).section("upstreamPolicy", &sharing).argument("--workers=1").start()
}

pub fn log_in(endpoint: &Endpoint, dn: &str, password: &str) -> Connection {
    let mut client = endpoint.connect();
    assert_eq!(client.bind(dn, password), 0, "{dn}");
    client
}

/// Logs in `count` clients, and waits until all of them use shared upstream connections.
pub fn sharing(proxy: &Proxy, dn: &str, password: &str, count: usize) -> Vec<Connection> {
    let before = proxy.metric("bindproxy_shared_sessions", &[]);
    let clients = (0..count).map(|_| log_in(&proxy.endpoint(), dn, password)).collect();
    proxy.wait_for_metric("bindproxy_shared_sessions", &[], before + count as f64);
    clients
}

/// Returns the search for one attribute of one entry.
pub fn read(dn: &str, attribute: &str) -> Vec<u8> {
    request::search(dn, Scope::Base, &request::present("objectClass"), &[attribute], 0)
}

/// Returns the result code of a search for an entry.
pub fn search(client: &mut Connection, dn: &str) -> u32 {
    client.call(&read(dn, "cn")).last().expect("a result").code()
}

/// Asks for a page of the entries below `base`, and returns the result and the next cookie.
pub fn page(client: &mut Connection, base: &str, cookie: &[u8]) -> (Frame, Vec<u8>) {
    let search = request::search(base, Scope::One, &request::present("objectClass"), &["1.1"], 0);
    let control = request::control(PAGED_RESULTS, true, Some(&request::page(1, cookie)));
    let done = client.call_with(&search, &[control]).pop().expect("a result");
    let cookie = done.control(PAGED_RESULTS).map(|value| request::cookie(&value));
    (done, cookie.unwrap_or_default())
}

/// Asks for the next page, and asserts that the connection ends without a result, which a program would take for the end
/// of the list.
#[track_caller]
pub fn assert_page_is_cut_off(client: &mut Connection, base: &str, cookie: &[u8]) {
    let search = request::search(base, Scope::One, &request::present("objectClass"), &["1.1"], 0);
    let control = request::control(PAGED_RESULTS, true, Some(&request::page(1, cookie)));
    let message = request::message_with(client.next_id(), &search, &[control]);
    client.send(&message);
    let answer = client.try_frame();
    assert!(matches!(answer, Ok(None)), "{answer:?}");
}

pub fn ldapsearch(endpoint: &Endpoint, dn: &str, password: &str, base: &str) -> Command {
    let mut command = Command::new("ldapsearch");
    command.args(["-x", "-LLL", "-H", &endpoint.url(), "-D", dn, "-w", password, "-b", base]);
    command
}
