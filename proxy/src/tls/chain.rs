//! Inspects a server's certificates to find out why they were rejected. The verifier's errors name no certificate.

use std::net::IpAddr;

use bindproxy_help_desk::words::rfc3339;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::{CertificateError, Error, OtherError};
use x509_parser::asn1_rs::{Any, BitString, FromDer as _};
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{X509Certificate, X509Version};
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo};

use super::algorithms::{signature_name, unknown_signature, unusable_key};
use super::fault::{TlsFault, printable};

/// Replaces the verifier's `error` if the certificates themselves explain more.
pub(super) fn explained(
    error: Error,
    server: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    roots: &[TrustAnchor<'_>],
) -> Error {
    let (Error::InvalidCertificate(cause), Some(server)) = (&error, parsed(server)) else { return error };
    let chain = Chain { server, intermediates: intermediates.iter().filter_map(parsed).collect(), roots };
    chain.fault(cause).map_or(error, Error::from)
}

/// Replaces the `error` of the server's signature in the handshake, if the kind of its key explains it.
pub(super) fn explained_by_key(error: Error, server: &CertificateDer<'_>) -> Error {
    let key = parsed(server).and_then(|server| unusable_key(server.public_key()));
    key.map_or(error, |key| TlsFault::Key(key).into())
}

fn parsed<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    X509Certificate::from_der(certificate).ok().map(|(_, parsed)| parsed)
}

struct Chain<'a> {
    server: X509Certificate<'a>,
    intermediates: Vec<X509Certificate<'a>>,
    roots: &'a [TrustAnchor<'a>],
}

impl Chain<'_> {
    fn fault(&self, cause: &CertificateError) -> Option<TlsFault> {
        let server = &self.server;
        // Check the key first, because no other fix would help if it is unusable.
        if let Some(key) = unusable_key(server.public_key()) {
            return Some(TlsFault::Key(key));
        }
        if let Some(algorithm) = unknown_signature(cause) {
            return self.signed_with(|certificate| {
                (certificate.signature_algorithm.algorithm == algorithm).then(|| signature_name(&algorithm))
            });
        }
        let unknown_authority = || TlsFault::UnknownAuthority { issuer: printable(&server.issuer().to_string()) };
        let unusable_issuer = || self.signed_with(|certificate| self.unusable_key_of_issuer(certificate));
        Some(match cause {
            CertificateError::NotValidForNameContext { expected, presented: _ } => {
                self.other_name(expected.to_str().into_owned())
            }
            CertificateError::ExpiredContext { time, .. } | CertificateError::NotValidYetContext { time, .. } => {
                return self.authority_not_valid(*time);
            }
            CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                unusable_issuer().unwrap_or_else(unknown_authority)
            }
            // An RSA key is too short, or the CA has a new key under its old name.
            CertificateError::BadSignature => unusable_issuer().unwrap_or_else(unknown_authority),
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
                TlsFault::Flawed("is not for TLS servers: an extended key usage in its chain lacks serverAuth")
            }
            CertificateError::BadEncoding => TlsFault::Flawed(MALFORMED),
            CertificateError::UnknownIssuer => self.odd_certificate().unwrap_or_else(unknown_authority),
            CertificateError::Other(OtherError(inner)) => self
                .odd_certificate()
                .unwrap_or_else(|| TlsFault::Flawed(inner.downcast_ref().map_or(MALFORMED, broken_rule))),
            _ => return None,
        })
    }

    fn other_name(&self, wanted: String) -> TlsFault {
        let names = usable_host_names(&self.server);
        if host_names(&self.server).contains(&wanted) && !names.contains(&wanted) {
            TlsFault::AddressAsName { address: wanted }
        } else if names.is_empty() {
            TlsFault::NoName { wanted }
        } else {
            TlsFault::OtherName { wanted, names }
        }
    }

    fn odd_certificate(&self) -> Option<TlsFault> {
        let server = &self.server;
        if server.version() == X509Version::V1 {
            Some(TlsFault::Version1)
        } else if server.subject() == server.issuer() {
            Some(TlsFault::SelfSigned)
        } else {
            server.is_ca().then_some(TlsFault::Authority)
        }
    }

    /// Returns the TLS error for the first certificate for which `means` returns a description of its signing algorithm
    /// or key.
    fn signed_with(&self, means: impl Fn(&X509Certificate<'_>) -> Option<String>) -> Option<TlsFault> {
        means(&self.server).map(TlsFault::Signature).or_else(|| {
            let mut signed_by_others = self.intermediates.iter().filter(|one| one.subject() != one.issuer());
            signed_by_others.find_map(|authority| {
                Some(TlsFault::AuthoritySignature { means: means(authority)?, subject: subject(authority) })
            })
        })
    }

    fn unusable_key_of_issuer(&self, certificate: &X509Certificate<'_>) -> Option<String> {
        let issuer = certificate.issuer();
        let (_, name) = Any::from_der(issuer.as_raw()).ok()?;
        let roots = self.roots.iter().filter(|root| root.subject.as_ref() == name.data).filter_map(key_of_root);
        let shown = self.intermediates.iter().filter(|one| one.subject() == issuer).map(|one| one.public_key().clone());
        roots.chain(shown).find_map(|key| unusable_key(&key))
    }

    /// Returns the error for a CA certificate that is not valid at `time`, or `None` if it is the server's own
    /// certificate that is not valid.
    fn authority_not_valid(&self, time: UnixTime) -> Option<TlsFault> {
        let time = i64::try_from(time.as_secs()).ok()?;
        let period =
            |one: &X509Certificate<'_>| one.validity().not_before.timestamp()..=one.validity().not_after.timestamp();
        let authority = self.intermediates.iter().find(|one| !period(one).contains(&time))?;
        let (from, until) = period(authority).into_inner();
        period(&self.server).contains(&time).then(|| TlsFault::AuthorityNotValid {
            subject: subject(authority),
            from: rfc3339(from),
            until: rfc3339(until),
        })
    }
}

const MALFORMED: &str = "or that of a CA above it is malformed";

fn broken_rule(error: &webpki::Error) -> &'static str {
    match error {
        webpki::Error::NameConstraintViolation => "has a name that its CA may not sign (name constraints)",
        webpki::Error::PathLenConstraintViolated | webpki::Error::MaximumPathDepthExceeded => {
            "has more CAs above it than allowed (path length)"
        }
        webpki::Error::EndEntityUsedAsCa => "is signed by a certificate that is not a CA certificate",
        webpki::Error::UnsupportedCriticalExtension => {
            "or that of a CA above it has a critical extension that this proxy does not know"
        }
        _ => MALFORMED,
    }
}

/// A trust anchor has the elements of a SubjectPublicKeyInfo without the SEQUENCE around them.
fn key_of_root<'a>(root: &'a TrustAnchor<'_>) -> Option<SubjectPublicKeyInfo<'a>> {
    let raw = root.subject_public_key_info.as_ref();
    let (rest, algorithm) = AlgorithmIdentifier::from_der(raw).ok()?;
    let (_, subject_public_key) = BitString::from_der(rest).ok()?;
    Some(SubjectPublicKeyInfo { algorithm, subject_public_key, raw })
}

fn subject(certificate: &X509Certificate<'_>) -> String {
    printable(&certificate.subject().to_string())
}

/// Returns the DNS names and IP addresses of a certificate. TLS clients ignore the name in its subject.
pub(super) fn host_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    alternative_names(certificate, |_| true)
}

/// Like [`host_names`], without the addresses that are written as DNS names, which match no host.
pub(super) fn usable_host_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    alternative_names(certificate, |name| name.parse::<IpAddr>().is_err())
}

fn alternative_names(certificate: &X509Certificate<'_>, keeps_dns_name: fn(&str) -> bool) -> Vec<String> {
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|extension| &extension.value.general_names);
    let hosts = names.filter_map(|name| match name {
        GeneralName::DNSName(name) if keeps_dns_name(name) => Some(printable(name)),
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    });
    hosts.collect()
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}
