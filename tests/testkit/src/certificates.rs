//! A certificate authority for one test, and certificates signed by it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// A certificate authority that exists only in memory.
#[derive(Debug)]
pub struct Signer(pub CertifiedIssuer<'static, KeyPair>);

/// A certificate and its private key (PKCS #8), in PEM.
pub struct Pair {
    pub certificate: String,
    pub key: String,
}

/// The files of a certificate and its private key.
#[derive(Clone, Debug)]
pub struct Identity {
    pub certificate_file: PathBuf,
    pub key_file: PathBuf,
}

/// A certificate authority that writes its own certificate, and all that it signs, into one directory.
#[derive(Debug)]
pub struct Authority {
    signer: Signer,
    directory: PathBuf,
    /// PEM file with the CA's certificate.
    pub ca_file: PathBuf,
}

impl Signer {
    /// Makes a CA with the subject `CN=name`.
    pub fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.distinguished_name.push(DnType::CommonName, name);
        Self(CertifiedIssuer::self_signed(params, p256_key()).expect("sign the authority's certificate"))
    }

    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Signs a certificate with a new key.
    pub fn sign(&self, params: &CertificateParams) -> Pair {
        self.sign_key(params, &p256_key())
    }

    fn sign_key(&self, params: &CertificateParams, key: &KeyPair) -> Pair {
        let certificate = params.signed_by(key, &self.0).expect("sign a certificate");
        Pair { certificate: certificate.pem(), key: key.serialize_pem() }
    }
}

/// Generates a P-256 key. rcgen's default is P-384. OpenSSL 3.0 is very slow with that, so the benchmarks would
/// unfairly favor the proxy over haproxy.
fn p256_key() -> KeyPair {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("generate a key")
}

impl Pair {
    /// Writes `STEM.crt` and `STEM.key`.
    pub fn write(&self, directory: &Path, stem: &str) -> Identity {
        let [certificate_file, key_file] = ["crt", "key"].map(|kind| directory.join(format!("{stem}.{kind}")));
        std::fs::write(&certificate_file, &self.certificate).expect("write a certificate");
        std::fs::write(&key_file, &self.key).expect("write a key");
        Identity { certificate_file, key_file }
    }

    /// Returns the TLS configuration of a server with this certificate.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        let chain = vec![CertificateDer::from_pem_slice(self.certificate.as_bytes()).expect("a certificate")];
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).expect("a key");
        let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().expect("the provider has the default versions");
        Arc::new(
            builder.with_no_client_auth().with_single_cert(chain, key).expect("a certificate that matches its key"),
        )
    }
}

impl Authority {
    /// Makes a CA; its certificate becomes `ca.crt` in `directory`.
    pub fn new(directory: &Path) -> Self {
        let signer = Signer::new("bindproxy tests authority");
        std::fs::create_dir_all(directory).expect("make the certificates' directory");
        let ca_file = directory.join("ca.crt");
        std::fs::write(&ca_file, signer.pem()).expect("write ca.crt");
        Self { signer, directory: directory.to_owned(), ca_file }
    }

    /// Signs a certificate into `STEM.crt` and `STEM.key`.
    pub fn sign(&self, stem: &str, params: &CertificateParams) -> Identity {
        self.signer.sign(params).write(&self.directory, stem)
    }

    /// Signs a certificate for a [`server`].
    pub fn server(&self, stem: &str, names: &[&str]) -> Identity {
        self.sign(stem, &server(names))
    }

    /// Signs a server certificate with an RSA key of 2048 bits.
    pub fn rsa_server(&self, stem: &str) -> Identity {
        let key = KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256).expect("generate a key");
        self.signer.sign_key(&server(&[]), &key).write(&self.directory, stem)
    }

    /// Signs a server certificate that expires after `lifetime`.
    #[expect(clippy::disallowed_methods, reason = "certificates expire by wall-clock time")]
    pub fn server_for(&self, stem: &str, names: &[&str], lifetime: Duration) -> Identity {
        let mut params = server(names);
        params.not_after = (SystemTime::now() + lifetime).into();
        self.sign(stem, &params)
    }

    /// Signs a server certificate that has already expired.
    pub fn expired_server(&self, stem: &str) -> Identity {
        self.sign(stem, &expired(server(&[])))
    }

    /// Signs a client certificate whose subject is `CN=name`.
    pub fn client(&self, stem: &str, name: &str) -> Identity {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name);
        self.sign(stem, &params)
    }

    /// Signs a certificate for a [`member`] of a cluster.
    pub fn member(&self, stem: &str, cluster: &str) -> Identity {
        self.sign(stem, &member(cluster))
    }

    /// Signs a member's certificate that has already expired.
    pub fn expired_member(&self, stem: &str, cluster: &str) -> Identity {
        self.sign(stem, &expired(member(cluster)))
    }
}

/// Describes a server at `localhost`, 127.0.0.1 and `names`.
pub fn server(names: &[&str]) -> CertificateParams {
    let all: Vec<String> = ["localhost", "127.0.0.1"].iter().chain(names).map(|&name| name.to_owned()).collect();
    let mut params = CertificateParams::new(all).expect("names that a certificate can carry");
    params.distinguished_name.push(DnType::CommonName, "localhost");
    params
}

/// Describes a member of a cluster: the URI SAN `bindproxy://CLUSTER`, for both sides of a connection.
pub fn member(cluster: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    let name = format!("bindproxy://{cluster}").try_into().expect("a URI in ASCII");
    params.subject_alt_names = vec![SanType::URI(name)];
    params.distinguished_name.push(DnType::CommonName, "a member");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params
}

/// Makes a certificate expire on the first day of `year`.
pub fn until(year: i32, mut params: CertificateParams) -> CertificateParams {
    params.not_after = rcgen::date_time_ymd(year, 1, 1);
    params
}

fn expired(mut params: CertificateParams) -> CertificateParams {
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    until(2021, params)
}
