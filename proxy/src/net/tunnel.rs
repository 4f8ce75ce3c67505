//! A tunnel, which passes bytes between a client and a server without looking at them.

use std::future::Future as _;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use tokio::io::AsyncWrite as _;
use tokio::task::yield_now;

use super::outbox::Outbox;
use super::stream::Transport;

/// After this many bytes, the task yields to the others of its event loop.
const YIELD_AFTER_BYTES: usize = 256 * 1024;

/// The bytes between a client and a server. While both are idle it owns no buffer.
#[derive(Debug, Default)]
pub struct Tunnel {
    from_client: Direction,
    to_client: Direction,
}

/// What one call has transferred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Transferred {
    pub from_client: usize,
    pub to_client: usize,
    /// True if any bytes were transferred, or if a side has finished.
    pub any: bool,
}

/// The side whose stream broke.
#[derive(Debug)]
pub enum Broken {
    Client(io::Error),
    Server,
}

impl Tunnel {
    /// Creates a tunnel that begins with bytes that were read earlier.
    pub fn beginning_with(from_client: Vec<u8>, to_client: Vec<u8>) -> Self {
        Self { from_client: Direction::beginning_with(from_client), to_client: Direction::beginning_with(to_client) }
    }

    /// Returns whether a byte or the end of a side was read.
    pub fn has_begun(&self) -> bool {
        self.from_client.has_begun || self.to_client.has_begun
    }

    /// Returns whether the client has finished and the server knows it.
    pub fn client_has_finished(&self) -> bool {
        self.from_client.end == End::PassedOn
    }

    /// Returns whether the server has finished and the client knows it.
    pub fn server_has_finished(&self) -> bool {
        self.to_client.end == End::PassedOn
    }

    /// Returns whether bytes wait for the client.
    pub fn client_is_slow(&self) -> bool {
        !self.to_client.outbox.is_empty()
    }

    /// Transfers bytes in both directions until the streams would block or it is time to yield to other tasks. The task
    /// is woken when there is more to do.
    pub fn transfer(
        &mut self,
        cx: &mut Context<'_>,
        client: &mut Transport,
        server: &mut Transport,
        buffer: &mut [u8],
    ) -> Result<Transferred, Broken> {
        let mut transferred = Transferred::default();
        while transferred.from_client + transferred.to_client < YIELD_AFTER_BYTES {
            let answered =
                self.to_client.poll_transfer(cx, server, client, buffer).map_err(|failure| match failure {
                    Failure::Sender(_) => Broken::Server,
                    Failure::Receiver(error) => Broken::Client(error),
                })?;
            let asked =
                self.from_client.poll_transfer(cx, client, server, buffer).map_err(|failure| match failure {
                    Failure::Sender(error) => Broken::Client(error),
                    Failure::Receiver(_) => Broken::Server,
                })?;
            if answered.is_pending() && asked.is_pending() {
                return Ok(transferred);
            }
            transferred.any = true;
            transferred.to_client += bytes(answered);
            transferred.from_client += bytes(asked);
        }
        // Yield instead of waking this task: a task that yields is polled after the runtime has checked the sockets,
        // whereas one that wakes itself is polled before.
        let _ = pin!(yield_now()).poll(cx);
        Ok(transferred)
    }
}

fn bytes(transferred: Poll<usize>) -> usize {
    match transferred {
        Poll::Ready(bytes) => bytes,
        Poll::Pending => 0,
    }
}

/// One direction between two streams.
#[derive(Debug, Default)]
struct Direction {
    /// While bytes wait for the receiver, nothing more is read.
    outbox: Outbox,
    /// True once anything was read, even if only the end of the stream.
    has_begun: bool,
    end: End,
}

/// The progress of passing the sender's end of stream on to the receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum End {
    #[default]
    Open,
    /// The sender has finished, and the receiver has to be told.
    Read,
    PassedOn,
}

enum Failure {
    Sender(io::Error),
    Receiver(io::Error),
}

impl Direction {
    fn beginning_with(held: Vec<u8>) -> Self {
        let mut direction = Self::default();
        direction.outbox.waiting = held;
        direction
    }

    /// Reads once from `sender`, passes the bytes on and returns their number; 0 means that the sender has finished,
    /// which is passed on too. Pending when one of the streams has to become ready first.
    fn poll_transfer(
        &mut self,
        cx: &mut Context<'_>,
        sender: &mut Transport,
        receiver: &mut Transport,
        buffer: &mut [u8],
    ) -> Result<Poll<usize>, Failure> {
        if self.outbox.poll_flush(cx, receiver).map_err(Failure::Receiver)?.is_pending() {
            return Ok(Poll::Pending);
        }
        if self.end == End::Open {
            let received = match sender.poll_receive(cx, buffer) {
                Poll::Pending => return Ok(Poll::Pending),
                Poll::Ready(Ok(received)) => received,
                // Many clients close the connection without the message that ends TLS.
                Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
                Poll::Ready(Err(error)) => return Err(Failure::Sender(error)),
            };
            self.has_begun = true;
            if received > 0 {
                self.outbox.send(cx, receiver, &buffer[..received]).map_err(Failure::Receiver)?;
                return Ok(Poll::Ready(received));
            }
            self.end = End::Read;
        }
        if self.end == End::PassedOn {
            return Ok(Poll::Pending);
        }
        // An error means that the receiver has gone, which the other direction notices.
        Ok(Pin::new(receiver).poll_shutdown(cx).map(|_| {
            self.end = End::PassedOn;
            0
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::io::{Read as _, Write as _};
    use std::os::unix::net::UnixStream;

    use super::*;

    /// Returns a stream and the other end of its connection.
    fn pair() -> (Transport, UnixStream) {
        let (ours, theirs) = UnixStream::pair().unwrap();
        ours.set_nonblocking(true).unwrap();
        theirs.set_nonblocking(true).unwrap();
        (Transport::Unix(tokio::net::UnixStream::from_std(ours).unwrap()), theirs)
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_slow_client_applies_backpressure_to_the_server_and_loses_no_bytes() {
        let ((mut client, mut reader), (mut server, mut writer)) = (pair(), pair());
        let bytes: Vec<u8> = (0..3_000_000_u32).map(|at| (at % 251) as u8).collect();
        let (mut written, mut arrived, mut was_slow) = (0, Vec::new(), false);
        let mut tunnel = Tunnel::default();
        let mut buffer = vec![0; 64 * 1024];
        while arrived.len() < bytes.len() {
            if let Ok(more) = writer.write(&bytes[written..]) {
                written += more;
            }
            poll_fn(|cx| Poll::Ready(tunnel.transfer(cx, &mut client, &mut server, &mut buffer))).await.unwrap();
            was_slow |= tunnel.client_is_slow();
            assert!(tunnel.to_client.outbox.waiting.len() <= buffer.len());
            let mut some = [0; 10_000];
            if let Ok(more) = bindproxy_testkit::socket::read(&mut reader, &mut some) {
                arrived.extend_from_slice(&some[..more]);
            }
            tokio::task::yield_now().await;
        }
        assert!(was_slow && arrived == bytes);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn end_of_stream_follows_the_last_byte_and_leaves_the_other_direction_open() {
        let ((mut client, mut user), (mut server, mut service)) = (pair(), pair());
        user.write_all(b"last").unwrap();
        user.shutdown(std::net::Shutdown::Write).unwrap();
        let mut tunnel = Tunnel::beginning_with(b"first and ".to_vec(), Vec::new());
        let mut buffer = [0; 64];
        let mut transfer = async |tunnel: &mut Tunnel| {
            poll_fn(|cx| match tunnel.transfer(cx, &mut client, &mut server, &mut buffer).unwrap() {
                Transferred { any: false, .. } => Poll::Pending,
                transferred => Poll::Ready(transferred),
            })
            .await
        };
        assert_eq!(transfer(&mut tunnel).await, Transferred { from_client: 4, to_client: 0, any: true });
        assert!(tunnel.client_has_finished() && !tunnel.server_has_finished());
        let mut all = String::new();
        service.read_to_string(&mut all).unwrap();
        assert_eq!(all, "first and last");
        service.write_all(b"answer").unwrap();
        assert_eq!(transfer(&mut tunnel).await.to_client, 6);
        drop(service);
        transfer(&mut tunnel).await;
        assert!(tunnel.server_has_finished());
    }
}
