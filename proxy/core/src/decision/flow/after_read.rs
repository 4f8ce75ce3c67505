//! Takes a bind whose account has been read to the [judge](crate::decision::judge), and forwards or rejects it as the
//! judge decides.

use std::time::Duration;

use super::guesses::BindAfterRead;
use super::judgment::Basis;
use super::screen::AccountRead;
use super::{Concurrency, FlowContext, Forwarded, Stage};
use crate::account::decide::CurrentVersion;
use crate::decision::account_lock::AccountLock;
use crate::decision::accounts::{Found, Read};
use crate::decision::judge::{Guard, PasswordClass, Reason, Ruling, classify, rule};
use crate::decision::step::{Driver, RefusalReason, Step};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::store::PasswordTags;
use crate::store::record::{Record, RecordKey};

/// The account and the password that a read has identified.
#[derive(Clone, Copy)]
pub(super) struct Identified {
    pub(super) record_key: RecordKey,
    pub(super) password: PasswordTags,
    pub(super) current_version: Option<CurrentVersion>,
}

impl<D: Driver> FlowContext<'_, D> {
    /// Continues with what the directory says about the account.
    pub(super) fn judge_after_read(&mut self, read: Read) -> Step<D::Ticket> {
        let identified = self.record_read(&read);
        self.go_on_after_read(identified, read)
    }

    pub(super) fn go_on_after_read(&mut self, identified: Identified, read: Read) -> Step<D::Ticket> {
        match self.lockout_in(&read) {
            Some(account) if !self.flow.protection.is_shadow => self.go_on_at_lockout(account, Some(read)),
            // Shadow mode sends every bind anyway, and needs the judge for its report.
            locked_account => {
                self.flow.admission.locked_account = locked_account;
                self.judge(identified, read)
            }
        }
    }

    fn judge(
        &mut self,
        Identified { record_key, password, current_version }: Identified,
        read: Read,
    ) -> Step<D::Ticket> {
        if let Some(step) = record_key.account().and_then(|account| self.screen(account, AccountRead::Fresh)) {
            return step;
        }
        let record = self.cache.record(record_key);
        let evidence = self.evidence(record_key, &record, password, &read, current_version);
        let class = classify(&evidence);
        self.flow.admission.judgment.update(Basis::Read(class));
        // Several old passwords may be due for a retry at the same moment, and each account read would show room for
        // one more failure.
        let is_retry = evidence.deserves_retry();
        if is_retry && let Some(step) = self.wait_for_budget(record_key) {
            return step;
        }
        if let Some(step) = self.wait_before_ruling(class, record_key, &record, password, &read) {
            self.keep_read_for_lock(&step, read);
            return step;
        }
        let guard = self.guard(record_key, &record, &read);
        let spent = guard.spent();
        let is_stale = class == PasswordClass::Stale && !matches!(guard, Guard::NoLockout);
        let is_shadow = self.flow.protection.is_shadow;
        match rule(class, &evidence, self.flow.source.tag(), &guard) {
            Ruling::Refuse(Reason::RememberedAsWrong) => {
                let verdict = self.remember_as_wrong(&evidence, &read);
                if is_shadow {
                    self.flow.shadow.note_refusal();
                    self.send(self.forwarded(Some(read)), None)
                } else {
                    self.refuse(verdict, RefusalReason::StillWrong)
                }
            }
            Ruling::Send | Ruling::Refuse(_) if is_shadow => {
                let prediction = self.predict(class, &evidence, record_key, &read);
                self.send(Forwarded { is_retry, prediction, ..self.forwarded(Some(read)) }, None)
            }
            Ruling::Send if class == PasswordClass::KnownGood => self.send_login(&record, read),
            Ruling::Send => {
                // Several old passwords may be due at the same moment, and each would find the spare failure unused.
                let before_repeat = guard.spent_before_repeat(&evidence);
                if let Some(step) = before_repeat.and_then(|_| self.wait_for_budget(record_key)) {
                    return step;
                }
                let (spent, is_retry) = (spent.or(before_repeat), is_retry || before_repeat.is_some());
                let unprotected = self.unprotected_attempt(&record, &read);
                let prediction = self.predict(class, &evidence, record_key, &read);
                self.send(
                    Forwarded { spent, is_stale, is_retry, prediction, ..self.forwarded(Some(read)) },
                    unprotected,
                )
            }
            Ruling::Refuse(Reason::NoAccount) => self.refuse(self.refusal(read.kind), RefusalReason::NoAccount),
            Ruling::Refuse(
                Reason::WouldLock | Reason::BudgetSpent | Reason::NotRepeated | Reason::WouldLeaveNoAttempt,
            ) => {
                let verdict = self.remember_refusal(&evidence, is_stale, &read);
                let reason = spent.map_or(RefusalReason::StillWrong, |spent| RefusalReason::Throttled {
                    began_at: self.record_as_throttled(record_key, record, password, is_stale, spent, &read),
                });
                self.refuse(verdict, reason)
            }
        }
    }

    /// Stores what the read shows about the account: its password version, failures, and password changes.
    pub(super) fn record_read(&mut self, read: &Read) -> Identified {
        let name = self.flow.credential.name;
        let current_version = self.accounts.note(self.cache, name, read, self.now);
        self.flow.admission.is_account_locked = read.state().is_some_and(|state| state.lock.is_in_force());
        let known = self.flow.admission.record_key.map(|(record_key, _)| record_key);
        let record_key =
            read.record_key(name).or(known).unwrap_or_else(|| self.accounts.record_key_without_read(self.cache, name));
        let password = self.select_record(record_key);
        self.note_shown_failures(record_key, read);
        self.note_change(record_key, read);
        self.note_read_for_limit(record_key, read, BindAfterRead::IsJudged);
        Identified { record_key, password, current_version }
    }

    /// Keeps an account read so that `on_locked_at_once` may reuse it instead of reading again. If the bind is about to
    /// take the mutex for the failure budget, the read must show no failure.
    fn keep_read_for_lock(&mut self, step: &Step<D::Ticket>, read: Read) {
        let Step::Lock { lock, after: Duration::ZERO } = step else { return };
        let is_usable = match (lock, &read.found) {
            (AccountLock::Password(..), Found::Account(_)) | (AccountLock::Budget(_), Found::Nobody) => true,
            (AccountLock::Budget(_), Found::Account(state)) => state.failures == Some(0),
            (AccountLock::Password(..), Found::Nobody) | (_, Found::Unreadable | Found::Late) => false,
        };
        if is_usable {
            self.flow.stage = Stage::Locking(Some(Box::new(read)));
        }
    }

    /// Sends a known-good password, which does not count against the account's failure budget.
    fn send_login(&mut self, record: &Record, read: Read) -> Step<D::Ticket> {
        let may_lock = self.flow.admission.concurrency != Concurrency::Uncontrolled
            && self.could_lock_if_changed(record, &read, 0);
        self.send(self.forwarded(Some(read)), may_lock.then_some(UnprotectedAttempt::LastAttempt))
    }

    /// Returns the reason why soft lockout cannot protect the account from a password that is not known-good.
    fn unprotected_attempt(&self, record: &Record, read: &Read) -> Option<UnprotectedAttempt> {
        let has_given_up = self.limit(record, read.state()).is_some_and(|limit| limit.leaves_it_to_directory());
        UnprotectedAttempt::of_read(read).or(has_given_up.then_some(UnprotectedAttempt::TooManyGuesses))
    }
}
