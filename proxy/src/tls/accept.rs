//! Performs the TLS handshake with a client in steps. Each step waits for its turn in the handshake scheduler.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::server::TlsStream;

use super::algorithms::in_words;
use super::key_exchange::{ServerConfigs, read_hello};
use super::scheduler::{HandshakeScheduler, Stage};

/// The first byte of a ClientHello.
const HANDSHAKE_RECORD: u8 = 0x16;

#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("the client took too long")]
    Timeout,
    /// The client has left before its ClientHello, or has sent something else.
    #[error("{0}")]
    NoHello(io::Error),
    #[error("the client left before the proxy had answered")]
    Unanswered,
    /// The handshake has failed after the ClientHello.
    #[error("{}", in_words(.0))]
    Failed(io::Error),
}

/// Completes the handshake. `client_timeout` limits the time that the client takes; the time in the scheduler's queue
/// does not count.
pub async fn accept(
    scheduler: &Rc<HandshakeScheduler>,
    configs: ServerConfigs,
    stream: TcpStream,
    mut client_timeout: Duration,
) -> Result<Box<TlsStream<TcpStream>>, HandshakeError> {
    let mut asked = scheduler.clock.precise();
    let readable = timeout(client_timeout, stream.readable()).await.map_err(|_| HandshakeError::Timeout)?;
    readable.map_err(HandshakeError::NoHello)?;
    client_timeout = client_timeout.saturating_sub(asked.elapsed());
    let mut permit = scheduler.take(Stage::New).await;
    // Skip clients that have disconnected. Computing the handshake signature for them would delay the next clients
    // until those give up too.
    if has_left(&stream).await {
        let mut first = [0];
        stream.peek(&mut first).await.map_err(HandshakeError::NoHello)?;
        if first == [HANDSHAKE_RECORD] {
            return Err(HandshakeError::Unanswered);
        }
    }
    // Boxed, so that a client that waits in the queue does not use the memory of a handshake.
    let mut handshake = Box::pin(async move {
        let hello = read_hello(stream).await.map_err(HandshakeError::NoHello)?;
        configs.answer(hello).await.map_err(HandshakeError::Failed)
    });
    loop {
        if let Poll::Ready(done) = poll_fn(|cx| Poll::Ready(handshake.as_mut().poll(cx).map_ok(Box::new))).await {
            return done;
        }
        drop(permit);
        asked = scheduler.clock.precise();
        woken_within(client_timeout).await?;
        client_timeout = client_timeout.saturating_sub(asked.elapsed());
        permit = scheduler.take(Stage::Begun).await;
    }
}

async fn has_left(stream: &TcpStream) -> bool {
    let mut ready = pin!(stream.ready(Interest::READABLE));
    poll_fn(|cx| Poll::Ready(matches!(ready.as_mut().poll(cx), Poll::Ready(Ok(ready)) if ready.is_read_closed()))).await
}

/// Waits until the task is woken. The pending handshake has left its waker with the socket.
async fn woken_within(limit: Duration) -> Result<(), HandshakeError> {
    let mut timer = pin!(sleep(limit));
    let mut has_waited = false;
    poll_fn(|cx| match timer.as_mut().poll(cx) {
        Poll::Ready(()) => Poll::Ready(Err(HandshakeError::Timeout)),
        Poll::Pending if std::mem::replace(&mut has_waited, true) => Poll::Ready(Ok(())),
        Poll::Pending => Poll::Pending,
    })
    .await
}
