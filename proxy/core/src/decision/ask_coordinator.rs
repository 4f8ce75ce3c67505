//! Asks for a lease (permission from the coordinating member) before a bind goes to the directory, so that an incorrect
//! password which arrives at three members at once fails once and not three times.
//!
//! The *coordinator* is the member that grants the leases for a name (see [`crate::cluster::coordinators`]). The rules are
//! pure, so that sessions and the simulation share them.

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::event::Permission;
use crate::store::Verdict;
use crate::time::ProcessTick;

/// Time limit for a coordinator's first reply under `coordination: Lease`. After that, the next coordinator is asked,
/// and then the directory. The limit is many times longer than a round trip within one site.
pub const LEASE_DEADLINE: Duration = Duration::from_millis(100);
/// Time limit for reaching the coordinator of a name under `coordination: Strict`.
pub(crate) const STRICT_DEADLINE: Duration = Duration::from_secs(2);
/// The pause before asking again, when a coordinator cannot decide yet or a directory has not counted a failure yet.
pub const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The state of one attempt that asks the coordinator of its name.
#[derive(Clone, Debug)]
pub struct AskCoordinator {
    strict: bool,
    give_up_at: ProcessTick,
    first_reply_by: ProcessTick,
    told_to_wait: bool,
    one_was_silent: bool,
}

/// The next step of an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AskCoordinatorStep {
    /// Ask the current coordinator.
    Ask,
    /// Ask the current coordinator after a pause.
    AskAfter(Duration),
    /// Wait for a reply until [`AskCoordinator::due`].
    Await,
    /// Done.
    Decided(CoordinatorAnswer, LeaseResult),
}

/// How the request for a lease has ended, for the metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LeaseResult {
    /// The coordinator granted the lease immediately.
    Granted,
    /// The coordinator granted the lease after an identical bind had finished.
    Waited,
    /// The coordinator already had the directory's response for this name and password.
    Verdict,
    /// The bind was forwarded without a lease, because no coordinator could answer in time.
    Unleased,
    /// The bind was rejected with busy (51) under `coordination: Strict`.
    Busy,
}

/// What the bind does after the coordinator's last reply, or after a timeout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CoordinatorAnswer {
    /// Ask the directory.
    Go,
    /// Answer with the directory's response to an identical bind.
    Verdict(Arc<Verdict>),
    /// Reject the bind, because `Strict` does not allow it without a coordinator.
    Busy,
    /// Reject the bind, because an identical attempt has outlasted the time limit.
    TimedOut,
}

impl AskCoordinator {
    /// Starts an attempt that ends after `limit`. The first step is [`AskCoordinatorStep::Ask`].
    pub fn new(strict: bool, now: ProcessTick, limit: Duration) -> Self {
        let give_up_at = now.after(limit);
        let mut attempt = Self { strict, give_up_at, first_reply_by: now, told_to_wait: false, one_was_silent: false };
        attempt.start_over(now);
        attempt
    }

    fn start_over(&mut self, now: ProcessTick) -> AskCoordinatorStep {
        self.told_to_wait = false;
        self.first_reply_by = now.after(if self.strict { STRICT_DEADLINE } else { LEASE_DEADLINE });
        AskCoordinatorStep::Ask
    }

    /// Returns the time at which [`Self::late`] must be called.
    pub fn due(&self) -> ProcessTick {
        if self.told_to_wait { self.give_up_at } else { self.first_reply_by.min(self.give_up_at) }
    }

    /// Processes the coordinator's reply.
    pub fn told(&mut self, permission: Permission, now: ProcessTick) -> AskCoordinatorStep {
        let result = if self.told_to_wait { LeaseResult::Waited } else { LeaseResult::Granted };
        match permission {
            Permission::Waiting => {
                self.told_to_wait = true;
                AskCoordinatorStep::Await
            }
            Permission::Granted | Permission::Free => AskCoordinatorStep::Decided(CoordinatorAnswer::Go, result),
            Permission::Verdict(verdict) => {
                AskCoordinatorStep::Decided(CoordinatorAnswer::Verdict(verdict), LeaseResult::Verdict)
            }
            // The coordinator disappeared while this attempt waited. All attempts that waited there ask the next
            // coordinator, which lets one of them continue.
            Permission::AskAgain | Permission::Unable if self.told_to_wait => self.start_over(now),
            Permission::AskAgain => AskCoordinatorStep::Ask,
            Permission::Unable if self.strict => AskCoordinatorStep::AskAfter(RETRY_PAUSE),
            Permission::Unable => AskCoordinatorStep::Decided(CoordinatorAnswer::Go, LeaseResult::Unleased),
        }
    }

    /// Handles the timeout when the coordinator has not replied by [`Self::due`].
    pub fn late(&mut self, now: ProcessTick) -> AskCoordinatorStep {
        if now >= self.give_up_at {
            AskCoordinatorStep::Decided(CoordinatorAnswer::TimedOut, LeaseResult::Waited)
        } else if self.strict {
            AskCoordinatorStep::Decided(CoordinatorAnswer::Busy, LeaseResult::Busy)
        } else if self.one_was_silent {
            AskCoordinatorStep::Decided(CoordinatorAnswer::Go, LeaseResult::Unleased)
        } else {
            // The unresponsive coordinator is skipped from now on, so this asks the next one.
            self.one_was_silent = true;
            self.start_over(now)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    #[test]
    fn a_bind_is_forwarded_without_coordination_after_two_coordinators_time_out() {
        let mut attempt = AskCoordinator::new(false, ProcessTick(0), LIMIT);
        assert_eq!(attempt.due(), ProcessTick(100));
        assert_eq!(attempt.late(ProcessTick(100)), AskCoordinatorStep::Ask);
        assert_eq!(attempt.due(), ProcessTick(200));
        assert_eq!(
            attempt.late(ProcessTick(200)),
            AskCoordinatorStep::Decided(CoordinatorAnswer::Go, LeaseResult::Unleased)
        );
    }

    #[test]
    fn a_bind_is_forwarded_without_coordination_if_the_coordinator_cannot_decide() {
        let step = AskCoordinator::new(false, ProcessTick(0), LIMIT).told(Permission::Unable, ProcessTick(1));
        assert_eq!(step, AskCoordinatorStep::Decided(CoordinatorAnswer::Go, LeaseResult::Unleased));
    }

    #[test]
    fn strict_mode_never_proceeds_without_a_coordinator() {
        let mut attempt = AskCoordinator::new(true, ProcessTick(0), LIMIT);
        assert_eq!(attempt.told(Permission::Unable, ProcessTick(1)), AskCoordinatorStep::AskAfter(RETRY_PAUSE));
        assert_eq!(attempt.due(), ProcessTick(2_000));
        assert_eq!(
            attempt.late(ProcessTick(2_000)),
            AskCoordinatorStep::Decided(CoordinatorAnswer::Busy, LeaseResult::Busy)
        );
    }

    #[test]
    fn a_waiting_bind_asks_the_next_coordinating_member_when_the_current_one_disappears() {
        for gone in [Permission::Unable, Permission::AskAgain] {
            let mut attempt = AskCoordinator::new(false, ProcessTick(0), LIMIT);
            assert_eq!(attempt.told(Permission::Waiting, ProcessTick(1)), AskCoordinatorStep::Await);
            assert_eq!(attempt.due(), ProcessTick(10_000));
            assert_eq!(attempt.told(gone, ProcessTick(5_000)), AskCoordinatorStep::Ask);
            assert_eq!(attempt.due(), ProcessTick(5_100));
            assert_eq!(
                attempt.told(Permission::Granted, ProcessTick(5_001)),
                AskCoordinatorStep::Decided(CoordinatorAnswer::Go, LeaseResult::Granted)
            );
        }
    }

    #[test]
    fn the_wait_for_an_identical_bind_ends_with_the_request_timeout() {
        let mut attempt = AskCoordinator::new(false, ProcessTick(0), LIMIT);
        attempt.told(Permission::Waiting, ProcessTick(1));
        assert_eq!(
            attempt.late(ProcessTick(10_000)),
            AskCoordinatorStep::Decided(CoordinatorAnswer::TimedOut, LeaseResult::Waited)
        );
    }
}
