//! What the proxy and the operator do alike as processes: they read their environment, write a log, and listen on ports.

pub mod core_dumps;
pub mod dual_stack;
pub mod environment;
pub mod http_port;
pub mod journal;
pub mod logging;
