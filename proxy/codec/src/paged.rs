//! Reads the paged results control (RFC 2696).

use crate::element::{self, ElementError};
use crate::frame::Peek;
use crate::{edit, oid};

/// Returns the cookie of a search or of its result. It is empty for the first request, after the last page, and if the
/// message has no such control.
pub fn cookie<'a>(frame: &'a [u8], peek: &Peek) -> Result<&'a [u8], ElementError> {
    let (_, controls) = edit::split(frame, peek)?;
    let Some(control) = controls.find(oid::PAGED_RESULTS) else { return Ok(&[]) };
    let mut fields = element::expect(&mut control.value.unwrap_or_default(), element::SEQUENCE)?.body;
    element::expect(&mut fields, element::INTEGER)?;
    Ok(element::expect(&mut fields, element::OCTET_STRING)?.body)
}
