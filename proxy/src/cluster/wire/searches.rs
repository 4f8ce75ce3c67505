//! Encodes the answers to searches, and the changes that remove them.

use std::sync::Arc;

use crate::search_cache::news::{Answer, Bucket, Change, Key, MAX_SHARED_BYTES, News, Question, Reach, TermsId};

use super::facts::tick;
use super::octets::{Octets, fields, flag, short};
use super::{DecodeError, EncodeError};

const FLUSHED_ALL: u8 = 0;
const FLUSHED_NAME: u8 = 1;
const WRITTEN: u8 = 2;

pub(super) fn put_change(out: &mut Vec<u8>, change: &Change) -> Result<(), EncodeError> {
    let Change { terms, reach, until } = change;
    let (kind, value) = match *reach {
        Reach::FlushedAll => (FLUSHED_ALL, 0),
        Reach::FlushedName(Bucket(name)) => (FLUSHED_NAME, name.into()),
        Reach::Written(rules) => (WRITTEN, rules),
    };
    fields(out, &[&terms.0.to_le_bytes(), &until.0.to_le_bytes(), &[kind], &value.to_le_bytes()])
}

pub(super) fn change(octets: &mut Octets<'_>) -> Result<News, DecodeError> {
    let (terms, until) = (TermsId(octets.u64()?), tick(octets.u64()?));
    let reach = match (octets.u8()?, octets.u64()?) {
        (FLUSHED_NAME, name) => u16::try_from(name).map_or(Reach::FlushedAll, |name| Reach::FlushedName(Bucket(name))),
        (WRITTEN, rules) => Reach::Written(rules),
        // Removing everything is also right for a kind of a later version.
        _ => Reach::FlushedAll,
    };
    Ok(News::Changed(Change { terms, reach, until }))
}

pub(super) fn put_answer(out: &mut Vec<u8>, answer: &Answer) -> Result<(), EncodeError> {
    let Answer { question, began, expires, octets } = answer;
    let Question { terms, key, rule, depends_on_everything, identity, base } = question;
    if octets.len() > MAX_SHARED_BYTES {
        return Err(EncodeError::TooLong);
    }
    fields(out, &[&terms.0.to_le_bytes(), &key.0.to_le_bytes(), &[*rule, u8::from(*depends_on_everything)]])?;
    fields(out, &[&identity.0.to_le_bytes(), &base.0.to_le_bytes()])?;
    fields(out, &[&began.0.to_le_bytes(), &expires.0.to_le_bytes(), &short(octets.len())?.to_le_bytes(), octets])
}

/// The cache checks the messages in the answer before it keeps them.
pub(super) fn answer(octets: &mut Octets<'_>) -> Result<News, DecodeError> {
    // In the order on the wire.
    let question = Question {
        terms: TermsId(octets.u64()?),
        key: Key(u128::from_le_bytes(octets.array()?)),
        rule: octets.u8()?,
        depends_on_everything: flag(octets)?,
        identity: Bucket(octets.u16()?),
        base: Bucket(octets.u16()?),
    };
    let (began, expires, length) = (tick(octets.u64()?), tick(octets.u64()?), usize::from(octets.u16()?));
    if length > MAX_SHARED_BYTES {
        return Err(DecodeError::Value("answer length"));
    }
    Ok(News::Answered(Arc::new(Answer { question, began, expires, octets: octets.take(length)?.into() })))
}
