//! Drains the proxy and stops it.

use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::Server;
use super::drain_times::{DrainTimes, STATISTICS_TIME};
use crate::worker::Order;

const DRAIN_POLL: Duration = Duration::from_millis(20);
const SHORT_POLL: Duration = Duration::from_millis(2);

impl Server {
    /// Drains the process within `timeout`: reports "not ready", closes the listeners, sends everything that was
    /// learned to the other members, disconnects idle clients, waits for outstanding requests, and leaves the cluster.
    /// The admin port answers until the end.
    ///
    /// Blocks until all threads have ended. Returns `false` if the deadline cut off a client.
    pub fn drain(mut self, timeout: Duration) -> bool {
        self.shared.status.set_draining();
        self.shared.metrics.draining(true);
        self.shared.order_all(&Order::StopAccepting);
        let times = DrainTimes::of(timeout, self.shared.gate.cluster().is_some());
        let deadline = self.shared.clock.now().after(times.clients);
        // Send the cached failures to the other members before clients are disconnected. The clients reconnect to those
        // members, which would otherwise forward failed binds that only this member has cached.
        self.hand_over(times.hand_over);
        while self.shared.has_open_listener() && self.shared.clock.now() < deadline {
            std::thread::sleep(SHORT_POLL);
        }
        self.shared.order_all(&Order::Drain);
        while self.open_sessions() > 0 && self.shared.clock.now() < deadline {
            std::thread::sleep(DRAIN_POLL);
        }
        let clean = self.open_sessions() == 0;
        if !clean {
            tracing::warn!(sessions = self.open_sessions(), "drain timeout reached, closing the remaining connections");
            self.shared.order_all(&Order::Close);
            let deadline = self.shared.clock.now().after(times.notices);
            while self.open_sessions() > 0 && self.shared.clock.now() < deadline {
                std::thread::sleep(DRAIN_POLL);
            }
        }
        self.leave_cluster(times.goodbye, deadline.after(times.notices + times.goodbye));
        self.shared.order_all(&Order::Stop);
        // The workers end first, so that the access log gets the operations that their end cuts off.
        self.workers.into_iter().for_each(join);
        drop(self.stop_control.take());
        join(self.control_thread);
        for path in &self.sockets {
            // The file may be gone already.
            let _ = std::fs::remove_file(path);
        }
        clean
    }

    /// Waits until the other members have received everything that this one learned so far, at most for `limit`.
    fn hand_over(&self, limit: Duration) {
        let Some(cluster) = self.shared.gate.cluster() else { return };
        wait_for(async {
            let gathered = cluster.gather(None, limit).await;
            tracing::info!(others = gathered.answers.len(), missing = ?gathered.missing, "handed over to the other members");
        });
    }

    /// Sends the other members what they have not received yet and announces the departure, at most for `limit`. The
    /// statistics protect no account, so they come last, and get what is left until the `end` of the drain.
    fn leave_cluster(&mut self, limit: Duration, end: ProcessTick) {
        let Some(cluster) = self.shared.gate.cluster() else { return };
        cluster.leave();
        let deadline = self.shared.clock.now().after(limit);
        while !cluster.has_left() && self.shared.clock.now() < deadline {
            std::thread::sleep(SHORT_POLL);
        }
        if !cluster.has_left() {
            tracing::warn!("some members did not receive all updates in time; they will synchronize with each other");
        }
        wait_for(self.shared.statistics.hand_over(self.shared.clock.now().until(end).min(STATISTICS_TIME)));
        cluster.stop();
        if self.cluster_thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the cluster thread panicked");
        }
    }

    fn open_sessions(&self) -> u32 {
        self.shared.workers.get().into_iter().flatten().map(|worker| worker.sessions.load(Ordering::Relaxed)).sum()
    }
}

/// Needs a thread of its own, because the caller may already run inside an event loop.
fn wait_for(hand_over: impl Future<Output = ()> + Send) {
    let run = || {
        if let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_time().build() {
            runtime.block_on(hand_over);
        }
    };
    std::thread::scope(|scope| {
        if let Err(error) = std::thread::Builder::new().name("hand-over".to_owned()).spawn_scoped(scope, run) {
            tracing::error!(%error, "cannot start the handover thread; the other members will synchronize later");
        }
    });
}

fn join(event_loop: JoinHandle<()>) {
    if event_loop.join().is_err() {
        tracing::error!("an event loop panicked");
    }
}
