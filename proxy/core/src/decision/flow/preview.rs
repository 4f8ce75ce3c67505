//! The soft lockout preview: asks the judge what soft lockout would have done with a bind that is forwarded without it.
//!
//! It uses only the reads that the bind makes anyway, and changes no step.

use std::sync::Arc;

use bindproxy_config::SoftLockout;

use super::events::{Answered, failure_count_after};
use super::{FlowContext, FlowNews};
use crate::account::{AccountState, Lock, TIMESTAMP_ROUNDING};
use crate::decision::accounts::{Found, Read};
use crate::decision::judge::{Evidence, PasswordClass, Ruling, rule};
use crate::decision::step::Driver;
use crate::stats::preview::Previewed;
use crate::store::VerdictClass;
use crate::store::record::{EventKind, RecordKey};

/// What soft lockout, with its default settings, would have done with a bind.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Prediction {
    /// The preview is off, or soft lockout would not have judged the bind either.
    NotNeeded,
    Unjudged,
    /// The name has no account. That matters only if it logs in.
    UnjudgedIfCorrect,
    Forwarded,
    /// `is_exact` is false if soft lockout would have withheld a failure since the last login.
    Throttled {
        is_exact: bool,
    },
}

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn predict(
        &self,
        class: PasswordClass,
        evidence: &Evidence<'_>,
        record_key: RecordKey,
        read: &Read,
    ) -> Prediction {
        let protection = &self.flow.protection;
        if protection.soft_lockout.is_some() || matches!(class, PasswordClass::KnownGood | PasswordClass::KnownBad) {
            return Prediction::NotNeeded;
        }
        let state = match &read.found {
            Found::Nobody => return Prediction::UnjudgedIfCorrect,
            // In shadow mode, the directory's count includes the repetitions that the cache would have rejected.
            Found::Account(state) if !protection.is_shadow => state,
            Found::Account(_) | Found::Unreadable | Found::Late => return Prediction::Unjudged,
        };
        let policy = match read.policy() {
            Some(policy) if state.failures.is_some() => policy,
            None if state.policy.is_exempt() || read.lockout.is_some() => return Prediction::NotNeeded,
            Some(_) | None => return Prediction::Unjudged,
        };
        let record = evidence.record;
        let guard = self.soft_lockout_guard(&SoftLockout::default(), policy, record_key, record, read);
        match rule(class, evidence, self.flow.source.tag(), &guard) {
            Ruling::Send => Prediction::Forwarded,
            Ruling::Refuse(_) => Prediction::Throttled { is_exact: record.hold_since_login().is_none() },
        }
    }

    /// Compares the prediction with the directory's answer, after that is in the account's record.
    pub(super) fn preview(&mut self, answered: &Answered<'_>, class: VerdictClass) {
        let Answered { sent, after, .. } = *answered;
        let last_read = after.filter(|it| it.state().is_some()).or(sent.before.as_deref());
        let lockout = |this: &Self| last_read.and_then(|read| this.lockout(read, class));
        let previewed = match (sent.prediction, sent.state()) {
            _ if self.flow.protection.is_shadow
                && !class.is_right()
                && let Some(lockout) = lockout(self) =>
            {
                Some(lockout)
            }
            (Prediction::Unjudged, _) => Some(Previewed::Unjudged),
            (Prediction::UnjudgedIfCorrect, _) if class.is_right() => Some(Previewed::Unjudged),
            (Prediction::Throttled { is_exact }, Some(state)) if class.is_right() => {
                Some(Previewed::Rejection { account: state.account, dn: Arc::clone(&state.dn), is_exact })
            }
            _ if class.is_right() || self.flow.protection.is_shadow => None,
            _ => {
                self.note_withheld_failure(answered, class);
                lockout(self)
            }
        };
        self.flow.news = previewed.map(|it| Box::new(FlowNews::Previewed(it)));
    }

    /// Tells all members if the directory has counted a failure that soft lockout would have withheld.
    fn note_withheld_failure(&mut self, &Answered { sent, after, refused, .. }: &Answered<'_>, class: VerdictClass) {
        let Some((before, policy)) = sent.state().zip(sent.before.as_deref().and_then(Read::policy)) else { return };
        let spent = before.failures.unwrap_or_default();
        // Parallel guesses all read the same low count. Soft lockout would have judged them one after the other.
        let allowed = policy.budget(SoftLockout::default().reserve).max(spent.saturating_add(1));
        let is_in_crowd = after.and_then(Read::state).is_some_and(|after| after.failures > Some(allowed));
        let is_withheld = match sent.prediction {
            Prediction::Throttled { .. } => true,
            Prediction::Forwarded => is_in_crowd,
            Prediction::NotNeeded | Prediction::Unjudged | Prediction::UnjudgedIfCorrect => false,
        };
        if is_withheld && (sent.has_locked(after) || (class.is_wrong() && failure_count_after(sent, refused) > 0)) {
            self.add_event(RecordKey::Account(before.account), EventKind::HoldBegan { spent }, sent.at);
        }
    }

    /// Returns the lockout that the read shows, if failures have caused it and its time is known.
    fn lockout(&self, read: &Read, class: VerdictClass) -> Option<Previewed> {
        let is_confirmed = |it: &AccountState| !it.is_lock_assumed() || class == VerdictClass::NotAboutPassword;
        let state = read.state().filter(|it| it.lock.is_in_force() && is_confirmed(it))?;
        let policy = read.policy().filter(|_| state.last_failure.is_some() || !state.directory.lists_failures())?;
        // The time identifies the lockout. Its end is the same at every domain controller, unlike the last failure.
        let by_end = match (state.lock, policy.lockout) {
            (Lock::Until(end), Some(duration)) => Some(end.before(duration)),
            _ => None,
        };
        let locked_at = state.stored_lock_time.or(by_end).or(state.last_failure).or(state.failures_began)?;
        let record = self.cache.record(RecordKey::Account(state.account));
        let count = self.count(policy, &record, read);
        // An unlock or the observation window may have ended a series of failures without a login.
        let began = state.failures_began.map(|it| count.tick_of(state, it.before(TIMESTAMP_ROUNDING)));
        let is_preventable = record.hold_since_login().is_some_and(|at| Some(at) >= began);
        let is_preventable = Some(is_preventable).filter(|it| *it || !self.flow.protection.is_shadow);
        let at = u64::try_from(locked_at.unix_seconds()).ok()?;
        Some(Previewed::Lockout { account: state.account, dn: Arc::clone(&state.dn), at, is_preventable })
    }
}
