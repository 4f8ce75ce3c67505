//! A directory's answer to a bind, stored so that it can be repeated byte for byte.

use std::fmt;

use bindproxy_codec::element::{self, ElementError};
use bindproxy_codec::frame::{self, Peek};
use bindproxy_codec::{code, edit, oid, op, result};

/// The Netscape "password expired" control. 389 DS sends it without being asked, and so does OpenLDAP if configured.
const NETSCAPE_PASSWORD_EXPIRED: &[u8] = b"2.16.840.1.113730.3.4.4";

/// How ApacheDS begins its answer to a wrong password.
pub(super) const APACHE_DS_REFUSAL: &[u8] = b"INVALID_CREDENTIALS: Bind failed: ERR_229 ";
/// The text that precedes the bind name, which ApacheDS repeats as the client wrote it.
const APACHE_DS_BEFORE_NAME: &[u8] = b"INVALID_CREDENTIALS: Bind failed: ERR_229 Cannot authenticate user ";

/// FreeIPA's answer to every password of an account that has no grace login left.
const FREE_IPA_EXPIRED: &[u8] = b"Password is expired.\n";

/// The diagnostic messages with which Active Directory and FreeIPA report a locked account.
const LOCKED_DIAGNOSTICS: [&[u8]; 3] = [b"data 775", b"Too many failed logins", b"Entry permanently locked"];

/// A control that marks some rejections in state files as unconfirmed. It is private, so clients must not get it.
const UNCONFIRMED: &[u8] = b"\x30\x2E\x04\x2C2.25.191403262530815729647351790428153604117";

/// success and saslBindInProgress (RFC 4511 section 4.1.9). They are never accepted from a peer, so that a faulty peer
/// cannot log anyone in.
const SUCCESS: u32 = 0;
const SASL_BIND_IN_PROGRESS: u32 = 14;

/// Maximum length in bytes of an answer that peers exchange. Longer answers are never recorded.
pub const MAX_OCTETS: usize = 4096;

/// The reason why bytes from a peer are not a valid stored bind answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerdictError {
    #[error("the verdict is longer than {MAX_OCTETS} bytes")]
    TooLong,
    #[error("the verdict is not an LDAPResult: {0}")]
    Element(#[from] ElementError),
    #[error("the verdict does not reject the bind")]
    NoRefusal,
    /// An LDAPResult whose bytes differ from the form in which the cache stores bind answers.
    #[error("the verdict is not in its canonical form")]
    NotCanonical,
}

/// The upstream's complete LDAPResult with its response controls.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Verdict {
    /// The operation, then all controls except those of the password policy, then those of the password policy.
    bytes: Box<[u8]>,
    operation_end: u32,
    controls_end: u32,
    code: u32,
    password_expired_control: bool,
    /// True if the bind name was removed from the end of the diagnosticMessage and must be appended for a reply.
    lacks_name: bool,
}

impl Verdict {
    /// Returns a minimal invalidCredentials answer.
    pub fn invalid_credentials() -> Self {
        let bytes: Box<[u8]> = Box::new([0x61, 7, 0x0A, 1, 49, 4, 0, 4, 0]);
        let end = narrow(bytes.len());
        Self {
            bytes,
            operation_end: end,
            controls_end: end,
            code: 49,
            password_expired_control: false,
            lacks_name: false,
        }
    }

    /// Returns the answer of Active Directory and Samba to a wrong password. Clients read the sub-code in it.
    pub(crate) fn of_active_directory() -> Self {
        const TEXT: &[u8] = b"80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 52e, v1db1";
        const LENGTH: u8 = TEXT.len() as u8;
        let bytes: Box<[u8]> = [&[0x61, 7 + LENGTH, 0x0A, 1, 49, 4, 0, 4, LENGTH], TEXT].concat().into();
        let end = narrow(bytes.len());
        Self {
            bytes,
            operation_end: end,
            controls_end: end,
            code: 49,
            password_expired_control: false,
            lacks_name: false,
        }
    }

    /// Reads the response in `frame`, which `peek` describes. Accepts any response that contains an LDAPResult, because
    /// Samba sometimes answers a bind with an ExtendedResponse.
    pub fn from_response(frame: &[u8], peek: &Peek) -> Result<Self, ElementError> {
        let response = result::parse(frame, peek)?;
        let mut bytes = response.operation.to_vec();
        let operation_end = bytes.len();
        for control in edit::without_password_policy(response.controls) {
            bytes.extend_from_slice(control.whole);
        }
        let controls_end = bytes.len();
        for control in response.controls.iter().filter(|control| control.oid == oid::PASSWORD_POLICY) {
            bytes.extend_from_slice(control.whole);
        }
        Ok(Self {
            bytes: bytes.into_boxed_slice(),
            operation_end: narrow(operation_end),
            controls_end: narrow(controls_end),
            code: response.code,
            password_expired_control: response.controls.find(NETSCAPE_PASSWORD_EXPIRED).is_some(),
            lacks_name: response.diagnostic == APACHE_DS_BEFORE_NAME,
        })
    }

    /// Returns the answer without the bind name in its diagnosticMessage, if it is known to contain one.
    /// [`Self::write_response_to`] puts a name back.
    pub(super) fn without_name(&self) -> Option<Self> {
        let kept =
            [APACHE_DS_BEFORE_NAME, APACHE_DS_REFUSAL].into_iter().find(|it| self.diagnostic().starts_with(it))?;
        Some(self.with_diagnostic(kept))
    }

    /// Returns an answer with the same code and controls, this diagnosticMessage, and no matchedDN.
    pub(super) fn with_diagnostic(&self, diagnostic: &[u8]) -> Self {
        let (operation, controls) = self.bytes.split_at(self.operation_end as usize);
        // Cannot fail: the same bytes were parsed when this value was created.
        let mut body = read_encoded_code(operation).unwrap_or_default().to_vec();
        for text in [&[], diagnostic] {
            element::put_header(&mut body, element::OCTET_STRING, text.len());
            body.extend_from_slice(text);
        }
        let mut bytes = Vec::new();
        element::put_header(&mut bytes, op::BIND_RESPONSE, body.len());
        bytes.extend_from_slice(&body);
        let operation_end = narrow(bytes.len());
        bytes.extend_from_slice(controls);
        Self {
            bytes: bytes.into_boxed_slice(),
            operation_end,
            controls_end: operation_end.saturating_add(self.controls_end - self.operation_end),
            code: self.code,
            password_expired_control: self.password_expired_control,
            lacks_name: diagnostic == APACHE_DS_BEFORE_NAME,
        }
    }

    /// Reads the result of [`Self::octets`], usually from a peer. The input is not trusted: it must be an LDAPResult
    /// that rejects the bind, with its parts in exactly the stored order.
    pub fn from_octets(bytes: &[u8]) -> Result<Self, VerdictError> {
        if bytes.len() > MAX_OCTETS {
            return Err(VerdictError::TooLong);
        }
        let mut controls = bytes;
        let operation = element::take(&mut controls)?.whole;
        let message = edit::assemble(1, operation, std::iter::once(controls));
        let peek = frame::peek(&message, message.len())
            .map_err(|_| VerdictError::NotCanonical)?
            .ok_or(ElementError::Truncated)?;
        let verdict = Self::from_response(&message, &peek)?;
        if !verdict.is_refusal() {
            return Err(VerdictError::NoRefusal);
        }
        if *verdict.bytes != *bytes {
            return Err(VerdictError::NotCanonical);
        }
        let (before, after) = bytes.split_at(verdict.controls_end as usize);
        Ok(match before[verdict.operation_end as usize..].ends_with(UNCONFIRMED) {
            true => Self::from_octets(&[&before[..before.len() - UNCONFIRMED.len()], after].concat())?,
            false => verdict,
        })
    }

    /// Returns the operation and its response controls. [`Self::from_octets`] reads them.
    pub fn octets(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns whether a peer would accept the answer in [`Self::from_octets`].
    pub(crate) fn fits_in_message(&self) -> bool {
        self.bytes.len() <= MAX_OCTETS && self.is_refusal()
    }

    fn is_refusal(&self) -> bool {
        !matches!(self.code, SUCCESS | SASL_BIND_IN_PROGRESS)
    }

    pub fn code(&self) -> u32 {
        self.code
    }

    /// Returns the diagnosticMessage unchanged.
    pub fn diagnostic(&self) -> &[u8] {
        // Cannot fail: the same bytes were parsed when this value was created.
        read_diagnostic(&self.bytes[..self.operation_end as usize]).unwrap_or_default()
    }

    /// Returns the number of stored bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Always returns false, because an LDAPResult has at least a code.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Appends the response with another message ID.
    ///
    /// The passwordPolicyResponse is included only if `wants_password_policy` is set, for a client whose own request
    /// contained the request control (draft-behera section 9.2).
    #[inline]
    pub fn write_response(&self, out: &mut Vec<u8>, message_id: u32, wants_password_policy: bool) {
        let (operation, controls) = self.bytes.split_at(self.operation_end as usize);
        let end = if wants_password_policy { self.bytes.len() } else { self.controls_end as usize };
        let controls = &controls[..end - self.operation_end as usize];
        edit::assemble_into(out, message_id, operation, std::iter::once(controls));
    }

    /// Like [`Self::write_response`], with the text that the directory would send to a bind with this name.
    #[inline]
    pub fn write_response_to(&self, name: &[u8], out: &mut Vec<u8>, message_id: u32, wants_password_policy: bool) {
        if self.lacks_name {
            self.with_name(name).write_response(out, message_id, wants_password_policy);
        } else {
            self.write_response(out, message_id, wants_password_policy);
        }
    }

    #[cold]
    fn with_name(&self, name: &[u8]) -> Self {
        self.with_diagnostic(&[self.diagnostic(), name].concat())
    }

    /// Returns the error in the passwordPolicyResponse, if the answer contains one.
    pub fn password_policy_error(&self) -> Option<PolicyError> {
        self.password_policy_value()?.and_then(read_policy_error).unwrap_or(Some(PolicyError::Unreadable))
    }

    /// Okta sends the control without a value. That says nothing about the account, so it counts as absent.
    fn password_policy_value(&self) -> Option<Result<&[u8], ElementError>> {
        let control = &self.bytes[self.controls_end as usize..];
        if control.is_empty() {
            return None;
        }
        Some(read_control_value(control)).filter(|value| !matches!(value, Ok([])))
    }

    pub fn has_password_policy_control(&self) -> bool {
        self.password_policy_value().is_some()
    }

    /// Returns true if the password has expired, and this login has used up the last grace login.
    #[inline]
    pub fn is_last_grace_login(&self) -> bool {
        // The warning `graceAuthNsRemaining`, with the value 0.
        matches!(self.password_policy_value(), Some(Ok([0x30, _, 0xA0, 3, 0x81, 1, 0, ..])))
    }

    pub fn has_password_expired_control(&self) -> bool {
        self.password_expired_control
    }

    /// Returns true if FreeIPA has refused the bind for lack of a grace login. It counts that as a failure, but has not
    /// looked at the password.
    pub(crate) fn has_no_grace_login(&self) -> bool {
        self.diagnostic() == FREE_IPA_EXPIRED
    }

    /// Returns true for OpenLDAP's rejection of a correct password that has expired. OpenLDAP 2.5 leaves the connection
    /// logged in after it, and sssd relies on that to change the password. 389 DS, whose rejection has a text, does not.
    pub fn may_keep_login(&self) -> bool {
        self.code == code::INVALID_CREDENTIALS
            && self.password_policy_error() == Some(PolicyError::PasswordExpired)
            && self.diagnostic().is_empty()
    }

    /// Returns true if the answer says that the account is locked, in any of the forms that directories use.
    pub fn says_locked(&self) -> bool {
        let text = self.diagnostic();
        self.password_policy_error() == Some(PolicyError::AccountLocked)
            || self.code == code::CONSTRAINT_VIOLATION
            || LOCKED_DIAGNOSTICS.iter().any(|words| text.windows(words.len()).any(|window| window == *words))
    }

    /// Returns true if the answer says that the account's password has expired.
    pub fn tells_of_expiry(&self) -> bool {
        self.password_expired_control || self.has_no_grace_login()
    }
}

impl fmt::Debug for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Verdict({}, {:?})", self.code, self.diagnostic().escape_ascii().to_string())
    }
}

/// The `error` in a passwordPolicyResponse (draft-behera section 6.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyError {
    PasswordExpired,
    AccountLocked,
    ChangeAfterReset,
    /// An error about password changes (3 to 8), or one from a later standard.
    Other(u32),
    /// The control exists but cannot be parsed.
    Unreadable,
}

/// Returns an empty value for a control that has none.
fn read_control_value(mut control: &[u8]) -> Result<&[u8], ElementError> {
    let mut fields = element::expect(&mut control, element::SEQUENCE)?.body;
    element::expect(&mut fields, element::OCTET_STRING)?;
    if fields.first() == Some(&element::BOOLEAN) {
        element::take(&mut fields)?;
    }
    if fields.is_empty() { Ok(fields) } else { Ok(element::expect(&mut fields, element::OCTET_STRING)?.body) }
}

/// PasswordPolicyResponseValue ::= SEQUENCE { warning [0] OPTIONAL, error [1] ENUMERATED OPTIONAL }
fn read_policy_error(mut value: &[u8]) -> Result<Option<PolicyError>, ElementError> {
    let mut components = element::expect(&mut value, element::SEQUENCE)?.body;
    while !components.is_empty() {
        let component = element::take(&mut components)?;
        if component.tag != 0x81 {
            continue;
        }
        let code = u32::try_from(element::integer(component.body)?).map_err(|_| ElementError::BadInteger)?;
        return Ok(Some(match code {
            0 => PolicyError::PasswordExpired,
            1 => PolicyError::AccountLocked,
            2 => PolicyError::ChangeAfterReset,
            other => PolicyError::Other(other),
        }));
    }
    Ok(None)
}

/// LDAPResult ::= SEQUENCE { resultCode, matchedDN, diagnosticMessage, ... }
fn read_diagnostic(mut operation: &[u8]) -> Result<&[u8], ElementError> {
    let mut body = element::take(&mut operation)?.body;
    element::expect(&mut body, element::ENUMERATED)?;
    element::expect(&mut body, element::OCTET_STRING)?;
    Ok(element::expect(&mut body, element::OCTET_STRING)?.body)
}

fn read_encoded_code(mut operation: &[u8]) -> Result<&[u8], ElementError> {
    let mut body = element::take(&mut operation)?.body;
    Ok(element::expect(&mut body, element::ENUMERATED)?.whole)
}

/// Never saturates, because frames are limited by `maxMessageBytes`, far below 4 GiB.
fn narrow(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

#[cfg(test)]
pub(crate) mod tests {
    use bindproxy_codec::build;

    use super::*;

    /// Returns the stored form of a BindResponse with these encoded response controls.
    pub(crate) fn verdict_with(code: u8, diagnostic: &[u8], controls: &[Vec<u8>]) -> Verdict {
        let mut body = vec![0x0A, 1, code, 4, 0];
        element::put_header(&mut body, element::OCTET_STRING, diagnostic.len());
        body.extend_from_slice(diagnostic);
        let mut operation = Vec::new();
        element::put_header(&mut operation, 0x61, body.len());
        operation.extend_from_slice(&body);
        let message = edit::assemble(7, &operation, controls.iter().map(Vec::as_slice));
        let peek = frame::peek(&message, 1 << 20).unwrap().unwrap();
        Verdict::from_response(&message, &peek).unwrap()
    }

    pub(crate) fn verdict(code: u8, diagnostic: &[u8]) -> Verdict {
        verdict_with(code, diagnostic, &[])
    }

    /// Encodes a response control, with `value` unchanged.
    pub(crate) fn control(oid: &[u8], value: &[u8]) -> Vec<u8> {
        let mut body = Vec::new();
        element::put_header(&mut body, element::OCTET_STRING, oid.len());
        body.extend_from_slice(oid);
        element::put_header(&mut body, element::OCTET_STRING, value.len());
        body.extend_from_slice(value);
        let mut control = Vec::new();
        element::put_header(&mut control, element::SEQUENCE, body.len());
        control.extend_from_slice(&body);
        control
    }

    #[test]
    fn a_replayed_answer_differs_from_the_original_only_in_its_message_id() {
        let original = build::bind_response(3, 49, "80090308: data 52e, v1db1");
        let peek = frame::peek(&original, 1000).unwrap().unwrap();
        let verdict = Verdict::from_response(&original, &peek).unwrap();
        assert_eq!(verdict.code(), 49);
        assert_eq!(verdict.diagnostic(), b"80090308: data 52e, v1db1");
        let mut out = Vec::new();
        verdict.write_response(&mut out, 3, false);
        assert_eq!(out, original);
        verdict.write_response(&mut out, 70_000, false);
        let second = &out[original.len()..];
        assert_eq!(frame::peek(second, 1000).unwrap().unwrap().message_id, 70_000);
    }

    #[test]
    fn the_policy_control_goes_only_to_clients_that_asked() {
        let policy = control(oid::PASSWORD_POLICY, &[0x30, 0]);
        let other = control(b"1.2.3", b"x");
        let verdict = verdict_with(49, b"", &[policy.clone(), other.clone()]);
        let controls = |wants| {
            let mut out = Vec::new();
            verdict.write_response(&mut out, 1, wants);
            let peek = frame::peek(&out, 1000).unwrap().unwrap();
            assert_eq!(peek.total, out.len());
            let parsed = result::parse(&out, &peek).unwrap();
            parsed.controls.iter().map(|control| control.whole.to_vec()).collect::<Vec<_>>()
        };
        assert_eq!(controls(false), std::slice::from_ref(&other));
        assert_eq!(controls(true), [other, policy]);
    }

    #[test]
    fn a_bind_answer_from_a_peer_is_decoded_unchanged_or_rejected() {
        let (policy, other) = (control(oid::PASSWORD_POLICY, &[0x30, 3, 0x81, 1, 1]), control(b"1.2.3", b"x"));
        let netscape = control(NETSCAPE_PASSWORD_EXPIRED, b"0");
        for controls in
            [&[][..], std::slice::from_ref(&policy), &[policy.clone(), other.clone()], &[netscape, policy.clone()]]
        {
            let verdict = verdict_with(49, b"no", controls);
            let read = Verdict::from_octets(verdict.octets()).unwrap();
            assert_eq!(read, verdict);
            assert_eq!(read.password_policy_error(), verdict.password_policy_error());
            for end in 0..verdict.len() {
                // An answer without its controls is valid too.
                if let Ok(shorter) = Verdict::from_octets(&verdict.octets()[..end]) {
                    assert_eq!(shorter.octets(), &verdict.octets()[..end]);
                }
            }
        }
        let operation = verdict(49, b"no").octets().to_vec();
        let disordered = [&operation[..], &policy, &other].concat();
        assert_eq!(Verdict::from_octets(&disordered), Err(VerdictError::NotCanonical));
        let with_rest = [&operation[..], &[0x02, 1, 5]].concat();
        assert!(matches!(Verdict::from_octets(&with_rest), Err(VerdictError::Element(_))));
        for code in [SUCCESS, SASL_BIND_IN_PROGRESS] {
            let verdict = verdict(code as u8, b"");
            assert!(!verdict.fits_in_message());
            assert_eq!(Verdict::from_octets(verdict.octets()), Err(VerdictError::NoRefusal));
        }
        let long = verdict(49, &[b'x'; MAX_OCTETS]);
        assert!(!long.fits_in_message());
        assert_eq!(Verdict::from_octets(long.octets()), Err(VerdictError::TooLong));
        assert!(verdict(49, &[b'x'; MAX_OCTETS - 20]).fits_in_message());
    }

    #[test]
    fn policy_errors_are_read_as_the_directories_write_them() {
        let error =
            |value: &[u8]| verdict_with(49, b"", &[control(oid::PASSWORD_POLICY, value)]).password_policy_error();
        assert_eq!(error(&[0x30, 0]), None);
        assert_eq!(error(&[0x30, 3, 0x81, 1, 0]), Some(PolicyError::PasswordExpired));
        assert_eq!(error(&[0x30, 3, 0x81, 1, 1]), Some(PolicyError::AccountLocked));
        // 389 DS writes long-form lengths.
        assert_eq!(error(&[0x30, 0x84, 0, 0, 0, 3, 0x81, 1, 1]), Some(PolicyError::AccountLocked));
        assert_eq!(error(&[0x30, 3, 0x81, 1, 2]), Some(PolicyError::ChangeAfterReset));
        assert_eq!(error(&[0x30, 8, 0xA0, 3, 0x81, 1, 5, 0x81, 1, 7]), Some(PolicyError::Other(7)));
        // A warning alone; its inner [1] is not an error.
        assert_eq!(error(&[0x30, 5, 0xA0, 3, 0x81, 1, 5]), None);
        assert_eq!(error(&[0x30, 5, 0x81]), Some(PolicyError::Unreadable));
        assert_eq!(error(b""), None);
        assert_eq!(verdict(49, b"").password_policy_error(), None);
    }

    #[test]
    fn a_stored_unconfirmed_rejection_opens_as_a_plain_one() {
        let plain = Verdict::invalid_credentials();
        let stored =
            b"\x61\x07\x0A\x01\x31\x04\x00\x04\x00\x30\x2E\x04\x2C2.25.191403262530815729647351790428153604117";
        assert_eq!(Verdict::from_octets(stored).unwrap().octets(), plain.octets());
    }
}
