//! `upstreams[].discover`: the name in DNS that lists the servers of an upstream.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The DNS name that lists the servers. Set exactly one of `srv` and `addresses`. DNS search domains are not applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct Discover {
    /// A DNS name with one SRV record per server, such as `_ldap._tcp.corp.example`. The servers must be in the same
    /// domain, unless `tls.serverName` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub srv: Option<String>,
    /// A DNS name with one address record per server, such as `openldap.ldap.svc.cluster.local` for a headless Service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub addresses: Option<String>,
}

impl Discover {
    /// Returns `srv` or `addresses`.
    pub fn name(&self) -> &str {
        self.srv.as_deref().or(self.addresses.as_deref()).unwrap_or_default()
    }

    /// Returns the domain of `srv` in lower case, or `None` if it is no service name.
    ///
    /// The domain follows the last label with an underscore, because Active Directory lists `dc1.corp.example` under
    /// `_ldap._tcp.dc._msdcs.corp.example`.
    pub fn domain(&self) -> Option<String> {
        let name = self.srv.as_deref()?.trim_end_matches('.').to_ascii_lowercase();
        let (service, rest) = name.split_once('.')?;
        let (_, domain) = name.rsplit_once("._")?.1.split_once('.')?;
        (service.starts_with('_') && rest.starts_with("_tcp.")).then(|| domain.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_domain_is_the_part_of_the_name_after_the_last_underscore_label() {
        for (name, domain) in [
            ("_ldap._tcp.Corp.Example.", Some("corp.example")),
            ("_ldap._tcp.Berlin._sites.dc._msdcs.corp.example", Some("corp.example")),
            ("_ldaps._tcp.openldap.ldap.svc.cluster.local", Some("openldap.ldap.svc.cluster.local")),
            ("_ldap._udp.corp.example", None),
            ("ldap._tcp.corp.example", None),
            ("_ldap._tcp.dc._msdcs", None),
            ("_ldap._tcp.", None),
            ("corp.example", None),
        ] {
            assert_eq!(Discover { srv: Some(name.to_owned()), addresses: None }.domain().as_deref(), domain, "{name}");
        }
    }
}
