//! `spec.statusPage`.

use bindproxy_config::{ProxyLogin, StatusPageLogin};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The status page, which shows the help desk why a user cannot log in. The Service `NAME-status` serves it over HTTPS.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("!self.enabled || has(self.login) || has(self.proxyLogin)")
        .message("statusPage.login is missing, so everyone could read the page: set login.viewers")
)]
#[serde(rename_all = "camelCase")]
pub struct StatusPage {
    /// Enables the status page.
    #[serde(default)]
    pub enabled: bool,
    /// The users who can sign in with their own directory account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<StatusPageLogin>,
    /// Delegates sign-in to a reverse proxy that authenticates users, for example with OpenID Connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_login: Option<ProxyLogin>,
}
