//! TLS towards upstreams.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, NamedGroup, SupportedProtocolVersion};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Identity, MaterialError, Trust, provider};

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

/// The key exchanges that the proxy offers to a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum KeyExchange {
    /// X25519MLKEM768 first. The first message then takes two packets.
    #[default]
    PostQuantum,
    /// Only X25519, P-256 and P-384. The first message fits into one packet.
    Classical,
}

impl KeyExchange {
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Sessions remembered for one upstream. A configuration dials one server, which is one entry; rustls keeps up to eight
/// tickets in it.
const REMEMBERED_SESSIONS: usize = 8;

/// Builds the TLS configuration for one upstream. The server's certificate is always verified, by `trust`.
pub fn client_config(
    trust: Trust,
    min_version: TlsVersion,
    key_exchange: KeyExchange,
    identity: Option<Identity>,
) -> Result<Arc<ClientConfig>, MaterialError> {
    let setup = |error: &dyn std::fmt::Display| MaterialError::Setup(error.to_string());
    let versions: &[&SupportedProtocolVersion] = match min_version {
        TlsVersion::V12 => &[&rustls::version::TLS13, &rustls::version::TLS12],
        TlsVersion::V13 => &[&rustls::version::TLS13],
    };
    let mut provider = provider();
    if key_exchange == KeyExchange::Classical {
        let classical = [NamedGroup::X25519, NamedGroup::secp256r1, NamedGroup::secp384r1];
        Arc::make_mut(&mut provider).kx_groups.retain(|group| classical.contains(&group.name()));
    }
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .map_err(|error| setup(&error))?
        .dangerous()
        .with_custom_certificate_verifier(trust.verifier()?);
    let mut config = match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.certified))),
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::in_memory_sessions(REMEMBERED_SESSIONS);
    // Early data could be replayed, and a bind must never be sent twice.
    config.enable_early_data = false;
    Ok(Arc::new(config))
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
