//! Decodes text files as editors and shells save them: UTF-8 and UTF-16, with or without a byte order mark, and UTF-32.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use zeroize::Zeroizing;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why a file cannot be decoded as text. The message contains no bytes of the file, which may hold a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// We do not guess a code page: `ü` is a different byte in Windows-1252 than in the console of Windows.
    #[error("is not UTF-8 from byte {byte} on, in line {line}")]
    NotUtf8 { byte: usize, line: usize },
    #[error("begins as {0} and goes on in another encoding")]
    Mixed(&'static str),
}

/// Returns the text of a file. A byte order mark is removed at the start of every line, where joined files have theirs.
pub fn decode(contents: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let text = Zeroizing::new(match contents {
        // UTF-32 is tested first, because its little-endian mark begins with that of UTF-16.
        [0xFF, 0xFE, 0, 0, ..] => utf_32(contents, u32::from_le_bytes)?,
        [0, 0, 0xFE, 0xFF, ..] => utf_32(contents, u32::from_be_bytes)?,
        _ => match Encoding::for_bom(contents).filter(|(encoding, _)| *encoding != UTF_8) {
            Some((encoding, _)) => utf_16(contents, encoding).ok_or(NotText::Mixed("UTF-16"))?,
            None => unmarked_utf_16(contents).map_or_else(|| utf_8(contents), Ok)?,
        },
    });
    Ok(Zeroizing::new(text.split_inclusive('\n').map(|line| line.trim_start_matches(BYTE_ORDER_MARK)).collect()))
}

/// Returns the ASCII characters of a file, for formats that need no others. Unlike [`decode`], it also reads files
/// that were joined from parts in different encodings.
pub fn ascii(contents: &[u8]) -> Zeroizing<String> {
    Zeroizing::new(contents.iter().filter(|byte| matches!(byte, 1..=0x7F)).copied().map(char::from).collect())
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

fn utf_8(contents: &[u8]) -> Result<String, NotText> {
    str::from_utf8(contents).map(str::to_owned).map_err(|error| {
        let byte = error.valid_up_to();
        NotText::NotUtf8 { byte, line: contents[..byte].split(|it| *it == b'\n').count() }
    })
}

fn utf_16(contents: &[u8], encoding: &'static Encoding) -> Option<String> {
    encoding.decode_without_bom_handling_and_without_replacement(contents).map(String::from)
}

/// Detects UTF-16 without a byte order mark, as `cmd /u` and `iconv` write it. In such a text, one of the two bytes of
/// most characters is zero.
fn unmarked_utf_16(contents: &[u8]) -> Option<String> {
    [(UTF_16LE, 1), (UTF_16BE, 0)].into_iter().find_map(|(encoding, high)| {
        let narrow = contents.chunks_exact(2).filter(|pair| pair[high] == 0).count();
        (4 * narrow > contents.len()).then(|| utf_16(contents, encoding))?.filter(|text| !text.contains('\0'))
    })
}

fn utf_32(contents: &[u8], number: fn([u8; 4]) -> u32) -> Result<String, NotText> {
    let character = |bytes: &[u8]| char::from_u32(number(bytes.try_into().ok()?));
    contents.chunks(4).map(character).collect::<Option<_>>().ok_or(NotText::Mixed("UTF-32"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decoding_error_names_its_position_or_encoding() {
        assert_eq!(decode(b"a\ncaf\xe9\n").err(), Some(NotText::NotUtf8 { byte: 5, line: 2 }));
        assert_eq!(decode(b"\xff\xfea\0b").err(), Some(NotText::Mixed("UTF-16")));
        assert_eq!(decode(b"\xff\xfe\0\0abcd").err(), Some(NotText::Mixed("UTF-32")));
    }

    #[test]
    fn a_value_keeps_the_spaces_of_its_own_line() {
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
