//! Updates the record of an account (the history that all members share) with the events that the guess limit needs.

use std::time::Duration;

use super::{FlowContext, FlowNews, Stage};
use crate::account::AccountId;
use crate::decision::accounts::Read;
use crate::decision::judge::{Guess, is_uncounted};
use crate::decision::step::{Driver, FlowError, Step};
use crate::store::PasswordTags;
use crate::store::record::{AccountEvent, EventKind, Record, RecordKey};
use crate::time::Tick;

/// A prevented lockout that a bind's guess has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PreventedLockout {
    /// `None` if the account cannot be read.
    pub account: Option<AccountId>,
    /// The time of the first failure or guess that has led to it, as far as the account's record shows.
    pub first_guess: Tick,
    pub until: Tick,
}

/// Whether the bind for which an account was read has its password evaluated, or gets an error.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BindAfterRead {
    IsJudged,
    GetsError,
}

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn note_read_for_limit(&mut self, record_key: RecordKey, read: &Read, bind: BindAfterRead) {
        let record = self.cache.record(record_key);
        let failures = read.policy().map(|policy| self.count(policy, &record, read));
        // A guess that gets an error is not forwarded, so it leaves the failure count at 0. If that were mistaken for a
        // reset, each such guess would erase the earlier ones, and an attacker who only gets errors would have no
        // limit.
        let was_emptied = failures.map(|failures| failures.spent() == 0 && bind == BindAfterRead::IsJudged);
        let event = self.limit(&record, read.state()).and_then(|it| it.event_of_read(was_emptied));
        drop(record);
        self.add_events(record_key, event);
    }

    /// Returns the events that count this password toward the guess limit, unless it is not a guess or has already been
    /// counted.
    pub(super) fn events_of_guess(&self, record: &Record, password: PasswordTags, read: &Read) -> Vec<AccountEvent> {
        let Some((limit, policy)) = self.limit(record, read.state()).zip(read.policy()) else {
            return Vec::new();
        };
        let version = read.state().map(|state| state.password_version);
        if !is_uncounted(record, password, version) || limit.has_throttled(password) {
            return Vec::new();
        }
        let guess = Guess { member: self.cache.origin(), password: password.current, source: self.flow.source };
        limit.events_of_guess(guess, &self.count(policy, record, read))
    }

    /// Ends the flow with an error after a wait that a known-good password would have skipped.
    ///
    /// That error tells an attacker as much as "wrong password", and the attacker could cause it by keeping the mutex
    /// on the account busy. So the account is read, and the guess is counted.
    pub(super) fn fail_after_wait(&mut self, error: FlowError) -> Step<D::Ticket> {
        if self.flow.place.is_none() {
            return self.fail(error);
        }
        self.read(Stage::CountingFailedGuess(error), Duration::ZERO)
    }

    pub(super) fn count_and_fail(&mut self, error: FlowError, read: Option<&Read>) -> Step<D::Ticket> {
        if let Some((read, state)) = read.zip(read.and_then(Read::state)) {
            let record_key = RecordKey::Account(state.account);
            let password = self.select_record(record_key);
            self.note_read_for_limit(record_key, read, BindAfterRead::GetsError);
            let events = self.events_of_guess(&self.cache.record(record_key), password, read);
            self.count_guess(record_key, password, events, read);
            self.out.effects.extend(self.cache.link_names(self.flow.credential.name, state, self.now));
        }
        self.fail(error)
    }

    /// Adds the [events of a guess](Self::events_of_guess), and reports a prevented lockout among them. An invented
    /// name or an exempt account has no lockout to prevent.
    pub(super) fn count_guess(
        &mut self,
        record_key: RecordKey,
        password: PasswordTags,
        events: Vec<AccountEvent>,
        read: &Read,
    ) {
        let is_counted = !events.is_empty();
        let has_begun = events.iter().any(|event| matches!(event.kind, EventKind::PreventedLock(_)));
        self.add_events(record_key, events);
        let record = self.cache.record(record_key);
        let lock = record.prevented_lock().filter(|(_, lock)| is_counted && self.now < lock.until);
        let Some(((_, lock), policy)) = lock.zip(read.policy()) else { return };
        // If an old password has also failed elsewhere, it and the user's new one can begin a prevented lockout. That
        // is reported only when a third password arrives.
        let mut others = Vec::new();
        for other in record.attempts_since_success().map(|it| it.password).filter(|it| !password.has(*it)) {
            others.extend((others.len() < 3 && !others.contains(&other)).then_some(other));
        }
        let is_due = if has_begun {
            others.len() >= 2
        } else {
            others.len() == 2
                && record.last_success() < Some(lock.began)
                && record.failures_forgotten_at() < Some(lock.began)
        };
        if !is_due {
            return;
        }
        let is_real = || record_key.account().is_some() || self.knows_login(Some(record_key));
        if !read.state().map_or_else(is_real, |state| !state.policy.is_exempt()) {
            return;
        }
        let counts =
            |at: &Tick| Some(*at) > record.last_success() && policy.window.is_none_or(|it| self.now < at.after(it));
        let times = record.failures().map(|(at, _)| at).chain(record.guess_counts().map(|(_, count)| count.since));
        let first_guess = times.filter(counts).fold(self.now, Tick::min);
        let lockout = PreventedLockout { account: record_key.account(), first_guess, until: lock.until };
        self.flow.news = Some(Box::new(FlowNews::PreventedLockout(lockout)));
    }

    pub(super) fn add_events(&mut self, record_key: RecordKey, events: impl IntoIterator<Item = AccountEvent>) {
        for AccountEvent { at, kind } in events {
            self.add_event(record_key, kind, at);
        }
    }
}
