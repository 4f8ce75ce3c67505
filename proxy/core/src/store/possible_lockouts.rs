//! Recognizes from the directory's responses that a name may be locked, where its account cannot be read.
//!
//! Each member knows only the responses that it has received itself. They are kept while the name has a cached failure.

use std::sync::Arc;
use std::time::Duration;

use super::cache::BindCache;
use super::entries::Entries;
use super::flight::{Conclusion, Lease};
use super::key::{Credential, NameKey};
use super::rejections::Rejections;
use super::rules::is_of_active_directory;
use super::settle::Settled;
use super::verdict::Verdict;
use crate::time::Tick;

/// A name with this many failures since its last login may be locked. OpenLDAP's responses do not reveal a lockout.
const FAILURES_OF_POSSIBLE_LOCKOUT: usize = 5;

/// How the directory would reject an unknown password of a name that may be locked.
pub(crate) struct PossibleLockout {
    /// Set if the directory has said that the account is locked.
    pub(crate) response: Option<Arc<Verdict>>,
    pub(crate) duration: Duration,
}

impl Entries {
    /// Sets [`super::StoredFailure::may_be_locked`] for all failures of the name.
    fn flag_name(&mut self, name: &NameKey, may_be_locked: bool) {
        self.update_name(name, |entry| entry.may_be_locked = may_be_locked);
    }

    /// Flags a name after a failure, which may come from another member.
    pub(super) fn flag_if_many(&mut self, name: &NameKey) {
        if self.chain(name).count() >= FAILURES_OF_POSSIBLE_LOCKOUT || self.rejections.contains_key(name) {
            self.flag_name(name, true);
        }
    }
}

impl<W> BindCache<W> {
    /// Returns true if the name has enough failures since its last login that it may be locked.
    pub(crate) fn has_failures_of_lockout(&self, credential: &Credential) -> bool {
        self.shards.failure_count(credential) >= FAILURES_OF_POSSIBLE_LOCKOUT
    }

    /// Notes that the directory took `duration` to reject a bind of a name that may be locked. `locked` is its response
    /// if that says so.
    pub(crate) fn note_possible_lockout(
        &self,
        credential: &Credential,
        locked: Option<&Arc<Verdict>>,
        duration: Duration,
        now: Tick,
    ) {
        for (name, _) in credential.hashes() {
            let entries = &mut self.shards.lock(&name).entries;
            if !entries.has_name(&name) {
                continue;
            }
            entries.flag_name(&name, true);
            let earlier = entries.rejections.remove(&name);
            entries.rejections.insert(name, Rejections::after(earlier, locked, duration, now));
        }
    }

    /// Returns `None` if nothing suggests that the name is locked.
    pub(crate) fn possible_lockout(&self, credential: &Credential, now: Tick) -> Option<PossibleLockout> {
        let rejections =
            credential.hashes().find_map(|(name, _)| self.shards.lock(&name).entries.rejections.get(&name).cloned());
        let duration = rejections.as_ref().and_then(|it| it.duration(now)).unwrap_or_default();
        let locked = rejections.and_then(|it| it.locked).filter(|(at, _)| !self.was_checked_since(credential, *at));
        let response = locked.map(|(_, verdict)| verdict);
        // Active Directory always says when an account is locked.
        let may_hide_lockout = || {
            let latest = |(name, _)| self.shards.lock(&name).entries.latest_answer(&name);
            !credential.hashes().find_map(latest).is_some_and(|verdict| is_of_active_directory(&verdict))
        };
        if response.is_some() || (self.has_failures_of_lockout(credential) && may_hide_lockout()) {
            return Some(PossibleLockout { response, duration });
        }
        credential.hashes().for_each(|(name, _)| self.shards.lock(&name).entries.flag_name(&name, false));
        None
    }

    /// Gives up the lease of a cached password. The next waiter takes it, as with a guess. If the waiters got the
    /// cached response instead, an attacker could recognize the password by making the first bind fail.
    pub(crate) fn hand_over(&self, lease: Lease, now: Tick) -> Settled<W> {
        let released = self.shards.lock(&lease.name()).hand_over(&lease, now);
        Settled { class: None, conclusion: Conclusion::Fault, released, effects: Vec::new() }
    }

    /// Returns true if the directory has checked a password of the name after `time`, at any member.
    ///
    /// Other responses do not end a lockout. An attacker could cause one at will, for example with an unknown control.
    fn was_checked_since(&self, credential: &Credential, time: Tick) -> bool {
        credential.hashes().any(|(name, _)| {
            let shard = self.shards.lock(&name);
            shard.names.last_login(&name) >= Some(time)
                || !shard.entries.stamps_since(&name, Some(time.next())).is_empty()
        })
    }
}
