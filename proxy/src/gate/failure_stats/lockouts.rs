//! Finds the lockouts that the cache has prevented, or would have in shadow mode.

use bindproxy_core::account::{Lockout, LockoutPolicy};
use bindproxy_core::cluster::message::NodeId;
use bindproxy_core::stats::Failed;
use bindproxy_core::stats::days::Day;
use bindproxy_core::stats::events::Event;
use bindproxy_core::stats::joint::{Account, JointLockouts, Series};
use bindproxy_core::store::NameKey;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::time::Tick;

use crate::gate::Gate;

impl Gate {
    #[inline]
    pub(super) fn count_towards_lockout(&self, name: &NameKey, failed: Failed, now: Tick) {
        let Some(usual) = self.lockout().and_then(Lockout::policy) else { return };
        let Some(max_failures) = self.accounts.threshold(name, usual.max_failures) else { return };
        let policy = LockoutPolicy { max_failures, ..usual };
        let series = |first| Series { name: *name, account: self.accounts.id(name), first, last: now };
        let known = |first| self.sent_to_directory(&series(first), &policy);
        let is_prevented = self.failure_stats.lockouts.failed(name, failed, &policy, known, now);
        if is_prevented {
            self.metrics.lockout_prevented();
        }
        if self.cluster().is_some() {
            self.joint_lockouts().failed(name, failed, || self.account_of(name, max_failures), now);
        } else if is_prevented {
            self.note_prevented(&series(now));
        }
    }

    fn account_of(&self, name: &NameKey, max_failures: u32) -> Account {
        // A new member may reject the old password from Alice's phone without ever having read her account, so find the
        // account's ID without a read.
        let id = self.record_key_without_read(*name).account();
        Account { id, max_failures, is_known: id.is_some() || self.cache.shards().has_logged_in(name) }
    }

    /// Returns how many failed binds for this name all members have forwarded within the observation window. Returns
    /// `None` if the directory might not have added up this series of failures, for example because a login reset its
    /// count.
    fn sent_to_directory(&self, series: &Series, policy: &LockoutPolicy) -> Option<u32> {
        self.would_have_counted(series).then(|| self.cache.attempts_within(&series.name, policy.window, series.last))
    }

    fn would_have_counted(&self, series: &Series) -> bool {
        let Some(account) = series.account else { return self.cache.shards().has_logged_in(&series.name) };
        let record = self.cache.record(RecordKey::Account(account));
        // Active Directory does not count a recent former password, however often a phone sends it.
        let is_spared = record.failures().next_back().is_some_and(|(_, failed)| failed.spent == 0);
        // A login under another of the account's names, or at another member, has reset the directory's failure count.
        // The account's record stores the time of that login one tick late.
        let is_reset = record.last_success().is_some_and(|at| series.first.next() < at && at <= series.last.next());
        !is_spared && !is_reset
    }

    fn note_prevented(&self, series: &Series) {
        // The report counts one lockout for all names of an account.
        let name = series.account.map_or(series.name, |account| NameKey(account.0));
        self.note_past(Event::LockoutPrevented, name, self.time.now().since(series.last));
    }

    pub fn joint_lockouts(&self) -> &JointLockouts {
        &self.failure_stats.joint_lockouts
    }

    /// Counts this member's share of the lockouts that the cluster has prevented.
    pub fn settle_joint_lockouts(&self, own: NodeId) {
        let Some(policy) = self.lockout().and_then(Lockout::policy) else { return };
        let known = |series: &Series| self.sent_to_directory(series, &policy);
        for series in self.joint_lockouts().settle(own, &policy, known, self.time.now()) {
            self.metrics.cluster().lockouts_prevented.inc();
            self.note_prevented(&series);
        }
    }

    /// Counts a lockout that the directory made because of a bind in shadow mode.
    pub fn record_lockout(&self, name: NameKey) {
        let Some(policy) = self.lockout().and_then(Lockout::policy) else { return };
        let now = self.time.now();
        let known = self.cache.attempts_within(&name, policy.window, now);
        let event = match self.failure_stats.lockouts.locked(&name, &policy, known, now) {
            Some(true) => Event::LockoutPreventable,
            Some(false) => Event::LockoutInevitable,
            None => return,
        };
        self.note(event, name);
    }

    /// Notes that a password of this name was correct.
    pub(in crate::gate) fn record_success(&self, name: &NameKey) {
        if self.failure_stats.policy.load().is_none() {
            return;
        }
        let now = self.time.now();
        self.failure_stats.lockouts.succeeded(name, now);
        if self.cluster().is_some() {
            self.joint_lockouts().logged_in(name, now);
        }
    }

    /// Returns true if too many names have failed since the day `first` to be sure that every lockout was noticed.
    pub fn may_have_missed_lockouts(&self, first: Day) -> bool {
        let now = self.failure_stats.unix(self.clock.now());
        let ago = self.missed_lockouts_until().map(|until| self.time.now().since(until));
        ago.is_some_and(|ago| Day::of_unix(now.saturating_sub(ago.as_secs())) >= first)
    }

    pub(super) fn missed_lockouts_until(&self) -> Option<Tick> {
        self.failure_stats.lockouts.lost_until().max(self.joint_lockouts().lost_until())
    }
}
