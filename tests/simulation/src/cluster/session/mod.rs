//! A client's bind at one process: the steps that the product's [`Flow`] asks for, as events in virtual time.
//!
//! While a session waits, it is in one of the process's three tables: `parked`, `asking` or `upstream`.

mod ask_coordinator;
mod await_equal;
mod checks;
mod driver;
mod forward;

use bindproxy_core::cluster::event::NodeEvent;
use bindproxy_core::cluster::message::AskId;
use bindproxy_core::decision::flow::{FirstLookup, Flow};
use bindproxy_core::decision::step::{Output, Step, StepResult};

pub(super) use self::ask_coordinator::Asking;
pub(super) use self::await_equal::Parked;
use self::checks::EndedAttempt;
use self::driver::Bind;
use super::super::login::{Pair, password};
use super::Fault;
use super::plan::{Micros, SECOND};
use super::process::{Moment, Waiter};
use super::world::World;

/// How long a process waits for the directory's answer, and a session for another bind.
pub(super) const REQUEST_TIMEOUT: Micros = 10 * SECOND;

pub(super) struct Session {
    id: u64,
    pair: Pair,
    bind: Bind,
    flow: Box<Flow>,
    began: Micros,
    /// The permission to forward the bind. `None` while the session waits for an identical bind at its own process.
    lease: Option<HeldLease>,
    /// Set if the name's coordinating member has permitted this bind, and waits for its outcome.
    granted: Option<AskId>,
}

/// What the reference models need to know about a lease (permission to forward a bind). The real lease is private to
/// `Flow`.
#[derive(Clone, Copy)]
struct HeldLease {
    since: Moment,
    is_shared: bool,
}

impl World {
    /// A client binds.
    pub(super) fn present(&mut self, slot: usize, id: u64, pair: Pair) -> Result<(), String> {
        let Some(process) = self.processes[slot].as_ref().filter(|process| process.serves()) else { return Ok(()) };
        let bind = Bind::new(match self.fault {
            Some(Fault::OtherPasswordsAreRefused) if id.is_multiple_of(64) => (pair.0, pair.1 + 1),
            Some(Fault::VersionsAreMixed) => (pair.0, password(pair)),
            _ => pair,
        });
        let mut out = Output::default();
        let (begun, is_extra_try) = self.driver(process, id, &bind).begin(&mut out);
        self.report.presented += 1;
        self.note_at(slot, || format!("session {id} presents {pair:?}"));
        if is_extra_try {
            self.check_extra_try(slot, pair)?;
        }
        match begun {
            FirstLookup::Remembered(verdict) | FirstLookup::Blocked(verdict) => {
                self.publish(slot, out.effects);
                self.check_remembered(slot, id, pair, verdict.code())
            }
            FirstLookup::Open(flow, step) => {
                if flow.was_remembered() {
                    let stored = self.process(slot)?.cache.shards().stored_verdict(flow.credential(), self.tick(slot));
                    self.check_remembered(slot, id, pair, stored.map_or(0, |verdict| verdict.code()))?;
                }
                let lease = Some(HeldLease { since: self.moment(slot), is_shared: true });
                self.perform(slot, Session { id, pair, bind, flow, began: self.now, lease, granted: None }, step, out)
            }
        }
    }

    /// Tells the session's `Flow` the result of a wait, and performs the next step that it asks for.
    fn advance(&mut self, slot: usize, mut session: Session, happened: StepResult) -> Result<(), String> {
        let (step, out) = self.next_step(slot, &mut session, happened)?;
        self.perform(slot, session, step, out)
    }

    fn next_step(
        &self,
        slot: usize,
        session: &mut Session,
        happened: StepResult,
    ) -> Result<(Step<()>, Output<Waiter>), String> {
        let mut out = Output::default();
        let driver = self.driver(self.process(slot)?, session.id, &session.bind);
        Ok((session.flow.advance(&driver, happened, &mut out), out))
    }

    fn perform(
        &mut self,
        slot: usize,
        mut session: Session,
        step: Step<()>,
        out: Output<Waiter>,
    ) -> Result<(), String> {
        self.pass_on(slot, &mut session, out, None)?;
        match step {
            Step::AwaitIdentical(()) => self.await_equal(slot, session),
            Step::AskCoordinator => self.ask_coordinator(slot, session),
            Step::Send { .. } => self.send(slot, session),
            Step::Imitate { duration: _ } => self.advance(slot, session, StepResult::Imitated(Ok(()))),
            Step::Refuse { verdict, .. } => self.check_refused(slot, &session, &verdict),
            Step::Fail(error) => self.check_failed(slot, &session, error),
            // No member reads accounts in this simulation, and `answer` handles the step after the directory's answer,
            // so no other step can occur.
            other => Err(format!("session {} is to take the step {other:?}", session.id)),
        }
    }

    /// Ends a session whose client has hung up while it waited.
    pub(super) fn hang_up(&mut self, slot: usize, id: u64) -> Result<(), String> {
        let Some(mut session) = self.stop_waiting(slot, id).or_else(|| self.stop_asking(slot, id)) else {
            return Ok(());
        };
        let mut out = Output::default();
        session.flow.abandon(&self.process(slot)?.cache, self.tick(slot), &mut out);
        self.pass_on(slot, &mut session, out, None)?;
        self.check_ended(slot, &session, "has lost its client")
    }

    /// Passes on the output of the session's `Flow`. `attempt` is set if the session has forwarded its bind to the
    /// directory.
    fn pass_on(
        &mut self,
        slot: usize,
        session: &mut Session,
        Output { effects, released, conclusion, .. }: Output<Waiter>,
        attempt: Option<EndedAttempt>,
    ) -> Result<(), String> {
        self.publish(slot, effects);
        self.check_released(slot, session.pair, attempt, &released)?;
        self.release_all(slot, released)?;
        if let Some(conclusion) = conclusion
            && let Some(ask) = session.granted.take()
        {
            self.tell_node(slot, NodeEvent::Concluded { ask, conclusion });
        }
        Ok(())
    }
}
