//! A byte stream to a client or a directory, over TCP, TLS or a unix socket.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::FutureExt as _;
use rustix::net::RecvFlags;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::{TcpStream, UnixStream};

use super::proxy_protocol::Ends;

/// A connected stream. TLS streams are boxed, so that a clear-text session does not need their memory.
#[derive(Debug)]
pub enum Transport {
    Tcp(TcpStream),
    /// A unix socket (`ldapi`).
    Unix(UnixStream),
    /// TLS where the proxy is the server.
    ServerTls(Box<tokio_rustls::server::TlsStream<TcpStream>>),
    /// TLS where the proxy is the client.
    ClientTls(Box<tokio_rustls::client::TlsStream<TcpStream>>),
    /// A placeholder while StartTLS replaces the stream.
    Taken,
    #[cfg(test)]
    Simulated(super::simulated::Pipe),
}

/// The result of peeking at a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// Open, with nothing to read.
    Quiet,
    Readable,
    /// The peer has closed the connection, or the socket has failed.
    Closed,
}

impl Transport {
    pub fn is_tls(&self) -> bool {
        matches!(self, Self::ServerTls(_) | Self::ClientTls(_))
    }

    fn tcp(&self) -> Option<&TcpStream> {
        match self {
            Self::Tcp(stream) => Some(stream),
            Self::ServerTls(stream) => Some(stream.get_ref().0),
            Self::ClientTls(stream) => Some(stream.get_ref().0),
            Self::Unix(_) | Self::Taken => None,
            #[cfg(test)]
            Self::Simulated(_) => None,
        }
    }

    /// Returns the addresses of a client's connection, or `None` for a unix socket or a failed one.
    pub fn ends(&self) -> Option<Ends> {
        let stream = self.tcp()?;
        Some(Ends::new(stream.peer_addr().ok()?, stream.local_addr().ok()?))
    }

    /// Closes the connection with a reset instead of a regular end, so that the peer does not mistake the received data
    /// for complete. A unix socket has no reset.
    pub fn reset(self) {
        if let Some(stream) = self.tcp() {
            // Best effort: without the option, the peer sees a regular end.
            let _ = stream.set_zero_linger();
        }
    }

    /// Checks the socket itself instead of tokio's cached readiness: a server may close an idle connection at the
    /// moment when it is about to be reused.
    pub fn liveness(&self) -> Liveness {
        let mut byte = [0_u8; 1];
        let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
        let received = match self {
            Self::Tcp(stream) => rustix::net::recv(stream, &mut byte, flags),
            Self::Unix(stream) => rustix::net::recv(stream, &mut byte, flags),
            Self::ServerTls(stream) => rustix::net::recv(stream.get_ref().0, &mut byte, flags),
            Self::ClientTls(stream) => rustix::net::recv(stream.get_ref().0, &mut byte, flags),
            Self::Taken => return Liveness::Closed,
            #[cfg(test)]
            Self::Simulated(pipe) => pipe.peek().map(|length| (length, length)).ok_or(rustix::io::Errno::AGAIN),
        };
        match received {
            Ok((0, _)) => Liveness::Closed,
            Ok(_) => Liveness::Readable,
            Err(rustix::io::Errno::AGAIN) => Liveness::Quiet,
            Err(_) => Liveness::Closed,
        }
    }

    /// Returns true if the peer has closed the connection, even if its last bytes have not been read.
    pub fn is_hung_up(&self) -> bool {
        let ready = match (self, self.tcp()) {
            (_, Some(stream)) => stream.ready(Interest::READABLE).now_or_never(),
            (Self::Unix(stream), _) => stream.ready(Interest::READABLE).now_or_never(),
            (_, None) => return self.liveness() == Liveness::Closed,
        };
        ready.is_some_and(|ready| ready.map_or(true, |ready| ready.is_read_closed()))
    }

    /// Reads into `buffer`. `Ready(Ok(0))` means the end of the stream.
    pub(crate) fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        match Pin::new(self).poll_read(cx, &mut buffer) {
            Poll::Ready(Ok(())) => Poll::Ready(Ok(buffer.filled().len())),
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => Poll::Pending,
        }
    }

    /// Writes as much of `bytes` as the stream accepts now, and returns how much. The caller must keep the rest.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>, mut bytes: &[u8]) -> Poll<io::Result<usize>> {
        let whole = bytes.len();
        while !bytes.is_empty() {
            match Pin::new(&mut *self).poll_write(cx, bytes) {
                Poll::Ready(Ok(0)) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(Ok(written)) => bytes = &bytes[written..],
                Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                Poll::Pending if bytes.len() == whole => return Poll::Pending,
                Poll::Pending => break,
            }
        }
        Poll::Ready(Ok(whole - bytes.len()))
    }
}

macro_rules! delegate {
    ($self:ident, $stream:ident => $call:expr) => {
        match $self.get_mut() {
            Transport::Tcp($stream) => {
                let $stream = Pin::new($stream);
                $call
            }
            Transport::Unix($stream) => {
                let $stream = Pin::new($stream);
                $call
            }
            Transport::ServerTls($stream) => {
                let $stream = Pin::new(&mut **$stream);
                $call
            }
            Transport::ClientTls($stream) => {
                let $stream = Pin::new(&mut **$stream);
                $call
            }
            #[cfg(test)]
            Transport::Simulated($stream) => {
                let $stream = Pin::new($stream);
                $call
            }
            Transport::Taken => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    };
}

impl AsyncRead for Transport {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.as_mut();
        let read = ready!(delegate!(this, stream => stream.poll_read(cx, buffer)));
        match &mut *self {
            Self::ServerTls(stream) => drop(stream.get_mut().1.read_tls(&mut Wiper)),
            Self::ClientTls(stream) => drop(stream.get_mut().1.read_tls(&mut Wiper)),
            Self::Tcp(_) | Self::Unix(_) | Self::Taken => {}
            #[cfg(test)]
            Self::Simulated(_) => {}
        }
        Poll::Ready(read)
    }
}

/// rustls decrypts in its receive buffer, where a password would stay as long as the connection is idle. The free part
/// of that buffer is accessible only to a reader that rustls asks to fill it.
struct Wiper;

impl io::Read for Wiper {
    fn read(&mut self, free: &mut [u8]) -> io::Result<usize> {
        free.fill(0);
        Err(io::ErrorKind::WouldBlock.into())
    }
}

impl AsyncWrite for Transport {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        delegate!(self, stream => stream.poll_write(cx, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, stream => stream.poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, stream => stream.poll_shutdown(cx))
    }
}
