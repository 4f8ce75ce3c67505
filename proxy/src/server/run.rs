//! `bindproxy run`: starts the proxy, handles signals and drains.

use std::path::PathBuf;
use std::thread;

use bindproxy_process::logging::LogHandle;
use bindproxy_status::StateFileReport;
use thiserror::Error;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::admin::cache_only;
use crate::config::{self, Overrides, Problems};
use crate::net::descriptors;
use crate::server::{Server, StartError, reload_socket, systemd};

#[derive(Debug, Error)]
pub enum RunError {
    #[error("{0}")]
    Configuration(#[from] Problems),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("cannot wait for signals: {0}")]
    Signals(#[from] std::io::Error),
    #[error("cache.stateFile: {path} lacks the latest failed binds, because it cannot be written: {error}")]
    StaleStateFile { path: String, error: String },
}

/// Runs the proxy with the configuration in `files` until SIGTERM, SIGINT or the member's retirement from its cluster,
/// then drains it. SIGHUP reloads the configuration. `log` is `None` if the command line sets the log level.
pub fn run(
    files: &[PathBuf],
    overrides: &Overrides,
    workers: Option<usize>,
    require_directory: bool,
    log: Option<LogHandle>,
) -> Result<(), RunError> {
    // Handle signals before anything slow. The first process of a container has no default signal handlers: an early
    // SIGTERM would be lost, and the container killed when its grace period ends.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = {
        let _context = runtime.enter();
        Signals::new()?
    };
    let loaded = config::load_with(files, overrides)?;
    if let Some(log) = &log {
        log.set_level(loaded.config.logging.level);
    }
    descriptors::raise_limit();
    let workers = workers.unwrap_or_else(default_workers);
    let server = Server::start(&loaded, workers, log)?;
    server.reloader.require_directory(require_directory);
    for (name, address) in server.addresses() {
        tracing::info!(listener = %name, %address, "listening");
    }
    for listener in &loaded.config.listeners {
        if let Some(socket) = &listener.socket {
            tracing::info!(listener = %listener.name, socket = %socket.display(), "listening");
        }
    }
    if let Some(page) = &loaded.config.status_page {
        tracing::info!(address = %page.address, "the status page is open");
    }
    if cache_only::applies_to(&loaded.config) {
        tracing::info!("{}", cache_only::summary());
    }
    let ready = if loaded.config.cluster.is_some() {
        "bindproxy has started; its listeners open after it has joined the cluster"
    } else {
        "bindproxy is ready"
    };
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        workers,
        admin = %server.admin_address(),
        config = %loaded.hash,
        "{ready}"
    );
    let reason = runtime.block_on(async {
        reload_socket::open(server.reloader.clone());
        tokio::spawn(systemd::notify_when_ready(
            server.shared.status.clone(),
            server.reloader.clone(),
            require_directory,
        ));
        signals.wait_for_stop(&server).await
    });
    let timeout = server.reloader.drain_timeout();
    tracing::info!(reason, timeout_seconds = timeout.as_secs(), "draining");
    let status = server.shared.status.clone();
    let clean = server.drain(timeout);
    tracing::info!(clean, "stopped");
    match status.state_file() {
        Some(StateFileReport { path, write_error: Some(error), unread: _ }) => {
            Err(RunError::StaleStateFile { path, error })
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the number of workers if the command line does not set it: one for each core.
pub(crate) fn default_workers() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// The handled signals. One that arrives before [`Signals::wait_for_stop`] is kept.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
        })
    }

    async fn wait_for_stop(&mut self, server: &Server) -> &'static str {
        loop {
            tokio::select! {
                _ = self.terminate.recv() => return "SIGTERM",
                _ = self.interrupt.recv() => return "SIGINT",
                () = server.shared.retirement.is_due() => return "limits.retireAfterSessions",
                _ = self.hangup.recv() => server.reloader.reload().await,
            }
        }
    }
}
