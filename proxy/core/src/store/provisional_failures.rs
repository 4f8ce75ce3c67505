//! Withdraws the failures that a server may have caused just by lacking the account.
//!
//! A new replica that is still empty rejects Alice's correct password as if it were incorrect. If that failure stayed
//! cached, she would be rejected for a whole TTL, although the other servers have her account. Such a server has no
//! entry in which to count failures, so withdrawing them brings no account closer to a lockout.

use std::sync::Arc;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::Stamp;
use super::key::{Digest, NameKey};
use super::record::{AccountFact, EventKind, FailedAttempt, PresentedPassword, Validity};
use crate::account::PasswordVersion;
use crate::time::Tick;

/// Failures beyond this number stay for their TTL.
const MAX_FAILURES: usize = 16_384;
/// Failures above this TTL escalation level are not ended early: a password that has failed that often is incorrect at
/// other servers too. Otherwise a server that keeps seeming empty would give an old password a new attempt each time,
/// until the account locks.
const MAX_LEVEL: u8 = 2;

/// A failure that is not tied to a version of the account's password. It is cached, but is ended early if its server
/// turns out to lack the account.
#[derive(Clone, Debug)]
pub struct ProvisionalFailure {
    name: NameKey,
    digest: Digest,
    stamp: Stamp,
    level: u8,
    shows_entry: bool,
    /// True if no check has shown that the server lacked entries.
    may_be_counted: bool,
    in_record: Option<Box<AccountFact>>,
}

/// The cached failures of one server that are ended early if that server turns out to be empty. It is a list, because
/// any client can fill it with unknown names and a map would take several times the memory.
#[derive(Debug, Default)]
pub struct ProvisionalFailures(Vec<ProvisionalFailure>);

impl ProvisionalFailure {
    /// Returns the failure among the cache updates that one bind response has caused, unless the account was read.
    pub fn among(effects: &[StoreEffect]) -> Option<Self> {
        let (mut failure, mut in_record) = (None, None);
        for effect in effects {
            match effect {
                StoreEffect::Learned { name, digest, stamp, verdict, level, password_version, ttl: _ } => {
                    let was_read = password_version.is_some_and(|version| version != PasswordVersion::NO_ACCOUNT);
                    failure = (!was_read).then(|| Self {
                        name: *name,
                        digest: *digest,
                        stamp: *stamp,
                        level: *level,
                        // slapd sends the password policy control only for an entry that it has.
                        shows_entry: verdict.has_password_policy_control(),
                        may_be_counted: false,
                        in_record: None,
                    });
                }
                StoreEffect::Recorded(fact) if let EventKind::Failed(failed) = fact.event.kind => {
                    if failed.presented.version.is_some() {
                        return None;
                    }
                    in_record = Some(fact);
                }
                _ => {}
            }
        }
        Some(Self { in_record: in_record.copied().map(Box::new), ..failure? })
    }

    /// Returns true if the server has an entry of this name, so that it is not empty. It may still belong to another
    /// directory.
    pub fn shows_entry(&self) -> bool {
        self.shows_entry
    }
}

impl From<ProvisionalFailure> for ProvisionalFailures {
    fn from(failure: ProvisionalFailure) -> Self {
        Self(vec![failure])
    }
}

impl ProvisionalFailures {
    pub fn add(&mut self, failure: ProvisionalFailure) {
        if self.0.len() < MAX_FAILURES {
            self.0.push(failure);
        }
    }

    pub fn append(&mut self, mut later: Self) {
        if self.is_empty() {
            *self = later;
        } else {
            self.0.append(&mut later.0);
        }
        self.keep_latest();
    }

    /// Keeps the latest failure of each password, with the TTL escalation level of its first failure.
    fn keep_latest(&mut self) {
        self.0.sort_unstable_by_key(|failure| (failure.name, failure.digest.0, failure.stamp));
        self.0.dedup_by(|later, first| {
            let is_same = (later.name, later.digest) == (first.name, first.digest);
            if is_same {
                (first.stamp, first.in_record) = (later.stamp, later.in_record.take());
            }
            is_same
        });
        self.0.retain(|failure| failure.level <= MAX_LEVEL);
        self.0.truncate(MAX_FAILURES);
    }

    /// Removes and returns the failures that are cached for a whole TTL for the first time. If only these are withdrawn,
    /// an old password fails at most once more, and a known-good one keeps its short first TTL. They still use up the
    /// failure budget, or an attacker who makes a check time out could lock the account despite soft lockout.
    pub fn take_first_failures(&mut self) -> Self {
        let first = self.0.extract_if(.., |failure| failure.level == 1);
        Self(first.map(|failure| ProvisionalFailure { may_be_counted: true, ..failure }).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<W> BindCache<W> {
    /// Ends the failures that a server may have caused because it lacked the accounts.
    #[must_use = "effects must be published"]
    pub fn withdraw_failures(&self, mut failures: ProvisionalFailures, now: Tick) -> Vec<StoreEffect> {
        failures.keep_latest();
        let max_ttl = self.policy.load().max_ttl;
        let mut effects = Vec::new();
        for ProvisionalFailure { name, digest, stamp, level: _, shows_entry: _, may_be_counted, in_record } in
            failures.0
        {
            let stored = self.shards.lock(&name).entries.fact(&name, &digest, max_ttl, now);
            // Another server may have rejected the password since.
            let Some(stored) = stored.filter(|stored| stored.stamp == stamp) else { continue };
            effects.extend(self.withdraw(stored, now));
            effects.extend(in_record.and_then(|fact| self.withdraw_from_record(&fact, may_be_counted)));
        }
        effects
    }

    /// Clears the suspect status of a server that has rejected known-good passwords because it lacked the accounts.
    #[must_use = "effects must be published"]
    pub fn trust_again(&self, server: &Arc<str>) -> Vec<StoreEffect> {
        let was_suspect = self.upstreams.with(server, std::mem::take).is_suspect();
        Vec::from_iter(was_suspect.then(|| StoreEffect::UpstreamTrusted { upstream: Arc::clone(server) }))
    }

    #[must_use = "effects must be published"]
    fn withdraw_from_record(&self, fact: &AccountFact, may_be_counted: bool) -> Option<StoreEffect> {
        let AccountFact { record_key, event } = fact;
        let EventKind::Failed(failed) = event.kind else { return None };
        let presented = PresentedPassword { is_stale: false, ..failed.presented };
        let spent = if may_be_counted { failed.spent } else { 0 };
        let withdrawn = FailedAttempt { presented, validity: Validity::ThisNameOnly, spent, ..failed };
        self.add_event(*record_key, EventKind::Failed(withdrawn), event.at.next())
    }
}
