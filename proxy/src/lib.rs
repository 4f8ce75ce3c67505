//! bindproxy: an LDAP proxy that answers repeated failed binds itself, so that a stale password cannot lock its user's
//! account.
//!
//! A bind passes the layers in this order:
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
//!
//! # Layers
//!
//! A module may import only the modules on the same line or lower:
//!
//! ```text
//! cli/  demo/                commands
//! server/                    startup, reloading, and draining
//! listener/  status_page/  audit/
//! session/   admin/          one LDAP client; the API
//! relay/                     one client of another protocol
//! worker/                    one event loop and one generation of the settings
//! statistics/                report data that members exchange, and hand over when they leave
//! gate/                      executes the core's decision about a bind: waits, metrics, and logs
//! cluster/                   connections to other members
//! upstream/                  all directory servers: balancing, health checks, and pools
//! service_account/           logs in as the service account, and reads accounts and policies
//! directory_server/          one server: its state and a connection to it; the failover planner
//! access_log/                operation records and their queues to the writer in audit/
//! search_cache/              locking and metrics for the search cache
//! config/                    loads the configured keys and certificates
//! refusal/                   every rejection by the proxy's own rules, with its log message
//! net/  tls/  metrics/       sockets and name resolution; certificates
//! clock.rs  status.rs
//! bypass.rs                  the emergency bypass
//! spent_tokens.rs            sign-outs and sent forms of the status page
//! saves.rs                   lets a command wait until its change is on the disk
//! readiness.rs               decides whether a new member is kept unready
//! ```
//!
//! # Where to find a feature
//!
//! * **Shadow mode** is in `gate/bind_outcome.rs`.
//! * **Failover:** `upstream/check/` checks the servers, `directory_server/planner.rs` publishes the plan, and
//!   `session/follow_server.rs` moves the sessions. `directory_server/endpoint/suffixes.rs` detects servers that belong
//!   to different directories.
//! * **Outages:** `listener/when_down.rs` closes the TCP ports, and `directory_server/reachability.rs` lets sessions
//!   wait for that before they disconnect their clients.
//! * **Changes of servers:** `server/new_servers.rs` checks the new servers before a reload applies them, and
//!   `server/reload/renewal.rs` decides which files wait with the change. `upstream/removed_servers.rs` marks the
//!   routes that clients must leave, and `upstream/succession.rs` recognizes a server that a reload only renames.
//!   `service_account/server_change.rs` decides whether the service account's password gets a new attempt.
//!   `directory_server/endpoint/probation.rs` withdraws the failures of a removed server that never authenticated a
//!   user.
//! * **High latency:** `directory_server/endpoint/distance.rs` detects a distant server or a slow password hash, and
//!   `upstream/pool/readers.rs` then binds the service account in advance.
//! * **Problematic responses:** `directory_server/endpoint/answer_fault.rs` classifies the responses that cause logins
//!   to fail or leave them unprotected, and `admin/logins.rs` reports them.
//! * **State files:** `server/state_file/` reads and writes them. `admin/answers/saving.rs` waits until every member
//!   has saved a flush or a bypass.
//! * **Statistics** are not replicated. Each failed bind is recorded on one member, and a query sums the tables of all
//!   members. A departing member transfers its tables to another (`statistics/hand_over.rs`).
//! * **Access log:** `access_log/pending.rs` logs an operation when its record is dropped, so no code path can omit an
//!   operation or log it twice.
//! * **`bindproxy init`** (`cli/init/`) inspects the directory with the code of `check --connect`, and writes its files
//!   only after every check has passed.
//! * **File decoding:** `text_file.rs` in the configuration crate is the only decoder for text files, and `tls/file.rs`
//!   is the only one for certificates and keys.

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
