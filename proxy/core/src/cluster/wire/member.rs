//! Encodes greetings, refusals, and the IDs of hashing keys.

use super::facts::tick;
use super::reader::{FrameReader, fields, option, put_option, put_text};
use super::{DecodeError, EncodeError};
use crate::cluster::message::{Hello, HelloRefusal, KeyId, KeyIds, MemberPhase, NodeId};

pub(super) fn put_hello(out: &mut Vec<u8>, hello: &Hello) -> Result<(), EncodeError> {
    let Hello { oldest, newest, features, cluster, node, name, keys, now, phase, entries, port } = hello;
    // These two fields keep their position in every protocol version, so that members can detect that they have no
    // version in common.
    fields(out, &[&oldest.to_le_bytes(), &newest.to_le_bytes()])?;
    fields(out, &[&features.to_le_bytes(), &node.0.to_le_bytes()])?;
    put_keys(out, keys);
    fields(out, &[&now.0.to_le_bytes(), &[phase_code(*phase)], &entries.to_le_bytes()])?;
    put_text(out, cluster)?;
    put_text(out, name)?;
    fields(out, &[&port.to_le_bytes()])
}

pub(super) fn hello(reader: &mut FrameReader<'_>) -> Result<Hello, DecodeError> {
    // In the order on the wire.
    let (oldest, newest, features) = (reader.u16()?, reader.u16()?, reader.u64()?);
    let (node, keys, now) = (NodeId(reader.u64()?), keys(reader)?, tick(reader.u64()?));
    let (phase, entries) = (phase(reader.u8()?)?, reader.u32()?);
    let (cluster, name) = (reader.text()?, reader.text()?);
    let port = reader.u16()?;
    Ok(Hello { oldest, newest, features, cluster, node, name, keys, now, phase, entries, port })
}

pub(super) fn put_keys(out: &mut Vec<u8>, keys: &KeyIds) {
    let KeyIds { current, previous } = keys;
    out.extend_from_slice(&current.0.to_le_bytes());
    put_option(out, previous.map(|key| key.0));
}

pub(super) fn keys(reader: &mut FrameReader<'_>) -> Result<KeyIds, DecodeError> {
    Ok(KeyIds { current: KeyId(reader.u64()?), previous: option(reader)?.map(KeyId) })
}

pub(super) fn phase_code(phase: MemberPhase) -> u8 {
    match phase {
        MemberPhase::Joining => 0,
        MemberPhase::Joined => 1,
        MemberPhase::Leaving => 2,
    }
}

pub(super) fn phase(code: u8) -> Result<MemberPhase, DecodeError> {
    match code {
        0 => Ok(MemberPhase::Joining),
        1 => Ok(MemberPhase::Joined),
        2 => Ok(MemberPhase::Leaving),
        _ => Err(DecodeError::Value("standing")),
    }
}

pub(super) fn refusal_code(refusal: HelloRefusal) -> u16 {
    match refusal {
        HelloRefusal::OtherCluster => 1,
        HelloRefusal::Protocol => 2,
        HelloRefusal::Myself => 3,
        HelloRefusal::TooMany => 4,
        HelloRefusal::Other(code) => code,
    }
}

pub(super) fn refusal(code: u16) -> HelloRefusal {
    match code {
        1 => HelloRefusal::OtherCluster,
        2 => HelloRefusal::Protocol,
        3 => HelloRefusal::Myself,
        4 => HelloRefusal::TooMany,
        other => HelloRefusal::Other(other),
    }
}
