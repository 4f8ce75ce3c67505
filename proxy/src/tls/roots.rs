//! The CAs that certificates are verified against.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use super::validity::all_x509;
use super::{MaterialError, certificates};

/// The usual locations of the system's CA certificates. `SSL_CERT_FILE` has precedence.
const SYSTEM_FILES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];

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
        let Ok(certificates) = certificates(&contents) else { continue };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        if !roots.is_empty() {
            return Ok(Arc::new(roots));
        }
    }
    let names: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
    Err(MaterialError::NoSystemRoots(names.join(", ")))
}
