//! One connection through the forwarder.

use std::io;
use std::net::Shutdown;
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{Notify, broadcast, mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Forgotten, RoundTripLimit, Route, Shared, State};

/// See [`State::Slow`].
const SLOW_ANSWER: Duration = Duration::from_secs(4);
const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct Connection {
    route: Route,
    state_at_accept: State,
    state: watch::Receiver<State>,
    round_trips: RoundTrips,
    ports_to_cut: broadcast::Receiver<u16>,
}

impl Connection {
    pub(super) fn new(shared: &Shared, state_at_accept: State, state: watch::Receiver<State>) -> Self {
        let mut route = *shared.route.lock();
        if let State::Diverted(other) = state_at_accept {
            route.server = other;
        }
        let round_trips = RoundTrips { limit: shared.limit.subscribe(), generation: 0, used: 0 };
        Self { route, state_at_accept, state, round_trips, ports_to_cut: shared.ports_to_cut.subscribe() }
    }

    /// Forwards until both sides have closed, one has failed, or a change of the state ends the connection.
    pub(super) async fn serve(self, mut client: TcpStream) {
        let (mut state, mut previous) = (self.state.clone(), self.state_at_accept);
        let must_close = |now: &State| closes_connections(std::mem::replace(&mut previous, *now), *now);
        tokio::select! {
            _failed_or_closed = self.forward(&mut client) => {}
            _ = state.wait_for(must_close) => {
                // A child process that another test starts may have a copy of the socket, which would keep it open.
                let _has_ended = SockRef::from(&client).shutdown(Shutdown::Write);
            }
        }
    }

    async fn forward(self, client: &mut TcpStream) -> io::Result<()> {
        let Self { route, state_at_accept: _, state, mut round_trips, mut ports_to_cut } = self;
        round_trips.take().await;
        if !route.delays.connect.is_zero() {
            sleep(route.delays.connect).await;
        }
        let mut server = TcpStream::connect(route.server).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let own_port = server.local_addr()?.port();

        let activity = Notify::new();
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        let source =
            |socket, side| Source { socket, side, state: &state, activity: &activity, buffer: vec![0; BUFFER_BYTES] };
        let requests = copy(source(from_client, Side::Client(round_trips)), to_server, route.delays.request);
        let answers = copy(source(from_server, Side::Server), to_client, route.delays.answer);
        let end = tokio::select! {
            copied = async { tokio::try_join!(requests, answers) } => if copied.is_ok() { End::Close } else { End::Reset },
            () = async { while ports_to_cut.recv().await.is_ok_and(|port| port != own_port) {} } => End::Close,
            forgotten = until_idle(route.idle_timeout, &activity) => End::Forget(forgotten),
        };

        // `server` stays open until this function returns, so the server does not notice that the simulated firewall
        // has dropped its idle connection.
        match end {
            End::Close => Ok(()),
            End::Reset => client.set_zero_linger(),
            End::Forget(Forgotten::Dropped) => tokio::io::copy(client, &mut tokio::io::sink()).await.map(drop),
            End::Forget(Forgotten::Reset) => {
                client.read_u8().await?;
                client.set_zero_linger()
            }
        }
    }
}

enum End {
    Close,
    Reset,
    Forget(Forgotten),
}

fn closes_connections(before: State, now: State) -> bool {
    before != now
        && (matches!(before, State::Silent | State::Diverted(_)) || matches!(now, State::Refused | State::Diverted(_)))
}

/// Returns once neither side has sent anything for the idle timeout. Never returns if there is no timeout.
async fn until_idle(idle_timeout: Option<(Duration, Forgotten)>, activity: &Notify) -> Forgotten {
    let Some((limit, forgotten)) = idle_timeout else { return std::future::pending().await };
    while timeout(limit, activity.notified()).await.is_ok() {}
    forgotten
}

/// Copies data in one direction, and then forwards the end of the stream.
async fn copy(mut source: Source<'_>, mut to: WriteHalf<'_>, delay: Duration) -> io::Result<()> {
    if delay.is_zero() {
        while let Some(bytes) = source.next().await? {
            to.write_all(bytes).await?;
        }
        return to.shutdown().await;
    }
    // Reading goes on while earlier bytes are in flight. Otherwise the second of two requests that are sent close
    // together would be delayed twice.
    let (sender, mut in_flight) = mpsc::unbounded_channel();
    let read = async move {
        while let Some(bytes) = source.next().await? {
            let _writer_has_failed = sender.send((Instant::now() + delay, bytes.to_vec()));
        }
        Ok(())
    };
    let write = async {
        while let Some((due, bytes)) = in_flight.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

/// The bytes that one side of a connection sends, after the forwarder's [`State`] has dropped or delayed them.
struct Source<'a> {
    socket: ReadHalf<'a>,
    side: Side,
    state: &'a watch::Receiver<State>,
    activity: &'a Notify,
    buffer: Vec<u8>,
}

enum Side {
    Client(RoundTrips),
    Server,
}

impl Source<'_> {
    /// Returns the next bytes to forward, or `None` when this side has closed.
    async fn next(&mut self) -> io::Result<Option<&[u8]>> {
        while let length @ 1.. = self.socket.read(&mut self.buffer).await? {
            self.activity.notify_one();
            let state = *self.state.borrow();
            match (state, &mut self.side) {
                (State::Silent, _) => continue,
                (State::Reset, _) => return Err(io::ErrorKind::ConnectionReset.into()),
                (State::Slow, Side::Server) => sleep(SLOW_ANSWER).await,
                (_, Side::Client(round_trips)) => round_trips.take().await,
                (State::Open | State::Refused | State::Full | State::Diverted(_), Side::Server) => {}
            }
            return Ok(Some(&self.buffer[..length]));
        }
        Ok(None)
    }
}

/// Counts the round trips of one connection against the current limit.
struct RoundTrips {
    limit: watch::Receiver<RoundTripLimit>,
    /// Identifies the round trip limit against which `used` was counted.
    generation: u64,
    used: u32,
}

impl RoundTrips {
    /// Waits until the limit allows another round trip, and counts it.
    async fn take(&mut self) {
        let (generation, used) = (self.generation, self.used);
        let used = move |limit: &RoundTripLimit| if limit.generation == generation { used } else { 0 };
        let allows_another = |limit: &RoundTripLimit| limit.round_trips.is_none_or(|allowed| used(limit) < allowed);
        if let Ok(limit) = self.limit.wait_for(allows_another).await {
            (self.generation, self.used) = (limit.generation, used(&limit) + 1);
        }
    }
}
