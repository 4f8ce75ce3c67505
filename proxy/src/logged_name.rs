//! Formats bind names for the log.

use std::fmt;

use bindproxy_core::store::ShortHash;
use bindproxy_terminal::Escaped;

/// A bind name as it appears in the log: its hash, or the escaped name with `logging.redactNames: false`.
#[derive(Clone, Copy)]
pub enum LoggedName<'a> {
    Redacted(ShortHash),
    /// The name as the client sent it.
    Plain(&'a [u8]),
}

impl<'a> LoggedName<'a> {
    /// Returns the hash if `redact` is set (`logging.redactNames`), or else the name.
    pub fn new(name: &'a [u8], hash: u32, redact: bool) -> Self {
        if redact { Self::Redacted(ShortHash(hash)) } else { Self::Plain(name) }
    }
}

impl fmt::Display for LoggedName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Redacted(hash) => hash.fmt(f),
            Self::Plain(name) => Escaped(name).fmt(f),
        }
    }
}

impl fmt::Debug for LoggedName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_core::store::NoShortHash;

    use super::*;

    #[test]
    fn a_redacted_name_is_logged_only_as_its_hash() {
        let name = LoggedName::new(b"cn=alice,dc=example", 0xab, true);
        assert_eq!(format!("{name} {name:?}"), "~000000ab ~000000ab");
    }

    #[test]
    fn an_unredacted_name_is_escaped_and_truncated_in_the_log() {
        let shown = |name: &[u8]| LoggedName::new(name, 0, false).to_string();
        assert_eq!(shown("CORP\\ålice".as_bytes()), "CORP\\ålice");
        assert_eq!(shown(b"a\nb\x1b[2J\xff\x00"), "a\\nb\\u{1b}[2J\\xff\\u{0}");
        assert_eq!(shown("x\u{202e}y\u{2028}\u{9b}".as_bytes()), "x\\u{202e}y\\u{2028}\\u{9b}");
        let long = shown(&[b'a'; 5000]);
        assert_eq!((long.len(), long.ends_with('…')), (256 + '…'.len_utf8(), true));
    }

    #[test]
    fn the_printed_short_hash_of_a_login_name_can_be_parsed_back() {
        let hash = ShortHash(0x1a2b_3c4d);
        assert_eq!(hash.to_string().parse(), Ok(hash));
        for wrong in ["1a2b3c4d", "~1a2b3c4", "~1a2b3c4dd", "~+a2b3c4d", "~1a2b3c4g", "~", "cn=x"] {
            assert_eq!(wrong.parse::<ShortHash>(), Err(NoShortHash), "{wrong}");
        }
    }
}
