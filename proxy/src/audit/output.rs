//! Writes lines to a file, to the standard output or to a syslog server.

use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::words::rfc3339;
use rustls::ClientConfig;
use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::file::{AppendError, Appender};
use super::lines::Lines;
use crate::config::{AuditFormat, AuditOutput, ServerNameError, SyslogServer};
use crate::directory_server::connection::connect::{ConnectError, Dialer, encrypt};
use crate::directory_server::endpoint::{TargetAddress, TargetTls};
use crate::net::stream::Transport;
use crate::worker::settings::Settings;

/// Time limit for connecting to the syslog server, and for sending one batch.
const LIMIT: Duration = Duration::from_secs(5);
/// Shorter than [`LIMIT`], so that a server without TLS is reported as such, and not as a slow output.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(4);
/// A write that hangs checks at this interval whether a reload has replaced its output.
const RECHECK: Duration = Duration::from_secs(1);
/// A full disk or a dead syslog server is logged at most once per this interval.
pub(super) const COMPLAIN_EVERY: Duration = Duration::from_secs(60);
/// Facility 10 (authpriv), severity 5 (notice): RFC 5424 section 6.2.1.
const PRIORITY: u8 = 10 * 8 + 5;

#[derive(Debug, Error)]
pub(super) enum OutputError {
    #[error("cannot write to {path}: {cause}; correct audit.output.file or make room")]
    File { path: String, cause: io::Error },
    #[error("cannot write to the standard output: {0}")]
    Stdout(io::Error),
    #[error("cannot send to the syslog server: {}", .0.with_remedy())]
    Connect(#[from] ConnectError),
    #[error(
        "the syslog server does not answer the TLS handshake; enable TLS on it, or set audit.output.syslog.tls.mode: \
         Disabled"
    )]
    NoHandshake,
    #[error("the syslog server closed the connection: {0}")]
    Lost(#[from] io::Error),
    #[error("audit.output.syslog: {0}")]
    Name(#[from] ServerNameError),
    #[error("the output takes no more lines")]
    Timeout,
}

/// An error, and the number of lines that the output took before it.
pub(super) struct Unwritten {
    pub(super) written: u64,
    pub(super) error: OutputError,
}

/// The part of the settings that says where events go, and in which schema.
pub(super) struct Destination {
    pub(super) format: AuditFormat,
    pub(super) output: AuditOutput,
    syslog_tls: Option<Arc<ClientConfig>>,
}

impl Destination {
    pub(super) fn of(settings: &Settings) -> Option<Self> {
        let audit = settings.config.audit.as_ref()?;
        Some(Self { format: audit.format, output: audit.output.clone(), syslog_tls: settings.syslog_tls.clone() })
    }
}

pub(super) struct Output {
    dialer: Arc<Dialer>,
    settings: Arc<ArcSwap<Settings>>,
    /// The HOSTNAME of syslog messages.
    host: String,
    /// The connection to the syslog server with these settings.
    connection: Option<(SyslogServer, Transport)>,
    appender: Option<Appender>,
    complained: Option<ProcessTick>,
}

impl Output {
    pub(super) fn new(dialer: Arc<Dialer>, settings: Arc<ArcSwap<Settings>>, node: &str) -> Self {
        // RFC 5424 section 6: up to 255 characters of printable ASCII, or `-`.
        let host: String = node.chars().filter(char::is_ascii_graphic).take(255).collect();
        let host = if host.is_empty() { "-".to_owned() } else { host };
        Self { dialer, settings, host, connection: None, appender: None, complained: None }
    }

    pub(super) async fn write(&mut self, to: &Destination, lines: &mut Lines) -> Result<(), Unwritten> {
        let Some(server) = &to.output.syslog else { return self.append(&to.output, lines).await };
        self.appender = None;
        let sending = self.send(server, to.syslog_tls.as_ref(), lines);
        let sent = tokio::time::timeout(2 * LIMIT, sending).await.unwrap_or(Err(OutputError::Timeout));
        if sent.is_err() {
            self.connection = None;
        }
        sent.map_err(|error| Unwritten { written: 0, error })
    }

    /// Waits for a file or the standard output as long as it takes, unless a reload names another output.
    async fn append(&mut self, output: &AuditOutput, lines: &mut Lines) -> Result<(), Unwritten> {
        let known = self.appender.take().filter(|appender| appender.path == output.file);
        let (mut appender, lent) = (known.unwrap_or_else(|| Appender::new(output.file.clone())), std::mem::take(lines));
        #[expect(clippy::disallowed_methods, reason = "a write to a full pipe can only be left behind on its thread")]
        let writing = tokio::task::spawn_blocking(move || (appender.append(lent.text()), appender, lent));
        let replaced = async {
            let is_replaced =
                |settings: &Settings| settings.config.audit.as_ref().is_some_and(|it| it.output != *output);
            loop {
                tokio::time::sleep(RECHECK).await;
                if is_replaced(&self.settings.load()) {
                    return;
                }
            }
        };
        let returned = tokio::select! {
            returned = writing => returned.ok(),
            () = replaced => None,
        };
        let (appended, appender, lent) = returned.ok_or(Unwritten { written: 0, error: OutputError::Timeout })?;
        (self.appender, *lines) = (Some(appender), lent);
        appended.map_err(|AppendError { written, cause }| {
            let error = match &output.file {
                Some(path) => OutputError::File { path: path.display().to_string(), cause },
                None => OutputError::Stdout(cause),
            };
            Unwritten { written, error }
        })
    }

    async fn send(
        &mut self,
        server: &SyslogServer,
        tls: Option<&Arc<ClientConfig>>,
        lines: &Lines,
    ) -> Result<(), OutputError> {
        let known = match self.connection.take() {
            Some((to, connection)) if to == *server => unless_closed(connection).await,
            Some(_) | None => None,
        };
        let connection = match known {
            Some(connection) => connection,
            None => {
                let stream = self.dialer.open(&TargetAddress::of_host(&server.host, server.port), None, LIMIT).await?;
                match tls {
                    Some(config) => {
                        let server_name = server.tls.certificate_name(Some(&server.host))?;
                        let tls = TargetTls { start_tls: false, config: config.clone(), server_name };
                        tokio::time::timeout(HANDSHAKE_LIMIT, encrypt(stream, &tls))
                            .await
                            .map_err(|_| OutputError::NoHandshake)??
                    }
                    None => stream,
                }
            }
        };
        let (_, connection) = self.connection.insert((server.clone(), connection));
        let now = self.dialer.clock.unix_seconds();
        connection.write_all(&framed(lines, &rfc3339(now), &self.host)).await?;
        connection.flush().await?;
        Ok(())
    }

    /// Logs a problem, unless one was logged a moment ago.
    pub(super) fn complain(&mut self, error: &OutputError, now: ProcessTick) {
        if self.complained.is_none_or(|last| now.since(last) >= COMPLAIN_EVERY) {
            tracing::warn!(%error, "audit events are lost; logins continue");
            self.complained = Some(now);
        }
    }
}

/// Returns the connection, unless the server has closed it: the next lines would be lost on it without an error.
async fn unless_closed(mut connection: Transport) -> Option<Transport> {
    // The server never sends anything, so a read ends only with the connection.
    let ended = tokio::time::timeout(Duration::ZERO, connection.read(&mut [0_u8; 1])).await;
    ended.is_err().then_some(connection)
}

/// Formats lines as syslog messages (RFC 5424), each after its length (RFC 6587 section 3.4.1).
fn framed(lines: &Lines, time: &str, host: &str) -> Vec<u8> {
    let header = format!("<{PRIORITY}>1 {time} {host} bindproxy {} audit - ", std::process::id());
    let mut messages = Vec::with_capacity(lines.text().len() + lines.count() as usize * (header.len() + 8));
    for line in String::from_utf8_lossy(lines.text()).lines() {
        // Writing to a vector cannot fail.
        let _ = write!(messages, "{} {header}{line}", header.len() + line.len());
    }
    messages
}
