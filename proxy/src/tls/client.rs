//! TLS towards upstreams.

use std::sync::Arc;

use bindproxy_config::{KeyExchange, TlsVersion};
use rustls::client::Resumption;
use rustls::pki_types::CertificateDer;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ClientConnection, HandshakeKind, NamedGroup};

use super::p521::P521;
use super::{Identity, MaterialError, Trust, provider, versions_from};

/// The size of the TLS session cache for one upstream. Each TLS configuration connects to only one server, so the cache
/// needs one entry, in which rustls keeps up to eight tickets.
const REMEMBERED_SESSIONS: usize = 8;

/// Builds the TLS configuration for one upstream. The server's certificate is always verified, by `trust`.
pub fn client_config(
    trust: Trust,
    min_version: TlsVersion,
    key_exchange: KeyExchange,
    identity: Option<Identity>,
) -> Result<Arc<ClientConfig>, MaterialError> {
    let setup = |error: &dyn std::fmt::Display| MaterialError::Setup(error.to_string());
    let mut provider = provider();
    if key_exchange == KeyExchange::Classical {
        let classical = [NamedGroup::X25519, NamedGroup::secp256r1, NamedGroup::secp384r1];
        Arc::make_mut(&mut provider).kx_groups.retain(|group| classical.contains(&group.name()));
    }
    Arc::make_mut(&mut provider).kx_groups.push(&P521);
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions_from(min_version))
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

/// Returns the same configuration for a handshake in which the server must show its certificate.
pub fn without_resumption(config: &ClientConfig) -> Arc<ClientConfig> {
    let mut config = config.clone();
    config.resumption = Resumption::disabled();
    Arc::new(config)
}

/// Returns the server's certificates, if they were verified in this handshake.
pub fn verified_chain(connection: &ClientConnection) -> Option<&[CertificateDer<'static>]> {
    connection.peer_certificates().filter(|_| connection.handshake_kind() != Some(HandshakeKind::Resumed))
}
