//! The gate in front of the directories: this process's store (the negative cache of failed binds), and the tasks,
//! metrics and cluster around the core's decision about a bind.
//!
//! [`Presented::begin`] looks a bind up without waiting. Unless the negative cache has the answer, it returns an
//! [`Attempt`], whose steps the session performs.
//!
//! Identical binds are coalesced (single-flight). One holds the *lease*, the right to send this name and password to
//! the directory, and the others wait for its *verdict*. If that bind ends without a verdict, the lease passes to the
//! next.

mod account_lock;
mod attempt;
mod bind_outcome;
mod blocks;
mod effects;
mod failure_stats;
mod hashing_keys;
mod lease;
mod login_slots;
mod password_change;
mod service_account;
mod spraying;
mod unsaved;

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use bindproxy_core::account::AccountId;
use bindproxy_core::decision::Accounts;
use bindproxy_core::decision::login_queue::{AcceptedLogin, LoginRate};
use bindproxy_core::decision::step::Slots;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::store::{BindCache, FlushScope, Flushed, NameKey, Outcome, Release, StoreEffect, UnknownChanges};
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

pub use self::account_lock::AccountGuard;
pub use self::attempt::{Attempt, Lookup, Presented, Ticket, await_equal};
pub use self::blocks::{NewBlock, NewPreventedLockout};
use self::failure_stats::FailureStats;
pub use self::failure_stats::{Age, CountsId, Date, Extent, HandedOverCounts, MAX_EVENTS, Parcel, SavedCounts};
pub use self::login_slots::{LoginSlots, SlotGuard, SlotRequest, await_slot};
pub use self::password_change::PasswordChange;
pub use self::service_account::ServiceAccountCoordinator;
pub use self::spraying::SprayWatch;
use self::unsaved::Unsaved;
pub use self::unsaved::Urgency;
use crate::clock::Clock;
use crate::cluster::clock::ClusterClock;
use crate::cluster::handle::ClusterHandle;
use crate::cluster::waiter::Waiter;
use crate::metrics::Metrics;

pub struct Gate {
    cache: Arc<BindCache<Waiter>>,
    time: Arc<ClusterClock>,
    /// The states of accounts that were read lately.
    accounts: Accounts,
    login_slots: LoginSlots,
    sprays: SprayWatch,
    new_blocks: Mutex<Vec<NewBlock>>,
    new_prevented_lockouts: Mutex<Vec<NewPreventedLockout>>,
    unknown_changes: Mutex<UnknownChanges>,
    unsaved: Unsaved,
    /// The time since which no hashing key has been removed: the start of the process, or the last removal.
    has_all_keys_since: Mutex<ProcessTick>,
    clock: Clock,
    metrics: Arc<Metrics>,
    cluster: OnceLock<Arc<ClusterHandle>>,
    failure_stats: FailureStats,
}

impl Gate {
    pub fn new(
        cache: BindCache<Waiter>,
        time: ClusterClock,
        clock: Clock,
        metrics: Arc<Metrics>,
        workers: usize,
    ) -> Arc<Self> {
        Arc::new(Self {
            cache: Arc::new(cache),
            time: Arc::new(time),
            accounts: Accounts::default(),
            login_slots: LoginSlots::default(),
            sprays: SprayWatch::new(metrics.spraying.clone()),
            new_blocks: Mutex::default(),
            new_prevented_lockouts: Mutex::default(),
            unknown_changes: Mutex::default(),
            unsaved: Unsaved::default(),
            has_all_keys_since: Mutex::new(clock.now()),
            clock,
            metrics,
            cluster: OnceLock::new(),
            failure_stats: FailureStats::new(workers, clock),
        })
    }

    /// Returns the negative cache of failed binds.
    pub fn cache(&self) -> &Arc<BindCache<Waiter>> {
        &self.cache
    }

    /// Returns the cluster's clock, which the negative cache and the reports use.
    pub fn time(&self) -> &Arc<ClusterClock> {
        &self.time
    }

    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    pub fn sprays(&self) -> &SprayWatch {
        &self.sprays
    }

    /// Returns the names under which clients have lately tried these accounts.
    pub fn names_of(&self, accounts: &[AccountId]) -> Vec<(AccountId, NameKey)> {
        self.accounts.names_of(accounts)
    }

    /// Returns the key of the failure record that is used to decide binds with this name while the account's state
    /// cannot be read.
    pub fn record_key_without_read(&self, name: NameKey) -> RecordKey {
        self.accounts.record_key_without_read(self.cache(), name)
    }

    /// Begins [`Step::TakeSlot`](bindproxy_core::decision::step::Step::TakeSlot).
    pub fn request_slot(&self, slots: Slots, now: ProcessTick) -> (SlotRequest, LoginRate) {
        self.login_slots.request(slots, now)
    }

    /// Lets the logins that wait for a slot of this account proceed after a login has succeeded without a slot.
    pub fn note_success_without_slot(&self, account: RecordKey, success: AcceptedLogin) {
        self.login_slots.note_success(account, success);
    }

    /// Connects the gate to the cluster. Called once.
    pub fn join(&self, cluster: Arc<ClusterHandle>) {
        let _ = self.cluster.set(cluster);
    }

    pub fn cluster(&self) -> Option<&Arc<ClusterHandle>> {
        self.cluster.get()
    }

    /// Clears the cached failures of `name` after its password or lockout state changed, because a rejected password
    /// may be correct now.
    pub fn password_changed(&self, name: &[u8], now: ProcessTick) {
        self.publish(self.cache.password_changed(name, self.time.of(now)));
    }

    /// Clears cached failures, on this member and on the others.
    pub fn flush(&self, scope: FlushScope<'_>) -> Flushed {
        let flushed = self.cache.flush(scope, self.time.now());
        self.publish(flushed.effects.clone());
        flushed
    }

    /// Ends the block of an account, on this member and on the others.
    pub fn flush_account(&self, account: AccountId) {
        self.publish(Vec::from_iter(self.cache.flush_account(account, self.time.now())));
    }

    /// Counts and logs changes of the negative cache, and gossips them to the other members.
    #[inline]
    pub fn publish(&self, effects: Vec<StoreEffect>) {
        if !effects.is_empty() {
            self.count_and_gossip(effects);
        }
    }

    fn count_and_gossip(&self, effects: Vec<StoreEffect>) {
        self.unsaved.note(if effects.iter().all(StoreEffect::is_refresh) { Urgency::Refresh } else { Urgency::Change });
        effects::count_and_log(&self.metrics, &effects, effects::Origin::Here);
        if let Some(cluster) = self.cluster.get() {
            cluster.publish(effects);
        }
    }

    /// Notes that the negative cache has changed, so that the state file is written again.
    pub fn mark_dirty(&self) {
        self.unsaved.note(Urgency::Change);
    }

    pub fn unsaved(&self) -> &Unsaved {
        &self.unsaved
    }

    /// Counts and logs changes of the negative cache that came from another member.
    pub fn on_peer_update(&self, effects: &[StoreEffect]) {
        self.mark_dirty();
        effects::count_and_log(&self.metrics, effects, effects::Origin::Cluster);
    }

    /// Wakes the binds that waited for an identical bind, with the directory's answer or with the right to be sent
    /// themselves (the lease).
    ///
    /// If a client has gone when its turn to send comes, the turn passes to the next waiting bind, or all others would
    /// wait until their timeout. This is a loop rather than recursion, because thousands may have given up while a
    /// directory did not answer.
    pub fn release(&self, released: Vec<(Waiter, Release)>) {
        let mut released = VecDeque::from(released);
        while let Some((waiter, release)) = released.pop_front() {
            let undelivered = match waiter {
                Waiter::Session(session) => session.send(release).err(),
                Waiter::Peer(peer) => match self.cluster.get() {
                    Some(cluster) => {
                        cluster.released(peer, release);
                        None
                    }
                    None => Some(release),
                },
            };
            if let Some(Release::Forward(lease)) = undelivered {
                let settled = self.cache.settle(lease, Outcome::Fault, self.time.now());
                self.publish(settled.effects);
                released.extend(settled.released);
            }
        }
    }
}
