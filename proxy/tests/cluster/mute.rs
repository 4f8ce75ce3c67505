//! A member that stops reading for a while delays no client, and the periodic comparison of the members' caches
//! (anti-entropy) repairs what it has missed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy::cluster::start::key_ids;
use bindproxy::cluster::waiter::Waiter;
use bindproxy::codec::{build, frame};
use bindproxy::config;
use bindproxy::tls::peer_server_name;
use bindproxy::worker::Shared;
use bindproxy_core::cluster::message::{Hello, MemberPhase, Message, NodeId, OLDEST_PROTOCOL, PROTOCOL};
use bindproxy_core::cluster::wire;
use bindproxy_core::store::{Decision, LdapVersion, Outcome, Source, Verdict};
use bindproxy_core::time::Tick;
use bindproxy_testkit::cluster::Cluster;
use bindproxy_testkit::ports::free_address;
use bindproxy_testkit::scratch::Scratch;
use bindproxy_testkit::wait::{PATIENCE, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::world::{ALICE, CLUSTER, directory, start, write};

/// Together with their long bind responses, this many gossiped failures overflow the connection's queue and the
/// kernel's buffers.
const FACTS: usize = 4_000;
/// A cluster message carries identical bind responses only once. With this many different responses, no two failures in
/// a message share one.
const ANSWERS: usize = 200;

#[tokio::test]
async fn a_frozen_member_is_suspected_of_failure_although_its_connections_stay_open() {
    let directory = directory().await;
    let files = Arc::new(Scratch::new("members"));
    let cluster = Cluster::new(files.path(), CLUSTER, 2);
    let honest = start(&cluster.member(0).with_seeds(&[cluster.address(0)]), &directory, &files);
    let path = write(&cluster.member(1), directory.addr().port(), "", &files);
    let tls = config::load(&path).unwrap().material.cluster.unwrap();
    let stream = TcpStream::connect(cluster.address(0)).await.unwrap();
    let mut stream = TlsConnector::from(tls.client).connect(peer_server_name(), stream).await.unwrap();
    let mut bytes = Vec::new();
    wire::encode(&Message::Hello(hello(&honest.server.shared)), &mut bytes).unwrap();
    stream.write_all(&bytes).await.unwrap();
    eventually("it is a member", || honest.metric("bindproxy_cluster_links{direction=\"in\"}") == 1.0).await;
    assert_eq!(honest.metric("bindproxy_cluster_peers{state=\"alive\"}"), 0.0, "it cannot be told anything");
    eventually("its silence ends that", || honest.metric("bindproxy_cluster_links{direction=\"in\"}") == 0.0).await;
    eventually("it is suspected", || honest.metric("bindproxy_cluster_peers{state=\"suspect\"}") == 1.0).await;
    drop(stream);
    honest.stop();
    directory.stop().await;
}

/// Listens with a small receive buffer, so that the sender is soon blocked when we stop reading.
fn listener() -> TcpListener {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 * 1024).unwrap();
    socket.bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    socket.listen(16).unwrap()
}

fn hello(shared: &Shared) -> Hello {
    Hello {
        oldest: OLDEST_PROTOCOL,
        newest: PROTOCOL,
        features: 0,
        cluster: CLUSTER.to_owned(),
        node: NodeId(u64::MAX),
        name: "mute".to_owned(),
        keys: key_ids(shared.gate.cache()),
        now: Tick(1),
        phase: MemberPhase::Joining,
        entries: 0,
        // Nothing listens on this port, so the real member under test cannot connect back.
        port: 9,
    }
}

/// Records and publishes a failed bind, as a session does when the directory rejects a password.
fn record_failure(shared: &Arc<Shared>, number: usize) {
    let name = format!("uid=user{number},dc=example,dc=org");
    let credential = shared.gate.cache().hasher().credential(LdapVersion::V3, name.as_bytes(), b"stale");
    let now = shared.gate.time().now();
    let unexpected = || -> Waiter { panic!("nobody else binds") };
    let Decision::Lead(lease) = shared.gate.cache().decide(&credential, Source::local(), now, unexpected) else {
        panic!("a new name")
    };
    // Active Directory's diagnostic message, padded to fill the buffers sooner.
    let diagnostic =
        format!("80090308: LdapErr: DSID-0C090439, data 52e, v{:03}{}", number % ANSWERS, " ".repeat(3_000));
    let response = build::bind_response(1, 49, &diagnostic);
    let peek = frame::peek(&response, 10_000).unwrap().unwrap();
    let verdict = Verdict::from_response(&response, &peek).unwrap();
    let settled = shared.gate.cache().settle(lease, Outcome::Verdict { verdict, upstream: "dc1".into() }, now);
    assert!(settled.released.is_empty() && settled.effects.len() == 1, "{:?}", settled.class);
    shared.gate.cluster().expect("a cluster").publish(settled.effects);
}

async fn send(stream: &mut WriteHalf<TlsStream<TcpStream>>, message: &Message) {
    let mut bytes = Vec::new();
    wire::encode(message, &mut bytes).unwrap();
    stream.write_all(&bytes).await.unwrap();
    stream.flush().await.unwrap();
}

async fn receive(stream: &mut ReadHalf<TlsStream<TcpStream>>, unread: &mut Vec<u8>) -> Message {
    loop {
        if let Some(length) = wire::frame_length(unread).unwrap()
            && let Some(frame) = unread.get(wire::LENGTH_FIELD_BYTES..length)
        {
            let message = wire::decode(frame).unwrap();
            unread.drain(..length);
            return message;
        }
        assert!(stream.read_buf(unread).await.unwrap() > 0, "the connection was closed");
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "make test-slow"]
    async fn a_member_that_does_not_read_delays_no_client_and_is_later_asked_to_compare_caches() {
        let directory = directory().await;
        let files = Arc::new(Scratch::new("members"));
        let socket = listener();
        let cluster = Cluster::at(files.path(), CLUSTER, &[free_address(), socket.local_addr().unwrap()]);
        let honest = start(&cluster.member(0), &directory, &files);
        let shared = honest.server.shared.clone();
        let path = write(&cluster.member(1), directory.addr().port(), "", &files);
        let tls = config::load(&path).unwrap().material.cluster.unwrap();
        let (stream, _) = socket.accept().await.unwrap();
        let stream = TlsAcceptor::from(tls.server).accept(stream).await.unwrap();
        let (mut reading, mut writing) = tokio::io::split(stream);
        let mut unread = Vec::new();
        assert!(matches!(receive(&mut reading, &mut unread).await, Message::Hello(_)));
        send(&mut writing, &Message::Hello(hello(&shared))).await;
        eventually("the honest one serves", || honest.is_open()).await;
        let (answers, mut answered) = mpsc::unbounded_channel();
        // Keep sending pings. Otherwise the real member under test would close the connection for being silent.
        let pinging = tokio::spawn(async move {
            for number in 0..u64::MAX {
                send(&mut writing, &Message::Ping { now: Tick(1), number }).await;
                if let Ok(answer) = tokio::time::timeout(Duration::from_millis(500), answered.recv()).await {
                    send(&mut writing, &answer.unwrap()).await;
                }
            }
        });
        tokio::task::block_in_place(|| (0..FACTS).for_each(|number| record_failure(&shared, number)));
        eventually("the queue overflows", || honest.metric("bindproxy_cluster_dropped_total") > 0.0).await;
        assert_eq!(honest.bind(ALICE, "stale").await, 49, "clients notice nothing");
        assert_eq!(honest.metric("bindproxy_cluster_links{direction=\"out\"}"), 1.0, "it is still a member");
        // The member that had stopped reading reads again. It gets the failures that fitted into the queue, and then a
        // request to compare the two caches.
        let received = tokio::time::timeout(2 * PATIENCE, async {
            let mut received = 0;
            loop {
                match receive(&mut reading, &mut unread).await {
                    Message::Facts { sent: _, facts } => received += facts.len(),
                    // This request was sent when the connection was opened, and both caches were empty.
                    Message::Compare { sync, .. } if received == 0 => answers.send(Message::Same { sync }).unwrap(),
                    Message::Compare { .. } => return received,
                    _ => {}
                }
            }
        });
        let received = received.await.expect("a comparison");
        assert!((1..FACTS).contains(&received), "{received} of {FACTS}");
        pinging.abort();
        drop(reading);
        honest.stop();
        directory.stop().await;
    }
}
