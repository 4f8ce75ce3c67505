//! StartTLS from a client (RFC 4511 section 4.14). It is refused while operations are outstanding or TLS is active.

use super::{Flow, Session};
use crate::codec::{build, code, oid};
use crate::config::ListenerTls;
use crate::limit_log::Limit;
use crate::metrics::CloseReason;
use crate::net::stream::Transport;

impl Session {
    pub(super) async fn start_tls(&mut self, message_id: u32) -> Flow {
        let server_tls = self.worker.with_settings(|settings| settings.server_tls.clone());
        let offered = self.listener.tls == ListenerTls::StartTLS;
        let refusal = if self.client.transport.is_tls() {
            Some((code::OPERATIONS_ERROR, "TLS already started"))
        } else if !offered || server_tls.is_none() {
            Some((code::PROTOCOL_ERROR, "StartTLS is not offered here"))
        } else if self.is_answering() {
            Some((code::OPERATIONS_ERROR, "StartTLS is not possible while operations are outstanding"))
        } else {
            None
        };
        if let Some((code, text)) = refusal {
            let answer = build::extended_response(message_id, code, text, Some(oid::START_TLS));
            self.answer_between_messages(&answer);
            return Flow::Continue;
        }
        if !self.client.unread.is_empty() {
            // Clear text after the request would be treated as if it had arrived encrypted (the STARTTLS injection of
            // CVE-2011-0411 and similar ones).
            return Flow::Dismiss(
                CloseReason::ProtocolError,
                code::PROTOCOL_ERROR,
                "requests pipelined after StartTLS",
            );
        }
        // slapd ends a login when TLS starts, and the proxy does the same for every directory.
        self.become_anonymous();
        let answer = build::extended_response(message_id, code::SUCCESS, "", Some(oid::START_TLS));
        self.client.queue().extend_from_slice(&answer);
        let deadline =
            self.worker.with_settings(|settings| settings.config.limits.handshake_timeout_seconds.duration());
        match tokio::time::timeout(deadline, self.handshake(server_tls)).await {
            Ok(Ok(())) => Flow::Continue,
            Ok(Err(reason)) => Flow::End(reason),
            Err(_) => {
                Limit::Handshake.log(self.worker.now());
                Flow::End(CloseReason::HandshakeTimeout)
            }
        }
    }

    async fn handshake(&mut self, config: Option<std::sync::Arc<rustls::ServerConfig>>) -> Result<(), CloseReason> {
        std::future::poll_fn(|cx| self.poll_flush_client(cx)).await.map_err(|()| CloseReason::Client)?;
        let (Transport::Tcp(stream), Some(config)) =
            (std::mem::replace(&mut self.client.transport, Transport::Taken), config)
        else {
            return Err(CloseReason::TlsError);
        };
        let stream = tokio_rustls::TlsAcceptor::from(config).accept(stream).await.map_err(|error| {
            tracing::debug!(listener = %self.listener.name, error = crate::tls::in_words(&error), "TLS handshake failed");
            CloseReason::TlsError
        })?;
        self.client.transport = Transport::ServerTls(Box::new(stream));
        Ok(())
    }
}
