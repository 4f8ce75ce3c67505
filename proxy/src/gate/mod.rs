//! The gate in front of the directories: decides whether a bind may be forwarded, and learns from the answer.
//!
//! [`Gate::enter`] decides without waiting. A bind that must wait, for an identical one or for the owner of the name,
//! goes through [`Gate::wait`]. A bind that may be forwarded comes with an [`Attempt`], which must be settled with the
//! directory's answer.

mod accounts;
pub mod ask_owner;
mod attempt;
mod comparison;
mod learned;
mod reading_account;
mod shadow;
mod tally;
mod turn;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::oneshot;

pub use self::accounts::{Accounts, Doubt};
use self::ask_owner::{AskOwner, Next, Permit};
pub use self::attempt::Attempt;
pub use self::reading_account::ReadingAccount;
use self::tally::Tally;
pub use self::tally::{Event, Noted};
pub use self::turn::until_slice;
use crate::account::StateMark;
use crate::bind::{
    Conclusion, Credential, Decision, Effect, FlushScope, Flushed, Guard, Outcome, Release, Source, Verdict,
};
use crate::clock::{Clock, Tick};
use crate::cluster::clock::ClusterClock;
use crate::cluster::handle::ClusterHandle;
use crate::cluster::waiter::Waiter;
use crate::metrics::Metrics;

pub struct Gate {
    /// The failed-bind store.
    pub guard: Arc<Guard<Waiter>>,
    /// The clock of the cluster, used by the guard and the offenders report.
    pub time: Arc<ClusterClock>,
    /// The states of accounts that were read lately.
    pub accounts: Accounts,
    has_news: AtomicBool,
    clock: Clock,
    metrics: Arc<Metrics>,
    cluster: OnceLock<Arc<ClusterHandle>>,
    tally: Tally,
}

/// The decision about a bind that does not have to wait, or the reason to wait.
pub enum Entry {
    /// The same wrong password for this name was rejected before.
    Answer(Arc<Verdict>),
    /// Forward it.
    Go(Attempt),
    /// Call [`Gate::wait`].
    Wait(Turn),
    /// The same password was wrong before, but the account may have changed. Read it, then call [`Doubt::settle`].
    Check(Doubt),
}

pub enum Turn {
    /// An identical bind of this process is waiting for the directory.
    Identical(oneshot::Receiver<Release>),
    /// Another member may own the name.
    Owner(Attempt),
}

/// The decision about a bind that has waited.
pub enum Ruling {
    /// The answer to an identical bind.
    Answer(Arc<Verdict>),
    /// Forward it.
    Go(Attempt),
    /// Answer with an error.
    NoTurn(NoTurn),
}

/// The reason why a bind that waited may not be forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoTurn {
    /// The owner of the name could not be reached, and `coordination: Strict` forbids continuing without it.
    Busy,
    /// Another bind took too long.
    TimedOut,
}

impl Gate {
    #[must_use]
    pub fn new(
        guard: Guard<Waiter>,
        time: ClusterClock,
        clock: Clock,
        metrics: Arc<Metrics>,
        workers: usize,
    ) -> Arc<Self> {
        Arc::new(Self {
            guard: Arc::new(guard),
            time: Arc::new(time),
            accounts: Accounts::default(),
            has_news: AtomicBool::new(false),
            clock,
            metrics,
            cluster: OnceLock::new(),
            tally: Tally::new(workers, clock),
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
        let is_same = self.is_same_state(credential, check_after, now);
        let mut waiting = None;
        let decision =
            self.guard.decide_by_state(credential, source, is_same, self.time.of(now), || wait(&mut waiting));
        self.metrics.cache_lookup(matches!(decision, Decision::Answer(_)));
        match (decision, waiting) {
            (Decision::Answer(verdict), _) => Entry::Answer(verdict),
            (Decision::Lead(lease), _) => {
                let remembered = check_after.and_then(|_| self.guard.remembered(credential, self.time.of(now)));
                let attempt = Attempt::new(self.clone(), lease);
                if let Some(remembered) = remembered {
                    return Entry::Check(Doubt { attempt, remembered });
                }
                if self.owner_to_ask(&attempt).is_some() {
                    Entry::Wait(Turn::Owner(attempt))
                } else {
                    Entry::Go(attempt)
                }
            }
            (Decision::Wait, Some(turn)) => Entry::Wait(Turn::Identical(turn)),
            // Unreachable, because the guard requests a waiter before it returns `Wait`.
            (Decision::Wait, None) => Entry::Wait(Turn::Identical(oneshot::channel().1)),
        }
    }

    /// Returns the function that tells whether a state is the present one of the account, see
    /// [`Guard::decide_by_state`]. `check_after` is `None` if accounts are not read.
    fn is_same_state(
        &self,
        credential: &Credential,
        check_after: Option<Duration>,
        now: Tick,
    ) -> impl Fn(StateMark) -> Option<bool> {
        move |state| check_after.map(|time| self.accounts.seen(&credential.name, time, now) == Some(state))
    }

    /// Waits for an identical bind of this process, then for the owner of the name, each for up to `limit`.
    pub async fn wait(self: &Arc<Self>, turn: Turn, limit: Duration) -> Ruling {
        let attempt = match turn {
            Turn::Owner(attempt) => attempt,
            Turn::Identical(mut turn) => {
                let released = match tokio::time::timeout(limit, &mut turn).await {
                    Ok(released) => released.ok(),
                    Err(_) => {
                        // The turn may come at this very moment, and must not be lost.
                        turn.close();
                        turn.try_recv().ok()
                    }
                };
                match released {
                    Some(Release::Answer(verdict)) => return Ruling::Answer(verdict),
                    Some(Release::Forward(lease)) => Attempt::new(self.clone(), lease),
                    None => return Ruling::NoTurn(NoTurn::TimedOut),
                }
            }
        };
        match self.owner_to_ask(&attempt) {
            Some(cluster) => self.ask_owner(cluster, attempt, limit).await,
            None => Ruling::Go(attempt),
        }
    }

    /// Returns the cluster if another member owns the name and must be asked before the directory.
    fn owner_to_ask(&self, attempt: &Attempt) -> Option<&Arc<ClusterHandle>> {
        let credential = attempt.credential()?;
        self.cluster.get().filter(|cluster| {
            cluster.is_owned_by_another(credential) && !self.guard.was_right_a_moment_ago(credential, self.time.now())
        })
    }

    async fn ask_owner(&self, cluster: &Arc<ClusterHandle>, mut attempt: Attempt, limit: Duration) -> Ruling {
        let Some(credential) = attempt.credential().copied() else { return Ruling::NoTurn(NoTurn::TimedOut) };
        let mut rules = AskOwner::new(cluster.is_strict(), self.clock.now(), limit);
        let mut question = cluster.ask(&credential);
        let mut next = Next::Await;
        let (permit, result) = loop {
            next = match next {
                Next::Ask => {
                    question.ask_again(&credential);
                    Next::Await
                }
                Next::AskAfter(pause) => {
                    tokio::time::sleep(pause).await;
                    if self.clock.now() < rules.due() { Next::Ask } else { rules.late(self.clock.now()) }
                }
                Next::Await => {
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
                Next::Decided(permit, result) => break (permit, result),
            };
        };
        self.metrics.cluster().lease(result);
        match permit {
            // The failure may have become known while the owner was asked.
            Permit::Go => match self.guard.heard_of(&credential, self.time.now()) {
                None => Ruling::Go(attempt),
                Some(verdict) => answered_elsewhere(attempt, verdict),
            },
            Permit::Answer(verdict) => answered_elsewhere(attempt, verdict),
            Permit::Busy => Ruling::NoTurn(NoTurn::Busy),
            Permit::TimedOut => Ruling::NoTurn(NoTurn::TimedOut),
        }
    }

    /// Forgets the failed binds of `name` after its password or lock state changed, because a rejected password may be
    /// right now. `now` is a tick of this process's clock.
    pub fn password_changed(&self, name: &[u8], now: Tick) {
        self.learned(self.guard.password_changed(name, self.time.of(now)));
    }

    /// Forgets failed binds, here and at the other members.
    pub fn flush(&self, scope: FlushScope<'_>) -> Flushed {
        let flushed = self.guard.flush(scope, self.time.now());
        self.learned(flushed.effects.clone());
        flushed
    }

    /// Counts and logs what the guard learned, and sends it to the other members.
    fn learned(&self, effects: Vec<Effect>) {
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
    pub fn heard(&self, effects: &[Effect]) {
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
                let settled = self.guard.settle(lease, Outcome::Fault, self.time.now());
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

fn answered_elsewhere(attempt: Attempt, verdict: Arc<Verdict>) -> Ruling {
    attempt.conclude(Conclusion::Verdict(verdict.clone()));
    Ruling::Answer(verdict)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::decide::Lesson;
    use crate::bind::LdapVersion;
    use crate::worker::tests::worker;

    #[test]
    fn thousands_of_clients_that_gave_up_pass_their_turn_on() {
        let gate = &worker().shared.gate;
        let credential = gate.guard.credential(LdapVersion::V3, b"uid=alice", b"secret");
        let enter = || gate.enter(&credential, Source::local(), None, Tick(1));
        let Entry::Go(first) = enter() else { panic!("the first one goes") };
        for _ in 0..100_000 {
            assert!(matches!(enter(), Entry::Wait(_)), "dropped, as by a client that gave up");
        }
        first.settle(Outcome::Fault, Lesson::Nothing);
        assert!(matches!(enter(), Entry::Go(_)), "nobody is left before it");
    }
}
