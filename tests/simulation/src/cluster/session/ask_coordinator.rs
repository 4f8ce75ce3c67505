//! Sessions that ask their name's coordinating member for a lease (permission to forward the bind), by the rules of the
//! real [`AskCoordinator`].

use std::time::Duration;

use bindproxy_core::cluster::event::{NodeEvent, Permission};
use bindproxy_core::cluster::message::AskId;
use bindproxy_core::decision::ask_coordinator::{AskCoordinator, AskCoordinatorStep, CoordinatorAnswer, LeaseResult};
use bindproxy_core::decision::step::StepResult;
use bindproxy_core::time::ProcessTick;

use super::super::Fault;
use super::super::input::Input;
use super::super::plan::{Coordination, MILLISECOND, Micros};
use super::super::world::World;
use super::{REQUEST_TIMEOUT, Session};

pub(in super::super) struct Asking {
    session: Session,
    rules: AskCoordinator,
    question: Question,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Question {
    Unanswered,
    /// The coordinating member has replied that an identical bind is in flight.
    ToldToWait,
    Closed,
}

impl World {
    pub(super) fn ask_coordinator(&mut self, slot: usize, session: Session) -> Result<(), String> {
        let is_strict = self.plan.coordination == Coordination::Strict;
        let rules = AskCoordinator::new(is_strict, self.process_time(), Duration::from_micros(REQUEST_TIMEOUT));
        self.ask(slot, Asking { session, rules, question: Question::Closed })
    }

    /// Handles the coordinating member's reply to a request for permission to forward a bind.
    pub(in super::super) fn permit(&mut self, slot: usize, ask: AskId, permission: Permission) -> Result<(), String> {
        self.note_at(slot, || format!("ask {}: {permission:?}", ask.0));
        let Some(mut asking) = self.process_mut(slot)?.asking.remove(&ask) else { return Ok(()) };
        let permission = match permission {
            Permission::AskAgain if self.fault == Some(Fault::SurvivorsGoAlone) => Permission::Free,
            other => other,
        };
        asking.question = if permission == Permission::Waiting { Question::ToldToWait } else { Question::Closed };
        self.report.waited_elsewhere += u64::from(permission == Permission::Waiting);
        if permission == Permission::Granted {
            self.report.granted += 1;
            asking.session.granted = Some(ask);
        }
        let next = asking.rules.told(permission, self.process_time());
        self.follow_rules(slot, ask, asking, next)
    }

    /// Handles a possible timeout of the coordinating member's reply.
    pub(in super::super) fn deadline(&mut self, slot: usize, ask: AskId) -> Result<(), String> {
        let now = self.process_time();
        let all = &mut self.process_mut(slot)?.asking;
        let is_late = all.get(&ask).is_some_and(|it| it.question != Question::Closed && it.rules.due() <= now);
        let Some(mut asking) = is_late.then(|| all.remove(&ask)).flatten() else { return Ok(()) };
        self.note_at(slot, || format!("the owner does not answer ask {}", ask.0));
        let timed_out = asking.question == Question::Unanswered;
        self.withdraw(slot, ask, &mut asking, timed_out);
        let next = asking.rules.late(now);
        self.follow_rules(slot, ask, asking, next)
    }

    /// Asks for permission to forward the bind again. Called when the retry delay has elapsed after a coordinating
    /// member could not answer.
    pub(in super::super) fn ask_again(&mut self, slot: usize, ask: AskId) -> Result<(), String> {
        let now = self.process_time();
        let Some(mut asking) = self.process_mut(slot)?.asking.remove(&ask) else { return Ok(()) };
        let next = if now < asking.rules.due() { AskCoordinatorStep::Ask } else { asking.rules.late(now) };
        self.follow_rules(slot, ask, asking, next)
    }

    pub(super) fn stop_asking(&mut self, slot: usize, id: u64) -> Option<Session> {
        let all = &mut self.processes[slot].as_mut()?.asking;
        let ask = *all.iter().find(|(_, asking)| asking.session.id == id)?.0;
        let mut asking = all.remove(&ask)?;
        self.withdraw(slot, ask, &mut asking, false);
        Some(asking.session)
    }

    fn follow_rules(
        &mut self,
        slot: usize,
        ask: AskId,
        asking: Asking,
        next: AskCoordinatorStep,
    ) -> Result<(), String> {
        match next {
            AskCoordinatorStep::Ask => self.ask(slot, asking),
            AskCoordinatorStep::Await => self.await_reply(slot, ask, asking),
            AskCoordinatorStep::AskAfter(pause) => {
                self.process_mut(slot)?.asking.insert(ask, asking);
                self.later(slot, pause.as_micros() as Micros, Input::AskAgain { ask });
                Ok(())
            }
            AskCoordinatorStep::Decided(answer, result) => {
                self.report.unleased += u64::from(result == LeaseResult::Unleased);
                self.report.waited_elsewhere += u64::from(matches!(answer, CoordinatorAnswer::Verdict(_)));
                self.advance(slot, asking.session, StepResult::CoordinatorAnswered(answer))
            }
        }
    }

    fn ask(&mut self, slot: usize, mut asking: Asking) -> Result<(), String> {
        let ask = AskId(self.number());
        asking.question = Question::Unanswered;
        self.tell_node(slot, NodeEvent::Ask { ask, credential: *asking.session.flow.credential() });
        self.await_reply(slot, ask, asking)
    }

    fn await_reply(&mut self, slot: usize, ask: AskId, asking: Asking) -> Result<(), String> {
        let wait = (asking.rules.due().0 * MILLISECOND).saturating_sub(self.now);
        self.process_mut(slot)?.asking.insert(ask, asking);
        self.later(slot, wait, Input::Deadline { ask });
        Ok(())
    }

    fn withdraw(&mut self, slot: usize, ask: AskId, asking: &mut Asking, timed_out: bool) {
        if std::mem::replace(&mut asking.question, Question::Closed) != Question::Closed {
            self.tell_node(slot, NodeEvent::Withdrawn { ask, timed_out });
        }
    }

    fn process_time(&self) -> ProcessTick {
        ProcessTick(self.now / MILLISECOND)
    }
}
