//! Combines newly read certificates and keys with those in use, when a reload can apply only some of them.

use super::Material;
use super::certificates::{CertificateRole, Remote};

impl Material {
    /// Takes each TLS configuration that `fresh` has, and keeps the others.
    pub(in crate::config) fn renew_tls(&mut self, fresh: Self) {
        self.certificates.retain(|certificate| !fresh.has_tls_for(&certificate.role));
        self.certificates.extend(fresh.certificates.iter().filter(|new| fresh.has_tls_for(&new.role)).cloned());
        self.pins = fresh.pins;
        if fresh.server_tls.is_some() {
            self.server_tls = fresh.server_tls;
            self.server_names = fresh.server_names;
        }
        self.upstream_tls.extend(fresh.upstream_tls);
        self.upstream_trust.extend(fresh.upstream_trust);
        self.upstream_tls_hash = fresh.upstream_tls_hash;
        self.relay_tls.extend(fresh.relay_tls);
        self.syslog_tls = fresh.syslog_tls.or(self.syslog_tls.take());
        self.cluster = fresh.cluster.or(self.cluster.take());
    }

    /// Reverts to the CAs, pins, and client certificates with which `working` reaches the same upstreams.
    pub fn keep_upstream_tls(&mut self, working: &Self) {
        self.upstream_tls.clone_from(&working.upstream_tls);
        self.upstream_trust.clone_from(&working.upstream_trust);
        self.upstream_tls_hash = working.upstream_tls_hash;
        self.certificates.retain(|it| !it.role.is_for_upstream());
        self.certificates.extend(working.certificates.iter().filter(|it| it.role.is_for_upstream()).cloned());
        self.pins.retain(|pin| !pin.role.is_for_upstream());
        self.pins.extend(working.pins.iter().filter(|pin| pin.role.is_for_upstream()).cloned());
    }

    fn has_tls_for(&self, role: &CertificateRole) -> bool {
        match role {
            CertificateRole::Server | CertificateRole::ClientCa => self.server_tls.is_some(),
            CertificateRole::Cluster | CertificateRole::ClusterCa => self.cluster.is_some(),
            CertificateRole::Ca(remote) | CertificateRole::Client(remote) => match remote {
                Remote::Upstream(name) => self.upstream_tls.contains_key(name),
                Remote::Relay { relay, target } => self.relay_tls.contains_key(&(relay.clone(), target.clone())),
                Remote::Syslog { host: _ } => self.syslog_tls.is_some(),
            },
        }
    }
}
