//! Borrowing parser for the LDAPResult in any response (RFC 4511 section 4.1.9). Result codes stay numbers, because
//! directories also send codes that no standard lists.

use crate::control::{CONTROLS_TAG, Controls};
use crate::element::{self, ElementError};
use crate::frame::Peek;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LdapResult<'a> {
    pub code: u32,
    pub matched_dn: &'a [u8],
    pub diagnostic: &'a [u8],
    /// The encoded operation as received, tag included.
    pub operation: &'a [u8],
    pub controls: Controls<'a>,
}

/// Reads the LDAPResult of the response in `frame`, which `peek` describes.
///
/// Later components (referral, serverSaslCreds, responseName) are only in [`LdapResult::operation`].
pub fn parse<'a>(frame: &'a [u8], peek: &Peek) -> Result<LdapResult<'a>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let operation = element::take(&mut rest)?;
    let mut body = operation.body;
    let code = element::integer(element::expect(&mut body, element::ENUMERATED)?.body)?;
    let code = u32::try_from(code).map_err(|_| ElementError::BadInteger)?;
    let matched_dn = element::expect(&mut body, element::OCTET_STRING)?.body;
    let diagnostic = element::expect(&mut body, element::OCTET_STRING)?.body;
    let controls = if rest.is_empty() {
        Controls::default()
    } else {
        Controls::parse(element::expect(&mut rest, CONTROLS_TAG)?.body)?
    };
    Ok(LdapResult { code, matched_dn, diagnostic, operation: operation.whole, controls })
}

/// Returns the result code from the start of a response, or `None` if too few bytes are available.
#[inline]
pub fn code_of(message: &[u8], peek: &Peek) -> Option<u32> {
    let operation = message.get(peek.op_offset + 1..)?;
    let length = element::read_length(operation).ok()??;
    let mut body = operation.get(length.octets..)?;
    let code = element::expect(&mut body, element::ENUMERATED).ok()?;
    u32::try_from(element::integer(code.body).ok()?).ok()
}
