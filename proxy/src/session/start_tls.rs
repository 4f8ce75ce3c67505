//! StartTLS from a client (RFC 4511 section 4.14). It is refused while operations are outstanding or TLS is active.

use super::listener::too_late;
use super::{Flow, Session};
use crate::codec::{build, code, oid};
use crate::config::ListenerTls;
use crate::metrics::CloseReason;
use crate::net::stream::Transport;

impl Session {
    pub(super) async fn start_tls(&mut self, message_id: u32) -> Flow {
        let has_certificate = self.worker.with_settings(|settings| settings.server_tls.is_some());
        let offered = self.listener.tls == ListenerTls::StartTLS;
        let refusal = if self.client.transport.is_tls() {
            Some((code::OPERATIONS_ERROR, "TLS already started"))
        } else if !offered || !has_certificate {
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
        self.handshake().await.map_or_else(Flow::End, |()| Flow::Continue)
    }

    async fn handshake(&mut self) -> Result<(), CloseReason> {
        let limit = self.worker.with_settings(|settings| settings.config.limits.handshake_timeout_seconds.duration());
        let began = self.worker.now();
        let flushed = tokio::time::timeout(limit, std::future::poll_fn(|cx| self.poll_flush_client(cx))).await;
        flushed.map_err(|_| too_late(&self.worker))?.map_err(|()| CloseReason::Client)?;
        let Transport::Tcp(stream) = std::mem::replace(&mut self.client.transport, Transport::Taken) else {
            return Err(CloseReason::TlsError);
        };
        let left = self.worker.now().until(began.after(limit));
        self.client.transport = self.listener.accept_tls(&self.worker, stream, left).await?;
        Ok(())
    }
}
