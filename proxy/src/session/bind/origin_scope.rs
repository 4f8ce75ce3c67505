//! Connects a bind to [`bindproxy_core::decision::origin_scope`], which decides whether it is hashed apart from the binds of the
//! other origin.

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::decision::origin_scope::RemoteRejection;

use super::BindExchange;
use super::answer::Answer;
use super::simple::SimpleBind;
use crate::upstream::attachment::Attachment;

impl BindExchange<'_> {
    /// Notes from which address the directory has given this answer, if it is on this host.
    #[inline]
    pub(super) fn note_origin(&self, answer: &Answer) -> Option<RemoteRejection> {
        let Some(Attachment::Own(own, _)) = self.session.link.attached() else { return None };
        let origin = own.connection.origin().filter(|_| self.session.has_both_origins())?;
        let simple = self.request.parsed().as_ref().and_then(SimpleBind::of)?;
        let gate = &self.session.worker.shared.gate;
        match (&answer.refused_at, self.session.bind_scope) {
            (None, Some(ClientOrigin::Local)) | (Some(_), Some(_)) => None,
            (None, _) => {
                gate.origin_scopes().note_accepted(gate.cache(), simple.request(), origin);
                None
            }
            (Some(_), None) => {
                gate.origin_scopes().note_rejected(gate.cache(), simple.request(), origin, gate.time().now())
            }
        }
    }

    /// Returns true if a remote client's rejection has given this local bind a scope while it waited. That rejection
    /// must not become its answer.
    pub(super) fn has_gained_scope(&self, simple: &SimpleBind<'_>) -> bool {
        self.session.bind_scope.is_none() && simple.scope_in(self.session) == Some(ClientOrigin::Local)
    }
}
