//! Loads the certificates and private keys of a configuration, and builds its TLS settings.

use std::cell::LazyCell;
use std::path::Path;
use std::sync::Arc;

use bindproxy_config::{ClientCertificate, ClientTls, Cluster, Report, ServerTls, is_cluster_name, peer_uri};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use super::certificates::{CertificateExpiry, CertificateRole, EXPIRY_NOTICE_SECONDS, Pin, Remote};
use super::file::contents;
use crate::tls::{self, Identity, MaterialError, MaterialFile, PeerError, PeerTls, SharedKeys, Skipped, Trust};

/// The inputs from the environment, besides the files that the configuration names.
pub(crate) struct Surroundings {
    /// The wall clock, in seconds since 1970.
    pub(crate) now_unix: i64,
    /// The system's CAs, for upstreams without `caFile`. There are over a hundred, so they are read only if needed.
    pub(crate) system_roots: LazyCell<Result<Arc<RootCertStore>, MaterialError>>,
}

pub(super) struct TlsFiles<'a> {
    pub(super) surroundings: &'a Surroundings,
    pub(super) report: &'a mut Report,
    pub(super) certificates: Vec<CertificateExpiry>,
    pub(super) pins: Vec<Pin>,
    pub(super) server_names: Vec<String>,
    /// Hashes the certificates and keys as they are read. A second read might find other contents.
    pub(super) parsed_files: blake3::Hasher,
}

impl TlsFiles<'_> {
    pub(super) fn server(&mut self, tls: &ServerTls, shared: Option<SharedKeys<'_>>) -> Option<tls::ServerConfigs> {
        let identity = self.identity(
            ("serverTLS.certificateFile", &tls.certificate_file),
            ("serverTLS.keyFile", &tls.key_file),
            &CertificateRole::Server,
        );
        let authorities = tls
            .client_ca_file
            .as_deref()
            .and_then(|file| self.authorities("serverTLS.clientCAFile", file, &CertificateRole::ClientCa));
        let clients = match (tls.client_certificate, authorities) {
            (ClientCertificate::None, _) => tls::ClientAuthentication::None,
            (ClientCertificate::Optional, Some(roots)) => tls::ClientAuthentication::Optional(roots),
            (ClientCertificate::Required, Some(roots)) => tls::ClientAuthentication::Required(roots),
            // The missing client CAs have already been reported as a problem. The proxy never falls back to a weaker
            // TLS configuration.
            (ClientCertificate::Optional | ClientCertificate::Required, None) => return None,
        };
        let identity = identity?;
        self.server_names = identity.host_names();
        match tls::server_config(identity, clients, tls.min_version, shared) {
            Ok(config) => Some(config),
            Err(error) => {
                self.report.problem("serverTLS", &[], error.to_string(), error.remedy());
                None
            }
        }
    }

    /// Reads the files for TLS to the server at `path`.
    pub(super) fn client<Mode>(
        &mut self,
        path: &str,
        remote: &Remote,
        tls: &ClientTls<Mode>,
    ) -> Option<(Arc<rustls::ClientConfig>, Trust)> {
        let path = format!("{path}.tls");
        let (certificate_path, key_path) = (format!("{path}.certificateFile"), format!("{path}.keyFile"));
        let trust = self.trust(&path, &CertificateRole::Ca(remote.clone()), tls);
        let identity = match (&tls.certificate_file, &tls.key_file) {
            (Some(certificate), Some(key)) => {
                let role = CertificateRole::Client(remote.clone());
                Some(self.identity((&certificate_path, certificate), (&key_path, key), &role)?)
            }
            // The validation rules already report a certificate without a key, and a key without a certificate.
            (None, None) | (Some(_), None) | (None, Some(_)) => None,
        };
        let trust = trust?;
        match tls::client_config(trust.clone(), tls.min_version, tls.key_exchange, identity) {
            Ok(config) => Some((config, trust)),
            Err(error) => {
                self.report.problem(path, &[], error.to_string(), error.remedy());
                None
            }
        }
    }

    fn trust<Mode>(&mut self, path: &str, role: &CertificateRole, tls: &ClientTls<Mode>) -> Option<Trust> {
        if let Some(file) = &tls.pinned_certificate_file {
            // A pinned certificate gets no expiry metric, because it is accepted for as long as the server presents it.
            let field = format!("{path}.pinnedCertificateFile");
            let trust = self.parsed((&field, file), Trust::pinned)?;
            if let Trust::Pinned(pinned) = &trust {
                let newest = tls::pins::without_successor(pinned).into_iter();
                self.pins.extend(newest.map(|validity| Pin { field: field.clone(), role: role.clone(), validity }));
            }
            return Some(trust);
        }
        let ca_path = format!("{path}.caFile");
        let roots = match &tls.ca_file {
            Some(file) => self.authorities(&ca_path, file, role),
            None => match &*self.surroundings.system_roots {
                Ok(roots) => {
                    for root in &roots.roots {
                        self.parsed_files.update(&root.subject).update(&root.subject_public_key_info);
                    }
                    Some(Arc::clone(roots))
                }
                Err(error) => {
                    self.report.problem(
                        ca_path,
                        &[],
                        format!("the field is not set and the system has no CA certificates: {error}"),
                        "specify the path of a PEM file with the certificate of the CA that signed the server's \
                         certificate",
                    );
                    None
                }
            },
        };
        roots.map(Trust::Authorities)
    }

    pub(super) fn cluster(&mut self, cluster: &Cluster) -> Option<PeerTls> {
        let path = "cluster.certificateFile";
        let identity = self.identity(
            (path, &cluster.certificate_file),
            ("cluster.keyFile", &cluster.key_file),
            &CertificateRole::Cluster,
        );
        let roots = self.authorities("cluster.caFile", &cluster.ca_file, &CertificateRole::ClusterCa);
        let (identity, roots) = (identity?, roots?);
        if !is_cluster_name(&cluster.name) {
            // The server name is not one that a certificate could carry. The validation rules have already reported
            // that.
            return None;
        }
        let now = identity.moment_of_validity(self.surroundings.now_unix);
        match tls::check_peer_identity(&identity, Arc::clone(&roots), &cluster.name, now) {
            // A certificate outside its validity period causes only a warning here, as for all other configured
            // certificates.
            Ok(()) | Err(PeerError::Expired | PeerError::NotYetValid) => {}
            Err(error) => {
                let remedy = match error {
                    PeerError::OtherIdentity => {
                        let uri = peer_uri(&cluster.name);
                        format!("create one with the subject alternative name `URI:{uri}`")
                    }
                    PeerError::UnknownAuthority => "set caFile to the certificate of the CA that signed it".into(),
                    PeerError::Unverifiable(_) => tls::SIGN_AGAIN_REMEDY.into(),
                    PeerError::OtherPurpose => {
                        "create one with both serverAuth and clientAuth as extended key usage, or without any".into()
                    }
                    _ => "replace it; check it with `openssl x509 -in FILE -noout -text`".into(),
                };
                let because = ["cluster.name", "cluster.caFile"];
                self.report.problem(path, &because, format!("other members would reject it: {error}"), remedy);
                return None;
            }
        }
        match tls::peer_tls(identity, roots, &cluster.name) {
            Ok(peer) => Some(peer),
            Err(error) => {
                self.report.problem("cluster", &[], error.to_string(), "check the certificate and the key");
                None
            }
        }
    }

    /// Reads a certificate chain and its key, and verifies that they belong together.
    fn identity(&mut self, certificate: (&str, &Path), key: (&str, &Path), role: &CertificateRole) -> Option<Identity> {
        let chain = self.parsed(certificate, MaterialFile::certificates);
        let key = (key.0, self.parsed(key, MaterialFile::private_key));
        if let Some(chain) = &chain {
            self.expiry(certificate.0, role, chain, Iterator::min);
        }
        let (key_path, Some(key)) = key else { return None };
        match Identity::new(chain?, key) {
            Ok(identity) => Some(identity),
            Err(error) => {
                let path = match error {
                    MaterialError::BadCertificate { .. } | MaterialError::Version1 => certificate.0,
                    // Blame the key: after a renewal, it is usually the key file that was not updated.
                    _ => key_path,
                };
                self.report.problem(path, &[certificate.0], error.to_string(), error.remedy());
                None
            }
        }
    }

    fn authorities(&mut self, path: &str, file: &Path, role: &CertificateRole) -> Option<Arc<RootCertStore>> {
        let certificates = self.parsed((path, file), MaterialFile::certificates)?;
        self.expiry(path, role, &certificates, Iterator::max);
        match tls::authorities(certificates) {
            Ok(roots) => Some(roots),
            Err(error) => {
                self.report.problem(path, &[], format!("{}: {error}", file.display()), error.remedy());
                None
            }
        }
    }

    fn parsed<T>(
        &mut self,
        (path, file): (&str, &Path),
        take: impl FnOnce(MaterialFile) -> Result<T, MaterialError>,
    ) -> Option<T> {
        let contents = contents(self.report, path, file)?;
        self.parsed_files.update(blake3::hash(&contents).as_bytes());
        let read = MaterialFile::read(&contents);
        let skipped = read.skipped().to_vec();
        for part in &skipped {
            self.report.warning(path, &[], format!("{}: {part}", file.display()), part.remedy());
        }
        match take(read) {
            Ok(value) => Some(value),
            Err(error) => {
                // If no certificate was found because a part of the file was skipped, name that part. Its warning would
                // be lost, because warnings are not shown when there are problems.
                let (cause, remedy) = match (&error, skipped.first()) {
                    (MaterialError::NoCertificate, Some(part @ Skipped::TrustSettings(_))) => {
                        (part.to_string(), part.remedy())
                    }
                    _ => (error.to_string(), error.remedy()),
                };
                self.report.problem(path, &[], format!("{}: {cause}", file.display()), remedy);
                None
            }
        }
    }

    /// Records when the certificates expire, and warns about those that have expired or soon will.
    fn expiry(
        &mut self,
        path: &str,
        role: &CertificateRole,
        certificates: &[CertificateDer<'static>],
        decisive: impl FnOnce(std::vec::IntoIter<i64>) -> Option<i64>,
    ) {
        let now = self.surroundings.now_unix;
        let mut ends = Vec::new();
        for certificate in certificates {
            // A certificate that cannot be parsed is reported where it is used.
            if let Ok(validity) = tls::validity(certificate) {
                ends.push(validity.not_after_unix);
                if validity.not_before_unix > now {
                    self.report.warning(
                        path,
                        &[],
                        format!("the certificate of {} is not valid until {}", validity.subject, validity.not_before),
                        "check this host's clock, or renew the certificate",
                    );
                }
                let left = validity.not_after_unix.saturating_sub(now);
                if left < 0 {
                    self.report.warning(
                        path,
                        &[],
                        format!("the certificate of {} expired at {}", validity.subject, validity.not_after),
                        "renew it; the file is read again when it changes",
                    );
                } else if left < EXPIRY_NOTICE_SECONDS {
                    self.report.warning(
                        path,
                        &[],
                        format!("the certificate of {} expires at {}", validity.subject, validity.not_after),
                        "renew it; the file is read again when it changes",
                    );
                }
            }
        }
        if let Some(not_after_unix) = decisive(ends.into_iter()) {
            self.certificates.push(CertificateExpiry { role: role.clone(), not_after_unix });
        }
    }
}
