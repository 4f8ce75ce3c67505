//! A raw LDAP client: it sends any bytes, valid or not, and returns whole messages.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::{element, frame, op, result};
use rustls::crypto::aws_lc_rs::{self, kx_group};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::certificates::Identity;
use crate::request::{self, Scope};
use crate::socket;

/// The timeout for connecting and reading. It is far above what a busy machine needs, so only a failing test reaches
/// it.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The message size limit, which is more than any test sends or receives.
const MAX_MESSAGE_BYTES: usize = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

/// Whether and when a connection becomes TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Security {
    /// The connection never uses TLS.
    Clear,
    /// TLS from the first byte.
    Ldaps,
    /// By the StartTLS operation, right after connecting.
    StartTls,
}

/// All that a client needs to connect to a server.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub address: Address,
    pub security: Security,
    /// The CA that signed the server's certificate.
    pub ca_file: Option<PathBuf>,
    /// The name that the server's certificate must carry.
    pub server_name: String,
    /// The client certificate.
    pub identity: Option<Identity>,
    /// True if the server handles one client at a time, so that other tests can delay its answers by seconds.
    pub is_serial: bool,
}

impl Endpoint {
    pub fn tcp(address: SocketAddr) -> Self {
        Self {
            address: Address::Tcp(address),
            security: Security::Clear,
            ca_file: None,
            server_name: "localhost".to_owned(),
            identity: None,
            is_serial: false,
        }
    }

    /// Returns the endpoint of a unix socket, without TLS.
    pub fn unix(path: &Path) -> Self {
        Self { address: Address::Unix(path.to_owned()), ..Self::tcp(SocketAddr::from(([0, 0, 0, 0], 0))) }
    }

    /// Returns the same endpoint with TLS.
    pub fn secured(mut self, security: Security, ca_file: &Path) -> Self {
        self.security = security;
        self.ca_file = Some(ca_file.to_owned());
        self
    }

    pub fn socket_address(&self) -> SocketAddr {
        match &self.address {
            Address::Tcp(address) => *address,
            Address::Unix(path) => panic!("{} is not a TCP address", path.display()),
        }
    }

    /// Returns the URL for command line clients.
    ///
    /// Its host is an IP address, because libldap would replace `localhost` with the machine's full name before it
    /// checks the certificate.
    pub fn url(&self) -> String {
        match (&self.address, self.security) {
            (Address::Unix(path), _) => format!("ldapi://{}", path.display().to_string().replace('/', "%2F")),
            (Address::Tcp(address), Security::Ldaps) => format!("ldaps://{address}"),
            (Address::Tcp(address), _) => format!("ldap://{address}"),
        }
    }

    /// Connects, with TLS if the endpoint has it. Panics if that fails.
    pub fn connect(&self) -> Connection {
        self.try_connect().unwrap_or_else(|error| panic!("connect to {:?}: {error}", self.address))
    }

    /// Connects in clear text from another address of the loopback network.
    pub fn connect_from(&self, source: Ipv4Addr) -> Connection {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).expect("a socket");
        socket.bind(&SocketAddr::from((source, 0)).into()).expect("bind to the source");
        socket.connect(&self.socket_address().into()).expect("connect");
        socket.set_read_timeout(Some(TIMEOUT)).expect("set a read timeout");
        Connection::over(Stream::Clear(Socket::Tcp(socket.into())))
    }

    /// Connects, with TLS if the endpoint has it.
    pub fn try_connect(&self) -> io::Result<Connection> {
        let socket = Socket::open(&self.address, if self.is_serial { 4 * TIMEOUT } else { TIMEOUT })?;
        match self.security {
            Security::Clear => Ok(Connection::over(Stream::Clear(socket))),
            Security::Ldaps => self.handshake(socket),
            Security::StartTls => {
                let mut clear = Connection::over(Stream::Clear(socket));
                clear.send(&request::message(1, &request::extended(request::START_TLS, None)));
                let answer = clear.try_frame()?.ok_or(io::ErrorKind::UnexpectedEof)?;
                if answer.code() != 0 {
                    return Err(io::Error::other(format!("StartTLS was answered {answer:?}")));
                }
                clear.upgrade(self)
            }
        }
    }

    fn handshake(&self, socket: Socket) -> io::Result<Connection> {
        let name = ServerName::try_from(self.server_name.clone()).map_err(io::Error::other)?;
        let session = ClientConnection::new(self.tls(), name).map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(session, socket);
        while stream.conn.is_handshaking() {
            stream.conn.complete_io(&mut stream.sock)?;
        }
        Ok(Connection::over(Stream::Tls(Box::new(stream))))
    }

    fn tls(&self) -> Arc<ClientConfig> {
        let mut roots = RootCertStore::empty();
        let ca_file = self.ca_file.as_ref().expect("an endpoint with TLS has an authority");
        for certificate in CertificateDer::pem_file_iter(ca_file).expect("read the authority's file") {
            roots.add(certificate.expect("PEM")).expect("a usable authority");
        }
        let mut provider = aws_lc_rs::default_provider();
        // With the default key exchange groups, slapd would get a key share for the slow P-384. Logins without the
        // proxy would then look slower than they are.
        provider.kx_groups = vec![kx_group::X25519MLKEM768, kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .expect("the provider has the default versions")
            .with_root_certificates(roots);
        let config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some(identity) => {
                let chain = CertificateDer::pem_file_iter(&identity.certificate_file)
                    .expect("read the client's certificate")
                    .collect::<Result<Vec<_>, _>>()
                    .expect("PEM");
                let key = PrivateKeyDer::from_pem_file(&identity.key_file).expect("read the client's key");
                builder.with_client_auth_cert(chain, key).expect("a certificate that matches its key")
            }
        };
        Arc::new(config)
    }
}

#[derive(Debug)]
enum Socket {
    Tcp(TcpStream),
    Unix(UnixStream),
}

/// Connects within `limit`, in short attempts. A busy Samba drops the SYN when its backlog is full, and the kernel
/// alone would repeat it only four times.
fn connect_to_busy(address: &SocketAddr, limit: Duration) -> io::Result<TcpStream> {
    const ATTEMPT: Duration = Duration::from_secs(2);
    let attempts = limit.as_secs() / ATTEMPT.as_secs();
    let attempt = || TcpStream::connect_timeout(address, ATTEMPT);
    let is_answered = |result: &io::Result<_>| !matches!(result, Err(error) if error.kind() == io::ErrorKind::TimedOut);
    (1..attempts).map(|_| attempt()).find(is_answered).unwrap_or_else(attempt)
}

impl Socket {
    fn open(address: &Address, connect_limit: Duration) -> io::Result<Self> {
        match address {
            Address::Tcp(address) => {
                let stream = connect_to_busy(address, connect_limit)?;
                stream.set_nodelay(true)?;
                stream.set_read_timeout(Some(TIMEOUT))?;
                Ok(Self::Tcp(stream))
            }
            Address::Unix(path) => {
                let stream = UnixStream::connect(path)?;
                stream.set_read_timeout(Some(TIMEOUT))?;
                Ok(Self::Unix(stream))
            }
        }
    }

    fn set_read_timeout(&self, limit: Duration) -> io::Result<()> {
        match self {
            Self::Tcp(stream) => stream.set_read_timeout(Some(limit)),
            Self::Unix(stream) => stream.set_read_timeout(Some(limit)),
        }
    }

    fn shutdown(&self, how: std::net::Shutdown) -> io::Result<()> {
        match self {
            Self::Tcp(stream) => stream.shutdown(how),
            Self::Unix(stream) => stream.shutdown(how),
        }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Tcp(stream) => socket::read(stream, buffer),
            Self::Unix(stream) => socket::read(stream, buffer),
        }
    }
}

impl Write for Socket {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        match self {
            Self::Tcp(stream) => stream.write(buffer),
            Self::Unix(stream) => stream.write(buffer),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Debug)]
enum Stream {
    Clear(Socket),
    Tls(Box<StreamOwned<ClientConnection, Socket>>),
}

impl Stream {
    fn socket(&self) -> &Socket {
        match self {
            Self::Clear(socket) => socket,
            Self::Tls(stream) => &stream.sock,
        }
    }
}

#[derive(Debug)]
pub struct Connection {
    stream: Stream,
    pending: Vec<u8>,
    last_id: u32,
}

impl Connection {
    fn over(stream: Stream) -> Self {
        Self { stream, pending: Vec::new(), last_id: 0 }
    }

    /// Returns the next message ID: 1, 2, 3 ...
    pub fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// Runs the TLS handshake on a connection whose server agreed to StartTLS.
    pub fn upgrade(self, endpoint: &Endpoint) -> io::Result<Self> {
        let Stream::Clear(socket) = self.stream else { panic!("the connection has TLS already") };
        assert!(self.pending.is_empty(), "bytes in clear text after the answer to StartTLS: {:02x?}", self.pending);
        endpoint.handshake(socket)
    }

    /// Sends the bytes unchanged. Panics if the connection is gone.
    pub fn send(&mut self, bytes: &[u8]) {
        self.try_send(bytes).expect("write to the server");
    }

    /// Sends the bytes unchanged.
    pub fn try_send(&mut self, bytes: &[u8]) -> io::Result<()> {
        match &mut self.stream {
            Stream::Clear(socket) => socket.write_all(bytes),
            Stream::Tls(stream) => {
                stream.write_all(bytes)?;
                stream.flush()
            }
        }
    }

    /// Sets the read timeout.
    pub fn set_patience(&self, limit: Duration) {
        self.stream.socket().set_read_timeout(limit).expect("set a read timeout");
    }

    /// Sends FIN and keeps reading.
    pub fn half_close(&self) {
        self.stream.socket().shutdown(std::net::Shutdown::Write).expect("shut the sending side down");
    }

    /// Closes the connection with RST instead of FIN.
    pub fn reset(self) {
        if let Socket::Tcp(stream) = self.stream.socket() {
            let socket = socket2::SockRef::from(stream);
            socket.set_linger(Some(Duration::ZERO)).expect("set SO_LINGER");
        }
    }

    /// Reads the next message. Panics if the connection ends or the read times out.
    pub fn frame(&mut self) -> Frame {
        match self.try_frame() {
            Ok(Some(frame)) => frame,
            Ok(None) => panic!("the server closed the connection where an answer was due"),
            Err(error) => panic!("no answer: {error}"),
        }
    }

    /// Reads the next message. Returns `None` if the server has closed the connection between two messages.
    pub fn try_frame(&mut self) -> io::Result<Option<Frame>> {
        loop {
            let peek = frame::peek_tolerant(&self.pending, MAX_MESSAGE_BYTES).map_err(io::Error::other)?;
            if let Some(peek) = peek
                && self.pending.len() >= peek.total
            {
                let rest = self.pending.split_off(peek.total);
                let octets = std::mem::replace(&mut self.pending, rest);
                return Ok(Some(Frame { octets, peek }));
            }
            let mut chunk = [0; 64 << 10];
            let read = match &mut self.stream {
                Stream::Clear(stream) => socket::read(stream, &mut chunk),
                Stream::Tls(stream) => socket::read(stream, &mut chunk),
            };
            match read {
                Ok(0) if self.pending.is_empty() => return Ok(None),
                Ok(0) => return Err(io::Error::other("the connection ended inside a message")),
                Ok(length) => self.pending.extend_from_slice(&chunk[..length]),
                // A peer that closes TCP without close_notify counts as closed too.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof && self.pending.is_empty() => {
                    return Ok(None);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads all messages until the server closes the connection, by FIN or by reset.
    pub fn frames_to_end(&mut self) -> Vec<Frame> {
        let mut frames = Vec::new();
        loop {
            match self.try_frame() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => return frames,
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return frames,
                Err(error) => panic!("the server neither closed the connection nor wrote: {error}"),
            }
        }
    }

    /// Sends `operation` with the next message ID, and returns all its answers, including the final one. Panics if a
    /// message with another ID arrives.
    pub fn call(&mut self, operation: &[u8]) -> Vec<Frame> {
        self.call_with(operation, &[])
    }

    /// Like [`Connection::call`], with controls.
    pub fn call_with(&mut self, operation: &[u8], controls: &[Vec<u8>]) -> Vec<Frame> {
        let id = self.next_id();
        self.send(&request::message_with(id, operation, controls));
        let mut frames = Vec::new();
        loop {
            let frame = self.frame();
            assert_eq!(frame.message_id(), id, "an answer to something else: {frame:?}");
            let last = frame.is_final();
            frames.push(frame);
            if last {
                return frames;
            }
        }
    }

    /// Like [`Connection::call`], for an operation that has exactly one answer.
    pub fn ask(&mut self, operation: &[u8]) -> Frame {
        self.ask_with(operation, &[])
    }

    /// Like [`Connection::ask`], with controls.
    pub fn ask_with(&mut self, operation: &[u8], controls: &[Vec<u8>]) -> Frame {
        let mut frames = self.call_with(operation, controls);
        assert_eq!(frames.len(), 1, "one answer was expected: {frames:?}");
        frames.remove(0)
    }

    /// Sends a simple bind, and returns its result code.
    pub fn bind(&mut self, name: &str, password: impl AsRef<[u8]>) -> u32 {
        self.ask(&request::bind(name, password)).code()
    }

    /// Like [`Connection::call`], but the connection may end first. The answers then lack the final one.
    pub fn try_call(&mut self, operation: &[u8]) -> Vec<Frame> {
        let id = self.next_id();
        let mut frames: Vec<Frame> = Vec::new();
        // Ignore a send error: the next read shows whether the connection has ended.
        let _ = self.try_send(&request::message(id, operation));
        while !frames.last().is_some_and(Frame::is_final) {
            match self.try_frame() {
                Ok(Some(frame)) if frame.message_id() == id => frames.push(frame),
                Ok(Some(frame)) => panic!("an answer to something else: {frame:?}"),
                Ok(None) => break,
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => break,
                Err(error) => panic!("the server neither closed the connection nor answered: {error}"),
            }
        }
        frames
    }

    /// Sends `operation`, and returns its result code, or `None` if the connection ends without one.
    pub fn try_code(&mut self, operation: &[u8]) -> Option<u32> {
        self.try_call(operation).pop().filter(Frame::is_final).map(|frame| frame.code())
    }

    /// Sends a simple bind, and returns its result code, or `None` if the connection ends without one.
    pub fn try_bind(&mut self, name: &str, password: impl AsRef<[u8]>) -> Option<u32> {
        self.try_code(&request::bind(name, password))
    }

    /// Reads one attribute of an entry.
    pub fn values(&mut self, dn: &str, attribute: &str) -> Vec<Vec<u8>> {
        let search = request::search(dn, Scope::Base, &request::present("objectClass"), &[attribute], 0);
        let frames = self.call(&search);
        assert_eq!(frames.last().map(Frame::code), Some(0), "{frames:?}");
        frames[0].values(attribute)
    }

    /// Asks the server for the identity of this connection (RFC 4532). Returns `""` if it is anonymous.
    pub fn who_am_i(&mut self) -> String {
        let answer = self.ask(&request::extended(request::WHO_AM_I, None));
        assert_eq!(answer.code(), 0, "{answer:?}");
        answer.extended_value().map(|value| String::from_utf8_lossy(value).into_owned()).unwrap_or_default()
    }
}

/// One LDAP message from the server.
#[derive(Clone, PartialEq, Eq)]
pub struct Frame {
    /// The bytes as they were received.
    pub octets: Vec<u8>,
    peek: frame::Peek,
}

impl Frame {
    pub fn message_id(&self) -> u32 {
        self.peek.message_id
    }

    /// Returns the tag of the operation.
    pub fn op(&self) -> u8 {
        self.peek.op
    }

    /// Returns whether this is the last answer to its request.
    pub fn is_final(&self) -> bool {
        !matches!(self.op(), op::SEARCH_RESULT_ENTRY | op::SEARCH_RESULT_REFERENCE | op::INTERMEDIATE_RESPONSE)
    }

    /// Returns the LDAPResult. Panics for a message that has none.
    pub fn result(&self) -> result::LdapResult<'_> {
        result::parse(&self.octets, &self.peek).unwrap_or_else(|error| panic!("{self:?} has no result: {error}"))
    }

    /// Returns the result code. Panics for a message that has none.
    pub fn code(&self) -> u32 {
        self.result().code
    }

    pub fn diagnostic(&self) -> String {
        String::from_utf8_lossy(self.result().diagnostic).into_owned()
    }

    /// Returns the value of the response control `oid`: `None` if the control is absent, and empty if it has no value.
    pub fn control(&self, oid: &str) -> Option<Vec<u8>> {
        let result = self.result();
        result.controls.find(oid.as_bytes()).map(|control| control.value.unwrap_or_default().to_vec())
    }

    /// Replaces every `from` in the message with `to`, which must have the same length.
    pub fn replacing(mut self, from: &str, to: &str) -> Self {
        assert_eq!(from.len(), to.len(), "the lengths in the message must stay true");
        for at in 0..self.octets.len().saturating_sub(from.len() - 1) {
            if self.octets[at..].starts_with(from.as_bytes()) {
                self.octets[at..at + to.len()].copy_from_slice(to.as_bytes());
            }
        }
        self
    }

    /// Returns the bytes after the message ID, for comparing answers to requests with different IDs.
    pub fn after_message_id(&self) -> &[u8] {
        &self.octets[self.peek.op_offset..]
    }

    /// Returns the responseValue of an ExtendedResponse.
    pub fn extended_value(&self) -> Option<&[u8]> {
        let mut rest = &self.octets[self.peek.op_offset..];
        let mut body = element::expect(&mut rest, op::EXTENDED_RESPONSE).ok()?.body;
        while !body.is_empty() {
            let component = element::take(&mut body).ok()?;
            if component.tag == 0x8B {
                return Some(component.body);
            }
        }
        None
    }

    /// Returns the values of `attribute` in a SearchResultEntry.
    pub fn values(&self, attribute: &str) -> Vec<Vec<u8>> {
        let mut found = Vec::new();
        let mut rest = &self.octets[self.peek.op_offset..];
        let Ok(entry) = element::expect(&mut rest, op::SEARCH_RESULT_ENTRY) else { return found };
        let mut body = entry.body;
        element::expect(&mut body, 0x04).expect("the entry's name");
        let mut attributes = element::expect(&mut body, 0x30).expect("the entry's attributes").body;
        while !attributes.is_empty() {
            let mut one = element::expect(&mut attributes, 0x30).expect("an attribute").body;
            let name = element::expect(&mut one, 0x04).expect("the attribute's name").body;
            let mut values = element::expect(&mut one, 0x31).expect("the attribute's values").body;
            while !values.is_empty() {
                let value = element::expect(&mut values, 0x04).expect("a value").body;
                if name.eq_ignore_ascii_case(attribute.as_bytes()) {
                    found.push(value.to_vec());
                }
            }
        }
        found
    }
}

impl std::fmt::Debug for Frame {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "message {} operation {:#04x}", self.peek.message_id, self.peek.op)?;
        if let Ok(result) = result::parse(&self.octets, &self.peek) {
            write!(f, " result {} {:?}", result.code, String::from_utf8_lossy(result.diagnostic))?;
            for control in result.controls.iter() {
                write!(f, " [{} {:02x?}]", String::from_utf8_lossy(control.oid), control.value)?;
            }
        }
        let shown = &self.octets[..self.octets.len().min(200)];
        write!(f, " ({} bytes: {})", self.octets.len(), shown.escape_ascii())
    }
}
