//! Handshake scheduling: a burst of new TLS clients must not starve the other work of an event loop.

use std::cell::RefCell;
use std::io::Write as _;
use std::net::{TcpListener, TcpStream};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bindproxy::clock::Clock;
use bindproxy::tls::{self, HandshakeError, HandshakeScheduler, MAX_HANDSHAKE_STEPS_PER_ROUND, ServerConfigs};
use bindproxy_testkit::certificates::{self, Signer};
use bindproxy_testkit::open_files;
use bindproxy_testkit::wait::PATIENCE;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinHandle;

const CROWD: usize = 200;
/// The least time that the server takes for one client's TLS handshake.
const SIGNING: Duration = Duration::from_millis(1);

/// Counts the clients for which the server computes a handshake signature.
#[derive(Debug)]
struct Signatures {
    certificate: Arc<dyn ResolvesServerCert>,
    count: AtomicUsize,
}

impl ResolvesServerCert for Signatures {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.count.fetch_add(1, Ordering::Relaxed);
        std::thread::sleep(SIGNING);
        self.certificate.resolve(hello)
    }
}

/// Clients that have sent their first message and send no other.
struct Crowd {
    clients: Vec<TcpStream>,
    accepted: Vec<TcpStream>,
    config: ServerConfigs,
    signatures: Arc<Signatures>,
}

impl Crowd {
    fn new() -> Self {
        open_files::allow_many();
        let mut config = (*Signer::new("authority").sign(&certificates::server(&[])).server_config()).clone();
        let signatures = Arc::new(Signatures { certificate: config.cert_resolver, count: AtomicUsize::new(0) });
        config.cert_resolver = signatures.clone();
        let client = ClientConfig::builder_with_provider(tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth();
        let mut hello = Vec::new();
        ClientConnection::new(Arc::new(client), "localhost".try_into().unwrap())
            .unwrap()
            .write_tls(&mut hello)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let connect = |_| {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            client.write_all(&hello).unwrap();
            let (accepted, _) = listener.accept().unwrap();
            accepted.peek(&mut [0]).unwrap();
            accepted.set_nonblocking(true).unwrap();
            (client, accepted)
        };
        let (clients, accepted) = (0..CROWD).map(connect).unzip();
        let config = Arc::new(config);
        Self {
            clients,
            accepted,
            config: ServerConfigs { without_p384: config.clone(), with_p384: config },
            signatures,
        }
    }

    fn arrive(&mut self, patience: Duration) -> Vec<JoinHandle<HandshakeError>> {
        self.arrive_at(&HandshakeScheduler::new(Clock::start(), || 0), patience)
    }

    fn arrive_at(&mut self, turns: &Rc<HandshakeScheduler>, patience: Duration) -> Vec<JoinHandle<HandshakeError>> {
        let serve = |stream| {
            let (turns, config) = (turns.clone(), self.config.clone());
            let stream = tokio::net::TcpStream::from_std(stream).unwrap();
            tokio::task::spawn_local(async move { tls::accept(&turns, config, stream, patience).await.unwrap_err() })
        };
        std::mem::take(&mut self.accepted).into_iter().map(serve).collect()
    }

    fn signed(&self) -> usize {
        self.signatures.count.load(Ordering::Relaxed)
    }
}

fn on_one_event_loop(test: impl Future<Output = ()>) {
    let options = tokio::runtime::LocalOptions::default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(options).unwrap();
    runtime.block_on(async { tokio::time::timeout(PATIENCE, test).await.unwrap() });
}

#[test]
fn a_connected_client_is_served_between_the_handshakes() {
    on_one_event_loop(async {
        let mut crowd = Crowd::new();
        let _handshakes = crowd.arrive(PATIENCE);
        let signed_at_each_request = Rc::new(RefCell::new(vec![0]));
        let seen = signed_at_each_request.clone();
        // A task like those of the handshakes, because the runtime prefers the future of `block_on`.
        let session = tokio::task::spawn_local(async move {
            let (mut client, mut session) = tokio::net::UnixStream::pair().unwrap();
            while crowd.signed() < CROWD {
                client.write_all(b"request").await.unwrap();
                // The buffer is larger than the data. After such a short read, the next read waits for the event loop.
                assert_eq!(session.read(&mut [0; 64]).await.unwrap(), 7);
                seen.borrow_mut().push(crowd.signed());
            }
        });
        session.await.unwrap();
        let seen = signed_at_each_request.borrow();
        assert!(seen.windows(2).all(|pair| pair[1] - pair[0] <= 2 * MAX_HANDSHAKE_STEPS_PER_ROUND), "{seen:?}");
    });
}

#[test]
fn time_queued_at_the_proxy_does_not_count_towards_a_clients_tls_handshake_timeout() {
    on_one_event_loop(async {
        let mut crowd = Crowd::new();
        for handshake in crowd.arrive(SIGNING * CROWD as u32 / 4) {
            assert!(matches!(handshake.await.unwrap(), HandshakeError::Timeout));
        }
        assert_eq!(crowd.signed(), CROWD);
    });
}

#[test]
fn no_tls_signature_is_computed_for_clients_that_have_disconnected() {
    on_one_event_loop(async {
        let mut crowd = Crowd::new();
        for client in &crowd.clients[1..] {
            client.shutdown(std::net::Shutdown::Write).unwrap();
        }
        for handshake in crowd.arrive(PATIENCE).split_off(1) {
            assert!(matches!(handshake.await.unwrap(), HandshakeError::Unanswered));
        }
        assert_eq!(crowd.signed(), 1);
    });
}

#[test]
fn handshakes_pause_while_logins_queue_for_the_directory() {
    on_one_event_loop(async {
        let mut crowd = Crowd::new();
        let signed_at_each_look = Rc::new(RefCell::new(Vec::new()));
        let (seen, signatures) = (signed_at_each_look.clone(), crowd.signatures.clone());
        let long_at_first = move || {
            seen.borrow_mut().push(signatures.count.load(Ordering::Relaxed));
            if seen.borrow().len() == 1 { 1_000 } else { 0 }
        };
        for handshake in crowd.arrive_at(&HandshakeScheduler::new(Clock::start(), long_at_first), SIGNING * 50) {
            handshake.await.unwrap();
        }
        let seen = signed_at_each_look.borrow();
        assert!(seen[0] == seen[1] && seen[1] < seen[2], "{seen:?}");
        assert_eq!(crowd.signed(), CROWD);
    });
}
