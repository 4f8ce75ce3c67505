//! The rules for a bind that the directory is slow to answer, and for the binds that wait behind it.

use super::lockout::LockedStage;
use super::{Flow, FlowContext, Forwarded, Stage};
use crate::decision::account_lock::AccountLock;
use crate::decision::step::{Driver, Output, Step};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, RecordKey, ServerTag, Validity};
use crate::store::{BindCache, Conclusion, Outcome};
use crate::time::Tick;

#[derive(Clone, Copy)]
pub(super) struct UnansweredFailure {
    record_key: RecordKey,
    attempt: FailedAttempt,
    at: Tick,
}

impl Flow {
    /// Lets the next identical bind go to the directory, at any member. This flow still records its own answer.
    pub fn release_waiters<W>(&mut self, cache: &BindCache<W>, now: Tick, out: &mut Output<W>) {
        if let Some(lease) = &mut self.lease {
            out.add(cache.conclude(lease.split_off_waiters(), Conclusion::Fault, now));
        }
    }

    /// Counts an overdue bind toward the failure budget until it is answered. Returns true if it then no longer needs
    /// the account's mutex. If it kept the mutex, one lost typo would hold up the correct password for minutes.
    pub fn count_as_failure<W>(&mut self, cache: &BindCache<W>, out: &mut Output<W>) -> bool {
        let Stage::Sent(sent) = &self.stage else { return false };
        let Some(failure) = self.unanswered_failure(sent, cache) else { return false };
        out.effects.extend(cache.add_event(failure.record_key, EventKind::Failed(failure.attempt), failure.at));
        self.counted_in_advance = Some(Box::new(failure));
        true
    }

    /// Undoes [`Self::count_as_failure`].
    pub fn stop_counting_as_failure<W>(&mut self, cache: &BindCache<W>, out: &mut Output<W>) {
        if let Some(failure) = self.counted_in_advance.take() {
            let uncounted = EventKind::Failed(FailedAttempt { spent: 0, ..failure.attempt });
            out.effects.extend(cache.add_event(failure.record_key, uncounted, failure.at.next()));
        }
    }

    /// Returns the failure that stands for this bind in soft lockout's failure budget while it has no answer. The
    /// password may be correct, so the failure has a tag that no password has.
    fn unanswered_failure<W>(&self, sent: &Forwarded, cache: &BindCache<W>) -> Option<UnansweredFailure> {
        self.protection.enforced_soft_lockout()?;
        let (spent, (record_key, password)) = sent.spent.zip(self.admission.record_key)?;
        if self.is_at_lockout() || cache.record(record_key).last_success() > Some(sent.at) {
            return None;
        }
        let presented = PresentedPassword {
            password: password.unrecognizable().current,
            source: self.source.tag(),
            version: sent.state().map(|state| state.password_version),
            is_stale: sent.is_stale,
        };
        let attempt = FailedAttempt {
            presented,
            validity: Validity::ThisNameOnly,
            until: sent.at,
            level: 0,
            spent: spent.saturating_add(1),
            shown_by: Some(ServerTag::UNANSWERED),
        };
        Some(UnansweredFailure { record_key, attempt, at: sent.at })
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
            && self.is_at_lockout();
        !is_optional && !self.admission.judgment.is_good()
    }

    /// Returns true if the bind has not been sent, and the current account read decides whether it will be.
    pub fn is_reading_before_send(&self) -> bool {
        matches!(self.stage, Stage::ReadingBefore | Stage::AtLockout(LockedStage::Reading))
    }
}

impl<D: Driver> FlowContext<'_, D> {
    /// Counts a bind that got no answer toward the failure budget. A password backend that hangs may reject all such
    /// guesses when it recovers, and together they would lock the account.
    pub(super) fn on_gave_up(&mut self, sent: &Forwarded) -> Step<D::Ticket> {
        if let Some(UnansweredFailure { record_key, attempt, at: _ }) = self.flow.unanswered_failure(sent, self.cache) {
            self.add_event(record_key, EventKind::Failed(attempt), self.now);
        }
        self.learn(sent, Outcome::Fault, None)
    }
}
