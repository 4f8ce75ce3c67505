//! The admin port: health checks, metrics and the JSON API over HTTP.
//!
//! The API gets its answers through [`AdminApi`], so the HTTP code does not depend on the cache or the upstreams.

pub mod answers;
pub mod api;
pub(crate) mod auth;
pub(crate) mod connections;
pub mod finding;
mod flush_body;
mod named_entries;
pub mod pod_status;
mod query;
pub mod reach;
mod routes;
mod search_explanation;
pub mod text;
pub(crate) mod words;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use arc_swap::ArcSwapOption;

pub use api::AdminApi;
pub use connections::LAST_ANSWERS;
pub use pod_status::PodStatus;

use self::connections::Site;
use crate::clock::Clock;
use crate::config::AdminToken;
use crate::metrics::Metrics;
use crate::net::dual_stack::tcp_socket;
use crate::status::Status;

/// Length of the kernel's queue of connections that wait to be accepted. When it is full, the kernel drops a health
/// probe's SYN, and the retry after one second comes too late.
const BACKLOG: i32 = 4_096;

/// The bearer token of the API, replaced by a reload. Without a token the API answers only on loopback.
pub type SharedToken = Arc<ArcSwapOption<AdminToken>>;

/// Everything that the admin port's handlers need.
#[derive(Clone)]
pub struct AdminState {
    pub status: Arc<Status>,
    pub metrics: Arc<Metrics>,
    pub api: Arc<dyn AdminApi>,
    pub token: SharedToken,
    /// The clock of the heartbeats.
    pub clock: Clock,
}

#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// `field` is the one in the configuration that has the address.
    #[error("{field}: cannot listen on {address}: {source}; {}", remedy(source))]
    Listen { field: &'static str, address: SocketAddr, source: std::io::Error },
}

/// Serves the admin port until `shutdown` completes. The listener is closed when this returns.
pub async fn serve(listener: tokio::net::TcpListener, state: AdminState, shutdown: impl Future) {
    let site = Site {
        name: "admin port",
        clock: state.clock,
        router: routes::router(state),
        tls: Arc::new(|| None),
        too_slow: routes::too_slow,
    };
    connections::serve(listener, site, shutdown).await;
}

/// Binds an address for HTTP, which `field` of the configuration has, and listens on it.
pub fn listen(field: &'static str, address: SocketAddr) -> Result<TcpListener, AdminError> {
    try_listen(address).map_err(|source| AdminError::Listen { field, address, source })
}

fn try_listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let (socket, address) = tcp_socket(address)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

fn remedy(fault: &std::io::Error) -> &'static str {
    match fault.kind() {
        std::io::ErrorKind::AddrInUse => "stop the process that has this port, or write another one",
        std::io::ErrorKind::AddrNotAvailable => "write an address of this host, or 0.0.0.0 or [::] for all of them",
        std::io::ErrorKind::PermissionDenied => "write a port above 1023, or give the process CAP_NET_BIND_SERVICE",
        _ => "write another address",
    }
}
