//! A TCP forwarder that fails on command. A test puts it in front of a server, where it plays the network, a load
//! balancer or a firewall.
//!
//! It does not look into the bytes, so it works with TLS and with any protocol. To see or change single LDAP requests,
//! use `bindproxy_tests::front`.

mod connection;

use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{broadcast, watch};

use crate::ldap::Endpoint;
use crate::ports;
use crate::wait::{self, PATIENCE};

use connection::Connection;

/// A running forwarder. Dropping it closes its port and all its connections.
#[derive(Debug)]
pub struct Forwarder {
    address: SocketAddr,
    state: watch::Sender<State>,
    shared: Arc<Shared>,
}

/// The condition of the network. It affects existing connections as well as new ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Forwards everything.
    Open,
    /// Closes all connections, and refuses new ones.
    Refused,
    /// Refuses new connections, and keeps forwarding on the others.
    Full,
    /// Resets each connection as soon as either side sends something.
    Reset,
    /// Discards everything. The connections lack those bytes afterwards, so they are closed when this state ends.
    Silent,
    /// Delays each answer by 4 s, which is longer than a health check may take, and shorter than a bind may.
    Slow,
    /// Leads connections to another server. All connections are closed when this state begins, and when it ends.
    Diverted(SocketAddr),
}

/// What happens to the client's next packet after the forwarder, like a firewall, has silently dropped its idle
/// connection.
#[derive(Clone, Copy, Debug)]
pub enum Forgotten {
    Dropped,
    Reset,
}

/// The settings that a connection copies when it is accepted, and keeps until it ends.
#[derive(Clone, Copy, Debug)]
struct Route {
    server: SocketAddr,
    delays: Delays,
    idle_timeout: Option<(Duration, Forgotten)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Delays {
    connect: Duration,
    request: Duration,
    answer: Duration,
}

/// How many round trips each connection may make. See [`Forwarder::within`].
#[derive(Clone, Copy, Debug, Default)]
struct RoundTripLimit {
    /// Grows with each new limit, so that connections start counting from zero again.
    generation: u64,
    round_trips: Option<u32>,
}

/// What the test's thread and the forwarder's thread share.
#[derive(Debug)]
struct Shared {
    route: Mutex<Route>,
    /// The last forwarder state that has taken effect on the listening port.
    applied_state: Mutex<State>,
    limit: watch::Sender<RoundTripLimit>,
    ports_to_cut: broadcast::Sender<u16>,
    accepted_connections: AtomicUsize,
    open_connections: AtomicUsize,
}

impl Forwarder {
    /// Forwards from a free port of 127.0.0.1 to `server`.
    pub fn start(server: SocketAddr) -> Self {
        Self::start_at(ports::free_address(), server)
    }

    /// Forwards from `address` to `server`. Clients in other network namespaces need the IP address 0.0.0.0.
    pub fn start_at(address: SocketAddr, server: SocketAddr) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("build a runtime");
        let listener = {
            let _context = runtime.enter();
            listen(address)
        };
        let address = listener.local_addr().expect("the forwarder's address");
        let (state, watched_state) = watch::channel(State::Open);
        let shared = Arc::new(Shared {
            route: Mutex::new(Route { server, delays: Delays::default(), idle_timeout: None }),
            applied_state: Mutex::new(State::Open),
            limit: watch::Sender::default(),
            ports_to_cut: broadcast::Sender::new(16),
            accepted_connections: AtomicUsize::new(0),
            open_connections: AtomicUsize::new(0),
        });
        let accepting = accept(address, listener, watched_state, Arc::clone(&shared));
        thread::spawn(move || runtime.block_on(accepting));
        Self { address, state, shared }
    }

    /// Simulates a distant server: bytes take half of `round_trip` each way, and connecting takes a full round trip.
    pub fn with_round_trip(self, round_trip: Duration) -> Self {
        let one_way = round_trip / 2;
        self.shared.route.lock().delays = Delays { connect: round_trip, request: one_way, answer: one_way };
        self
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }

    /// Returns the number of connections that the forwarder has accepted since its start.
    pub fn connections(&self) -> usize {
        self.shared.accepted_connections.load(Ordering::Relaxed)
    }

    /// Changes the state, and waits until it applies to new connections. For [`State::Refused`], also waits until all
    /// connections are closed.
    pub fn set(&self, state: State) {
        self.state.send_replace(state);
        wait::until_true("the forwarder's new state", PATIENCE, || *self.shared.applied_state.lock() == state);
        if state == State::Refused {
            let open = &self.shared.open_connections;
            wait::until_true("the forwarder's connections to close", PATIENCE, || open.load(Ordering::Relaxed) == 0);
        }
    }

    /// Leads new connections to `server`, as a load balancer does. Existing ones stay where they are.
    pub fn point_at(&self, server: SocketAddr) {
        self.shared.route.lock().server = server;
    }

    /// Delays every request on new connections.
    pub fn delay_requests(&self, delay: Duration) {
        self.shared.route.lock().delays.request = delay;
    }

    /// Forgets each new connection once it has been idle for `timeout`, and tells neither side, as a firewall does.
    pub fn forget_after(&self, timeout: Duration, forgotten: Forgotten) {
        self.shared.route.lock().idle_timeout = Some((timeout, forgotten));
    }

    /// Closes the one connection that the server sees coming from this port.
    pub fn cut(&self, port: u16) {
        self.shared.ports_to_cut.send(port).expect("an open connection");
    }

    /// Runs `work` while each connection may make only the given number of round trips. Connecting counts as one.
    ///
    /// Further requests are not forwarded, so `work` finishes only if the round trips are enough. This lets a test
    /// count them without measuring time.
    pub fn within<T>(&self, round_trips: u32, work: impl FnOnce() -> T) -> T {
        self.set_limit(Some(round_trips));
        let result = work();
        self.set_limit(None);
        result
    }

    fn set_limit(&self, round_trips: Option<u32>) {
        self.shared
            .limit
            .send_modify(|limit| *limit = RoundTripLimit { generation: limit.generation + 1, round_trips });
    }
}

fn listen(address: SocketAddr) -> TcpListener {
    let socket = TcpSocket::new_v4().expect("open a socket");
    // The port is opened again after `State::Refused`, while its closed connections are in TIME_WAIT.
    socket.set_reuseaddr(true).expect("set SO_REUSEADDR");
    socket.bind(address).unwrap_or_else(|error| panic!("bind the forwarder to {address}: {error}"));
    socket.listen(1024).expect("listen on the forwarder's port")
}

/// Accepts connections until the [`Forwarder`] is dropped, and opens and closes the port as the state demands.
async fn accept(address: SocketAddr, listener: TcpListener, mut state: watch::Receiver<State>, shared: Arc<Shared>) {
    let mut listener = Some(listener);
    loop {
        let current = *state.borrow_and_update();
        if matches!(current, State::Refused | State::Full) {
            if let Some(listener) = listener.take() {
                // Shut the listener down. Closing it is not enough, because a child process that another test starts
                // has a copy of the socket for a moment.
                SockRef::from(&listener).shutdown(Shutdown::Both).expect("stop listening");
            }
        } else if listener.is_none() {
            listener = Some(listen(address));
        }
        *shared.applied_state.lock() = current;
        let next_client = async { Some(listener.as_ref()?.accept().await.ok()) };
        tokio::select! {
            Some(accepted) = next_client => {
                let Some((client, _)) = accepted else { continue };
                let (connection, shared) = (Connection::new(&shared, current, state.clone()), Arc::clone(&shared));
                shared.accepted_connections.fetch_add(1, Ordering::Relaxed);
                shared.open_connections.fetch_add(1, Ordering::Relaxed);
                tokio::spawn(async move {
                    connection.serve(client).await;
                    shared.open_connections.fetch_sub(1, Ordering::Relaxed);
                });
            }
            changed = state.changed() => if changed.is_err() { return },
        }
    }
}
