//! Probes whether a connection still leads to the directory, by reading the rootDSE. Any result code proves that it
//! does, but a server that rejects the read may then close the connection.

use std::borrow::Cow;
use std::time::Duration;

use super::{ExchangeError, OWN_MESSAGE_ID, UpstreamConnection, message_ids};
use crate::codec::frame::Peek;
use crate::codec::{build, op};
use crate::directory_server::endpoint::after_refusal::Behavior;
use crate::directory_server::endpoint::distance::SafeIdleTime;

/// A connection that does not answer a probe within this time counts as dead.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl UpstreamConnection {
    /// Reads the rootDSE to test the connection. Afterwards, the connection may be used only if it [is
    /// clean](Self::is_clean).
    pub(crate) async fn probe(&mut self, limit: Duration) -> Result<(), ExchangeError> {
        let idle_time = self.idle_for(self.clock.now());
        let probed = self.read_root(limit).await.map(drop);
        self.note_probe(idle_time, probed.is_ok());
        probed
    }

    /// Prevents the connection from being checked out after a rejected search, unless the server is known to leave it
    /// open. A second probe finds that out. Inspecting the socket would not, because the server's close may not have
    /// arrived yet.
    pub(crate) async fn check_after_refusal(&mut self, limit: Duration) {
        if !self.is_clean() || self.address.after_refusal.keeps_open() {
            return;
        }
        // Boxed, because this rare step would enlarge the future of every login.
        match Box::pin(self.search(&root_search(OWN_MESSAGE_ID), limit.min(PROBE_TIMEOUT), |_| {})).await {
            Ok(_) => self.address.after_refusal.note(Behavior::KeepsOpen),
            Err(ExchangeError::Lost(_) | ExchangeError::Disconnected) => {
                self.address.after_refusal.note(Behavior::Closes);
            }
            Err(ExchangeError::Timeout(_) | ExchangeError::Garbage(_)) => {}
        }
    }

    /// Sends a probe and a search in one write, so that both take one round trip.
    ///
    /// The search alone would not do: if it stayed unanswered for `probe_limit`, the server might only be searching slowly.
    /// The answers may come in either order, and both are read to their end.
    pub(super) async fn search_with_probe(
        &mut self,
        request: &[u8],
        probe_limit: Duration,
        limit: Duration,
        mut on_entry: impl FnMut(&[u8]),
    ) -> Result<(Vec<u8>, Peek), ExchangeError> {
        let (idle_time, deadline) = (self.idle_for(self.clock.now()), self.clock.now().after(limit));
        let (probe_id, message_id) = (self.message_ids.next_own(), self.message_ids.next_own());
        let is_answer = |peek: &Peek| [probe_id, message_id].contains(&peek.message_id);
        let mut both = root_search(probe_id);
        message_ids::put_renumbered(&mut both, request, message_id);
        let first = self.exchange_for(Cow::Owned(both), probe_limit, is_answer).await;
        self.note_probe(idle_time, first.is_ok());
        let (mut next, left) = (first?, self.clock.now().until(deadline));
        let answering = async {
            let (mut is_probed, mut searched) = (false, None);
            loop {
                let ((message, peek), strays) = next;
                if strays {
                    self.taint();
                }
                match (peek.message_id == message_id, op::is_intermediate(peek.op)) {
                    (true, true) if peek.op == op::SEARCH_RESULT_ENTRY => on_entry(&message),
                    (true, false) => searched = Some((message, peek)),
                    (false, false) => is_probed = true,
                    (_, true) => {}
                }
                if is_probed && let Some(done) = searched {
                    return Ok(done);
                }
                next = self.exchange_for(Cow::Borrowed(&[]), limit, is_answer).await?;
            }
        };
        tokio::time::timeout(left, answering).await.unwrap_or(Err(ExchangeError::Timeout(limit)))
    }

    fn note_probe(&self, idle_time: Duration, is_answered: bool) {
        let mut safe_idle_time = self.address.safe_idle_time.lock();
        if is_answered {
            safe_idle_time.survived(idle_time);
        } else {
            *safe_idle_time = SafeIdleTime::default();
        }
    }
}

/// Returns a search for the rootDSE without any attribute.
pub(super) fn root_search(message_id: u32) -> Vec<u8> {
    build::base_search(message_id, "", &["1.1"], 0)
}
