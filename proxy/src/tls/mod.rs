//! TLS on both sides: reads certificates and keys, builds the rustls configurations, and accepts clients.
//!
//! The cryptography provider (`aws-lc-rs`) is always specified explicitly. The process-wide default of rustls would
//! depend on what else is linked in.

mod accept;
mod algorithms;
mod chain;
mod client;
mod der;
mod error;
mod fault;
mod file;
mod identity;
mod key_exchange;
mod p521;
mod peer;
mod pem;
pub mod pins;
mod presented;
mod roots;
mod scheduler;
mod server;
mod tickets;
mod trust;
mod validity;

use std::sync::Arc;

pub use accept::{HandshakeError, accept};
pub use algorithms::SIGN_AGAIN_REMEDY;
use bindproxy_config::TlsVersion;
pub use client::{client_config, verified_chain, without_resumption};
pub use error::MaterialError;
pub use fault::{TlsFault, subject_alt_name};
pub use file::{MaterialFile, Skipped, certificates, private_key};
pub use identity::Identity;
pub use key_exchange::ServerConfigs;
pub use peer::{PEER_PROTOCOL, PeerError, PeerTls, check_peer_identity, peer_server_name, peer_tls};
pub use presented::{Presented, Sha256Fingerprint, key_to_pem, needs_pin, subject_and_issuer, to_pem};
pub use roots::{authorities, system_roots, system_store_files};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::kx_group;
use rustls::{CipherSuite, SupportedProtocolVersion};
pub use scheduler::{HandshakeScheduler, MAX_HANDSHAKE_STEPS_PER_ROUND};
pub use server::{ClientAuthentication, SharedKeys, server_config};
pub use tickets::erase_old_ticket_keys;
pub use trust::Trust;
pub use validity::{Validity, chain_expiry, validity};

/// Returns the cryptography provider of this program, with the SHA-256 cipher suite first.
///
/// A TLS 1.3 handshake hashes about forty times, and processors have instructions for SHA-256 but not for SHA-384. With
/// `TLS_AES_256_GCM_SHA384`, which most clients list first, hashing was 15 % of the proxy's cost of a login. The order
/// changes nothing about which suites are offered or accepted.
pub fn provider() -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    // A client sends a key share for the first classical group. By default that is P-384, which is slow, and a server
    // that prefers X25519 would ask for another key share.
    provider.kx_groups = vec![kx_group::X25519MLKEM768, kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    Arc::new(provider)
}

fn versions_from(oldest: TlsVersion) -> Vec<&'static SupportedProtocolVersion> {
    match oldest {
        TlsVersion::V12 => vec![&rustls::version::TLS13, &rustls::version::TLS12],
        TlsVersion::V13 => vec![&rustls::version::TLS13],
    }
}
