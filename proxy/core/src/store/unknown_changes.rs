//! Tracks password changes whose result the proxy has not seen.
//!
//! Alice sets a new password through the proxy, and the connection breaks before the answer. The directory may carry
//! the change out at any moment. If she tries the new password just before that, it would be cached as known-bad for a
//! whole TTL. So for a while, cached failures of the new password expire early.

use std::collections::VecDeque;
use std::time::Duration;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::FailureFact;
use super::key::{Credential, NameKey, PasswordDigest};
use crate::time::Tick;

const FOLLOW_TIME: Duration = Duration::from_secs(300);
/// The maximum number of tracked password changes. There is a limit because any client can begin a change and
/// disconnect.
const MAX_CHANGES: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownChange {
    name: NameKey,
    /// The new password. `None` if the request contains only its hash, or lets the directory generate it.
    password: Option<PasswordDigest>,
}

#[derive(Debug, Default)]
pub struct UnknownChanges(VecDeque<(UnknownChange, Tick)>);

impl UnknownChange {
    pub fn to(Credential { name, digest, previous: _, legacy: _ }: &Credential) -> Self {
        Self { name: *name, password: Some(digest.password()) }
    }

    pub fn of(name: NameKey) -> Self {
        Self { name, password: None }
    }

    /// Clears the cached failures whose password may be the new one, if they are at least `age` old.
    #[must_use = "effects must be published"]
    fn withdraw<W>(&self, cache: &BindCache<W>, age: Duration, now: Tick) -> Vec<StoreEffect> {
        let mut failures = cache.shards.lock(&self.name).entries.live_facts(&self.name, now);
        failures.retain(|failure| now.since(failure.stamp.at()) >= age && self.may_set(cache, failure));
        failures.into_iter().filter_map(|failure| cache.withdraw(failure, now)).collect()
    }

    /// Returns true if the password of this cached failure may be the new password.
    ///
    /// If the request does not reveal the new password, every password that has failed once gets one more attempt,
    /// except a former password. With more attempts, the old passwords on Alice's devices would lock her account.
    fn may_set<W>(&self, cache: &BindCache<W>, failure: &FailureFact) -> bool {
        match self.password {
            Some(password) => failure.digest.password() == password,
            None => failure.level == 1 && !cache.shards.lock(&self.name).names.was_right(&self.name, &failure.digest),
        }
    }
}

impl UnknownChanges {
    /// Starts tracking a change, and ends the cached failures of its new password.
    #[must_use = "effects must be published"]
    pub fn add<W>(&mut self, cache: &BindCache<W>, change: UnknownChange, now: Tick) -> Vec<StoreEffect> {
        self.0.retain(|(other, _)| *other != change);
        if self.0.len() >= MAX_CHANGES {
            self.0.pop_front();
        }
        self.0.push_back((change, now));
        change.withdraw(cache, Duration::ZERO, now)
    }

    /// Clears the cached failures of the new passwords within `firstTTLSeconds`, whichever member cached them.
    /// `interval` is the time until the next call.
    #[must_use = "effects must be published"]
    pub fn sweep<W>(&mut self, cache: &BindCache<W>, interval: Duration, now: Tick) -> Vec<StoreEffect> {
        self.0.retain(|(_, since)| now.since(*since) < FOLLOW_TIME);
        let age = cache.policy.load().first_ttl.saturating_sub(interval);
        self.0.iter().flat_map(|(change, _)| change.withdraw(cache, age, now)).collect()
    }
}
