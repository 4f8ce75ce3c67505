//! Reads and writes the paged results control (RFC 2696).

use crate::element::{self, ElementError};
use crate::frame::Peek;
use crate::{control, edit, oid};

/// Returns the cookie of a search or of its result. It is empty for the first request, after the last page, and if the
/// message has no such control.
pub fn cookie<'a>(frame: &'a [u8], peek: &Peek) -> Result<&'a [u8], ElementError> {
    let (_, controls) = edit::split(frame, peek)?;
    let Some(control) = controls.find(oid::PAGED_RESULTS) else { return Ok(&[]) };
    let mut fields = element::expect(&mut control.value.unwrap_or_default(), element::SEQUENCE)?.body;
    element::expect(&mut fields, element::INTEGER)?;
    Ok(element::expect(&mut fields, element::OCTET_STRING)?.body)
}

/// Turns the request for a page into the one that ends its search: a page of size 0 (RFC 2696 section 3).
pub fn ending(request: &[u8], peek: &Peek, cookie: &[u8]) -> Result<Vec<u8>, ElementError> {
    let mut fields = vec![element::INTEGER, 1, 0];
    element::put_header(&mut fields, element::OCTET_STRING, cookie.len());
    fields.extend_from_slice(cookie);
    let mut value = Vec::new();
    element::put_header(&mut value, element::SEQUENCE, fields.len());
    value.extend_from_slice(&fields);
    edit::with_control(request, peek, oid::PAGED_RESULTS, &control::encoded(oid::PAGED_RESULTS, Some(&value)))
}
