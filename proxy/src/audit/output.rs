//! Writes lines to a file, to the standard output or to a syslog server.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinHandle;

use crate::config::{AuditOutput, ServerNameError, SyslogServer};
use crate::net::stream::Transport;
use crate::status::rfc3339;
use crate::upstream::connection::connect::{ConnectError, Dialer, encrypt};
use crate::upstream::server::{TargetAddress, TargetTls};
use crate::worker::settings::Settings;

/// Time limit for connecting to the syslog server, and for sending one batch.
const LIMIT: Duration = Duration::from_secs(5);
/// A full disk or a dead syslog server is logged once in this time.
const COMPLAIN_EVERY: Duration = Duration::from_secs(60);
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
    #[error("the syslog server closed the connection: {0}")]
    Lost(#[from] io::Error),
    #[error("audit.output.syslog: {0}")]
    Name(#[from] ServerNameError),
    #[error("the output takes no more lines")]
    Timeout,
}

pub(super) struct Output {
    dialer: Arc<Dialer>,
    /// The HOSTNAME of syslog messages.
    host: String,
    /// The connection to the syslog server with these settings.
    connection: Option<(SyslogServer, Transport)>,
    /// The last lines for a file or the standard output. A full pipe blocks the thread that writes them, and no other.
    writing: Option<JoinHandle<Result<(), OutputError>>>,
    complained: Option<ProcessTick>,
}

impl Output {
    pub(super) fn new(dialer: Arc<Dialer>, node: &str) -> Self {
        // RFC 5424 section 6: up to 255 characters of printable ASCII, or `-`.
        let host: String = node.chars().filter(char::is_ascii_graphic).take(255).collect();
        let host = if host.is_empty() { "-".to_owned() } else { host };
        Self { dialer, host, connection: None, writing: None, complained: None }
    }

    pub(super) async fn write(
        &mut self,
        settings: &Settings,
        output: &AuditOutput,
        lines: &[String],
    ) -> Result<(), OutputError> {
        if let Some(server) = &output.syslog {
            let sending = self.send(server, settings, lines);
            let sent = tokio::time::timeout(2 * LIMIT, sending).await.unwrap_or(Err(OutputError::Timeout));
            if sent.is_err() {
                self.connection = None;
            }
            return sent;
        }
        if self.writing.as_ref().is_some_and(|writing| !writing.is_finished()) {
            return Err(OutputError::Timeout);
        }
        let text: String = lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
        let file = output.file.clone();
        #[expect(clippy::disallowed_methods, reason = "a full pipe or a slow disk would block the control thread")]
        let writing = tokio::task::spawn_blocking(move || write(file.as_deref(), &text));
        let writing = self.writing.insert(writing);
        match tokio::time::timeout(LIMIT, writing).await {
            Ok(Ok(written)) => {
                self.writing = None;
                written
            }
            Ok(Err(_)) | Err(_) => Err(OutputError::Timeout),
        }
    }

    async fn send(&mut self, server: &SyslogServer, settings: &Settings, lines: &[String]) -> Result<(), OutputError> {
        let known = match self.connection.take() {
            Some((to, connection)) if to == *server => unless_closed(connection).await,
            Some(_) | None => None,
        };
        let connection = match known {
            Some(connection) => connection,
            None => {
                let stream = self.dialer.open(&TargetAddress::of_host(&server.host, server.port), None, LIMIT).await?;
                match &settings.syslog_tls {
                    Some(config) => {
                        let server_name = server.tls.certificate_name(Some(&server.host))?;
                        let tls = TargetTls { start_tls: false, config: config.clone(), server_name };
                        encrypt(stream, &tls).await?
                    }
                    None => stream,
                }
            }
        };
        let (_, connection) = self.connection.insert((server.clone(), connection));
        let now = i64::try_from(self.dialer.clock.since_1970().as_secs()).unwrap_or(i64::MAX);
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

/// Writes to a file, or to the standard output. Opens the file each time, so that it can be moved away.
fn write(file: Option<&Path>, text: &str) -> Result<(), OutputError> {
    let Some(path) = file else { return io::stdout().lock().write_all(text.as_bytes()).map_err(OutputError::Stdout) };
    let opened = OpenOptions::new().create(true).append(true).mode(0o640).open(path);
    let written = opened.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|cause| OutputError::File { path: path.display().to_string(), cause })
}

/// Formats lines as syslog messages (RFC 5424), each after its length (RFC 6587 section 3.4.1).
fn framed(lines: &[String], time: &str, host: &str) -> Vec<u8> {
    let mut octets = Vec::new();
    for line in lines {
        let message = format!("<{PRIORITY}>1 {time} {host} bindproxy {} audit - {line}", std::process::id());
        octets.extend_from_slice(format!("{} {message}", message.len()).as_bytes());
    }
    octets
}
