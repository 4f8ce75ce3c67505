//! Gathers from the store what is needed to decide whether a bind is forwarded. It changes nothing.

use bindproxy_config::{SoftLockout, UnresolvedNames};

use super::FlowContext;
use crate::account::decide::CurrentVersion;
use crate::account::{AccountState, LockoutPolicy};
use crate::decision::accounts::{Found, Read};
use crate::decision::judge::{
    Budget, Evidence, FailureCount, Guard, GuessLimit, LoginSinceChange, NameMemory, RETRY_RESERVE,
};
use crate::decision::step::Driver;
use crate::store::PasswordTags;
use crate::store::record::{Record, RecordKey};
use crate::time::Tick;

impl<D: Driver> FlowContext<'_, D> {
    /// Returns what the store knows about the password without an account read. That is only enough to tell whether the
    /// password is known-good.
    pub(super) fn evidence_before_read<'r>(&self, record: &'r Record, password: PasswordTags) -> Evidence<'r> {
        let name = NameMemory { is_latest_login: self.is_latest_login(record), ..NameMemory::default() };
        let (ttl, now) = (self.cache.ttl(), self.now);
        Evidence { record, password, state: None, threshold: None, forgotten_at: None, name, ttl, now }
    }

    pub(super) fn evidence<'r>(
        &self,
        record_key: RecordKey,
        record: &'r Record,
        password: PasswordTags,
        read: &'r Read,
        current: Option<CurrentVersion>,
    ) -> Evidence<'r> {
        let (cache, credential, state, now) = (self.cache, &self.flow.credential, read.state(), self.now);
        let name = NameMemory {
            is_latest_login: self.is_latest_login(record),
            was_last_login: cache.shards().was_last_good(credential),
            login_since_change: LoginSinceChange::of(state, |time| {
                cache.shards().has_succeeded_within(credential, time, now)
            }),
            failure: cache.remembered(credential, now).map(|it| it.failure),
            current,
            hits: cache.shards().hits(credential),
        };
        Evidence {
            record,
            password,
            state,
            threshold: read.policy().map(|policy| policy.max_failures),
            forgotten_at: cache.record_purged_at(record_key, record).max(cache.shards().flushed_all().tick()),
            name,
            ttl: cache.ttl(),
            now,
        }
    }

    pub(super) fn guard<'r>(&self, record_key: RecordKey, record: &'r Record, read: &'r Read) -> Guard<'r> {
        if self.refuses_name(record_key, read) {
            return Guard::UnresolvedName;
        }
        let Some(policy) = read.policy() else { return Guard::NoLockout };
        match self.flow.protection.enforced_soft_lockout() {
            Some(settings) => self.soft_lockout_guard(settings, policy, record_key, record, read),
            None => Guard::Retries(self.budget(RETRY_RESERVE, policy, record, read)),
        }
    }

    pub(super) fn soft_lockout_guard<'r>(
        &self,
        settings: &SoftLockout,
        policy: LockoutPolicy,
        record_key: RecordKey,
        record: &'r Record,
        read: &'r Read,
    ) -> Guard<'r> {
        let budget = self.budget(settings.reserve, policy, record, read);
        Guard::of_soft_lockout(budget.after_write(self.cache.record_purged_at(record_key, record)))
    }

    fn budget<'r>(&self, reserve: u32, policy: LockoutPolicy, record: &'r Record, read: &'r Read) -> Budget<'r> {
        let (count, flushed_at) = (self.count(policy, record, read), record.failures_forgotten_at());
        Budget { count, reserve, flushed_at, limit: self.limit(record, read.state()) }
    }

    /// Returns true if the name has no account and `unresolvedNames: Refuse` is set. Otherwise each such name has a
    /// failure budget of its own, and if the directory resolves several of them to the same account, their failures add
    /// up there.
    ///
    /// A name that has logged in keeps its failure budget and is not rejected outright. Its known-good password is
    /// forwarded, so each rejection would tell an attacker that the guess was incorrect.
    fn refuses_name(&self, record_key: RecordKey, read: &Read) -> bool {
        let refuses = |it: &SoftLockout| it.unresolved_names == UnresolvedNames::Refuse;
        matches!(read.found, Found::Nobody)
            && self.flow.protection.enforced_soft_lockout().is_some_and(refuses)
            && !self.knows_login(Some(record_key))
    }

    /// Returns the guess limit for the account, or `None` if guessing is not limited.
    pub(super) fn limit<'r>(&self, record: &'r Record, state: Option<&'r AccountState>) -> Option<GuessLimit<'r>> {
        let extra = self.flow.protection.guess_limit()?;
        Some(GuessLimit { record, extra, state, flushed_at: record.failures_forgotten_at(), now: self.now })
    }

    /// Returns true if a password is known to have been correct for the name, or in this record of its account.
    pub(super) fn knows_login(&self, record_key: Option<RecordKey>) -> bool {
        self.flow.credential.name_keys().all().any(|name| self.cache.shards().has_logged_in(&name))
            || record_key.is_some_and(|record_key| self.cache.record(record_key).last_success().is_some())
    }

    pub(super) fn count<'r>(&self, policy: LockoutPolicy, record: &'r Record, read: &'r Read) -> FailureCount<'r> {
        FailureCount { policy, record, state: read.state(), server: read.server, now: self.now }
    }

    /// Returns true if the account's latest login was under this name and with this password.
    ///
    /// Being the name's last known-good password is not enough. The user may have changed the password twice since, and
    /// logged in only under another name. The record has dropped the first password by then, and it would be treated as
    /// known-good.
    fn is_latest_login(&self, record: &Record) -> bool {
        // The account's record dates a success one millisecond after the bind was sent.
        let time_since = |at: Tick| self.now.max(at).next().next().since(at);
        let is_own = |at| self.cache.shards().has_succeeded_within(&self.flow.credential, time_since(at), self.now);
        self.flow.admission.is_last_good && record.last_success().is_none_or(is_own)
    }
}
