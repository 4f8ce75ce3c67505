//! A Unix socket through which the system user that runs the proxy can request a reload, with one JSON document in each
//! direction.
//!
//! `systemctl reload` cannot rely on the admin port. Its token or its address may be the very thing that has changed,
//! and without a token it refuses requests to an address that is not loopback.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bindproxy_help_desk::api::{ReloadReport, ReloadRequest};
use bindproxy_process::environment;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

use crate::admin::Reload;

/// The environment variable with the path of the reload socket. The systemd unit sets it for the `run` and `reload`
/// commands.
pub(crate) const VARIABLE: &str = "BINDPROXY_RELOAD_SOCKET";

const MAX_REQUEST_BYTES: u64 = 1_024;
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(30);
const PAUSE_AFTER_FAULT: Duration = Duration::from_secs(1);

pub(crate) fn path() -> Option<PathBuf> {
    environment::value(VARIABLE).map(PathBuf::from)
}

/// Serves the socket on the current event loop, if the variable names one. Logins do not need it, so a failure is only
/// a warning.
pub(super) fn open(reloader: Arc<dyn Reload>) {
    let Some(path) = path() else { return };
    match listen(&path) {
        Ok(listener) => drop(tokio::spawn(serve(listener, reloader))),
        Err(error) => {
            tracing::warn!(%error, "{VARIABLE}: cannot listen at {}; check that its folder is writable, and that each proxy has a socket of its own", path.display())
        }
    }
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    if path.symlink_metadata().is_ok_and(|found| found.file_type().is_socket()) {
        if std::os::unix::net::UnixStream::connect(path).is_ok() {
            return Err(io::Error::new(io::ErrorKind::AddrInUse, "another proxy serves it"));
        }
        fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok(listener)
}

async fn serve(listener: UnixListener, reloader: Arc<dyn Reload>) {
    loop {
        match listener.accept().await {
            // A failed exchange is ignored here, because the `reload` command reports it.
            Ok((stream, _)) => drop(tokio::time::timeout(EXCHANGE_TIMEOUT, answer(stream, reloader.clone())).await),
            Err(_) => tokio::time::sleep(PAUSE_AFTER_FAULT).await,
        }
    }
}

async fn answer(mut stream: UnixStream, reloader: Arc<dyn Reload>) -> io::Result<()> {
    let mut request = Vec::new();
    (&mut stream).take(MAX_REQUEST_BYTES).read_to_end(&mut request).await?;
    let report = reloader.on_request(serde_json::from_slice(&request)?).await;
    stream.write_all(&serde_json::to_vec(&report)?).await
}

/// Requests a reload through the socket. This is the client's side of the exchange.
pub(crate) fn ask(path: &Path, request: ReloadRequest) -> io::Result<ReloadReport> {
    let exchange = async {
        let mut stream = UnixStream::connect(path).await?;
        stream.write_all(&serde_json::to_vec(&request)?).await?;
        stream.shutdown().await?;
        let mut report = Vec::new();
        stream.read_to_end(&mut report).await?;
        Ok(serde_json::from_slice(&report)?)
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { tokio::time::timeout(EXCHANGE_TIMEOUT, exchange).await? })
}
