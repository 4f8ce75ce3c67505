//! An application's connection pool: long-lived connections of one account. Errors are returned as values and never
//! panic, so that the results with and without the proxy can be compared.

use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::ErrorKind;
use std::thread;
use std::time::Duration;

use crate::crowd;
use crate::ldap::{Connection, Endpoint, Frame};
use crate::request::{self, PAGED_RESULTS};
use crate::wait::PATIENCE;

/// What a client got for one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    pub entries: usize,
    /// A hash of the returned entries in their order, and of the value of an extended response.
    pub digest: u64,
    pub end: End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Result(u32),
    /// A notice of disconnection with this code.
    Notice(u32),
    Closed,
    Silence,
}

pub const SUCCESS: End = End::Result(0);

/// Returns `count` connections that have logged in, searched, and then been idle for a while.
pub fn logged_in(endpoint: &Endpoint, dn: &str, password: &str, count: usize) -> Vec<Connection> {
    rested((0..count).map(|_| crowd::log_in(endpoint, dn, password)).collect())
}

/// Returns anonymous connections that have searched and then been idle for a while.
pub fn anonymous(endpoint: &Endpoint, count: usize) -> Vec<Connection> {
    rested((0..count).map(|_| endpoint.connect()).collect())
}

/// Lets each connection search, and leaves it idle for longer than `sharing.afterMilliseconds` plus the interval at
/// which the proxy checks its sessions. This has to sleep, because nothing should happen that it could wait for.
pub fn rested(mut pool: Vec<Connection>) -> Vec<Connection> {
    for connection in &mut pool {
        connection.set_patience(PATIENCE);
        assert_eq!(crowd::search(connection, ""), 0);
    }
    thread::sleep(Duration::from_millis(1_600));
    pool
}

pub fn ask(connection: &mut Connection, operation: &[u8], controls: &[Vec<u8>]) -> Answer {
    ask_slowly(connection, operation, controls, |_| {})
}

/// Sends a request and reads its answers. Before each message, calls `before_reading` with the number of entries so
/// far.
pub fn ask_slowly(
    connection: &mut Connection,
    operation: &[u8],
    controls: &[Vec<u8>],
    before_reading: impl FnMut(usize),
) -> Answer {
    exchange(connection, operation, controls, before_reading).0
}

/// Requests the page after `cookie`, and replaces the cookie with the next one.
pub fn page(connection: &mut Connection, search: &[u8], size: i32, cookie: &mut Vec<u8>, more: &[Vec<u8>]) -> Answer {
    let control = request::control(PAGED_RESULTS, true, Some(&request::page(size, cookie)));
    let (answer, result) = exchange(connection, search, &[more, &[control]].concat(), |_| {});
    let value = result.and_then(|result| result.control(PAGED_RESULTS));
    *cookie = value.map(|value| request::cookie(&value)).unwrap_or_default();
    answer
}

pub fn who_am_i(connection: &mut Connection) -> Answer {
    ask(connection, &request::extended(request::WHO_AM_I, None), &[])
}

/// Sends an unbind, and waits until the server has closed the connection.
pub fn unbind(mut connection: Connection) {
    let id = connection.next_id();
    if connection.try_send(&request::message(id, &request::unbind())).is_ok() {
        connection.frames_to_end();
    }
}

fn exchange(
    connection: &mut Connection,
    operation: &[u8],
    controls: &[Vec<u8>],
    mut before_reading: impl FnMut(usize),
) -> (Answer, Option<Frame>) {
    let id = connection.next_id();
    // Ignore a send error: a server that has closed the connection may have sent the reason, which is read next.
    let _closed = connection.try_send(&request::message_with(id, operation, controls));
    let (mut entries, mut digest) = (0, DefaultHasher::new());
    let (end, result) = loop {
        before_reading(entries);
        match connection.try_frame() {
            Ok(Some(frame)) if frame.message_id() == 0 => break (End::Notice(frame.code()), None),
            Ok(Some(frame)) if frame.is_final() => {
                frame.extended_value().hash(&mut digest);
                break (End::Result(frame.code()), Some(frame));
            }
            Ok(Some(frame)) => {
                entries += 1;
                frame.after_message_id().hash(&mut digest);
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break (End::Silence, None),
            Ok(None) | Err(_) => break (End::Closed, None),
        }
    };
    (Answer { entries, digest: digest.finish(), end }, result)
}

/// Runs both clients at the same time, asserts that they got the same result, and returns that result.
pub fn assert_same<T: Debug + PartialEq + Send>(
    directly: impl FnOnce() -> Vec<T> + Send,
    through_the_proxy: impl FnOnce() -> Vec<T>,
) -> Vec<T> {
    let (expected, got) = thread::scope(|scope| {
        let expected = scope.spawn(directly);
        let got = through_the_proxy();
        (expected.join().expect("the client that talks to the directory directly"), got)
    });
    let differences: Vec<String> = (expected.iter().zip(&got).enumerate())
        .filter(|(_, (expected, got))| expected != got)
        .map(|(place, (expected, got))| format!("{place}: directly {expected:?}, through the proxy {got:?}"))
        .collect();
    assert!(differences.is_empty(), "{} of {} differ:\n{}", differences.len(), got.len(), differences.join("\n"));
    assert_eq!(got.len(), expected.len());
    expected
}
