//! A certificate chain with the private key that belongs to it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};
use zeroize::Zeroizing;

use super::validity::{all_x509, validity};
use super::{MaterialError, provider};

const SECRET_CONTEXT: &str = "bindproxy 2026 TLS identity: secret of the private key";

/// A certificate chain with its private key. [`Identity::new`] has verified that they belong together.
#[derive(Clone)]
pub struct Identity {
    pub(super) certified: Arc<CertifiedKey>,
    /// A secret derived from the private key, and so known only to the holders of that key.
    pub(super) secret: Zeroizing<[u8; 32]>,
}

impl Identity {
    /// Joins a key and its chain, which may be in any order. Fails if a certificate cannot be parsed, the key type is
    /// not supported, or the two do not belong together.
    pub fn new(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<Self, MaterialError> {
        all_x509(&chain)?;
        let secret = Zeroizing::new(blake3::derive_key(SECRET_CONTEXT, key.secret_der()));
        let key = provider().key_provider.load_private_key(key).map_err(|error| {
            // The rustls error text names the supported key types, and never contains bytes of the key.
            MaterialError::UnusableKey(error.to_string())
        })?;
        let certified = CertifiedKey::new(ordered(&chain, key.public_key().as_deref()), key);
        let own = certified.cert.first().and_then(|own| X509Certificate::from_der(own).ok());
        if own.is_some_and(|(_, own)| own.version() == X509Version::V1) {
            return Err(MaterialError::Version1);
        }
        match certified.keys_match() {
            Ok(()) => Ok(Self { certified: Arc::new(certified), secret }),
            Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) => {
                Err(MaterialError::KeyMismatch)
            }
            Err(error) => Err(MaterialError::BadCertificate { position: 1, reason: error.to_string() }),
        }
    }
}

impl Identity {
    /// Returns the DNS names and IP addresses in the key's own certificate.
    pub fn host_names(&self) -> Vec<String> {
        match self.certified.cert.first().map(|own| X509Certificate::from_der(own)) {
            Some(Ok((_, own))) => super::chain::host_names(&own),
            Some(Err(_)) | None => Vec::new(),
        }
    }

    /// Returns the chain in PEM format, with the key's own certificate first.
    pub fn chain_pem(&self) -> String {
        self.certified.cert.iter().map(super::to_pem).collect()
    }

    /// Returns the time closest to `now_unix` at which the first certificate is valid, to check everything except the
    /// validity period.
    pub fn moment_of_validity(&self, now_unix: i64) -> UnixTime {
        let moment = match self.certified.cert.first().map(validity) {
            Some(Ok(period)) => now_unix.min(period.not_after_unix).max(period.not_before_unix),
            Some(Err(_)) | None => now_unix,
        };
        UnixTime::since_unix_epoch(Duration::from_secs(u64::try_from(moment).unwrap_or(0)))
    }
}

/// Returns the certificate of `public_key`, then the issuer of each, then the others in their order.
fn ordered(chain: &[CertificateDer<'static>], public_key: Option<&[u8]>) -> Vec<CertificateDer<'static>> {
    let mut left: Vec<_> = chain.iter().filter_map(|der| Some((der, X509Certificate::from_der(der).ok()?.1))).collect();
    let mut next = left.iter().position(|(_, parsed)| Some(parsed.public_key().raw) == public_key);
    let mut ordered = Vec::new();
    while let Some(position) = next {
        let (der, parsed) = left.remove(position);
        ordered.push(der.clone());
        next = left.iter().position(|(_, other)| other.subject().as_raw() == parsed.issuer().as_raw());
    }
    ordered.extend(left.into_iter().map(|(der, _)| der.clone()));
    ordered
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({} certificates)", self.certified.cert.len())
    }
}
