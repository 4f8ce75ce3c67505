//! Compares the positions of two entries in the directory tree. Without the schema, the result is sometimes unknown, so
//! "certainly within" and "certainly apart" are separate checks.

use crate::name::FoldedName;

/// A distinguished name other than that of the root, in its normalized spelling.
#[derive(Clone)]
pub struct Dn(FoldedName);

impl Dn {
    /// Returns `None` for the empty name, and for forms such as `user@domain` and `<GUID=...>`.
    pub fn parse(name: impl AsRef<[u8]>) -> Option<Self> {
        FoldedName::of_dn(name.as_ref()).map(Self)
    }

    pub fn folded(&self) -> &FoldedName {
        &self.0
    }

    /// Returns true if this is certainly `base` or an entry below it.
    pub fn is_within(&self, base: &Self) -> bool {
        // A comma inside a value is normalized to `\2c`.
        self.0.as_bytes().strip_suffix(base.0.as_bytes()).is_some_and(|rest| matches!(rest, [] | [.., b',']))
    }

    /// Returns true if certainly neither entry is the other one or below it.
    pub fn is_apart_from(&self, other: &Self) -> bool {
        self.parts().zip(other.parts()).any(|(one, other)| match (essence(one), essence(other)) {
            (Some(one), Some(other)) => one.ne(other),
            (None, _) | (_, None) => false,
        })
    }

    fn parts(&self) -> impl Iterator<Item = &[u8]> {
        self.0.as_bytes().rsplit(|&octet| octet == b',')
    }
}

/// Returns what all spellings of an RDN have in common: the letters and digits of its value. The attribute is left out,
/// because it has several names: `ou=all groups` and `2.5.4.11=all  groups` may be the same RDN. Returns `None` for a
/// multi-valued, escaped, hexadecimal or non-ASCII RDN, which only the directory can compare.
fn essence(rdn: &[u8]) -> Option<impl Iterator<Item = &u8>> {
    let is_plain = rdn.iter().all(|octet| octet.is_ascii() && !matches!(octet, b'+' | b'#' | b'\\'));
    is_plain.then(|| rdn.iter().skip_while(|&&octet| octet != b'=').filter(|octet| octet.is_ascii_alphanumeric()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ambiguously_spelled_dn_counts_as_neither_inside_nor_outside_the_base() {
        let groups = Dn::parse("ou=all groups,dc=org").unwrap();
        for (name, within, apart) in [
            ("ou=all groups,dc=org", true, false),
            ("CN=a\\,b , OU=All Groups, DC=org", true, false),
            ("cn=jürgen,ou=people,dc=org", false, true),
            ("dc=org", false, false),
            ("cn=a\\,ou=all groups,dc=org", false, false),
            ("cn=a,2.5.4.11=all groups,dc=org", false, false),
            ("cn=a,ou=all  groups,dc=org", false, false),
            ("cn=a,ou=ａll groups,dc=org", false, false),
            ("xou=all groups,dc=org", false, false),
        ] {
            let dn = Dn::parse(name).unwrap();
            assert_eq!((dn.is_within(&groups), dn.is_apart_from(&groups)), (within, apart), "{name}");
        }
        assert!(["", "<GUID=1234>", "alice@example.org"].iter().all(|name| Dn::parse(name).is_none()));
    }
}
