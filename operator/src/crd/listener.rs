//! `spec.listeners` and `spec.serverTLS`.

use bindproxy_config::{CacheMode, ClientCertificate, ListenerTls, TlsVersion, WhenDown};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CaRef, Mode, ObjectName};

/// A port that clients connect to.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!has(self.requireTLS) || !self.requireTLS || (has(self.tls) && self.tls in ['StartTLS', 'LDAPS'])")
        .message("requireTLS: true needs an LDAP listener that offers TLS: set tls to StartTLS or LDAPS, or remove requireTLS"),
    validation = Rule::new("!has(self.relay) || !has(self.tls) || !(self.tls in ['StartTLS', 'LDAPS'])")
        .message("a relay does not speak LDAP: set tls: TLS or tls: Disabled"),
    validation = Rule::new("!has(self.relay) || !has(self.cacheMode)")
        .message("a relay has no cache: remove cacheMode"),
    validation = Rule::new("has(self.relay) || !has(self.tls) || self.tls != 'TLS'")
        .message("only a listener with relay can use tls TLS: set tls: LDAPS, or set relay to the name of a relay"),
    validation = Rule::new("self.proxyProtocol.mode == 'Disabled' || (has(self.proxyProtocol.trustedCIDRs) && self.proxyProtocol.trustedCIDRs.size() > 0)")
        .message("proxyProtocol.mode V1 or V2 needs proxyProtocol.trustedCIDRs: list the networks of the load balancers that send the header")
)]
#[serde(rename_all = "camelCase")]
pub struct Listener {
    /// The name of the listener in metrics and logs. It is also the name of the port in the Service.
    #[schemars(length(min = 1, max = 15))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z](-?[a-z0-9])*$')")
        .message("listeners[].name must start with a letter and contain only lower-case letters, digits and single '-', because ports are named after it: choose another name, as in ldaps"))]
    pub name: String,
    /// The port of the Service. Because the pods run unprivileged, the container port differs for ports below 1024: 389
    /// becomes 3389, 636 becomes 3636, and any other port is increased by 10000.
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// How clients use TLS on this listener: `Disabled`, `StartTLS` (clients can request TLS), or `LDAPS` (TLS from the
    /// start of the connection). A listener with `relay` accepts `Disabled` or `TLS`. Required, except for
    /// relays and sidecars, whose default is `Disabled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ListenerTls>,
    /// On a StartTLS listener, rejects cleartext requests with `confidentialityRequired` (13), so that no password is
    /// accepted over an unencrypted connection. Required with `StartTLS`, except for sidecars, whose default is `false`.
    #[serde(rename = "requireTLS", default, skip_serializing_if = "Option::is_none")]
    pub require_tls: Option<bool>,
    /// Enables the PROXY protocol, which a load balancer uses to pass on the client's address.
    #[serde(default)]
    pub proxy_protocol: ProxyProtocol,
    /// The name of an entry in `relays`. The listener forwards its connections to that relay without interpreting them.
    /// Default: the listener serves LDAP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 24))]
    pub relay: Option<String>,
    /// Overrides `cache.mode` for the clients of this listener. Default: the value of `cache.mode`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_mode: Option<CacheMode>,
    /// What clients see when the directory gives no answer. Default: `Refuse`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_down: Option<WhenDown>,
}

impl Listener {
    /// Returns the listener of a BindProxy that lists none.
    ///
    /// Port 389 stays closed even for StartTLS, because an `ldap://` client sends its password before it is rejected.
    pub(super) fn default_for(mode: Mode) -> Self {
        let (name, port, tls) = match mode {
            Mode::StatefulSet => ("ldaps", 636, ListenerTls::LDAPS),
            Mode::Sidecar => ("ldap", 389, ListenerTls::Disabled),
        };
        Self {
            name: name.to_owned(),
            port,
            tls: Some(tls),
            require_tls: None,
            proxy_protocol: ProxyProtocol::default(),
            relay: None,
            cache_mode: None,
            when_down: None,
        }
    }

    /// The revision of a sidecar is a hash of its listeners, which must not depend on whether a default is stated.
    pub(super) fn with_defaults(self) -> Self {
        Self { tls: Some(self.tls()), require_tls: Some(self.require_tls.unwrap_or_default()), ..self }
    }

    pub fn tls(&self) -> ListenerTls {
        self.tls.unwrap_or_default()
    }
}

/// Enables the PROXY protocol, which a load balancer uses to pass on the client's address.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProxyProtocol {
    /// The version of the PROXY protocol. With `V1` or `V2`, every connection must begin with a header of that version.
    /// With `Disabled`, no header is expected.
    #[serde(default)]
    pub mode: ProxyProtocolMode,
    /// The networks of the load balancers, such as `10.0.0.0/8`. Connections from other addresses are closed.
    #[serde(rename = "trustedCIDRs", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 43)))]
    #[x_kube(
        merge_strategy = ListMerge::Set,
        validation = Rule::new("self.all(c, isCIDR(c) && cidr(c).masked() == cidr(c))")
            .message("proxyProtocol.trustedCIDRs must be networks in CIDR notation without host bits: use 10.0.0.0/8 instead of 10.1.2.3/8, or 10.1.2.3/32 for one address")
    )]
    pub trusted_cidrs: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ProxyProtocolMode {
    #[default]
    Disabled,
    V1,
    V2,
}

/// The certificate that the proxy presents to clients.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!has(self.secretRef) || !has(self.certManager)")
        .message("serverTLS.secretRef and serverTLS.certManager must not both be set: name a Secret that exists, or an issuer"),
    validation = Rule::new("!has(self.dnsNames) || !(has(self.secretRef) || has(self.certManager))")
        .message("serverTLS.dnsNames applies only to the operator's certificate: remove it, or use certManager.dnsNames"),
    validation = Rule::new("self.clientCertificate == 'None' || has(self.clientCA)")
        .message("serverTLS.clientCertificate Optional or Required needs serverTLS.clientCA: specify the CAs that issue client certificates")
)]
#[serde(rename_all = "camelCase")]
pub struct ServerTls {
    /// A Secret of type `kubernetes.io/tls`. The pods load a renewed certificate without restarting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<ObjectName>,
    /// Requests the certificate from cert-manager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cert_manager: Option<CertManager>,
    /// Additional hostnames or IP addresses for the operator's certificate, such as those used by clients outside the
    /// cluster. A change starts a rotation of the certificate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 32),
        inner(
            length(min = 1, max = 253),
            regex(
                pattern = r"^((\*\.)?[A-Za-z0-9]([-.A-Za-z0-9]*[A-Za-z0-9])?|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[.:0-9A-Fa-f]*)$"
            )
        )
    )]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub dns_names: Vec<String>,
    /// The certificate authorities (CAs) that sign client certificates.
    #[serde(rename = "clientCA", default, skip_serializing_if = "Option::is_none")]
    pub client_ca: Option<CaRef>,
    /// Whether clients must present a certificate: `None`, `Optional`, or `Required`.
    #[serde(default)]
    pub client_certificate: ClientCertificate,
    /// The minimum TLS version for clients, on all listeners and the status page.
    #[serde(default)]
    pub min_version: TlsVersion,
}

impl ServerTls {
    pub fn is_issued_by_operator(&self) -> bool {
        self.secret_ref.is_none() && self.cert_manager.is_none()
    }
}

/// A certificate issued by cert-manager and stored in the Secret `NAME-server-tls`.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("self.includeServiceNames || (has(self.dnsNames) && self.dnsNames.size() > 0)")
        .message("certManager.includeServiceNames: false leaves no name for the certificate: list the names that clients use in certManager.dnsNames")
)]
#[serde(rename_all = "camelCase")]
pub struct CertManager {
    /// The issuer that signs the certificate.
    pub issuer_ref: IssuerRef,
    /// Additional hostnames for the certificate, such as the names used by clients outside the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 253)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub dns_names: Vec<String>,
    /// Includes the DNS names of the Services in the certificate, from `NAME` to `NAME.NAMESPACE.svc.cluster.local`.
    /// Set it to `false` if the issuer signs only names in its own domains, as an ACME issuer does.
    #[serde(default = "include_service_names")]
    pub include_service_names: bool,
}

/// A cert-manager issuer or an external issuer.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("self.group != 'cert-manager.io' || self.kind in ['Issuer', 'ClusterIssuer']")
        .message("issuerRef.kind must be Issuer or ClusterIssuer in the group cert-manager.io: correct it, or set issuerRef.group to the group of an external issuer, as in awspca.cert-manager.io")
)]
#[serde(rename_all = "camelCase")]
pub struct IssuerRef {
    /// The name of the issuer.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub name: String,
    /// The kind of issuer: `Issuer` (in the same namespace), `ClusterIssuer`, or an external kind such as
    /// `AWSPCAClusterIssuer`.
    #[serde(default = "issuer_kind")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Z][A-Za-z0-9]*$"))]
    pub kind: String,
    /// The API group of the issuer.
    #[serde(default = "cert_manager_group")]
    #[schemars(length(min = 1, max = 253))]
    pub group: String,
}

fn include_service_names() -> bool {
    true
}

fn issuer_kind() -> String {
    "Issuer".to_owned()
}

fn cert_manager_group() -> String {
    "cert-manager.io".to_owned()
}
