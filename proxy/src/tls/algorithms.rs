//! Describes the signature algorithms and keys that the cryptography provider cannot verify.

use std::io;

use rustls::{CertificateError, Error, OtherError};
use x509_parser::asn1_rs::{FromDer as _, Oid};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::error::SIGN_AS_VERSION_3;

const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

/// Returns the algorithm of the signature that `error` is about, if the algorithm itself is the problem.
pub(super) fn unknown_signature(error: &CertificateError) -> Option<Oid<'_>> {
    let CertificateError::UnsupportedSignatureAlgorithmContext { signature_algorithm_id, .. } = error else {
        return None;
    };
    Oid::from_der(signature_algorithm_id).ok().map(|(_, algorithm)| algorithm)
}

pub(super) fn signature_name(algorithm: &Oid<'_>) -> String {
    let name = match algorithm.to_id_string().as_str() {
        "1.2.840.113549.1.1.4" => "MD5",
        "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" | "1.2.840.10045.4.1" => "SHA-1",
        "1.2.840.113549.1.1.14" | "1.2.840.10045.4.3.1" => "SHA-224",
        "1.2.840.113549.1.1.10" => "RSASSA-PSS with SHA-1 or a salt of another length than its hash",
        "1.2.840.10040.4.3" | "2.16.840.1.101.3.4.3.2" => "DSA",
        "1.3.101.113" => "Ed448",
        other => return format!("the algorithm {other}"),
    };
    name.to_owned()
}

/// Describes a key whose signatures cannot be verified. Returns `None` for all others.
pub(super) fn unusable_key(key: &SubjectPublicKeyInfo<'_>) -> Option<String> {
    if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
        let bits = 8 * rsa.modulus.iter().skip_while(|byte| **byte == 0).count();
        return (!RSA_BITS.contains(&bits)).then(|| format!("an RSA key of {bits} bits"));
    }
    let curve = key.algorithm.parameters.as_ref().and_then(|parameters| parameters.as_oid().ok());
    let name = match curve.as_ref().unwrap_or(&key.algorithm.algorithm).to_id_string().as_str() {
        // P-256, P-384, P-521 and Ed25519.
        "1.2.840.10045.3.1.7" | "1.3.132.0.34" | "1.3.132.0.35" | "1.3.101.112" => return None,
        // ML-DSA-44, -65 and -87.
        "2.16.840.1.101.3.4.3.17" | "2.16.840.1.101.3.4.3.18" | "2.16.840.1.101.3.4.3.19" => return None,
        "1.3.132.0.10" => "a key on the curve secp256k1",
        other if other.starts_with("1.3.36.3.3.2.8.1.1.") => "a key on a Brainpool curve",
        "1.3.101.113" => "an Ed448 key",
        "1.2.840.10040.4.1" => "a DSA key",
        "1.2.840.113549.1.1.10" => "a key for RSASSA-PSS only",
        other if curve.is_some() => return Some(format!("a key on the curve {other}")),
        other => return Some(format!("a key of the type {other}")),
    };
    Some(name.to_owned())
}

/// Names the algorithm that a certificate is signed with, if that is why it cannot be verified.
pub(super) fn unverifiable(error: &CertificateError) -> Option<String> {
    let means = match error {
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "a kind of key (such as one on a Brainpool curve)".to_owned()
        }
        other => signature_name(&unknown_signature(other)?),
    };
    Some(format!("is signed with {means}, which this proxy cannot verify"))
}

/// The suggested fix for the problem that [`unverifiable`] finds.
pub const SIGN_AGAIN_REMEDY: &str = "have it signed with SHA-256, SHA-384 or SHA-512, by a CA with an RSA key of 2048 \
    bits or more or a key on P-256, P-384 or P-521";

/// Returns a readable text for an error in a client's handshake. The rustls text lists raw bytes for an unknown
/// algorithm.
pub(super) fn in_words(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidCertificate(fault)) if let Some(flaw) = unverifiable(fault) => {
            format!("a certificate of the client {flaw}; {SIGN_AGAIN_REMEDY}")
        }
        Some(Error::InvalidCertificate(CertificateError::Other(OtherError(inner))))
            if let Some(webpki::Error::UnsupportedCertVersion) = inner.downcast_ref() =>
        {
            format!("a certificate of the client is of X.509 version 1; {SIGN_AS_VERSION_3}")
        }
        Some(_) | None => error.to_string(),
    }
}
