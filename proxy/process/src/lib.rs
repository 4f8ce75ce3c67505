//! Process infrastructure shared by the proxy and the operator: reading the environment, logging, and listening on
//! ports.

pub mod core_dumps;
pub mod dual_stack;
pub mod environment;
pub mod http_port;
pub mod journal;
pub mod logging;
