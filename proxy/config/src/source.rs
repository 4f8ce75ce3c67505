//! `sources`: names for the addresses that binds come from.

use std::net::IpAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cidr::Cidr;

/// A display name for the addresses of a server or network. LDAP does not carry the address of the user's device, so
/// the proxy sees the address of the application, such as a mail server or VPN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct Source {
    /// The addresses in CIDR notation, such as `10.20.4.17/32`. If several entries match, the longest prefix applies.
    pub cidr: String,
    /// The display name for these addresses, such as `Mail server`.
    pub name: String,
    /// Instructions for identifying the user's device behind this source, such as
    /// `grep '{login}.*rip=' /var/log/dovecot.log`. `{login}` is replaced with the user's login name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}

impl Source {
    /// Returns the source with the longest prefix that contains `address`.
    pub fn of_address<'s>(sources: &'s [Self], address: &str) -> Option<&'s Self> {
        let address: IpAddr = address.parse().ok()?;
        let matching = sources.iter().filter_map(|source| {
            let network: Cidr = source.cidr.parse().ok()?;
            network.contains(address).then_some((network.prefix(), source))
        });
        matching.max_by_key(|(prefix, _)| *prefix).map(|(_, source)| source)
    }
}
