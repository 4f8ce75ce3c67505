//! Shows an administrator a server's certificate before it is trusted.

use std::fmt;
use std::sync::OnceLock;

use aws_lc_rs::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use x509_parser::prelude::{FromDer as _, X509Certificate};
use zeroize::Zeroizing;

use super::provider;

/// The number of bytes in one line of PEM.
const PEM_LINE_BYTES: usize = 48;

/// A verifier that records the server's certificate and rejects it, so the connection can never carry a password.
#[derive(Debug, Default)]
pub struct Presented(OnceLock<CertificateDer<'static>>);

impl Presented {
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        self.0.get()
    }
}

impl ServerCertVerifier for Presented {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.0.get_or_init(|| end_entity.clone().into_owned());
        Err(CertificateError::UnknownIssuer.into())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(CertificateError::UnknownIssuer.into())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(CertificateError::UnknownIssuer.into())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sha256Fingerprint([u8; SHA256_OUTPUT_LEN]);

impl Sha256Fingerprint {
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        let mut bytes = [0; SHA256_OUTPUT_LEN];
        bytes.copy_from_slice(digest(&SHA256, certificate).as_ref());
        Self(bytes)
    }

    /// Accepts hexadecimal digits with or without separators, and the whole line that OpenSSL prints.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.rsplit('=').next()?.trim().to_ascii_lowercase();
        let characters = text.strip_prefix("sha256:").unwrap_or(&text).chars().filter(|c| !matches!(c, ':' | ' '));
        let digits: Vec<u8> = characters.map(|c| u8::try_from(c.to_digit(16)?).ok()).collect::<Option<_>>()?;
        let (pairs, []) = digits.as_chunks::<2>() else { return None };
        let bytes: Vec<u8> = pairs.iter().map(|[high, low]| (high << 4) | low).collect();
        bytes.try_into().ok().map(Self)
    }
}

impl fmt::Display for Sha256Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02X}")).join(":"))
    }
}

/// Returns the subject and the issuer. The server chooses both texts, so escape them before printing.
pub fn subject_and_issuer(certificate: &CertificateDer<'_>) -> Option<(String, String)> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    Some((parsed.subject().to_string(), parsed.issuer().to_string()))
}

pub fn to_pem(certificate: &CertificateDer<'_>) -> String {
    pem("CERTIFICATE", certificate)
}

pub fn key_to_pem(key: &PrivateKeyDer<'_>) -> Zeroizing<String> {
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    Zeroizing::new(pem(label, key.secret_der()))
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(PEM_LINE_BYTES).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

/// Returns true if no CA can make the certificate acceptable: it names no host, has expired, or is its own issuer.
pub fn needs_pin(certificate: &CertificateDer<'_>, now_unix: i64) -> bool {
    let Ok((_, parsed)) = X509Certificate::from_der(certificate) else { return true };
    super::chain::usable_host_names(&parsed).is_empty()
        || parsed.validity().not_after.timestamp() < now_unix
        || parsed.subject() == parsed.issuer()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_accepted_in_the_usual_forms() {
        let fingerprint = Sha256Fingerprint::of(&CertificateDer::from(b"abc".to_vec()));
        let shown = fingerprint.to_string();
        assert!(shown.starts_with("BA:78:16:BF:8F:01:CF:EA"), "{shown}");
        let bare = shown.replace(':', "").to_lowercase();
        for form in [format!("sha256 Fingerprint={shown}\n"), format!("SHA256:{bare}"), shown.replace(':', " ")] {
            assert_eq!(Sha256Fingerprint::parse(&form), Some(fingerprint), "{form}");
        }
        for invalid in ["", &bare[..40], &bare[1..], &format!("{bare}0"), &bare.replace('a', "g")] {
            assert_eq!(Sha256Fingerprint::parse(invalid), None, "{invalid}");
        }
    }
}
