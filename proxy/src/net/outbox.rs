//! Bytes that wait until a socket accepts them.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::AsyncWrite;

use super::stream::Transport;

#[derive(Debug, Default)]
pub struct Outbox {
    /// Bytes to send. An idle connection owns no buffer.
    pub waiting: Vec<u8>,
    /// True while a TLS stream may hold bytes that it has accepted but not sent.
    unflushed: bool,
}

impl Outbox {
    /// Returns whether the socket has accepted everything.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && !self.unflushed
    }

    /// Sends bytes, and keeps those that the socket does not accept now.
    pub fn send(&mut self, cx: &mut Context<'_>, transport: &mut Transport, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let mut sent = 0;
        if self.waiting.is_empty()
            && let Poll::Ready(accepted) = transport.poll_send(cx, bytes)
        {
            sent = accepted?;
            self.unflushed = transport.is_tls();
        }
        if sent == bytes.len() && !self.unflushed {
            return Ok(());
        }
        self.waiting.extend_from_slice(&bytes[sent..]);
        match self.poll_flush(cx, transport) {
            Poll::Ready(flushed) => flushed,
            Poll::Pending => Ok(()),
        }
    }

    /// Sends what is waiting. Ready when the socket has accepted everything.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>, transport: &mut Transport) -> Poll<io::Result<()>> {
        while !self.waiting.is_empty() {
            let sent = ready!(transport.poll_send(cx, &self.waiting))?;
            self.unflushed = transport.is_tls();
            if sent == self.waiting.len() {
                self.waiting = Vec::new();
            } else {
                self.waiting.drain(..sent);
            }
        }
        if self.unflushed {
            ready!(Pin::new(transport).poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }
}
