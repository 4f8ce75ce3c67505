//! Finds the end, the message ID and the operation of an LDAPMessage without decoding the rest. At most
//! [`PEEK_MAX_OCTETS`] bytes are needed, so a message of any size can be streamed.

use thiserror::Error;

use crate::element::{self, ElementError};

/// Outer header (1 + 5), message ID (1 + 5 for a needlessly long length + 4), operation tag.
pub const PEEK_MAX_OCTETS: usize = 6 + 10 + 1;

/// The header of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peek {
    /// Size of the whole message, outer header included.
    pub total: usize,
    /// 0 to 2^31-1. [`peek_tolerant`] also returns a negative one, in two's complement.
    pub message_id: u32,
    /// The tag of the operation ([`crate::op`]).
    pub op: u8,
    /// Offset of the operation's tag in the message.
    pub op_offset: usize,
}

/// The bytes are not an LDAP message. The next message cannot be found, so the connection must be closed.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum FrameError {
    #[error("an LDAP message starts with 0x30, not {found:#04x}")]
    NotASequence { found: u8 },
    /// The message is longer than `maxMessageBytes`.
    #[error("a message of {total} bytes is over the limit of {limit}")]
    TooLong { total: usize, limit: usize },
    #[error("the message ID is not an integer between 0 and 2147483647")]
    BadMessageId,
    #[error("the message ends before its operation")]
    NoOperation,
    #[error(transparent)]
    Element(#[from] ElementError),
}

/// Reads the header of a message. Returns `Ok(None)` if more bytes are needed.
///
/// `limit` is the largest allowed [`Peek::total`]. An invalid header is reported as early as possible, even if it is
/// incomplete.
#[inline]
pub fn peek(bytes: &[u8], limit: usize) -> Result<Option<Peek>, FrameError> {
    peek_with(bytes, limit, MessageIds::OfTheRfc)
}

/// Like [`peek`], but also accepts the message IDs that directories accept despite RFC 4511: an empty one, which is 0,
/// and a negative one, as from a client that writes 128 as one octet.
#[inline]
pub fn peek_tolerant(bytes: &[u8], limit: usize) -> Result<Option<Peek>, FrameError> {
    peek_with(bytes, limit, MessageIds::OfDirectories)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MessageIds {
    OfTheRfc,
    OfDirectories,
}

#[inline]
fn peek_with(bytes: &[u8], limit: usize, ids: MessageIds) -> Result<Option<Peek>, FrameError> {
    if let Some(window) = bytes.first_chunk::<PEEK_MAX_OCTETS>()
        && let Some(peek) = peek_usual(window)
        && peek.total <= limit
    {
        return Ok(Some(peek));
    }
    peek_any(bytes, limit, ids)
}

/// Fast path for the usual header: completely available, and the length of the message ID takes one octet. `None` is
/// inconclusive; call [`peek_any`] in that case.
#[inline]
fn peek_usual(window: &[u8; PEEK_MAX_OCTETS]) -> Option<Peek> {
    if window[0] != element::SEQUENCE {
        return None;
    }
    let (start, length) = match window[1] {
        short @ 0..=0x7F => (2, usize::from(short)),
        0x81 => (3, usize::from(window[2])),
        0x82 => (4, usize::from(u16::from_be_bytes([window[2], window[3]]))),
        0x84 => (6, u32::from_be_bytes([window[2], window[3], window[4], window[5]]) as usize),
        _ => return None,
    };
    let id_length = usize::from(window[start + 1]);
    if window[start] != element::INTEGER || !(1..=4).contains(&id_length) || window[start + 2] & 0x80 != 0 {
        return None;
    }
    let op_offset = start + 2 + id_length;
    let total = start + length;
    let message_id = u32::from_be_bytes(*window[start + 2..].first_chunk()?) >> (8 * (4 - id_length));
    (op_offset < total).then(|| Peek { total, message_id, op: window[op_offset], op_offset })
}

fn peek_any(bytes: &[u8], limit: usize, ids: MessageIds) -> Result<Option<Peek>, FrameError> {
    let Some(&tag) = bytes.first() else { return Ok(None) };
    if tag != element::SEQUENCE {
        return Err(FrameError::NotASequence { found: tag });
    }
    let Some(outer) = element::read_length(&bytes[1..])? else { return Ok(None) };
    let start = 1 + outer.octets;
    let total = start.saturating_add(outer.value);
    if total > limit {
        return Err(FrameError::TooLong { total, limit });
    }
    // The shortest content is a message ID of three octets and an operation tag.
    if outer.value < 4 {
        return Err(FrameError::NoOperation);
    }
    let Some(&id_tag) = bytes.get(start) else { return Ok(None) };
    if id_tag != element::INTEGER {
        return Err(FrameError::BadMessageId);
    }
    let Some(id_length) = element::read_length(&bytes[start + 1..])? else { return Ok(None) };
    if id_length.value > 4 || (id_length.value == 0 && ids == MessageIds::OfTheRfc) {
        return Err(FrameError::BadMessageId);
    }
    let id_start = start + 1 + id_length.octets;
    let op_offset = id_start + id_length.value;
    if op_offset >= total {
        return Err(FrameError::NoOperation);
    }
    let (Some(id), Some(&op)) = (bytes.get(id_start..op_offset), bytes.get(op_offset)) else { return Ok(None) };
    let message_id = element::integer(id).unwrap_or(0);
    if message_id < 0 && ids == MessageIds::OfTheRfc {
        return Err(FrameError::BadMessageId);
    }
    Ok(Some(Peek { total, message_id: message_id.cast_unsigned(), op, op_offset }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unbind(id: u8) -> Vec<u8> {
        vec![0x30, 5, 2, 1, id, 0x42, 0]
    }

    #[test]
    fn an_incomplete_header_reports_that_more_bytes_are_needed() {
        let message = unbind(7);
        for end in 0..6 {
            assert_eq!(peek(&message[..end], 100), Ok(None), "{end}");
        }
        assert_eq!(peek(&message, 100), Ok(Some(Peek { total: 7, message_id: 7, op: 0x42, op_offset: 5 })));
    }

    #[test]
    fn oversized_messages_and_invalid_headers_are_rejected() {
        assert_eq!(peek(b"GET / HTTP/1.1", 100), Err(FrameError::NotASequence { found: b'G' }));
        assert_eq!(peek(&[0x30, 0x82, 1, 0], 100), Err(FrameError::TooLong { total: 260, limit: 100 }));
        assert_eq!(peek(&[0x30, 0x80], 100), Err(FrameError::Element(ElementError::IndefiniteLength)));
        assert_eq!(peek(&[0x30, 5, 2, 1, 0xFF, 0x42, 0], 100), Err(FrameError::BadMessageId));
        assert_eq!(peek_tolerant(&[0x30, 9, 2, 5, 0, 0, 0, 0, 1, 0x42, 0], 100), Err(FrameError::BadMessageId));
        assert_eq!(peek(&[0x30, 3, 2, 1, 1], 100), Err(FrameError::NoOperation));
        assert_eq!(peek(&[0x30, 4, 2, 2, 1, 1], 100), Err(FrameError::NoOperation));
    }

    #[test]
    fn the_fast_path_and_the_general_parser_agree() {
        let tail = [0x42, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        let lengths: [&[u8]; 9] =
            [&[3], &[4], &[5], &[0x7F], &[0x81, 200], &[0x82, 1, 0], &[0x83, 0, 1, 0], &[0x84, 0, 0, 0, 30], &[0x80]];
        let ids: [&[u8]; 9] = [
            &[2, 1, 5],
            &[2, 1, 0],
            &[2, 1, 0xFF],
            &[2, 2, 1, 0],
            &[2, 4, 0x7F, 0xFF, 0xFF, 0xFF],
            &[2, 4, 0x80, 0, 0, 0],
            &[2, 0],
            &[2, 5, 0, 0, 0, 0, 1],
            &[4, 1, 5],
        ];
        for (length, id) in lengths.iter().flat_map(|length| ids.iter().map(move |id| (length, id))) {
            let message = [&[0x30], *length, *id, &tail].concat();
            assert_eq!(peek(&message, 1_000), peek_any(&message, 1_000, MessageIds::OfTheRfc), "{length:x?} {id:x?}");
            assert_eq!(peek(&message, 30), peek_any(&message, 30, MessageIds::OfTheRfc), "{length:x?} {id:x?}");
        }
    }

    #[test]
    fn a_header_with_long_form_lengths_fits_into_peek_max_octets() {
        let message = [0x30, 0x84, 0, 0, 0, 13, 2, 0x84, 0, 0, 0, 4, 0x7F, 0xFF, 0xFF, 0xFF, 0x42, 0, 0];
        let peeked = peek(&message[..PEEK_MAX_OCTETS], 100).unwrap().unwrap();
        assert_eq!(peeked.message_id, i32::MAX as u32);
        assert_eq!(peeked.op, 0x42);
    }
}
