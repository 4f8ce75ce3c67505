//! The identity that the directory sees on a connection. Does no I/O.
//!
//! A connection becomes anonymous in one way only: by a successful anonymous bind of LDAP version 3.

use crate::codec::bind::{Bind, Method};
use crate::codec::code;

/// The identity under which the directory runs the next operation on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BoundAs {
    Anonymous,
    /// Bound as a user. The pool may hand out the connection for a simple bind. Any other request needs an anonymous
    /// bind first.
    Somebody,
    /// Bound as the proxy's own service account. No client may act as that account, so the pool treats the connection
    /// as it does for `Somebody`.
    ServiceAccount(ServiceAccountId),
    /// The proxy cannot tell, or the connection holds state that the next session would notice. It is never reused.
    Unknown,
}

/// Identifies a service account with one password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceAccountId(pub u64);

impl BoundAs {
    /// Returns the identity after `bind` was answered with `code`, which is `None` if the answer was no BindResponse.
    ///
    /// A failed bind does not make a connection anonymous: Samba keeps the previous user, and OpenLDAP 2.5 continues as
    /// the user whose expired password it has just rejected. Binds of other LDAP versions and SASL binds lead to
    /// `Unknown`, because 389 DS keeps the protocol version with the connection, and slapd keeps the diagnostic text of
    /// a failed SASL bind.
    pub fn after(self, bind: &Bind, code: Option<u32>) -> Self {
        if bind.version() != 3 || !bind.is_simple() {
            return Self::Unknown;
        }
        match (self, code) {
            (Self::Unknown, _) | (_, None) => Self::Unknown,
            (_, Some(code::SUCCESS)) if bind.name().is_empty() && bind.method() == Method::NoPassword => {
                Self::Anonymous
            }
            (_, Some(_)) => Self::Somebody,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::bind_request::{Authentication, BindRequest};
    use crate::codec::control::Controls;

    #[test]
    fn only_a_successful_anonymous_bind_makes_a_connection_anonymous() {
        let anonymous = Bind::simple(1, "", b"");
        assert_eq!(BoundAs::Somebody.after(&anonymous, Some(0)), BoundAs::Anonymous);
        assert_eq!(BoundAs::Somebody.after(&anonymous, Some(48)), BoundAs::Somebody);
        let service_account = BoundAs::ServiceAccount(ServiceAccountId(1));
        assert_eq!(service_account.after(&anonymous, Some(0)), BoundAs::Anonymous);
        assert_eq!(service_account.after(&anonymous, Some(48)), BoundAs::Somebody);
        assert_eq!(BoundAs::Anonymous.after(&anonymous, None), BoundAs::Unknown);
        for (name, password) in [("uid=alice", &b"secret"[..]), ("uid=alice", b""), ("", b"secret")] {
            for code in [0, 49, 52] {
                let other = Bind::simple(1, name, password);
                assert_eq!(BoundAs::Anonymous.after(&other, Some(code)), BoundAs::Somebody, "{name} {password:?}");
            }
        }
    }

    #[test]
    fn a_connection_is_never_reused_after_a_bind_that_the_proxy_cannot_interpret() {
        let bind = |version, authentication| {
            let parsed = BindRequest { version, name: b"", authentication, controls: Controls::default() };
            Bind::new(&[], 1, Some(&parsed))
        };
        let unreadable = [
            bind(2, Authentication::Simple(b"")),
            bind(3, Authentication::Sasl { mechanism: b"PLAIN" }),
            // The last step of an NTLM login to Active Directory ([MS-ADTS] 5.1.1.1.3) has an empty name.
            bind(3, Authentication::Other(0x8B)),
            Bind::new(&[], 1, None),
        ];
        for bind in unreadable {
            for code in [Some(0), Some(49), None] {
                assert_eq!(BoundAs::Anonymous.after(&bind, code), BoundAs::Unknown, "{bind:?}");
            }
        }
        assert_eq!(BoundAs::Unknown.after(&Bind::simple(1, "", b""), Some(0)), BoundAs::Unknown);
    }
}
