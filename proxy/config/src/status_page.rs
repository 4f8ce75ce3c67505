//! `statusPage`: the page on which the help desk sees why a user cannot log in.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Seconds, YEAR};

/// The status page, which shows the help desk why a user cannot log in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StatusPage {
    /// The IP address and port to listen on, such as `[::]:8443`. If `serverTLS` is configured, the page uses that
    /// certificate. Otherwise, the address must be a loopback address.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// The users who can sign in with their own directory account. If neither `login` nor `proxyLogin` is set, only
    /// root and the proxy's own user on the local host can use the page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<StatusPageLogin>,
    /// Delegates sign-in to a reverse proxy that authenticates users, for example with OpenID Connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_login: Option<ProxyLogin>,
    /// The time after which users must sign in again, in seconds.
    #[serde(default = "working_day")]
    #[schemars(range(min = 60, max = YEAR))]
    pub session_seconds: Seconds,
}

/// The users who can access the status page, defined by LDAP filters that a user's own entry must match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct StatusPageLogin {
    /// An LDAP filter for the users who can view the page, such as
    /// `(memberOf=cn=helpdesk,ou=groups,dc=corp,dc=example)`.
    pub viewers: String,
    /// An LDAP filter for the users who can also clear cached failures. Default: no users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flushers: Option<String>,
}

/// A reverse proxy that authenticates the users of the status page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct ProxyLogin {
    /// The HTTP header in which the reverse proxy sends the user's login name, such as `X-Forwarded-User`. The reverse
    /// proxy must remove this header from incoming requests.
    pub user_header: String,
    /// The addresses of the reverse proxy, such as `10.0.0.5/32`. The header is ignored in requests from other
    /// addresses.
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
