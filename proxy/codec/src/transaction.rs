//! Borrowing parsers for the requests of a transaction (RFC 5805).

use crate::frame::Peek;
use crate::{edit, element, oid};

/// An End Transaction request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End<'a> {
    /// False if the transaction is aborted.
    pub commit: bool,
    pub identifier: &'a [u8],
}

/// Returns the identifier of the transaction that a write belongs to. That of OpenLDAP is empty.
pub fn identifier<'a>(frame: &'a [u8], peek: &Peek) -> Option<&'a [u8]> {
    let (_, controls) = edit::split(frame, peek).ok()?;
    Some(controls.find(oid::TRANSACTION_SPECIFICATION)?.value.unwrap_or_default())
}

/// Reads the value of an End Transaction request.
pub fn end(value: Option<&[u8]>) -> Option<End<'_>> {
    let mut body = element::expect(&mut value?, element::SEQUENCE).ok()?.body;
    let commit = match body.first() {
        Some(&element::BOOLEAN) => element::take(&mut body).ok()?.body != [0],
        Some(_) | None => true,
    };
    Some(End { commit, identifier: element::expect(&mut body, element::OCTET_STRING).ok()?.body })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_is_committed_unless_the_request_says_otherwise() {
        assert_eq!(end(Some(&[0x30, 3, 4, 1, b'7'])), Some(End { commit: true, identifier: b"7" }));
        assert_eq!(end(Some(&[0x30, 5, 1, 1, 0xff, 4, 0])), Some(End { commit: true, identifier: b"" }));
        assert_eq!(end(Some(&[0x30, 5, 1, 1, 0, 4, 0])), Some(End { commit: false, identifier: b"" }));
        assert_eq!([None, Some(&[0x30, 0][..]), Some(&[0x30, 3, 1, 1])].map(end), [None; 3]);
    }
}
