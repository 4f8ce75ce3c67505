//! Decodes text files: UTF-8, and UTF-16 with a byte order mark.

use encoding_rs::UTF_8;
use zeroize::Zeroizing;

const BYTE_ORDER_MARK: char = '\u{feff}';
/// The start of an appended UTF-16 file with the other byte order, whose text would be lost.
const SWAPPED_BYTE_ORDER_MARK: char = '\u{fffe}';

/// A file cannot be decoded as text. The message contains no bytes of the file, which may hold a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8 text in line {line}")]
pub struct NotText {
    pub line: usize,
}

/// Returns the text of a file. A NUL is an error, because UTF-16 without a byte order mark can be valid UTF-8, and would
/// become an incorrect password.
pub fn decode(contents: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let (text, _, has_errors) = UTF_8.decode(contents);
    let text = Zeroizing::new(text.into_owned());
    let is_invalid = |c| matches!(c, '\0' | SWAPPED_BYTE_ORDER_MARK) || has_errors && c == char::REPLACEMENT_CHARACTER;
    if let Some(at) = text.find(is_invalid) {
        return Err(NotText { line: text[..at].split('\n').count() });
    }
    // Concatenated files have a byte order mark at the start of each part.
    Ok(Zeroizing::new(text.split_inclusive('\n').map(|line| line.trim_start_matches(BYTE_ORDER_MARK)).collect()))
}

/// Like [`decode`], but replaces what it cannot decode. It is for PEM, whose comments may be in any code page.
pub fn decode_lossy(contents: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let (text, encoding, _) = UTF_8.decode(contents);
    if encoding == UTF_8 {
        return decode(Zeroizing::new(text.into_owned()).as_bytes());
    }
    // If an ASCII PEM section was appended to a UTF-16 file, its dashes decode to U+2D2D, and the section would be
    // silently lost.
    let text = decode(contents)?;
    text.lines().position(|line| line.contains('\u{2d2d}')).map_or(Ok(()), |index| Err(NotText { line: index + 1 }))?;
    Ok(text)
}

/// Returns the value in a file that holds only one: the text without its line end, and without blank lines around it.
/// Spaces in the value's own line are kept.
pub fn value(text: &[u8]) -> &[u8] {
    let is_line_end = |byte: &u8| matches!(byte, b'\n' | b'\r');
    let is_visible = |byte: &u8| !byte.is_ascii_whitespace();
    let first = text.iter().position(is_visible).unwrap_or(0);
    let last = text.iter().rposition(is_visible).unwrap_or(0);
    let start = text[..first].iter().rposition(is_line_end).map_or(0, |end| end + 1);
    let end = text[last..].iter().position(is_line_end).map_or(text.len(), |length| last + length);
    &text[start..end]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decoding_error_names_its_line() {
        assert_eq!(decode(b"a\ncaf\xe9\n").err(), Some(NotText { line: 2 }));
        for contents in [&b"\xff\xfea\0b"[..], b"a\0b\0", b"\xff\xfe\0\0a\0\0\0", b"\xfe\xff\0a\xff\xfeb\0"] {
            assert_eq!(decode(contents).err(), Some(NotText { line: 1 }), "{contents:?}");
        }
    }

    #[test]
    fn spaces_on_the_line_of_a_value_are_preserved() {
        for (text, expected) in [
            ("", ""),
            ("\r\n", ""),
            ("  \n", "  "),
            ("x", "x"),
            (" a b \r\n", " a b "),
            ("\r\n \nx\r\n\t\r\n\n", "x"),
            ("a\nb\n", "a\nb"),
        ] {
            assert_eq!(value(text.as_bytes()), expected.as_bytes(), "{text:?}");
        }
    }
}
