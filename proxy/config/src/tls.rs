//! The TLS options of a configuration.

use rustls_pki_types::ServerName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A TLS version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TlsVersion {
    /// TLS 1.2 (RFC 5246).
    #[default]
    #[serde(rename = "TLSv1.2")]
    V12,
    /// TLS 1.3 (RFC 8446).
    #[serde(rename = "TLSv1.3")]
    V13,
}

impl TlsVersion {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The key exchange algorithms that the proxy offers to the server: `PostQuantum` (the default) or `Classical`. Use
/// `Classical` if a firewall drops the first TLS message because of its size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum KeyExchange {
    /// Prefer X25519MLKEM768. The first message then needs two packets.
    #[default]
    PostQuantum,
    /// Offer only X25519, P-256, and P-384. The first message fits in one packet.
    Classical,
}

impl KeyExchange {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// No name is configured that a server's certificate could be verified against.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServerNameError {
    /// A unix socket has no name of its own.
    #[error("neither `tls.serverName` nor `host` is given")]
    NoName,
    #[error("\"{}\" is neither a DNS name nor an IP address", .0.escape_debug())]
    Invalid(String),
}

/// Parses `name` as a name that a certificate can carry.
pub fn server_name_of(name: &str) -> Result<ServerName<'static>, ServerNameError> {
    // The dot of an absolute DNS name is for resolvers; certificates never carry it.
    let bare = name.strip_suffix('.').filter(|bare| !bare.is_empty()).unwrap_or(name);
    ServerName::try_from(bare.to_owned()).map_err(|_| ServerNameError::Invalid(name.to_owned()))
}
