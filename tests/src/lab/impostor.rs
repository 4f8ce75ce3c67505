//! A fake cluster peer that the test runs with any credentials, to find out what a real member reveals to whom.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use bindproxy::tls::{self, Identity, authorities, certificates, private_key};
use bindproxy_core::cluster::message::{Hello, KeyId, KeyIds, MemberPhase, Message, NodeId, OLDEST_PROTOCOL, PROTOCOL};
use bindproxy_core::cluster::wire;
use bindproxy_core::time::Tick;
use parking_lot::Mutex;
use rustls::{ClientConnection, ServerConnection, StreamOwned};

use crate::wait::{self, PATIENCE};
use crate::{certificates, socket};

/// A member answers this message after it has handled all earlier ones, so its answer marks the end of the exchange.
const LAST_WORD: Message = Message::Barrier { number: 0 };
/// How often the listening thread checks whether it should stop.
const PAUSE: Duration = Duration::from_millis(20);

/// The certificate and the greeting of a fake peer.
#[derive(Clone)]
pub struct Impostor {
    tls: tls::PeerTls,
    /// The fake peer's first message. If it has no keys yet, those of the other side are used.
    pub hello: Hello,
    /// Whether the fake peer claims the real member's hashing keys, whatever `hello` says.
    pub adopts_keys: bool,
    /// Raw bytes that the fake peer sends after its greeting when a member connects to it.
    pub after_hello: Vec<u8>,
}

/// What was received on one connection.
#[derive(Debug, Default)]
pub struct Heard {
    /// Messages in their order.
    pub messages: Vec<Message>,
    /// The plaintext bytes of the messages, without TLS.
    pub octets: Vec<u8>,
    /// How the connection ended; `None` if it was still open.
    pub end: Option<String>,
}

impl Heard {
    pub fn hello(&self) -> Option<&Hello> {
        self.messages.iter().find_map(|message| if let Message::Hello(hello) = message { Some(hello) } else { None })
    }

    /// Counts the received cluster messages that reveal something about passwords.
    pub fn knowledge(&self) -> usize {
        self.messages
            .iter()
            .filter(|message| {
                matches!(
                    message,
                    Message::Facts { .. }
                        | Message::SnapshotPart { .. }
                        | Message::Leaves { .. }
                        | Message::LeafSums { .. }
                        | Message::Branches { .. }
                        | Message::Ask { .. }
                        | Message::Query { .. }
                )
            })
            .count()
    }
}

impl Impostor {
    /// Returns a peer that presents `identity`, and claims to belong to `cluster`. It trusts certificates from the CA
    /// in `ca_file` that carry the URI of `believed`.
    pub fn new(identity: &certificates::Identity, ca_file: &Path, believed: &str, cluster: &str) -> Self {
        let read = |path: &Path| std::fs::read(path).expect("read a PEM file");
        let shown = Identity::new(
            certificates(&read(&identity.certificate_file)).expect("a certificate"),
            private_key(&read(&identity.key_file)).expect("a key"),
        )
        .expect("a certificate and its key");
        let roots = authorities(certificates(&read(ca_file)).expect("an authority")).expect("a usable authority");
        let node = NodeId(u64::from_le_bytes(super::credentials::random()));
        Self {
            tls: tls::peer_tls(shown, roots, believed).expect("TLS for a member"),
            hello: Hello {
                oldest: OLDEST_PROTOCOL,
                newest: PROTOCOL,
                features: 0,
                cluster: cluster.to_owned(),
                node,
                name: "impostor".to_owned(),
                keys: KeyIds { current: KeyId(1), previous: None },
                now: Tick(0),
                phase: MemberPhase::Joined,
                entries: 0,
                port: 9,
            },
            adopts_keys: false,
            after_hello: Vec::new(),
        }
    }

    /// Uses the hashing keys of whoever is at the other end.
    pub fn with_the_right_keys(mut self) -> Self {
        self.adopts_keys = true;
        self
    }

    /// Connects to a member, sends the greeting and `more`, and reads until the member has answered or closed the
    /// connection.
    pub fn dial(&self, address: SocketAddr, more: &[Message]) -> Heard {
        let session =
            ClientConnection::new(Arc::clone(&self.tls.client), tls::peer_server_name()).expect("a TLS session");
        let stream = TcpStream::connect(address).expect("connect to the member");
        let mut stream = StreamOwned::new(session, stream);
        stream.sock.set_read_timeout(Some(PATIENCE)).expect("set a read timeout");
        let mut heard = Heard::default();
        // Send everything in one write, so that a rejection is read instead of being lost after a failed write.
        let said = [&[Message::Hello(self.hello.clone())], more, &[LAST_WORD]].concat();
        match say(&mut stream, &said) {
            Ok(()) => listen(&mut stream, &mut heard, |_, _| Ok(())),
            Err(error) => heard.end = Some(error.to_string()),
        }
        heard
    }

    /// Listens at an address that members connect to, and records what they send on each connection.
    pub fn wait_at(self, address: SocketAddr) -> Waiting {
        let listener = TcpListener::bind(address).expect("bind the impostor's port");
        listener.set_nonblocking(true).expect("make a listener that does not block");
        let heard = Arc::new(Records::default());
        let ended = Arc::new(AtomicBool::new(false));
        let connections = Arc::new(AtomicUsize::new(0));
        let thread = std::thread::spawn({
            let (heard, ended, count) = (Arc::clone(&heard), Arc::clone(&ended), Arc::clone(&connections));
            move || {
                let mut connections = Vec::new();
                while !ended.load(Ordering::Relaxed) {
                    match listener.accept() {
                        Ok((stream, _)) => {
                            count.fetch_add(1, Ordering::Relaxed);
                            let (impostor, heard, ended) = (self.clone(), Arc::clone(&heard), Arc::clone(&ended));
                            connections.push(std::thread::spawn(move || impostor.receive(stream, &heard, &ended)));
                        }
                        Err(_) => std::thread::sleep(PAUSE),
                    }
                }
                for connection in connections {
                    let _panicked = connection.join();
                }
            }
        });
        Waiting { heard, ended, connections, thread: Some(thread) }
    }

    fn receive(&self, stream: TcpStream, all: &Records, ended: &AtomicBool) {
        stream.set_nonblocking(false).expect("make a connection that blocks");
        stream.set_read_timeout(Some(PAUSE)).expect("set a read timeout");
        let session = ServerConnection::new(Arc::clone(&self.tls.server)).expect("a TLS session");
        let mut stream = StreamOwned::new(session, stream);
        let mut heard = Heard::default();
        while heard.end.is_none() && !ended.load(Ordering::Relaxed) {
            let known = heard.messages.len();
            listen(&mut stream, &mut heard, |stream, message| match message {
                Message::Hello(theirs) => {
                    let mut mine = self.hello.clone();
                    mine.now = theirs.now;
                    if self.adopts_keys {
                        mine.keys = theirs.keys;
                    }
                    say(stream, &[Message::Hello(mine)])?;
                    stream.write_all(&self.after_hello)?;
                    stream.flush()
                }
                // Answers pings like a real member.
                Message::Ping { now, number } => {
                    say(stream, &[Message::Pong { now: *now, number: *number, entries: 0 }])
                }
                _ => Ok(()),
            });
            all.so_far.lock().extend_from_slice(&heard.messages[known..]);
        }
        all.ended.lock().push(heard);
    }
}

#[derive(Default)]
struct Records {
    /// The messages of all connections, including the open ones.
    so_far: Mutex<Vec<Message>>,
    ended: Mutex<Vec<Heard>>,
}

/// An [`Impostor`] that listens on its port.
pub struct Waiting {
    heard: Arc<Records>,
    ended: Arc<AtomicBool>,
    connections: Arc<AtomicUsize>,
    thread: Option<JoinHandle<()>>,
}

impl Waiting {
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    pub fn wait_to_hear(&self, what: &str, is_it: impl Fn(&Message) -> bool) {
        wait::until_true(what, PATIENCE, || self.heard.so_far.lock().iter().any(&is_it));
    }

    /// Stops listening, and returns what was received on each connection.
    pub fn end(mut self) -> Vec<Heard> {
        self.ended.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join().expect("the impostor's thread");
        }
        std::mem::take(&mut self.heard.ended.lock())
    }
}

fn say(stream: &mut impl Write, messages: &[Message]) -> std::io::Result<()> {
    let mut octets = Vec::new();
    for message in messages {
        wire::encode(message, &mut octets).map_err(std::io::Error::other)?;
    }
    stream.write_all(&octets)?;
    stream.flush()
}

/// Reads messages until the stream ends or is silent, or [`LAST_WORD`] is answered.
fn listen<S: Read + Write>(
    stream: &mut S,
    heard: &mut Heard,
    mut answer: impl FnMut(&mut S, &Message) -> std::io::Result<()>,
) {
    let mut pending = Vec::new();
    loop {
        while let Ok(Some(length)) = wire::frame_length(&pending)
            && pending.len() >= length
        {
            let rest = pending.split_off(length);
            let frame = std::mem::replace(&mut pending, rest);
            heard.octets.extend_from_slice(&frame);
            let message = wire::decode(&frame[wire::LENGTH_FIELD_BYTES..]).expect("a member speaks the protocol");
            if let Err(error) = answer(stream, &message) {
                heard.end = Some(error.to_string());
            }
            let is_last = matches!(message, Message::Passed { .. });
            heard.messages.push(message);
            if is_last {
                return;
            }
        }
        let mut chunk = [0; 16 << 10];
        match socket::read(stream, &mut chunk) {
            Ok(0) => {
                heard.end = Some("closed".to_owned());
                return;
            }
            Ok(length) => pending.extend_from_slice(&chunk[..length]),
            Err(error)
                if matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut)
                    && pending.is_empty() =>
            {
                return;
            }
            Err(error) if matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut) => {}
            Err(error) => {
                heard.end = Some(error.to_string());
                return;
            }
        }
    }
}

/// Sends raw bytes to a member, and returns all that it answers until it closes the connection.
pub fn replay(address: SocketAddr, octets: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).expect("connect to the member");
    stream.set_read_timeout(Some(PATIENCE)).expect("set a read timeout");
    // Close the stream. Otherwise the member would wait for more data before it processes what follows the first
    // record.
    let _closed_in_the_middle = stream.write_all(octets).and_then(|()| stream.shutdown(std::net::Shutdown::Write));
    let mut answer = Vec::new();
    let mut chunk = [0; 16 << 10];
    while let Ok(length @ 1..) = socket::read(&mut stream, &mut chunk) {
        answer.extend_from_slice(&chunk[..length]);
    }
    answer
}

/// Forwards one connection to a cluster member, and records what the connecting side sent.
#[derive(Debug)]
pub struct Recorder {
    pub address: SocketAddr,
    thread: JoinHandle<Vec<u8>>,
}

impl Recorder {
    pub fn before(member: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind the recorder's port");
        let address = listener.local_addr().expect("its address");
        let thread = std::thread::spawn(move || {
            let (mut near, _) = listener.accept().expect("accept a connection");
            let mut far = TcpStream::connect(member).expect("connect to the member");
            let (mut near_out, mut far_in) = (near.try_clone().expect("a socket"), far.try_clone().expect("a socket"));
            let back = std::thread::spawn(move || {
                let _ended = std::io::copy(&mut far_in, &mut near_out);
            });
            let mut recorded = Vec::new();
            let mut chunk = [0; 16 << 10];
            while let Ok(length @ 1..) = socket::read(&mut near, &mut chunk) {
                recorded.extend_from_slice(&chunk[..length]);
                if far.write_all(&chunk[..length]).is_err() {
                    break;
                }
            }
            let _gone_already = far.shutdown(std::net::Shutdown::Both);
            let _panicked = back.join();
            recorded
        });
        Self { address, thread }
    }

    /// Returns the bytes that the connecting side sent.
    pub fn recorded(self) -> Vec<u8> {
        self.thread.join().expect("the recorder's thread")
    }
}
