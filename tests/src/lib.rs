//! Harness for the end-to-end suites: real directories, the real `bindproxy` binary and a client
//! that can send any bytes.
//!
//! Every server runs in a temporary directory on free ports, and is started once for each test binary. The [`reaper`]
//! kills it when that binary ends, however it ends. Tests judge the proxy by what the directory itself has counted
//! ([`test_directory`]), not by the proxy's own metrics.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "the harness fails a test by panicking with a message"
)]

pub mod active_directory;
pub mod browser;
pub mod conversation;
pub mod coverage;
pub mod crowd;
pub mod dashboard;
pub mod differential;
pub mod directory_server_389;
pub mod domain;
pub mod fetched;
pub mod free_ipa;
pub mod front;
pub mod group;
pub mod guessing;
pub mod hold;
pub mod idle;
pub mod init;
#[cfg(feature = "kubernetes")]
pub mod kubernetes;
pub mod lab;
pub mod odd_certificates;
pub mod opendj;
pub mod packages;
pub mod pod_targets;
pub mod pool;
pub mod process;
pub mod programs;
pub mod prometheus;
pub mod proxy;
pub mod reading;
pub mod releases;
pub mod remote;
pub mod samba;
pub mod saslauthd;
pub mod slapd;
mod slapd_tls;
pub mod spray;
pub mod stale_device;
pub mod test_directory;
pub mod two_directories;
pub mod unlocking;

pub use bindproxy_testkit::{
    ber, certificates, cluster, environment, forwarder, ldap, open_files, ports, probes, reaper, request, saved,
    scrape, scratch, socket, wait,
};
