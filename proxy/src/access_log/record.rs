//! What the access log knows about one operation, before it is formatted in an output schema.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::codec::code;

#[derive(Debug)]
pub struct AccessRecord {
    pub connection: Arc<Connection>,
    pub message_id: u32,
    /// Who is logged in. For a bind, who tries to log in.
    pub identity: Identity,
    pub request: Request,
    /// The configured name of the server to which the request was sent.
    pub upstream: Option<Arc<str>>,
    pub ending: Ending,
    /// The entries that a search has returned.
    pub entries: u64,
    /// The time of the end, since 1970.
    pub ended: Duration,
    pub duration: Duration,
}

/// The connection of a client.
#[derive(Clone, Debug)]
pub struct Connection {
    /// The connection's ID. It is random, so that it is unique across members and restarts.
    pub id: String,
    /// `None` for a unix socket.
    pub address: Option<IpAddr>,
    pub port: Option<u16>,
    pub listener: Arc<str>,
    /// Whether the connection had TLS when the operation began. `None` for a unix socket, which has neither TLS nor a
    /// network to eavesdrop on.
    pub has_tls: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    Anonymous,
    /// The name of a simple bind, as the client sent it.
    Named(String),
    /// A SASL login, whose name only the directory knows.
    Sasl {
        mechanism: String,
    },
    /// A kind of bind that the proxy cannot read, or a SASL login from before the access log was turned on.
    Unknown,
}

/// A client's request, as the access log shows it. A DN is `None` if the proxy cannot determine it.
#[derive(Debug, PartialEq, Eq)]
pub enum Request {
    /// `unproven_name` is a name without a password, which logs nobody in (RFC 4513 section 5.1.2).
    Bind {
        unproven_name: Option<String>,
    },
    Search {
        base: Option<String>,
        scope: Option<Scope>,
        filter: Option<String>,
    },
    Compare {
        entry: Option<String>,
        attributes: Vec<String>,
    },
    Write {
        kind: WriteKind,
        entry: Option<String>,
        attributes: Vec<String>,
    },
    Rename {
        entry: Option<String>,
        new_name: Option<String>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    Base,
    OneLevel,
    Subtree,
    Children,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteKind {
    Add,
    Modify,
    Delete,
    PasswordChange,
    /// A change of somebody else's password.
    PasswordReset,
}

/// How an operation ended, with its result code. That is `None` if the answer cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    Directory(Option<u32>),
    /// The directory has answered one step of a SASL or NTLM login, and waits for the next.
    LoginContinues(Option<u32>),
    SearchCache(Option<u32>),
    /// The proxy has passed on the directory's answer to an identical bind that was in flight.
    EqualBind(u32),
    /// The proxy has answered with an error of its own.
    Refused(u32),
    /// The client has abandoned the operation.
    Abandoned,
    /// No answer came from the directory, which may have performed the operation all the same.
    CutOff,
}

impl Ending {
    pub fn code(self) -> Option<u32> {
        match self {
            Self::Directory(code) | Self::LoginContinues(code) | Self::SearchCache(code) => code,
            Self::EqualBind(code) | Self::Refused(code) => Some(code),
            Self::Abandoned | Self::CutOff => None,
        }
    }
}

impl AccessRecord {
    /// Returns whether this is a simple bind with result 49. `audit` aggregates those for each device, so that a phone
    /// with an old password cannot flood the log. A bind from a blocked source is not aggregated, and may have had the
    /// correct password.
    pub(super) fn is_failed_simple_bind(&self) -> bool {
        matches!(self.request, Request::Bind { .. })
            && matches!(self.identity, Identity::Anonymous | Identity::Named(_))
            && self.ending.code() == Some(code::INVALID_CREDENTIALS)
            && !matches!(self.ending, Ending::Refused(_))
    }

    /// Estimates the memory that the record keeps in use while it is in a queue.
    pub(super) fn queued_bytes(&self) -> usize {
        /// What the allocator adds to each allocation.
        const OVERHEAD: usize = 16;
        let text = |text: &String| text.capacity() + OVERHEAD;
        let optional = |optional: &Option<String>| optional.as_ref().map_or(0, text);
        let list = |list: &Vec<String>| list.capacity() * size_of::<String>() + list.iter().map(text).sum::<usize>();
        let identity = match &self.identity {
            Identity::Named(name) | Identity::Sasl { mechanism: name } => text(name),
            Identity::Anonymous | Identity::Unknown => 0,
        };
        let request = match &self.request {
            Request::Bind { unproven_name } => optional(unproven_name),
            Request::Search { base, scope: _, filter } => optional(base) + optional(filter),
            Request::Compare { entry, attributes } | Request::Write { kind: _, entry, attributes } => {
                optional(entry) + list(attributes)
            }
            Request::Rename { entry, new_name } => optional(entry) + optional(new_name),
        };
        size_of::<Self>() + size_of::<Connection>() + text(&self.connection.id) + identity + request
    }
}
