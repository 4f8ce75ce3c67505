//! Borrowing parser for the `controls [0]` of a message (RFC 4511 section 4.1.11).

use crate::element::{self, Element, ElementError};
use crate::oid;

pub const CONTROLS_TAG: u8 = 0xA0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Control<'a> {
    /// The object identifier in dotted decimal.
    pub oid: &'a [u8],
    /// The request must fail if the server does not know this control.
    pub critical: bool,
    pub value: Option<&'a [u8]>,
    /// The encoded control as received.
    pub whole: &'a [u8],
}

/// The controls of one message, possibly none. `parse` has checked every control, so iterating cannot fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Controls<'a> {
    body: &'a [u8],
}

impl<'a> Controls<'a> {
    /// Reads the body of a `controls [0]` element.
    pub fn parse(body: &'a [u8]) -> Result<Self, ElementError> {
        let mut rest = body;
        while !rest.is_empty() {
            take_control(&mut rest)?;
        }
        Ok(Self { body })
    }

    /// Returns the controls in the order received.
    pub fn iter(&self) -> impl Iterator<Item = Control<'a>> + Clone + use<'a> {
        let mut rest = self.body;
        std::iter::from_fn(move || if rest.is_empty() { None } else { take_control(&mut rest).ok() })
    }

    /// Returns the first control with this object identifier.
    pub fn find(&self, oid: &[u8]) -> Option<Control<'a>> {
        self.iter().find(|control| control.oid == oid)
    }

    pub fn is_empty(&self) -> bool {
        self.body.is_empty()
    }
}

/// Builds a control that is not critical.
pub fn encoded(oid: &[u8], value: Option<&[u8]>) -> Vec<u8> {
    let mut body = Vec::new();
    for octets in [Some(oid), value].into_iter().flatten() {
        element::put_header(&mut body, element::OCTET_STRING, octets.len());
        body.extend_from_slice(octets);
    }
    let mut control = Vec::with_capacity(body.len() + 4);
    element::put_header(&mut control, element::SEQUENCE, body.len());
    control.extend_from_slice(&body);
    control
}

/// Builds the session tracking control for a client with this IP address. `name` further describes where the client
/// comes from.
///
/// 389 DS logs only the last field, so the address is repeated there, in the format for user names.
pub fn session_tracking(address: &str, name: &str) -> Vec<u8> {
    const USER_NAME: &str = "1.3.6.1.4.1.21008.108.63.1.3";
    let mut fields = Vec::new();
    for field in [address, name, USER_NAME, address] {
        element::put_header(&mut fields, element::OCTET_STRING, field.len());
        fields.extend_from_slice(field.as_bytes());
    }
    let mut value = Vec::with_capacity(fields.len() + 4);
    element::put_header(&mut value, element::SEQUENCE, fields.len());
    value.extend_from_slice(&fields);
    encoded(oid::SESSION_TRACKING, Some(&value))
}

fn take_control<'a>(rest: &mut &'a [u8]) -> Result<Control<'a>, ElementError> {
    let Element { body, whole, .. } = element::expect(rest, element::SEQUENCE)?;
    let mut inner = body;
    let oid = element::expect(&mut inner, element::OCTET_STRING)?.body;
    let mut critical = false;
    if inner.first() == Some(&element::BOOLEAN) {
        critical = element::take(&mut inner)?.body.iter().any(|&octet| octet != 0);
    }
    let value =
        if inner.first() == Some(&element::OCTET_STRING) { Some(element::take(&mut inner)?.body) } else { None };
    // A constructed value or an extra component: the directory may see something that this parser would miss.
    if let Some(&found) = inner.first() {
        return Err(ElementError::UnexpectedTag { found });
    }
    Ok(Control { oid, critical, value, whole })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_control_with_unparsed_content_is_rejected() {
        let plain = [0x30, 5, 4, 3, b'1', b'.', b'2'];
        assert_eq!(Controls::parse(&plain).unwrap().iter().count(), 1);
        let constructed_value = [0x30, 9, 4, 3, b'1', b'.', b'2', 0x24, 2, 4, 0];
        assert_eq!(Controls::parse(&constructed_value), Err(ElementError::UnexpectedTag { found: 0x24 }));
        let two_values = [0x30, 9, 4, 3, b'1', b'.', b'2', 4, 0, 4, 0];
        assert_eq!(Controls::parse(&two_values), Err(ElementError::UnexpectedTag { found: 4 }));
    }
}
