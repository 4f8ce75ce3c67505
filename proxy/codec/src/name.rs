//! Folds different spellings of a name into one, but only if they certainly mean the same account.
//!
//! If two spellings of Alice's name stay apart, her old password reaches the directory once for each, which costs one
//! more attempt. Merging too much is worse: if the names of two accounts became one, a password that has failed for the
//! first would be refused for the second, for which it may be right.

/// A name in its canonical spelling, on the stack unless it is long. The result of folding a DN is a DN again, and
/// folding it once more changes nothing.
///
/// * In a DN (RFC 4514 section 3), these are folded: ASCII case, unescaped spaces around `,` `+` `=` and at both ends,
///   the style of escaping, and the order of the parts of a multi-valued RDN.
/// * In any other name (`user@domain`, `DOMAIN\user`, `<GUID=...>`), only ASCII case is folded.
/// * Attribute aliases, `;` as separator, quoted values, `#` values and the number of inner spaces stay as they are,
///   because directories disagree about them.
#[derive(Clone)]
pub struct FoldedName {
    inline: [u8; INLINE],
    len: usize,
    spilled: Vec<u8>,
}

const INLINE: usize = 256;

impl FoldedName {
    pub fn new(name: &[u8]) -> Self {
        let mut folded = Self { inline: [0; INLINE], len: 0, spilled: Vec::new() };
        if fold_dn(name, &mut folded).is_none() {
            folded.truncate(0);
            for octet in name {
                folded.push(octet.to_ascii_lowercase());
            }
        }
        folded
    }

    /// Returns `None` if `name` is not a DN.
    pub(crate) fn of_dn(name: &[u8]) -> Option<Self> {
        let mut folded = Self { inline: [0; INLINE], len: 0, spilled: Vec::new() };
        fold_dn(name, &mut folded).map(|()| folded)
    }

    pub fn as_bytes(&self) -> &[u8] {
        if self.spilled.is_empty() { &self.inline[..self.len] } else { &self.spilled }
    }

    fn as_mut_bytes(&mut self) -> &mut [u8] {
        if self.spilled.is_empty() { &mut self.inline[..self.len] } else { &mut self.spilled }
    }

    fn len(&self) -> usize {
        self.as_bytes().len()
    }

    fn push(&mut self, octet: u8) {
        if !self.spilled.is_empty() {
            self.spilled.push(octet);
        } else if let Some(place) = self.inline.get_mut(self.len) {
            *place = octet;
            self.len += 1;
        } else {
            self.spilled.reserve(2 * INLINE);
            self.spilled.extend_from_slice(&self.inline);
            self.spilled.push(octet);
        }
    }

    fn push_escaped(&mut self, octet: u8) {
        const HEX: &[u8; 16] = b"0123456789abcdef";
        self.push(b'\\');
        self.push(HEX[usize::from(octet >> 4)]);
        self.push(HEX[usize::from(octet & 15)]);
    }

    fn truncate(&mut self, len: usize) {
        if self.spilled.is_empty() {
            self.len = len.min(self.len);
        } else {
            self.spilled.truncate(len);
            if self.spilled.is_empty() {
                self.len = 0;
            }
        }
    }
}

/// Returns true for a DN of which only the case has to be normalized, as in `uid=j.doe,ou=people`. This fast path
/// matters because every cached search has two DNs: its base and its bind name.
fn is_plain(name: &[u8]) -> bool {
    let is_usual = |octet: u8| octet.is_ascii_alphanumeric() | matches!(octet, b'=' | b',' | b'-' | b'.' | b'_' | b'@');
    let has_type = |rdn: &[u8]| {
        rdn.iter().position(|octet| !octet.is_ascii_alphabetic()).is_some_and(|end| end > 0 && rdn[end] == b'=')
    };
    // Without an early exit, the compiler tests many bytes at once.
    name.iter().fold(true, |all, &octet| all & is_usual(octet)) && name.split(|&octet| octet == b',').all(has_type)
}

/// Folds a DN into the empty `out`. Returns `None` if `name` is not a DN; the contents of `out` are then useless.
fn fold_dn(name: &[u8], out: &mut FoldedName) -> Option<()> {
    let Some(place) = out.inline.get_mut(..name.len()).filter(|_| is_plain(name)) else {
        return fold_any_dn(name, out);
    };
    place.copy_from_slice(name);
    place.make_ascii_lowercase();
    out.len = name.len();
    Some(())
}

fn fold_any_dn(name: &[u8], out: &mut FoldedName) -> Option<()> {
    let mut rest = name;
    // Start of the current RDN, and the positions of the `+` between its parts.
    let mut rdn = out.len();
    let mut parts: Vec<usize> = Vec::new();
    loop {
        fold_type(&mut rest, out)?;
        out.push(b'=');
        let end = fold_value(&mut rest, out)?;
        if end != Some(b'+') {
            if !parts.is_empty() {
                sort_parts(out, rdn, &parts);
                parts.clear();
            }
            if end.is_none() {
                return Some(());
            }
            rdn = out.len() + 1;
        } else {
            parts.push(out.len());
        }
        out.push(end?);
    }
}

/// Folds an attributeType (a short name or a numeric OID) and skips the `=` after it.
fn fold_type(rest: &mut &[u8], out: &mut FoldedName) -> Option<()> {
    let equals = rest.iter().position(|&octet| octet == b'=')?;
    let name = trim(&rest[..equals]);
    *rest = &rest[equals + 1..];
    if is_short_name(name) || is_numeric_oid(name) {
        name.iter().for_each(|octet| out.push(octet.to_ascii_lowercase()));
        Some(())
    } else {
        None
    }
}

fn is_short_name(name: &[u8]) -> bool {
    let allowed = |octet: &u8| octet.is_ascii_alphanumeric() || *octet == b'-';
    name.first().is_some_and(u8::is_ascii_alphabetic) && name.iter().all(allowed)
}

fn is_numeric_oid(name: &[u8]) -> bool {
    let is_number = |part: &[u8]| !part.is_empty() && part.iter().all(u8::is_ascii_digit);
    name.contains(&b'.') && name.split(|&octet| octet == b'.').all(is_number)
}

/// Folds an attributeValue. Returns the separator after it, or `Some(None)` at the end of the name.
fn fold_value(rest: &mut &[u8], out: &mut FoldedName) -> Option<Option<u8>> {
    while let Some((b' ', after)) = rest.split_first() {
        *rest = after;
    }
    let start = out.len();
    if rest.first() == Some(&b'#') {
        return fold_hex_value(rest, out);
    }
    // Length of `out` without trailing unescaped spaces, and whether it then ends in an escaped space that `out` holds
    // unescaped.
    let (mut keep, mut bare_space) = (start, false);
    loop {
        let next = rest.split_first();
        let Some((&octet, after)) = next.filter(|&(octet, _)| !matches!(octet, b',' | b'+')) else {
            out.truncate(keep);
            if bare_space {
                out.truncate(keep - 1);
                out.push_escaped(b' ');
            }
            let separator = next.map(|(&octet, after)| {
                *rest = after;
                octet
            });
            return Some(separator);
        };
        *rest = after;
        match octet {
            // Quotes, semicolons and angle brackets have a special meaning in older grammars. No grammar allows a bare
            // NUL.
            b'"' | b';' | b'<' | b'>' | 0 => return None,
            b' ' => out.push(b' '),
            b'\\' => {
                let value = unescape(rest)?.to_ascii_lowercase();
                let first = out.len() == start;
                if must_escape(value) || (first && matches!(value, b' ' | b'#')) {
                    out.push_escaped(value);
                } else {
                    out.push(value);
                }
                bare_space = value == b' ' && !first;
                keep = out.len();
            }
            other => {
                out.push(other.to_ascii_lowercase());
                bare_space = false;
                keep = out.len();
            }
        }
    }
}

/// Folds a value that is written as `#` and hexadecimal digits of its BER encoding. The value is not decoded, because
/// OpenLDAP rejects this form while 389 DS takes it for the string inside.
fn fold_hex_value(rest: &mut &[u8], out: &mut FoldedName) -> Option<Option<u8>> {
    let end = rest.iter().position(|octet| matches!(octet, b',' | b'+'));
    let (value, after) = match end {
        Some(at) => (&rest[..at], &rest[at + 1..]),
        None => (*rest, &rest[rest.len()..]),
    };
    let separator = end.map(|at| rest[at]);
    *rest = after;
    let digits = trim(value).strip_prefix(b"#")?;
    if digits.is_empty() || digits.len() % 2 != 0 || !digits.iter().all(u8::is_ascii_hexdigit) {
        return None;
    }
    out.push(b'#');
    digits.iter().for_each(|digit| out.push(digit.to_ascii_lowercase()));
    Some(separator)
}

/// Decodes the text after a backslash: two hexadecimal digits or one special character.
fn unescape(rest: &mut &[u8]) -> Option<u8> {
    let first = *rest.first()?;
    if let (Some(high), Some(low)) = (hex(first), rest.get(1).copied().and_then(hex)) {
        *rest = &rest[2..];
        return Some(high << 4 | low);
    }
    let special = matches!(first, b' ' | b'"' | b'#' | b'+' | b',' | b';' | b'<' | b'=' | b'>' | b'\\');
    *rest = &rest[1..];
    special.then_some(first)
}

fn hex(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16).map(|value| value as u8)
}

/// Returns whether the byte must be escaped wherever it stands in a value.
fn must_escape(octet: u8) -> bool {
    matches!(octet, b'"' | b'+' | b',' | b';' | b'<' | b'>' | b'\\' | 0)
}

/// Sorts the parts of the last RDN in `out` by their bytes.
fn sort_parts(out: &mut FoldedName, rdn: usize, ends: &[usize]) {
    let text = out.as_bytes()[rdn..].to_vec();
    let starts = std::iter::once(0).chain(ends.iter().map(|end| end + 1 - rdn));
    let stops = ends.iter().map(|end| end - rdn).chain([text.len()]);
    let mut parts: Vec<&[u8]> = starts.zip(stops).map(|(start, stop)| &text[start..stop]).collect();
    parts.sort_unstable();
    out.as_mut_bytes()[rdn..].copy_from_slice(&parts.join(&b'+'));
}

fn trim(mut text: &[u8]) -> &[u8] {
    while let [b' ', inner @ ..] | [inner @ .., b' '] = text {
        text = inner;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fast_path_for_plain_dns_normalizes_them_like_the_general_path() {
        const OCTETS: &[u8; 8] = b"A1=,. +#";
        let mut plain = 0;
        for number in 0..1 << 18 {
            let name = [0, 3, 6, 9, 12, 15].map(|shift| OCTETS[number >> shift & 7]);
            if is_plain(&name) {
                let mut slowly = FoldedName::new(b"");
                assert_eq!(fold_any_dn(&name, &mut slowly), Some(()));
                assert_eq!(FoldedName::new(&name).as_bytes(), slowly.as_bytes());
                plain += 1;
            }
        }
        assert!(plain > 100, "{plain}");
    }
}
