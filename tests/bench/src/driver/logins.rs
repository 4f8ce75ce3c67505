//! Logins that come on a schedule, each on a new connection.

use std::io;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use bindproxy_testkit::ldap::Endpoint;
use bindproxy_testkit::request;

/// Returns the result code, and the time from `since` until it has come.
pub(super) fn log_in(front: &Endpoint, name: &str, password: &str, since: Instant) -> io::Result<(u32, Duration)> {
    let mut client = front.try_connect()?;
    client.try_send(&request::message(1, &request::bind(name, password)))?;
    let code = client.try_frame()?.ok_or(io::ErrorKind::UnexpectedEof)?.code();
    let taken = since.elapsed();
    client.try_send(&request::message(2, &request::unbind()))?;
    Ok((code, taken))
}

/// Starts each client when it is due, whether or not the earlier ones have ended. Each client gets its number and its
/// due time.
pub(super) fn on_schedule<T: Send>(
    schedule: impl Iterator<Item = Duration>,
    client: impl Fn(usize, Instant) -> T + Sync,
) -> Result<Vec<T>> {
    let (began, client) = (Instant::now(), &client);
    thread::scope(|scope| {
        let start = |(number, due): (usize, Duration)| {
            sleep(due.saturating_sub(began.elapsed()));
            scope.spawn(move || client(number, began + due))
        };
        let clients: Vec<_> = schedule.enumerate().map(start).collect();
        clients.into_iter().map(|client| client.join().map_err(|_| anyhow!("a client failed"))).collect()
    })
}
