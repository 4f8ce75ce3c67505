//! Networks in CIDR notation.

use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// A network: `10.0.0.0/8`, `2001:db8::/32`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Cidr(IpNet);

/// Why a text is not a network. The message continues a sentence that begins with the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CidrError {
    #[error("is not a network in CIDR notation")]
    Unparsable,
    /// Carries the network that contains only this address.
    #[error("has no prefix length")]
    NoPrefix(IpNet),
    #[error("has a prefix length above {0}")]
    PrefixTooLong(u8),
    /// Carries the network that contains the address.
    #[error("has address bits set beyond its prefix")]
    HostBits(IpNet),
}

impl Cidr {
    /// Returns the number of fixed bits.
    pub fn prefix(&self) -> u8 {
        self.0.prefix_len()
    }

    /// Returns whether `address` belongs to the network. An IPv4 client of a dual-stack socket (`::ffff:10.0.0.1`)
    /// counts as its IPv4 address.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl FromStr for Cidr {
    type Err = CidrError;

    fn from_str(text: &str) -> Result<Self, CidrError> {
        let Some((address, prefix)) = text.split_once('/') else {
            let address: IpAddr = text.parse().map_err(|_| CidrError::Unparsable)?;
            return Err(CidrError::NoPrefix(address.into()));
        };
        let address: IpAddr = address.parse().map_err(|_| CidrError::Unparsable)?;
        if prefix.is_empty() || prefix.len() > 3 || !prefix.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(CidrError::Unparsable);
        }
        let longest = if address.is_ipv4() { 32 } else { 128 };
        let written = prefix.parse().ok().and_then(|prefix| IpNet::new(address, prefix).ok());
        let written = written.ok_or(CidrError::PrefixTooLong(longest))?;
        let network = written.trunc();
        if network == written { Ok(Self(network)) } else { Err(CidrError::HostBits(network)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_contains_exactly_its_addresses() {
        let cases = [
            ("10.0.0.0/8", "10.255.1.2", true),
            ("10.0.0.0/8", "11.0.0.0", false),
            ("10.0.0.0/8", "::ffff:10.1.1.1", true),
            ("::ffff:10.0.0.0/104", "::ffff:10.1.1.1", false),
            ("0.0.0.0/0", "8.8.8.8", true),
            ("0.0.0.0/0", "2001:db8::1", false),
            ("::/0", "2001:db8::1", true),
            ("2001:db8::/33", "2001:db8:8000::", false),
            ("192.0.2.7/32", "192.0.2.7", true),
            ("192.0.2.7/32", "192.0.2.6", false),
        ];
        for (network, address, expected) in cases {
            let cidr: Cidr = network.parse().unwrap();
            assert_eq!(cidr.contains(address.parse().unwrap()), expected, "{network} {address}");
        }
    }

    #[test]
    fn errors_suggest_the_network_that_was_probably_meant() {
        let fault = |text: &str| text.parse::<Cidr>().unwrap_err();
        assert!(matches!(fault("10.0.0.1/8"), CidrError::HostBits(meant) if meant.to_string() == "10.0.0.0/8"));
        assert!(matches!(fault("10.0.0.1"), CidrError::NoPrefix(meant) if meant.to_string() == "10.0.0.1/32"));
        assert_eq!(fault("10.0.0.0/33"), CidrError::PrefixTooLong(32));
        assert_eq!(fault("::/129"), CidrError::PrefixTooLong(128));
        for text in ["", "/", "10/8", "10.0.0.0/", "10.0.0.0/-1", "10.0.0.0/+8", "host/8", "10.0.0.0/8/8"] {
            assert_eq!(fault(text), CidrError::Unparsable, "{text}");
        }
    }
}
