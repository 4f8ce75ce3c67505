//! The properties of a listener that its sessions need, and the TLS handshake of LDAPS and StartTLS.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;

use crate::config::{CacheMode, Cidr, ListenerTls};
use crate::limit_log::Limit;
use crate::metrics::{CloseReason, ListenerMetrics};
use crate::net::stream::Transport;
use crate::relay::Relay;
use crate::tls::{self, HandshakeError};
use crate::worker::Worker;

/// One listener. A reload of the configuration does not change it, because changes to listeners need a restart.
pub struct ListenerContext {
    pub name: Arc<str>,
    pub tls: ListenerTls,
    /// True if clients must start TLS before any other request.
    pub require_tls: bool,
    /// Overrides `cache.mode`.
    pub cache_mode: Option<CacheMode>,
    /// The networks from which a PROXY header is trusted. `None` if the listener expects no header.
    pub proxy_protocol: Option<Vec<Cidr>>,
    /// Set if the listener passes its connections on and has no LDAP sessions.
    pub relay: Option<Arc<Relay>>,
    pub metrics: ListenerMetrics,
}

impl ListenerContext {
    /// Completes the TLS handshake of a client, which may take `client_timeout` for its part.
    pub async fn accept_tls(
        &self,
        worker: &Worker,
        stream: TcpStream,
        client_timeout: Duration,
    ) -> Result<Transport, CloseReason> {
        let config = worker.with_settings(|settings| settings.server_tls.clone()).ok_or(CloseReason::TlsError)?;
        match tls::accept(&worker.handshakes, config, stream, client_timeout).await {
            Ok(stream) => Ok(Transport::ServerTls(stream)),
            Err(HandshakeError::Timeout) => Err(too_late(worker)),
            Err(error @ HandshakeError::Failed(_)) => {
                tracing::debug!(listener = %self.name, error = error.to_string(), "TLS handshake failed");
                Err(CloseReason::TlsError)
            }
        }
    }
}

/// Logs that a client has run into `limits.handshakeTimeoutSeconds`.
pub(crate) fn too_late(worker: &Worker) -> CloseReason {
    Limit::Handshake.log(worker.now());
    CloseReason::HandshakeTimeout
}
