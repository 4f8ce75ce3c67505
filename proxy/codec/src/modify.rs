//! Detects the writes that may change the password for a name, or the lockout state of its account (RFC 4511 sections
//! 4.6, 4.7 and 4.9).

use crate::element::{self, ElementError};
use crate::frame::Peek;

/// Attributes that hold a password: RFC 4519 section 2.41, unicodePwd of [MS-ADA3], and the one that Samba clients
/// write. Compared without case and attribute options.
const PASSWORD_ATTRIBUTES: [&[u8]; 4] = [b"userPassword", b"unicodePwd", b"sambaNTPassword", b"2.5.4.35"];

/// Attributes whose change can end a lock or an expiry. A password that was rejected before may be right afterwards.
const LOCK_ATTRIBUTES: [&[u8]; 8] = [
    b"pwdAccountLockedTime",
    b"pwdReset",
    b"pwdFailureTime",
    b"lockoutTime",
    b"accountUnlockTime",
    b"nsAccountLock",
    b"userAccountControl",
    b"passwordRetryCount",
];

/// Returns the entry whose password or lock state the request changes.
///
/// # Errors
/// [`ElementError`] if the request cannot be read. Forward it anyway.
pub fn credential_change<'a>(frame: &'a [u8], peek: &Peek) -> Result<Option<&'a [u8]>, ElementError> {
    entry_that_changes(frame, peek, &[&PASSWORD_ATTRIBUTES, &LOCK_ATTRIBUTES])
}

/// Returns the entry whose password the request changes.
///
/// # Errors
/// [`ElementError`] if the request cannot be read. Forward it anyway.
pub fn password_change<'a>(frame: &'a [u8], peek: &Peek) -> Result<Option<&'a [u8]>, ElementError> {
    entry_that_changes(frame, peek, &[&PASSWORD_ATTRIBUTES])
}

/// Returns the password that a ModifyRequest writes, as a bind would send it. `None` if the request has only a hash.
pub fn new_password(frame: &[u8], peek: &Peek) -> Option<Vec<u8>> {
    const DELETE: &[u8] = &[1];
    let body = element::expect(&mut frame.get(peek.op_offset..peek.total)?, crate::op::MODIFY_REQUEST).ok()?.body;
    element::each(element::each(body).nth(1)?.body).find_map(|change| {
        let mut parts = element::each(change.body);
        parts.next().filter(|operation| operation.body != DELETE)?;
        let mut attribute = element::each(parts.next()?.body);
        let (description, value) = (attribute.next()?.body, element::each(attribute.next()?.body).next()?.body);
        if is_among(description, &[b"unicodePwd"]) {
            return unquoted_utf_16(value);
        }
        // A hash begins with the name of its scheme (RFC 2307 section 5.3).
        (is_among(description, &[b"userPassword", b"2.5.4.35"]) && !value.starts_with(b"{")).then(|| value.to_vec())
    })
}

/// [MS-ADTS] 3.1.1.3.1.5.1.
fn unquoted_utf_16(value: &[u8]) -> Option<Vec<u8>> {
    let (units, _) = value.strip_prefix(b"\"\0")?.strip_suffix(b"\"\0")?.as_chunks();
    let text: Result<String, _> = char::decode_utf16(units.iter().copied().map(u16::from_le_bytes)).collect();
    text.ok().map(String::into_bytes)
}

fn entry_that_changes<'a>(frame: &'a [u8], peek: &Peek, any_of: &[&[&[u8]]]) -> Result<Option<&'a [u8]>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let mut body = element::expect(&mut rest, crate::op::MODIFY_REQUEST)?.body;
    let entry = element::expect(&mut body, element::OCTET_STRING)?.body;
    let mut changes = element::expect(&mut body, element::SEQUENCE)?.body;
    while !changes.is_empty() {
        let mut change = element::expect(&mut changes, element::SEQUENCE)?.body;
        element::expect(&mut change, element::ENUMERATED)?;
        let mut attribute = element::expect(&mut change, element::SEQUENCE)?.body;
        let description = element::expect(&mut attribute, element::OCTET_STRING)?.body;
        if any_of.iter().any(|list| is_among(description, list)) {
            return Ok(Some(entry));
        }
    }
    Ok(None)
}

/// Returns the entry of an AddRequest if it has a password.
///
/// # Errors
/// [`ElementError`] if the request cannot be read. Forward it anyway.
pub fn added_account<'a>(frame: &'a [u8], peek: &Peek) -> Result<Option<&'a [u8]>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let mut body = element::expect(&mut rest, crate::op::ADD_REQUEST)?.body;
    let entry = element::expect(&mut body, element::OCTET_STRING)?.body;
    let attributes = element::each(element::expect(&mut body, element::SEQUENCE)?.body);
    let mut descriptions = attributes.filter_map(|attribute| element::each(attribute.body).next());
    Ok(descriptions.any(|description| is_among(description.body, &PASSWORD_ATTRIBUTES)).then_some(entry))
}

/// Returns the name that a ModifyDNRequest gives to its entry.
///
/// # Errors
/// [`ElementError`] if the request cannot be read. Forward it anyway.
pub fn new_name(frame: &[u8], peek: &Peek) -> Result<Vec<u8>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let mut body = element::expect(&mut rest, crate::op::MODIFY_DN_REQUEST)?.body;
    let entry = element::expect(&mut body, element::OCTET_STRING)?.body;
    let rdn = element::expect(&mut body, element::OCTET_STRING)?.body;
    element::expect(&mut body, element::BOOLEAN)?;
    let parent = if body.is_empty() { parent_of(entry) } else { element::take(&mut body)?.body };
    Ok(if parent.is_empty() { rdn.to_vec() } else { [rdn, b",", parent].concat() })
}

fn parent_of(mut name: &[u8]) -> &[u8] {
    loop {
        name = match name {
            [] => return name,
            [b',', parent @ ..] => return parent,
            [b'\\', _, rest @ ..] | [_, rest @ ..] => rest,
        };
    }
}

fn is_among(description: &[u8], list: &[&[u8]]) -> bool {
    let name = description.split(|&octet| octet == b';').next().unwrap_or(description);
    list.iter().any(|known| known.eq_ignore_ascii_case(name))
}
