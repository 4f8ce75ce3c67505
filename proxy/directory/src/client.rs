//! A small LDAP client that sends one request at a time, for `bindproxy demo` and for tests.

use std::io;
use std::net::SocketAddr;

use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use bindproxy_codec::control::Controls;
use bindproxy_codec::frame::{self, FrameError, Peek};
use bindproxy_codec::{build, element, op, result};

const MAX_MESSAGE_BYTES: usize = 16 * 1024 * 1024;

/// A request failed. Do not use the connection again.
#[derive(Debug, Error)]
pub enum ClientError {
    #[error("the connection failed")]
    Io(#[from] io::Error),
    #[error("the server closed the connection")]
    Closed,
    #[error("the server sent something that is not LDAP")]
    Frame(#[from] FrameError),
    #[error("the server did not send the expected response")]
    Unexpected,
}

#[derive(Debug)]
pub struct Client<S = TcpStream> {
    stream: S,
    buffer: Vec<u8>,
    last_id: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Received {
    pub frame: Vec<u8>,
    pub peek: Peek,
}

impl Received {
    /// Returns the result code and the diagnostic message, if the message has them.
    pub fn result(&self) -> Option<(u32, String)> {
        let result = result::parse(&self.frame, &self.peek).ok()?;
        Some((result.code, String::from_utf8_lossy(result.diagnostic).into_owned()))
    }

    /// Returns the controls of a message that has a result, and none for other messages.
    pub fn controls(&self) -> Controls<'_> {
        result::parse(&self.frame, &self.peek).map(|result| result.controls).unwrap_or_default()
    }

    /// Returns the encoded operation, tag included.
    pub fn operation(&self) -> &[u8] {
        &self.frame[self.peek.op_offset..]
    }
}

impl Client<TcpStream> {
    pub async fn connect(address: SocketAddr) -> Result<Self, ClientError> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self::over(stream))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    /// Creates a client on a connected stream.
    pub fn over(stream: S) -> Self {
        Self { stream, buffer: Vec::new(), last_id: 0 }
    }

    /// Returns the stream, for example to start TLS on it. Bytes read beyond the last answer are lost.
    pub fn into_stream(self) -> S {
        self.stream
    }

    /// Returns an unused message ID.
    pub fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// Sends raw bytes.
    pub async fn send(&mut self, bytes: &[u8]) -> Result<(), ClientError> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await?;
        Ok(())
    }

    /// Reads the next message.
    pub async fn receive(&mut self) -> Result<Received, ClientError> {
        loop {
            if let Some(peek) = frame::peek(&self.buffer, MAX_MESSAGE_BYTES)?
                && self.buffer.len() >= peek.total
            {
                let rest = self.buffer.split_off(peek.total);
                return Ok(Received { frame: std::mem::replace(&mut self.buffer, rest), peek });
            }
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(ClientError::Closed);
            }
        }
    }

    /// Sends a simple bind and returns the result code and the diagnostic message.
    pub async fn bind(&mut self, name: &str, password: &str) -> Result<(u32, String), ClientError> {
        let id = self.next_id();
        self.send(&build::simple_bind(id, name, password.as_bytes())).await?;
        let answer = self.receive().await?;
        if answer.peek.message_id != id || answer.peek.op != op::BIND_RESPONSE {
            return Err(ClientError::Unexpected);
        }
        answer.result().ok_or(ClientError::Unexpected)
    }

    /// Sends an extended request and returns the response.
    pub async fn extended(&mut self, oid: &[u8], value: Option<&[u8]>) -> Result<Received, ClientError> {
        let id = self.next_id();
        let mut body = Vec::new();
        element::put_header(&mut body, 0x80, oid.len());
        body.extend_from_slice(oid);
        if let Some(value) = value {
            element::put_header(&mut body, 0x81, value.len());
            body.extend_from_slice(value);
        }
        let mut operation = Vec::new();
        element::put_header(&mut operation, op::EXTENDED_REQUEST, body.len());
        operation.extend_from_slice(&body);
        self.send(&bindproxy_codec::edit::assemble(id, &operation, std::iter::empty())).await?;
        let answer = self.receive().await?;
        if answer.peek.message_id == id { Ok(answer) } else { Err(ClientError::Unexpected) }
    }

    /// Returns the authorization identity ("Who am I?", RFC 4532), which is empty for an anonymous client.
    pub async fn who_am_i(&mut self) -> Result<String, ClientError> {
        let answer = self.extended(bindproxy_codec::oid::WHO_AM_I, None).await?;
        let mut operation = answer.operation();
        let mut body = element::take(&mut operation).map_err(|_| ClientError::Unexpected)?.body;
        while let Ok(field) = element::take(&mut body) {
            if field.tag == 0x8B {
                return Ok(String::from_utf8_lossy(field.body).into_owned());
            }
        }
        Err(ClientError::Unexpected)
    }

    /// Sends an encoded search request and returns all responses; the last one is SearchResultDone.
    pub async fn search(&mut self, request: &[u8]) -> Result<Vec<Received>, ClientError> {
        self.send(request).await?;
        let mut all = Vec::new();
        loop {
            let message = self.receive().await?;
            let done = message.peek.op == op::SEARCH_RESULT_DONE;
            all.push(message);
            if done {
                return Ok(all);
            }
        }
    }

    /// Sends an unbind and closes the connection.
    pub async fn unbind(mut self) -> Result<(), ClientError> {
        let id = self.next_id();
        self.send(&build::unbind(id)).await?;
        self.stream.shutdown().await?;
        Ok(())
    }
}
