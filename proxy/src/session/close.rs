//! Ends a session: sends a notice of disconnection if one is due, and gives the upstream connection back.

use std::future::poll_fn;
use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::Session;
use crate::refusal::End;

/// Time limit for the client to read its last answers.
const LAST_ANSWERS_TIMEOUT: Duration = Duration::from_secs(1);

impl Session {
    /// Closes the session. `is_orderly` is true if the client may still be sending, see [`super::Next::Disconnect`].
    pub(super) async fn close(mut self: Box<Self>, end: End, is_orderly: bool) {
        if is_orderly {
            self.client.queue().extend(end.notice().iter().flatten());
        }
        // Free the memory now, because the client may take a while to read its last answers.
        self.client.unread = Vec::new();
        // Answers to outstanding operations must not reach the next session.
        self.link.close(&self.worker.pool, &self.operations);
        self.large_request = None;
        end.record(&self.listener.metrics, self.client_for_refusal());
        // A client that disconnected or sent an unbind does not read any more.
        let nothing_to_say = end == End::Client && self.client.is_flushed();
        if !nothing_to_say {
            // A password change whose answer is lost clears cached failures, which must happen before the client retries.
            self.operations.take_all();
            self.end_record();
            Box::pin(self.wait_before_closing(&end)).await;
            let _ = tokio::time::timeout(LAST_ANSWERS_TIMEOUT, self.flush_and_shut_down(is_orderly)).await;
        }
    }

    async fn flush_and_shut_down(&mut self, is_orderly: bool) -> Result<(), ()> {
        poll_fn(|cx| self.poll_flush_client(cx)).await?;
        self.client.transport.shutdown().await.map_err(|_| ())?;
        if is_orderly {
            // Closing a socket with unread bytes resets the connection, and the client could lose its last answer.
            let mut drained = [0_u8; 1024];
            while let Ok(1..) = poll_fn(|cx| self.client.transport.poll_receive(cx, &mut drained)).await {}
        }
        Ok(())
    }
}
