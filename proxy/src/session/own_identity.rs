//! Keeps clients that have not logged in from acting with the proxy's own identity.
//!
//! A directory may log the proxy's connections in by their client certificate or unix socket. An anonymous bind should
//! end that login, but not every directory shows whether it did. At such a server, an anonymous client's search might
//! run with the proxy's rights, so it is refused.

use super::Session;
use super::sharing::is_harmless;
use crate::codec::frame::Peek;
use crate::codec::{breadth, op};
use crate::metrics::{Operation, RequestResult};
use crate::refusal::Refusal;

impl Session {
    /// Refuses the request if it might run with the proxy's own identity. Returns whether it was refused.
    pub(super) fn refuse_as_own_identity(&mut self, request: &[u8], peek: &Peek) -> bool {
        let Some(target) = self.link.attached().map(|attached| attached.target()) else { return false };
        if !target.hides_login() || self.link.login().has_name() || reads_root_dse(request, peek) {
            return false;
        }
        if !self.worker.with_settings(|settings| settings.targets.refuses_anonymous(target)) {
            return false;
        }
        self.answer_with_error(peek, Refusal::OwnIdentity);
        self.worker.shared.metrics.request(Operation::from_tag(peek.op), RequestResult::Other);
        true
    }
}

/// Clients read the rootDSE before their login, to learn how to log in.
fn reads_root_dse(request: &[u8], peek: &Peek) -> bool {
    peek.op == op::SEARCH_REQUEST && is_harmless(request, peek) && breadth::is_root_dse(&request[peek.op_offset..])
}
