//! Recognises certificates, keys and their containers in binary form.

use x509_parser::asn1_rs::{Any, Class, FromBer as _, Tag};

/// The kind of an ASN.1 value, as identified by its first two elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A certificate, or any unknown value. An unknown value is rejected later, when it is used as a certificate.
    Certificate,
    Key,
    EncryptedKey,
    Pkcs7,
    Pkcs12,
}

pub(super) fn kind(value: &[u8]) -> Kind {
    let elements = Any::from_ber(value).ok().and_then(|(_, value)| elements(value.data)).unwrap_or_default();
    let [(_, first), (_, second), ..] = &elements[..] else { return Kind::Certificate };
    match (first.tag(), second.tag()) {
        (Tag::Oid, _) => Kind::Pkcs7,
        // The first element is the version: 3 for a PKCS#12 archive (RFC 7292), 0 or 1 for a key.
        (Tag::Integer, _) if first.data == [3] => Kind::Pkcs12,
        (Tag::Integer, _) => Kind::Key,
        (Tag::Sequence, Tag::OctetString) => Kind::EncryptedKey,
        _ => Kind::Certificate,
    }
}

/// Returns true if `contents` begin with an ASN.1 SEQUENCE. Its tag is also the character `0`, but in a text, that
/// character is never followed by the length bytes that are checked here.
pub(super) fn is_binary(contents: &[u8]) -> bool {
    matches!(contents, [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02 | 0x06, ..])
}

/// Splits `contents` after its first value. Returns `None` if that value is truncated.
pub(super) fn split(contents: &[u8]) -> Option<(&[u8], &[u8])> {
    let (rest, _) = Any::from_ber(contents).ok()?;
    contents.split_at_checked(contents.len() - rest.len())
}

/// Returns the certificates of a PKCS#7 SignedData (RFC 2315 section 9.1), in their order and octet for octet: a
/// signature or a pin would not survive being encoded again.
pub(super) fn certificates_of_pkcs7(value: &[u8]) -> Option<Vec<&[u8]>> {
    let (_, content_info) = Any::from_ber(value).ok()?;
    let (_, signed_data) = Any::from_ber(first_tagged(content_info.data)?).ok()?;
    let certificates = elements(first_tagged(signed_data.data).unwrap_or_default())?;
    Some(certificates.into_iter().map(|(whole, _)| whole).collect())
}

/// Returns the contents of the element `[0]`.
fn first_tagged(contents: &[u8]) -> Option<&[u8]> {
    let is_it = |element: &Any<'_>| element.class() == Class::ContextSpecific && element.tag() == Tag(0);
    elements(contents)?.into_iter().find_map(|(_, element)| is_it(&element).then_some(element.data))
}

/// Returns the elements of a SEQUENCE or SET, each with all of its octets.
fn elements(mut contents: &[u8]) -> Option<Vec<(&[u8], Any<'_>)>> {
    let mut elements = Vec::new();
    while !contents.is_empty() {
        let (rest, element) = Any::from_ber(contents).ok()?;
        elements.push((&contents[..contents.len() - rest.len()], element));
        contents = rest;
    }
    Some(elements)
}
