//! Reads both headers of the PROXY protocol (HAProxy's specification, section 2), and writes that of version 2. Pure.

use std::net::{IpAddr, SocketAddr};

use thiserror::Error;

use crate::config::ProxyProtocolMode;

/// Size of the fixed part: signature, version and command, family, length.
const FIXED_BYTES: usize = 16;
/// Longest accepted header. The specification requires receivers to accept at least 216 bytes of addresses and TLVs,
/// and real load balancers add TLVs of a few hundred bytes.
pub const MAX_HEADER_BYTES: usize = 4_096;
const SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
const TEXT_SIGNATURE: &[u8] = b"PROXY ";
const MAX_TEXT_BYTES: usize = 107;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProxyHeader {
    /// Length of the whole header.
    pub octets: usize,
    /// `None` for the load balancer's own health checks and for unix sockets.
    pub ends: Option<Ends>,
}

/// The two ends of a client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ends {
    pub client: SocketAddr,
    /// The address that the client connected to.
    pub server: SocketAddr,
}

impl Ends {
    /// Creates a value in which IPv4-mapped IPv6 addresses are converted to plain IPv4.
    pub fn new(client: SocketAddr, server: SocketAddr) -> Self {
        let canonical = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        Self { client: canonical(client), server: canonical(server) }
    }
}

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ProxyHeaderError {
    #[error("it sent no header")]
    NoSignature,
    #[error("it sent the header of mode {0:?}")]
    OtherVersion(ProxyProtocolMode),
    /// The header is longer than [`MAX_HEADER_BYTES`].
    #[error("the header is too long: {0} bytes")]
    TooLong(usize),
    #[error("{0}")]
    Malformed(String),
}

/// Version 2 with the command LOCAL.
const LOCAL: u8 = 0x20;

/// Parses the header at the start of `octets`. Returns `Ok(None)` if it is incomplete, and an error as soon as the
/// bytes cannot be the start of a header.
pub fn parse(mode: ProxyProtocolMode, octets: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
    match version_of(octets) {
        _ if octets.is_empty() => Ok(None),
        None => Err(ProxyHeaderError::NoSignature),
        Some(other) if other != mode => Err(ProxyHeaderError::OtherVersion(other)),
        Some(ProxyProtocolMode::V1) => parse_text(octets),
        Some(ProxyProtocolMode::V2) => parse_binary(octets),
    }
}

/// Returns the version of the header that `octets` may be the start of.
pub fn version_of(octets: &[u8]) -> Option<ProxyProtocolMode> {
    let agrees = |signature: &[u8]| signature.iter().zip(octets).all(|(expected, found)| expected == found);
    if agrees(SIGNATURE) {
        Some(ProxyProtocolMode::V2)
    } else {
        agrees(TEXT_SIGNATURE).then_some(ProxyProtocolMode::V1)
    }
}

fn parse_text(octets: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
    let Some(end) = octets.iter().take(MAX_TEXT_BYTES).position(|byte| *byte == b'\n') else {
        return if octets.len() < MAX_TEXT_BYTES { Ok(None) } else { Err(ProxyHeaderError::TooLong(octets.len())) };
    };
    // The library's errors quote the input, which an untrusted client has chosen.
    let malformed = || ProxyHeaderError::Malformed("the line is not a version 1 header".to_owned());
    let line = octets.get(..=end).filter(|line| line.ends_with(b"\r\n")).ok_or_else(malformed)?;
    let ends = match ppp::v1::Header::try_from(line).map_err(|_| malformed())?.addresses {
        ppp::v1::Addresses::Tcp4(it) => Some(Ends::new(
            (it.source_address, it.source_port).into(),
            (it.destination_address, it.destination_port).into(),
        )),
        ppp::v1::Addresses::Tcp6(it) => Some(Ends::new(
            (it.source_address, it.source_port).into(),
            (it.destination_address, it.destination_port).into(),
        )),
        ppp::v1::Addresses::Unknown => None,
    };
    Ok(Some(ProxyHeader { octets: line.len(), ends }))
}

fn parse_binary(octets: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
    let Some(fixed) = octets.get(..FIXED_BYTES) else { return Ok(None) };
    let total = FIXED_BYTES + usize::from(u16::from_be_bytes([fixed[14], fixed[15]]));
    if total > MAX_HEADER_BYTES {
        return Err(ProxyHeaderError::TooLong(total));
    }
    let Some(header) = octets.get(..total) else { return Ok(None) };
    if fixed[12] == LOCAL {
        // The specification says to ignore the address family for LOCAL, but the ppp crate checks the length against
        // it.
        return Ok(Some(ProxyHeader { octets: total, ends: None }));
    }
    let header = ppp::v2::Header::try_from(header).map_err(|error| ProxyHeaderError::Malformed(error.to_string()))?;
    let ends = match (header.command, header.addresses) {
        (ppp::v2::Command::Local, _) => None,
        (ppp::v2::Command::Proxy, ppp::v2::Addresses::IPv4(addresses)) => Some(Ends::new(
            (addresses.source_address, addresses.source_port).into(),
            (addresses.destination_address, addresses.destination_port).into(),
        )),
        (ppp::v2::Command::Proxy, ppp::v2::Addresses::IPv6(addresses)) => Some(Ends::new(
            (addresses.source_address, addresses.source_port).into(),
            (addresses.destination_address, addresses.destination_port).into(),
        )),
        (ppp::v2::Command::Proxy, ppp::v2::Addresses::Unspecified | ppp::v2::Addresses::Unix(_)) => None,
    };
    Ok(Some(ProxyHeader { octets: total, ends }))
}

/// Returns the header for a client's connection. `None` stands for a client without an address, and for a connection
/// that the proxy makes for itself.
pub fn header(ends: Option<Ends>) -> Vec<u8> {
    const PROXY: u8 = 0x21;
    const UNSPECIFIED: u8 = 0x00;
    const TCP_OVER_IPV4: u8 = 0x11;
    const TCP_OVER_IPV6: u8 = 0x21;
    let mut octets = SIGNATURE.to_vec();
    let Some(Ends { client, server }) = ends else {
        octets.extend([LOCAL, UNSPECIFIED, 0, 0]);
        return octets;
    };
    if let (IpAddr::V4(client), IpAddr::V4(server)) = (client.ip(), server.ip()) {
        octets.extend([PROXY, TCP_OVER_IPV4, 0, 12]);
        octets.extend(client.octets());
        octets.extend(server.octets());
    } else {
        let mapped = |address: IpAddr| match address {
            IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
            IpAddr::V6(address) => address.octets(),
        };
        octets.extend([PROXY, TCP_OVER_IPV6, 0, 36]);
        octets.extend(mapped(client.ip()));
        octets.extend(mapped(server.ip()));
    }
    octets.extend(client.port().to_be_bytes());
    octets.extend(server.port().to_be_bytes());
    octets
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(octets: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
        super::parse(ProxyProtocolMode::V2, octets)
    }

    #[test]
    fn a_version_1_proxy_protocol_header_is_read_up_to_the_end_of_its_line() {
        let parse = |octets: &[u8]| super::parse(ProxyProtocolMode::V1, octets);
        let line = b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 389\r\n";
        (0..line.len()).for_each(|end| assert_eq!(parse(&line[..end]), Ok(None), "{end}"));
        assert_eq!(parse(&[line, &b"\x30\xFF"[..]].concat()), Ok(Some(ProxyHeader { octets: 41, ends: Some(ends()) })));
        assert_eq!(
            parse(b"PROXY TCP6 ::ffff:192.0.2.7 ::ffff:10.0.0.1 12345 389\r\n").unwrap().unwrap().ends,
            Some(ends())
        );
        assert_eq!(parse(b"PROXY UNKNOWN\r\n"), Ok(Some(ProxyHeader { octets: 15, ends: None })));
        for wrong in
            [&b"PROXY TCP4 a b 1 2\r\n"[..], b"PROXY UNKNOWN\n", b"PROXY \r\xFF\r\n", &b"PROXY ".repeat(18), &example()]
        {
            assert!(parse(wrong).is_err(), "{wrong:?}");
        }
    }

    fn ends() -> Ends {
        Ends { client: "192.0.2.7:12345".parse().unwrap(), server: "10.0.0.1:389".parse().unwrap() }
    }

    fn example() -> Vec<u8> {
        let mut octets = SIGNATURE.to_vec();
        octets.extend([0x21, 0x11, 0, 12, 192, 0, 2, 7, 10, 0, 0, 1, 0x30, 0x39, 0x01, 0x85]);
        octets
    }

    #[test]
    fn a_complete_header_is_parsed_and_every_prefix_is_reported_as_incomplete() {
        let octets = example();
        for end in 0..octets.len() {
            assert_eq!(parse(&octets[..end]), Ok(None), "{end}");
        }
        assert_eq!(parse(&octets), Ok(Some(ProxyHeader { octets: 28, ends: Some(ends()) })));
    }

    #[test]
    fn a_written_header_is_parsed_back_unchanged() {
        assert_eq!(header(Some(ends())), example());
        assert_eq!(header(None).len(), 16);
        assert_eq!(parse(&header(None)), Ok(Some(ProxyHeader { octets: 16, ends: None })));
        let far = Ends { client: "[2001:db8::7]:12345".parse().unwrap(), server: "[2001:db8::1]:389".parse().unwrap() };
        assert_eq!(parse(&header(Some(far))), Ok(Some(ProxyHeader { octets: 52, ends: Some(far) })));
        let mapped = Ends::new("[::ffff:192.0.2.7]:12345".parse().unwrap(), "[::ffff:10.0.0.1]:389".parse().unwrap());
        assert_eq!(mapped, ends());
    }

    #[test]
    fn health_checks_of_the_load_balancer_have_no_client_address() {
        for family in [0, 0x11, 0xFF] {
            let octets = [&SIGNATURE[..], &[0x20, family, 0, 0]].concat();
            assert_eq!(parse(&octets), Ok(Some(ProxyHeader { octets: 16, ends: None })));
        }
    }

    #[test]
    fn a_missing_oversized_or_malformed_header_is_refused() {
        assert_eq!(parse(&[0x30, 12]), Err(ProxyHeaderError::NoSignature));
        assert_eq!(parse(b"PROXY TCP4"), Err(ProxyHeaderError::OtherVersion(ProxyProtocolMode::V1)));
        let mut long = SIGNATURE.to_vec();
        long.extend([0x21, 0x11, 0xFF, 0xFF]);
        assert_eq!(parse(&long), Err(ProxyHeaderError::TooLong(16 + 65_535)));
        let mut version = example();
        version[12] = 0x31;
        assert!(matches!(parse(&version), Err(ProxyHeaderError::Malformed(_))));
    }
}
