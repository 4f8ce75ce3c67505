//! Encodes the answers to searches, and the changes that remove them.

use std::sync::Arc;

use super::facts::tick;
use super::reader::{FrameReader, fields, flag, short};
use super::{DecodeError, EncodeError};
use crate::search_cache::update::{
    Answer, Bucket, CacheQuery, Change, ChangeScope, Key, MAX_SHARED_BYTES, RuleSetId, SearchUpdate,
};

const FLUSHED_ALL: u8 = 0;
const FLUSHED_NAME: u8 = 1;
const WRITTEN: u8 = 2;

pub(super) fn put_change(out: &mut Vec<u8>, change: &Change) -> Result<(), EncodeError> {
    let Change { rule_set, scope, until } = change;
    let (kind, value) = match *scope {
        ChangeScope::FlushedAll => (FLUSHED_ALL, 0),
        ChangeScope::FlushedName(Bucket(name)) => (FLUSHED_NAME, name.into()),
        ChangeScope::Written(rules) => (WRITTEN, rules),
    };
    fields(out, &[&rule_set.0.to_le_bytes(), &until.0.to_le_bytes(), &[kind], &value.to_le_bytes()])
}

pub(super) fn change(reader: &mut FrameReader<'_>) -> Result<SearchUpdate, DecodeError> {
    let (rule_set, until) = (RuleSetId(reader.u64()?), tick(reader.u64()?));
    let scope = match (reader.u8()?, reader.u64()?) {
        (FLUSHED_NAME, name) => {
            u16::try_from(name).map_or(ChangeScope::FlushedAll, |name| ChangeScope::FlushedName(Bucket(name)))
        }
        (WRITTEN, rules) => ChangeScope::Written(rules),
        // For an unknown kind of change from a later version, clearing the whole search cache is always safe.
        _ => ChangeScope::FlushedAll,
    };
    Ok(SearchUpdate::Changed(Change { rule_set, scope, until }))
}

pub(super) fn put_answer(out: &mut Vec<u8>, answer: &Answer) -> Result<(), EncodeError> {
    let Answer { question, began, expires, octets } = answer;
    let CacheQuery { rule_set, key, rule, depends_on_everything, identity, base } = question;
    if octets.len() > MAX_SHARED_BYTES {
        return Err(EncodeError::TooLong);
    }
    fields(out, &[&rule_set.0.to_le_bytes(), &key.0.to_le_bytes(), &[*rule, u8::from(*depends_on_everything)]])?;
    fields(out, &[&identity.0.to_le_bytes(), &base.0.to_le_bytes()])?;
    fields(out, &[&began.0.to_le_bytes(), &expires.0.to_le_bytes(), &short(octets.len())?.to_le_bytes(), octets])
}

/// The search cache validates the LDAP messages in the search result before it keeps them.
pub(super) fn answer(reader: &mut FrameReader<'_>) -> Result<SearchUpdate, DecodeError> {
    // In the order on the wire.
    let question = CacheQuery {
        rule_set: RuleSetId(reader.u64()?),
        key: Key(u128::from_le_bytes(reader.array()?)),
        rule: reader.u8()?,
        depends_on_everything: flag(reader)?,
        identity: Bucket(reader.u16()?),
        base: Bucket(reader.u16()?),
    };
    let (began, expires, length) = (tick(reader.u64()?), tick(reader.u64()?), usize::from(reader.u16()?));
    if length > MAX_SHARED_BYTES {
        return Err(DecodeError::Value("answer length"));
    }
    Ok(SearchUpdate::Answered(Arc::new(Answer { question, began, expires, octets: reader.take(length)?.into() })))
}
