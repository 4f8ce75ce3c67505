//! Makes untrusted text safe to print on a terminal.
//!
//! Clients choose their bind names, and people often choose their display names. Printed as they are, such names could
//! start a line of their own, send commands to the terminal, or reverse the text that follows them.

use std::fmt::{self, Write as _};

/// The most bytes of an untrusted text that are shown.
const MAX_SHOWN_BYTES: usize = 256;

/// The maximum number of bytes shown for one of our explanations, which quotes untrusted text and ends with the fix.
const MAX_EXPLANATION_BYTES: usize = 1024;

/// Returns true for control characters, line and paragraph separators, and invisible characters such as those that
/// change the direction of a line.
pub fn needs_escaping(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
        )
}

/// Displays untrusted bytes. Escapes invalid UTF-8 and every character that [`needs_escaping`], and cuts the text after
/// 256 bytes with a `…`.
#[derive(Clone, Copy, Debug)]
pub struct Escaped<'a>(pub &'a [u8]);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, MAX_SHOWN_BYTES)
    }
}

impl Escaped<'_> {
    fn up_to(self, max_bytes: usize) -> String {
        fmt::from_fn(|f| self.write(f, max_bytes)).to_string()
    }

    fn write(self, f: &mut fmt::Formatter<'_>, max_bytes: usize) -> fmt::Result {
        let mut shown = 0;
        for chunk in self.0.utf8_chunks() {
            for character in chunk.valid().chars() {
                shown += character.len_utf8();
                if shown > max_bytes {
                    return f.write_char('…');
                }
                match character {
                    '\n' => f.write_str("\\n")?,
                    character if needs_escaping(character) => write!(f, "{}", character.escape_unicode())?,
                    character => f.write_char(character)?,
                }
            }
            for byte in chunk.invalid() {
                shown += 1;
                if shown > max_bytes {
                    return f.write_char('…');
                }
                write!(f, "\\x{byte:02x}")?;
            }
        }
        Ok(())
    }
}

/// Escapes and cuts a name or a message, as [`Escaped`] does.
pub fn safe(text: &str) -> String {
    Escaped(text.as_bytes()).to_string()
}

/// Escapes like [`safe`], but leaves room for the remedy at the end of an explanation.
pub fn explanation(text: &str) -> String {
    Escaped(text.as_bytes()).up_to(MAX_EXPLANATION_BYTES)
}

/// Escapes like [`safe`], but does not cut. For texts such as a hint that is to be pasted.
pub fn whole(text: &str) -> String {
    Escaped(text.as_bytes()).up_to(usize::MAX)
}

/// Escapes like [`whole`], but keeps the line feeds.
pub fn lines(text: &str) -> String {
    text.split('\n').map(whole).collect::<Vec<_>>().join("\n")
}

/// Escapes serialised JSON with the escapes of JSON, so that a program still reads the same values.
pub fn json(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        // JSON has escaped the line feeds in its strings already, so these are layout.
        if needs_escaping(character) && character != '\n' {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\u{202e}b\u{2028}\u{1b}[2J\u{9b}\nc";

    #[test]
    fn every_escaping_function_escapes_the_same_characters() {
        let one_line = r"a\u{202e}b\u{2028}\u{1b}[2J\u{9b}\nc";
        assert_eq!([safe, explanation, whole].map(|escape| escape(HOSTILE)), [one_line; 3]);
        assert_eq!(lines(HOSTILE), one_line.replace("\\n", "\n"));
        assert_eq!(json(HOSTILE), "a\\u202eb\\u2028\\u001b[2J\\u009b\nc");
    }

    /// The proxy escapes the text in its admin API answers, and the command that prints them escapes it again.
    #[test]
    fn escaping_twice_changes_nothing() {
        let once = whole(HOSTILE) + "CORP\\Zoë";
        assert_eq!(whole(&once), once);
    }

    #[test]
    fn names_and_explanations_are_truncated_when_escaped_but_the_function_whole_keeps_the_full_text() {
        let lengths = [safe, explanation, whole].map(|escape| escape(&"a".repeat(5_000)).chars().count());
        assert_eq!(lengths, [257, 1_025, 5_000]);
    }
}
