//! What the proxy and the operator do alike as processes: they write a log, and listen on ports.

pub mod dual_stack;
pub mod http_port;
pub mod logging;
