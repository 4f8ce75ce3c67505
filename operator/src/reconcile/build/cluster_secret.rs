//! The Secret that only the pods of one BindProxy share: the hashing key, and the certificate for connections between
//! pods. It is created once; the operator has no permission to read Secrets.
//!
//! All pods share one certificate, and the key of its CA is discarded: not even the operator can create another member.
//!
//! `docs/operations-kubernetes.md` explains how to rotate the keys and what to do when the Secret has leaked.

use std::collections::BTreeMap;
use std::fmt;
use std::mem::take;

use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_certificates::{CertificateError, Issued};
use bindproxy_config::peer_uri;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use zeroize::Zeroizing;

use crate::identity::Identity;

/// The key for hashing passwords.
pub const HASH_KEY: &str = "hash.key";
/// The hashing key before the last rotation. If both are equal, no rotation is in progress.
pub const PREVIOUS_HASH_KEY: &str = "previous-hash.key";
/// The trusted certificate authorities.
pub const CA_CERTIFICATE: &str = "ca.crt";
pub const CERTIFICATE: &str = "tls.crt";
pub const CERTIFICATE_KEY: &str = "tls.key";
pub const KEYS: [&str; 5] = [CA_CERTIFICATE, CERTIFICATE, CERTIFICATE_KEY, HASH_KEY, PREVIOUS_HASH_KEY];

/// The contents of the Secret. The keys are wiped when it is dropped.
pub struct ClusterMaterial {
    hash_key: Zeroizing<String>,
    ca_certificate: String,
    certificate: String,
    certificate_key: Zeroizing<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ClusterMaterialError {
    #[error("no random numbers are available")]
    Random,
    #[error(transparent)]
    Certificate(#[from] CertificateError),
}

impl ClusterMaterial {
    /// Generates new keys and a certificate for the cluster `cluster_name`.
    pub fn generate(cluster_name: &str, now_unix: i64) -> Result<Self, ClusterMaterialError> {
        let Issued { authority, fingerprint: _, leaf: member } =
            bindproxy_certificates::cluster(&peer_uri(cluster_name), now_unix)?;
        Ok(Self {
            hash_key: hash_key()?,
            ca_certificate: authority,
            certificate: member.certificate,
            certificate_key: member.key,
        })
    }
}

impl fmt::Debug for ClusterMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterMaterial").finish_non_exhaustive()
    }
}

/// Builds the Secret NAME-cluster. Its `Debug` output contains the keys: never log it.
pub fn cluster_secret(identity: &Identity, material: ClusterMaterial) -> Secret {
    let ClusterMaterial { mut hash_key, ca_certificate, certificate, mut certificate_key } = material;
    let entry = |name: &str, contents: String| (name.to_owned(), ByteString(contents.into_bytes()));
    Secret {
        metadata: identity.metadata(identity.cluster_secret()),
        type_: Some("Opaque".to_owned()),
        // An immutable Secret could not be rotated.
        immutable: Some(false),
        data: Some(BTreeMap::from([
            entry(PREVIOUS_HASH_KEY, hash_key.to_string()),
            entry(HASH_KEY, take(&mut *hash_key)),
            entry(CA_CERTIFICATE, ca_certificate),
            entry(CERTIFICATE, certificate),
            entry(CERTIFICATE_KEY, take(&mut *certificate_key)),
        ])),
        string_data: None,
    }
}

/// Returns a token for the admin API of sidecars.
pub fn token() -> Result<String, ClusterMaterialError> {
    Ok(hash_key()?.to_string())
}

fn hash_key() -> Result<Zeroizing<String>, ClusterMaterialError> {
    let mut bytes = Zeroizing::new([0_u8; 32]);
    SystemRandom::new().fill(&mut *bytes).map_err(|_| ClusterMaterialError::Random)?;
    Ok(Zeroizing::new(STANDARD.encode(bytes.as_slice())))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bindproxy::tls::{
        Identity as Certificate, PeerError, authorities, certificates, check_peer_identity, peer_server_name, peer_tls,
        private_key,
    };
    use bindproxy_config::HashKey;
    use k8s_openapi::api::core::v1::Secret;
    use rustls::RootCertStore;
    use rustls::pki_types::UnixTime;

    use super::{CertificateError, ClusterMaterial, ClusterMaterialError, cluster_secret};
    use crate::identity::Identity;
    use crate::reconcile::build::fixture::{json_of, minimal};

    /// 1 January 2026.
    const NOW: i64 = 1_767_225_600;
    const YEAR: i64 = 365 * 86_400;

    fn secret(now_unix: i64) -> Secret {
        let identity = minimal().identity;
        cluster_secret(&identity, ClusterMaterial::generate(&identity.cluster_name(), now_unix).unwrap())
    }

    fn file<'a>(secret: &'a Secret, name: &str) -> &'a [u8] {
        &secret.data.as_ref().unwrap()[name].0
    }

    fn certificate(secret: &Secret) -> Certificate {
        let chain = certificates(file(secret, "tls.crt")).unwrap();
        Certificate::new(chain, private_key(file(secret, "tls.key")).unwrap()).unwrap()
    }

    fn roots(contents: &[u8]) -> Arc<RootCertStore> {
        authorities(certificates(contents).unwrap()).unwrap()
    }

    fn at(unix: i64) -> UnixTime {
        UnixTime::since_unix_epoch(Duration::from_secs(unix.try_into().unwrap()))
    }

    fn check(secret: &Secret, authorities: &[u8], cluster: &str, now: i64) -> Result<(), PeerError> {
        check_peer_identity(&certificate(secret), roots(authorities), cluster, at(now))
    }

    #[test]
    fn two_pods_with_the_secret_complete_a_mutual_tls_handshake() {
        #[expect(clippy::disallowed_methods, reason = "rustls asks the real clock in a handshake")]
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
        let secret = secret(now.try_into().unwrap());
        let end = || peer_tls(certificate(&secret), roots(file(&secret, "ca.crt")), "mail/corp").unwrap();
        let mut dialling = rustls::ClientConnection::new(end().client, peer_server_name()).unwrap();
        let mut accepting = rustls::ServerConnection::new(end().server).unwrap();
        for _ in 0..10 {
            let mut wire = Vec::new();
            while dialling.wants_write() {
                dialling.write_tls(&mut wire).unwrap();
            }
            feed(&wire, |bytes| {
                accepting.read_tls(bytes).unwrap();
                accepting.process_new_packets().unwrap();
            });
            let mut wire = Vec::new();
            while accepting.wants_write() {
                accepting.write_tls(&mut wire).unwrap();
            }
            feed(&wire, |bytes| {
                dialling.read_tls(bytes).unwrap();
                dialling.process_new_packets().unwrap();
            });
        }
        assert!(!dialling.is_handshaking());
        assert!(!accepting.is_handshaking());
        assert_eq!(accepting.peer_certificates().map(<[_]>::len), Some(1));
    }

    fn feed(mut wire: &[u8], mut read: impl FnMut(&mut &[u8])) {
        while !wire.is_empty() {
            read(&mut wire);
        }
    }

    #[test]
    fn the_certificate_does_not_expire_and_tolerates_a_clock_that_is_behind() {
        let secret = secret(NOW);
        let ca = file(&secret, "ca.crt");
        for now in [NOW - 3500, NOW, NOW + 11 * YEAR, NOW + 1_000 * YEAR] {
            assert_eq!(check(&secret, ca, "mail/corp", now), Ok(()));
        }
        assert_eq!(check(&secret, ca, "mail/corp", NOW - 3700), Err(PeerError::NotYetValid));
    }

    #[test]
    fn a_pod_of_another_bindproxy_is_not_trusted() {
        let (ours, theirs) = (secret(NOW), secret(NOW));
        let ca = file(&ours, "ca.crt");
        assert_eq!(check(&ours, ca, "mail/other", NOW), Err(PeerError::OtherIdentity));
        assert_eq!(check(&theirs, ca, "mail/corp", NOW), Err(PeerError::UnknownAuthority), "of the same name");
    }

    #[test]
    fn during_a_rotation_the_old_and_the_new_certificate_are_trusted() {
        let (old, new) = (secret(NOW), secret(NOW + YEAR));
        let both = [file(&new, "ca.crt"), file(&old, "ca.crt")].concat();
        for secret in [&old, &new] {
            assert_eq!(check(secret, &both, "mail/corp", NOW + YEAR), Ok(()));
        }
    }

    #[test]
    fn hashing_keys_are_random_and_start_with_no_rotation_in_progress() {
        let (one, other) = (secret(NOW), secret(NOW));
        let key = |secret: &Secret, name: &str| HashKey::from_file_contents(file(secret, name)).unwrap();
        assert!(key(&one, "hash.key").equals(&key(&one, "previous-hash.key")));
        assert!(!key(&one, "hash.key").equals(&key(&other, "hash.key")));
    }

    #[test]
    fn the_secret_belongs_to_the_bindproxy_and_holds_no_ca_key() {
        let secret = secret(NOW);
        let names: Vec<&str> = secret.data.as_ref().unwrap().keys().map(String::as_str).collect();
        assert_eq!(names, ["ca.crt", "hash.key", "previous-hash.key", "tls.crt", "tls.key"]);
        assert!(!String::from_utf8_lossy(file(&secret, "ca.crt")).contains("PRIVATE"));
        assert_eq!(String::from_utf8_lossy(file(&secret, "tls.key")).matches("BEGIN PRIVATE KEY").count(), 1);
        let json = json_of(&secret);
        assert_eq!(json["metadata"]["name"], "corp-cluster");
        assert_eq!(json["metadata"]["ownerReferences"][0]["name"], "corp");
        assert_eq!(json["metadata"]["labels"]["app.kubernetes.io/managed-by"], "bindproxy-operator");
        assert_eq!(json["type"], "Opaque");
        assert_eq!(json["immutable"], false);
    }

    #[test]
    fn the_longest_namespace_and_name_fit_into_the_certificate() {
        let identity = Identity {
            namespace: "n".repeat(63),
            name: "x".repeat(40),
            uid: "1".to_owned(),
            generation: 1,
            mode: Default::default(),
        };
        let cluster = identity.cluster_name();
        let secret = cluster_secret(&identity, ClusterMaterial::generate(&cluster, NOW).unwrap());
        assert_eq!(check(&secret, file(&secret, "ca.crt"), &cluster, NOW), Ok(()));
    }

    #[test]
    fn debug_output_shows_no_key() {
        let material = ClusterMaterial::generate("mail/corp", NOW).unwrap();
        assert_eq!(format!("{material:?}"), "ClusterMaterial { .. }");
    }

    #[test]
    fn an_out_of_range_clock_is_an_error() {
        for now in [-1, i64::MAX, 253_402_300_799] {
            let error = ClusterMaterial::generate("mail/corp", now).unwrap_err();
            assert!(matches!(error, ClusterMaterialError::Certificate(CertificateError::Clock(at)) if at == now));
        }
    }
}
