//! What the proxy reports about the certificates of a configuration.

use std::fmt;

use crate::tls;

/// Warnings begin this long before a certificate expires.
pub(super) const EXPIRY_NOTICE_SECONDS: i64 = 14 * 86_400;

/// The purpose of a certificate. Its text is the label `role` of the metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateRole {
    Server,
    ClientCa,
    /// The CA with which the proxy verifies a server.
    Ca(Remote),
    /// The proxy's certificate for a server.
    Client(Remote),
    Cluster,
    ClusterCa,
}

/// A server to which the proxy connects with TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remote {
    Upstream(String),
    Relay { relay: String, target: String },
    Syslog { host: String },
}

impl CertificateRole {
    pub(super) fn is_for_upstream(&self) -> bool {
        matches!(self, Self::Ca(Remote::Upstream(_)) | Self::Client(Remote::Upstream(_)))
    }
}

impl fmt::Display for CertificateRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (remote, side) = match self {
            Self::Server => return f.write_str("server"),
            Self::ClientCa => return f.write_str("client-ca"),
            Self::Cluster => return f.write_str("cluster"),
            Self::ClusterCa => return f.write_str("cluster-ca"),
            Self::Ca(remote) => (remote, "ca"),
            Self::Client(remote) => (remote, "client"),
        };
        match remote {
            Remote::Upstream(name) => write!(f, "upstream-{side}/{name}"),
            Remote::Relay { relay, target } => write!(f, "relay-{side}/{relay}/{target}"),
            Remote::Syslog { host } => write!(f, "syslog-{side}/{host}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateExpiry {
    pub role: CertificateRole,
    /// Seconds since 1970. Of several certificates in one file, the earliest expiry counts for a chain, and the latest
    /// for a bundle of CAs, because a bundle works as long as one of them is valid.
    pub not_after_unix: i64,
}

/// A pinned certificate whose file contains no newer certificate for the same subject.
#[derive(Clone, Debug)]
pub struct Pin {
    /// The path of its `pinnedCertificateFile`.
    pub field: String,
    pub role: CertificateRole,
    pub validity: tls::Validity,
}

impl Pin {
    /// Returns true once half of the certificate's lifetime has passed, because automatic renewal happens long before
    /// expiry. A certificate that has already expired, such as the one that Samba generates for itself, may stay in use
    /// for years.
    pub fn is_due_for_renewal(&self, now_unix: i64) -> bool {
        let tls::Validity { not_before_unix, not_after_unix, .. } = self.validity;
        let notice = EXPIRY_NOTICE_SECONDS.max(not_after_unix.saturating_sub(not_before_unix) / 2);
        (0..notice).contains(&not_after_unix.saturating_sub(now_unix))
    }
}
