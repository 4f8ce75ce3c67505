//! The upstream connection of a session. It is taken when the first operation needs one, and given back when nothing of
//! the session is left on it.

use super::sharing::Class;
use super::state::Login;
use super::{Flow, Session};
use crate::codec::frame::Peek;
use crate::codec::{build, code};
use crate::metrics::{CloseReason, Operation, RequestResult, UpstreamResult};
use crate::upstream::attachment::Attachment;
use crate::upstream::holds::HeldByClients;
use crate::upstream::pool::{CheckoutError, Need};

impl Session {
    /// Attaches a connection for the client's next request, or answers that request with an error. Only an anonymous
    /// session gets a connection, because the operations of any other would run as anonymous on it.
    pub(super) async fn attach_for(&mut self, request: &Peek, class: Class) -> Flow {
        let worker = self.worker.clone();
        let error = match &self.login {
            Login::Anonymous => {
                let attached = match class {
                    Class::Shared => worker.pool.share().await,
                    Class::Own => {
                        self.detach();
                        worker.pool.checkout(Need::Anonymous).await.map(Attachment::Own)
                    }
                };
                match attached {
                    Ok(attached) => {
                        self.attached = Some(attached);
                        return Flow::Continue;
                    }
                    Err(error) => error,
                }
            }
            Login::Unattached(held) => return self.refuse_unattached(request, held.clone()),
            Login::Bound(_)
            | Login::Restricted(_)
            | Login::SaslUnderWay
            | Login::Opaque
            | Login::OpaqueMaybeWrapped => CheckoutError::Unavailable,
        };
        self.refuse_request(request, &error);
        Flow::Continue
    }

    /// Refuses an operation of a bound client that could not keep its connection.
    fn refuse_unattached(&mut self, request: &Peek, held: HeldByClients) -> Flow {
        self.worker.shared.metrics.pool_queue().timeouts.inc();
        let is_over = self.worker.with_settings(|settings| settings.targets.has_room_again(&held));
        self.refuse_request(request, &held.into());
        if is_over {
            // The proxy cannot restore the login without the password, so the client must bind again.
            let text = "connections to the directory are available again; bind again";
            return Flow::Dismiss(CloseReason::UpstreamLost, code::UNAVAILABLE, text);
        }
        Flow::Continue
    }

    /// Gives the upstream connection back. The pool closes it if the next session could notice traces of this one.
    pub(super) fn detach(&mut self) {
        let Some(mut attached) = self.attached.take() else { return };
        if !self.operations.is_empty() {
            attached.taint();
        }
        match attached {
            Attachment::Own(own) => self.worker.pool.give_back(own),
            Attachment::Shared(port) => drop(port),
        }
    }

    /// Answers all outstanding operations with result 52, because the upstream connection is lost. A session that was
    /// bound must end, because the proxy cannot restore its login without the password.
    pub(super) fn lose_upstream(&mut self, detail: &str) -> Flow {
        if let Some(attached) = self.attached.take() {
            tracing::debug!(upstream = %attached.target().name, detail, "upstream connection lost");
            for operation in self.operations.take_all() {
                let kind = Operation::from_tag(operation.request);
                attached.target().metrics.request(kind, UpstreamResult::ConnectionLost);
                self.worker.shared.metrics.request(kind, RequestResult::Error);
                let answer = build::fault_response(
                    operation.message_id,
                    operation.request,
                    code::UNAVAILABLE,
                    "the connection to the directory was lost",
                );
                // If a message was being streamed, it is incomplete, so the client could not read an answer after it.
                if !attached.is_mid_message() {
                    self.client.queue().extend_from_slice(&answer.unwrap_or_default());
                }
            }
            if attached.is_mid_message() {
                return Flow::End(CloseReason::UpstreamLost);
            }
        }
        if self.login != Login::Anonymous {
            return Flow::Dismiss(
                CloseReason::UpstreamLost,
                code::UNAVAILABLE,
                "the connection to the directory was lost; bind again",
            );
        }
        Flow::Continue
    }

    /// Answers the client's next request with the reason for the missing connection, and removes it.
    fn refuse_request(&mut self, request: &Peek, error: &CheckoutError) {
        let answer = build::fault_response(request.message_id, request.op, code_of(error), &error.to_string());
        self.client.queue().extend_from_slice(&answer.unwrap_or_default());
        self.worker.shared.metrics.request(Operation::from_tag(request.op), RequestResult::Error);
        self.client.unread.drain(..request.total.min(self.client.unread.len()));
    }
}

/// Returns the result code for a client that gets no connection.
pub(super) fn code_of(error: &CheckoutError) -> u32 {
    match error {
        CheckoutError::Busy | CheckoutError::Held(_) => code::BUSY,
        CheckoutError::Unavailable => code::UNAVAILABLE,
    }
}
