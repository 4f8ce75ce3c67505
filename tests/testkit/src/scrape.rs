//! A minimal HTTP client for a proxy's admin port, and a parser for its metrics.
//!
//! Each request returns the status and the body, or `None` if the server does not answer.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

use crate::socket;
use crate::wait::PATIENCE;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends `GET path`.
pub fn get(address: SocketAddr, path: &str) -> Option<(u16, String)> {
    exchange(address, &format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n"))
}

/// Sends `GET path` in HTTP/1.0. That keeps the server from using chunked encoding, which this client cannot decode.
pub fn get_whole(address: SocketAddr, path: &str) -> Option<(u16, String)> {
    exchange(address, &format!("GET {path} HTTP/1.0\r\nHost: {address}\r\nConnection: close\r\n\r\n"))
}

/// Sends `GET path` with a bearer token.
pub fn get_as(address: SocketAddr, token: &str, path: &str) -> Option<(u16, String)> {
    exchange(
        address,
        &format!(
            "GET {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
        ),
    )
}

/// Sends `POST path` with a bearer token.
pub fn post_as(address: SocketAddr, token: &str, path: &str, body: &Value) -> Option<(u16, String)> {
    let body = body.to_string();
    exchange(
        address,
        &format!(
            "POST {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
            body.len()
        ),
    )
}

/// Sends a request with any method, and without a token.
pub fn ask(address: SocketAddr, method: &str, path: &str, body: &Value) -> Option<(u16, String)> {
    ask_within(PATIENCE, address, method, path, body)
}

/// Like [`ask`], for a server that may be silent for as long as `patience`.
pub fn ask_within(
    patience: Duration,
    address: SocketAddr,
    method: &str,
    path: &str,
    body: &Value,
) -> Option<(u16, String)> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    exchange_within(
        patience,
        address,
        &format!(
            "{method} {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
             Connection: close\r\n\r\n{body}",
            body.len()
        ),
    )
}

fn exchange(address: SocketAddr, request: &str) -> Option<(u16, String)> {
    exchange_within(PATIENCE, address, request)
}

fn exchange_within(patience: Duration, address: SocketAddr, request: &str) -> Option<(u16, String)> {
    // The test runner shows this message only if the test fails.
    let answer =
        answer_to(patience, address, request).inspect_err(|error| println!("no HTTP answer from {address}: {error}"));
    let answer = String::from_utf8_lossy(&answer.ok()?).into_owned();
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some((status, body.to_owned()))
}

fn answer_to(patience: Duration, address: SocketAddr, request: &str) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
    stream.set_read_timeout(Some(patience))?;
    stream.write_all(request.as_bytes())?;
    let (mut answer, mut buffer) = (Vec::new(), [0; 4096]);
    // Stop reading once the body is complete, because some servers leave the connection open.
    while !is_complete(&answer) {
        match socket::read(&mut stream, &mut buffer)? {
            0 => break,
            read => answer.extend_from_slice(&buffer[..read]),
        }
    }
    Ok(answer)
}

/// Returns whether the body is as long as its `Content-Length` says.
fn is_complete(answer: &[u8]) -> bool {
    let Some(end) = answer.windows(4).position(|window| window == b"\r\n\r\n") else { return false };
    let head = String::from_utf8_lossy(&answer[..end]).to_ascii_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse::<usize>().ok());
    length.is_some_and(|length| answer.len() >= end + 4 + length)
}

/// Scrapes a metric, and returns the sum of its samples that have all of `labels`.
///
/// Panics if no sample matches. The proxy exports every counter from its start, so a missing sample means that the name
/// or a label is wrong.
pub fn metric(address: SocketAddr, name: &str, labels: &[(&str, &str)]) -> f64 {
    let (status, text) = get(address, "/metrics").expect("the admin address answers");
    assert_eq!(status, 200, "{text}");
    sum(&text, name, labels).unwrap_or_else(|| panic!("no metric {name} with {labels:?} in\n{text}"))
}

/// Returns the sum of a metric's samples that have all of `labels`, from the text of a scrape.
pub fn sum(text: &str, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let samples: Vec<f64> = text.lines().filter_map(|line| sample(line, name, labels)).collect();
    (!samples.is_empty()).then(|| samples.iter().sum())
}

/// Parses a line `name{labels} value`, and returns the value if name and labels match.
fn sample(line: &str, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let rest = line.strip_prefix(name)?;
    let (shown, value) = match rest.strip_prefix('{') {
        Some(rest) => rest.split_once("} ")?,
        None => ("", rest.strip_prefix(' ')?),
    };
    let wanted = labels.iter().all(|(label, value)| {
        let pair = format!("{label}=\"{value}\"");
        shown.split(',').any(|found| found == pair)
    });
    if wanted { value.trim().parse().ok() } else { None }
}
