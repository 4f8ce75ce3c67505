//! `spec.statusPage`.

use bindproxy_config as config;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The page on which the help desk sees why somebody cannot log in. The Service NAME-status serves it over HTTPS.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!self.enabled || has(self.login) || has(self.proxyLogin)")
        .message("statusPage.login is missing, so everyone could read the page: write login.viewers")
)]
#[serde(rename_all = "camelCase")]
pub struct StatusPage {
    /// Serve the page.
    #[serde(default)]
    pub enabled: bool,
    /// The people who may sign in with their own directory account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<StatusPageLogin>,
    /// A reverse proxy that has signed people in, for example with OpenID Connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_login: Option<ProxyLogin>,
}

/// The people who may use the status page, as LDAP filters that their own entry has to match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusPageLogin {
    /// Those who may read it, as in (memberOf=cn=helpdesk,ou=groups,dc=corp,dc=example).
    #[schemars(length(min = 1, max = 4096))]
    pub viewers: String,
    /// Those who may also make the proxies forget failed logins. Default: nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    pub flushers: Option<String>,
}

/// A reverse proxy that has signed people in.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProxyLogin {
    /// The header in which it sends the person's login, as in X-Forwarded-User. It must remove this header from requests
    /// that it receives.
    #[schemars(length(min = 1, max = 64), regex(pattern = "^[-A-Za-z0-9_]+$"))]
    pub user_header: String,
    /// The addresses of the reverse proxy, as in 10.0.0.5/32. The header of other clients is ignored.
    #[serde(rename = "trustedCIDRs")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 43)))]
    #[x_kube(
        merge_strategy = ListMerge::Set,
        validation = Rule::new("self.all(c, isCIDR(c) && cidr(c).masked() == cidr(c))")
            .message("statusPage.proxyLogin.trustedCIDRs must be networks in CIDR notation without host bits: write 10.0.0.5/32 for one address")
    )]
    pub trusted_cidrs: Vec<String>,
}

impl From<&StatusPageLogin> for config::StatusPageLogin {
    fn from(StatusPageLogin { viewers, flushers }: &StatusPageLogin) -> Self {
        Self { viewers: viewers.clone(), flushers: flushers.clone() }
    }
}

impl From<&ProxyLogin> for config::ProxyLogin {
    fn from(ProxyLogin { user_header, trusted_cidrs }: &ProxyLogin) -> Self {
        Self { user_header: user_header.clone(), trusted_cidrs: trusted_cidrs.clone() }
    }
}
