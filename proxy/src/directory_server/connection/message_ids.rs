//! Chooses the message IDs on a connection that successive clients use. Does no I/O.
//!
//! Nearly every client gives its bind the ID 1. OpenDJ cleans up a request only after it has sent the answer, and if
//! the next request has the same ID by then, the next request is never answered.

use crate::codec::frame::{self, Peek};
use crate::codec::{edit, element};

/// The proxy's own IDs are far above those of clients, so that a client's next request does not repeat one.
pub(super) const FIRST_OWN_ID: u32 = 1 << 29;
const LAST_OWN_ID: u32 = 1 << 30;
/// Active Directory writes every length with four octets.
const FOUR_OCTET_LENGTH: u8 = 0x84;

#[derive(Debug, Default)]
pub struct MessageIds {
    last: u32,
    last_of_client: u32,
    last_own: u32,
}

impl MessageIds {
    pub fn next_own(&mut self) -> u32 {
        let is_in_range = (FIRST_OWN_ID..LAST_OWN_ID).contains(&self.last_own);
        self.note_own(if is_in_range { self.last_own + 1 } else { FIRST_OWN_ID });
        self.last_own
    }

    pub fn note_own(&mut self, id: u32) {
        (self.last, self.last_own) = (id, id);
    }

    /// Notes a request that is sent with the client's ID.
    pub fn note_forwarded(&mut self, id: u32) {
        (self.last, self.last_of_client) = (id, id);
    }

    /// Returns the ID with which a bind is sent: the client's ID, if it is higher than the IDs already used on this
    /// connection.
    ///
    /// An ID of 0 or a negative ID is also kept, because only the directory knows whether it accepts those.
    pub fn for_bind(&mut self, id: u32) -> u32 {
        if id.cast_signed() > 0 && (id <= self.last_of_client || id >= FIRST_OWN_ID) {
            return self.next_own();
        }
        self.note_forwarded(id);
        id
    }

    pub fn was_just_used(&self, id: u32) -> bool {
        id == self.last
    }
}

/// Appends `request` to `out` with another message ID.
pub(super) fn put_renumbered(out: &mut Vec<u8>, request: &[u8], id: u32) {
    let peek = frame::peek_tolerant(request, usize::MAX).ok().flatten();
    if let Some(rest) = peek.and_then(|peek| request.get(peek.op_offset..)) {
        edit::put_message_header(out, id, rest.len());
        out.extend_from_slice(rest);
    }
}

/// Restores the client's message ID in a complete response, encoded as the directory would have encoded it.
pub(super) fn restore(answer: &mut Vec<u8>, peek: &mut Peek, id: u32) {
    let rest = peek.total - peek.op_offset;
    // The usual answer is rewritten in place. A success under the proxy's ID begins `30 0F 02 04 20 00 00 00`, and the
    // client that sent ID 1 gets `30 0C 02 01 01`. That needs an ID and a length (3 + `rest`) below 0x80, or the client
    // would read a negative ID or the start of a long length. Active Directory's `30 84 ...` takes the slow path, so
    // that the client gets the same bytes as on a direct connection.
    if id < 0x80 && rest < 0x7D && answer[1] < 0x80 && peek.op_offset >= 5 {
        answer[1..5].copy_from_slice(&[3 + rest as u8, element::INTEGER, 1, id as u8]);
        answer.copy_within(peek.op_offset.., 5);
        answer.truncate(5 + rest);
    } else {
        let header = header_like(answer[1], id, rest);
        answer.splice(..peek.op_offset, header);
    }
    *peek = Peek { total: answer.len(), message_id: id, op: peek.op, op_offset: answer.len() - rest };
}

#[cold]
fn header_like(length_form: u8, id: u32, rest: usize) -> Vec<u8> {
    let mut header = Vec::new();
    if length_form == FOUR_OCTET_LENGTH {
        edit::put_message_header(&mut header, id, 0);
        let length = u32::try_from(header.len() - 2 + rest).unwrap_or(u32::MAX);
        header.splice(1..2, [FOUR_OCTET_LENGTH].into_iter().chain(length.to_be_bytes()));
    } else {
        edit::put_message_header(&mut header, id, rest);
    }
    header
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::build;

    #[test]
    fn a_bind_is_renumbered_unless_its_message_id_exceeds_the_earlier_ids_on_the_connection() {
        let (mut ids, own) = (MessageIds::default(), FIRST_OWN_ID);
        assert_eq!([1, 1, 1, 2, 2, own + 2].map(|id| ids.for_bind(id)), [1, own, own + 1, 2, own + 2, own + 3]);
        ids.note_forwarded(7);
        assert_eq!([7, 8, 0, u32::MAX].map(|id| ids.for_bind(id)), [own + 4, 8, 0, u32::MAX]);
        ids.note_own(LAST_OWN_ID);
        assert_eq!(ids.next_own(), own);
    }

    #[test]
    fn a_message_is_the_same_after_it_was_renumbered_and_restored() {
        for id in [1, 127, 128, 70_000, i32::MAX as u32] {
            for length in 0..300 {
                let (message, mut sent) = (build::simple_bind(id, "", &vec![b'x'; length]), Vec::new());
                put_renumbered(&mut sent, &message, FIRST_OWN_ID);
                let mut peek = frame::peek(&sent, usize::MAX).unwrap().unwrap();
                assert_eq!((peek.message_id, peek.total), (FIRST_OWN_ID, sent.len()));
                restore(&mut sent, &mut peek, id);
                assert_eq!((Some(peek), &sent), (frame::peek(&message, usize::MAX).unwrap(), &message));
            }
        }
    }

    #[test]
    fn renumbering_preserves_a_four_octet_length_encoding() {
        let mut answer = vec![0x30, 0x84, 0, 0, 0, 8, 2, 4, 0x20, 0, 0, 0, 0x61, 0];
        let mut peek = frame::peek(&answer, usize::MAX).unwrap().unwrap();
        restore(&mut answer, &mut peek, 1);
        assert_eq!(answer, [0x30, 0x84, 0, 0, 0, 5, 2, 1, 1, 0x61, 0]);
    }
}
