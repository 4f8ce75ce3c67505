//! The errors with which the proxy itself answers a request.

use super::closing::{Closing, End};
use super::throttles::{Client, Throttles};
use super::unanswered::is_outage_code;
use crate::codec::frame::Peek;
use crate::codec::{build, code, oid, op, paged};

/// Defines the proxy's own errors. Each row has the result code, the text for the client, and the cause with its fix.
macro_rules! refusals {
    ($($name:ident: $code:ident, $told:literal, $cause:literal;)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Refusal {
            $($name,)+
        }

        const REFUSALS: &[(u32, &str, &str)] = &[$((code::$code, $told, $cause),)+];
    };
}

refusals! {
    TlsRequired: CONFIDENTIALITY_REQUIRED, "TLS is required: start TLS before any other request",
        "it was sent in cleartext, but the listener has requireTLS; enable StartTLS in the client";
    StartTlsNotOffered: PROTOCOL_ERROR, "StartTLS is not offered here",
        "the listener does not offer StartTLS; set tls: StartTLS on the listener";
    TlsAlreadyStarted: OPERATIONS_ERROR, "TLS already started",
        "the client sent StartTLS on a TLS connection; configure it to use either ldaps:// or StartTLS";
    StartTlsTooEarly: OPERATIONS_ERROR, "StartTLS is not possible while operations are outstanding",
        "the client sent StartTLS before its earlier requests were answered; it must wait for their responses";
    Unauthenticated: UNWILLING_TO_PERFORM, "unauthenticated bind (name without password) is not allowed",
        "a bind had a name but no password, which cache.rejectUnauthenticated forbids; configure the client's password";
    External: AUTH_METHOD_NOT_SUPPORTED,
        "SASL EXTERNAL is not possible through this proxy: it would log the client in as the proxy",
        "SASL EXTERNAL would log the client in as the proxy; configure the client to use a password, or to connect \
         directly to the directory";
    OwnIdentity: INSUFFICIENT_ACCESS_RIGHTS, "the proxy allows this request only after a login",
        "the directory does not answer \"Who am I?\", so a client that has not logged in might act with the rights of \
         the proxy's own certificate or socket; configure the client to log in, or set insecureAllowAnonymous: true on \
         the upstream";
    OwnAddress: INSUFFICIENT_ACCESS_RIGHTS, "the proxy allows this request only after a login",
        "the directory runs on the proxy's host, so an anonymous client on another host might get the permissions of a \
         local one; configure the client to log in, or set insecureAllowAnonymous: true on the upstream";
    LeadsBack: LOOP_DETECT, "the upstream of this proxy leads back to the proxy",
        "the proxy received its own health check; set host to the address of the directory server itself";
}

const _: () = {
    let mut row = 0;
    while row < REFUSALS.len() {
        assert!(!is_outage_code(REFUSALS[row].0));
        row += 1;
    }
};

/// A request that the proxy may answer with an error of its own: any but the next page of a paged search.
///
/// Many programs take any result for the end of a search. If the proxy rejected the second page, ldap3 would return the
/// first page as the whole list, and a synchronization job would delete all other users.
#[derive(Clone, Copy, Debug)]
pub struct Refusable {
    message_id: u32,
    op: u8,
}

impl Refusable {
    pub fn bind(message_id: u32) -> Self {
        Self { message_id, op: op::BIND_REQUEST }
    }

    /// # Errors
    /// The request asks for the next page of a search, so its client must be disconnected instead.
    pub fn of(request: &[u8], peek: &Peek, refusal: Refusal) -> Result<Self, End> {
        if peek.op == op::SEARCH_REQUEST && matches!(paged::cookie(request, peek), Ok([_, ..])) {
            return Err(End::Explained(Closing::PageRefused, refusal.cause().to_owned()));
        }
        Ok(Self { message_id: peek.message_id, op: peek.op })
    }
}

impl Refusal {
    /// Logs the refusal, and returns the answer to the request. `None` if that gets no answer.
    pub fn to_request(self, Refusable { message_id, op }: Refusable, client: Client<'_>) -> Option<Vec<u8>> {
        build::fault_response(message_id, op, self.code(), self.told()).inspect(|_| self.log(client))
    }

    /// Logs the rejection, and returns the answer to a StartTLS request, which includes a response name.
    pub fn to_start_tls(self, message_id: u32, client: Client<'_>) -> Vec<u8> {
        self.log(client);
        build::extended_response(message_id, self.code(), self.told(), Some(oid::START_TLS))
    }

    pub fn code(self) -> u32 {
        REFUSALS[self as usize].0
    }

    fn told(self) -> &'static str {
        REFUSALS[self as usize].1
    }

    /// Returns the cause with its fix, for the log.
    pub fn cause(self) -> &'static str {
        REFUSALS[self as usize].2
    }

    fn log(self, Client { source, listener, now }: Client<'_>) {
        static THROTTLES: Throttles<{ REFUSALS.len() }> = Throttles::new();
        if THROTTLES.is_due(self as usize, now) {
            tracing::info!(%source, listener, code = self.code(), "a request is refused: {}", self.cause());
        }
    }
}
