//! Moves an anonymous session to a standby server, so that the session's search tests whether that server has the data.

use super::UpstreamLink;
use crate::codec::frame::Peek;
use crate::codec::op;
use crate::upstream::attachment::Attachment;
use crate::worker::Worker;

impl UpstreamLink {
    /// Returns true if the session should give up its connection, so that this request can test whether a standby
    /// server has the data.
    #[inline]
    pub fn is_due_to_test_standby(&self, worker: &Worker, peek: &Peek) -> bool {
        self.attached.as_ref().is_some_and(|attached| !attached.address().is_healthy())
            && !self.is_testing_standby
            && self.may_test_with(peek)
            && worker.pool.routing.standby_for_searches().is_some()
    }

    pub fn is_testing_standby(&self) -> bool {
        self.is_testing_standby && self.login.is_anonymous()
    }

    fn may_test_with(&self, peek: &Peek) -> bool {
        peek.op == op::SEARCH_REQUEST && self.can_move()
    }

    /// Attaches a connection to a standby server if this request is to test whether that server has the data. The
    /// session must have no connection.
    pub(super) async fn attach_to_standby(&mut self, worker: &Worker, peek: &Peek) -> bool {
        self.is_testing_standby = false;
        if !worker.pool.routing.has_server_that_looks_empty() || !self.may_test_with(peek) {
            return false;
        }
        let Some(mut own) = Box::pin(worker.pool.checkout_for_test_search()).await else { return false };
        if !worker.pool.is_ready_for(&mut own, peek.message_id).await {
            return false;
        }
        self.attached = Some(Attachment::Own(own, None));
        self.is_testing_standby = true;
        true
    }
}
