//! TLS towards clients.

use std::sync::Arc;

use bindproxy_config::TlsVersion;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::TrustAnchor;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{NamedGroup, RootCertStore, ServerConfig};

use super::key_exchange::ServerConfigs;
use super::tickets::{TicketKeys, Tickets};
use super::{Identity, MaterialError, provider, versions_from};

/// The rule for client certificates, with the CAs that may have signed them.
#[derive(Clone, Debug)]
pub enum ClientAuthentication {
    None,
    /// Clients are asked for a certificate. If they show one, it must be valid.
    Optional(Arc<RootCertStore>),
    /// Clients must show a valid certificate.
    Required(Arc<RootCertStore>),
}

/// The current and the previous hashing key of the negative cache, which the members of a cluster share.
#[derive(Clone, Copy)]
pub struct SharedKeys<'a> {
    pub current: &'a [u8; 32],
    pub previous: Option<&'a [u8; 32]>,
}

/// Builds the configuration of LDAPS and StartTLS listeners, without ALPN (LDAP has none).
///
/// Without the cluster's hashing keys in `shared`, TLS sessions can be resumed only as long as this configuration is in
/// use.
pub fn server_config(
    identity: Identity,
    clients: ClientAuthentication,
    min_version: TlsVersion,
    shared: Option<SharedKeys<'_>>,
) -> Result<ServerConfigs, MaterialError> {
    let setup = |error: &dyn std::fmt::Display| MaterialError::Setup(error.to_string());
    let tickets = Arc::new(Tickets::new(shared.map(|shared| ticket_keys(shared, &identity, &clients))));
    let provider = provider();
    let verifier = |roots| WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider));
    let verifier = match clients {
        ClientAuthentication::None => WebPkiClientVerifier::no_client_auth(),
        ClientAuthentication::Optional(roots) => {
            verifier(roots).allow_unauthenticated().build().map_err(|error| setup(&error))?
        }
        ClientAuthentication::Required(roots) => verifier(roots).build().map_err(|error| setup(&error))?,
    };
    let certificate = Arc::new(SingleCertAndKey::from(identity.certified));
    let build = |provider: Arc<CryptoProvider>| -> Result<_, MaterialError> {
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions_from(min_version))
            .map_err(|error| setup(&error))?
            .with_client_cert_verifier(verifier.clone())
            .with_cert_resolver(certificate.clone());
        config.ticketer = tickets.clone();
        // Use the server's order of cipher suites. `super::provider` explains that order.
        config.ignore_client_order = true;
        config.session_storage = Arc::new(NoServerSessionStorage {});
        // One ticket per handshake: an LDAP client opens its connections one after the other.
        config.send_tls13_tickets = 1;
        // Early data could be replayed, and a bind must never be sent twice.
        config.max_early_data_size = 0;
        Ok(Arc::new(config))
    };
    let mut without_p384 = CryptoProvider::clone(&provider);
    without_p384.kx_groups.retain(|group| group.name() != NamedGroup::secp384r1);
    Ok(ServerConfigs { without_p384: build(Arc::new(without_p384))?, with_p384: build(provider)? })
}

/// Derives the keys for session tickets. Only a proxy with the same private key and the same rules for client
/// certificates derives the same keys.
///
/// A resumed session shows no certificate in either direction. So the hashing key alone must not be enough to
/// impersonate the proxy, and a client that was accepted under different rules must not be able to resume.
fn ticket_keys(shared: SharedKeys<'_>, identity: &Identity, clients: &ClientAuthentication) -> TicketKeys {
    let (rule, authorities) = match clients {
        ClientAuthentication::None => ("none", &[][..]),
        ClientAuthentication::Optional(authorities) => ("optional", &authorities.roots[..]),
        ClientAuthentication::Required(authorities) => ("required", &authorities.roots[..]),
    };
    let mut scope = vec![&identity.secret[..], rule.as_bytes()];
    for TrustAnchor { subject, subject_public_key_info, name_constraints } in authorities {
        scope.extend([&subject[..], &subject_public_key_info[..], name_constraints.as_deref().unwrap_or_default()]);
    }
    TicketKeys::derive(shared.current, shared.previous, &scope)
}
