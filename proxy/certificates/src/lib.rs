//! Creates certificates for the proxy's commands and for the operator.
//!
//! # One certificate for all members
//!
//! A process belongs to a cluster because it can read the member's key. One certificate per member would need the key
//! of the certificate authority (CA) to be stored, and anyone who can read that key could sign more certificates. So
//! all members share one certificate, and the CA's key is discarded after signing. Connections use TLS 1.3 with
//! ephemeral keys, so a leaked key does not decrypt recorded traffic.

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType, date_time_ymd,
};
use zeroize::Zeroizing;

/// Ten years of 365.25 days.
pub const SERVER_VALIDITY: Duration = Duration::from_secs(3652 * 86_400 + 43_200);
const SELF_SIGNED_VALIDITY: Duration = Duration::from_secs(365 * 86_400);
/// Tolerates hosts whose clock is behind.
const BACKDATED: Duration = Duration::from_secs(3600);
/// The end of the year 9999, which means that a certificate does not expire (RFC 5280 section 4.1.2.5).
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

/// A certificate and the CA that has signed nothing else. The CA's key no longer exists.
pub struct Issued {
    /// The CA's certificate in PEM format.
    pub authority: String,
    /// The SHA-256 fingerprint of the CA's certificate.
    pub fingerprint: Vec<u8>,
    pub leaf: CertifiedKey,
}

/// Generates a member certificate that contains `peer_uri`.
///
/// The certificate does not expire, because nothing renews it. After an expiration, each new member would stay isolated
/// and forward every old password again.
pub fn cluster(peer_uri: &str, now_unix: i64) -> Result<Issued, CertificateError> {
    let mut leaf = params("bindproxy cluster member", now_unix, None)?;
    leaf.subject_alt_names = vec![SanType::URI(peer_uri.try_into()?)];
    leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    issue("cluster", leaf)
}

/// Generates a server certificate for host names and IP addresses, valid for [`SERVER_VALIDITY`] from `now_unix`.
pub fn server(hosts: &[String], now_unix: i64) -> Result<Issued, CertificateError> {
    issue("server", server_params(hosts, now_unix, SERVER_VALIDITY)?)
}

/// Generates a self-signed server certificate for host names and IP addresses, valid for one year from `now_unix`.
pub fn self_signed(hosts: &[String], now_unix: i64) -> Result<CertifiedKey, CertificateError> {
    let leaf = server_params(hosts, now_unix, SELF_SIGNED_VALIDITY)?;
    let key = key()?;
    Ok(CertifiedKey { certificate: leaf.self_signed(&*key)?.pem(), key: Zeroizing::new(key.serialize_pem()) })
}

fn issue(purpose: &str, mut leaf: CertificateParams) -> Result<Issued, CertificateError> {
    let ca_key = key()?;
    let mut ca = CertificateParams::default();
    (ca.not_before, ca.not_after) = (leaf.not_before, leaf.not_after);
    // Give each CA a unique name. During a rotation, clients trust two CAs, and some try only the first one that has
    // the issuer's name.
    let unique: String = ca.key_identifier(&*ca_key).iter().take(8).map(|byte| format!("{byte:02x}")).collect();
    ca.distinguished_name = subject(&format!("bindproxy {purpose} authority {unique}"));
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let authority = ca.self_signed(&*ca_key)?;
    leaf.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    leaf.use_authority_key_identifier_extension = true;
    let leaf_key = key()?;
    let certificate = leaf.signed_by(&*leaf_key, &Issuer::from_params(&ca, &*ca_key))?.pem();
    Ok(Issued {
        authority: authority.pem(),
        fingerprint: digest(&SHA256, authority.der()).as_ref().to_vec(),
        leaf: CertifiedKey { certificate, key: Zeroizing::new(leaf_key.serialize_pem()) },
    })
}

fn server_params(hosts: &[String], now_unix: i64, validity: Duration) -> Result<CertificateParams, CertificateError> {
    let common_name = hosts.iter().map(String::as_str).find(|host| host.len() <= MAX_COMMON_NAME_BYTES);
    let mut leaf = params(common_name.unwrap_or("bindproxy"), now_unix, Some(validity))?;
    leaf.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
    leaf.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    Ok(leaf)
}

fn params(common_name: &str, now_unix: i64, validity: Option<Duration>) -> Result<CertificateParams, CertificateError> {
    let now = u64::try_from(now_unix).map(Duration::from_secs).map_err(|_| CertificateError::Clock(now_unix))?;
    let ends = validity.map_or(LATEST_EXPIRY, |validity| now.saturating_add(validity));
    if ends > LATEST_EXPIRY || ends <= now {
        return Err(CertificateError::Clock(now_unix));
    }
    let mut params = CertificateParams::default();
    params.not_before = date_time_ymd(1970, 1, 1) + now.saturating_sub(BACKDATED);
    params.not_after = date_time_ymd(1970, 1, 1) + ends;
    params.distinguished_name = subject(common_name);
    // Applications add a self-signed certificate to their trusted ones. As a CA, its key could impersonate any server.
    params.is_ca = IsCa::ExplicitNoCa;
    Ok(params)
}

fn subject(common_name: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    name
}

fn key() -> Result<Zeroizing<KeyPair>, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map(Zeroizing::new)
}
