//! The mark by which the proxy recognizes its own health checks: a special attribute name that their rootDSE search
//! requests.
//!
//! A check that arrives as a client's request shows that the upstream leads back to the proxy, where requests would be
//! forwarded for ever. The mark is the name of an attribute that no directory has, so directories leave it out of their
//! answer (RFC 4511 section 4.5.1.8). It passes through load balancers and other proxies, in clear text and in TLS.

use crate::codec::frame::Peek;
use crate::codec::{build, element};

const PREFIX: &str = "bindproxy-check-";
/// The length of the attribute name that marks a health check: the prefix and 16 hexadecimal digits.
const MARK_BYTES: usize = PREFIX.len() + 16;
const KEY_CONTEXT: &str = "bindproxy 2025-12 mark of health checks";
const TIME_LIMIT_SECONDS: u32 = 5;

/// The attribute name that identifies the health checks of this process, or of all members of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckMark {
    current: String,
    /// The attribute name that identifies health checks from members that do not have the new hashing key yet.
    previous: Option<String>,
}

/// The sender of a health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// This process, or a member of its cluster.
    Own,
    /// A bindproxy that has this one as an upstream.
    Other,
}

impl CheckMark {
    /// Returns the attribute name that identifies the health checks of a process without a cluster.
    pub fn of_process(random: u64) -> Self {
        Self { current: Self::written(random), previous: None }
    }

    /// Returns the attribute name that identifies the health checks of all members with this hashing key. The cluster's
    /// name alone is not enough, because a cluster in front of this one may have the same name.
    pub fn of_cluster(name: &str, key: &[u8; 32], previous: Option<&[u8; 32]>) -> Self {
        let mark = |key: &[u8; 32]| {
            let hash = blake3::keyed_hash(&blake3::derive_key(KEY_CONTEXT, key), name.as_bytes());
            let first = hash.as_bytes().first_chunk().copied().unwrap_or_default();
            Self::written(u64::from_be_bytes(first))
        };
        Self { current: mark(key), previous: previous.map(mark) }
    }

    fn written(mark: u64) -> String {
        format!("{PREFIX}{mark:016x}")
    }

    /// Builds a rootDSE search that requests the attribute name by which the proxy recognizes its own health checks.
    pub fn root_search(&self, message_id: u32, attributes: &[&str]) -> Vec<u8> {
        build::base_search(message_id, "", &[attributes, &[&self.current]].concat(), TIME_LIMIT_SECONDS)
    }

    /// Returns the sender of `search` if it is a health check. Reads the last bytes only, because every search of
    /// every client passes through here.
    pub fn origin_of(&self, search: &[u8], peek: &Peek) -> Option<Origin> {
        let mut operation = search.get(peek.op_offset..)?;
        let body = element::take(&mut operation).ok()?.body;
        let last = body.get(body.len().checked_sub(MARK_BYTES)?..)?;
        if !last.starts_with(PREFIX.as_bytes()) {
            return None;
        }
        let own = last == self.current.as_bytes() || self.previous.as_ref().is_some_and(|mark| last == mark.as_bytes());
        Some(if own { Origin::Own } else { Origin::Other })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::frame;

    fn origin(mark: &CheckMark, search: &[u8]) -> Option<Origin> {
        mark.origin_of(search, &frame::peek(search, 1_000).unwrap().unwrap())
    }

    #[test]
    fn members_recognize_health_checks_of_other_members_even_during_key_rotation() {
        let (old, new) = ([1; 32], [2; 32]);
        let before = CheckMark::of_cluster("mail/corp", &old, None);
        let after = CheckMark::of_cluster("mail/corp", &new, Some(&old));
        let check = before.root_search(7, &["supportedControl"]);
        assert_eq!(origin(&before, &check), Some(Origin::Own));
        assert_eq!(origin(&after, &check), Some(Origin::Own));
        assert_eq!(origin(&before, &after.root_search(1, &["supportedControl"])), Some(Origin::Other));
        for other in [CheckMark::of_cluster("mail/edge", &old, None), CheckMark::of_process(3)] {
            assert_eq!(origin(&other, &check), Some(Origin::Other));
        }
    }

    #[test]
    fn a_client_search_is_not_mistaken_for_a_health_check() {
        let mark = CheckMark::of_process(0xABCD);
        for attributes in [&[][..], &["supportedControl"], &["an-attribute-with-32-characters-1", "x"]] {
            assert_eq!(origin(&mark, &build::base_search(1, "", attributes, 0)), None, "{attributes:?}");
        }
    }
}
