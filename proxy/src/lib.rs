//! bindproxy: an LDAP proxy that answers repeated failed binds itself, so that a stale password cannot lock its user's
//! account.
//!
//! Modules only import from the layers below them. A bind passes the layers in this order:
//!
//! ```text
//! client → listener  accept, admit, PROXY header, TLS
//!        → session   read the request
//!        → gate      may it go to a directory?
//!        → cluster   ask the coordinating member
//!        → upstream  send it
//!        → gate      learn from the answer
//!        → session   answer
//! ```
//!
//! A listener with `relay` passes its connections on to other servers and skips the layers below `listener`.
//!
//! [`server`] connects the layers. The decisions are in [`bindproxy_core`].

mod access_log;
pub mod admin;
mod audit;
pub mod bypass;
pub mod cli;
pub mod clock;
pub mod cluster;
pub mod config;
pub mod demo;
pub mod directory_server;
pub mod gate;
pub mod listener;
mod log_throttle;
mod logged_name;
pub mod metrics;
mod net;
mod random;
pub mod readiness;
mod refusal;
mod relay;
pub mod saves;
pub mod search_cache;
pub mod server;
mod service_account;
mod session;
pub mod spent_tokens;
mod statistics;
pub mod status;
pub mod status_page;
pub mod tls;
pub mod upstream;
pub mod worker;

pub use bindproxy_codec as codec;
pub use net::proxy_protocol;
