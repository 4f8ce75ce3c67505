//! The rules for a bind that the directory is slow to answer, and for the binds that wait behind it.

use super::{Flow, FlowContext, Forwarded, Stage};
use crate::decision::account_lock::AccountLock;
use crate::decision::step::{Driver, Output, Step};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, ServerTag, Validity};
use crate::store::{BindCache, Conclusion, Outcome};
use crate::time::Tick;

impl Flow {
    /// Lets the next identical bind go to the directory, at any member. This flow still records its own answer.
    pub fn release_waiters<W>(&mut self, cache: &BindCache<W>, now: Tick, out: &mut Output<W>) {
        if let Some(lease) = &mut self.lease {
            out.add(cache.conclude(lease.split_off_waiters(), Conclusion::Fault, now));
        }
    }

    /// Returns true if the bind was sent with a known-good password, and other binds may be treated differently for
    /// that. They may not while the account could be locked, or their timing would reveal the password.
    pub fn is_known_good<W>(&self, cache: &BindCache<W>) -> bool {
        if self.protection.reads_accounts() {
            self.admission.judgment.is_good()
        } else {
            self.admission.is_last_good && !self.may_be_locked_in(cache)
        }
    }

    /// Returns true if a bind that does not get the account's mutex may add a failure that the mutex would prevent. Any
    /// other bind loses nothing by giving up early.
    pub fn depends_on_lock(&self) -> bool {
        // Without soft lockout, the account's mutex only serializes old passwords during a lockout.
        let is_optional = matches!(self.admission.lock, Some(AccountLock::Budget(_)))
            && self.protection.enforced_soft_lockout().is_none()
            && self.admission.is_locked_out;
        !is_optional && !self.admission.judgment.is_good()
    }

    /// Returns true if the bind has not been sent, and the current account read decides whether it will be.
    pub fn is_reading_before_send(&self) -> bool {
        matches!(self.stage, Stage::ReadingBefore)
    }
}

impl<D: Driver> FlowContext<'_, D> {
    /// Counts a bind that got no answer toward the failure budget. A password backend that hangs may reject all such
    /// guesses when it recovers, and together they would lock the account.
    ///
    /// The password may be correct, so the failure is recorded under a tag that no password has.
    pub(super) fn on_gave_up(&mut self, sent: &Forwarded) -> Step<D::Ticket> {
        if let Some(spent) = sent.spent
            && let Some((record_key, password)) = self.flow.admission.record_key
            && !self.flow.admission.is_locked_out
            && self.cache.record(record_key).last_success() <= Some(sent.at)
        {
            let presented = PresentedPassword {
                password: password.unrecognizable().current,
                source: self.flow.source.tag(),
                version: sent.state().map(|state| state.password_version),
                is_stale: sent.is_stale,
            };
            let failed = FailedAttempt {
                presented,
                validity: Validity::ThisNameOnly,
                until: self.now,
                level: 0,
                spent: spent.saturating_add(1),
                shown_by: Some(ServerTag::UNANSWERED),
            };
            self.add_event(record_key, EventKind::Failed(failed), self.now);
        }
        self.learn(sent, Outcome::Fault, None)
    }
}
