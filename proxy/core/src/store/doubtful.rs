//! The failures that a server may have caused by lacking the account, as a replica does that is still empty.
//!
//! Such a server counts nothing, so withdrawing them costs an account no attempt that it would not have cost anyway.

use std::collections::HashMap;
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
/// A password that had failed more often before is wrong at other servers too. So a server that only seems to come and go
/// cannot give an old password more attempts than this.
const MAX_LEVEL: u8 = 2;

#[derive(Clone, Debug)]
pub struct DoubtfulFailure {
    name: NameKey,
    digest: Digest,
    stamp: Stamp,
    level: u8,
    in_record: Option<Box<AccountFact>>,
}

/// The doubtful failures of one server.
#[derive(Debug, Default)]
pub struct DoubtfulFailures(HashMap<(NameKey, Digest), DoubtfulFailure>);

impl DoubtfulFailure {
    /// Returns the failure among the effects of one answer, unless the server has shown that it has the account.
    #[must_use]
    pub fn among(effects: &[StoreEffect]) -> Option<Self> {
        let (mut failure, mut in_record) = (None, None);
        for effect in effects {
            match effect {
                StoreEffect::Learned { name, digest, stamp, verdict, level, password_version, ttl: _ } => {
                    // slapd sends the control only for an entry that it has.
                    let has_account = verdict.has_password_policy_control()
                        || password_version.is_some_and(|version| version != PasswordVersion::NO_ACCOUNT);
                    failure = (!has_account).then_some((*name, *digest, *stamp, *level));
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
        let (name, digest, stamp, level) = failure?;
        Some(Self { name, digest, stamp, level, in_record: in_record.copied().map(Box::new) })
    }
}

impl DoubtfulFailures {
    pub fn add(&mut self, failure: DoubtfulFailure) {
        let key = (failure.name, failure.digest);
        let first_level = self.0.get(&key).map(|earlier| earlier.level);
        if first_level.is_some() || (failure.level <= MAX_LEVEL && self.0.len() < MAX_FAILURES) {
            self.0.insert(key, DoubtfulFailure { level: first_level.unwrap_or(failure.level), ..failure });
        }
    }

    pub fn append(&mut self, later: Self) {
        later.0.into_values().for_each(|failure| self.add(failure));
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<W> BindCache<W> {
    /// Ends the failures that `server` has caused without having their accounts, and the distrust that came of them.
    pub fn withdraw_failures(&self, server: &Arc<str>, failures: DoubtfulFailures, now: Tick) -> Vec<StoreEffect> {
        let max_ttl = self.policy.load().max_ttl;
        let mut effects = Vec::new();
        for DoubtfulFailure { name, digest, stamp, level: _, in_record } in failures.0.into_values() {
            let stored = self.shard(&name).entries.fact(&name, &digest, max_ttl, now);
            // Another server may have refused the password since.
            let Some(stored) = stored.filter(|stored| stored.stamp == stamp) else { continue };
            effects.extend(self.withdraw(stored, now));
            effects.extend(in_record.and_then(|fact| self.withdraw_from_record(&fact)));
        }
        if self.upstreams.with(server, std::mem::take).is_distrusted() {
            effects.push(StoreEffect::UpstreamTrusted { upstream: Arc::clone(server) });
        }
        effects
    }

    fn withdraw_from_record(&self, AccountFact { record_key, event }: &AccountFact) -> Option<StoreEffect> {
        let EventKind::Failed(failed) = event.kind else { return None };
        let presented = PresentedPassword { is_stale: false, ..failed.presented };
        let uncounted = FailedAttempt { presented, validity: Validity::ThisNameOnly, spent: 0, ..failed };
        self.add_event(*record_key, EventKind::Failed(uncounted), Tick(event.at.0.saturating_add(1)))
    }
}
