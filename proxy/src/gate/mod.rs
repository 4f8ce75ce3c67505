//! The gate in front of the directories: decides whether a bind may be forwarded, and learns from the answer.
//!
//! [`Gate::enter`] decides without waiting. A bind that must wait, for an identical one or for the owner of the name,
//! goes through [`Gate::wait`]. A bind that may be forwarded comes with an [`Attempt`], which must be settled with the
//! directory's answer. Before it is sent, [`bindproxy_core::decision::admit`] judges it by its account.

mod account_lock;
mod attempt;
mod comparison;
mod failure_stats;
mod learned;
mod reading_account;
mod recheck;
mod shadow;
mod spraying;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bindproxy_core::account::PasswordVersion;
use bindproxy_core::decision::Accounts;
use bindproxy_core::decision::ask_owner::{AskOwner, AskOwnerStep, Permit};
use bindproxy_core::store::{
    BindCache, Conclusion, Credential, Decision, FlushScope, Flushed, Outcome, Release, Source, StoreEffect, Verdict,
};
use bindproxy_core::time::Tick;
use tokio::sync::oneshot;

pub use self::account_lock::{until_slice, without_reserved};
pub use self::attempt::Attempt;
use self::failure_stats::FailureStats;
pub use self::failure_stats::{Event, RecordedEvent};
pub use self::reading_account::ReadingAccount;
pub use self::recheck::Recheck;
pub use self::spraying::SprayWatch;
use crate::clock::Clock;
use crate::cluster::clock::ClusterClock;
use crate::cluster::handle::ClusterHandle;
use crate::cluster::waiter::Waiter;
use crate::metrics::Metrics;

pub struct Gate {
    /// The failed-bind store.
    pub cache: Arc<BindCache<Waiter>>,
    /// The clock of the cluster, used by the cache and the offenders report.
    pub time: Arc<ClusterClock>,
    /// The states of accounts that were read lately.
    pub accounts: Accounts,
    pub sprays: SprayWatch,
    has_news: AtomicBool,
    clock: Clock,
    metrics: Arc<Metrics>,
    cluster: OnceLock<Arc<ClusterHandle>>,
    failure_stats: FailureStats,
}

/// The decision about a bind that does not have to wait, or the reason to wait.
pub enum Entry {
    /// The same wrong password for this name was rejected before.
    Answer(Arc<Verdict>),
    /// Forward it.
    Go(Attempt),
    /// Call [`Gate::wait`].
    Wait(WaitFor),
    /// The same password was wrong before, but the account may have changed. Read it, then call [`Recheck::settle`].
    Check(Recheck),
}

pub enum WaitFor {
    /// An identical bind of this process is waiting for the directory.
    Identical(oneshot::Receiver<Release>),
    /// Another member may own the name.
    Owner(Box<Attempt>),
}

/// The decision about a bind that has waited.
pub enum WaitOutcome {
    /// The answer to an identical bind.
    Answer(Arc<Verdict>),
    /// Forward it.
    Go(Box<Attempt>),
    /// Answer with an error.
    Failed(WaitError),
}

/// The reason why a bind that waited may not be forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitError {
    /// The owner of the name could not be reached, and `coordination: Strict` forbids continuing without it.
    Busy,
    /// Another bind took too long.
    TimedOut,
}

impl Gate {
    #[must_use]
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
            sprays: SprayWatch::new(metrics.spraying.clone()),
            has_news: AtomicBool::new(false),
            clock,
            metrics,
            cluster: OnceLock::new(),
            failure_stats: FailureStats::new(workers, clock),
        })
    }

    /// Connects the gate to the cluster. Called once.
    pub fn join(&self, cluster: Arc<ClusterHandle>) {
        let _ = self.cluster.set(cluster);
    }

    #[must_use]
    pub fn cluster(&self) -> Option<&Arc<ClusterHandle>> {
        self.cluster.get()
    }

    /// Decides about a bind without waiting. `now` is a tick of this process's clock. `check_after` is the time for
    /// which a state of an account is used, or `None` if accounts are not read.
    pub fn enter(
        self: &Arc<Self>,
        credential: &Credential,
        source: Source,
        check_after: Option<Duration>,
        now: Tick,
    ) -> Entry {
        self.learned(self.cache.align_twins(credential, self.time.of(now)));
        let is_same = self.is_same_state(credential, check_after, self.time.of(now));
        let mut waiting = None;
        let decision =
            self.cache.decide_by_state(credential, source, is_same, self.time.of(now), || wait(&mut waiting));
        self.metrics.cache_lookup(matches!(decision, Decision::Answer(_)));
        match (decision, waiting) {
            (Decision::Answer(verdict), _) => Entry::Answer(verdict),
            (Decision::Lead(lease), _) => {
                let remembered = check_after.and_then(|_| self.cache.remembered(credential, self.time.of(now)));
                let attempt = Attempt::new(self.clone(), lease);
                if let Some(remembered) = remembered {
                    return Entry::Check(Recheck { attempt, remembered });
                }
                if self.owner_to_ask(&attempt).is_some() {
                    Entry::Wait(WaitFor::Owner(Box::new(attempt)))
                } else {
                    Entry::Go(attempt)
                }
            }
            (Decision::Wait, Some(turn)) => Entry::Wait(WaitFor::Identical(turn)),
            // Unreachable, because the cache requests a waiter before it returns `Wait`.
            (Decision::Wait, None) => Entry::Wait(WaitFor::Identical(oneshot::channel().1)),
        }
    }

    /// Returns the function that tells whether a state is the present one of the account, see
    /// [`BindCache::decide_by_state`]. `check_after` is `None` if accounts are not read.
    fn is_same_state(
        &self,
        credential: &Credential,
        check_after: Option<Duration>,
        now: Tick,
    ) -> impl Fn(PasswordVersion) -> Option<bool> {
        move |state| self.accounts.holds(&credential.name, state, check_after?, now)
    }

    /// Waits for an identical bind of this process, then for the owner of the name, each for up to `limit`.
    pub async fn wait(self: &Arc<Self>, turn: WaitFor, limit: Duration) -> WaitOutcome {
        let attempt = match turn {
            WaitFor::Owner(attempt) => attempt,
            WaitFor::Identical(mut turn) => {
                let released = match tokio::time::timeout(limit, &mut turn).await {
                    Ok(released) => released.ok(),
                    Err(_) => {
                        // The turn may come at this very moment, and must not be lost.
                        turn.close();
                        turn.try_recv().ok()
                    }
                };
                match released {
                    Some(Release::Answer(verdict)) => return WaitOutcome::Answer(verdict),
                    Some(Release::Forward(lease)) => Box::new(Attempt::new(self.clone(), lease)),
                    None => return WaitOutcome::Failed(WaitError::TimedOut),
                }
            }
        };
        match self.owner_to_ask(&attempt) {
            Some(cluster) => self.ask_owner(cluster, attempt, limit).await,
            None => WaitOutcome::Go(attempt),
        }
    }

    /// Waits until no member makes an attempt of the proxy's own. It is no client's bind, so the metrics leave it out.
    async fn take_turn(self: &Arc<Self>, credential: &Credential, limit: Duration) -> WaitOutcome {
        let mut waiting = None;
        let decision = self.cache.decide(credential, Source::local(), self.time.now(), || wait(&mut waiting));
        let turn = match (decision, waiting) {
            (Decision::Answer(verdict), _) => return WaitOutcome::Answer(verdict),
            (Decision::Lead(lease), _) => WaitFor::Owner(Box::new(Attempt::new(self.clone(), lease))),
            (Decision::Wait, Some(turn)) => WaitFor::Identical(turn),
            (Decision::Wait, None) => return WaitOutcome::Failed(WaitError::TimedOut),
        };
        self.wait(turn, limit).await
    }

    /// Like [`Self::wait`]. If the hashing key changes meanwhile, the bind also meets the failures and the attempts under
    /// the other key. `hash` must hash its name and password anew.
    pub async fn wait_under_both_keys(
        self: &Arc<Self>,
        mut turn: WaitFor,
        limit: Duration,
        hash: impl Fn() -> Option<Credential>,
    ) -> WaitOutcome {
        loop {
            let outcome = self.wait(turn, limit).await;
            let WaitOutcome::Go(mut attempt) = outcome else { return outcome };
            if attempt.rehash(&hash)
                && let Some(verdict) = self.cache.stored_verdict(attempt.credential(), self.time.now())
            {
                return answered_elsewhere(*attempt, verdict);
            }
            let mut waiting = None;
            if let Some(lease) = attempt.lease() {
                self.cache.join_under_other_key(lease, || wait(&mut waiting));
            }
            let Some(identical) = waiting else { return WaitOutcome::Go(attempt) };
            turn = WaitFor::Identical(identical);
        }
    }

    /// Returns the cluster if another member owns the name and must be asked before the directory.
    fn owner_to_ask(&self, attempt: &Attempt) -> Option<&Arc<ClusterHandle>> {
        let credential = attempt.credential();
        self.cluster.get().filter(|cluster| {
            cluster.is_owned_by_another(credential) && !self.cache.has_just_succeeded(credential, self.time.now())
        })
    }

    async fn ask_owner(&self, cluster: &Arc<ClusterHandle>, mut attempt: Box<Attempt>, limit: Duration) -> WaitOutcome {
        let credential = *attempt.credential();
        let mut rules = AskOwner::new(cluster.is_strict(), self.clock.now(), limit);
        let mut question = cluster.ask(&credential);
        let mut next = AskOwnerStep::Await;
        let (permit, result) = loop {
            next = match next {
                AskOwnerStep::Ask => {
                    question.ask_again(&credential);
                    AskOwnerStep::Await
                }
                AskOwnerStep::AskAfter(pause) => {
                    tokio::time::sleep(pause).await;
                    if self.clock.now() < rules.due() { AskOwnerStep::Ask } else { rules.late(self.clock.now()) }
                }
                AskOwnerStep::Await => {
                    let left = self.clock.now().until(rules.due());
                    match tokio::time::timeout(left, question.reply()).await {
                        Ok((permission, report)) => {
                            if let Some(report) = report {
                                attempt.report_to_owner(report);
                            }
                            rules.told(permission, self.clock.now())
                        }
                        Err(_) => rules.late(self.clock.now().max(rules.due())),
                    }
                }
                AskOwnerStep::Decided(permit, result) => break (permit, result),
            };
        };
        self.metrics.cluster().lease(result);
        match permit {
            // The failure may have become known while the owner was asked.
            Permit::Go => match self.cache.stored_verdict(&credential, self.time.now()) {
                None => WaitOutcome::Go(attempt),
                Some(verdict) => answered_elsewhere(*attempt, verdict),
            },
            Permit::Answer(verdict) => answered_elsewhere(*attempt, verdict),
            Permit::Busy => WaitOutcome::Failed(WaitError::Busy),
            Permit::TimedOut => WaitOutcome::Failed(WaitError::TimedOut),
        }
    }

    /// Forgets the failed binds of `name` after its password or lock state changed, because a rejected password may be
    /// right now. `now` is a tick of this process's clock.
    pub fn password_changed(&self, name: &[u8], now: Tick) {
        self.learned(self.cache.password_changed(name, self.time.of(now)));
    }

    /// Forgets failed binds, here and at the other members.
    pub fn flush(&self, scope: FlushScope<'_>) -> Flushed {
        let flushed = self.cache.flush(scope, self.time.now());
        self.learned(flushed.effects.clone());
        flushed
    }

    /// Counts and logs what the cache learned, and sends it to the other members.
    pub fn learned(&self, effects: Vec<StoreEffect>) {
        if effects.is_empty() {
            return;
        }
        self.note_news();
        learned::show(&self.metrics, &effects, learned::Origin::Here);
        if let Some(cluster) = self.cluster.get() {
            cluster.publish(effects);
        }
    }

    /// Notes that the store has changed.
    pub fn note_news(&self) {
        self.has_news.store(true, Ordering::Relaxed);
    }

    /// Returns whether the store has changed since the last call.
    pub fn take_news(&self) -> bool {
        self.has_news.swap(false, Ordering::Relaxed)
    }

    /// Counts and logs what another member learned.
    pub fn heard(&self, effects: &[StoreEffect]) {
        learned::show(&self.metrics, effects, learned::Origin::Cluster);
    }

    /// Passes verdicts and turns on to the binds that waited for them. A client that has gone passes its turn on; in a
    /// loop, because thousands may have given up while a directory did not answer.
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
                self.learned(settled.effects);
                released.extend(settled.released);
            }
        }
    }
}

/// Creates the waiter of a bind that waits for an identical one.
fn wait(waiting: &mut Option<oneshot::Receiver<Release>>) -> Waiter {
    let (waiter, receiver) = oneshot::channel();
    *waiting = Some(receiver);
    Waiter::Session(waiter)
}

fn answered_elsewhere(attempt: Attempt, verdict: Arc<Verdict>) -> WaitOutcome {
    attempt.conclude(Conclusion::Verdict(verdict.clone()));
    WaitOutcome::Answer(verdict)
}

#[cfg(test)]
mod tests {
    use bindproxy_core::account::decide::Retention;
    use bindproxy_core::store::LdapVersion;

    use super::*;
    use crate::worker::tests::worker;

    #[test]
    fn thousands_of_clients_that_gave_up_pass_their_turn_on() {
        let gate = &worker().shared.gate;
        let credential = gate.cache.credential(LdapVersion::V3, b"uid=alice", b"secret");
        let enter = || gate.enter(&credential, Source::local(), None, Tick(1));
        let Entry::Go(first) = enter() else { panic!("the first one goes") };
        for _ in 0..100_000 {
            assert!(matches!(enter(), Entry::Wait(_)), "dropped, as by a client that gave up");
        }
        first.settle(Outcome::Fault, Retention::Nothing);
        assert!(matches!(enter(), Entry::Go(_)), "nobody is left before it");
    }
}
