//! Keeps waiting for the answer to a slow bind, and caches it even if the client was disconnected meanwhile.
//!
//! The directory counts a bind whether or not its client waits. If the answer were not cached, an old password would
//! fail once more at each attempt.

use bindproxy_core::decision::step::StepResult;

use super::BindExchange;
use super::decide::FlowDriver;
use super::forward::UnansweredBind;
use super::slow::Waited;
use crate::codec::bind::Bind;
use crate::metrics::UpstreamResult;
use crate::net::stream::Transport;
use crate::refusal::Unanswered;
use crate::session::Session;
use bindproxy_core::failover::Standing;

impl FlowDriver<'_, '_> {
    /// Waits for the answer to a slow bind. Returns `None` if the client should wait no longer.
    pub(super) async fn await_slow(&mut self, bind: &mut UnansweredBind) -> Option<StepResult> {
        let UnansweredBind { forwarded, slow } = bind;
        let request = self.exchange.request;
        let mut is_awaited = true;
        loop {
            let outlook = match self.exchange.wait_for(slow, request).await {
                Waited::Answered(message, peek) => {
                    let answer = self.exchange.receive(*forwarded, message, &peek, slow.is_overdue());
                    return Some(self.take_answer(answer));
                }
                Waited::Lost => return Some(self.take_answer(Err(Unanswered::ConnectionLost))),
                Waited::Closed => {
                    self.unanswered = Some(Unanswered::TimedOut);
                    return Some(StepResult::GaveUp);
                }
                Waited::Pending(outlook) => outlook,
            };
            if outlook.standing != Standing::Chosen {
                // The client may send the bind to another server now, where its own attempt must not throttle it.
                self.attempt.stop_counting_as_failure();
            } else if outlook.is_overdue && self.lock.is_some() && self.attempt.count_as_failure() {
                self.lock = None;
            }
            // One lost bind must not stall a service account. Only the next identical bind is forwarded, because all of
            // them together could lock the account if the password has just been changed.
            let is_known_good = self.attempt.flow.is_known_good(self.exchange.session.worker.shared.gate.cache());
            let stalls_logins = outlook.is_overdue && is_known_good;
            if is_awaited && (stalls_logins || outlook.standing != Standing::Chosen) {
                is_awaited = false;
                self.attempt.release_waiters();
                (self.lock, self.slot) = (None, None);
            }
            if self.exchange.has_client && self.exchange.sends_client_away(outlook, !is_known_good) {
                return None;
            }
        }
    }

    /// Leaves the client without an answer, and finishes the flow in a session of its own.
    #[cold]
    pub(super) fn continue_without_client(self, mut bind: UnansweredBind) {
        let FlowDriver { exchange, attempt, lock, slot, .. } = self;
        exchange.count_at_server(UpstreamResult::Timeout);
        let client = &mut *exchange.session;
        let mut session = Session::new(client.worker.clone(), client.listener.clone(), Transport::Taken, None);
        (session.source, session.bind_origin) = (client.source, client.bind_origin);
        client.link.hand_over_bind(&mut session.link);
        exchange.leave_unanswered(Unanswered::TimedOut);
        let request = exchange.request;
        let request = Bind::new(request.octets(), request.message_id(), request.parsed().as_ref());
        let account_found_at = exchange.account_found_at.take();
        let last_read = exchange.last_read.take();
        tokio::task::spawn_local(async move {
            let exchange = BindExchange::new(&mut session, &request);
            let mut exchange = BindExchange { has_client: false, account_found_at, last_read, ..exchange };
            let mut driver = FlowDriver::new(&mut exchange, attempt);
            driver.lock = lock;
            driver.slot = slot;
            if let Some(happened) = driver.await_slow(&mut bind).await {
                driver.resume(happened).await;
            }
        });
    }
}
