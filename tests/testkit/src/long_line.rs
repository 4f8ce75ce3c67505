//! The network to a server that is far away: it delays octets, and a new connection costs a round trip.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// A running line; ends when dropped.
pub struct LongLine {
    pub address: SocketAddr,
    limit: watch::Sender<Limit>,
}

/// How many further requests each connection may send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Limit {
    serial: u64,
    requests: Option<u32>,
}

/// What one connection has used of a limit.
struct Allowance {
    limit: watch::Receiver<Limit>,
    used: (u64, u32),
}

impl LongLine {
    pub fn start(server: SocketAddr, round_trip: Duration) -> Self {
        let listener = TcpListener::bind(crate::ports::free_address()).expect("bind the port of the line");
        listener.set_nonblocking(true).expect("make a listener that does not block");
        let (address, (limit, mut watched)) = (listener.local_addr().unwrap(), watch::channel(Limit::default()));
        let serve = async move {
            let listener = tokio::net::TcpListener::from_std(listener).expect("register the port of the line");
            loop {
                tokio::select! {
                    Ok((client, _)) = listener.accept() => {
                        tokio::spawn(carry(client, server, round_trip, Allowance { limit: watched.clone(), used: (0, 0) }));
                    }
                    changed = watched.changed() => if changed.is_err() { return },
                }
            }
        };
        std::thread::spawn(|| {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(serve)
        });
        Self { address, limit }
    }

    /// Runs `work` while each connection may make only so many round trips, so that it ends only if those are enough.
    pub fn within<T>(&self, round_trips: u32, work: impl FnOnce() -> T) -> T {
        let set = |requests| self.limit.send_modify(|limit| *limit = Limit { serial: limit.serial + 1, requests });
        set(Some(round_trips));
        let result = work();
        set(None);
        result
    }
}

impl Allowance {
    async fn take(&mut self) {
        let (serial, used) = self.used;
        let used = move |limit: &Limit| if limit.serial == serial { used } else { 0 };
        let allows = |limit: &Limit| limit.requests.is_none_or(|requests| used(limit) < requests);
        if let Ok(limit) = self.limit.wait_for(allows).await {
            self.used = (limit.serial, used(&limit) + 1);
        }
    }
}

async fn carry(
    mut client: TcpStream,
    server: SocketAddr,
    round_trip: Duration,
    mut allowance: Allowance,
) -> io::Result<()> {
    allowance.take().await;
    sleep(round_trip).await;
    let mut server = TcpStream::connect(server).await?;
    [&client, &server].iter().try_for_each(|stream| stream.set_nodelay(true))?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    let delay = round_trip / 2;
    tokio::try_join!(pass(from_client, to_server, delay, Some(allowance)), pass(from_server, to_client, delay, None))
        .map(drop)
}

async fn pass(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    delay: Duration,
    mut allowance: Option<Allowance>,
) -> io::Result<()> {
    let (sender, mut on_its_way) = mpsc::unbounded_channel();
    let take = async move {
        let mut octets = vec![0; 16 << 10];
        while let length @ 1.. = from.read(&mut octets).await? {
            if let Some(allowance) = &mut allowance {
                allowance.take().await;
            }
            let _ = sender.send((Instant::now() + delay, octets[..length].to_vec()));
        }
        Ok(())
    };
    let give = async {
        while let Some((due, octets)) = on_its_way.recv().await {
            sleep_until(due).await;
            to.write_all(&octets).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(take, give).map(drop)
}
