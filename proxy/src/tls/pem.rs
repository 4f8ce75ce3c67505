//! Reads the sections of a PEM text (RFC 7468), and fails if a section cannot be read.

use rustls::pki_types::pem::{self, PemObject as _, SectionKind};
use zeroize::Zeroizing;

use super::MaterialError;

/// The PEM parsing library skips sections with a label that it does not know, such as PKCS7. So every section is passed
/// to it with this label.
const KNOWN_LABEL: &str = "PRIVATE KEY";
pub(super) const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";

pub(super) struct Section<'a> {
    /// The line number in the PEM text, counted from 1.
    pub(super) line: usize,
    pub(super) label: &'a str,
    pub(super) octets: Zeroizing<Vec<u8>>,
}

/// Errors quote nothing, because the text may be a key.
pub(super) fn sections(text: &str) -> Result<Vec<Section<'_>>, MaterialError> {
    let mut sections: Vec<Section<'_>> = Vec::new();
    let mut ends = 0;
    let mut trimmed = Zeroizing::new(String::new());
    let lines = text.lines().flat_map(|line| line.split('\r')).map(str::trim);
    for (line, text) in (1..).zip(lines).filter(|(_, text)| !text.starts_with('#')) {
        let label_after = |start| text.strip_prefix(start)?.strip_suffix("-----").filter(|label| !label.contains('-'));
        if let Some(label) = label_after("-----BEGIN ") {
            sections.push(Section { line, label, octets: Zeroizing::default() });
            *trimmed += &format!("-----BEGIN {KNOWN_LABEL}-----");
        } else if label_after("-----END ").is_some() {
            ends += 1;
            *trimmed += &format!("-----END {KNOWN_LABEL}-----");
        } else if ["BEGIN CERTIFICATE", "END CERTIFICATE", "-----BEGIN", "-----END"].iter().any(|it| text.contains(it))
        {
            return Err(MaterialError::Damaged(format!("line {line} is not a valid BEGIN or END line")));
        } else if let Some(section) = sections.last_mut().filter(|_| text.starts_with("Proc-Type: 4,ENCRYPTED")) {
            section.label = ENCRYPTED_KEY;
        } else if !text.starts_with("DEK-Info:") {
            *trimmed += text;
        }
        trimmed.push('\n');
    }
    let read: Result<Vec<_>, _> = <(SectionKind, Vec<u8>)>::pem_slice_iter(trimmed.as_bytes()).collect();
    let cause = match read {
        Ok(read) if read.len() == sections.len() && ends == sections.len() => {
            sections.iter_mut().zip(read).for_each(|(section, (_, octets))| *section.octets = octets);
            return Ok(sections);
        }
        Err(pem::Error::Base64Decode(_)) => "a section is not base64",
        Ok(_) | Err(_) => "a section lacks its BEGIN or END line",
    };
    Err(MaterialError::Damaged(cause.to_owned()))
}
