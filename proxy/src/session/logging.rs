//! Records the session's operations in the access log.
//!
//! The record of a request begins when the session first looks at it. If the request is forwarded, the record moves
//! into its [`Outstanding`](super::state::Outstanding). The record of a bind, or of a request that the proxy answers
//! itself, is completed in this module.

use std::sync::Arc;

use rand::Rng as _;

use super::Session;
use super::client_address::ClientAddress;
use super::link::Login;
use crate::access_log::record::{Connection, Ending, Identity};
use crate::access_log::{Pending, request};
use crate::clock::Precise;
use crate::codec::frame::Peek;
use crate::codec::op;
use crate::config::AuditOperation;
use crate::net::stream::Transport;

/// A session's state for the access log. It does not exist while the log is disabled.
pub(super) struct Logging {
    connection: Arc<Connection>,
    /// The identity that the last bind asked for.
    last_bind: Identity,
    /// The log record of the request that the session is working on, and has neither answered nor forwarded.
    current: Option<Pending>,
}

impl Session {
    /// Begins the access log record of a request, unless the record exists because the request was looked at before and
    /// had to wait.
    #[inline(never)]
    pub(super) fn begin_record(&mut self, message: &[u8], peek: &Peek, began: Precise) {
        let Self { logging, address, listener, link, worker, client, .. } = self;
        let has_tls = (!matches!(client.transport, Transport::Unix(_))).then(|| client.transport.is_tls());
        let logging = logging.get_or_insert_with(|| {
            let connection = Arc::new(Connection {
                id: format!("{:016x}", rand::rng().next_u64()),
                address: address.as_ref().map(ClientAddress::address),
                port: address.as_ref().and_then(ClientAddress::port),
                listener: listener.name.clone(),
                has_tls,
            });
            Box::new(Logging { connection, last_bind: Identity::Unknown, current: None })
        });
        if logging.connection.has_tls != has_tls {
            // Records from before StartTLS keep their own copy of the connection's details.
            Arc::make_mut(&mut logging.connection).has_tls = has_tls;
        }
        if logging.current.as_ref().is_some_and(|current| current.is_for(peek.message_id)) {
            return;
        }
        let described = worker.with_settings(|settings| {
            let logged = settings.logged_operations();
            if peek.op == op::BIND_REQUEST {
                let (identity, request) = request::of_bind(message, peek);
                logging.last_bind = identity;
                logged.contains(&AuditOperation::Logins).then(|| (logging.last_bind.clone(), request))
            } else {
                let identity = logging.identity(link.login());
                request::of_operation(message, peek, &identity, logged).map(|request| (identity, request))
            }
        });
        logging.current = described.map(|(identity, request)| {
            worker.recorder.begin(logging.connection.clone(), peek.message_id, identity, request, began)
        });
    }

    /// Returns the record of the current request, if that is logged.
    pub(super) fn record(&mut self) -> Option<&mut Pending> {
        self.logging.as_mut()?.current.as_mut()
    }

    /// Notes that the current request goes to the attached server.
    pub(super) fn record_upstream(&mut self) {
        if let Some(logging) = &mut self.logging
            && let (Some(record), Some(attached)) = (&mut logging.current, self.link.attached())
        {
            record.set_upstream(attached.target().name.clone());
        }
    }

    /// Notes the answer to the current request. If another answer is noted later, it replaces this one.
    pub(super) fn record_ending(&mut self, ending: Ending) {
        if let Some(record) = self.record() {
            record.set_ending(ending);
        }
    }

    /// Moves the record of the current request to the operation that was just started.
    pub(super) fn record_forwarding(&mut self) {
        self.record_upstream();
        if let Some(record) = self.logging.as_mut().and_then(|logging| logging.current.take()) {
            self.operations.log_last(record);
        }
    }

    /// Discards the record of a bind that was rejected from the cache. `audit` summarizes such binds, even if a rule in
    /// `cache.verdicts` made the proxy cache a result other than 49.
    pub(super) fn discard_record(&mut self) {
        if let Some(record) = self.logging.as_mut().and_then(|logging| logging.current.take()) {
            record.discard();
        }
    }

    /// Logs the current request, unless it was forwarded.
    pub(super) fn end_record(&mut self) {
        if let Some(logging) = &mut self.logging {
            logging.current = None;
        }
    }
}

impl Logging {
    fn identity(&self, login: &Login) -> Identity {
        match login {
            Login::Anonymous | Login::SaslUnderWay => Identity::Anonymous,
            Login::Bound(name) | Login::Restricted(name) | Login::Expired(name) => request::named(name),
            Login::Unattached(_) | Login::Opaque { .. } | Login::OpaqueMaybeWrapped { .. } => self.last_bind.clone(),
        }
    }
}
