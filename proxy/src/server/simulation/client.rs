//! An LDAP client of a simulated proxy.

use bindproxy_directory::message;

use super::directory::{SERVER_IS_BUSY, page_control};
use super::site::{BASE, PEOPLE};
use crate::codec::{build, code, frame, oid, op, result};
use crate::net::simulated::Pipe;

pub struct Client(pub Pipe);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// A success, with the number of the server that answered.
    Success(usize),
    /// A search for a user has succeeded without an entry.
    NothingFound,
    Error(u32),
    /// The proxy's own result 51 or 52, or a notice of disconnection with one of them.
    Invented(u32),
    Disconnected,
    /// The port is closed.
    Refused,
}

impl Client {
    pub async fn bind(&mut self, name: &str, password: &str) -> Response {
        self.call(build::simple_bind(1, name, password.as_bytes())).await
    }

    pub async fn search(&mut self, controls: &[Vec<u8>]) -> Response {
        let search = build::base_search(2, BASE, &["1.1"], 0);
        let peek = frame::peek(&search, usize::MAX).unwrap().unwrap();
        self.call(message::message(2, &search[peek.op_offset..], controls)).await
    }

    pub async fn read(&mut self, entry: &str) -> Response {
        self.call(build::base_search(2, entry, &["1.1"], 0)).await
    }

    pub async fn find_user(&mut self) -> Response {
        match self.call_counting(build::base_search(2, PEOPLE, &["1.1"], 0)).await {
            (Response::Success(_) | Response::Error(code::NO_SUCH_OBJECT), 0) => Response::NothingFound,
            (response, _) => response,
        }
    }

    /// Requests one of `pages` pages, counted from 0.
    pub async fn page(&mut self, page: u8, pages: u8) -> Response {
        let remaining = pages - page;
        self.search(&[page_control(remaining, (page > 0).then_some(remaining + 1))]).await
    }

    /// Sends one of the `steps` of a transaction: its start, a write, or its commit.
    pub async fn transact(&mut self, step: u8, steps: u8) -> Response {
        let request = if step == 0 {
            build::extended_request(2, oid::START_TRANSACTION, None)
        } else if step + 1 < steps {
            let control = message::control(oid::TRANSACTION_SPECIFICATION, true, Some(b""));
            message::message(2, &[op::DELETE_REQUEST, 3, b'o', b'=', b'x'], &[control])
        } else {
            build::extended_request(2, oid::END_TRANSACTION, Some(b"\x30\x02\x04\x00"))
        };
        self.call(request).await
    }

    pub fn is_connected(&self) -> bool {
        self.0.peek().is_none()
    }

    async fn call(&mut self, request: Vec<u8>) -> Response {
        self.call_counting(request).await.0
    }

    /// Sends a request, and returns the response with the number of entries received.
    async fn call_counting(&mut self, request: Vec<u8>) -> (Response, usize) {
        self.0.send(request);
        let mut entries = 0;
        while let Some((message, peek)) = self.0.message().await {
            if op::is_intermediate(peek.op) {
                entries += 1;
                continue;
            }
            let result = result::parse(&message, &peek).unwrap();
            let text = str::from_utf8(result.diagnostic).unwrap();
            let response = match result.code {
                code::SUCCESS => Response::Success(text.parse().unwrap()),
                code::BUSY | code::UNAVAILABLE if text != SERVER_IS_BUSY => Response::Invented(result.code),
                error => Response::Error(error),
            };
            return (response, entries);
        }
        (Response::Disconnected, entries)
    }
}
