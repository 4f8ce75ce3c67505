//! The admin port: health checks, metrics and the JSON API over HTTP.
//!
//! The API gets its answers through [`AdminApi`], so the HTTP code does not depend on the cache or the upstreams.

pub mod answers;
pub mod api;
mod audit_warning;
pub(crate) mod auth;
pub(crate) mod cache_only;
pub(crate) mod connections;
pub mod connectivity;
pub mod flush_body;
mod guesses;
pub(crate) mod local_user;
pub(crate) mod logins;
mod named_entries;
pub(crate) mod omitted_suffixes;
mod own_certificates;
pub mod query;
mod remote_clients;
mod routes;
pub mod search_explanation;

use std::sync::Arc;

pub use api::{AdminApi, Reload, Requester};
use arc_swap::ArcSwapOption;
pub use connections::LAST_ANSWERS;

use self::connections::Site;
use crate::clock::Clock;
use crate::config::AdminToken;
use crate::metrics::Metrics;
use crate::status::Status;

/// The bearer token of the API, replaced by a reload. Without a token the API answers only root and the proxy's own
/// user, on loopback.
pub type SharedToken = Arc<ArcSwapOption<AdminToken>>;

/// Everything that the admin port's handlers need.
#[derive(Clone)]
pub struct AdminState {
    pub status: Arc<Status>,
    pub metrics: Arc<Metrics>,
    pub api: Arc<dyn AdminApi>,
    pub reloader: Arc<dyn Reload>,
    pub token: SharedToken,
    pub loopback_token: Option<Arc<AdminToken>>,
    /// The clock by which the heartbeats of the event loops are measured.
    pub clock: Clock,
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
