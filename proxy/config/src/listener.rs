//! `listeners` and `serverTLS`: where clients connect, and the certificate that they see.

use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cache, CacheMode, TlsVersion};

/// An address or unix socket that clients connect to. Set exactly one of `address` and `socket`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Listener {
    /// The name in metrics and logs; unique among listeners.
    pub name: String,
    /// The IP address and port, as in `127.0.0.1:3389` or `[::]:3636`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "socket-address"))]
    pub address: Option<SocketAddr>,
    /// The path of a unix socket (`ldapi`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub socket: Option<PathBuf>,
    /// The permissions of the unix socket as an octal number in quotes, as in `"0660"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// `Disabled`, `StartTLS` (clients can request TLS) or `LDAPS` (TLS from the start). With `relay`: `Disabled` or
    /// `TLS`.
    #[serde(default)]
    pub tls: ListenerTls,
    /// Reject all requests in clear text except StartTLS (result 13, confidentialityRequired).
    #[serde(rename = "requireTLS", default, skip_serializing_if = "std::ops::Not::not")]
    pub require_tls: bool,
    /// PROXY protocol, with which a load balancer passes on the client's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// Pass the connections on to this one of `relays`, octet for octet. Default: speak LDAP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay: Option<String>,
    /// `Enforce` or `Shadow` for the clients of this listener. Default: `cache.mode`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_mode: Option<CacheMode>,
    /// What new clients get while all directory servers are down. Default: `Answer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_down: Option<WhenDown>,
}

/// What new clients get while all directory servers are down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum WhenDown {
    /// They can connect, and their requests get `unavailable` (52).
    Answer,
    /// The port is closed, so that they try their next address.
    Refuse,
}

impl Listener {
    /// Returns the effect of the cache on this listener's clients, or `None` for a relay.
    pub fn mode(&self, cache: &Cache) -> Option<CacheMode> {
        self.relay.is_none().then(|| self.cache_mode.unwrap_or(cache.mode))
    }
}

/// TLS on a listener.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ListenerTls {
    /// Clear text.
    #[default]
    Disabled,
    /// Clear text until the client requests StartTLS (RFC 4511 section 4.14).
    StartTLS,
    /// TLS from the start.
    LDAPS,
    /// TLS from the start, for a listener with `relay`.
    TLS,
}

/// PROXY protocol, with which a load balancer passes on the client's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ProxyProtocol {
    /// The version of the header: `V1` or `V2`.
    pub mode: ProxyProtocolMode,
    /// Networks of the load balancers, as in `10.0.0.0/8`. Connections from other addresses are closed.
    #[serde(rename = "trustedCIDRs")]
    pub trusted_cidrs: Vec<String>,
}

/// The version of the PROXY protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ProxyProtocolMode {
    /// The line of text of version 1, which nginx sends.
    V1,
    /// The binary header of version 2.
    V2,
}

/// The certificate that the proxy presents to clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ServerTls {
    /// PEM file: the certificate, then its chain.
    pub certificate_file: PathBuf,
    /// PEM file: the private key.
    pub key_file: PathBuf,
    /// PEM file: the certificate authorities that sign client certificates.
    #[serde(rename = "clientCAFile", default, skip_serializing_if = "Option::is_none")]
    pub client_ca_file: Option<PathBuf>,
    /// Ask clients for a certificate: `None`, `Optional` or `Required`.
    #[serde(default)]
    pub client_certificate: ClientCertificate,
    /// The oldest TLS version to accept from clients, on all listeners and the status page. Default: `TLSv1.2`.
    #[serde(default, skip_serializing_if = "TlsVersion::is_default")]
    pub min_version: TlsVersion,
}

/// The rule for client certificates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ClientCertificate {
    /// Do not ask for a certificate.
    #[default]
    None,
    /// Ask for a certificate, and verify it if the client has one.
    Optional,
    /// Reject clients without a valid certificate.
    Required,
}
