//! Turns the bytes of a client into text of a limited length. Does no I/O.

use std::fmt::Write as _;

use bindproxy_terminal::needs_escaping;

/// Ends a text or a list that was cut.
pub(super) const CUT: &str = "…";

/// A text that takes nothing more once it has reached its limit.
pub(super) struct Text {
    text: String,
    max_bytes: usize,
    is_cut: bool,
}

impl Text {
    pub(super) fn new(expected_bytes: usize, max_bytes: usize) -> Self {
        Self { text: String::with_capacity(expected_bytes.min(max_bytes)), max_bytes, is_cut: false }
    }

    /// Returns a name, such as a DN, as text.
    pub(super) fn of(name: &[u8], max_bytes: usize) -> String {
        let mut text = Self::new(name.len(), max_bytes);
        text.push_escaped(name, |_| false);
        text.finish()
    }

    pub(super) fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// Appends all of `part` or, if it does not fit, ends the text as truncated.
    pub(super) fn push(&mut self, part: &str) {
        if self.has_room_for(part.len()) {
            self.text.push_str(part);
        }
    }

    /// Appends the bytes of a client. Invalid UTF-8, control characters and those for which `is_special` is true are
    /// written like `\0a`, which means the same byte in a DN (RFC 4514) and in a filter (RFC 4515).
    pub(super) fn push_escaped(&mut self, bytes: &[u8], is_special: impl Fn(u8) -> bool) {
        // A value may have megabytes, so only its start is processed. That is still enough to reach the length limit,
        // even if the last character is incomplete.
        let bytes = &bytes[..bytes.len().min(self.max_bytes + 4)];
        // The loop has no early exit, so that the compiler can check many bytes at once.
        let is_plain =
            bytes.iter().fold(true, |is_plain, &byte| is_plain & matches!(byte, b' '..=b'~') & !is_special(byte));
        if is_plain
            && self.text.len() + bytes.len() <= self.max_bytes
            && let Ok(plain) = str::from_utf8(bytes)
        {
            return self.push(plain);
        }
        for chunk in bytes.utf8_chunks() {
            for character in chunk.valid().chars() {
                let mut buffer = [0; 4];
                let encoded = character.encode_utf8(&mut buffer);
                if needs_escaping(character) || encoded.bytes().any(&is_special) {
                    self.push_hex(encoded.as_bytes());
                } else {
                    self.push(encoded);
                }
            }
            self.push_hex(chunk.invalid());
        }
    }

    fn push_hex(&mut self, bytes: &[u8]) {
        if self.has_room_for(3 * bytes.len()) {
            for byte in bytes {
                // Writing to a string cannot fail.
                let _ = write!(self.text, "\\{byte:02x}");
            }
        }
    }

    fn has_room_for(&mut self, bytes: usize) -> bool {
        self.is_cut |= self.text.len() + bytes > self.max_bytes;
        !self.is_cut
    }

    pub(super) fn finish(mut self) -> String {
        if self.is_cut {
            self.text.push_str(CUT);
        }
        self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_and_invalid_utf_8_are_escaped_as_in_a_dn() {
        let name = [r#"cn=Zoë\, "Z""#.as_bytes(), b"\n\xff", "\u{2028}".as_bytes()].concat();
        assert_eq!(Text::of(&name, 100), r#"cn=Zoë\, "Z"\0a\ff\e2\80\a8"#);
    }

    #[test]
    fn a_long_text_is_cut_between_two_characters() {
        assert_eq!(Text::of(b"abcde", 5), "abcde");
        assert_eq!(Text::of(b"abcdef", 5), "abcde…");
        assert_eq!(Text::of("ééééééééé".as_bytes(), 5), "éé…");
        assert_eq!(Text::of(b"abc\nd", 5), "abc…");
    }
}
