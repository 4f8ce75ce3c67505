//! Moves a client that needs to write from a read-only standby back to the primary.
//!
//! An application that opens its connection pool while the primary pauses ends up at the standby. The proxy keeps no
//! password, so it cannot move a logged-in client. Every write would get a referral until the application reconnects,
//! which it may not do for days. So the proxy disconnects it once the primary is back.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::Session;
use crate::codec::{code, op};
use crate::upstream::attachment::Attachment;
use crate::worker::sessions::Phase;

/// How long the client must be idle before it is disconnected. It may be following the referral on a second connection,
/// and would fail that write if its first connection closed meanwhile.
const IDLE_BEFORE_CLOSE: Duration = Duration::from_secs(1);
/// A client that is never idle for that long is disconnected between two requests after this time.
const MAX_WAIT_FOR_IDLE: Duration = Duration::from_secs(5);

impl Session {
    /// Starts the fail-back if a standby has refused a write, with a referral or `unwillingToPerform` (53).
    pub(super) fn note_failed_request(&self, request: u8, result: u32) {
        // Extended operations count as writes here, because those that a standby rejects are password changes and
        // transactions.
        let is_write = matches!(
            request,
            op::ADD_REQUEST | op::MODIFY_REQUEST | op::DELETE_REQUEST | op::MODIFY_DN_REQUEST | op::EXTENDED_REQUEST
        );
        if is_write && matches!(result, code::REFERRAL | code::UNWILLING_TO_PERFORM) && self.may_get_better_server() {
            self.worker.pool.routing.report_refused_write();
            self.handle.start_failing_back(self.worker.now());
        }
    }

    /// Returns true if the client should be disconnected now, so that its next connection goes to the better server.
    pub(super) fn is_due_to_fail_back(&self, now: ProcessTick) -> bool {
        let Some(since) = self.handle.failing_back_since() else { return false };
        if !self.has_better_server() {
            self.handle.stop_failing_back();
            // The primary is still unavailable. Keep watching, so that the client leaves as soon as the primary is
            // back, and not only after another of its writes has failed.
            if self.may_get_better_server() {
                self.handle.start_failing_back(now);
            }
            return false;
        }
        let is_idle = matches!(self.phase(), Phase::Idle | Phase::IdleAttached | Phase::Continuing);
        let has_paused = self.handle.quiet_for(now).min(now.since(since)) >= IDLE_BEFORE_CLOSE;
        is_idle && !self.link.is_paging() && (has_paused || now.since(since) >= MAX_WAIT_FOR_IDLE)
    }

    fn may_get_better_server(&self) -> bool {
        let is_standby =
            |it: &Attachment| self.worker.with_settings(|settings| settings.targets.is_standby(it.target()));
        self.link.attached().is_some_and(is_standby) || self.has_better_server()
    }

    /// Returns true if a new connection would go to a better server than that of the session's connection.
    pub(super) fn has_better_server(&self) -> bool {
        self.link.attached().is_some_and(|attached| {
            self.worker
                .with_settings(|settings| settings.targets.has_better_than(attached.target(), attached.address()))
        })
    }
}
