//! TLS to a server that the pods call: a directory server or the target of a relay.

use bindproxy_config::{KeyExchange, TlsVersion};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CaRef, ObjectName};

/// The TLS settings for connections to a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ClientTls-{Mode}", bound = "Mode: JsonSchema + Default + Serialize")]
pub struct ClientTls<Mode> {
    // This field has no doc comment, so that the schema shows the description of the type `Mode` instead.
    #[serde(default)]
    pub mode: Mode,
    /// The minimum TLS version to accept.
    #[serde(default)]
    pub min_version: TlsVersion,
    /// The key exchange algorithms to offer. Use `Classical` if a firewall drops the first TLS message because of its
    /// size. Default: `PostQuantum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_exchange: Option<KeyExchange>,
    /// The name that the server's certificate must contain. Default: the value of `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub server_name: Option<String>,
    /// The certificate authorities (CAs) to trust for this server. Default: public CAs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<CaRef>,
    /// The server's exact certificate. Use it instead of `ca` for a self-signed certificate. The certificate's names
    /// and expiration date are not checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned_certificate: Option<CaRef>,
    /// A Secret of type `kubernetes.io/tls` with the proxy's client certificate, if the server requires one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_certificate_secret_ref: Option<ObjectName>,
}

impl<Mode> ClientTls<Mode> {
    /// Lists the objects with certificates to trust, each with its field below `server`.
    pub(super) fn authorities(&self, server: &str) -> Vec<(String, &CaRef)> {
        let Self {
            mode: _,
            min_version: _,
            key_exchange: _,
            server_name: _,
            ca,
            pinned_certificate,
            client_certificate_secret_ref: _,
        } = self;
        let named = [("ca", ca), ("pinnedCertificate", pinned_certificate)];
        named.into_iter().filter_map(|(field, from)| Some((format!("{server}.tls.{field}"), from.as_ref()?))).collect()
    }
}
