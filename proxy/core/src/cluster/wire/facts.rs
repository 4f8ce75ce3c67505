//! Encodes cache entries (facts): a table of the distinct directory responses (verdicts), then *runs*, which are
//! sequences of records of one kind.
//!
//! ```text
//! u16 verdicts | each: u16 length, bytes | u16 runs | each: u8 kind, u16 record size, u16 records, records
//! ```
//! The order of the entries is kept. A run whose kind has bit 7 set may be skipped by members that do not know it.

use std::collections::HashMap;
use std::sync::Arc;

use super::reader::{FrameReader, part, put_records, short};
use super::{DecodeError, EncodeError, OPTIONAL, events};
use crate::account::PasswordVersion;
use crate::store::EventTime;
use crate::store::fact::{Fact, FailureFact, NameFacts, Stamp, Success};
use crate::store::key::{Digest, NameKey};
use crate::store::verdict::Verdict;
use crate::time::Tick;

/// A failure's fields, in bytes: name 16, digest 16, timestamp and origin 8, remaining TTL 8 (signed), index of the
/// directory's response 2, TTL level 1, password version 8.
const FAILURE_BYTES: usize = 59;
/// The fields of a name's entry, in bytes: name 16, two successes (digest 16, time 8), when its failures were cleared
/// 8, when its last known-good password ended 8, when the failures of all passwords but one were cleared 8, that one
/// password 16.
const NAME_BYTES: usize = 104;
/// A flush of everything: its time.
const FLUSHED_ALL_BYTES: usize = 8;

/// The kinds of records. Consecutive records of one kind are encoded together, under one header.
const FAILURES: u8 = 1;
const NAMES: u8 = 2;
const FLUSHES: u8 = 3;
const EVENTS: u8 = OPTIONAL | 0x10;

/// The header of a sequence of records of one kind: the kind, the record size, and the count.
const RUN_HEADER_BYTES: usize = 5;

/// The latest valid tick: the most that a [`Stamp`] can hold. Later ones are cut to it, so that no sum of ticks
/// overflows.
const MAX_TICK: u64 = (1 << 44) - 1;

/// Converts a timestamp that another member sent, and limits it to the latest valid one.
pub(super) fn tick(number: u64) -> Tick {
    Tick(number.min(MAX_TICK))
}

fn event_time(number: u64) -> EventTime {
    number.checked_sub(1).map_or(EventTime::NEVER, |at| EventTime::at(tick(at)))
}

fn event_time_bits(event_time: EventTime) -> u64 {
    event_time.tick().map_or(0, |at| at.0.saturating_add(1))
}

/// Returns the remaining TTL at `sent`; negative if it is over.
fn remaining(expires: Tick, sent: Tick) -> i64 {
    // Only a bug could give a tick more than 44 bits. It must not turn into a long TTL.
    let signed = |tick: Tick| tick.0.min(MAX_TICK) as i64;
    signed(expires) - signed(sent)
}

fn expires(remaining: i64, sent: Tick) -> Tick {
    let longest = MAX_TICK as i64;
    tick(sent.0.saturating_add_signed(remaining.clamp(-longest, longest)))
}

fn kind(fact: &Fact) -> (u8, usize) {
    match fact {
        Fact::Failure(_) => (FAILURES, FAILURE_BYTES),
        Fact::Name(_) => (NAMES, NAME_BYTES),
        Fact::FlushedAll(_) => (FLUSHES, FLUSHED_ALL_BYTES),
        Fact::Account(_) => (EVENTS, events::RECORD_BYTES),
    }
}

/// Returns how many of `facts`, from the first on, take at most `budget` bytes, including the table of directory
/// responses.
pub(super) fn that_fit(facts: &[Fact], budget: usize) -> usize {
    let mut table = VerdictTable::default();
    let mut bytes = 2 + 2;
    let mut previous = 0;
    for (position, fact) in facts.iter().enumerate() {
        let (kind, size) = kind(fact);
        bytes += size + if kind == previous { 0 } else { RUN_HEADER_BYTES };
        previous = kind;
        if let Fact::Failure(failure) = fact {
            let known = table.verdicts.len();
            table.index_of(&failure.verdict);
            if table.verdicts.len() > known {
                bytes += 2 + failure.verdict.len();
            }
        }
        if bytes > budget {
            return position;
        }
    }
    facts.len()
}

/// The distinct directory responses in a batch of cache entries, in the order of their first use.
#[derive(Default)]
struct VerdictTable<'a> {
    verdicts: Vec<&'a Arc<Verdict>>,
    by_contents: HashMap<&'a Verdict, usize>,
}

/// The number of directory responses that are compared by pointer before hashing. A directory has very few ways to say
/// "wrong password", and cached failures share the allocation.
const VERDICTS_COMPARED_BY_POINTER: usize = 4;

impl<'a> VerdictTable<'a> {
    fn index_of(&mut self, verdict: &'a Arc<Verdict>) -> usize {
        let first = self.verdicts.iter().take(VERDICTS_COMPARED_BY_POINTER);
        if let Some(index) = first.clone().position(|known| Arc::ptr_eq(known, verdict)) {
            return index;
        }
        *self.by_contents.entry(verdict).or_insert_with(|| {
            self.verdicts.push(verdict);
            self.verdicts.len() - 1
        })
    }
}

pub(super) fn put(out: &mut Vec<u8>, sent: Tick, facts: &[Fact]) -> Result<(), EncodeError> {
    let mut table = VerdictTable::default();
    let mut indices = Vec::with_capacity(facts.len());
    for fact in facts {
        if let Fact::Failure(failure) = fact {
            indices.push(short(table.index_of(&failure.verdict))?);
        }
    }
    out.extend_from_slice(&short(table.verdicts.len())?.to_le_bytes());
    for verdict in table.verdicts {
        put_verdict(out, verdict)?;
    }
    let runs = facts.chunk_by(|one, next| kind(one).0 == kind(next).0);
    out.extend_from_slice(&short(runs.clone().count())?.to_le_bytes());
    let mut indices = indices.into_iter();
    for run in runs {
        let Some((kind, size)) = run.first().map(kind) else { continue };
        out.push(kind);
        put_records(out, size, run.len())?;
        out.reserve(size * run.len());
        for fact in run {
            match fact {
                // The directory response of every failure has an index in the table.
                Fact::Failure(failure) => {
                    put_failure(out, sent, failure, indices.next().ok_or(EncodeError::TooLong)?);
                }
                Fact::Name(name) => put_name(out, name),
                Fact::FlushedAll(at) => out.extend_from_slice(&event_time_bits(*at).to_le_bytes()),
                Fact::Account(fact) => events::put(out, fact),
            }
        }
    }
    Ok(())
}

fn put_failure(out: &mut Vec<u8>, sent: Tick, failure: &FailureFact, verdict_index: u16) {
    let FailureFact { name, digest, stamp, expires, level, password_version, verdict: _ } = failure;
    let mut record = [0; FAILURE_BYTES];
    record[..16].copy_from_slice(&name.0);
    record[16..32].copy_from_slice(&digest.0);
    record[32..40].copy_from_slice(&stamp.bits().to_le_bytes());
    record[40..48].copy_from_slice(&remaining(*expires, sent).to_le_bytes());
    record[48..50].copy_from_slice(&verdict_index.to_le_bytes());
    record[50] = *level;
    record[51..].copy_from_slice(&password_version.map_or(0, PasswordVersion::bits).to_le_bytes());
    out.extend_from_slice(&record);
}

fn put_name(out: &mut Vec<u8>, facts: &NameFacts) {
    let NameFacts { name, successes: [last, before], purged, last_good_ended, others_purged, others_except } = facts;
    let mut record = [0; NAME_BYTES];
    record[..16].copy_from_slice(&name.0);
    record[16..32].copy_from_slice(last.digest.octets());
    record[32..40].copy_from_slice(&event_time_bits(last.at).to_le_bytes());
    record[40..56].copy_from_slice(before.digest.octets());
    record[56..64].copy_from_slice(&event_time_bits(before.at).to_le_bytes());
    record[64..72].copy_from_slice(&event_time_bits(*purged).to_le_bytes());
    record[72..80].copy_from_slice(&event_time_bits(*last_good_ended).to_le_bytes());
    record[80..88].copy_from_slice(&event_time_bits(*others_purged).to_le_bytes());
    record[88..].copy_from_slice(others_except.octets());
    out.extend_from_slice(&record);
}

/// Appends a directory's bind response, preceded by its length.
pub(super) fn put_verdict(out: &mut Vec<u8>, verdict: &Verdict) -> Result<(), EncodeError> {
    if !verdict.fits_in_message() {
        return Err(EncodeError::Verdict);
    }
    out.extend_from_slice(&short(verdict.len())?.to_le_bytes());
    out.extend_from_slice(verdict.octets());
    Ok(())
}

/// Reads a directory's bind response, preceded by its length.
pub(super) fn verdict(reader: &mut FrameReader<'_>) -> Result<Arc<Verdict>, DecodeError> {
    let length = reader.u16()?;
    Ok(Arc::new(Verdict::from_octets(reader.take(length.into())?)?))
}

/// Reads cache entries that were sent at `sent` in cluster time, from which their remaining TTLs count.
pub(super) fn read(reader: &mut FrameReader<'_>, sent: Tick) -> Result<Vec<Fact>, DecodeError> {
    let count = reader.u16()?;
    let mut verdicts = Vec::new();
    for _ in 0..count {
        verdicts.push(verdict(reader)?);
    }
    let runs = reader.u16()?;
    let mut facts = Vec::new();
    for _ in 0..runs {
        match reader.u8()? {
            FAILURES => {
                let records = reader.records::<FAILURE_BYTES>()?;
                facts.reserve(records.len());
                for record in records.iter() {
                    facts.push(Fact::Failure(failure(record, sent, &verdicts)?));
                }
            }
            NAMES => {
                let records = reader.records::<NAME_BYTES>()?;
                facts.reserve(records.len());
                facts.extend(records.iter().map(|record| Fact::Name(name(record))));
            }
            FLUSHES => {
                let records = reader.records::<FLUSHED_ALL_BYTES>()?;
                facts.extend(records.iter().map(|at| Fact::FlushedAll(event_time(u64::from_le_bytes(*at)))));
            }
            EVENTS => {
                let records = reader.records::<{ events::RECORD_BYTES }>()?;
                facts.extend(records.iter().filter_map(|record| events::read(record, tick)).map(Fact::Account));
            }
            kind if kind & OPTIONAL != 0 => reader.skip_records()?,
            _ => return Err(DecodeError::Value("kind of facts")),
        }
    }
    Ok(facts)
}

fn failure(record: &[u8; FAILURE_BYTES], sent: Tick, verdicts: &[Arc<Verdict>]) -> Result<FailureFact, DecodeError> {
    let index = u16::from_le_bytes(part(record, 48));
    Ok(FailureFact {
        name: NameKey(part(record, 0)),
        digest: Digest(part(record, 16)),
        stamp: Stamp::from_bits(u64::from_le_bytes(part(record, 32))),
        expires: expires(i64::from_le_bytes(part(record, 40)), sent),
        level: record[50],
        password_version: PasswordVersion::from_bits(u64::from_le_bytes(part(record, 51))),
        verdict: Arc::clone(verdicts.get(usize::from(index)).ok_or(DecodeError::Value("verdict index"))?),
    })
}

fn name(record: &[u8; NAME_BYTES]) -> NameFacts {
    let event_time_at = |start| event_time(u64::from_le_bytes(part(record, start)));
    NameFacts {
        name: NameKey(part(record, 0)),
        successes: [
            Success { digest: Digest(part(record, 16)).password(), at: event_time_at(32) },
            Success { digest: Digest(part(record, 40)).password(), at: event_time_at(56) },
        ],
        purged: event_time_at(64),
        last_good_ended: event_time_at(72),
        others_purged: event_time_at(80),
        others_except: Digest(part(record, 88)).password(),
    }
}
