//! Borrowing parsers for a client's search (RFC 4511 section 4.5.1) and the entries that answer it.

use crate::control::Controls;
use crate::element::{self, BOOLEAN, ENUMERATED, Element, ElementError, INTEGER, OCTET_STRING, SEQUENCE};
use crate::frame::Peek;
use crate::{edit, op, paged};

#[derive(Clone, Copy)]
pub struct SearchRequest<'a> {
    pub base: &'a [u8],
    /// The encoded filter, whose contents are not validated.
    pub filter: Element<'a>,
    attributes: &'a [u8],
    pub controls: Controls<'a>,
    /// True if it asks for a page after the first (RFC 2696).
    pub has_cookie: bool,
    /// The message from the operation's tag to its end.
    pub octets: &'a [u8],
}

impl<'a> SearchRequest<'a> {
    /// Reads the search in `frame`, which `peek` describes.
    pub fn parse(frame: &'a [u8], peek: &Peek) -> Result<Self, ElementError> {
        let (mut operation, controls) = edit::split(frame, peek)?;
        let mut body = element::expect(&mut operation, op::SEARCH_REQUEST)?.body;
        let base = element::expect(&mut body, OCTET_STRING)?.body;
        // Scope, aliases, size limit, time limit and typesOnly.
        for tag in [ENUMERATED, ENUMERATED, INTEGER, INTEGER, BOOLEAN] {
            element::expect(&mut body, tag)?;
        }
        let filter = element::take(&mut body)?;
        let attributes = element::expect(&mut body, SEQUENCE)?.body;
        let mut unchecked = attributes;
        while !unchecked.is_empty() {
            element::expect(&mut unchecked, OCTET_STRING)?;
        }
        let has_cookie = !controls.is_empty() && !paged::cookie(frame, peek)?.is_empty();
        Ok(Self { base, filter, attributes, controls, has_cookie, octets: &frame[peek.op_offset..peek.total] })
    }

    /// Returns the requested attributes. An empty list is returned as `*`, which means the same.
    pub fn attributes(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let all = self.attributes.is_empty().then_some(&b"*"[..]);
        element::each(self.attributes).map(|attribute| attribute.body).chain(all)
    }
}

/// Returns whether the SearchResultEntry in `frame` has an attribute whose description satisfies `is_wanted`.
pub fn entry_has(frame: &[u8], peek: &Peek, is_wanted: impl Fn(&[u8]) -> bool) -> Result<bool, ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let mut entry = element::expect(&mut rest, op::SEARCH_RESULT_ENTRY)?.body;
    element::expect(&mut entry, OCTET_STRING)?;
    let mut attributes = element::expect(&mut entry, SEQUENCE)?.body;
    while !attributes.is_empty() {
        let mut attribute = element::expect(&mut attributes, SEQUENCE)?.body;
        if is_wanted(element::expect(&mut attribute, OCTET_STRING)?.body) {
            return Ok(true);
        }
    }
    Ok(false)
}
