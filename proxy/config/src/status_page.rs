//! `statusPage`: the page on which the help desk sees why somebody cannot log in.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Seconds, YEAR};

/// The page on which the help desk sees why somebody cannot log in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StatusPage {
    /// The IP address and port to listen on, as in `[::]:8443`. With `serverTLS`, the page uses its certificate.
    /// Without it, only a loopback address is possible.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// The people who may sign in with their own directory account. Without it and `proxyLogin`, everybody on this host
    /// may use the page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<StatusPageLogin>,
    /// A reverse proxy that has signed people in, for example with OpenID Connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_login: Option<ProxyLogin>,
    /// Seconds after which people have to sign in again.
    #[serde(default = "working_day")]
    #[schemars(range(min = 60, max = YEAR))]
    pub session_seconds: Seconds,
}

/// The people who may use the status page, as LDAP filters that their own entry has to match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StatusPageLogin {
    /// Those who may read it, as in `(memberOf=cn=helpdesk,ou=groups,dc=corp,dc=example)`.
    pub viewers: String,
    /// Those who may also make the proxy forget failed logins. Default: nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flushers: Option<String>,
}

/// A reverse proxy that has signed people in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ProxyLogin {
    /// The header in which it sends the person's login, as in `X-Forwarded-User`. It must remove this header from
    /// requests that it receives.
    pub user_header: String,
    /// The addresses of the reverse proxy, as in `10.0.0.5/32`. The header of other clients is ignored.
    #[serde(rename = "trustedCIDRs")]
    pub trusted_cidrs: Vec<String>,
}

impl StatusPage {
    /// The default of `sessionSeconds`: a working day.
    pub const SESSION: Seconds = Seconds(8 * 3600);
}

fn working_day() -> Seconds {
    StatusPage::SESSION
}
