//! Predicts whether the next bind will be forwarded, for `explain`: for each password in the account's record, and for
//! one that has never been tried.

use std::time::Duration;

use super::budget::{Budget, RETRY_RESERVE};
use super::evidence::{Evidence, LoginSinceChange, NameMemory};
use super::limit::{Block, GuessLimit};
use super::spent::FailureCount;
use super::{Guard, PasswordClass, Reason, Ruling, classify, rule};
use crate::account::{LockoutPolicy, PasswordChange};
use crate::decision::accounts::Read;
use crate::store::record::{PresentedPassword, Record, SourceTag};
use crate::store::{PasswordTag, PasswordTags};
use crate::time::Tick;

/// Limits the throttled passwords that are examined: an attack leaves a thousand guesses in the record, and judging
/// each one involves all the others.
const MAX_THROTTLED: usize = 32;
/// Stand-ins for a password and a source that have never been seen. Real tags are hashes, so none has these values.
pub(super) const UNKNOWN_PASSWORD: PasswordTag = PasswordTag(0);
pub(super) const UNKNOWN_SOURCE: SourceTag = SourceTag(0);

/// One account, as one server has just shown it. For a name without an account, such as the root DN, the record is that
/// of the name.
#[derive(Clone, Copy, Debug)]
pub struct AccountView<'a> {
    pub read: &'a Read,
    pub record: &'a Record,
    /// `softLockout.reserve`, or `None` without the soft lockout.
    pub reserve: Option<u32>,
    /// `softLockout.extraGuesses`, or `None` if guessing is not limited.
    pub extra_guesses: Option<u32>,
    /// The last flush of the account, or write to it through a member.
    pub purged_at: Option<Tick>,
    pub flushed_all_at: Option<Tick>,
    /// The time since the last login, which is stored only for each name: a routine login does not change the account's
    /// record.
    pub last_login: Option<Duration>,
    /// `cache.ttlSeconds`.
    pub ttl: Duration,
    pub now: Tick,
}

#[derive(Clone, Debug)]
pub struct Forecast {
    /// The predicted result of a bind for a password that has never been tried, from an address without failures.
    pub unknown: Outlook,
    /// True if an unknown password must be sent twice from an address that has already tried other passwords.
    pub has_failing_source: bool,
    /// The password of the last login comes first, if there was one.
    pub known: Vec<KnownPassword>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outlook {
    pub class: PasswordClass,
    pub now: Ruling,
    pub after_flush: Ruling,
}

#[derive(Clone, Copy, Debug)]
pub struct KnownPassword {
    pub password: PasswordTag,
    /// The predicted result of a bind with this password from the address that last sent it.
    pub outlook: Outlook,
    pub has_failed_since_change: bool,
    pub accepted: Accepted,
}

/// When the directory has last accepted a password, compared with the last change of the account's password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accepted {
    BeforeChange,
    SinceChange,
    /// No login with the password is known, or the login does not show which password the account has now.
    NotKnown,
}

impl Ruling {
    /// Returns true if the password reaches the directory at the first try or at the second.
    pub fn is_sent_by_second_try(self) -> bool {
        matches!(self, Self::Send | Self::Refuse(Reason::NotRepeated))
    }
}

impl<'a> AccountView<'a> {
    /// Returns the blocked sources, from which every password is rejected.
    pub fn block(&self) -> Option<Block> {
        self.limit(self.record.failures_forgotten_at())?.block()
    }

    fn limit(&self, flushed_at: Option<Tick>) -> Option<GuessLimit<'a>> {
        let &Self { read, record, extra_guesses, now, .. } = self;
        Some(GuessLimit { record, extra: extra_guesses?, state: read.state(), flushed_at, now })
    }

    /// Returns the failures that count against the failure budget, or `None` if no policy is known that locks the
    /// account.
    pub fn spent(&self) -> Option<u32> {
        Some(self.count()?.spent())
    }

    /// Returns the policy that the proxy applies to the account.
    pub fn policy(&self) -> Option<LockoutPolicy> {
        self.read.policy()
    }

    fn count(&self) -> Option<FailureCount<'a>> {
        let &Self { read, record, now, .. } = self;
        Some(FailureCount { policy: read.policy()?, record, state: read.state(), server: read.server, now })
    }

    /// Returns the forecast for a bind whose source is not blocked.
    pub fn forecast(&self) -> Forecast {
        let record = self.record;
        let failed = record.failures().rev().map(|(_, failed)| failed.presented);
        let tried: Vec<PresentedPassword> =
            record.throttled().take(MAX_THROTTLED).map(|held| held.presented).chain(failed).collect();
        let mut known: Vec<KnownPassword> = Vec::new();
        for password in record.successes().chain(tried.iter().map(|it| it.password)) {
            if known.iter().all(|it| it.password != password) {
                let source = tried.iter().find(|it| it.password == password).map_or(UNKNOWN_SOURCE, |it| it.source);
                let has_failed_since_change = self.evidence(password, None).has_failed_since_change();
                known.push(KnownPassword {
                    password,
                    outlook: self.outlook(password, source),
                    has_failed_since_change,
                    accepted: self.accepted(password),
                });
            }
        }
        let is_failing = |it: &PresentedPassword| {
            self.judge(UNKNOWN_PASSWORD, it.source, self.record.failures_forgotten_at()).1
                == Ruling::Refuse(Reason::NotRepeated)
        };
        let unknown = self.outlook(UNKNOWN_PASSWORD, UNKNOWN_SOURCE);
        Forecast { unknown, has_failing_source: tried.iter().any(is_failing), known }
    }

    fn accepted(&self, password: PasswordTag) -> Accepted {
        let Some(state) = self.read.state() else { return Accepted::NotKnown };
        if self.record.has_succeeded_under(PasswordTags { current: password, previous: None }, state.password_version) {
            // Active Directory goes on accepting the phone's former password for an hour after the change.
            return if state.directory.spares_former_password() { Accepted::NotKnown } else { Accepted::SinceChange };
        }
        let has_succeeded = self.record.successes().any(|it| it == password);
        let has_changed = self.record.version_of_last_success().is_some_and(|then| then != state.password_version);
        // Where only `modifyTimestamp` shows a change, that change may be the write that has disabled the account.
        let is_certain = matches!(state.changed, PasswordChange::Password(_));
        if has_succeeded && has_changed && is_certain { Accepted::BeforeChange } else { Accepted::NotKnown }
    }

    pub(in crate::decision) fn outlook(&self, password: PasswordTag, source: SourceTag) -> Outlook {
        let (class, now) = self.judge(password, source, self.record.failures_forgotten_at());
        Outlook { class, now, after_flush: self.judge(password, source, Some(self.now)).1 }
    }

    fn judge(&self, password: PasswordTag, source: SourceTag, flushed: Option<Tick>) -> (PasswordClass, Ruling) {
        self.judge_by(self.evidence(password, flushed), source, flushed)
    }

    pub(super) fn judge_by(
        &self,
        mut evidence: Evidence<'a>,
        source: SourceTag,
        flushed: Option<Tick>,
    ) -> (PasswordClass, Ruling) {
        let &Self { record, reserve, .. } = self;
        // Until something fails at the proxy, a login with the last password causes no account read, and so does not
        // notice a password change.
        let before_read = Evidence { state: None, ..evidence };
        if record.has_no_attempts_since_success() && before_read.is_good() {
            evidence = before_read;
        }
        let guard = self.count().map_or(Guard::NoLockout, |count| {
            let limit = self.limit(flushed);
            let budget = Budget { count, reserve: reserve.unwrap_or(RETRY_RESERVE), flushed_at: flushed, limit };
            if reserve.is_some() {
                Guard::of_soft_lockout(budget.after_write(self.purged_at))
            } else {
                Guard::Retries(budget)
            }
        });
        let class = classify(&evidence);
        (class, rule(class, &evidence, source, &guard))
    }

    pub(super) fn evidence(&self, password: PasswordTag, flushed: Option<Tick>) -> Evidence<'a> {
        let state = self.read.state();
        let is_last_login = self.record.successes().next() == Some(password);
        let login_since_change =
            LoginSinceChange::of(state, |time| is_last_login && self.last_login.is_some_and(|age| age < time));
        Evidence {
            record: self.record,
            password: PasswordTags { current: password, previous: None },
            state,
            threshold: self.read.policy().map(|policy| policy.max_failures),
            forgotten_at: flushed.max(self.purged_at).max(self.flushed_all_at),
            name: NameMemory { login_since_change, ..NameMemory::default() },
            ttl: self.ttl,
            now: self.now,
        }
    }
}

impl KnownPassword {
    /// Returns true if the password is rejected because of what is known about it. An unknown password is treated like
    /// [`Forecast::unknown`].
    pub fn is_refused(&self) -> bool {
        self.outlook.class != PasswordClass::Unknown && self.outlook.now != Ruling::Send
    }
}

impl Forecast {
    /// Returns the rejected passwords of which one may be correct, because no other password is known to be correct.
    pub fn refused_candidates(&self) -> impl Iterator<Item = &KnownPassword> {
        let has_good_one = self.known.iter().any(|it| it.outlook.class == PasswordClass::KnownGood);
        self.known.iter().filter(move |it| it.is_refused() && !has_good_one)
    }
}
