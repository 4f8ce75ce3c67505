//! The network between the proxy and one server, which fails on command.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use std::{io, thread};

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::wait::{self, PATIENCE};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Longer than a check may take, and shorter than a bind may.
const DELAY: Duration = Duration::from_secs(4);
const FAR_ROUND_TRIP: Duration = Duration::from_millis(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Open,
    /// Ends all connections, and takes no new one.
    Refused,
    /// Takes no new connection, and leaves the others alone.
    Full,
    /// Resets each connection when it is used.
    Reset,
    /// Passes nothing on, and ends the connections when it is open again.
    Silent,
    Slow,
    /// Ends all connections, and leads new ones to another server.
    Diverted(SocketAddr),
}

pub(crate) struct Line {
    pub(crate) address: SocketAddr,
    state: watch::Sender<State>,
    applied: watch::Receiver<Option<State>>,
    traffic: Arc<Traffic>,
}

#[derive(Default)]
struct Traffic {
    connections: AtomicUsize,
    open: AtomicUsize,
    is_far: AtomicBool,
}

impl Line {
    pub(crate) fn start(address: SocketAddr, server: SocketAddr) -> Self {
        let ((state, watched), (apply, applied)) = (watch::channel(State::Open), watch::channel(None));
        let line = Self { address, state, applied, traffic: Arc::default() };
        let traffic = line.traffic.clone();
        thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(serve(address, server, watched, &apply, &traffic));
        });
        line.set(State::Open);
        line
    }

    pub(crate) fn set(&self, state: State) {
        self.state.send_replace(state);
        wait::until_true("the line to change", PATIENCE, || *self.applied.borrow() == Some(state));
        if state == State::Refused {
            wait::until_true("the connections to end", PATIENCE, || self.traffic.open.load(Ordering::Relaxed) == 0);
        }
    }

    /// Delays every request on new connections, as a VPN does.
    pub(crate) fn lengthen(&self) {
        self.traffic.is_far.store(true, Ordering::Relaxed);
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    pub(crate) fn connections(&self) -> usize {
        self.traffic.connections.load(Ordering::Relaxed)
    }
}

async fn serve(
    address: SocketAddr,
    server: SocketAddr,
    mut watched: watch::Receiver<State>,
    apply: &watch::Sender<Option<State>>,
    traffic: &Arc<Traffic>,
) {
    let mut listener = None;
    loop {
        let state = *watched.borrow_and_update();
        listener = match (state, listener) {
            (State::Refused | State::Full, _) => None,
            (_, None) => Some(TcpListener::bind(address).await.unwrap()),
            (_, listener) => listener,
        };
        apply.send_replace(Some(state));
        let accepted = async { Some(listener.as_ref()?.accept().await.ok()?.0) };
        tokio::select! {
            Some(client) = accepted => {
                traffic.connections.fetch_add(1, Ordering::Relaxed);
                traffic.open.fetch_add(1, Ordering::Relaxed);
                let server = if let State::Diverted(other) = state { other } else { server };
                let (watched, traffic) = (watched.clone(), traffic.clone());
                tokio::spawn(async move {
                    carry(client, server, state, watched, traffic.is_far.load(Ordering::Relaxed)).await.ok();
                    traffic.open.fetch_sub(1, Ordering::Relaxed);
                });
            }
            changed = watched.changed() => if changed.is_err() { return },
        }
    }
}

async fn carry(
    mut client: TcpStream,
    server: SocketAddr,
    first: State,
    state: watch::Receiver<State>,
    is_far: bool,
) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    [&client, &server].iter().try_for_each(|stream| stream.set_nodelay(true))?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    let (mut watched, mut before) = (state.clone(), first);
    let is_ended = |now: &State| match (std::mem::replace(&mut before, *now), *now) {
        (before, now) if before == now => false,
        (State::Silent | State::Diverted(_), _) | (_, State::Refused | State::Diverted(_)) => true,
        (_, _) => false,
    };
    let passed = tokio::select! {
        passed = pass(from_client, to_server, &state, Duration::ZERO, is_far) => passed,
        passed = pass(from_server, to_client, &state, DELAY, false) => passed,
        _ = watched.wait_for(is_ended) => Ok(()),
    };
    passed.or_else(|_| client.set_zero_linger())
}

async fn pass(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    state: &watch::Receiver<State>,
    delay: Duration,
    is_far: bool,
) -> io::Result<()> {
    let mut octets = vec![0; 64 << 10];
    while let length @ 1.. = from.read(&mut octets).await? {
        let state = *state.borrow();
        match state {
            State::Silent => continue,
            State::Reset => return Err(io::ErrorKind::ConnectionReset.into()),
            State::Slow => tokio::time::sleep(delay).await,
            State::Open | State::Refused | State::Full | State::Diverted(_) => {}
        }
        if is_far {
            tokio::time::sleep(FAR_ROUND_TRIP).await;
        }
        to.write_all(&octets[..length]).await?;
    }
    Ok(())
}
