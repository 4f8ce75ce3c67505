//! Ends the process after a number of client connections (`limits.retireAfterSessions`).

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

/// Counts the client connections of the process.
#[derive(Debug)]
pub struct Retirement {
    accepted: AtomicU64,
    due: Notify,
    /// A random number between 0 and 1. Proxies behind one load balancer get about equally many connections, and
    /// without it they would all retire at the same time.
    jitter: f64,
}

impl Retirement {
    /// Creates a counter. `jitter` is a random number between 0 and 1.
    pub fn new(jitter: f64) -> Self {
        Self { accepted: AtomicU64::new(0), due: Notify::new(), jitter }
    }

    /// Counts a connection. The process retires after `limit` of them plus up to a tenth; zero means never.
    pub fn count(&self, limit: u32) {
        let accepted = self.accepted.fetch_add(1, Ordering::Relaxed) + 1;
        let extra = (f64::from(limit) / 10.0 * self.jitter) as u64;
        if limit > 0 && accepted >= u64::from(limit) + extra {
            self.due.notify_one();
        }
    }

    /// Waits until the process has to retire.
    pub async fn is_due(&self) {
        self.due.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_process_exits_after_the_configured_number_of_client_connections_plus_up_to_a_tenth() {
        let retirement = Retirement::new(0.5);
        let is_due = async || tokio::time::timeout(Duration::from_millis(1), retirement.is_due()).await.is_ok();
        for _ in 0..104 {
            retirement.count(100);
        }
        assert!(!is_due().await);
        retirement.count(0);
        assert!(!is_due().await, "no limit");
        retirement.count(100);
        assert!(is_due().await);
    }
}
