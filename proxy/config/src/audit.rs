//! `audit`: events for the security team.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ClientTls, Seconds};

/// Audit events for failed binds, locked accounts, and flushes, as well as the access log. Each event is one line of
/// JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Audit {
    /// The format of the events.
    #[serde(default)]
    pub format: AuditFormat,
    /// The destination of the events, which contain user names and addresses.
    pub output: AuditOutput,
    /// The period during which failed binds with the same name and address are aggregated into one event, in seconds.
    #[serde(default = "interval")]
    #[schemars(range(min = 1))]
    pub interval_seconds: Seconds,
    /// The types of operation to record in the access log, with one event per operation. Default: none.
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

/// The format of the events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AuditFormat {
    /// Open Cybersecurity Schema Framework 1.2.
    #[default]
    OCSF,
    /// Elastic Common Schema 8.11.
    ECS,
}

/// A type of operation to record in the access log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AuditOperation {
    /// Binds, except simple binds with result code 49, which are aggregated.
    Logins,
    /// Add, modify, delete, rename, and password change operations. Events include attribute names, but not their
    /// values.
    Writes,
    /// Search and compare operations.
    Searches,
}

/// The destination of the events. Set exactly one of these options.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AuditOutput {
    /// Appends the events to this file. You can rotate the file by moving it at any time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<PathBuf>,
    /// Writes the events to standard output.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stdout: bool,
    /// Sends the events to a syslog server (RFC 5424 over TCP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub syslog: Option<SyslogServer>,
}

/// The syslog server that receives the events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SyslogServer {
    /// The hostname or IP address of the syslog server.
    pub host: String,
    /// The port of the syslog server.
    #[serde(default = "port")]
    #[schemars(range(min = 1))]
    pub port: u16,
    /// The TLS settings for connections to the syslog server.
    #[serde(default)]
    pub tls: ClientTls<SyslogTlsMode>,
}

/// Whether the connection to the syslog server uses TLS (`TLS`) or cleartext (`Disabled`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SyslogTlsMode {
    /// Send the events, which contain user names, in cleartext.
    Disabled,
    /// TLS from the start of the connection (RFC 5425).
    #[default]
    TLS,
}

impl SyslogServer {
    /// The default of `port`: syslog over TLS (RFC 5425).
    pub const PORT: u16 = 6514;
}

fn port() -> u16 {
    SyslogServer::PORT
}
