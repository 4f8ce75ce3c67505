//! An LDAP client of a simulated proxy.

use bindproxy_directory::message;

use super::directory::page_control;
use super::site::BASE;
use crate::codec::{build, code, frame, oid, op, result};
use crate::net::simulated::Pipe;

pub struct Client(pub Pipe);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// With the number of the server.
    Success(usize),
    Error(u32),
    Disconnected,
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
        self.0.send(request);
        while let Some((message, peek)) = self.0.message().await {
            if peek.message_id != 0 && !op::is_intermediate(peek.op) {
                let result = result::parse(&message, &peek).unwrap();
                return match result.code {
                    code::SUCCESS => Response::Success(str::from_utf8(result.diagnostic).unwrap().parse().unwrap()),
                    error => Response::Error(error),
                };
            }
        }
        Response::Disconnected
    }
}
