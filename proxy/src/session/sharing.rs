//! Decides which requests may use a connection together with those of other clients. Does no I/O.

use crate::codec::frame::Peek;
use crate::codec::{breadth, edit, element, extended, oid, op, well_formed};
use crate::metrics::OwnReason;
use crate::worker::READ_BYTES;

/// How a request may reach the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// The request may use any connection with the same identity.
    Shared,
    /// A paged search. It may use any connection with the same identity, but only one client at a time may run paged
    /// searches on a connection.
    Paged,
    /// Needs a connection of its own: the directory ties the request's effect to the connection, or the proxy does not
    /// know the request.
    Own(OwnReason),
}

impl Class {
    /// Returns the class of a request other than a bind, an unbind or an abandon.
    pub(super) fn of(request: &[u8], peek: &Peek) -> Self {
        let Ok((_, controls)) = edit::split(request, peek) else { return Self::Own(OwnReason::Control) };
        let is_known = |extended: extended::ExtendedRequest<'_>| {
            [oid::WHO_AM_I, oid::CANCEL, oid::PASSWORD_MODIFY].contains(&extended.oid)
        };
        if peek.op == op::EXTENDED_REQUEST && !extended::parse_request(request, peek).is_ok_and(is_known) {
            return Self::Own(OwnReason::Extended);
        }
        let mut class = Self::Shared;
        for control in controls.iter().filter(|control| !oid::WITHOUT_TRACES.contains(&control.oid)) {
            if control.oid != oid::PAGED_RESULTS || peek.op != op::SEARCH_REQUEST || class == Self::Paged {
                return Self::Own(OwnReason::Control);
            }
            class = Self::Paged;
        }
        class
    }
}

/// Returns whether a request of class [`Class::Shared`] cannot make the directory close the connection. Anonymous
/// clients send only such requests on shared connections. Otherwise, a client without an account could end the
/// operations of all others.
pub(super) fn is_harmless(request: &[u8], peek: &Peek) -> bool {
    /// The controls that Java sends with every search: ManageDsaIT, not critical.
    const MANAGE_DSA_IT: &[u8] = b"\xA0\x1B\x30\x19\x04\x172.16.840.1.113730.3.4.2";
    const WHO_AM_I: &[u8] = b"\x77\x19\x80\x171.3.6.1.4.1.4203.1.11.3";
    match peek.op {
        // The directory's own limit for anonymous clients may be lower than the proxy's.
        _ if request.len() > READ_BYTES => false,
        op::SEARCH_REQUEST => {
            let mut rest = &request[peek.op_offset..];
            element::take(&mut rest).is_ok_and(|search| well_formed::is_search(search.whole))
                && (rest.is_empty() || rest == MANAGE_DSA_IT)
        }
        op::EXTENDED_REQUEST if request[peek.op_offset..] == *WHO_AM_I => true,
        // The proxy encodes a cancel again with its own message IDs, so the client's bytes never reach the directory.
        op::EXTENDED_REQUEST => {
            extended::parse_request(request, peek).is_ok_and(|extended| extended.oid == oid::CANCEL)
        }
        _ => false,
    }
}

/// Returns whether a [harmless](is_harmless) request is a search that may have a large answer.
pub(super) fn is_listing(request: &[u8], peek: &Peek) -> bool {
    peek.op == op::SEARCH_REQUEST && !breadth::is_lookup(&request[peek.op_offset..])
}
