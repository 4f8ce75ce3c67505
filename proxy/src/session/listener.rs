//! The properties of a listener that its sessions need, and the TLS handshake of LDAPS and StartTLS.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustls::{Error, InvalidMessage};
use tokio::net::TcpStream;

use crate::config::{CacheMode, Cidr, ListenerTls, ProxyProtocolMode, WhenDown};
use crate::metrics::ListenerMetrics;
use crate::net::stream::Transport;
use crate::refusal::{Closing, End};
use crate::relay::Relay;
use crate::tls::{self, HandshakeError};
use crate::worker::Worker;

/// One listener. A reload of the configuration does not change it, because changes to listeners need a restart.
pub struct ListenerContext {
    pub name: Arc<str>,
    /// The listener's index in `listeners` of the configuration. `None` for the logins of the status page.
    pub position: Option<usize>,
    pub tls: ListenerTls,
    /// True if clients must start TLS before any other request.
    pub require_tls: bool,
    /// Overrides `cache.mode`.
    pub cache_mode: Option<CacheMode>,
    pub when_down: WhenDown,
    /// The PROXY header, and the networks from which it is trusted. `None` if the listener expects none.
    pub proxy_protocol: Option<(ProxyProtocolMode, Vec<Cidr>)>,
    /// Set if the listener only relays its connections to another server, and so has no LDAP sessions.
    pub relay: Option<Arc<Relay>>,
    pub metrics: ListenerMetrics,
}

impl ListenerContext {
    /// Completes the TLS handshake with a client. The client has `client_timeout` for its part of the handshake.
    pub async fn accept_tls(
        &self,
        worker: &Worker,
        stream: TcpStream,
        client_timeout: Duration,
    ) -> Result<Transport, End> {
        let config = worker.with_settings(|settings| settings.server_tls.clone()).ok_or(Closing::Tls)?;
        match tls::accept(&worker.handshakes, config, stream, client_timeout).await {
            Ok(stream) => Ok(Transport::ServerTls(stream)),
            Err(error) => Err(end_of(&error, self.tls)),
        }
    }
}

fn end_of(error: &HandshakeError, tls: ListenerTls) -> End {
    let (cause, has_sent_hello) = match error {
        HandshakeError::Timeout => return Closing::Handshake.into(),
        HandshakeError::Unanswered => return Closing::TlsUnanswered.into(),
        HandshakeError::NoHello(cause) => (cause, false),
        HandshakeError::Failed(cause) => (cause, true),
    };
    let closing = match cause.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        None if has_sent_hello && cause.kind() == io::ErrorKind::ConnectionReset => return End::ResetInHandshake,
        // When libldap gives up on TLS, it sends no alert. It hangs up, after StartTLS with an unbind in clear text.
        None | Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) if has_sent_hello => {
            Closing::TlsRejected
        }
        None | Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) if tls == ListenerTls::StartTLS => {
            return Closing::TlsNotBegun.into();
        }
        None if cause.kind() == io::ErrorKind::UnexpectedEof => return End::ClosedBeforeHello,
        None => return End::ResetInHandshake,
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => Closing::NoTls,
        Some(Error::PeerIncompatible(_)) => Closing::OldTls,
        Some(Error::InvalidCertificate(_) | Error::NoCertificatesPresented) => Closing::ClientCertificate,
        Some(Error::AlertReceived(_)) => Closing::TlsRejected,
        Some(_) => Closing::Tls,
    };
    End::Explained(closing, error.to_string())
}
