//! The CAs that certificates are verified against.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::validity::all_x509;
use super::{MaterialError, certificates};

/// The usual locations of the system's CA certificates. `SSL_CERT_FILE` has precedence.
const SYSTEM_FILES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];
const BEGIN: &[u8] = b"-----BEGIN ";

/// Builds the list of CAs from a configured file, in which every certificate must be usable.
pub fn authorities(certificates: Vec<CertificateDer<'static>>) -> Result<Arc<RootCertStore>, MaterialError> {
    all_x509(&certificates)?;
    let mut roots = RootCertStore::empty();
    for (index, certificate) in certificates.into_iter().enumerate() {
        roots
            .add(certificate)
            .map_err(|error| MaterialError::BadCertificate { position: index + 1, reason: error.to_string() })?;
    }
    Ok(Arc::new(roots))
}

/// Returns the CAs that the system trusts. Certificates that cannot be parsed are skipped, as is usual for a list that
/// the administrator does not maintain.
pub fn system_roots() -> Result<Arc<RootCertStore>, MaterialError> {
    roots_of(&system_store_files())
}

/// Returns the files that may hold the system's trust store. The first usable one counts.
pub fn system_store_files() -> Vec<PathBuf> {
    match std::env::var_os("SSL_CERT_FILE").filter(|file| !file.is_empty()) {
        Some(file) => vec![file.into()],
        None => {
            let probed =
                openssl_probe::probe().cert_file.filter(|file| !SYSTEM_FILES.iter().any(|it| file == Path::new(it)));
            SYSTEM_FILES.map(PathBuf::from).into_iter().chain(probed).collect()
        }
    }
}

fn roots_of(files: &[PathBuf]) -> Result<Arc<RootCertStore>, MaterialError> {
    for file in files {
        let Ok(contents) = bindproxy_config::read_limited(file) else { continue };
        // `SSL_CERT_FILE` may name an intact file in any format that a configured file can have, such as PKCS#7.
        let certificates = certificates(&contents).unwrap_or_else(|_| intact_certificates(&contents));
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        if !roots.is_empty() {
            return Ok(Arc::new(roots));
        }
    }
    let names: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
    Err(MaterialError::NoSystemRoots(names.join(", ")))
}

/// Returns the PEM certificates of a bundle that also holds other data. `update-ca-certificates` concatenates files
/// without checking them.
///
/// Each section is passed to the library by itself. Otherwise, a section without its END line, or a binary file without
/// a line end, would take the next certificate with it.
fn intact_certificates(bundle: &[u8]) -> Vec<CertificateDer<'static>> {
    let starts = (0..bundle.len()).filter(|&at| bundle[at..].starts_with(BEGIN));
    let bounds: Vec<usize> = [0].into_iter().chain(starts).chain([bundle.len()]).collect();
    let parts: Vec<&[u8]> = bounds.windows(2).map(|pair| &bundle[pair[0]..pair[1]]).collect();
    let enabled = parts.windows(2).filter(|pair| !comments_out_next(pair[0]));
    enabled.flat_map(|pair| CertificateDer::pem_slice_iter(pair[1]).flatten()).collect()
}

/// Returns true if `part` ends with text that an administrator may have put before the next BEGIN line to distrust that
/// CA. Binary data, a byte order mark, and an END line come from the previous file instead.
fn comments_out_next(part: &[u8]) -> bool {
    let line = part.rsplit(|byte| matches!(byte, b'\n' | b'\r')).next().unwrap_or_default().trim_ascii();
    let is_text = line.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    line.starts_with(b"#") || (is_text && !line.is_empty() && !line.ends_with(b"-----"))
}

#[cfg(test)]
mod tests {
    use bindproxy_testkit::certificates::Signer;
    use bindproxy_testkit::scratch::Scratch;

    use super::*;

    fn der_of(pem: &str) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()
    }

    /// Returns the number of CAs in a system store that consists of these parts.
    fn trusted(parts: &[&[u8]]) -> usize {
        let files = Scratch::new("roots");
        roots_of(&[files.write("bundle.crt", parts.concat())]).map_or(0, |roots| roots.len())
    }

    #[test]
    fn data_that_cannot_be_parsed_costs_the_system_store_no_certificate() {
        let [first, second, other] = ["first", "second", "other"].map(|name| Signer::new(name).pem());
        let (first, second) = (first.as_bytes(), second.as_bytes());
        let der = der_of(&other);
        let der_line = [&der[..], b"\n"].concat();
        let cut_off = format!("{}\n", &other[..200]);
        let cases: [(&str, &[u8]); 9] = [
            ("DER", &der_line),
            ("binary data without a line end", b"\x30\x82\x01\n\x00\xff\x07a"),
            ("UTF-8 byte order mark", b"\xef\xbb\xbf"),
            ("UTF-16", b"\xff\xfe-\0-\0\n\0"),
            ("no END line", cut_off.as_bytes()),
            ("no BEGIN line", b"AAAA\n-----END CERTIFICATE-----\n"),
            ("bad BEGIN line", b"-----BEGIN CERTIFICATE--\nAAAA\n"),
            ("not base64", b"-----BEGIN CERTIFICATE-----\n!?\n-----END CERTIFICATE-----\n"),
            ("not a certificate", b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
        ];
        for (what, junk) in cases {
            for parts in [[junk, first, second], [first, junk, second], [first, second, junk]] {
                assert_eq!(trusted(&parts), 2, "{what}");
            }
            assert_eq!(trusted(&[junk, first, junk, second, junk]), 2, "{what}");
        }
        assert_eq!(trusted(&[first.trim_ascii_end(), second]), 2, "no line end after the END line");
    }

    #[test]
    fn a_certificate_whose_begin_line_is_commented_out_is_not_trusted() {
        let [kept, distrusted] = ["kept", "distrusted"].map(|name| Signer::new(name).pem());
        for comment in ["#", " # gelöscht ", ";", "DISABLED "] {
            assert_eq!(trusted(&[kept.as_bytes(), comment.as_bytes(), distrusted.as_bytes()]), 1, "{comment}");
        }
    }

    #[test]
    fn the_system_store_may_be_one_der_file() {
        assert_eq!(trusted(&[&der_of(&Signer::new("only").pem())]), 1);
    }
}
