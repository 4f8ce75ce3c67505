//! Divides the time of a drain into its parts. Pure.
//!
//! Kubernetes kills the process some time after it asked for the drain, so all parts together, including those after
//! the last client, must fit into `drain.timeoutSeconds`.

use std::time::Duration;

use crate::admin::LAST_ANSWERS;

/// Time for the other members to receive what this one learned, before clients are sent to them.
const HAND_OVER: Duration = Duration::from_secs(1);
/// Time for sessions to send a notice of disconnection after the clients' deadline.
const NOTICE_TIME: Duration = Duration::from_millis(1_200);
/// Time for the other members to receive the remaining cache updates and the announcement that this member leaves.
const LEAVE_TIME: Duration = Duration::from_secs(2);
/// The longest time for handing the statistics over to another member. This step gets only the time that the other
/// parts of the drain have not used.
pub(super) const STATISTICS_TIME: Duration = Duration::from_secs(8);

/// The longest time that each part of a drain may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DrainTimes {
    /// From the start of the drain until the other members have received what was learned so far.
    pub hand_over: Duration,
    /// From the start of the drain until outstanding requests are cut off.
    pub clients: Duration,
    /// The time after the clients' deadline, for sending notices of disconnection.
    pub notices: Duration,
    /// The time after the notices of disconnection, for leaving the cluster.
    pub goodbye: Duration,
}

impl DrainTimes {
    /// Divides `timeout`. Clients get at least half of it.
    pub(super) fn of(timeout: Duration, in_cluster: bool) -> Self {
        let goodbye = if in_cluster { LEAVE_TIME } else { Duration::ZERO };
        let after_clients = NOTICE_TIME + goodbye + LAST_ANSWERS;
        let share = (timeout.as_secs_f64() / 2.0 / after_clients.as_secs_f64()).min(1.0);
        Self {
            hand_over: if in_cluster { HAND_OVER.min(timeout / 4) } else { Duration::ZERO },
            clients: timeout.saturating_sub(after_clients.mul_f64(share)),
            notices: NOTICE_TIME.mul_f64(share),
            goodbye: goodbye.mul_f64(share),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_phases_of_a_graceful_shutdown_fit_into_the_drain_timeout() {
        for timeout in [0, 1, 2, 5, 8, 25, 600].map(Duration::from_secs) {
            for in_cluster in [false, true] {
                let DrainTimes { hand_over, clients, notices, goodbye } = DrainTimes::of(timeout, in_cluster);
                assert!(clients + notices + goodbye <= timeout, "{timeout:?}");
                assert!(clients >= timeout / 2 && hand_over <= clients, "{timeout:?}: {clients:?}");
            }
        }
        let usual = DrainTimes::of(Duration::from_secs(25), true);
        assert_eq!((usual.clients, usual.goodbye), (Duration::from_millis(20_800), LEAVE_TIME));
    }
}
