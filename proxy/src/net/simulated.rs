//! Replaces sockets and DNS on the thread of a simulation. Virtual time cannot wait for the kernel.

use std::cell::RefCell;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::records::{Records, Service};
use crate::codec::frame::{self, Peek};

pub trait Network {
    fn connect(self: Rc<Self>, address: SocketAddr) -> io::Result<Pipe>;
    fn addresses(&self, host: &str) -> Vec<IpAddr>;
    fn services(&self) -> Records<Service>;
}

thread_local! {
    static NETWORK: RefCell<Option<Weak<dyn Network>>> = const { RefCell::new(None) };
}

/// Makes this thread use `network` until it is dropped.
pub fn install(network: &Rc<impl Network + 'static>) {
    NETWORK.set(Some(Rc::downgrade(network) as Weak<dyn Network>));
}

/// Returns `None` outside a simulation.
pub fn with<T>(call: impl FnOnce(Rc<dyn Network>) -> T) -> Option<T> {
    NETWORK.with_borrow(|network| network.as_ref()?.upgrade()).map(call)
}

/// One end of a connection.
#[derive(Debug)]
pub struct Pipe {
    outgoing: Option<UnboundedSender<Vec<u8>>>,
    incoming: UnboundedReceiver<Vec<u8>>,
    unread: Vec<u8>,
}

impl Pipe {
    pub fn pair() -> (Self, Self) {
        let (to_first, at_first) = unbounded_channel();
        let (to_second, at_second) = unbounded_channel();
        let first = Self { outgoing: Some(to_second), incoming: at_first, unread: Vec::new() };
        (first, Self { outgoing: Some(to_first), incoming: at_second, unread: Vec::new() })
    }

    /// Returns the result of peeking at one byte, or `None` if that would block.
    pub fn peek(&self) -> Option<usize> {
        if self.unread.is_empty() && self.incoming.is_empty() { self.is_closed().then_some(0) } else { Some(1) }
    }

    pub fn is_closed(&self) -> bool {
        self.incoming.is_closed()
    }

    pub async fn until_closed(&self) {
        if let Some(outgoing) = &self.outgoing {
            outgoing.closed().await;
        }
    }

    /// As with TCP, only the next read shows that the peer has gone.
    pub fn send(&self, bytes: Vec<u8>) {
        if let Some(outgoing) = self.outgoing.as_ref().filter(|_| !bytes.is_empty()) {
            let _ = outgoing.send(bytes);
        }
    }

    /// Returns the next LDAP message, or `None` at the end of the stream.
    pub async fn message(&mut self) -> Option<(Vec<u8>, Peek)> {
        loop {
            if let Some(peek) = frame::peek_tolerant(&self.unread, usize::MAX).unwrap()
                && peek.total <= self.unread.len()
            {
                let rest = self.unread.split_off(peek.total);
                return Some((std::mem::replace(&mut self.unread, rest), peek));
            }
            self.unread.extend(self.incoming.recv().await?);
        }
    }
}

impl AsyncRead for Pipe {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            self.unread = ready!(self.incoming.poll_recv(cx)).unwrap_or_default();
        }
        let length = self.unread.len().min(buffer.remaining());
        buffer.put_slice(self.unread.drain(..length).as_slice());
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.send(bytes.to_vec());
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.outgoing = None;
        Poll::Ready(Ok(()))
    }
}
