//! The ways in which a client's connection can end.

use std::io;

use rustls::{Error, InvalidMessage};

use super::retries::Retries;
use super::throttles::{Client, Throttles};
use super::unanswered::{Unanswered, is_outage_code};
use crate::codec::{build, code};
use crate::metrics::{CloseReason, ListenerMetrics};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The client has left.
    Client,
    /// The client has closed its connection to a port with TLS without sending anything, as a probe does.
    ClosedBeforeHello,
    /// The client has reset its connection before or during the TLS handshake, as the probes of load balancers do.
    ResetInHandshake,
    /// A connection from outside `trustedCIDRs` has ended without a byte, as a probe does.
    LeftUntrusted,
    /// The process is shutting down, which it has already logged.
    Drain,
    Panic,
    /// The directory has not answered a request.
    Unanswered(Unanswered),
    Closed(Closing),
    /// The proxy closes the connection. Includes a description of the problem for the log.
    Explained(Closing, String),
}

/// Defines the reasons for closing a connection. Each row has the label of the metric, the notice of disconnection, and
/// the cause with its fix.
macro_rules! closings {
    ($($name:ident: $reason:ident, $notice:expr, $cause:literal;)+) => {
        /// The reason why the proxy closes a connection.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Closing {
            $($name,)+
        }

        const CLOSINGS: &[(CloseReason, Option<(u32, &str)>, &str)] = &[$((CloseReason::$reason, $notice, $cause),)+];
    };
}

closings! {
    Connections: Limit, None,
        "too many clients are connected; raise limits.maxConnections";
    Descriptors: Limit, None,
        "the limit of open files allows no more; raise it";
    ConnectionsPerClient: Limit, None,
        "its address has too many connections; raise limits.maxConnectionsPerClient";
    Handshake: HandshakeTimeout, None,
        "its TLS handshake or PROXY header took longer than limits.handshakeTimeoutSeconds";
    UntrustedAddress: UntrustedProxyHeader, None,
        "its address is not in proxyProtocol.trustedCIDRs; add the load balancer there, and give other clients a listener \
         without proxyProtocol";
    ProxyHeader: ProtocolError, None,
        "it did not begin with the PROXY header that proxyProtocol.mode requires; configure the load balancer and the \
         listener to use the same version";
    UnexpectedProxyHeader: ProtocolError, Some((code::PROTOCOL_ERROR, "the message is not a valid LDAP request")),
        "it sent a PROXY header, but the listener does not expect one; set proxyProtocol, or disable the header on the \
         load balancer";
    TlsAtClearPort: ProtocolError, Some((code::PROTOCOL_ERROR, "the message is not a valid LDAP request")),
        "it began with TLS, but the listener does not use LDAPS; configure the client to use ldap:// with StartTLS, or \
         a listener with tls: LDAPS";
    NoTls: TlsError, None,
        "it did not begin with TLS; configure the client to use ldaps://, or set proxyProtocol if a load balancer \
         sends a PROXY header";
    OldTls: TlsError, None,
        "it has no TLS version or cipher suite in common with the proxy, which needs TLS 1.2 with ECDHE and AES-GCM or \
         ChaCha20; update the client, or put a TLS terminator for old devices in front of the proxy";
    ClientCertificate: TlsError, None,
        "TLS handshake failed because of the client's certificate; see serverTLS.clientCertificate and clientCAFile";
    TlsRejected: TlsError, None,
        "TLS handshake failed because the client ended it; usually the client does not trust serverTLS, or expects \
         another name; configure it with the CA certificate and a host name that is in the proxy's certificate";
    LeftAfterCertificate: Client, None,
        "it hung up right after the TLS handshake; unless it is a health check, it does not trust serverTLS, or \
         expects another name; configure it with the CA certificate and a host name that is in the proxy's certificate";
    TlsNotBegun: TlsError, None,
        "TLS handshake failed because the client gave up before its first message; usually the client cannot read its \
         file of trusted certificates; check the path, and that the client's user may read the file";
    TlsUnanswered: TlsError, None,
        "TLS handshake failed because the client left before the proxy had responded; raise the client's timeout, or \
         give the proxy more CPU";
    Tls: TlsError, None,
        "TLS failed; check the client and any device between it and the proxy";
    PipelinedAfterStartTls: ProtocolError, Some((code::PROTOCOL_ERROR, "requests pipelined after StartTLS")),
        "it sent cleartext after its StartTLS request; it must wait for the response";
    Malformed: ProtocolError, Some((code::PROTOCOL_ERROR, "the message is not a valid LDAP request")),
        "it sent something that is not an LDAP request; check that it uses the correct port";
    MessageTime: MessageTimeout, Some((code::PROTOCOL_ERROR, "the rest of a request did not arrive in time")),
        "a request took longer to arrive than limits.messageTimeoutSeconds allows";
    MessageBytes: ProtocolError, Some((code::PROTOCOL_ERROR, "the request is longer than this proxy accepts")),
        "a request was too long; raise limits.maxMessageBytes";
    MessageBytesBeforeBind: ProtocolError,
        Some((code::PROTOCOL_ERROR, "the request is too long for a client that has not bound")),
        "it sent a request of more than 256 KiB before it had logged in";
    Idle: Idle, None,
        "it was idle for limits.idleTimeoutSeconds (or, if that is not set, for 900 s while connections were scarce)";
    Age: MaxAge, None,
        "its connection was older than limits.maxConnectionAgeSeconds";
    SaslStep: Idle, None,
        "the next step of its SASL bind did not arrive within 10 s while connections were scarce";
    PagePause: Idle, None,
        "it paused for 1 s between the pages of an anonymous search while connections were scarce; raise \
         upstreamPolicy.maxConnections";
    Backlog: UpstreamLost, None,
        "it cannot share, because it read too slowly from a connection that other clients needed; raise upstreamPolicy.sharing.maxBacklogBytes";
    NeedsOwnConnection: UpstreamLost, None,
        "it cannot share, because one of its requests needs a connection of its own; raise \
         upstreamPolicy.maxConnections";
    NoPagingPlace: UpstreamLost, None,
        "it cannot share, because other paged searches occupy all connections; raise upstreamPolicy.sharing.connections";
    OldCookie: UpstreamLost, None,
        "it shares connections, and its paged search cannot continue: it paused for 30 s between two pages, or sent a \
         cookie other than that of its last page; it must restart the search";
    PageRefused: UpstreamLost, None,
        "the proxy does not allow its request for the next page of a search";
    RoomAgain: UpstreamLost, None,
        "it logged in while no connection to the directory was available for it; raise upstreamPolicy.maxConnections";
    LoginLost: UpstreamLost, None,
        "its connection to the directory was lost; if the directory closes idle connections, raise its idle timeout";
    DedicatedLost: UpstreamLost, None,
        "its connection to the directory was lost, and upstreamPolicy.reuseConnections does not allow it to use \
         another";
    AnswerCutShort: UpstreamLost, None,
        "the directory did not finish a response; see the directory's log";
    ServerOutOfUse: UpstreamLost, None,
        "its directory server is down or degraded; `bindproxy status` shows why";
    ServerRemoved: UpstreamLost, None,
        "its directory server was removed or is no longer trusted; the client can reconnect to a current server";
    FailBack: UpstreamLost, None,
        "a standby server rejected its write, and a server with a better priority is available again";
    RelayIdle: Idle, None,
        "it was idle for the idleTimeoutSeconds of its relay";
    NoRelayTarget: UpstreamLost, None,
        "no target of its relay can be reached; `bindproxy status` shows why";
    RelayTargetLost: UpstreamLost, None,
        "the connection to the target of its relay broke; see the target's log";
}

// libldap reports a notice of disconnection as the result of the outstanding request.
const _: () = {
    let mut row = 0;
    while row < CLOSINGS.len() {
        assert!(!matches!(CLOSINGS[row].1, Some((result, _)) if is_outage_code(result)));
        row += 1;
    }
};

impl From<Unanswered> for End {
    fn from(cause: Unanswered) -> Self {
        Self::Unanswered(cause)
    }
}

impl From<Closing> for End {
    fn from(closing: Closing) -> Self {
        Self::Closed(closing)
    }
}

impl End {
    /// Classifies an error while reading from the client. rustls reports those of TLS as invalid data.
    pub fn of_read(error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::InvalidData {
            Self::Explained(Closing::Tls, error.to_string())
        } else {
            Self::Client
        }
    }

    /// Classifies an error before the first request over TLS.
    ///
    /// With GnuTLS, libldap checks the certificate only when the handshake is complete. If libldap rejects the
    /// certificate, it disconnects without an alert or a `close_notify`, after StartTLS with an unbind in clear text.
    /// haproxy's `check-ssl` ends with a reset instead, and finds nothing wrong.
    pub fn of_first_read_over_tls(error: &io::Error) -> Self {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
            Some(Error::InvalidMessage(InvalidMessage::InvalidContentType) | Error::AlertReceived(_)) => {
                Self::Explained(Closing::TlsRejected, error.to_string())
            }
            Some(_) => Self::of_read(error),
            None if error.kind() == io::ErrorKind::ConnectionReset => Self::Client,
            None => Closing::LeftAfterCertificate.into(),
        }
    }

    /// Returns the notice of disconnection (RFC 4511 section 4.4.1), which only a protocol error gets.
    ///
    /// Postfix and RabbitMQ read a notice only after their next request, and take it for the answer, whereas they
    /// connect again without an error if the connection has just been closed.
    pub fn notice(&self) -> Option<Vec<u8>> {
        let (Self::Closed(closing) | Self::Explained(closing, _)) = self else { return None };
        let (code, text) = CLOSINGS[*closing as usize].1?;
        Some(build::notice_of_disconnection(code, text))
    }

    /// Counts the end of the connection, and logs it if the proxy has caused it.
    pub fn record(&self, metrics: &ListenerMetrics, client: Client<'_>) {
        self.log(client);
        self.count(metrics);
    }

    fn log(&self, client: Client<'_>) {
        static THROTTLES: Throttles<{ CLOSINGS.len() }> = Throttles::new();
        static RETRIES: Retries = Retries::new();
        let of = |closing: Closing| (CLOSINGS[closing as usize].2, THROTTLES.is_due(closing as usize, client.now));
        let ((cause, is_due), detail) = match self {
            Self::ClosedBeforeHello if RETRIES.note(client) => (of(Closing::TlsNotBegun), None),
            Self::Client
            | Self::ClosedBeforeHello
            | Self::ResetInHandshake
            | Self::LeftUntrusted
            | Self::Drain
            | Self::Panic => return,
            Self::Unanswered(cause) => ((cause.cause(), cause.is_due_for_log(client)), None),
            Self::Closed(closing) => (of(*closing), None),
            Self::Explained(closing, detail) => (of(*closing), Some(detail.as_str())),
        };
        let Client { source, listener, now: _ } = client;
        if is_due {
            tracing::info!(%source, listener, detail, "a client was disconnected: {cause}");
        } else {
            tracing::debug!(%source, listener, detail, "disconnected for the same cause again: {cause}");
        }
    }

    fn count(&self, metrics: &ListenerMetrics) {
        metrics.closed(match self {
            Self::Client => CloseReason::Client,
            Self::ClosedBeforeHello | Self::ResetInHandshake => CloseReason::TlsError,
            Self::LeftUntrusted => CloseReason::UntrustedProxyHeader,
            Self::Drain => CloseReason::Drain,
            Self::Panic => CloseReason::Panic,
            Self::Unanswered(_) => CloseReason::UpstreamLost,
            Self::Closed(closing) | Self::Explained(closing, _) => CLOSINGS[*closing as usize].0,
        });
    }
}
