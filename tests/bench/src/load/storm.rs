//! A cluster member has died, and all its clients connect and log in at once, while other clients keep sending
//! requests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use bindproxy_testkit::request::{self, Scope};
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};
use tokio_rustls::TlsConnector;

use super::connection::{self, Connection};
use super::outcome::Tally;
use crate::listen::runtime;
use crate::{tls, wire};

/// The clients that are connected before the storm and keep searching.
pub const SEARCHERS: u32 = 100;
/// A part of the bind name of the device that sends an old password.
pub const DEVICE: &str = "uid=stale-device,";
/// One in this many clients leaves after its login. haproxy would otherwise need more than 20,000 open files.
const LEAVING: u32 = 10;

const ARRIVAL: Duration = Duration::from_secs(1);
/// The pause between two requests of a searching client, or of the device with the old password.
const PACE: Duration = Duration::from_millis(50);
const PATIENCE: Duration = Duration::from_secs(60);
const BUFFER_BYTES: usize = 1_024;

/// Clients with an account each. Each keeps its own TLS session ticket from one reconnect storm to the next.
pub struct Crowd {
    clients: u32,
    tls: TlsConnector,
}

#[derive(Debug)]
pub struct Storm {
    /// From the start until the last client has its TCP connection.
    pub connected: Duration,
    /// From the start until the last client has the answer to its bind.
    pub logged_in: Duration,
    pub resumed: u32,
    /// The 99th percentile latency of the searching clients and of the device with the old password, from the time at
    /// which a request was due.
    pub p99: Duration,
    /// Of all clients: wrong result codes, lost connections and timeouts.
    pub errors: u64,
    pub last_error: String,
}

struct Login {
    connected: Instant,
    logged_in: Instant,
    is_resumed: bool,
    _stays: Option<Connection>,
}

impl Crowd {
    pub fn new(clients: u32) -> Result<Self> {
        Ok(Self { clients, tls: tls::resuming_connector(clients as usize)? })
    }

    /// Runs one storm. All clients have left when it returns.
    pub fn storm(&self, server: SocketAddr) -> Result<Storm> {
        // The connected clients have an event loop of their own, so that they wait only for the server.
        let (their_loop, own_loop) = (runtime()?, runtime()?);
        let connected = their_loop.block_on(connect_before(server))?;
        let is_over = Arc::new(AtomicBool::new(false));
        let mut tally = Tally::new()?;
        let began = Instant::now();
        let (logins, worked) = thread::scope(|scope| {
            let working = scope.spawn(|| their_loop.block_on(keep_working(connected, &is_over)));
            let logins = own_loop.block_on(self.arrive(server, began));
            is_over.store(true, Ordering::Relaxed);
            (logins, working.join())
        });
        tally.add(&worked.map_err(|_| anyhow!("the thread of the searchers panicked"))??)?;
        let logins: Vec<Login> = logins
            .into_iter()
            .filter_map(|login| login.map_err(|error| tally.failed(&format!("{error:#}"))).ok())
            .collect();
        let last = |time: fn(&Login) -> Instant| logins.iter().map(time).max().map_or(PATIENCE, |last| last - began);
        Ok(Storm {
            connected: last(|login| login.connected),
            logged_in: last(|login| login.logged_in),
            resumed: logins.iter().map(|login| u32::from(login.is_resumed)).sum(),
            p99: Duration::from_micros(tally.times.value_at_quantile(0.99)),
            errors: tally.errors,
            last_error: tally.last_error,
        })
    }

    async fn arrive(&self, server: SocketAddr, began: Instant) -> Vec<Result<Login>> {
        let mut logins = JoinSet::new();
        for number in 0..self.clients {
            let (tls, due) = (self.tls.clone(), began + ARRIVAL * number / self.clients);
            logins.spawn(async move {
                sleep_until(due.into()).await;
                timeout(PATIENCE, log_in(server, &tls, SEARCHERS + number)).await.context("a login")?
            });
        }
        logins.join_all().await
    }
}

fn name(user: u32) -> String {
    format!("uid=u{user:05},ou=people,dc=example,dc=org")
}

async fn log_in(server: SocketAddr, tls: &TlsConnector, user: u32) -> Result<Login> {
    let socket = connection::connect(server, None).await?;
    let connected = Instant::now();
    // rustls keeps tickets by the name of the server.
    let stream = tls.connect(format!("u{user}.localhost").try_into()?, socket).await.context("handshake")?;
    let is_resumed = stream.get_ref().1.handshake_kind() == Some(rustls::HandshakeKind::Resumed);
    let mut connection = Connection::over(stream, BUFFER_BYTES);
    let code = connection.bind(wire::FIRST_ID, &name(user), &format!("pw{user:05}")).await?;
    ensure!(code == 0, "a login got result code {code}");
    let stays = (!user.is_multiple_of(LEAVING)).then_some(connection);
    Ok(Login { connected, logged_in: Instant::now(), is_resumed, _stays: stays })
}

/// A connected client with the request that it repeats.
struct Regular {
    connection: Connection,
    request: Vec<u8>,
    expected: u8,
}

async fn connect_before(server: SocketAddr) -> Result<Vec<Regular>> {
    let tls = tls::connector()?;
    let open = async || {
        let stream = tls.connect("localhost".try_into()?, connection::connect(server, None).await?).await?;
        anyhow::Ok(Connection::over(stream, BUFFER_BYTES))
    };
    let stale = request::bind(&format!("{DEVICE}dc=example,dc=org"), "old-passwordX");
    let mut regulars = vec![Regular { connection: open().await?, request: stale, expected: 49 }];
    for user in 0..SEARCHERS {
        let mut connection = open().await?;
        let code = connection.bind(wire::FIRST_ID, &name(user), &format!("pw{user:05}")).await?;
        ensure!(code == 0, "the bind of a searcher got result code {code}");
        let request = request::search(&name(user), Scope::Base, &request::present("objectClass"), &[], 0);
        regulars.push(Regular { connection, request, expected: 0 });
    }
    Ok(regulars)
}

async fn keep_working(regulars: Vec<Regular>, is_over: &Arc<AtomicBool>) -> Result<Tally> {
    let mut working = JoinSet::new();
    let began = Instant::now();
    for (number, mut regular) in (0..).zip(regulars) {
        let is_over = Arc::clone(is_over);
        working.spawn(async move {
            let mut times = Vec::new();
            let ended = regular.work(began + PACE * number / SEARCHERS, &is_over, &mut times).await;
            (times, ended)
        });
    }
    let mut tally = Tally::new()?;
    for (times, ended) in working.join_all().await {
        times.into_iter().for_each(|took| tally.done(took));
        if let Err(error) = ended {
            tally.failed(&format!("a connected client: {error:#}"));
        }
    }
    Ok(tally)
}

impl Regular {
    /// Sends every request that was due before the end, so that a pause of the server counts against every request that
    /// it delayed.
    async fn work(&mut self, mut due: Instant, is_over: &AtomicBool, times: &mut Vec<Duration>) -> Result<()> {
        let mut end = None;
        for id in wire::FIRST_ID + 1..u32::MAX {
            if is_over.load(Ordering::Relaxed) && due > *end.get_or_insert_with(Instant::now) {
                break;
            }
            sleep_until(due.into()).await;
            let code = timeout(PATIENCE, self.connection.call(id, &self.request)).await??;
            ensure!(code == self.expected, "result code {code} instead of {}", self.expected);
            times.push(due.elapsed());
            due += PACE;
        }
        Ok(())
    }
}
