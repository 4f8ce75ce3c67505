//! Borrowing parsers for ExtendedRequest and ExtendedResponse (RFC 4511 section 4.12) and Password Modify (RFC 3062).

use crate::element::{self, ElementError};
use crate::frame::Peek;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExtendedRequest<'a> {
    /// The requestName, which identifies the operation.
    pub oid: &'a [u8],
    pub value: Option<&'a [u8]>,
}

const REQUEST_NAME: u8 = 0x80;
const REQUEST_VALUE: u8 = 0x81;
const RESPONSE_NAME: u8 = 0x8A;
const RESPONSE_VALUE: u8 = 0x8B;

/// Reads the extended request in `frame`, which `peek` describes.
pub fn parse_request<'a>(frame: &'a [u8], peek: &Peek) -> Result<ExtendedRequest<'a>, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let mut body = element::expect(&mut rest, crate::op::EXTENDED_REQUEST)?.body;
    let oid = element::expect(&mut body, REQUEST_NAME)?.body;
    let value = if body.is_empty() { None } else { Some(element::expect(&mut body, REQUEST_VALUE)?.body) };
    Ok(ExtendedRequest { oid, value })
}

/// Returns the responseName of the extended response in `frame`.
pub fn response_name<'a>(frame: &'a [u8], peek: &Peek) -> Option<&'a [u8]> {
    response_component(frame, peek, RESPONSE_NAME)
}

/// Returns the responseValue of the extended response in `frame`.
pub fn response_value<'a>(frame: &'a [u8], peek: &Peek) -> Option<&'a [u8]> {
    response_component(frame, peek, RESPONSE_VALUE)
}

fn response_component<'a>(frame: &'a [u8], peek: &Peek, tag: u8) -> Option<&'a [u8]> {
    let mut rest = frame.get(peek.op_offset..peek.total)?;
    let mut body = element::expect(&mut rest, crate::op::EXTENDED_RESPONSE).ok()?.body;
    while !body.is_empty() {
        let component = element::take(&mut body).ok()?;
        if component.tag == tag {
            return Some(component.body);
        }
    }
    None
}

/// Returns the user named in a Password Modify request (userIdentity, RFC 3062 section 2).
///
/// `None` means that the request changes the password of the bound user, or that the value cannot be read.
pub fn password_modify_user(value: Option<&[u8]>) -> Option<&[u8]> {
    let mut input = value?;
    let mut body = element::expect(&mut input, element::SEQUENCE).ok()?.body;
    let first = element::take(&mut body).ok()?;
    // OpenLDAP also accepts an authzId here (RFC 4513 section 5.2.1.8).
    (first.tag == 0x80).then(|| first.body.strip_prefix(b"dn:").unwrap_or(first.body))
}

/// Returns the new password of a Password Modify request, or `None` if the directory is to choose one.
pub fn password_modify_new(value: Option<&[u8]>) -> Option<&[u8]> {
    let body = element::expect(&mut value?, element::SEQUENCE).ok()?.body;
    element::each(body).find(|part| part.tag == 0x82).map(|part| part.body)
}
