//! The client's connection, with its input and output buffers.

use std::io;
use std::task::{Context, Poll, ready};

use super::write_barrier::Hold;
use crate::net::outbox::Outbox;
use crate::net::stream::Transport;

pub(super) struct ClientSide {
    pub(super) transport: Transport,
    /// Bytes from the client that are not processed yet.
    pub(super) unread: Vec<u8>,
    /// The bytes that wait to be sent to the client. While there are any, nothing more is read from the directory, so
    /// that a slow client delays only its own answers.
    outbox: Outbox,
    /// The proxy's own answers that wait for the end of a message which the directory is still sending.
    pub(super) between_messages: Vec<u8>,
    /// A future that delays the client's answers. Until it resolves, nothing is written to the client.
    hold: Option<Hold>,
    /// True from the end of a TLS handshake until the client sends its first data.
    pub(super) is_new_to_tls: bool,
    /// True while the next request waits for the answers to earlier ones, because it needs another connection.
    pub(super) awaits_answers: bool,
    /// True while the session waits for outstanding answers before it moves away from its server.
    pub(super) is_leaving_server: bool,
}

impl ClientSide {
    pub(super) fn new(transport: Transport) -> Self {
        Self {
            is_new_to_tls: transport.is_tls(),
            transport,
            unread: Vec::new(),
            outbox: Outbox::default(),
            between_messages: Vec::new(),
            hold: None,
            awaits_answers: false,
            is_leaving_server: false,
        }
    }

    /// Sends nothing to the client until `hold` resolves.
    pub(super) fn hold(&mut self, hold: Option<Hold>) {
        self.hold = hold;
    }

    /// Returns the bytes that wait for the client's socket. More can be appended.
    pub(super) fn queue(&mut self) -> &mut Vec<u8> {
        &mut self.outbox.waiting
    }

    /// Queues the proxy's own answers that were deferred until the end of the directory's message.
    pub(super) fn end_message(&mut self) {
        let mut answers = std::mem::take(&mut self.between_messages);
        self.queue().append(&mut answers);
    }

    /// Returns whether the client reads too slowly.
    pub(super) fn is_stalled(&self) -> bool {
        !self.outbox.waiting.is_empty()
    }

    /// Returns whether the client's socket has accepted everything.
    pub(super) fn is_flushed(&self) -> bool {
        self.outbox.is_empty()
    }

    /// Returns whether [`Self::poll_flush`] has anything to do.
    pub(super) fn needs_flush(&self) -> bool {
        self.hold.is_some() || !self.is_flushed()
    }

    /// Sends bytes, and keeps those that the client's socket does not accept now. An error shows at the next read.
    pub(super) fn send(&mut self, cx: &mut Context<'_>, bytes: &[u8]) {
        if self.hold.is_some() {
            self.queue().extend_from_slice(bytes);
            let _ = self.poll_flush(cx);
        } else {
            let _ = self.outbox.send(cx, &mut self.transport, bytes);
        }
    }

    /// Ready when the client's socket has accepted everything.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Some(hold) = &mut self.hold {
            ready!(hold.as_mut().poll(cx));
            self.hold = None;
        }
        self.outbox.poll_flush(cx, &mut self.transport)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::time::Duration;

    use tokio::io::AsyncReadExt as _;
    use tokio::net::UnixStream;
    use tokio::sync::oneshot;

    use super::*;

    /// Sends an answer to a new client, and returns the other end of its connection.
    async fn answer(hold: Option<Hold>) -> UnixStream {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let mut client = ClientSide::new(Transport::Unix(ours));
        client.hold(hold);
        poll_fn(|cx| {
            client.send(cx, b"!");
            Poll::Ready(())
        })
        .await;
        tokio::task::spawn_local(async move { poll_fn(|cx| client.poll_flush(cx)).await });
        theirs
    }

    #[tokio::test(start_paused = true)]
    async fn delaying_one_clients_answer_does_not_delay_other_clients() {
        let on_one_event_loop = async {
            let (release, released) = oneshot::channel();
            let mut held = answer(Some(Box::pin(async { released.await.unwrap() }))).await;
            assert_eq!(answer(None).await.read_u8().await.unwrap(), b'!');
            assert!(tokio::time::timeout(Duration::from_secs(60), held.read_u8()).await.is_err());
            release.send(()).unwrap();
            assert_eq!(held.read_u8().await.unwrap(), b'!');
        };
        tokio::task::LocalSet::new().run_until(on_one_event_loop).await;
    }
}
