//! Encodes messages as `u32 length of the rest | u8 kind | u8 flags | body`, little endian.
//!
//! The format is written by hand, so that members of different versions understand each other: a body may be longer
//! than this version knows, records carry their size, a kind with bit 7 set may be skipped, and unknown flags are
//! ignored. `tests/golden/cluster-v1` pins it.
//!
//! Nothing here trusts the sender: every length is checked before anything is allocated for it, and a cached directory
//! response is parsed again to check that it really is one.

mod body;
mod events;
mod facts;
mod introductions;
mod member;
mod reader;
mod searches;
mod tree;

use super::message::Message;
use crate::store::fact::Fact;
use crate::store::verdict::VerdictError;

/// The longest frame, without its length field.
pub const MAX_FRAME_BYTES: usize = 262_144;
/// The longest frame of gossiped cache entries. A longer one would delay the messages behind it.
pub const MAX_PUSH_BYTES: usize = 65_536;
/// The longest query or reply of the admin API.
pub const MAX_QUERY_BYTES: usize = 200 * 1024;
/// The maximum number of members that are read from one list of introductions.
pub const MAX_INTRODUCTIONS: usize = 256;

/// The size of a frame's length field.
pub const LENGTH_FIELD_BYTES: usize = 4;
/// The size of kind and flags.
const HEADER_BYTES: usize = 2;
/// Message kinds with this bit may be skipped by members that do not know them.
const OPTIONAL: u8 = 0x80;
/// The bytes in a frame of cache entries besides the entries themselves: length, kind, flags, `sent`, and `next` of a
/// snapshot.
const FACTS_OVERHEAD_BYTES: usize = LENGTH_FIELD_BYTES + HEADER_BYTES + 8 + 9;

/// A message could not be encoded. Nothing was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// See [`facts_that_fit`].
    #[error("the message is longer than a frame of {MAX_FRAME_BYTES} bytes")]
    TooLong,
    /// The name of the cluster or of a member is too long.
    #[error("a name is longer than {} bytes", reader::MAX_TEXT_BYTES)]
    LongText,
    /// See [`crate::store::Verdict::fits_in_message`].
    #[error("the verdict of a failure is too long, or not a refusal")]
    Verdict,
    /// [`Message::Unknown`] is only ever received.
    #[error("the message is of a kind that this version does not know")]
    Unknown,
}

/// A frame could not be decoded. The connection has to be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Longer than [`MAX_FRAME_BYTES`], or too short for kind and flags.
    #[error("the frame has {0} bytes; allowed are {HEADER_BYTES} to {MAX_FRAME_BYTES}")]
    Length(usize),
    #[error("the frame ends in the middle of its message")]
    Truncated,
    /// The message kind is unknown, and not marked as one that may be skipped.
    #[error("unknown message kind {0:#04x}")]
    Kind(u8),
    /// A record is shorter than in any protocol version.
    #[error("the records have {size} bytes but need {needed}")]
    ShortRecord { size: usize, needed: usize },
    /// A field has a value that is not allowed.
    #[error("invalid {0}")]
    Value(&'static str),
    #[error(transparent)]
    Verdict(#[from] VerdictError),
}

/// Appends `message` as one frame. After an error, `out` is unchanged.
///
/// A directory response that cannot be sent to other members ([`crate::store::Verdict::fits_in_message`]) is replaced:
/// `Concluded` reports that the attempt got no answer, and `Answer` carries `Free`. No member records the response, so
/// every member may ask the directory itself.
pub fn encode(message: &Message, out: &mut Vec<u8>) -> Result<(), EncodeError> {
    let start = out.len();
    out.extend_from_slice(&[0; LENGTH_FIELD_BYTES]);
    let written = body::put(message, out).and_then(|()| {
        let length = out.len() - start - LENGTH_FIELD_BYTES;
        if length > MAX_FRAME_BYTES {
            return Err(EncodeError::TooLong);
        }
        let length = u32::try_from(length).map_err(|_| EncodeError::TooLong)?;
        out[start..start + LENGTH_FIELD_BYTES].copy_from_slice(&length.to_le_bytes());
        Ok(())
    });
    if written.is_err() {
        out.truncate(start);
    }
    written
}

/// Returns how many of `facts`, from the first on, fit a frame of `budget` bytes. At least one if there are any,
/// because one cache entry never takes more than about 4,200 bytes.
pub fn facts_that_fit(facts: &[Fact], budget: usize) -> usize {
    let budget = budget.min(MAX_FRAME_BYTES + LENGTH_FIELD_BYTES).saturating_sub(FACTS_OVERHEAD_BYTES);
    facts::that_fit(facts, budget).max(facts.len().min(1))
}

/// Returns the length of the first frame in `buffer`, with its length field; `None` if `buffer` is too short to tell.
/// [`decode`] expects the frame without the first [`LENGTH_FIELD_BYTES`].
///
/// A frame that is too long is an error before a buffer is allocated for it.
pub fn frame_length(buffer: &[u8]) -> Result<Option<usize>, DecodeError> {
    let Some(length) = buffer.first_chunk::<LENGTH_FIELD_BYTES>() else { return Ok(None) };
    let length = u32::from_le_bytes(*length) as usize;
    if !(HEADER_BYTES..=MAX_FRAME_BYTES).contains(&length) {
        return Err(DecodeError::Length(length));
    }
    Ok(Some(LENGTH_FIELD_BYTES + length))
}

/// Decodes one complete frame without its length field.
///
/// TTLs are read in the sender's cluster time, to which this member's clock is aligned. Times are not checked for
/// plausibility here, only limited to 557 years.
pub fn decode(frame: &[u8]) -> Result<Message, DecodeError> {
    if frame.len() > MAX_FRAME_BYTES {
        return Err(DecodeError::Length(frame.len()));
    }
    body::read(frame)
}
