//! Saves an edited text in the encoding of its original.

use crate::config::text_file;

const BYTE_ORDER_MARK: &str = "\u{feff}";

const ENCODERS: [fn(&str) -> Vec<u8>; 5] = [
    |text| text.as_bytes().to_vec(),
    |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    |text| text.chars().map(u32::from).flat_map(u32::to_le_bytes).collect(),
    |text| text.chars().map(u32::from).flat_map(u32::to_be_bytes).collect(),
];

/// Returns the contents of a file after `edit` has changed its text. A file that was joined from several files with
/// byte order marks becomes plain UTF-8.
pub(super) fn edited(contents: &[u8], edit: impl FnOnce(&str) -> Option<String>) -> Option<Vec<u8>> {
    let original = text_file::decode(contents).ok()?;
    let changed = edit(&original)?;
    for encode in ENCODERS {
        for mark in ["", BYTE_ORDER_MARK] {
            if encode(&format!("{mark}{}", original.as_str())) == contents {
                return Some(encode(&format!("{mark}{changed}")));
            }
        }
    }
    Some(changed.into_bytes())
}
