//! Distinguishes a client that cannot begin TLS from a health check.
//!
//! If Apache cannot read its file of trusted certificates, it connects to the LDAPS port and closes without a byte,
//! exactly as a TCP health check does. But it tries four times in a row (`LDAPRetries`), whereas a check waits for its
//! next interval.

use std::time::Duration;

use bindproxy_core::store::Source;
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

use super::throttles::Client;

const ATTEMPTS: u32 = 4;
const WITHIN: Duration = Duration::from_millis(500);

/// The latest series of connections from one address to one listener that closed without sending a byte.
pub(super) struct Retries(Mutex<Option<Run>>);

struct Run {
    source: Source,
    listener: String,
    began: ProcessTick,
    attempts: u32,
}

impl Retries {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// Notes a connection that has ended without a byte, and returns whether its client is retrying.
    pub(super) fn note(&self, Client { source, listener, now }: Client<'_>) -> bool {
        match &mut *self.0.lock() {
            Some(run) if run.source == source && run.listener == listener && now.since(run.began) <= WITHIN => {
                run.attempts = run.attempts.saturating_add(1);
                run.attempts >= ATTEMPTS
            }
            latest => {
                *latest = Some(Run { source, listener: listener.to_owned(), began: now, attempts: 1 });
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    fn is_retrying(connections: [(u8, &str, u64); 4]) -> bool {
        let retries = Retries::new();
        connections.into_iter().any(|(host, listener, at)| {
            retries.note(Client { source: IpAddr::from([10, 0, 0, host]).into(), listener, now: ProcessTick(at) })
        })
    }

    #[test]
    fn tcp_health_checks_are_not_mistaken_for_a_client_that_retries_after_failing_to_start_tls() {
        assert!(is_retrying([0, 1, 2, 3].map(|at| (1, "ldaps", at))));
        assert!(!is_retrying([0, 200, 400, 600].map(|at| (1, "ldaps", at))));
        assert!(!is_retrying([1, 2, 3, 4].map(|host| (host, "ldaps", 0))));
        assert!(!is_retrying(["a", "b", "c", "d"].map(|listener| (1, listener, 0))));
    }
}
