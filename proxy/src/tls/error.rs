//! What can be wrong with certificates and keys.

use bindproxy_config::text_file::NotText;

pub(super) const SIGN_AS_VERSION_3: &str = "have it signed again with an extension: give `openssl x509 -req` an -extfile \
                                            with a line such as `subjectAltName=DNS:ldap.corp.example`";

/// Why a certificate or key cannot be used. No variant contains bytes of the key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MaterialError {
    #[error("it contains no certificate")]
    NoCertificate,
    #[error("it contains no private key")]
    NoPrivateKey,
    /// A key with a pass phrase, which a service cannot type.
    #[error("its private key is encrypted with a passphrase")]
    EncryptedKey,
    #[error("it is a PKCS#12 archive that has a passphrase, or is of a kind that cannot be read")]
    ClosedArchive,
    #[error("it {0}")]
    NotText(#[from] NotText),
    #[error("it is damaged: {0}")]
    Damaged(String),
    #[error("certificate {position} in it cannot be read: {reason}")]
    BadCertificate {
        /// The position of the certificate in its file, counted from 1.
        position: usize,
        reason: String,
    },
    #[error("its certificate is X.509 version 1, and TLS needs version 3")]
    Version1,
    #[error("the private key cannot be used: {0}")]
    UnusableKey(String),
    #[error("the private key does not belong to the certificate")]
    KeyMismatch,
    #[error("no CA certificates were found in {0}")]
    NoSystemRoots(String),
    #[error("TLS cannot be set up: {0}")]
    Setup(String),
}

impl MaterialError {
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::NoCertificate => "use a file that contains a `-----BEGIN CERTIFICATE-----` section",
            Self::NoPrivateKey => "use a file that contains a `-----BEGIN PRIVATE KEY-----` section",
            Self::EncryptedKey => "decrypt it with `openssl pkey -in KEY -out PLAIN` and protect the file instead",
            Self::ClosedArchive => {
                "convert it with `openssl pkcs12 -legacy -nodes -in FILE -out FILE.pem`, and use that file instead"
            }
            Self::NotText(_) => "save it as UTF-8, with all of its parts in PEM format",
            Self::Damaged(_) => "copy the whole file again",
            Self::BadCertificate { .. } => "replace it; check it with `openssl x509 -in FILE -noout -text`",
            Self::Version1 => SIGN_AS_VERSION_3,
            Self::UnusableKey(_) => {
                "use an RSA key of 2048 bits or more, an ECDSA key on P-256, P-384 or P-521, or Ed25519"
            }
            Self::KeyMismatch => "use the key that the certificate was issued for; after a renewal both files change",
            Self::NoSystemRoots(_) => "install the system's certificates, set SSL_CERT_FILE, or set caFile",
            Self::Setup(_) => "check the certificate and the key",
        }
    }
}
