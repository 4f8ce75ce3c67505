//! Finds the sections of a PEM text (RFC 7468), also if it was indented, joined without line ends, or put on one line.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use zeroize::Zeroizing;

use super::MaterialError;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// A part of the text. Lines are counted from 1.
pub(super) enum Part {
    Section(Section),
    /// A line that names the start or the end of a certificate, but belongs to no section.
    Stray {
        line: usize,
    },
}

pub(super) struct Section {
    pub(super) line: usize,
    pub(super) label: String,
    pub(super) body: Zeroizing<String>,
}

impl Section {
    pub(super) fn octets(&self) -> Result<Zeroizing<Vec<u8>>, MaterialError> {
        base64(&self.body).ok_or_else(|| damaged(self.line, "is not base64"))
    }
}

/// Decodes base64 with any white space in it.
pub(super) fn base64(text: &str) -> Option<Zeroizing<Vec<u8>>> {
    let text = Zeroizing::new(text.split_ascii_whitespace().collect::<String>());
    BASE64.decode(&*text).ok().map(Zeroizing::new)
}

/// Gives each part of `text` to `take`, until one is damaged. Sections behind `#` are comments.
pub(super) fn read(text: &str, mut take: impl FnMut(Part) -> Result<(), MaterialError>) -> Result<(), MaterialError> {
    let mut open: Option<Section> = None;
    for (line, mut rest) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        while !rest.is_empty() {
            rest = rest.trim_start();
            if let Some(mut section) = open.take() {
                let (body, end) = rest.split_at(rest.find(END).unwrap_or(rest.len()));
                if body.contains(BEGIN) {
                    return Err(damaged(section.line, "has no END line"));
                }
                section.body.push_str(body);
                if end.is_empty() {
                    open = Some(section);
                    break;
                }
                let after = marker(end, END).filter(|(label, _)| *label == section.label);
                (_, rest) = after.ok_or_else(|| damaged(section.line, "has the END line of another"))?;
                take(Part::Section(section))?;
            } else if let Some((label, after)) = marker(rest, BEGIN) {
                open = Some(Section { line, label: label.to_owned(), body: Zeroizing::default() });
                rest = after;
            } else {
                if !rest.starts_with('#') && (rest.contains("BEGIN CERTIFICATE") || rest.contains("END CERTIFICATE")) {
                    take(Part::Stray { line })?;
                }
                break;
            }
        }
    }
    open.map_or(Ok(()), |section| Err(damaged(section.line, "has no END line")))
}

/// Returns the label of the BEGIN or END line with which `text` starts, and what follows it.
fn marker<'t>(text: &'t str, start: &str) -> Option<(&'t str, &'t str)> {
    text.strip_prefix(start)?.split_once(DASHES)
}

/// The text itself is not quoted, because it may be a key.
fn damaged(line: usize, what: &str) -> MaterialError {
    MaterialError::Damaged(format!("the section in line {line} {what}"))
}
