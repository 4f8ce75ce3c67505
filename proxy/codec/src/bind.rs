//! A bind on its way to a directory, parsed once.

use zeroize::Zeroizing;

use crate::bind_request::{Authentication, BindRequest};
use crate::element::ElementError;
use crate::frame::Peek;
use crate::{bind_request, build, edit, frame};

/// How a bind proves the client's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// Simple without a password: anonymous, or unauthenticated if there is a name (RFC 4513 section 5.1).
    NoPassword,
    Password,
    Sasl,
    /// An authentication choice that the proxy does not interpret, by its tag.
    Other(u8),
    /// The proxy cannot parse the request, but the directory may.
    Unreadable,
}

/// A bind request. Its bytes contain a password and are wiped when it is dropped.
pub struct Bind {
    octets: Zeroizing<Vec<u8>>,
    message_id: u32,
    version: i32,
    name: Box<[u8]>,
    method: Method,
    asks_for_password_policy: bool,
}

impl Bind {
    /// Keeps a received bind. `parsed` is what the parser read from `octets`, or `None` if it could not.
    pub fn new(octets: &[u8], message_id: u32, parsed: Option<&BindRequest<'_>>) -> Self {
        let octets = Zeroizing::new(octets.to_vec());
        let Some(parsed) = parsed else {
            let (version, name, method) = (0, Box::default(), Method::Unreadable);
            return Self { octets, message_id, version, name, method, asks_for_password_policy: false };
        };
        let method = match parsed.authentication {
            Authentication::Simple([]) => Method::NoPassword,
            Authentication::Simple(_) => Method::Password,
            Authentication::Sasl { mechanism: _ } => Method::Sasl,
            Authentication::Other(tag) => Method::Other(tag),
        };
        Self {
            octets,
            message_id,
            version: parsed.version,
            name: parsed.name.into(),
            method,
            asks_for_password_policy: parsed.asks_for_password_policy(),
        }
    }

    /// Builds a simple bind that the proxy itself sends.
    pub fn simple(message_id: u32, name: &str, password: &[u8]) -> Self {
        Self {
            octets: Zeroizing::new(build::simple_bind(message_id, name, password)),
            message_id,
            version: 3,
            name: name.as_bytes().into(),
            method: if password.is_empty() { Method::NoPassword } else { Method::Password },
            asks_for_password_policy: false,
        }
    }

    pub fn octets(&self) -> &[u8] {
        &self.octets
    }

    pub fn message_id(&self) -> u32 {
        self.message_id
    }

    /// Returns the LDAP version that the client asks for, or 0 if the request is unreadable.
    pub fn version(&self) -> i32 {
        self.version
    }

    /// Returns the name as sent. It is empty if the request is unreadable.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    pub fn method(&self) -> Method {
        self.method
    }

    /// Returns whether it is a simple bind, which a single answer completes.
    pub fn is_simple(&self) -> bool {
        matches!(self.method, Method::NoPassword | Method::Password)
    }

    /// Returns the password of a simple bind.
    pub fn password(&self) -> Option<&[u8]> {
        let Authentication::Simple(password) = self.parsed()?.authentication else { return None };
        Some(password)
    }

    pub fn parsed(&self) -> Option<BindRequest<'_>> {
        let peek = frame::peek_tolerant(&self.octets, self.octets.len()).ok().flatten()?;
        bind_request::parse(&self.octets, &peek).ok()
    }

    /// Returns the password of an LDAPv3 simple bind with a name, a password and no critical control, and `None` for
    /// any other bind.
    pub fn ordinary_password(&self) -> Option<&[u8]> {
        let BindRequest { version, name, authentication, controls } = self.parsed()?;
        let Authentication::Simple(password @ [_, ..]) = authentication else { return None };
        (version == 3 && !name.is_empty() && controls.iter().all(|control| !control.critical)).then_some(password)
    }

    /// Returns whether the request has the password policy control, so that the answer needs it too.
    pub fn asks_for_password_policy(&self) -> bool {
        self.asks_for_password_policy
    }

    /// Returns the bind with the password policy control added. `None` if it has the control already, has no password,
    /// or is of version 2: LDAPv2 has no controls, and slapd refuses such a bind if it carries one.
    pub fn with_password_policy(&self) -> Option<Self> {
        if !self.lacks_password_policy() {
            return None;
        }
        let octets = self.changed(edit::add_password_policy_request)?;
        Some(Self { asks_for_password_policy: true, ..self.with_octets(octets) })
    }

    /// Returns whether [`Self::with_password_policy`] adds the control.
    pub fn lacks_password_policy(&self) -> bool {
        self.method == Method::Password && self.version == 3 && !self.asks_for_password_policy
    }

    /// Returns the bind with this control, in place of those with the same object identifier. `None` if the request is
    /// of version 2, or cannot be read.
    pub fn with_control(&self, oid: &[u8], control: &[u8]) -> Option<Self> {
        if self.version != 3 {
            return None;
        }
        Some(self.with_octets(self.changed(|octets, peek| edit::with_control(octets, peek, oid, control))?))
    }

    fn changed(&self, change: impl FnOnce(&[u8], &Peek) -> Result<Vec<u8>, ElementError>) -> Option<Vec<u8>> {
        let peek = frame::peek_tolerant(&self.octets, self.octets.len()).ok().flatten()?;
        change(&self.octets, &peek).ok()
    }

    fn with_octets(&self, octets: Vec<u8>) -> Self {
        Self {
            octets: Zeroizing::new(octets),
            message_id: self.message_id,
            version: self.version,
            name: self.name.clone(),
            method: self.method,
            asks_for_password_policy: self.asks_for_password_policy,
        }
    }
}

impl std::fmt::Debug for Bind {
    /// Omits the bytes, which contain the password, and the name, because logs redact names by default.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bind").field("method", &self.method).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bind_request;

    fn received(octets: &[u8]) -> Bind {
        let peek = frame::peek(octets, octets.len()).unwrap().unwrap();
        Bind::new(octets, peek.message_id, bind_request::parse(octets, &peek).ok().as_ref())
    }

    #[test]
    fn a_received_bind_parses_to_the_same_fields_as_a_built_one() {
        for (name, password, method) in
            [("cn=a", &b"p"[..], Method::Password), ("cn=a", b"", Method::NoPassword), ("", b"", Method::NoPassword)]
        {
            let built = Bind::simple(7, name, password);
            let read = received(built.octets());
            assert_eq!((read.method(), built.method()), (method, method));
            assert_eq!((read.name(), built.name()), (name.as_bytes(), name.as_bytes()));
            assert_eq!((read.version(), built.version()), (3, 3));
            assert_eq!((read.message_id(), built.message_id()), (7, 7));
        }
        assert_eq!(received(&[0x30, 5, 2, 1, 1, 0x60, 0]).method(), Method::Unreadable);
    }

    #[test]
    fn the_password_policy_control_is_added_once_and_only_to_ldap_v3_binds_with_a_password() {
        let with = Bind::simple(1, "cn=a", b"p").with_password_policy().unwrap();
        assert!(received(with.octets()).asks_for_password_policy());
        assert!(with.with_password_policy().is_none());
        assert!(Bind::simple(1, "cn=a", b"").with_password_policy().is_none());
        let mut version_2 = Bind::simple(1, "cn=a", b"p").octets().to_vec();
        version_2[9] = 2;
        assert_eq!(received(&version_2).version(), 2);
        assert!(received(&version_2).with_password_policy().is_none());
    }
}
