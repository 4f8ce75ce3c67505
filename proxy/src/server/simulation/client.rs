//! An LDAP client of a simulated proxy.

use bindproxy_directory::message;

use super::replica::{SERVER_IS_BUSY, page_control};
use super::site::{BASE, PEOPLE, STAFF, staff};
use crate::codec::search::{Filter, Scope, Search};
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
    /// The client has given up.
    TimedOut,
}

#[derive(Clone, Copy, Debug)]
pub struct Reply {
    pub response: Response,
    pub entries: usize,
    /// The server that has answered with a success or `noSuchObject`.
    pub server: Option<usize>,
}

impl From<Response> for Reply {
    fn from(response: Response) -> Self {
        Self { response, entries: 0, server: None }
    }
}

impl Reply {
    pub fn is_answer(self) -> bool {
        !matches!(self.response, Response::Disconnected | Response::Refused | Response::TimedOut)
    }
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

    pub async fn find_user(&mut self) -> Response {
        let reply = self.list(Some(&staff(STAFF - 1))).await;
        if reply.server.is_some() && reply.entries == 0 { Response::NothingFound } else { reply.response }
    }

    /// Searches for the user with this DN, or for all of the staff.
    pub async fn list(&mut self, user: Option<&str>) -> Reply {
        let filter = match user.and_then(|name| name.split(['=', ',']).nth(1)) {
            Some(uid) => Filter::equals("uid", uid),
            None => Filter::equals("objectClass", "inetOrgPerson"),
        };
        let attributes = vec!["1.1".to_owned()];
        let search = Search { base: PEOPLE.to_owned(), scope: Scope::Subtree, filter, attributes, size_limit: 0 };
        self.call_counting(build::search(2, search, 0)).await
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
        self.call_counting(request).await.response
    }

    async fn call_counting(&mut self, request: Vec<u8>) -> Reply {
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
            return Reply { response, entries, server: text.parse().ok() };
        }
        Reply { entries, ..Response::Disconnected.into() }
    }
}
