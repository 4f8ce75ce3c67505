//! Encodes the messages with which two members compare their caches: the checksums of a Merkle tree, and its leaves
//! with the fingerprints of their entries.

use super::reader::{FrameReader, fields, put_records, short};
use super::{DecodeError, EncodeError};
use crate::cluster::message::{Leaf, Sums};

/// The size of one checksum with its index.
const SUM_BYTES: usize = 1 + 8;
/// The number of children of each node in the tree.
pub(super) const MAX_SUMS: usize = 256;

pub(super) fn checked_child_count(count: usize) -> Result<usize, EncodeError> {
    if count > MAX_SUMS { Err(EncodeError::TooLong) } else { Ok(count) }
}

pub(super) fn put_sums(out: &mut Vec<u8>, Sums(sums): &Sums) -> Result<(), EncodeError> {
    put_records(out, SUM_BYTES, checked_child_count(sums.len())?)?;
    for (index, sum) in sums {
        fields(out, &[&[*index], &sum.to_le_bytes()])?;
    }
    Ok(())
}

pub(super) fn sums(reader: &mut FrameReader<'_>) -> Result<Sums, DecodeError> {
    let records = reader.records::<SUM_BYTES>()?;
    if records.len() > MAX_SUMS {
        return Err(DecodeError::Value("number of sums"));
    }
    let sum =
        |&[index, a, b, c, d, e, f, g, h]: &[u8; SUM_BYTES]| (index, u64::from_le_bytes([a, b, c, d, e, f, g, h]));
    Ok(Sums(records.iter().map(sum).collect()))
}

pub(super) fn put_leaves(out: &mut Vec<u8>, leaves: &[Leaf]) -> Result<(), EncodeError> {
    fields(out, &[&short(leaves.len())?.to_le_bytes()])?;
    for Leaf { index, fingerprints } in leaves {
        fields(out, &[&index.to_le_bytes()])?;
        put_records(out, 8, fingerprints.len())?;
        for fingerprint in fingerprints {
            out.extend_from_slice(&fingerprint.to_le_bytes());
        }
    }
    Ok(())
}

pub(super) fn leaves(reader: &mut FrameReader<'_>) -> Result<Vec<Leaf>, DecodeError> {
    let count = reader.u16()?;
    let mut leaves = Vec::new();
    for _ in 0..count {
        let index = reader.u16()?;
        let fingerprints = reader.records::<8>()?.iter().map(|bytes| u64::from_le_bytes(*bytes)).collect();
        leaves.push(Leaf { index, fingerprints });
    }
    Ok(leaves)
}
