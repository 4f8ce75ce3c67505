//! Applies the guess limit to a bind before its password is evaluated: rejects a blocked source, and makes other binds
//! wait behind the guesses that have not been counted yet. Neither the answer nor its timing may depend on the
//! password, or an attacker could keep checking passwords.

use std::sync::Arc;
use std::time::Duration;

use super::guesses::BindAfterRead;
use super::{Flow, FlowContext, FlowNews, Stage, waiter};
use crate::account::AccountId;
use crate::decision::account_lock::AccountLock;
use crate::decision::accounts::{Read, Threshold};
use crate::decision::judge::{BindOfBlockedSource, GuessLimit, is_uncounted};
use crate::decision::step::{Driver, RefusalReason, Step};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::store::guess_queue::{Awaited, LockedQueue};
use crate::store::record::{Record, RecordKey};
use crate::store::{Credential, PasswordTags, Source};
use crate::time::Tick;

/// The result of the quick initial check of a bind's account.
pub(super) enum Screening<'a, W> {
    /// Guessing is not limited, or the first read of the name's account is not over yet.
    Skipped,
    Passed(AccountId, Arc<Record>, LockedQueue<'a, W>),
    /// The source is blocked by the guess limit, and no account read or report is needed.
    Blocked,
    /// The quick check is not enough: see [`FlowContext::screen`].
    Open(AccountId),
}

/// Whether the bind has read its account immediately before the guess limit is applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AccountRead {
    /// The account was just read. Even if that read failed, it is not repeated to check whether the source is still
    /// blocked.
    Fresh,
    NotYet,
}

#[inline]
pub(super) fn first_screening<'a, D: Driver>(
    driver: &'a D,
    credential: &Credential,
    source: Source,
    extra: Option<u32>,
    now: Tick,
) -> Screening<'a, D::Waiter> {
    let Some(extra) = extra else { return Screening::Skipped };
    let Some((account, record)) = account_of(driver, credential) else { return Screening::Skipped };
    match blocked_bind(&record, extra, source, now) {
        Some(BindOfBlockedSource { first: None }) if !driver.accounts().is_block_check_due(account, now) => {
            Screening::Blocked
        }
        Some(_) => Screening::Open(account),
        None if is_first_read_awaited(driver, credential) => Screening::Skipped,
        None => {
            let queue = driver.cache().guess_queues.lock(RecordKey::Account(account), Awaited::Guesses);
            if queue.is_full() { Screening::Open(account) } else { Screening::Passed(account, record, queue) }
        }
    }
}

#[inline]
fn blocked_bind(record: &Record, extra: u32, source: Source, now: Tick) -> Option<BindOfBlockedSource> {
    record.prevented_lock()?;
    GuessLimit { record, extra, state: None, flushed_at: record.failures_forgotten_at(), now }.blocked_bind(source)
}

/// Returns true if binds of this name still queue behind the read that has found its account. A later bind joins that
/// queue too, so that a burst keeps its order.
#[inline]
pub(super) fn is_first_read_awaited<D: Driver>(driver: &D, credential: &Credential) -> bool {
    driver.cache().guess_queues.lock(RecordKey::Name(credential.name), Awaited::FirstRead).is_full()
}

/// Returns the account that the name is known to belong to.
#[inline]
pub(super) fn account_of<D: Driver>(driver: &D, credential: &Credential) -> Option<(AccountId, Arc<Record>)> {
    if let Some((RecordKey::Account(account), record)) = driver.cache().record_of(credential) {
        return Some((account, record));
    }
    let account = driver.accounts().id(&credential.name)?;
    Some((account, driver.cache().record(RecordKey::Account(account))))
}

/// Returns true if this bind may be throttled and counted as a guess, so that later binds of the account must not
/// overtake it. At a locked account, that must not depend on the password.
#[inline]
pub(super) fn needs_place<D: Driver>(
    driver: &D,
    flow: &Flow,
    account: AccountId,
    record: &Record,
    is_locked: bool,
) -> bool {
    let credential = &flow.credential;
    if is_locked {
        return can_be_blocked(driver, credential);
    }
    if driver.cache().shards().is_last_good(credential) || !can_be_blocked(driver, credential) {
        return false;
    }
    is_new_guess(record, driver.cache().hasher().password_tags(RecordKey::Account(account), driver.request().secret))
}

fn is_new_guess(record: &Record, password: PasswordTags) -> bool {
    let version = record.last_version();
    let has_failed = version.is_some_and(|version| record.failure_under(password, version).is_some());
    !has_failed && is_uncounted(record, password, version)
}

/// Returns false for an account that is known never to be locked. Guesses must not delay its logins.
fn can_be_blocked<D: Driver>(driver: &D, credential: &Credential) -> bool {
    driver.accounts().last_read(&credential.name).is_none_or(|read| read.threshold != Threshold::NeverLocks)
}

impl<D: Driver> FlowContext<'_, D> {
    /// Applies the guess limit. Returns the next step, or `None` if the bind's password may be evaluated.
    pub(super) fn screen(&mut self, account: AccountId, read: AccountRead) -> Option<Step<D::Ticket>> {
        let extra = self.flow.protection.guess_limit()?;
        if self.flow.admission.screened == Some(account) {
            return None;
        }
        let record = self.cache.record(RecordKey::Account(account));
        if let Some(blocked) = blocked_bind(&record, extra, self.flow.source, self.now) {
            drop(record);
            return Some(self.block(account, blocked, read));
        }
        if can_be_blocked(self.driver, &self.flow.credential)
            && let Some(step) = self.wait_for_turn(account, Awaited::Guesses)
        {
            return Some(step);
        }
        self.flow.admission.screened = Some(account);
        if !needs_place(self.driver, self.flow, account, &record, self.locked_account().is_some()) {
            self.leave_queue();
        }
        None
    }

    /// Sends a new guess to the directory immediately, if no source can be blocked for its account and too many binds
    /// wait for `lock`.
    ///
    /// A known-good password does not wait for that lock, so that an attacker cannot slow down a service. Of 300
    /// passwords that an attacker sends at once, the correct one would therefore log in while the others still queue.
    /// Without the proxy, it would find the account locked.
    pub(super) fn send_if_too_many_wait(&mut self, lock: AccountLock) -> Option<Step<D::Ticket>> {
        let (AccountLock::Budget(record_key), None) = (lock, &self.flow.place) else { return None };
        self.flow.protection.guess_limit()?;
        let credential = &self.flow.credential;
        let is_blockable = account_of(self.driver, credential).is_some() && can_be_blocked(self.driver, credential);
        if is_blockable {
            return None;
        }
        // Without an earlier login, no password is known-good, and the correct one queues like the others.
        if self.flow.admission.judgment.is_good()
            || self.flow.admission.is_last_good
            || !self.knows_login(Some(record_key))
        {
            return None;
        }
        let password = self.select_record(record_key);
        if !is_new_guess(&self.cache.record(record_key), password) {
            return None;
        }
        let queue = self.cache.guess_queues.lock(record_key, Awaited::Lock);
        if queue.is_full() {
            drop(queue);
            return Some(self.send(self.forwarded(None), Some(UnprotectedAttempt::TooManyGuesses)));
        }
        self.flow.place = Some(queue.enter(self.flow.source.tag(), || self.driver.new_waiter().0));
        None
    }

    /// Returns the step that waits in this guess limit queue, or `None` if it is the bind's turn.
    fn wait_for_turn(&mut self, account: AccountId, awaited: Awaited) -> Option<Step<D::Ticket>> {
        if self.flow.place.as_ref().is_some_and(|place| place.is_in(RecordKey::Account(account), awaited)) {
            return None;
        }
        let ticket = self.enter_queue(RecordKey::Account(account), awaited)?;
        self.flow.stage = Stage::AwaitingTurn(account);
        Some(Step::AwaitIdentical(ticket))
    }

    /// Takes a place in this guess limit queue, and gives up any other place. If the bind must wait, returns the ticket
    /// on which it waits.
    pub(super) fn enter_queue(&mut self, record_key: RecordKey, awaited: Awaited) -> Option<D::Ticket> {
        self.leave_queue();
        let mut ticket = None;
        let queue = self.cache.guess_queues.lock(record_key, awaited);
        self.flow.place = Some(queue.enter(self.flow.source.tag(), || waiter(self.driver, &mut ticket)));
        ticket
    }

    /// Applies the guess limit to a bind that has waited or has read its account, and resumes it where it left off.
    pub(super) fn screen_and_go_on(&mut self, account: AccountId, read: AccountRead) -> Step<D::Ticket> {
        match self.screen(account, read) {
            Some(step) => step,
            None if self.flow.lease.is_none() => self.look_up_again(),
            None if self.flow.is_at_lockout() => self.go_on_at_lockout(account, None),
            None => self.judge_again(),
        }
    }

    /// Rejects the bind of a blocked source, or reads its account first. A password change ends the block, and only a
    /// read reveals it.
    fn block(&mut self, account: AccountId, blocked: BindOfBlockedSource, read: AccountRead) -> Step<D::Ticket> {
        if read == AccountRead::Fresh {
            self.accounts.note_block_check(account, self.flow.protection.reread_after.unwrap_or_default(), self.now);
        } else if self.accounts.is_block_check_due(account, self.now) {
            if let Some(step) = self.wait_for_turn(account, Awaited::BlockCheck) {
                return step;
            }
            // Another thread may have finished its read and left the queue since the first look.
            if self.accounts.is_block_check_due(account, self.now) {
                self.flow.stage = Stage::CheckingBlock(account);
                return Step::Read { after: Duration::ZERO, is_needed: false };
            }
        }
        let record_key = RecordKey::Account(account);
        if let Some(effect) = blocked.first.and_then(|event| self.cache.add_event(record_key, event.kind, event.at)) {
            self.out.effects.push(effect);
            let record = self.cache.record(record_key);
            let block = self.limit(&record, None).and_then(|limit| limit.block());
            self.flow.news = block.map(|block| Box::new(FlowNews::Block(block)));
        }
        // An identical bind from another source must not get this rejection, so the waiting binds are released without
        // an answer.
        self.flow.abandon(self.cache, self.now, self.out);
        Step::Refuse { verdict: self.refusal(None), reason: RefusalReason::Blocked }
    }

    pub(super) fn on_block_checked(&mut self, account: AccountId, read: Option<&Read>) -> Step<D::Ticket> {
        let Some((read, state)) = read.zip(read.and_then(Read::state)) else {
            return self.screen_and_go_on(account, AccountRead::Fresh);
        };
        self.accounts.note(self.cache, self.flow.credential.name, read, self.now);
        self.note_change(RecordKey::Account(state.account), read);
        self.note_read_for_limit(RecordKey::Account(state.account), read, BindAfterRead::IsJudged);
        // The name may belong to a new account by now, for which there have been no guesses.
        self.screen_and_go_on(state.account, AccountRead::Fresh)
    }
}
