//! Decides whether a password that the store has not answered may go to a directory.
//!
//! A good password takes a slot and is sent. Any other waits for a lock on its account, has the account read, and is then
//! judged by the account's [`Record`] and its [`Budget`]. Every wait makes the read before it void.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::UnresolvedNames;

use super::{Flow, Forwarded, Stage, Transition};
use crate::account::decide::{self, CurrentVersion, SETTLING};
use crate::account::{AccountState, Kind, LockoutPolicy, PasswordVersion};
use crate::decision::accounts::{Found, Read};
use crate::decision::budget::{Budget, Candidate, FailureCount, RETRY_RESERVE};
use crate::decision::standing::{Evidence, Standing};
use crate::decision::step::{Driver, RefusalReason, Step};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::decision::wrong::{ValidFailure, valid_failure};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey};
use crate::store::{PasswordTags, Verdict};
use crate::time::Tick;

impl<D: Driver> Transition<'_, D> {
    pub(super) fn admit(&mut self) -> Step<D::Ticket> {
        self.flow.admission.is_last_good = self.cache.is_last_good(&self.flow.credential);
        if self.is_sprayed() {
            return self.refuse(self.refusal(None), RefusalReason::Sprayed);
        }
        if self.flow.protection.reads_accounts() { self.judge_unread() } else { self.send(self.forwarded(None), None) }
    }

    /// Returns true if the password is refused as sprayed. That reads no account and uses none of its budget.
    fn is_sprayed(&self) -> bool {
        let Some(sprays) = self.driver.sprays().filter(|sprays| sprays.may_refuse()) else { return false };
        let Flow { credential, protection, admission, .. } = &*self.flow;
        if protection.is_shadow || admission.is_last_good || self.cache.is_after_flush(&credential.name, self.now) {
            return false;
        }
        if !protection.reads_accounts() {
            return sprays.refuses(credential.name, None);
        }
        let recorded = self.cache.record_of(credential).and_then(|(record_key, _)| record_key.account());
        let account = recorded.or_else(|| self.accounts.id(&credential.name));
        let is_known_good = account.map(RecordKey::Account).is_some_and(|record_key| {
            let record = self.cache.record(record_key);
            self.is_known_good(&record, self.cache.password_tags(record_key, self.secret()), record.last_version())
        });
        !is_known_good && sprays.refuses(credential.name, account)
    }

    /// Continues with what the directory says about the account.
    pub(super) fn judge_read(&mut self, read: Read) -> Step<D::Ticket> {
        let (name, state) = (self.flow.credential.name, read.state());
        let present = self.accounts.note(self.cache, name, &read, self.now);
        self.flow.admission.is_account_locked = state.is_some_and(|state| state.lock.is_in_force());
        let known = self.flow.admission.record_key.map(|(record_key, _)| record_key);
        let record_key = read.record_key(name).or(known).unwrap_or(RecordKey::Name(name));
        let password = self.select_record(record_key);
        self.note_shown_failures(record_key, &read);
        self.note_change(record_key, &read);
        let record = self.cache.record(record_key);
        if let Some(verdict) = present.and_then(|present| self.still_wrong(&record, password, &read, present)) {
            if self.flow.protection.is_shadow {
                self.flow.would_be_refused = Some(true);
                return self.send(self.forwarded(Some(read)), None);
            }
            return self.refuse(verdict, RefusalReason::StillWrong);
        }
        self.flow.admission.is_good = self.is_known_good(&record, password, state.map(|state| state.password_version))
            && !state.is_some_and(|state| is_superseded(&record, password, state));
        if let Some(step) = self.wait_for_turn(record_key, &record, password, &read) {
            if matches!(step, Step::Lock { after: Duration::ZERO, .. })
                && state.is_some_and(|it| it.failures == Some(0))
            {
                self.flow.stage = Stage::Locking(Some(Box::new(read)));
            }
            return step;
        }
        if self.flow.admission.is_good || self.flow.protection.is_shadow {
            let is_last = !self.flow.admission.is_out_of_turn && self.may_lock_beside(&record, &read, 0);
            return self.send(self.forwarded(Some(read)), is_last.then_some(UnprotectedAttempt::LastAttempt));
        }
        if self.refuses_name(&read) {
            return self.refuse(self.refusal(read.kind), RefusalReason::NoAccount);
        }
        let Some(policy) = read.policy() else { return self.send_unproven(read, None, false) };
        self.apply_budget(policy, record_key, record, read)
    }

    pub(super) fn select_record(&mut self, record_key: RecordKey) -> PasswordTags {
        let known = self.flow.admission.record_key.filter(|(known, _)| *known == record_key);
        let password = known.map_or_else(|| self.cache.password_tags(record_key, self.secret()), |(_, tags)| tags);
        self.flow.admission.record_key = Some((record_key, password));
        password
    }

    /// Returns true if the password was right, and nothing says that it has been changed.
    pub(super) fn is_known_good(
        &self,
        record: &Record,
        password: PasswordTags,
        version: Option<PasswordVersion>,
    ) -> bool {
        match record.good_password(password) {
            Some(right) if right.version.and_then(|it| record.changed_unseen(it)) > Some(right.at) => false,
            Some(right) => right.version.zip(version).is_none_or(|(then, now)| then == now),
            // The record may have it under a hashing key that is gone. But the name may also have missed later passwords.
            None => {
                self.flow.admission.is_last_good && record.failure(password).is_none() && self.is_latest_login(record)
            }
        }
    }

    fn is_latest_login(&self, record: &Record) -> bool {
        let Some(at) = record.last_success() else { return true };
        // The record has a success one tick after it was sent.
        self.cache.has_succeeded_within(&self.flow.credential, self.now.max(at).next().next().since(at), self.now)
    }

    /// Returns the answer if the password has failed under this name or another one, and still would.
    fn still_wrong(
        &mut self,
        record: &Record,
        password: PasswordTags,
        read: &Read,
        present: CurrentVersion,
    ) -> Option<Arc<Verdict>> {
        let (credential, now) = (&self.flow.credential, self.now);
        // The first decision may rest on another server, to which a change came earlier.
        if let Some(remembered) = self.cache.remembered(credential, now)
            && decide::repeated(&remembered.failure, present).refuses()
            && record.good_password(password).is_none()
        {
            return Some(remembered.verdict);
        }
        let state = read.state()?;
        let forgotten_at = record.failures_forgotten_at().max(self.cache.flushed_all().tick());
        let ValidFailure { failure, version } = valid_failure(record, password, state, forgotten_at, now)?;
        let verdict = self.refusal(read.kind);
        self.out.effects.extend(self.cache.copy_failure_to_name(credential, failure, version, &verdict, now));
        self.out.effects.extend(self.cache.link_names(credential.name, state, now));
        Some(verdict)
    }

    fn refuses_name(&self, read: &Read) -> bool {
        let refuses = |it: &bindproxy_config::SoftLockout| it.unresolved_names == UnresolvedNames::Refuse;
        matches!(read.found, Found::Nobody) && self.flow.protection.enforced_soft_lockout().is_some_and(refuses)
    }

    pub(super) fn count<'r>(&self, policy: LockoutPolicy, record: &'r Record, read: &'r Read) -> FailureCount<'r> {
        FailureCount { policy, record, state: read.state(), server: read.server, now: self.now }
    }

    /// Sends a password that is not good, or holds it back.
    fn apply_budget(
        &mut self,
        policy: LockoutPolicy,
        record_key: RecordKey,
        record: Arc<Record>,
        read: Read,
    ) -> Step<D::Ticket> {
        let (password, state, now) = (self.select_record(record_key), read.state(), self.now);
        let forgotten_at = match record_key {
            RecordKey::Account(_) => record.failures_forgotten_at(),
            RecordKey::Name(name) => self.cache.flushed_at(&name),
        };
        let since_settled = state.and_then(|it| Some(it.read_at.since(it.changed.time()?).saturating_sub(SETTLING)));
        let evidence = Evidence {
            record: &record,
            password,
            state,
            threshold: policy.max_failures,
            forgotten_at: forgotten_at.max(self.cache.flushed_all().tick()),
            has_succeeded_since_change: since_settled
                .is_some_and(|time| self.cache.has_succeeded_within(&self.flow.credential, time, now)),
            remembered_under: self.cache.remembered(&self.flow.credential, now).map(|it| it.failure.password_version),
            hits: self.cache.hits(&self.flow.credential),
        };
        let (standing, source) = (evidence.standing(), self.flow.source.tag());
        let reserve = self.flow.protection.enforced_soft_lockout().map(|it| it.reserve);
        let budget = Budget {
            count: self.count(policy, &record, &read),
            reserve: reserve.unwrap_or(RETRY_RESERVE),
            forgotten_at,
        };
        let is_sent = match reserve {
            Some(_) => budget.allows(&Candidate { password, source, standing }),
            None => state.is_none() || standing != Standing::Stale || !evidence.has_failed() || budget.allows_retry(),
        };
        let (spent, is_stale, failure) = (budget.count.spent(), standing == Standing::Stale, evidence.failure());
        if is_sent {
            return self.send_unproven(read, reserve.map(|_| spent), is_stale);
        }
        let verdict = self.refusal(read.kind);
        if let Some(state) = state {
            self.out.effects.extend(self.cache.link_names(self.flow.credential.name, state, now));
            if is_stale {
                self.save_next_reads(state, failure, &verdict);
            }
        }
        if reserve.is_none() {
            return self.refuse(verdict, RefusalReason::StillWrong);
        }
        let began_at = record.hold_began(spent).is_none().then_some(spent);
        let tries = record.held(password).map_or(0, |held| held.tries).saturating_add(1);
        drop(record);
        let version = state.map(|state| state.password_version);
        let presented = PresentedPassword { password: password.current, source, version, is_stale };
        if began_at.is_some() {
            self.add_event(record_key, EventKind::HoldBegan { spent }, now);
        }
        self.add_event(record_key, EventKind::HeldBack { presented, tries }, now);
        self.refuse(verdict, RefusalReason::HeldBack { began_at })
    }

    /// Lets the name answer a stale password that has failed, for as long as this read is used.
    fn save_next_reads(
        &mut self,
        state: &AccountState,
        failure: Option<(Tick, FailedAttempt)>,
        verdict: &Arc<Verdict>,
    ) {
        self.accounts.hold_stale_back(&self.flow.credential.name);
        let Some((at, failed)) = failure else { return };
        let ended = (at, FailedAttempt { until: self.now, ..failed });
        let (credential, version) = (&self.flow.credential, Some(decide::for_ttl(state.password_version)));
        self.out.effects.extend(self.cache.copy_failure_to_name(credential, ended, version, verdict, self.now));
    }

    /// Returns an answer that cannot be told from the directory's own to a wrong password.
    fn refusal(&self, kind: Option<Kind>) -> Arc<Verdict> {
        self.cache.usual_refusal(&self.flow.credential.name).unwrap_or_else(|| {
            Arc::new(match kind {
                Some(Kind::ActiveDirectory) => Verdict::of_active_directory(),
                Some(Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa) | None => {
                    Verdict::invalid_credentials()
                }
            })
        })
    }

    fn send_unproven(&mut self, read: Read, spent: Option<u32>, is_stale: bool) -> Step<D::Ticket> {
        let unprotected = UnprotectedAttempt::of_read(&read);
        self.send(Forwarded { spent, is_stale, ..self.forwarded(Some(read)) }, unprotected)
    }

    pub(super) fn forwarded(&self, before: Option<Read>) -> Forwarded {
        Forwarded { at: self.now, before: before.map(Box::new), spent: None, is_stale: false }
    }

    pub(super) fn send(&mut self, sent: Forwarded, unprotected: Option<UnprotectedAttempt>) -> Step<D::Ticket> {
        self.flow.stage = Stage::Sent(sent);
        let out_of_turn = self.flow.admission.is_out_of_turn.then_some(UnprotectedAttempt::TooManyLogins);
        Step::Send { unprotected: unprotected.or(out_of_turn).filter(|_| self.has_soft_lockout()) }
    }
}

/// Returns true if another password has succeeded since this one. Two changes within a second show as one.
fn is_superseded(record: &Record, password: PasswordTags, state: &AccountState) -> bool {
    !state.directory.spares_former_password()
        && record.good_password(password).is_some_and(|good| Some(good.at) < record.last_success())
}
