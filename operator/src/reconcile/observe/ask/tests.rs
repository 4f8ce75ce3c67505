use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bindproxy_status::{MemberState, UpstreamReason};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;

const STATUS: &str = r#"{
    "version": "0.9.0", "configHash": "0011223344556677", "configError": null, "ready": true, "draining": false,
    "upstreams": [{"name": "dc1", "up": false, "reason": "QuotaExceeded", "message": "later", "since": 5}],
    "cluster": {"node": "corp-0", "joined": true, "members": [{"name": "corp-1", "state": "asleep"}]},
    "certificates": [], "weather": {"sunny": true}
}"#;

/// A generous timeout that only detects a hung test.
const PATIENCE: Duration = Duration::from_secs(60);

/// A server that reads a request and then sends `answer` unchanged. It counts its connections.
async fn server(on: &str, answer: Vec<u8>, stays_open: bool) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind(on).await.unwrap();
    let address = listener.local_addr().unwrap();
    let asked = Arc::new(AtomicUsize::new(0));
    let count = asked.clone();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            count.fetch_add(1, Ordering::SeqCst);
            let answer = answer.clone();
            tokio::spawn(async move {
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    if stream.read_buf(&mut request).await.unwrap_or(0) == 0 {
                        return;
                    }
                }
                assert!(request.starts_with(b"GET /statusz HTTP/1.1\r\n"));
                let _ = stream.write_all(&answer).await;
                if stays_open {
                    let _ = stream.read_buf(&mut request).await;
                }
            });
        }
    });
    (address, asked)
}

fn http(status: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

async fn why_silent(answer: Vec<u8>, stays_open: bool) -> String {
    why_silent_within(PATIENCE, answer, stays_open).await
}

async fn why_silent_within(limit: Duration, answer: Vec<u8>, stays_open: bool) -> String {
    let (address, asked) = server("127.0.0.1:0", answer, stays_open).await;
    match ask_within(address, limit).await {
        PodAnswer::NoAnswer(why) => {
            assert_eq!(asked.load(Ordering::SeqCst), ATTEMPTS);
            why
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_status_from_a_later_proxy_version_is_parsed() {
    for on in ["127.0.0.1:0", "[::1]:0"] {
        let (address, asked) = server(on, http("200 OK", STATUS.as_bytes()), true).await;
        let PodAnswer::Status(status) = ask_within(address, PATIENCE).await else { panic!("silent") };
        assert_eq!(status.config_hash, "0011223344556677");
        assert_eq!(status.upstreams[0].reason, UpstreamReason::Unavailable);
        assert_eq!(status.cluster.unwrap().members[0].state, MemberState::Unknown);
        assert_eq!(asked.load(Ordering::SeqCst), 1);
    }
}

#[tokio::test]
async fn an_answer_without_a_content_length_is_accepted() {
    let (address, _) = server("127.0.0.1:0", [b"HTTP/1.1 200 OK\r\n\r\n", STATUS.as_bytes()].concat(), false).await;
    assert!(matches!(ask_within(address, PATIENCE).await, PodAnswer::Status(_)));
}

#[tokio::test]
async fn each_kind_of_bad_answer_has_a_fixed_message() {
    assert_eq!(why_silent(http("404 Not Found", b"no"), true).await, "the answer has HTTP status 404");
    assert_eq!(why_silent(http("200 OK", b"<html>"), true).await, "the answer is not the status of a proxy");
    assert_eq!(why_silent(http("200 OK", b"{\"version\": 1}"), true).await, "the answer is not the status of a proxy");
    // The sidecar of a service mesh with strict mutual TLS closes a connection from outside the mesh in this way.
    let lost = "the connection was lost; in a service mesh, exclude port 9390 from it";
    assert_eq!(why_silent(b"220 smtp.example ESMTP\r\n".to_vec(), false).await, lost);
    assert_eq!(why_silent(Vec::new(), false).await, lost);
    let cut = http("200 OK", STATUS.as_bytes());
    assert_eq!(why_silent(cut[..cut.len() - 9].to_vec(), false).await, lost);
}

#[tokio::test]
async fn an_answer_over_the_size_limit_is_rejected() {
    let filled = |bytes: usize| {
        let padding = " ".repeat(bytes - STATUS.len());
        http("200 OK", format!("{STATUS}{padding}").as_bytes())
    };
    let (address, _) = server("127.0.0.1:0", filled(MAX_ANSWER_BYTES), true).await;
    assert!(matches!(ask_within(address, PATIENCE).await, PodAnswer::Status(_)));
    assert_eq!(why_silent(filled(MAX_ANSWER_BYTES + 1), true).await, "the answer is longer than 262144 bytes");
    // Without a length in the header, the received bytes are counted.
    let endless = [b"HTTP/1.1 200 OK\r\n\r\n".as_slice(), &vec![b' '; 2 * MAX_ANSWER_BYTES]].concat();
    assert_eq!(why_silent(endless, true).await, "the answer is longer than 262144 bytes");
}

#[tokio::test]
async fn a_slow_pod_times_out_after_two_attempts() {
    let began = tokio::time::Instant::now();
    let part = http("200 OK", STATUS.as_bytes())[..60].to_vec();
    let (nothing, some) = tokio::join!(
        why_silent_within(REQUEST_TIMEOUT, Vec::new(), true),
        why_silent_within(REQUEST_TIMEOUT, part, true)
    );
    assert_eq!([nothing, some], ["no answer within 2 s"; 2]);
    let took = began.elapsed();
    assert!(took >= 2 * REQUEST_TIMEOUT, "{took:?}");
}

#[tokio::test]
async fn a_refused_connection_is_reported_as_no_answer() {
    let address = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let PodAnswer::NoAnswer(why) = ask_within(address, PATIENCE).await else { panic!("told") };
    assert_eq!(why, "cannot connect: connection refused");
}

#[tokio::test]
async fn a_failed_request_is_retried() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        drop(listener.accept().await.unwrap());
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        stream.read_buf(&mut request).await.unwrap();
        stream.write_all(&http("200 OK", STATUS.as_bytes())).await.unwrap();
    });
    assert!(matches!(ask_within(address, PATIENCE).await, PodAnswer::Status(_)));
}
