//! Decides what must happen before a password that the negative cache has not rejected can be sent to the directory.
//!
//! A known-good password takes one of the account's slots for concurrent logins and is sent. Any other password waits
//! for a cluster-wide mutex on its account, has the account read, and is then [judged](super::after_read). After every
//! wait the account is read again, because other binds may have raised its failure count in the meantime.

use std::time::Duration;

use super::judgment::Basis;
use super::screen::{AccountRead, account_of};
use super::waits::SlotLimit;
use super::{Concurrency, Flow, FlowContext};
use crate::decision::account_lock::AccountLock;
use crate::decision::accounts::Read;
use crate::decision::login_queue::LoginRate;
use crate::decision::step::{Driver, FlowError, RefusalReason, SlotResult, Step};
use crate::store::PasswordTags;
use crate::store::record::{Record, RecordKey};

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn admit(&mut self) -> Step<D::Ticket> {
        if self.flow.is_disguised
            && let Some(refusal) = self.refuse_if_failed_meanwhile()
        {
            return refusal;
        }
        self.flow.admission.is_last_good = self.cache.shards().is_last_good(&self.flow.credential);
        if self.is_sprayed() {
            return self.refuse(self.refusal(None), RefusalReason::Sprayed);
        }
        if self.flow.protection.reads_accounts() {
            self.judge_before_read()
        } else {
            self.send(self.forwarded(None), None)
        }
    }

    /// Returns true if the password is rejected as sprayed. Such a rejection reads no account and uses none of its
    /// failure budget.
    ///
    /// This applies only to accounts without a known login. If a known-good password were forwarded while sprayed ones
    /// were not, an attacker could spray each guess at ten invented names, and then check it against the real account
    /// without being counted. After a flush, a sprayed password is forwarded too, so that the help desk can let in a
    /// user whom the proxy has not seen yet.
    pub(super) fn is_sprayed(&self) -> bool {
        let Some(sprays) = self.driver.sprays().filter(|sprays| sprays.may_refuse()) else { return false };
        let Flow { credential, protection, .. } = &*self.flow;
        if protection.is_shadow || self.cache.has_unused_flush(&credential.name, self.now) {
            return false;
        }
        let known = if protection.reads_accounts() { account_of(self.driver, credential) } else { None };
        let account = known.map(|(account, _)| account);
        !self.knows_login(account.map(RecordKey::Account)) && sprays.refuses(credential.name, account)
    }

    /// Continues after the wait for the account's cluster-wide mutex, which may have failed.
    ///
    /// Without the lock that guards the account's failure budget, a password that is not known-good is not sent:
    /// together with the bind that holds the lock, it could lock the account. A known-good password proceeds and is
    /// reported as unprotected; otherwise, a flood of guesses could keep the user out just by occupying the lock.
    pub(super) fn on_locked(&mut self, result: Result<(), FlowError>) -> Step<D::Ticket> {
        if let (Some(AccountLock::Budget(_)), Err(error)) = (self.flow.admission.lock, result) {
            if self.flow.depends_on_lock() {
                return self.fail_after_wait(error);
            }
            self.flow.admission.concurrency = Concurrency::Uncontrolled;
        }
        self.judge_again()
    }

    /// Continues after the account's cluster-wide mutex was acquired without waiting.
    ///
    /// The first bind of an account has to read the account just to learn which mutex to take, and would then read it
    /// again while holding the mutex. That second read is skipped if the account's record is still empty: any bind that
    /// held the mutex in between would have left its success or failure there. The mutex for a single password guards
    /// no failure count, so there the first read is reused unless the record has another password version. Otherwise,
    /// the extra read would reveal that the name has an account.
    pub(super) fn on_locked_at_once(&mut self, read: Option<Box<Read>>) -> Step<D::Ticket> {
        let (Some(read), Some((record_key, _))) = (read, self.flow.admission.record_key) else {
            return self.judge_again();
        };
        let record = self.cache.record(record_key);
        let is_current = match self.flow.admission.lock {
            Some(AccountLock::Password(..)) => {
                record.last_version().is_none_or(|known| read.state().is_some_and(|it| it.password_version == known))
            }
            Some(AccountLock::Budget(_)) | None => record.is_empty(),
        };
        drop(record);
        if is_current && !self.cache.shards().is_last_good(&self.flow.credential) {
            self.judge_after_read(*read)
        } else {
            self.judge_again()
        }
    }

    /// Continues after the wait for one of the account's slots for concurrent logins.
    pub(super) fn on_slot_taken(&mut self, result: SlotResult, rate: LoginRate) -> Step<D::Ticket> {
        // If the password was changed, the login that held the slot before has just failed. The logins behind it reuse
        // its answer, or each of them would add a failure.
        if result != SlotResult::Alone
            && let Some(refusal) = self.refuse_if_failed_meanwhile()
        {
            return refusal;
        }
        if let Some(lease) = &mut self.flow.lease {
            lease.begin_again(self.now);
        }
        let admission = &mut self.flow.admission;
        admission.rate = rate;
        admission.concurrency = match result {
            SlotResult::Alone | SlotResult::AmongOthers => Concurrency::WithinLimit,
            SlotResult::Together | SlotResult::Missed if admission.judgment.is_good() => Concurrency::Burst,
            SlotResult::Together | SlotResult::Missed => Concurrency::Uncontrolled,
        };
        // A routine login reads nothing, so this member may not know the account's threshold, or that an administrator
        // has exempted it from the lockout since. That matters once the account's logins overlap or are frequent: an
        // exempt service account would go on queueing for login slots.
        let needs_policy = result != SlotResult::Alone || rate == LoginRate::Busy;
        if needs_policy && self.accounts.claim_policy_read(&self.flow.credential.name, self.now) {
            return self.read_before();
        }
        self.judge_again()
    }

    pub(super) fn judge_again(&mut self) -> Step<D::Ticket> {
        self.flow.admission.is_last_good = self.cache.shards().is_last_good(&self.flow.credential);
        self.judge_before_read()
    }

    /// Returns the next step for a bind that has no valid account read: it has not read the account yet, or has waited
    /// since.
    fn judge_before_read(&mut self) -> Step<D::Ticket> {
        if let Some(step) = self.screen_before_read() {
            return step;
        }
        let (name, is_last_good) = (self.flow.credential.name, self.flow.admission.is_last_good);
        let record_key = match self.flow.admission.record_key {
            Some((record_key, _)) => record_key,
            None => match self.cache.record_of(&self.flow.credential) {
                Some((record_key, record)) if is_last_good && self.allows_routine_login(&record) => {
                    return self.send_good(record_key);
                }
                Some((record_key, _)) => record_key,
                None if is_last_good => return self.send_good(RecordKey::Name(name)),
                None => match self.accounts.id(&name) {
                    Some(account) => RecordKey::Account(account),
                    // A read has just found no account. If each guess of a burst now did its own read, the known-good
                    // password would overtake them all. Waiting for the mutex on the name admits only a few at a time.
                    None if self.may_be_overtaken() => RecordKey::Name(name),
                    None => return self.read_before(),
                },
            },
        };
        // Another thread may have found the account a moment ago. Apply the guess limit before taking the account's
        // mutex. A bind that held the mutex while it waited in the guess limit's queue would hold up the guesses ahead
        // of it, and with them every login of the account.
        if self.flow.admission.screened.is_none()
            && let Some(step) = record_key.account().and_then(|account| self.screen(account, AccountRead::NotYet))
        {
            return step;
        }
        let (password, record) = (self.select_record(record_key), self.cache.record(record_key));
        let evidence = self.evidence_before_read(&record, password);
        self.flow.admission.judgment.update(Basis::Record(&evidence));
        let is_good = self.flow.admission.judgment.is_good();
        let is_good_under_this_name = is_good && is_last_good;
        // A mail server may log a user in by DN, and a VPN as `alice@corp.example`. After a password change, the former
        // password could fail under both names at the same moment. So even a known-good password takes the cluster-wide
        // mutex if the account has logins under other names, unless it logs in constantly and would queue behind
        // itself.
        let may_race = self.has_logins_under_other_names(&record)
            && !self.cache.shards().has_just_succeeded_again(&self.flow.credential, self.now);
        if let Some(lock) =
            self.missing_lock(record_key, password, is_good).filter(|_| may_race || !is_good_under_this_name)
        {
            return self.wait_for_lock(lock, Duration::ZERO);
        }
        if is_good_under_this_name && (!self.has_soft_lockout() || record.has_no_attempts_since_success()) {
            return self.send_good(record_key);
        }
        // Something has failed since the last login, or the password is new to this name, so the failure count may be
        // close to the threshold. If the password has been changed as well, a few logins in flight would lock the
        // account. So logins go one at a time, each after an account read.
        if is_good && let Some(step) = self.take_slot(record_key, SlotLimit::One) {
            return step;
        }
        self.read_before()
    }

    fn has_logins_under_other_names(&self, record: &Record) -> bool {
        record.logins().any(|name| !self.flow.credential.name_keys().has(name))
    }

    /// Returns true if the account's record gives no reason to check the name's last known-good password: nothing has
    /// failed or changed since the last login, and no other name logs in to the account.
    fn allows_routine_login(&self, record: &Record) -> bool {
        record.has_no_attempts_since_success()
            && record.changed_since_login().is_none()
            && !self.has_logins_under_other_names(record)
    }

    /// Sends a known-good password without an account read. The bind only takes one of the account's limited login
    /// slots, so that the account is not locked if a password change makes all logins in flight fail.
    fn send_good(&mut self, record_key: RecordKey) -> Step<D::Ticket> {
        self.flow.admission.judgment.update(Basis::LastLogin);
        if self.flow.admission.slots.is_none()
            && let Some(step) = self.take_slot(record_key, SlotLimit::MemberShare)
        {
            return step;
        }
        self.flow.admission.is_sent_by_name = record_key.account().is_none();
        self.send(self.forwarded(None), None)
    }

    pub(super) fn select_record(&mut self, record_key: RecordKey) -> PasswordTags {
        let known = self.flow.admission.record_key.filter(|(known, _)| *known == record_key);
        let password =
            known.map_or_else(|| self.cache.hasher().password_tags(record_key, self.secret()), |(_, tags)| tags);
        self.flow.admission.record_key = Some((record_key, password));
        password
    }
}
