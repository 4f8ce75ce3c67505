//! The state of a session under RFC 4511 and RFC 4513: its login and its outstanding operations. Does no I/O.

use std::collections::VecDeque;

use crate::bind::Verdict;
use crate::clock::Tick;
use crate::codec::bind::{Bind, Method};
use crate::codec::{code, op};
use crate::upstream::holds::HeldByClients;

/// The identity of the client at the directory (RFC 4513 section 4). Every login except [`Login::Anonymous`] and
/// [`Login::Unattached`] belongs to the attached upstream connection and ends with it.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// If a connection is attached, it is anonymous, too.
    Anonymous,
    /// Bound by name and password. Holds the name as the client sent it.
    Bound(Box<[u8]>),
    /// Like [`Login::Bound`], but the directory may treat this login unlike others of the same name: the user must change
    /// the password first, or the bind was of LDAPv2 or had a critical control.
    Restricted(Box<[u8]>),
    /// Bound, but the session had to give its connection back, because other clients need it to bind. Until the next
    /// bind every operation is refused, because it would run as anonymous.
    Unattached(HeldByClients),
    /// Between two steps of a SASL exchange (RFC 4513 section 5.2) or of an NTLM login.
    SaslUnderWay,
    /// Bound by SASL or by an authentication choice that the proxy does not know. Only the directory knows the name.
    Opaque,
    /// Like [`Login::Opaque`], but the client's next octet has yet to show whether a security layer was agreed.
    OpaqueMaybeWrapped,
}

impl Login {
    /// Returns the login after a simple bind. A failed one makes the session anonymous (RFC 4511 section 4.2.1).
    pub(super) fn after(bind: &Bind, verdict: Option<&Verdict>) -> Self {
        let success = verdict.filter(|verdict| verdict.code() == code::SUCCESS && bind.method() == Method::Password);
        let Some(verdict) = success else { return Self::Anonymous };
        let must_change = verdict.password_policy_error().is_some() || verdict.has_password_expired_control();
        if must_change || bind.ordinary_password().is_none() {
            Self::Restricted(bind.name().into())
        } else {
            Self::Bound(bind.name().into())
        }
    }
}

impl std::fmt::Debug for Login {
    /// Omits the name, because logs redact names by default.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Anonymous => "Anonymous",
            Self::Bound(_) => "Bound",
            Self::Restricted(_) => "Restricted",
            Self::Unattached(_) => "Unattached",
            Self::SaslUnderWay => "SaslUnderWay",
            Self::Opaque => "Opaque",
            Self::OpaqueMaybeWrapped => "OpaqueMaybeWrapped",
        })
    }
}

/// The effect of an outstanding operation on the failed-bind store if it succeeds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OnSuccess {
    Nothing,
    /// The password or the lock state of this name changes, so a password that was rejected before may be right now.
    CredentialChanged(Box<[u8]>),
}

/// A forwarded request without a final answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outstanding {
    pub message_id: u32,
    /// The tag of the request.
    pub request: u8,
    pub on_success: OnSuccess,
    pub since: Tick,
}

/// The outstanding operations of one session, in the order in which they were forwarded.
#[derive(Debug, Default)]
pub struct Operations(VecDeque<Outstanding>);

impl Operations {
    /// Records a forwarded request.
    pub fn start(&mut self, operation: Outstanding) {
        self.0.push_back(operation);
    }

    /// Returns the oldest outstanding operation with this message ID.
    #[must_use]
    pub fn find(&self, message_id: u32) -> Option<&Outstanding> {
        self.0.iter().find(|operation| operation.message_id == message_id)
    }

    /// Removes the oldest outstanding operation with this message ID: it has its final answer, or was abandoned.
    pub fn finish(&mut self, message_id: u32) -> Option<Outstanding> {
        let index = self.0.iter().position(|operation| operation.message_id == message_id)?;
        self.0.remove(index)
    }

    pub fn take_all(&mut self) -> Vec<Outstanding> {
        std::mem::take(&mut self.0).into()
    }

    /// Removes the extended operations that were forwarded before `deadline`.
    pub fn take_overdue_extended(&mut self, deadline: Tick) -> Vec<Outstanding> {
        let overdue = |operation: &Outstanding| operation.request == op::EXTENDED_REQUEST && operation.since < deadline;
        let (overdue, kept): (Vec<_>, Vec<_>) = self.take_all().into_iter().partition(overdue);
        self.0 = kept.into();
        overdue
    }

    /// Returns the time at which the oldest extended operation was forwarded.
    #[must_use]
    pub fn oldest_extended(&self) -> Option<Tick> {
        self.0.iter().find(|operation| operation.request == op::EXTENDED_REQUEST).map(|operation| operation.since)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation(message_id: u32, request: u8, since: u64) -> Outstanding {
        Outstanding { message_id, request, on_success: OnSuccess::Nothing, since: Tick(since) }
    }

    #[test]
    fn a_reused_message_id_finishes_the_oldest_first() {
        let mut operations = Operations::default();
        operations.start(operation(5, op::SEARCH_REQUEST, 1));
        operations.start(operation(5, op::COMPARE_REQUEST, 2));
        assert_eq!(operations.finish(5).unwrap().request, op::SEARCH_REQUEST);
        assert_eq!(operations.finish(5).unwrap().request, op::COMPARE_REQUEST);
        assert!(operations.finish(5).is_none());
    }

    #[test]
    fn only_extended_operations_time_out() {
        let mut operations = Operations::default();
        operations.start(operation(1, op::SEARCH_REQUEST, 1));
        operations.start(operation(2, op::EXTENDED_REQUEST, 1));
        operations.start(operation(3, op::EXTENDED_REQUEST, 50));
        let overdue = operations.take_overdue_extended(Tick(10));
        assert_eq!(overdue.iter().map(|operation| operation.message_id).collect::<Vec<_>>(), [2]);
        assert_eq!(operations.len(), 2);
    }
}
