//! Reads the validity period of a certificate.

use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::MaterialError;

/// The validity period of one certificate (RFC 5280 section 4.1.2.5).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The name for messages; never empty.
    pub subject: String,
    pub not_before_unix: i64,
    pub not_after_unix: i64,
    pub not_before: String,
    pub not_after: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not an X.509 certificate")]
pub struct NotX509;

/// Checks that every certificate can be parsed.
pub(super) fn all_x509(certificates: &[CertificateDer<'_>]) -> Result<(), MaterialError> {
    for (index, certificate) in certificates.iter().enumerate() {
        validity(certificate)
            .map_err(|reason| MaterialError::BadCertificate { position: index + 1, reason: reason.to_string() })?;
    }
    Ok(())
}

pub fn validity(certificate: &CertificateDer<'_>) -> Result<Validity, NotX509> {
    let (_, parsed) = X509Certificate::from_der(certificate).map_err(|_| NotX509)?;
    let period = parsed.validity();
    let subject = parsed.subject().to_string();
    Ok(Validity {
        subject: if subject.is_empty() { "an unnamed subject".into() } else { subject },
        not_before_unix: period.not_before.timestamp(),
        not_after_unix: period.not_after.timestamp(),
        not_before: period.not_before.to_string(),
        not_after: period.not_after.to_string(),
    })
}

/// Returns the earliest expiry time in an accepted chain, in seconds since 1970. A certificate that expired before
/// `now` is ignored, because it was not needed to verify the chain.
pub fn chain_expiry(chain: &[CertificateDer<'_>], now: i64) -> Option<i64> {
    chain
        .iter()
        .filter_map(|certificate| Some(validity(certificate).ok()?.not_after_unix))
        .filter(|end| *end >= now)
        .min()
}
