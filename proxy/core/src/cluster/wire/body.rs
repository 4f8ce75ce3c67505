//! Every kind of message, field by field. A field never changes its place; new ones are appended.

use super::facts::{self, put_verdict, tick};
use super::member::{hello, keys, phase, phase_code, put_hello, put_keys, refusal, refusal_code};
use super::reader::{FrameReader, fields, flag, option, put_option, put_records};
use super::tree::{MAX_SUMS, checked_child_count, leaves, put_leaves, put_sums, sums};
use super::{DecodeError, EncodeError, MAX_QUERY_BYTES, OPTIONAL, introductions, searches};
use crate::cluster::message::{AskId, KeyId, LeaseAnswer, Message, SyncId};
use crate::search_cache::update::SearchUpdate;
use crate::store::Conclusion;
use crate::store::key::{Digest, NameKey};

const HELLO: u8 = 0x01;
const REFUSED: u8 = 0x02;
const FACTS: u8 = 0x03;
const SNAPSHOT_REQUEST: u8 = 0x04;
const SNAPSHOT_PART: u8 = 0x05;
const COMPARE: u8 = 0x06;
const SAME: u8 = 0x07;
const BRANCHES: u8 = 0x08;
const DESCEND: u8 = 0x09;
const LEAF_SUMS: u8 = 0x0A;
const LEAVES: u8 = 0x0B;
const WANT: u8 = 0x0C;
const ASK: u8 = 0x0D;
const ANSWER: u8 = 0x0E;
const CONCLUDED: u8 = 0x0F;
const WITHDRAW: u8 = 0x10;
const BARRIER: u8 = 0x11;
const PASSED: u8 = 0x12;
const QUERY: u8 = 0x13;
const REPLY: u8 = 0x14;
const PING: u8 = 0x15;
const PONG: u8 = 0x16;
const UPDATE: u8 = 0x17;
const SEARCHES_CHANGED: u8 = OPTIONAL | 0x18;
const SEARCH_ANSWERED: u8 = OPTIONAL | 0x19;
const INTRODUCTIONS: u8 = OPTIONAL | 0x1A;

/// No flag has a meaning yet.
const NO_FLAGS: u8 = 0;

/// Appends kind, flags and body.
pub(super) fn put(message: &Message, out: &mut Vec<u8>) -> Result<(), EncodeError> {
    match message {
        Message::Hello(hello) => put_hello(begin(out, HELLO), hello),
        Message::Refused(refusal) => fields(begin(out, REFUSED), &[&refusal_code(*refusal).to_le_bytes()]),
        Message::Facts { sent, facts } => {
            let sent = tick(sent.0);
            fields(begin(out, FACTS), &[&sent.0.to_le_bytes()])?;
            facts::put(out, sent, facts)
        }
        Message::SnapshotRequest { cursor } => fields(begin(out, SNAPSHOT_REQUEST), &[&cursor.to_le_bytes()]),
        Message::SnapshotPart { sent, facts, next } => {
            let sent = tick(sent.0);
            fields(begin(out, SNAPSHOT_PART), &[&sent.0.to_le_bytes()])?;
            put_option(out, *next);
            facts::put(out, sent, facts)
        }
        Message::Compare { sync, cut, root } => {
            fields(begin(out, COMPARE), &[&sync.0.to_le_bytes(), &cut.0.to_le_bytes(), &root.to_le_bytes()])
        }
        Message::Same { sync } => fields(begin(out, SAME), &[&sync.0.to_le_bytes()]),
        Message::Branches { sync, sums } => {
            fields(begin(out, BRANCHES), &[&sync.0.to_le_bytes()])?;
            put_sums(out, sums)
        }
        Message::Descend { sync, cut, branches } => {
            fields(begin(out, DESCEND), &[&sync.0.to_le_bytes(), &cut.0.to_le_bytes()])?;
            put_records(out, 1, checked_child_count(branches.len())?)?;
            fields(out, &[branches])
        }
        Message::LeafSums { sync, branch, sums, last } => {
            fields(begin(out, LEAF_SUMS), &[&sync.0.to_le_bytes(), &[*branch, u8::from(*last)]])?;
            put_sums(out, sums)
        }
        Message::Leaves { sync, cut, leaves } => {
            fields(begin(out, LEAVES), &[&sync.0.to_le_bytes(), &cut.0.to_le_bytes()])?;
            put_leaves(out, leaves)
        }
        Message::Want { sync, leaves } => {
            fields(begin(out, WANT), &[&sync.0.to_le_bytes()])?;
            put_leaves(out, leaves)
        }
        Message::Ask { ask, key, name, digest } => {
            fields(begin(out, ASK), &[&ask.0.to_le_bytes(), &key.0.to_le_bytes(), &name.0, &digest.0])
        }
        Message::Answer { ask, answer } => put_answer(begin(out, ANSWER), *ask, answer),
        Message::Concluded { ask, conclusion } => put_conclusion(begin(out, CONCLUDED), *ask, conclusion),
        Message::Withdraw { ask } => fields(begin(out, WITHDRAW), &[&ask.0.to_le_bytes()]),
        Message::Barrier { number } => fields(begin(out, BARRIER), &[&number.to_le_bytes()]),
        Message::Passed { number } => fields(begin(out, PASSED), &[&number.to_le_bytes()]),
        Message::Query { number, body } => put_query(begin(out, QUERY), *number, body),
        Message::Reply { number, body } => put_query(begin(out, REPLY), *number, body),
        Message::Ping { now, number } => fields(begin(out, PING), &[&now.0.to_le_bytes(), &number.to_le_bytes()]),
        Message::Pong { now, number, entries } => {
            fields(begin(out, PONG), &[&now.0.to_le_bytes(), &number.to_le_bytes(), &entries.to_le_bytes()])
        }
        Message::Update { phase, keys } => {
            fields(begin(out, UPDATE), &[&[phase_code(*phase)]])?;
            put_keys(out, keys);
            Ok(())
        }
        Message::Searches { sent, update: SearchUpdate::Changed(change) } => {
            fields(begin(out, SEARCHES_CHANGED), &[&sent.0.to_le_bytes()])?;
            searches::put_change(out, change)
        }
        Message::Searches { sent, update: SearchUpdate::Answered(answer) } => {
            fields(begin(out, SEARCH_ANSWERED), &[&sent.0.to_le_bytes()])?;
            searches::put_answer(out, answer)
        }
        Message::Introductions(members) => introductions::put(begin(out, INTRODUCTIONS), members),
        Message::Unknown(_) => Err(EncodeError::Unknown),
    }
}

/// Reads kind, flags and body. Bytes after the known fields belong to a later version and are ignored.
pub(super) fn read(frame: &[u8]) -> Result<Message, DecodeError> {
    let mut reader = FrameReader(frame);
    let [kind, _flags] = reader.array().map_err(|_| DecodeError::Length(frame.len()))?;
    let reader = &mut reader;
    Ok(match kind {
        HELLO => Message::Hello(hello(reader)?),
        REFUSED => Message::Refused(refusal(reader.u16()?)),
        FACTS => {
            let sent = tick(reader.u64()?);
            Message::Facts { sent, facts: facts::read(reader, sent)? }
        }
        SNAPSHOT_REQUEST => Message::SnapshotRequest { cursor: reader.u64()? },
        SNAPSHOT_PART => {
            let sent = tick(reader.u64()?);
            let next = option(reader)?;
            Message::SnapshotPart { sent, facts: facts::read(reader, sent)?, next }
        }
        COMPARE => Message::Compare { sync: sync(reader)?, cut: tick(reader.u64()?), root: reader.u64()? },
        SAME => Message::Same { sync: sync(reader)? },
        BRANCHES => Message::Branches { sync: sync(reader)?, sums: sums(reader)? },
        DESCEND => {
            let (sync, cut) = (sync(reader)?, tick(reader.u64()?));
            let branches = reader.records::<1>()?;
            if branches.len() > MAX_SUMS {
                return Err(DecodeError::Value("number of branches"));
            }
            Message::Descend { sync, cut, branches: branches.iter().map(|[branch]| *branch).collect() }
        }
        LEAF_SUMS => {
            let sync = sync(reader)?;
            let (branch, last) = (reader.u8()?, flag(reader)?);
            Message::LeafSums { sync, branch, sums: sums(reader)?, last }
        }
        LEAVES => Message::Leaves { sync: sync(reader)?, cut: tick(reader.u64()?), leaves: leaves(reader)? },
        WANT => Message::Want { sync: sync(reader)?, leaves: leaves(reader)? },
        ASK => Message::Ask {
            ask: ask(reader)?,
            key: KeyId(reader.u64()?),
            name: NameKey(reader.array()?),
            digest: Digest(reader.array()?),
        },
        ANSWER => Message::Answer { ask: ask(reader)?, answer: answer(reader)? },
        CONCLUDED => Message::Concluded { ask: ask(reader)?, conclusion: conclusion(reader)? },
        WITHDRAW => Message::Withdraw { ask: ask(reader)? },
        BARRIER => Message::Barrier { number: reader.u64()? },
        PASSED => Message::Passed { number: reader.u64()? },
        QUERY => Message::Query { number: reader.u64()?, body: query(reader)? },
        REPLY => Message::Reply { number: reader.u64()?, body: query(reader)? },
        PING => Message::Ping { now: tick(reader.u64()?), number: reader.u64()? },
        PONG => Message::Pong { now: tick(reader.u64()?), number: reader.u64()?, entries: reader.u32()? },
        UPDATE => Message::Update { phase: phase(reader.u8()?)?, keys: keys(reader)? },
        SEARCHES_CHANGED => Message::Searches { sent: tick(reader.u64()?), update: searches::change(reader)? },
        SEARCH_ANSWERED => Message::Searches { sent: tick(reader.u64()?), update: searches::answer(reader)? },
        INTRODUCTIONS => match introductions::read(reader) {
            Ok(members) => Message::Introductions(members),
            // Skip this optional message if it is malformed. An error would close the connection, and the two members
            // would then share no failures.
            Err(_) => Message::Unknown(kind),
        },
        unknown if unknown & OPTIONAL != 0 => Message::Unknown(unknown),
        unknown => return Err(DecodeError::Kind(unknown)),
    })
}

fn begin(out: &mut Vec<u8>, kind: u8) -> &mut Vec<u8> {
    out.extend_from_slice(&[kind, NO_FLAGS]);
    out
}

fn sync(reader: &mut FrameReader<'_>) -> Result<SyncId, DecodeError> {
    reader.u32().map(SyncId)
}

fn ask(reader: &mut FrameReader<'_>) -> Result<AskId, DecodeError> {
    reader.u64().map(AskId)
}

fn put_answer(out: &mut Vec<u8>, ask: AskId, answer: &LeaseAnswer) -> Result<(), EncodeError> {
    let code = match answer {
        LeaseAnswer::Granted => 0,
        LeaseAnswer::Free => 1,
        LeaseAnswer::Waiting => 2,
        LeaseAnswer::Verdict(verdict) if verdict.fits_in_message() => 3,
        LeaseAnswer::Verdict(_) => 1,
        LeaseAnswer::Unable => 4,
    };
    fields(out, &[&ask.0.to_le_bytes(), &[code]])?;
    match answer {
        LeaseAnswer::Verdict(verdict) if verdict.fits_in_message() => put_verdict(out, verdict),
        LeaseAnswer::Granted
        | LeaseAnswer::Free
        | LeaseAnswer::Waiting
        | LeaseAnswer::Verdict(_)
        | LeaseAnswer::Unable => Ok(()),
    }
}

fn answer(reader: &mut FrameReader<'_>) -> Result<LeaseAnswer, DecodeError> {
    match reader.u8()? {
        0 => Ok(LeaseAnswer::Granted),
        1 => Ok(LeaseAnswer::Free),
        2 => Ok(LeaseAnswer::Waiting),
        3 => Ok(LeaseAnswer::Verdict(facts::verdict(reader)?)),
        4 => Ok(LeaseAnswer::Unable),
        _ => Err(DecodeError::Value("lease answer")),
    }
}

fn put_conclusion(out: &mut Vec<u8>, ask: AskId, conclusion: &Conclusion) -> Result<(), EncodeError> {
    let code = match conclusion {
        Conclusion::Verdict(verdict) if verdict.fits_in_message() => 0,
        Conclusion::Success => 1,
        Conclusion::Fault | Conclusion::Verdict(_) => 2,
    };
    fields(out, &[&ask.0.to_le_bytes(), &[code]])?;
    match conclusion {
        Conclusion::Verdict(verdict) if verdict.fits_in_message() => put_verdict(out, verdict),
        Conclusion::Verdict(_) | Conclusion::Success | Conclusion::Fault => Ok(()),
    }
}

fn conclusion(reader: &mut FrameReader<'_>) -> Result<Conclusion, DecodeError> {
    match reader.u8()? {
        0 => Ok(Conclusion::Verdict(facts::verdict(reader)?)),
        1 => Ok(Conclusion::Success),
        2 => Ok(Conclusion::Fault),
        _ => Err(DecodeError::Value("conclusion")),
    }
}

fn put_query(out: &mut Vec<u8>, number: u64, body: &[u8]) -> Result<(), EncodeError> {
    if body.len() > MAX_QUERY_BYTES {
        return Err(EncodeError::TooLong);
    }
    let length = u32::try_from(body.len()).map_err(|_| EncodeError::TooLong)?;
    fields(out, &[&number.to_le_bytes(), &length.to_le_bytes(), body])
}

fn query(reader: &mut FrameReader<'_>) -> Result<Vec<u8>, DecodeError> {
    let length = reader.u32()? as usize;
    if length > MAX_QUERY_BYTES {
        return Err(DecodeError::Value("query length"));
    }
    reader.take(length).map(<[u8]>::to_vec)
}
