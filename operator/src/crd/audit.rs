//! `spec.audit`.

use bindproxy_config as config;
use bindproxy_config::{AuditFormat, AuditOperation};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::ClientTls;

/// Audit events, which show who sends incorrect passwords, who is locked out, and who cleared cached failures.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Audit {
    /// The format of the events: `OCSF` (Open Cybersecurity Schema Framework) or `ECS` (Elastic Common Schema).
    #[serde(default)]
    pub format: AuditFormat,
    /// The destination of the events, which contain user names and addresses.
    #[x_kube(validation = Rule::new("self.stdout != has(self.syslog)")
        .message("audit.output needs exactly one of stdout and syslog: set stdout: true, or configure syslog with its host"))]
    pub output: AuditOutput,
    /// The period during which failed binds with the same name and address are aggregated into one event, in seconds.
    #[serde(default = "interval_seconds")]
    #[schemars(range(min = 1, max = 86_400))]
    pub interval_seconds: i32,
    /// The types of operation to record in the access log, with one event per operation. `Logins` covers binds, except
    /// simple binds with result code 49, which are aggregated. `Writes` covers add, modify, delete, rename, and
    /// password change operations. `Searches` covers search and compare operations. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub operations: Vec<AuditOperation>,
}

/// The destination of the events.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditOutput {
    /// Writes the events to the standard output of the pods. The regular log goes to standard error.
    #[serde(default)]
    pub stdout: bool,
    /// Sends the events to a syslog server (RFC 5424 over TCP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub syslog: Option<SyslogServer>,
}

/// The syslog server that receives the events.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SyslogServer {
    /// The hostname or IP address of the syslog server, such as `siem.corp.example`.
    #[schemars(length(min = 1, max = 253))]
    pub host: String,
    /// The port of the syslog server.
    #[serde(default = "port")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// The TLS settings for connections to the syslog server. Default: TLS.
    #[serde(default)]
    pub tls: ClientTls<config::SyslogTlsMode>,
}

fn interval_seconds() -> i32 {
    config::Audit::INTERVAL.0.cast_signed()
}

fn port() -> i32 {
    config::SyslogServer::PORT.into()
}
