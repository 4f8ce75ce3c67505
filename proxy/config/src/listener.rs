//! `listeners` and `serverTLS`: where clients connect, and the certificate that they see.

use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cache, CacheMode, TlsVersion};

/// An address or Unix socket that clients connect to. Set exactly one of `address` and `socket`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Listener {
    /// A unique name that identifies the listener in metrics and logs.
    pub name: String,
    /// The IP address and port to listen on, such as `127.0.0.1:3389` or `[::]:3636`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "socket-address"))]
    pub address: Option<SocketAddr>,
    /// The path of a Unix socket to listen on (`ldapi`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub socket: Option<PathBuf>,
    /// The permissions of the Unix socket, as a quoted octal number such as `"0660"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// How clients use TLS on this listener. An LDAP listener accepts `Disabled`, `StartTLS`, or `LDAPS`. A listener
    /// with `relay` accepts `Disabled` or `TLS`. Required if other hosts can reach an LDAP listener, unless an upstream
    /// uses cleartext.
    #[serde(default)]
    pub tls: ListenerTls,
    /// Rejects all cleartext requests except StartTLS with `confidentialityRequired` (13). Required with `StartTLS` if
    /// other hosts can reach the listener, unless an upstream uses cleartext.
    #[serde(rename = "requireTLS", default, skip_serializing_if = "std::ops::Not::not")]
    pub require_tls: bool,
    /// Enables the PROXY protocol, which a load balancer uses to pass on the client's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// The name of an entry in `relays`. The listener forwards its connections to that relay without interpreting them.
    /// Default: the listener serves LDAP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay: Option<String>,
    /// Overrides `cache.mode` for the clients of this listener. Default: the value of `cache.mode`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_mode: Option<CacheMode>,
    /// What clients see when the directory gives no answer. Default: `Refuse`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_down: Option<WhenDown>,
}

/// What clients see when the directory gives no answer. With `Refuse` (the default), they are disconnected, and the port
/// is closed while no server can be reached. With `Answer`, the port stays open, and binds fail with `unavailable` (52).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum WhenDown {
    /// Keep the port open, and respond to binds with `unavailable` (52), or with `busy` (51) if no connection is free.
    /// Other requests still end with a closed connection.
    Answer,
    /// Disconnect the client, and close the port while no server can be reached, so that clients try their next server.
    #[default]
    Refuse,
}

impl Listener {
    /// Returns the effect of the cache on this listener's clients, or `None` for a relay.
    pub fn mode(&self, cache: &Cache) -> Option<CacheMode> {
        self.relay.is_none().then(|| self.cache_mode.unwrap_or(cache.mode))
    }

    /// Returns true if LDAP clients on other hosts can reach the listener, perhaps through a local load balancer.
    pub fn serves_other_hosts(&self) -> bool {
        let is_public = self.address.is_some_and(|address| !address.ip().to_canonical().is_loopback());
        self.relay.is_none() && (is_public || self.proxy_protocol.is_some())
    }
}

/// TLS on a listener.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ListenerTls {
    /// No encryption.
    #[default]
    Disabled,
    /// Cleartext until the client requests StartTLS (RFC 4511 section 4.14).
    StartTLS,
    /// TLS from the start of the connection.
    LDAPS,
    /// TLS from the start of the connection, for a listener with `relay`.
    TLS,
}

impl ListenerTls {
    /// Returns the scheme of LDAP URLs, or `None` for the listener of a relay.
    pub fn scheme(self) -> Option<&'static str> {
        match self {
            Self::Disabled | Self::StartTLS => Some("ldap"),
            Self::LDAPS => Some("ldaps"),
            Self::TLS => None,
        }
    }
}

/// Enables the PROXY protocol, which a load balancer uses to pass on the client's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ProxyProtocol {
    /// The version of the PROXY protocol header.
    pub mode: ProxyProtocolMode,
    /// The networks of the load balancers, such as `10.0.0.0/8`. Connections from other addresses are closed.
    #[serde(rename = "trustedCIDRs")]
    pub trusted_cidrs: Vec<String>,
}

/// The version of the PROXY protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ProxyProtocolMode {
    /// The text header of version 1, which nginx sends.
    V1,
    /// The binary header of version 2.
    V2,
}

/// The certificate that the proxy presents to clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ServerTls {
    /// The PEM file with the certificate, followed by its chain.
    pub certificate_file: PathBuf,
    /// The PEM file with the private key.
    pub key_file: PathBuf,
    /// The PEM file with the certificate authorities (CAs) that sign client certificates.
    #[serde(rename = "clientCAFile", default, skip_serializing_if = "Option::is_none")]
    pub client_ca_file: Option<PathBuf>,
    /// Whether clients must present a certificate.
    #[serde(default)]
    pub client_certificate: ClientCertificate,
    /// The minimum TLS version for clients, on all listeners and the status page. Default: `TLSv1.2`.
    #[serde(default, skip_serializing_if = "TlsVersion::is_default")]
    pub min_version: TlsVersion,
}

/// Whether clients must present a certificate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ClientCertificate {
    /// Do not request a certificate.
    #[default]
    None,
    /// Request a certificate, and verify it if the client presents one.
    Optional,
    /// Reject clients without a valid certificate.
    Required,
}
