//! Recognises searches that every directory can decode.
//!
//! A directory closes the connection after a request that it cannot decode (RFC 4511 section 4.1.1). On a shared
//! connection, that would end the operations of other clients.

use crate::element::{self, BOOLEAN, ENUMERATED, INTEGER, OCTET_STRING, SEQUENCE};
use crate::op;

const MAX_FILTER_DEPTH: usize = 16;
/// The sizes of an integer of 32 bits.
const NUMBER: std::ops::RangeInclusive<usize> = 1..=4;

/// Returns whether an encoded operation is a well-formed SearchRequest. A few unusual but legal ones do not count.
pub fn is_search(operation: &[u8]) -> bool {
    search(operation).is_some()
}

fn search(mut operation: &[u8]) -> Option<()> {
    let mut fields = field(&mut operation, op::SEARCH_REQUEST)?;
    field(&mut fields, OCTET_STRING)?;
    for (tag, sizes) in
        [(ENUMERATED, 1..=1), (ENUMERATED, 1..=1), (INTEGER, NUMBER), (INTEGER, NUMBER), (BOOLEAN, 1..=1)]
    {
        field(&mut fields, tag).filter(|value| sizes.contains(&value.len()))?;
    }
    filter(&mut fields, MAX_FILTER_DEPTH)?;
    let mut attributes = field(&mut fields, SEQUENCE)?;
    while !attributes.is_empty() {
        filled(&mut attributes, OCTET_STRING)?;
    }
    fields.is_empty().then_some(())
}

/// Takes a Filter (RFC 4511 section 4.5.1) off `input`.
fn filter(input: &mut &[u8], depth: usize) -> Option<()> {
    let depth = depth.checked_sub(1)?;
    let element = element::take(input).ok().filter(|element| !element.body.is_empty())?;
    let mut body = element.body;
    match element.tag {
        // and, or
        0xA0 | 0xA1 => {
            while !body.is_empty() {
                filter(&mut body, depth)?;
            }
        }
        // not
        0xA2 => filter(&mut body, depth)?,
        // equalityMatch, greaterOrEqual, lessOrEqual, approxMatch
        0xA3 | 0xA5 | 0xA6 | 0xA8 => {
            filled(&mut body, OCTET_STRING)?;
            field(&mut body, OCTET_STRING)?;
        }
        // substrings: initial, any, final
        0xA4 => {
            filled(&mut body, OCTET_STRING)?;
            let mut parts = filled(&mut body, SEQUENCE)?;
            for (tag, most) in [(0x80, 1), (0x81, usize::MAX), (0x82, 1)] {
                let mut seen = 0;
                while seen < most && parts.first() == Some(&tag) {
                    filled(&mut parts, tag)?;
                    seen += 1;
                }
            }
            parts.is_empty().then_some(())?;
        }
        // present
        0x87 => return Some(()),
        _ => return None,
    }
    body.is_empty().then_some(())
}

fn field<'a>(input: &mut &'a [u8], tag: u8) -> Option<&'a [u8]> {
    element::expect(input, tag).ok().map(|element| element.body)
}

fn filled<'a>(input: &mut &'a [u8], tag: u8) -> Option<&'a [u8]> {
    field(input, tag).filter(|body| !body.is_empty())
}
