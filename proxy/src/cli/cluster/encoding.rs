//! Saves an edited text in the encoding of its original.

use crate::config::text_file;

/// Returns the contents of a file after `edit` has changed its text.
pub(super) fn edited(contents: &[u8], edit: impl FnOnce(&str) -> Option<String>) -> Option<Vec<u8>> {
    let changed = edit(&text_file::decode(contents).ok()?)?;
    let marked = format!("\u{feff}{changed}");
    Some(match contents {
        [0xFF, 0xFE, ..] => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        [0xFE, 0xFF, ..] => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [0xEF, 0xBB, 0xBF, ..] => marked.into_bytes(),
        _ => changed.into_bytes(),
    })
}
