//! `audit`: events for the security team.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{RelayTls, Seconds};

/// Events about failed binds, locked accounts and flushes, and the access log, with one JSON object on each line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Audit {
    /// The schema of the events.
    #[serde(default)]
    pub format: AuditFormat,
    /// Where the events go. They contain user names and addresses.
    pub output: AuditOutput,
    /// Seconds for which the failed binds of one name from one address are counted in one event.
    #[serde(default = "interval")]
    #[schemars(range(min = 1))]
    pub interval_seconds: Seconds,
    /// The access log: each operation of these kinds makes an event. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<AuditOperation>,
}

impl Audit {
    /// The default of `intervalSeconds`.
    pub const INTERVAL: Seconds = Seconds(300);
}

fn interval() -> Seconds {
    Audit::INTERVAL
}

/// The schema of the events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AuditFormat {
    /// Open Cybersecurity Schema Framework 1.2.
    #[default]
    OCSF,
    /// Elastic Common Schema 8.11.
    ECS,
}

/// A kind of operation in the access log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AuditOperation {
    /// Binds, except simple binds with result 49, which are summed up.
    Logins,
    /// Add, modify, delete, rename and password changes, with the names of the attributes but not their values.
    Writes,
    /// Searches and compares.
    Searches,
}

/// The place for the events: exactly one of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AuditOutput {
    /// A file, to which lines are added. It may be moved away at any time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<PathBuf>,
    /// The standard output of the process.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stdout: bool,
    /// A syslog server (RFC 5424 over TCP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub syslog: Option<SyslogServer>,
}

/// A syslog server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SyslogServer {
    /// Host name or IP address.
    pub host: String,
    /// The port.
    #[serde(default = "port")]
    #[schemars(range(min = 1))]
    pub port: u16,
    /// TLS to the server.
    #[serde(default)]
    pub tls: RelayTls,
}

impl SyslogServer {
    /// The default of `port`: syslog over TLS (RFC 5425).
    pub const PORT: u16 = 6514;
}

fn port() -> u16 {
    SyslogServer::PORT
}
