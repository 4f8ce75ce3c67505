//! Decides which certificates of a directory server are accepted.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_help_desk::words::rfc3339;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme};
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::prelude::X509Certificate;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::chain::{explained, explained_by_key};
use super::fault::{TlsFault, printable};
use super::validity::all_x509;
use super::{MaterialError, MaterialFile, Presented, provider, validity};

#[derive(Clone, Debug)]
pub enum Trust {
    /// Certificates that one of these CAs signed, that have not expired, and that carry the expected name.
    Authorities(Arc<RootCertStore>),
    /// Only these certificates, with any issuer, any names and any validity period: the administrator who pinned them
    /// vouches for them.
    Pinned(Vec<CertificateDer<'static>>),
    /// No certificate. The handshake only records the one that the server presents.
    Nothing(Arc<Presented>),
}

impl Trust {
    /// Pins the certificates of a file.
    pub fn pinned(file: MaterialFile) -> Result<Self, MaterialError> {
        let pinned = file.certificates()?;
        all_x509(&pinned)?;
        Ok(Self::Pinned(pinned))
    }

    /// Returns true if a server that presented `chain` at the time `since_1970` would have been accepted.
    pub fn accepts(&self, chain: &[CertificateDer<'_>], name: &ServerName<'_>, since_1970: Duration) -> bool {
        let (Some((own, intermediates)), Ok(verifier)) = (chain.split_first(), self.clone().verifier()) else {
            return false;
        };
        verifier.verify_server_cert(own, intermediates, name, &[], UnixTime::since_unix_epoch(since_1970)).is_ok()
    }

    pub(super) fn verifier(self) -> Result<Arc<dyn ServerCertVerifier>, MaterialError> {
        Ok(match self {
            Self::Authorities(roots) => {
                let verifier = WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), provider()).build();
                Arc::new(Signed { verifier: verifier.map_err(|error| MaterialError::Setup(error.to_string()))?, roots })
            }
            Self::Pinned(certificates) => {
                Arc::new(Pinned { certificates, algorithms: provider().signature_verification_algorithms })
            }
            Self::Nothing(presented) => presented,
        })
    }
}

/// The usual verification of a certificate against CAs, with more informative errors.
#[derive(Debug)]
struct Signed {
    verifier: Arc<WebPkiServerVerifier>,
    roots: Arc<RootCertStore>,
}

impl ServerCertVerifier for Signed {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self.verifier.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        verified.map_err(|error| explained(error, end_entity, intermediates, &self.roots.roots))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verified = self.verifier.verify_tls12_signature(message, certificate, signed);
        verified.map_err(|error| explained_by_key(error, certificate))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verified = self.verifier.verify_tls13_signature(message, certificate, signed);
        verified.map_err(|error| explained_by_key(error, certificate))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

/// Compares the certificate byte for byte. The server must still prove that it has the private key. That proof is
/// verified with the public key alone, because rustls cannot read certificates of X.509 version 1, and some pinned
/// certificates are of that version.
#[derive(Debug)]
struct Pinned {
    certificates: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.certificates.iter().any(|pinned| pinned == end_entity) {
            return Ok(ServerCertVerified::assertion());
        }
        let shown = validity(end_entity).map_err(|_| CertificateError::BadEncoding)?;
        Err(TlsFault::NotPinned { subject: printable(&shown.subject), not_before: rfc3339(shown.not_before_unix) }
            .into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let offered = self.algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
        let (_, candidates) = offered.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        let (_, parsed) = X509Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
        let key = parsed.public_key();
        let kind = algorithm(key).ok_or(CertificateError::BadEncoding)?;
        // TLS 1.2 does not say which curve a signature is for, so several algorithms may fit.
        let mut fitting = candidates.iter().filter(|candidate| candidate.public_key_alg_id().as_ref() == kind);
        if fitting.any(|candidate| {
            candidate.verify_signature(&key.subject_public_key.data, message, signed.signature()).is_ok()
        }) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(explained_by_key(CertificateError::BadSignature.into(), certificate))
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let (_, parsed) = X509Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
        let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
            .map_err(|error| explained_by_key(error, certificate))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Returns the contents of the AlgorithmIdentifier, the first element of a SubjectPublicKeyInfo.
fn algorithm<'a>(key: &SubjectPublicKeyInfo<'a>) -> Option<&'a [u8]> {
    let (_, info) = Any::from_der(key.raw).ok()?;
    let (_, algorithm) = Any::from_der(info.data).ok()?;
    Some(algorithm.data)
}
