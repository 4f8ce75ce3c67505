//! A bind in the core's decision flow, together with the tasks and cluster requests that it needs.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::decision::Accounts;
use bindproxy_core::decision::ask_coordinator::{AskCoordinator, AskCoordinatorStep, CoordinatorAnswer, LeaseResult};
use bindproxy_core::decision::flow::{FirstLookup, Flow};
use bindproxy_core::decision::step::{Driver, Output, Protection, Request, SprayCheck, Step, StepResult};
use bindproxy_core::store::{BindCache, Credential, ProvisionalFailure, Release, Source, Verdict};
use bindproxy_core::time::{ProcessTick, Tick};
use tokio::sync::oneshot;

use super::Gate;
use crate::cluster::handle::Report;
use crate::cluster::waiter::Waiter;

/// The longest `requestTimeoutSeconds`. The caller's own time limit ends the wait.
const MAX_WAIT_FOR_COORDINATOR: Duration = Duration::from_secs(3_600);

/// Receives the directory's answer to an identical bind. If that bind ended without an answer, it receives the right to
/// send this bind instead (the lease).
pub type Ticket = oneshot::Receiver<Release>;

/// A bind as it is presented, at one point in time, to the gate that decides whether it may reach the directory.
pub struct Presented<'a> {
    pub gate: &'a Arc<Gate>,
    pub request: Request<'a>,
    pub now: ProcessTick,
    pub origin: Option<ClientOrigin>,
    pub sprays: Option<&'a dyn SprayCheck>,
}

/// A bind that the negative cache could not answer at once.
///
/// Dropping an attempt before its last step (after a panic, or at shutdown) counts as a transport error. The next
/// identical bind that waits, here or at the name's coordinating member, may then be sent.
#[must_use = "dropping it abandons the bind"]
pub struct Attempt {
    gate: Arc<Gate>,
    pub flow: Box<Flow>,
    /// When the present step was chosen.
    pub step_began: ProcessTick,
    /// Set if the name's coordinating member waits for the outcome.
    report: Option<Box<Report>>,
}

/// The result of the first lookup of a bind in the negative cache.
#[must_use = "dropping an open attempt abandons the bind"]
pub enum Lookup {
    /// The same password has failed for this name, and this was the answer.
    Remembered(Arc<Verdict>),
    /// The guess limit has blocked the source, which gets this answer whatever its password is.
    Blocked(Arc<Verdict>),
    /// The cache has no answer. Holds the attempt that decides about the bind, with its first step.
    Open(Attempt, Step<Ticket>),
}

impl Driver for Presented<'_> {
    type Waiter = Waiter;
    type Ticket = Ticket;

    fn cache(&self) -> &BindCache<Waiter> {
        &self.gate.cache
    }

    fn accounts(&self) -> &Accounts {
        &self.gate.accounts
    }

    fn request(&self) -> Request<'_> {
        self.request
    }

    fn now(&self) -> Tick {
        self.gate.time.of(self.now)
    }

    fn origin(&self) -> Option<ClientOrigin> {
        self.origin
    }

    fn new_waiter(&self) -> (Waiter, Ticket) {
        let (sender, ticket) = oneshot::channel();
        (Waiter::Session(sender), ticket)
    }

    fn is_owned_by_peer(&self, credential: &Credential) -> bool {
        self.gate.cluster().is_some_and(|cluster| cluster.is_owned_by_peer(credential))
    }

    fn members(&self) -> u32 {
        self.gate.cluster().map_or(1, |cluster| cluster.members())
    }

    fn sprays(&self) -> Option<&dyn SprayCheck> {
        self.sprays
    }
}

impl Presented<'_> {
    pub fn begin(&self, credential: &Credential, source: Source, protection: Protection) -> Lookup {
        let mut out = Output::default();
        match Flow::begin(self, credential, source, protection, &mut out) {
            FirstLookup::Remembered(verdict) => {
                self.gate.publish(out.effects);
                Lookup::Remembered(verdict)
            }
            FirstLookup::Blocked(verdict) => Lookup::Blocked(verdict),
            FirstLookup::Open(flow, step) => {
                let mut attempt = Attempt { gate: Arc::clone(self.gate), flow, step_began: self.now, report: None };
                attempt.pass_on(out);
                Lookup::Open(attempt, step)
            }
        }
    }
}

impl Attempt {
    /// Returns the next step. If the directory has rejected the password without showing that it has the account, also
    /// returns that failure, which may have to be removed from the cache later.
    pub fn advance(
        &mut self,
        presented: &Presented<'_>,
        happened: StepResult,
    ) -> (Step<Ticket>, Option<ProvisionalFailure>) {
        let mut out = Output::default();
        self.step_began = presented.now;
        let step = self.flow.advance(presented, happened, &mut out);
        let provisional = ProvisionalFailure::among(&out.effects);
        self.pass_on(out);
        (step, provisional)
    }

    /// Performs [`Step::AskCoordinator`], until `stop` completes.
    pub async fn ask_coordinator(&mut self, stop: impl Future<Output = ()>) -> StepResult {
        let answered = unless(stop, self.await_coordinator()).await;
        answered.unwrap_or_else(|| {
            self.gate.metrics.cluster().lease(LeaseResult::Waited);
            StepResult::CoordinatorAnswered(CoordinatorAnswer::TimedOut)
        })
    }

    async fn await_coordinator(&mut self) -> StepResult {
        let Self { gate, flow, step_began: _, report } = self;
        let (clock, Some(cluster)) = (gate.clock, gate.cluster()) else {
            return StepResult::CoordinatorAnswered(CoordinatorAnswer::Go);
        };
        let mut rules = AskCoordinator::new(cluster.is_strict(), clock.now(), MAX_WAIT_FOR_COORDINATOR);
        let mut question = cluster.ask(flow.credential());
        let mut next = AskCoordinatorStep::Await;
        loop {
            next = match next {
                AskCoordinatorStep::Ask => {
                    question.ask_again(flow.credential());
                    AskCoordinatorStep::Await
                }
                AskCoordinatorStep::AskAfter(pause) => {
                    tokio::time::sleep(pause).await;
                    if clock.now() < rules.due() { AskCoordinatorStep::Ask } else { rules.late(clock.now()) }
                }
                AskCoordinatorStep::Await => {
                    match tokio::time::timeout(clock.now().until(rules.due()), question.reply()).await {
                        Ok((permission, granted)) => {
                            *report = granted.map(Box::new).or(report.take());
                            rules.told(permission, clock.now())
                        }
                        Err(_) => {
                            question.time_out();
                            rules.late(clock.now().max(rules.due()))
                        }
                    }
                }
                AskCoordinatorStep::Decided(answer, result) => {
                    gate.metrics.cluster().lease(result);
                    return StepResult::CoordinatorAnswered(answer);
                }
            };
        }
    }

    /// Lets the next identical bind go to the directory, although this one has no answer yet.
    pub fn release_waiters(&mut self) {
        let mut out = Output::default();
        self.flow.release_waiters(&self.gate.cache, self.gate.time.now(), &mut out);
        self.pass_on(out);
    }

    /// See [`Flow::count_as_failure`].
    pub fn count_as_failure(&mut self) -> bool {
        let mut out = Output::default();
        let is_counted = self.flow.count_as_failure(&self.gate.cache, &mut out);
        self.pass_on(out);
        is_counted
    }

    pub fn stop_counting_as_failure(&mut self) {
        let mut out = Output::default();
        self.flow.stop_counting_as_failure(&self.gate.cache, &mut out);
        self.pass_on(out);
    }

    fn pass_on(&mut self, Output { outcome, effects, released, conclusion }: Output<Waiter>) {
        if let Some(outcome) = outcome {
            self.gate.count_outcome(self.flow.credential().name, &outcome);
        }
        self.gate.publish(effects);
        self.gate.release(released);
        if let Some(conclusion) = conclusion
            && let Some(report) = self.report.take()
        {
            report.conclude(conclusion);
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if !self.flow.has_ended() {
            let mut out = Output::default();
            self.flow.abandon(&self.gate.cache, self.gate.time.now(), &mut out);
            self.pass_on(out);
        }
    }
}

/// Waits for `work`, unless `stop` completes first.
pub(super) async fn unless<T>(stop: impl Future<Output = ()>, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        done = work => Some(done),
        () = stop => None,
    }
}

/// Performs [`Step::AwaitIdentical`], until `stop` completes.
pub async fn await_equal(mut ticket: Ticket, stop: impl Future<Output = ()>) -> StepResult {
    if let Some(released) = unless(stop, &mut ticket).await {
        return StepResult::Released(released.ok());
    }
    // The right to send this bind (the lease) may arrive at this very moment. If it were dropped with the channel, the
    // identical binds behind this one would wait for a bind that is never sent.
    ticket.close();
    StepResult::Released(ticket.try_recv().ok())
}
