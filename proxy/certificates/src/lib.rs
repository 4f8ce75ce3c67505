//! Creates certificates for the proxy's commands and for the operator.
//!
//! # One certificate for all members
//!
//! A process belongs to a cluster because it can read the member's key. One certificate per member would need the key
//! of the certificate authority (CA) to be stored, and a reader of that key could sign more certificates. So all
//! members share one certificate, and the CA's key is discarded after signing. Connections use TLS 1.3 with ephemeral
//! keys, so a leaked key does not decrypt recorded traffic.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType, date_time_ymd,
};
use zeroize::Zeroizing;

/// Ten years of 365.25 days. Only a person can renew the certificate, so it must outlive the cluster.
const CLUSTER_VALIDITY: Duration = Duration::from_secs(3652 * 86_400 + 43_200);
const LISTENER_VALIDITY: Duration = Duration::from_secs(365 * 86_400);
/// Tolerates hosts whose clock is behind.
const BACKDATED: Duration = Duration::from_secs(3600);
/// The last time that a certificate can contain: the end of the year 9999 (RFC 5280 section 4.1.2.5).
const LATEST_EXPIRY: Duration = Duration::from_secs(253_402_300_799);
/// RFC 5280 appendix A.1.
const MAX_COMMON_NAME_BYTES: usize = 64;

#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("cannot create a certificate: the clock shows {0} seconds since 1970")]
    Clock(i64),
    #[error("cannot create a certificate: {0}")]
    Generation(#[from] rcgen::Error),
}

/// A certificate and its private key, both in PEM format. The key is wiped when it is dropped.
pub struct CertifiedKey {
    pub certificate: String,
    pub key: Zeroizing<String>,
}

/// The certificates of one cluster.
pub struct ClusterCertificates {
    /// The CA's certificate in PEM format.
    pub authority: String,
    pub member: CertifiedKey,
}

impl ClusterCertificates {
    /// Generates a CA and a member certificate that contains `peer_uri`, valid for ten years from `now_unix`.
    pub fn generate(peer_uri: &str, now_unix: i64) -> Result<Self, CertificateError> {
        let ca_key = key()?;
        let mut ca = params(&format!("bindproxy cluster authority {now_unix}"), now_unix, CLUSTER_VALIDITY)?;
        ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        ca.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let authority = ca.self_signed(&*ca_key)?.pem();
        let member_key = key()?;
        let mut leaf = params("bindproxy cluster member", now_unix, CLUSTER_VALIDITY)?;
        leaf.is_ca = IsCa::ExplicitNoCa;
        leaf.subject_alt_names = vec![SanType::URI(peer_uri.try_into()?)];
        leaf.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        leaf.use_authority_key_identifier_extension = true;
        let certificate = leaf.signed_by(&*member_key, &Issuer::from_params(&ca, &*ca_key))?.pem();
        Ok(Self { authority, member: CertifiedKey { certificate, key: Zeroizing::new(member_key.serialize_pem()) } })
    }
}

/// Generates a self-signed server certificate for host names and IP addresses, valid for one year from `now_unix`.
pub fn self_signed(hosts: &[String], now_unix: i64) -> Result<CertifiedKey, CertificateError> {
    let common_name = hosts.iter().map(String::as_str).find(|host| host.len() <= MAX_COMMON_NAME_BYTES);
    let mut leaf = params(common_name.unwrap_or("bindproxy"), now_unix, LISTENER_VALIDITY)?;
    // Applications add this certificate to their trusted ones. As a CA, its key could then impersonate any server.
    leaf.is_ca = IsCa::ExplicitNoCa;
    leaf.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
    leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let key = key()?;
    Ok(CertifiedKey { certificate: leaf.self_signed(&*key)?.pem(), key: Zeroizing::new(key.serialize_pem()) })
}

fn params(common_name: &str, now_unix: i64, validity: Duration) -> Result<CertificateParams, CertificateError> {
    let now = u64::try_from(now_unix).map(Duration::from_secs).map_err(|_| CertificateError::Clock(now_unix))?;
    let ends = now.saturating_add(validity);
    if ends > LATEST_EXPIRY {
        return Err(CertificateError::Clock(now_unix));
    }
    let mut params = CertificateParams::default();
    params.not_before = date_time_ymd(1970, 1, 1) + now.saturating_sub(BACKDATED);
    params.not_after = date_time_ymd(1970, 1, 1) + ends;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

fn key() -> Result<Zeroizing<KeyPair>, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map(Zeroizing::new)
}
