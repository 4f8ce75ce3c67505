//! StartTLS from a client (RFC 4511 section 4.14). It is refused while operations are outstanding or TLS is active.

use super::{Next, Session};
use crate::codec::{build, code, oid};
use crate::config::ListenerTls;
use crate::net::stream::Transport;
use crate::refusal::{Closing, End, Refusal};

impl Session {
    pub(super) async fn start_tls(&mut self, message_id: u32) -> Next {
        let has_certificate = self.worker.with_settings(|settings| settings.server_tls.is_some());
        let offered = self.listener.tls == ListenerTls::StartTLS;
        let refusal = if self.client.transport.is_tls() {
            Some(Refusal::TlsAlreadyStarted)
        } else if !offered || !has_certificate {
            Some(Refusal::StartTlsNotOffered)
        } else if self.is_answering() {
            Some(Refusal::StartTlsTooEarly)
        } else {
            None
        };
        if let Some(refusal) = refusal {
            self.answer_between_messages(&refusal.to_start_tls(message_id, self.client_for_refusal()));
            return Next::Continue;
        }
        if !self.client.unread.is_empty() {
            // Clear text after the request would be treated as if it had arrived encrypted (the STARTTLS injection of
            // CVE-2011-0411 and similar ones).
            return Next::Disconnect(Closing::PipelinedAfterStartTls.into());
        }
        // slapd and 389 DS end a login when TLS starts, and Samba keeps it. RFC 4513 section 3.2 allows both.
        if !self.link.attached().is_some_and(|attached| attached.target().state.root_dse.may_be_active_directory()) {
            self.become_anonymous();
        }
        let answer = build::extended_response(message_id, code::SUCCESS, "", Some(oid::START_TLS));
        self.client.queue().extend_from_slice(&answer);
        self.handshake().await.map_or_else(Next::End, |()| Next::Continue)
    }

    async fn handshake(&mut self) -> Result<(), End> {
        let limit = self.worker.with_settings(|settings| settings.config.limits.handshake_timeout_seconds.duration());
        let began = self.worker.now();
        let flushed = tokio::time::timeout(limit, std::future::poll_fn(|cx| self.poll_flush_client(cx))).await;
        flushed.map_err(|_| Closing::Handshake)?.map_err(|()| End::Client)?;
        let Transport::Tcp(stream) = std::mem::replace(&mut self.client.transport, Transport::Taken) else {
            return Err(Closing::Tls.into());
        };
        let left = self.worker.now().until(began.after(limit));
        self.client.transport = self.listener.accept_tls(&self.worker, stream, left).await?;
        self.client.is_new_to_tls = true;
        Ok(())
    }
}
