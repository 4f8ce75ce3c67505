//! Finds out whether a connection still leads to the directory, by a read of the rootDSE. Any result proves that.

use std::time::Duration;

use super::{ExchangeError, OWN_MESSAGE_ID, UpstreamConnection};
use crate::codec::frame::Peek;
use crate::codec::{build, op, result};
use crate::upstream::server::distance::SafeRest;

impl UpstreamConnection {
    pub(in crate::upstream) async fn probe(&mut self, limit: Duration) -> Result<(), ExchangeError> {
        let rest = self.idle_for(self.clock.now());
        let probed = self.read_root(limit).await.map(drop);
        self.note_probe(rest, probed.is_ok());
        probed
    }

    /// Sends a probe and a search in one write, so that both take one round trip.
    ///
    /// The search alone would not do: if it stayed unanswered for `probe_limit`, the server might only be searching slowly.
    /// The answers may come in either order, and both are read to their end.
    pub(super) async fn search_with_probe(
        &mut self,
        request: &[u8],
        message_id: u32,
        probe_limit: Duration,
        limit: Duration,
        mut on_entry: impl FnMut(&[u8]),
    ) -> Result<Option<u32>, ExchangeError> {
        let (rest, deadline) = (self.idle_for(self.clock.now()), self.clock.now().after(limit));
        let is_answer = |peek: &Peek| [OWN_MESSAGE_ID, message_id].contains(&peek.message_id);
        let both = [&root_search(), request].concat();
        let first = self.exchange_for(&both, probe_limit, is_answer).await;
        self.note_probe(rest, first.is_ok());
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
                    (true, false) => searched = Some(result::code_of(&message, &peek)),
                    (false, false) => is_probed = true,
                    (_, true) => {}
                }
                if is_probed && let Some(code) = searched {
                    return Ok(code);
                }
                next = self.exchange_for(&[], limit, is_answer).await?;
            }
        };
        tokio::time::timeout(left, answering).await.unwrap_or(Err(ExchangeError::Timeout(limit)))
    }

    fn note_probe(&self, rest: Duration, is_answered: bool) {
        let mut safe_rest = self.address.safe_rest.lock();
        if is_answered {
            safe_rest.survived(rest);
        } else {
            *safe_rest = SafeRest::default();
        }
    }
}

/// Returns a search for the rootDSE without any attribute.
pub(super) fn root_search() -> Vec<u8> {
    build::base_search(OWN_MESSAGE_ID, "", &["1.1"], 0)
}
