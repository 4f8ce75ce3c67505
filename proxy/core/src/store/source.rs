//! The source of a bind (a client address or a named application), as soft lockout, quotas and reports distinguish it.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroU32;

/// A client's network address, or "local" for Unix sockets, and the application that its listener belongs to.
///
/// Only [`Self::tag`] uses the application. Quotas and logs use the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Source {
    address: Option<IpAddr>,
    application: Option<ApplicationId>,
}

/// Identifies a client's application or, if it has none, its address or its IPv6 /64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SourceTag(pub u32);

/// Identifies one of the configuration's `applications` by a hash of its name. The hash has no key, so the block of an
/// application survives a rotation of the hashing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct ApplicationId(NonZeroU32);

impl ApplicationId {
    pub fn of(name: &str) -> Self {
        let [a, b, c, d, ..] = *blake3::hash(name.as_bytes()).as_bytes();
        Self(NonZeroU32::new(u32::from_be_bytes([a, b, c, d])).unwrap_or(NonZeroU32::MIN))
    }

    /// Returns the placeholder address that stands for this application, `ff00:0:HASH::`. It is a multicast address, so
    /// no client has it.
    fn address(self) -> Ipv6Addr {
        Ipv6Addr::from_bits(0xFF00 << 112 | u128::from(self.0.get()) << 64)
    }

    /// Returns the application that `address` stands for, if any.
    pub(crate) fn from_address(address: Ipv6Addr) -> Option<Self> {
        let id = Self(NonZeroU32::new((address.to_bits() >> 64) as u32)?);
        (id.address() == address).then_some(id)
    }
}

impl Source {
    pub fn local() -> Self {
        Self { address: None, application: None }
    }

    #[inline]
    #[must_use]
    pub fn with_application(self, application: Option<ApplicationId>) -> Self {
        Self { address: self.address, application }
    }

    pub fn application(self) -> Option<ApplicationId> {
        self.application
    }

    /// Returns `None` for a Unix socket.
    pub fn address(self) -> Option<IpAddr> {
        self.address
    }

    /// Returns the address under which password guesses are counted: the application's placeholder address, or else the
    /// client's address.
    pub(crate) fn counted_address(self) -> Option<IpAddr> {
        match self.application {
            Some(application) => Some(IpAddr::V6(application.address())),
            None => self.address,
        }
    }

    /// Maps the address to one of `buckets` (a power of two). Quotas count buckets, so their memory does not grow with
    /// the number of sources. One IPv6 host can use any address of its /64, so all of these are in one bucket.
    pub(crate) fn bucket(self, buckets: usize) -> usize {
        (hash(self.address) >> 40) as usize & (buckets - 1)
    }

    pub fn tag(self) -> SourceTag {
        SourceTag((hash(self.counted_address()) >> 32) as u32)
    }
}

fn hash(address: Option<IpAddr>) -> u64 {
    let bits = match address {
        None => 0,
        Some(IpAddr::V4(address)) => 1 << 32 | u64::from(address.to_bits()),
        Some(IpAddr::V6(address)) => (address.to_bits() >> 64) as u64,
    };
    // Fibonacci hashing: the high bits of the product depend on every bit of the address.
    bits.wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

impl From<IpAddr> for Source {
    fn from(address: IpAddr) -> Self {
        Self { address: Some(address.to_canonical()), application: None }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address {
            None => f.write_str("local"),
            Some(address) => address.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(text: &str) -> Source {
        text.parse::<IpAddr>().unwrap().into()
    }

    #[test]
    fn addresses_in_one_ipv6_network_share_a_quota_but_are_distinct_sources() {
        let [one, neighbour, other] = ["2001:db8:1:2::5", "2001:db8:1:2:ffff::1", "2001:db8:1:3::5"].map(source);
        assert_ne!(one, neighbour);
        assert_eq!(one.bucket(1024), neighbour.bucket(1024));
        assert_ne!(one.bucket(1024), other.bucket(1024));
        assert_eq!(source("::ffff:192.0.2.1"), source("192.0.2.1"));
        assert_eq!(source("2001:db8:1:2::5").to_string(), "2001:db8:1:2::5");
        assert_eq!(Source::local().to_string(), "local");
    }

    #[test]
    fn sources_of_one_application_share_an_identity_but_their_cache_quota_is_per_address() {
        let [webmail, wiki] = ["Webmail", "Wiki"].map(|name| Some(ApplicationId::of(name)));
        let address = source("10.0.0.1");
        let pod = address.with_application(webmail);
        for other in [source("10.0.0.2"), source("2001:db8::1"), Source::local()] {
            assert_eq!(other.with_application(webmail).tag(), pod.tag());
        }
        assert_ne!(pod.tag(), address.with_application(wiki).tag());
        assert_ne!(pod.tag(), address.tag());
        assert_eq!(pod.bucket(1024), address.bucket(1024));
        assert_eq!(pod.to_string(), "10.0.0.1");
    }

    /// State files contain an application's placeholder address, so it must not change. The BLAKE3 hash of "abc" begins
    /// with 6437b3ac.
    #[test]
    fn the_placeholder_address_that_represents_an_application_in_state_files_never_changes() {
        assert_eq!(ApplicationId::of("abc").address().to_string(), "ff00:0:6437:b3ac::");
    }

    #[test]
    fn neighbouring_addresses_fall_into_different_quota_buckets() {
        let mut seen = [0_u32; 1024];
        for host in 0..=255_u32 {
            seen[Source::from(IpAddr::from(0x0A00_0000_u32.wrapping_add(host).to_be_bytes())).bucket(1024)] += 1;
        }
        assert!(seen.iter().all(|&count| count <= 3), "{:?}", seen.iter().max());
    }
}
