//! Ends a session: sends a notice of disconnection if one is due, and gives the upstream connection back.

use std::future::poll_fn;
use std::io;
use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::{Flow, Session};
use crate::codec::{build, code};
use crate::limit_log::Limit;
use crate::metrics::CloseReason;

/// Time limit for the client to read its last answers.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);

impl Session {
    /// Ends the session after a message that is not an LDAP request (RFC 4511 section 5.3).
    pub(super) fn refuse_malformed(&mut self, detail: &str) -> Flow {
        tracing::debug!(listener = %self.listener.name, detail, "malformed request");
        Flow::Dismiss(CloseReason::ProtocolError, code::PROTOCOL_ERROR, "the message is not a valid LDAP request")
    }

    /// Ends the session without waiting for the rest of the request.
    pub(super) fn refuse_too_long(&self, before_bind: bool) -> Flow {
        let (limit, text) = if before_bind {
            (Limit::MessageBytesBeforeBind, "the request is too long for a client that has not bound")
        } else {
            (Limit::MessageBytes, "the request is longer than this proxy accepts")
        };
        limit.log(self.worker.now());
        Flow::Dismiss(CloseReason::ProtocolError, code::PROTOCOL_ERROR, text)
    }

    pub(super) async fn close(mut self: Box<Self>, reason: CloseReason, notice: Option<(u32, &'static str)>) {
        if let Some((code, text)) = notice {
            self.client.queue().extend_from_slice(&build::notice_of_disconnection(code, text));
        }
        // Frees the memory now, because the farewell may take a while.
        self.client.unread = Vec::new();
        // Answers to outstanding operations must not reach the next session.
        self.detach();
        self.dedicated = None;
        self.large_request = None;
        // A client that disconnected or sent an unbind does not read any more.
        let nothing_to_say = reason == CloseReason::Client && self.client.is_flushed();
        if !nothing_to_say {
            let _ = tokio::time::timeout(FAREWELL_TIMEOUT, self.farewell(notice.is_some())).await;
        }
        self.listener.metrics.closed(reason);
    }

    async fn farewell(&mut self, has_last_word: bool) -> Result<(), ()> {
        poll_fn(|cx| self.poll_flush_client(cx)).await?;
        self.client.transport.shutdown().await.map_err(|_| ())?;
        if has_last_word {
            // Closing a socket with unread octets resets the connection, and the client would lose the notice.
            let mut drained = [0_u8; 1024];
            while let Ok(1..) = poll_fn(|cx| self.client.transport.poll_receive(cx, &mut drained)).await {}
        }
        Ok(())
    }
}

/// Classifies an error while reading from the client.
pub(super) fn reason_of(error: &io::Error) -> CloseReason {
    match error.kind() {
        // rustls reports TLS errors of the peer as invalid data.
        io::ErrorKind::InvalidData => CloseReason::TlsError,
        _ => CloseReason::Client,
    }
}
