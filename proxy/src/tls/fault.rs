//! Explains to an administrator why TLS with a directory server failed.

use std::io;

use bindproxy_help_desk::words::rfc3339;
use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, OtherError, PeerIncompatible, PeerMisbehaved};

use super::algorithms::SIGN_AGAIN_REMEDY;

/// A certificate may carry hundreds of names, and any text as a name.
const MAX_LISTED_NAMES: usize = 5;
const MAX_NAME_CHARACTERS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsFault {
    /// No certificate of `caFile`, or of the system's CAs, signed the server's certificate.
    #[error("its certificate was signed by \"{issuer}\", which this proxy does not trust")]
    UnknownAuthority { issuer: String },
    #[error("its certificate is self-signed")]
    SelfSigned,
    /// A CA certificate, which a server may not present as its own.
    #[error("its certificate is a CA certificate, not a server certificate")]
    Authority,
    /// A certificate without extensions, and so without host names.
    #[error("its certificate is X.509 version 1, which has no field for host names")]
    Version1,
    /// The server's own key is unusable. Pinning the certificate does not help.
    #[error("its certificate has {0}, which this proxy cannot verify")]
    Key(String),
    /// The algorithm or the key with which the server's certificate is signed.
    #[error("its certificate is signed with {0}, which this proxy cannot verify")]
    Signature(String),
    /// The algorithm or the key with which an intermediate CA's certificate is signed. The signature on a certificate
    /// of `caFile` is not verified.
    #[error("the certificate of its CA \"{subject}\" is signed with {means}, which this proxy cannot verify")]
    AuthoritySignature { subject: String, means: String },
    #[error("the certificate of its CA \"{subject}\" is valid only from {from} to {until}")]
    AuthorityNotValid { subject: String, from: String, until: String },
    /// A rule of RFC 5280 is broken.
    #[error("its certificate {0}")]
    Flawed(&'static str),
    /// The certificate is not in `pinnedCertificateFile`.
    #[error("it presents the certificate of \"{subject}\", valid from {not_before}, which is not the pinned one")]
    NotPinned {
        subject: String,
        /// The start of the certificate's validity. A recent date usually means that the server's certificate was
        /// renewed.
        not_before: String,
    },
    #[error("its certificate expired at {0}")]
    Expired(String),
    #[error("its certificate is not valid until {0}")]
    NotYetValid(String),
    #[error("its certificate {} and not {wanted}", listed(names))]
    OtherName {
        /// The name that the certificate must carry: the configured `serverName`, or else `host`.
        wanted: String,
        /// The names in the certificate. There is at least one, and each would be accepted as `serverName`.
        names: Vec<String>,
    },
    /// The certificate names no host, so no `serverName` can match.
    #[error("its certificate has no subjectAltName with a host name, and the name in its subject does not count")]
    NoName { wanted: String },
    /// The IP address is written as a DNS name, as in `subjectAltName=DNS:192.0.2.1`.
    #[error("its certificate has {address} as a DNS name instead of an IP address")]
    AddressAsName { address: String },
    /// The server rejects the proxy's certificate, or requires one and gets none.
    #[error("it does not accept the certificate of this proxy, or requires one and receives none")]
    ClientCertificate,
    #[error("it supports no TLS version that this proxy accepts")]
    NoCommonVersion,
    /// The proxy and the server have no TLS parameters in common. TLS 1.2 has one alert for all such mismatches.
    #[error("it has no cipher suite or key type in common with this proxy, or requires a client certificate")]
    NothingInCommon,
    #[error("it does not answer in TLS")]
    NotTls,
    #[error("it closes the connection when TLS begins")]
    Closed,
    #[error("it does not answer when TLS begins, within {:.1} s", .0.as_secs_f32())]
    Silent(std::time::Duration),
    #[error("{0}")]
    Other(String),
}

impl TlsFault {
    /// Reads the error of a TLS stream, in the handshake or after it. Returns `None` if it is not about TLS.
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()).map(Self::from)
    }

    /// Reads the error of a handshake.
    pub fn of_handshake(error: &io::Error) -> Self {
        Self::of(error).unwrap_or_else(|| match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => Self::Closed,
            _ => Self::Other(error.to_string()),
        })
    }

    /// Returns what to change, in terms of the field `tls` of an upstream, a relay's target or a syslog server.
    pub fn remedy(&self) -> String {
        const PIN: &str = "set tls.pinnedCertificateFile to that certificate";
        const OFFER: &str = "configure it to offer ECDHE with AES-GCM or ChaCha20, and an RSA key of 2048 bits or \
            more or a key on P-256, P-384 or P-521";
        let remedy = match self {
            Self::UnknownAuthority { issuer: _ } => "set tls.caFile to the certificate of that CA",
            Self::SelfSigned | Self::Version1 | Self::Authority => PIN,
            Self::Key(_) => "give the server an RSA key of 2048 bits or more, or a key on P-256, P-384 or P-521",
            Self::Signature(_) => return format!("{SIGN_AGAIN_REMEDY}, or {PIN}"),
            Self::AuthoritySignature { .. } => "set tls.caFile to the certificate of that CA itself",
            Self::AuthorityNotValid { .. } => "give the server the current certificate of that CA",
            Self::Flawed(_) => return format!("ask the CA for another one, or {PIN}"),
            Self::NotPinned { .. } => "if it was renewed, set tls.pinnedCertificateFile to the new one",
            Self::Expired(_) => "renew it on the server",
            Self::NotYetValid(_) => "correct the clock of this host or that of the server",
            Self::NoName { wanted: host } | Self::AddressAsName { address: host } => {
                return format!("reissue it with {}, or {PIN}", subject_alt_name(host));
            }
            Self::OtherName { .. } => "set tls.serverName to one of its names",
            Self::ClientCertificate => {
                "set a certificate that the server accepts as tls.certificateFile, with tls.keyFile"
            }
            Self::NoCommonVersion => "lower tls.minVersion, or enable TLS 1.2 on the server",
            Self::NothingInCommon => return format!("{OFFER}, or set tls.certificateFile, with tls.keyFile"),
            // Windows resets the connection where other servers send an alert.
            Self::Closed => {
                return format!(
                    "give the server a certificate if it has none, or otherwise {OFFER}; if it requires a client \
                     certificate, set tls.certificateFile, with tls.keyFile"
                );
            }
            Self::NotTls => "give the server a certificate and a key, and check its log",
            Self::Silent(_) => {
                "give the server a certificate and a key, and check its log; behind a firewall, try tls.keyExchange: Classical"
            }
            Self::Other(_) => "check the server's log, and what `openssl s_client` says about it",
        };
        remedy.to_owned()
    }
}

/// Lets a certificate verifier return a fault.
impl From<TlsFault> for Error {
    fn from(fault: TlsFault) -> Self {
        CertificateError::Other(OtherError(std::sync::Arc::new(fault))).into()
    }
}

impl From<&Error> for TlsFault {
    fn from(error: &Error) -> Self {
        match error {
            Error::InvalidCertificate(CertificateError::Other(OtherError(inner))) => {
                inner.downcast_ref::<Self>().cloned().unwrap_or_else(|| Self::Other(inner.to_string()))
            }
            Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
                Self::Expired(date(*not_after))
            }
            Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. }) => {
                Self::NotYetValid(date(*not_before))
            }
            Error::AlertReceived(
                AlertDescription::CertificateRequired
                | AlertDescription::BadCertificate
                | AlertDescription::UnsupportedCertificate
                | AlertDescription::CertificateRevoked
                | AlertDescription::CertificateExpired
                | AlertDescription::CertificateUnknown
                | AlertDescription::UnknownCA
                | AlertDescription::AccessDenied,
            ) => Self::ClientCertificate,
            Error::AlertReceived(AlertDescription::ProtocolVersion)
            | Error::PeerIncompatible(
                PeerIncompatible::ServerDoesNotSupportTls12Or13
                | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig,
            ) => Self::NoCommonVersion,
            Error::AlertReceived(AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity)
            | Error::PeerMisbehaved(
                PeerMisbehaved::SelectedUnofferedCipherSuite
                | PeerMisbehaved::SelectedUnofferedKxGroup
                | PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme
                | PeerMisbehaved::SignedKxWithWrongAlgorithm,
            ) => Self::NothingInCommon,
            Error::InvalidMessage(_) => Self::NotTls,
            other => Self::Other(other.to_string()),
        }
    }
}

/// Returns the extension that a certificate needs for this host, as OpenSSL writes it.
pub fn subject_alt_name(host: &str) -> String {
    let kind = if host.parse::<std::net::IpAddr>().is_ok() { "IP" } else { "DNS" };
    format!("subjectAltName={kind}:{host}")
}

fn listed(names: &[String]) -> String {
    let shown = names.iter().take(MAX_LISTED_NAMES).map(String::as_str).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => format!("names {shown}"),
        more => format!("names {shown}, {more} more"),
    }
}

/// Makes a text safe to print on a terminal, because the server chooses it.
pub(super) fn printable(text: &str) -> String {
    bindproxy_terminal::whole(&text.chars().take(MAX_NAME_CHARACTERS).collect::<String>())
}

fn date(moment: UnixTime) -> String {
    rfc3339(i64::try_from(moment.as_secs()).unwrap_or(i64::MAX))
}
