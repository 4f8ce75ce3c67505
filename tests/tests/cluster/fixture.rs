//! The directory that all clusters of this suite stand in front of.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

use bindproxy_directory::{Directory, Entry, Options, RunningDirectory};
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::PATIENCE;

/// This timeout only catches hangs. A cluster normally takes up to ten seconds to join, to notice a silent member, or
/// to dial again.
pub(crate) const SOON: Duration = PATIENCE.saturating_add(Duration::from_secs(10));
/// The longest that a proxy delays the answer to a write while it waits for another member to acknowledge the write.
pub(crate) const HELD: Duration = Duration::from_millis(50);
/// Fields of `upstreamPolicy` with which no request ends by a timeout while a test holds its answer.
pub(crate) const PATIENT: &str = "requestTimeoutSeconds: 60";

/// The shared slapd. Each test uses its own users.
pub(crate) fn slapd() -> &'static Slapd {
    static SLAPD: OnceLock<Slapd> = OnceLock::new();
    SLAPD.get_or_init(own_slapd)
}

/// Starts a slapd for one test, which may freeze it.
pub(crate) fn own_slapd() -> Slapd {
    Slapd::start(&Settings { listens_everywhere: true, ..Settings::default() })
}

/// A cluster of the given number of pods in front of [`slapd`].
pub(crate) fn plan(pods: usize) -> Plan {
    Plan::new(pods, slapd().endpoint().socket_address())
}

/// Like [`plan`], for tests that count attempts made before the pods have learned of each other's failures.
///
/// The coordination modes `Lease` and `Strict` ask the coordinating member in the same way. But `Lease` forwards the
/// bind without its permission after 100 ms, and on a busy machine its answer is occasionally that late.
pub(crate) fn strict_plan(pods: usize) -> Plan {
    plan(pods).coordination("Strict")
}

/// A scripted directory that pods can reach, with the given number of users (see [`dn`]).
pub(crate) fn scripted_directory(users: usize) -> RunningDirectory {
    let entries = (0..users).map(|number| Entry::person(&format!("u{number}"), "A user", "right")).collect();
    let options = Options { listen: SocketAddr::from(([0, 0, 0, 0], 0)), entries, ..Options::default() };
    Directory::start_on_thread(options).expect("start the scripted directory")
}

/// Returns the name of a user of [`scripted_directory`].
pub(crate) fn dn(number: usize) -> String {
    format!("uid=u{number},ou=people,dc=example,dc=org")
}
