//! Changes the controls of a message and keeps everything else byte for byte.

use std::ops::Range;

use crate::control::{self, Control, Controls};
use crate::element::{self, ElementError};
use crate::frame::{self, Peek};
use crate::oid;

/// Adds a passwordPolicyRequest control: not critical, because 389 DS rejects a critical one, and without a value,
/// because OpenLDAP rejects a value.
///
/// # Errors
/// [`ElementError`] if the controls cannot be read. Forward the message unchanged then.
pub fn add_password_policy_request(frame: &[u8], peek: &Peek) -> Result<Vec<u8>, ElementError> {
    add_control(frame, peek, &control::encoded(oid::PASSWORD_POLICY, None), |_| true)
}

/// Adds an encoded control, in place of those with the same object identifier.
///
/// # Errors
/// [`ElementError`] if the controls cannot be read. Forward the message unchanged then.
pub fn with_control(frame: &[u8], peek: &Peek, oid: &[u8], control: &[u8]) -> Result<Vec<u8>, ElementError> {
    add_control(frame, peek, control, |other| other.oid != oid)
}

/// Does the same as [`with_control`] within `frame`, so that a large message is not copied.
///
/// # Errors
/// [`ElementError`] if the controls cannot be read. The message is unchanged then.
pub fn put_control(frame: &mut Vec<u8>, peek: &Peek, oid: &[u8], control: &[u8]) -> Result<(), ElementError> {
    let (operation, controls) = split(frame, peek)?;
    let field = peek.op_offset + operation.len();
    let header = element::take(&mut &frame[field..peek.total]).map_or(0, |it| it.whole.len() - it.body.len());
    let (mut kept, mut at) = (Vec::<Range<usize>>::new(), field + header);
    for other in controls.iter() {
        let end = at + other.whole.len();
        match kept.last_mut() {
            _ if other.oid == oid => {}
            Some(last) if last.end == at => last.end = end,
            Some(_) | None => kept.push(at..end),
        }
        at = end;
    }
    let mut end = field;
    for range in kept {
        frame.copy_within(range.clone(), end);
        end += range.len();
    }
    frame.truncate(end);
    frame.extend_from_slice(control);
    let mut header = Vec::new();
    element::put_header(&mut header, control::CONTROLS_TAG, frame.len() - field);
    frame.splice(field..field, header.drain(..));
    put_message_header(&mut header, peek.message_id, frame.len() - peek.op_offset);
    frame.splice(..peek.op_offset, header);
    Ok(())
}

fn add_control(
    frame: &[u8],
    peek: &Peek,
    control: &[u8],
    stays: impl Fn(&Control<'_>) -> bool + Clone,
) -> Result<Vec<u8>, ElementError> {
    let (operation, controls) = split(frame, peek)?;
    let others = controls.iter().filter(stays).map(|other| other.whole);
    Ok(assemble(peek.message_id, operation, others.chain([control])))
}

/// Removes the passwordPolicyResponse controls.
pub fn strip_password_policy_response(frame: &[u8], peek: &Peek) -> Result<Vec<u8>, ElementError> {
    let (operation, controls) = split(frame, peek)?;
    let kept = controls.iter().filter(|control| control.oid != oid::PASSWORD_POLICY).map(|control| control.whole);
    Ok(assemble(peek.message_id, operation, kept))
}

/// Returns true if the message has this control, and false if its controls cannot be read.
pub fn has_control(frame: &[u8], peek: &Peek, oid: &[u8]) -> bool {
    split(frame, peek).is_ok_and(|(_, controls)| controls.find(oid).is_some())
}

/// Builds a message from an encoded operation and encoded controls.
pub fn assemble<'a>(message_id: u32, operation: &[u8], controls: impl Iterator<Item = &'a [u8]> + Clone) -> Vec<u8> {
    let mut out = Vec::new();
    assemble_into(&mut out, message_id, operation, controls);
    out
}

/// Appends a message to `out`. Cached answers get the message ID of the new request this way.
pub fn assemble_into<'a>(
    out: &mut Vec<u8>,
    message_id: u32,
    operation: &[u8],
    controls: impl Iterator<Item = &'a [u8]> + Clone,
) {
    let controls_len: usize = controls.clone().map(<[u8]>::len).sum();
    let controls_field = if controls_len == 0 { 0 } else { element::header_len(controls_len) + controls_len };
    let rest = operation.len() + controls_field;
    out.reserve(frame::PEEK_MAX_OCTETS + rest);
    put_message_header(out, message_id, rest);
    out.extend_from_slice(operation);
    if controls_len > 0 {
        element::put_header(out, crate::control::CONTROLS_TAG, controls_len);
        for control in controls {
            out.extend_from_slice(control);
        }
    }
}

/// Appends the start of a message, up to its operation. `rest` is the length of the operation and the controls.
#[inline]
pub fn put_message_header(out: &mut Vec<u8>, message_id: u32, rest: usize) {
    // The shortest encoding that keeps the sign, which is the top bit of the first octet.
    let magnitude = message_id ^ (message_id.cast_signed() >> 31).cast_unsigned();
    let octets = (u32::BITS - magnitude.leading_zeros()) as usize / 8 + 1;
    element::put_header(out, element::SEQUENCE, 2 + octets + rest);
    // Append all four bytes and cut off the surplus: a copy of a fixed length needs no call of `memcpy`, and this runs
    // three times for each search on a shared connection.
    let [a, b, c, d] = (message_id << (8 * (4 - octets))).to_be_bytes();
    out.extend_from_slice(&[element::INTEGER, octets as u8, a, b, c, d]);
    out.truncate(out.len() - (4 - octets));
}

/// Returns the encoded operation and the controls of a message.
#[inline]
pub fn split<'a>(frame: &'a [u8], peek: &Peek) -> Result<(&'a [u8], Controls<'a>), ElementError> {
    let mut rest = frame.get(peek.op_offset..peek.total).ok_or(ElementError::Truncated)?;
    let operation = element::take(&mut rest)?.whole;
    let controls = if rest.is_empty() {
        Controls::default()
    } else {
        Controls::parse(element::expect(&mut rest, crate::control::CONTROLS_TAG)?.body)?
    };
    Ok((operation, controls))
}

/// Returns the controls without the password policy, for a client that did not ask for it.
pub fn without_password_policy<'a>(controls: Controls<'a>) -> impl Iterator<Item = Control<'a>> {
    controls.iter().filter(|control| control.oid != oid::PASSWORD_POLICY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{bind_request, build};

    #[test]
    fn the_password_policy_control_can_be_added_and_removed() {
        let bytes = build::simple_bind(300, "cn=a", b"p");
        let peek = frame::peek(&bytes, 1000).unwrap().unwrap();
        let with = add_password_policy_request(&bytes, &peek).unwrap();
        let with_peek = frame::peek(&with, 1000).unwrap().unwrap();
        assert_eq!(with_peek.total, with.len());
        assert_eq!(with_peek.message_id, 300);
        let bind = bind_request::parse(&with, &with_peek).unwrap();
        let control = bind.controls.find(oid::PASSWORD_POLICY).unwrap();
        assert!(!control.critical && control.value.is_none());
        assert_eq!(strip_password_policy_response(&with, &with_peek).unwrap(), bytes);
    }

    #[test]
    fn a_new_control_replaces_existing_controls_with_the_same_oid() {
        let bytes = build::simple_bind(1, "cn=a", b"p");
        let changed = |frame: &[u8], address: &str| {
            let control = control::session_tracking(address, "plain");
            let peek = frame::peek(frame, 1000).unwrap().unwrap();
            with_control(frame, &peek, oid::SESSION_TRACKING, &control).unwrap()
        };
        assert_eq!(changed(&changed(&bytes, "192.0.2.1"), "192.0.2.7"), changed(&bytes, "192.0.2.7"));
    }

    #[test]
    fn a_negative_message_id_is_written_back_unchanged() {
        for id in [&[0x80][..], &[0xFF], &[0x80, 0], &[0x80, 0, 0, 1]] {
            let message = [&[0x30, 4 + id.len() as u8, 2, id.len() as u8], id, &[0x42, 0]].concat();
            let id = frame::peek_tolerant(&message, 100).unwrap().unwrap().message_id;
            assert_eq!(assemble(id, &[0x42, 0], std::iter::empty()), message);
            assert_eq!(frame::peek_tolerant(&build::bind_response(id, 49, ""), 100).unwrap().unwrap().message_id, id);
            assert!(build::abandon(1, id).ends_with(&message[3..message.len() - 2]));
        }
    }

    #[test]
    fn message_ids_are_minimal_and_positive() {
        for id in [1, 127, 128, 255, 256, 32_767, 32_768, 8_388_608, 2_147_483_647] {
            let bytes = assemble(id, &[0x42, 0], std::iter::empty());
            let peek = frame::peek(&bytes, 100).unwrap().unwrap();
            assert_eq!(peek.message_id, id);
            assert_eq!(peek.total, bytes.len());
        }
    }
}
