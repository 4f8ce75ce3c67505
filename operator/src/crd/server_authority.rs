//! `status.serverTLS`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The certificates that the operator has issued for the listeners and the status page.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServerTlsStatus {
    /// The ConfigMap whose key `ca.crt` contains the CAs that applications must trust.
    pub config_map: String,
    /// The ID of the CA whose certificate new pods present. The certificate is in the Secret `NAME-server-ID`.
    pub serving: String,
    /// During a rotation, the ID to set in the annotation `bindproxy.io/serve-certificate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The CAs in the ConfigMap, oldest first.
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub authorities: Vec<ServerAuthority>,
}

/// A certificate authority (CA) that has signed one server certificate. Its key was discarded.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServerAuthority {
    /// The first digits of the CA's SHA-256 fingerprint.
    pub id: String,
    /// The CA's certificate in PEM format.
    pub certificate: String,
    /// The expiration date of the CA and of the server certificate.
    pub not_after: Time,
    /// The hostnames and IP addresses in the server certificate.
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub names: Vec<String>,
    /// The value that the annotation `bindproxy.io/renew-certificate` had when the certificate was issued.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal: Option<String>,
    /// Whether the Secret with the server certificate has been deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub secret_missing: bool,
}

impl ServerTlsStatus {
    pub fn authority(&self, id: &str) -> Option<&ServerAuthority> {
        self.authorities.iter().find(|authority| authority.id == id)
    }
}
