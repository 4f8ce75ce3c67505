//! Encodes introductions (the addresses of other members), as records of `u64 node | IPv6 or IPv4-mapped address | u16
//! port`.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use super::reader::{FrameReader, fields, part, put_records};
use super::{DecodeError, EncodeError, MAX_INTRODUCTIONS};
use crate::cluster::message::{Introduction, NodeId};

const RECORD_BYTES: usize = 26;

pub(super) fn put(out: &mut Vec<u8>, members: &[Introduction]) -> Result<(), EncodeError> {
    put_records(out, RECORD_BYTES, members.len())?;
    for Introduction { node, address } in members {
        let ip = match address.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        fields(out, &[&node.0.to_le_bytes(), &ip.octets(), &address.port().to_le_bytes()])?;
    }
    Ok(())
}

/// Skips the records beyond the limit, and addresses that no member can have connected from.
pub(super) fn read(reader: &mut FrameReader<'_>) -> Result<Vec<Introduction>, DecodeError> {
    let mut members = Vec::new();
    for record in reader.records::<RECORD_BYTES>()?.iter().take(MAX_INTRODUCTIONS) {
        let node = NodeId(u64::from_le_bytes(part(record, 0)));
        let ip = Ipv6Addr::from(part::<16>(record, 8)).to_canonical();
        let port = u16::from_le_bytes(part(record, 24));
        if port != 0 && !ip.is_unspecified() && !ip.is_multicast() {
            members.push(Introduction { node, address: SocketAddr::new(ip, port) });
        }
    }
    Ok(members)
}
