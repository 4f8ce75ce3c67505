//! Quotes text for YAML and for the shell, so that a DN or a path cannot become syntax.

use std::fmt::Write as _;
use std::path::Path;

use bindproxy_terminal::needs_escaping;

/// Returns true for the characters that YAML does not allow, or that would end a line.
fn is_unprintable(character: char) -> bool {
    needs_escaping(character) || matches!(character, '\u{fffe}' | '\u{ffff}')
}

/// Returns a double-quoted YAML scalar.
pub(super) fn yaml(text: &str) -> String {
    format!("\"{}\"", comment(&text.replace('\\', "\\\\").replace('"', "\\\"")))
}

/// Returns text that stays within one YAML comment.
pub(super) fn comment(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if is_unprintable(character) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Returns true if neither the shell nor kubectl gives `text` a special meaning.
pub(super) fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./@:".contains(c))
}

/// Returns one word of a POSIX shell.
pub(super) fn shell(text: &str) -> String {
    // A NUL is the only cause of an error.
    shlex::Quoter::new().allow_nul(true).quote(text).unwrap_or_default().into_owned()
}

pub(super) fn shell_path(path: &Path) -> String {
    shell(&path.to_string_lossy())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const HOSTILE: &str = "cn=O'Brien\\, \"x\" #1: {$(id)`id`}\ncache: {mode: Shadow}\u{85}\u{2028}\u{ffff}é";

    #[test]
    fn any_text_is_quoted_as_one_yaml_value_or_comment() {
        let document = format!("# {}\nname: {}\n", comment(HOSTILE), yaml(HOSTILE));
        assert_eq!(document.lines().count(), 2);
        let read: serde_json::Value = serde_saphyr::from_str(&document).unwrap();
        assert_eq!(read, serde_json::json!({"name": HOSTILE}));
    }

    #[test]
    fn any_text_is_quoted_as_one_shell_word() {
        for text in [HOSTILE, "", "a b", "~", "plain@corp.example"] {
            let output = Command::new("sh").arg("-c").arg(format!("printf '[%s]' {}", shell(text))).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("[{text}]"));
        }
    }
}
