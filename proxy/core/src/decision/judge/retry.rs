//! Predicts whether the password of a cached failure would be forwarded if it were sent again, for `explain`.

use std::time::Duration;

use super::Ruling;
use super::evidence::{Evidence, NameMemory};
use super::forecast::{AccountView, UNKNOWN_PASSWORD, UNKNOWN_SOURCE};
use super::limit::BlockedSources;
use crate::account::decide::{self, CurrentVersion, RememberedFailure, RetryDecision};
use crate::account::{AccountState, PasswordVersion, TIMESTAMP_ROUNDING};
use crate::decision::accounts::Found;
use crate::store::record::SourceTag;
use crate::store::{PasswordTag, USUAL_ANSWER_TIME};
use crate::time::Tick;

/// A failure in the negative cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CachedAttempt {
    /// When the failed bind was sent. `None` if the reply of the member that has the failure lacks that time.
    pub sent_at: Option<Tick>,
    pub password_version: Option<PasswordVersion>,
    /// False if its TTL is over.
    pub is_live: bool,
    pub hits: u32,
}

/// The predicted result of the next bind with a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextTry {
    Forwarded,
    Refused,
    /// The result depends on the client's address, on the server, or on something that this member does not know.
    Uncertain,
}

impl NextTry {
    /// Returns the prediction that all these possible results agree on.
    pub fn of_all(possible: impl IntoIterator<Item = Self>) -> Option<Self> {
        possible.into_iter().reduce(|one, other| if one == other { one } else { Self::Uncertain })
    }

    /// Predicts the result from the TTL alone, for a proxy that reads no accounts.
    pub fn by_ttl(cached: &CachedAttempt) -> Self {
        if cached.is_live { Self::Refused } else { Self::Forwarded }
    }
}

impl AccountView<'_> {
    /// Follows the same steps as a bind: the guess limit, the cache, and then the rules for the password's class.
    /// `reread_after` is `checkSeconds`.
    pub fn next_try(&self, cached: &CachedAttempt, reread_after: Duration) -> NextTry {
        match (self.block().map(|block| block.sources), self.next_try_unless_blocked(cached, reread_after)) {
            (Some(BlockedSources::All), _) | (_, NextTry::Refused) => NextTry::Refused,
            (Some(BlockedSources::Guessing(_)), _) => NextTry::Uncertain,
            (None, next_try) => next_try,
        }
    }

    fn next_try_unless_blocked(&self, cached: &CachedAttempt, reread_after: Duration) -> NextTry {
        let Some(sent_at) = cached.sent_at else { return NextTry::Uncertain };
        let current = match &self.read.found {
            Found::Account(state) => {
                Some(CurrentVersion::of(state, self.record.changed_unseen(state.password_version).is_some()))
            }
            Found::Nobody => Some(CurrentVersion::NOBODY),
            Found::Unreadable | Found::Late => None,
        };
        let failure = cached.password_version.map(|password_version| RememberedFailure {
            password_version,
            is_live: cached.is_live,
            age: self.now.since(sent_at),
        });
        let decision = match (failure, current) {
            (Some(failure), Some(current)) => decide::repeated(&failure, current),
            // The account read for this prediction has failed, but the next bind's own read may succeed.
            (Some(_), None) => return NextTry::Uncertain,
            // A failure that lasts only for `firstTTLSeconds` is not retried early, and `cached` does not show whether
            // this is such a failure.
            (None, _) if cached.is_live && self.may_be_reset_since(sent_at) => return NextTry::Uncertain,
            (None, _) if cached.is_live => RetryDecision::Refuse,
            (None, _) => RetryDecision::Retry,
        };
        // A bind at a locked account skips the cache.
        if self.read.state().is_some_and(AccountState::checks_no_password) {
            return NextTry::Forwarded;
        }
        let deserves_retry = |(password, _): &(PasswordTag, SourceTag)| self.evidence(*password, None).deserves_retry();
        let may_get_retry = failure.is_some() && self.candidates(sent_at).iter().any(deserves_retry);
        if decision.refuses() && !may_get_retry {
            return NextTry::Refused;
        }
        let judged = |(password, source)| {
            let evidence = self.evidence(password, self.record.failures_forgotten_at());
            let name = NameMemory { failure, current, hits: cached.hits, ..evidence.name };
            match self.judge_by(Evidence { name, ..evidence }, source, self.record.failures_forgotten_at()).1 {
                Ruling::Send => NextTry::Forwarded,
                Ruling::Refuse(_) => NextTry::Refused,
            }
        };
        match NextTry::of_all(self.candidates(sent_at).into_iter().map(judged)) {
            // The user's new password was set a moment ago. A member keeps rejecting it until it reads the account
            // again.
            Some(NextTry::Forwarded) if failure.is_some() && self.has_changed_within(reread_after) => {
                NextTry::Uncertain
            }
            next_try => next_try.unwrap_or(NextTry::Uncertain),
        }
    }

    /// Returns the passwords that a cached failure may be about, each from its last address and from a new one.
    ///
    /// The cache hashes a password with its name, whereas the account's record hashes it with the account, so only the
    /// time of the failure connects the two.
    fn candidates(&self, sent_at: Tick) -> Vec<(PasswordTag, SourceTag)> {
        // The copy of a failure under another name is dated one millisecond after that failure.
        let later = || self.record.failures().filter(|(at, _)| at.next() >= sent_at);
        let soon_after = later().take_while(|(at, _)| *at <= sent_at.after(USUAL_ANSWER_TIME));
        let mut failed: Vec<_> = soon_after.map(|(_, it)| (it.presented.password, it.presented.source)).collect();
        if failed.is_empty() {
            failed.extend(later().map(|(_, it)| (it.presented.password, it.presented.source)));
            failed.push((UNKNOWN_PASSWORD, UNKNOWN_SOURCE));
        }
        failed.into_iter().flat_map(|(password, source)| [(password, source), (password, UNKNOWN_SOURCE)]).collect()
    }

    fn may_be_reset_since(&self, sent_at: Tick) -> bool {
        self.has_changed_within(self.now.since(sent_at))
    }

    fn has_changed_within(&self, time: Duration) -> bool {
        let Some(state) = self.read.state() else { return false };
        state.changed.time().is_some_and(|changed| state.read_at.since(changed) < time + TIMESTAMP_ROUNDING)
    }
}
