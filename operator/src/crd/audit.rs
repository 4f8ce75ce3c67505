//! `spec.audit`.

use bindproxy_config as config;
use bindproxy_config::{AuditFormat, AuditOperation};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::RelayTls;

/// Events for the security team: who sends wrong passwords, who is locked out, and who made the pods forget failures.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Audit {
    /// The schema of the events: OCSF (Open Cybersecurity Schema Framework) or ECS (Elastic Common Schema).
    #[serde(default)]
    pub format: AuditFormat,
    /// Where the events go. They contain user names and addresses.
    #[x_kube(validation = Rule::new("self.stdout != has(self.syslog)")
        .message("audit.output needs exactly one of stdout and syslog: write stdout: true, or syslog with its host"))]
    pub output: AuditOutput,
    /// Seconds for which the failed binds of one name from one address are counted in one event.
    #[serde(default = "interval_seconds")]
    #[schemars(range(min = 1, max = 86_400))]
    pub interval_seconds: i32,
    /// The access log: each operation of these kinds makes an event. Logins are binds, except simple binds with result 49,
    /// which are summed up. Writes are add, modify, delete, rename and password changes. Searches include compares.
    /// Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub operations: Vec<AuditOperation>,
}

/// The place for the events.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditOutput {
    /// The standard output of the pods. Their log is on the standard error output.
    #[serde(default)]
    pub stdout: bool,
    /// A syslog server (RFC 5424 over TCP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub syslog: Option<SyslogServer>,
}

/// A syslog server.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SyslogServer {
    /// Host name or IP address, as in siem.corp.example.
    #[schemars(length(min = 1, max = 253))]
    pub host: String,
    /// The port.
    #[serde(default = "port")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// TLS to this server. Default: clear text.
    #[serde(default)]
    pub tls: RelayTls,
}

fn interval_seconds() -> i32 {
    config::Audit::INTERVAL.0.cast_signed()
}

fn port() -> i32 {
    config::SyslogServer::PORT.into()
}
