//! The login of a session, and how the answer to a bind changes it. Pure.

use bindproxy_core::store::Verdict;

use crate::codec::bind::{Bind, Method};
use crate::codec::code;
use crate::upstream::server::session_slots::HeldByClients;

/// The identity of the client at the directory (RFC 4513 section 4). Every login except [`Login::Anonymous`] and
/// [`Login::Unattached`] belongs to the attached upstream connection and ends with it.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// If a connection is attached, it is anonymous, too.
    Anonymous,
    /// Bound by name and password. Holds the name as the client sent it.
    Bound(Box<[u8]>),
    /// Like [`Login::Bound`], but the directory may treat this login unlike others of the same name: the user must
    /// change the password first, or the bind was of LDAPv2 or had a critical control.
    Restricted(Box<[u8]>),
    /// Bound, but the session had to give its connection back, because other clients need it to bind. Until the next
    /// bind every operation is refused, because it would run as anonymous.
    Unattached(HeldByClients),
    /// Between two steps of a SASL exchange (RFC 4513 section 5.2) or of an NTLM login.
    SaslUnderWay,
    /// Bound by SASL or by an authentication choice that the proxy does not know. Only the directory knows the name.
    Opaque,
    /// Like [`Login::Opaque`], but a security layer may have been agreed. The proxy cannot read the negotiation, so it
    /// finds out from the first byte that the client sends next.
    OpaqueMaybeWrapped,
}

impl Login {
    /// Returns the login after a simple bind. A failed one makes the session anonymous (RFC 4511 section 4.2.1).
    pub fn after(bind: &Bind, verdict: Option<&Verdict>) -> Self {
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
