//! The login of a session, and how the answer to a bind changes it. Does no I/O.

use bindproxy_core::store::Verdict;

use crate::codec::bind::{Bind, Method};
use crate::codec::bind_request::Authentication;
use crate::codec::code;
use crate::directory_server::endpoint::session_slots::HeldByClients;

/// The authentication choices of an NTLM login to Active Directory before the last one ([MS-ADTS] 5.1.1.1.3). Their
/// success does not log the client in.
const NTLM_BEGINS: [u8; 2] = [0x89, 0x8A];

/// The identity of the client at the directory (RFC 4513 section 4). Every login except [`Login::Anonymous`] and
/// [`Login::Unattached`] belongs to the attached upstream connection and ends with it.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// The client is not logged in. If an upstream connection is attached, that connection is anonymous too.
    Anonymous,
    /// Bound by name and password. Holds the name as the client sent it.
    Bound(Box<[u8]>),
    /// Like [`Login::Bound`], but the directory may treat this login unlike others of the same name: the user must
    /// change the password first, or the bind was of LDAPv2 or had a critical control.
    Restricted(Box<[u8]>),
    /// The directory has rejected the password of this name as expired, but has left the connection logged in, so that
    /// the client can change it. For the proxy's own guards, limits and caches, the client is not logged in.
    Expired(Box<[u8]>),
    /// Bound, but the session had to give its connection back, because other clients need it to bind. Until the next
    /// bind every operation is refused, because it would run as anonymous.
    Unattached(HeldByClients),
    /// Between two steps of a SASL exchange (RFC 4513 section 5.2) or of an NTLM login.
    SaslUnderWay,
    /// Bound by SASL or by an authentication choice that the proxy does not know. Only the directory knows the name.
    /// `has_name` is true after a successful SASL bind with a mechanism other than ANONYMOUS.
    Opaque { has_name: bool },
    /// Like [`Login::Opaque`], but a security layer may have been agreed. The proxy cannot read the negotiation, so it
    /// finds out from the first byte that the client sends next.
    OpaqueMaybeWrapped { has_name: bool },
}

/// Tells whether the bind may install a SASL security layer on the connection (RFC 4513 section 5.2.1.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// The SASL mechanism has no security layer.
    Never,
    /// The bind may have installed a SASL security layer. The client's next byte shows whether it has.
    Possible,
}

impl Login {
    /// Returns the login after a simple bind. A failed one makes the session anonymous (RFC 4511 section 4.2.1), unless
    /// the directory may have kept the login.
    pub(super) fn after_simple(bind: &Bind, verdict: Option<&Verdict>) -> Self {
        let Some(verdict) = verdict.filter(|_| bind.method() == Method::Password) else { return Self::Anonymous };
        if verdict.code() != code::SUCCESS {
            return if verdict.may_keep_login() { Self::Expired(bind.name().into()) } else { Self::Anonymous };
        }
        let must_change = verdict.password_policy_error().is_some() || verdict.has_password_expired_control();
        if must_change || bind.ordinary_password().is_none() {
            Self::Restricted(bind.name().into())
        } else {
            Self::Bound(bind.name().into())
        }
    }

    /// Returns the login after one step of a bind that the proxy cannot interpret, such as SASL or NTLM. `result` is
    /// `None` if the answer is unreadable.
    pub(super) fn after_opaque(bind: &Bind, result: Option<u32>, layer: Layer) -> Self {
        let begins_ntlm = matches!(bind.method(), Method::Other(tag) if NTLM_BEGINS.contains(&tag));
        let has_name = result == Some(code::SUCCESS) && is_sasl_with_identity(bind);
        match (result, layer) {
            (Some(code::SASL_BIND_IN_PROGRESS), _) => Self::SaslUnderWay,
            (Some(code::SUCCESS), _) if begins_ntlm => Self::SaslUnderWay,
            (Some(code::SUCCESS) | None, Layer::Never) => Self::Opaque { has_name },
            (Some(code::SUCCESS) | None, Layer::Possible) => Self::OpaqueMaybeWrapped { has_name },
            (Some(_), _) => Self::Anonymous,
        }
    }

    /// Returns true if the directory has accepted a login that cannot be an anonymous one.
    pub fn has_name(&self) -> bool {
        match self {
            Self::Bound(name) | Self::Restricted(name) => !name.trim_ascii().is_empty(),
            Self::Opaque { has_name } | Self::OpaqueMaybeWrapped { has_name } => *has_name,
            Self::Anonymous | Self::Expired(_) | Self::Unattached(_) | Self::SaslUnderWay => false,
        }
    }

    /// Returns whether the client is not logged in. Such a client gets a lower memory limit.
    #[inline]
    pub fn is_unauthenticated(&self) -> bool {
        matches!(self, Self::Anonymous | Self::Expired(_) | Self::SaslUnderWay)
    }

    #[inline]
    pub fn is_anonymous(&self) -> bool {
        matches!(self, Self::Anonymous)
    }
}

fn is_sasl_with_identity(bind: &Bind) -> bool {
    match bind.parsed().map(|parsed| parsed.authentication) {
        Some(Authentication::Sasl { mechanism }) => !mechanism.eq_ignore_ascii_case(b"ANONYMOUS"),
        Some(Authentication::Simple(_) | Authentication::Other(_)) | None => false,
    }
}

impl std::fmt::Debug for Login {
    /// Omits the name, because logs redact names by default.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Anonymous => "Anonymous",
            Self::Bound(_) => "Bound",
            Self::Restricted(_) => "Restricted",
            Self::Expired(_) => "Expired",
            Self::Unattached(_) => "Unattached",
            Self::SaslUnderWay => "SaslUnderWay",
            Self::Opaque { .. } => "Opaque",
            Self::OpaqueMaybeWrapped { .. } => "OpaqueMaybeWrapped",
        })
    }
}
