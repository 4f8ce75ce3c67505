//! Keeps clients that have not logged in from acting with the proxy's own identity or address.
//!
//! A directory may log the proxy's connections in by their client certificate or unix socket. An anonymous bind should
//! end that login, but not every directory shows whether it did. And a directory on the proxy's host may have an access
//! rule for all of 127.0.0.0/8, which includes the address from which it sees the clients on other hosts.

use bindproxy_core::client_origin::ClientOrigin;

use super::Session;
use super::sharing::is_harmless;
use crate::codec::frame::Peek;
use crate::codec::{breadth, extended, oid, op};
use crate::refusal::Refusal;

impl Session {
    /// Returns the reason to reject the request if it might run with the proxy's own privileges.
    pub(super) fn refusal_as_own_identity(&self, request: &[u8], peek: &Peek) -> Option<Refusal> {
        let attached = self.link.attached().filter(|_| !self.link.login().has_name())?;
        let target = attached.target();
        let refusal = if target.hides_login() && !reads_root_dse(request, peek) {
            Refusal::OwnIdentity
        } else if self.link.origin() == ClientOrigin::Remote
            && attached.address().is_local()
            && !needs_no_access(request, peek)
        {
            Refusal::OwnAddress
        } else {
            return None;
        };
        let is_allowed = self.worker.with_settings(|settings| settings.targets.allows_anonymous(target));
        (!is_allowed).then_some(refusal)
    }

    /// Returns true if a directory on this host may get binds from both 127.0.0.1 and 127.0.0.2.
    #[inline]
    pub(super) fn has_both_origins(&self) -> bool {
        self.worker.with_settings(|settings| settings.targets.iter().any(|it| settings.targets.has_both_origins(it)))
    }
}

/// Clients read the rootDSE before their login, to learn how to log in.
fn reads_root_dse(request: &[u8], peek: &Peek) -> bool {
    peek.op == op::SEARCH_REQUEST && is_harmless(request, peek) && breadth::is_root_dse(&request[peek.op_offset..])
}

/// Returns true for requests that need no access rights: reading the rootDSE, "Who am I?", and a cancel.
fn needs_no_access(request: &[u8], peek: &Peek) -> bool {
    match peek.op {
        op::SEARCH_REQUEST => breadth::is_root_dse(&request[peek.op_offset..]),
        op::EXTENDED_REQUEST => extended::parse_request(request, peek)
            .is_ok_and(|extended| [oid::WHO_AM_I, oid::CANCEL].contains(&extended.oid)),
        _ => false,
    }
}
