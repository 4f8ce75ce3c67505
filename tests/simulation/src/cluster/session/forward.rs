//! An attempt on its way to the directory and back.

use std::sync::Arc;

use bindproxy_core::decision::step::{Step, StepResult};
use bindproxy_core::store::{LdapVersion, Outcome};
use rand::RngExt;

use super::super::super::directory::{Check, verdict};
use super::super::super::login::{Pair, password, version};
use super::super::Fault;
use super::super::input::Input;
use super::super::model::{Noticed, Run};
use super::super::plan::{MILLISECOND, Micros, SECOND, Trouble};
use super::super::world::{Event, World};
use super::{REQUEST_TIMEOUT, Session};

const PROTOCOL_ERROR: u32 = 2;
const BUSY: u32 = 51;

impl World {
    pub(super) fn send(&mut self, slot: usize, session: Session) -> Result<(), String> {
        let attempt = self.number();
        self.check_sent(slot, &session, attempt)?;
        let process = self.process_mut(slot)?;
        process.upstream.insert(attempt, session);
        let run = process.run;
        if let Some(again) = self.doomed.take() {
            let wait = self.random.random_range(0..20 * MILLISECOND);
            self.after(wait, Event::Trouble(Trouble::Kill { slot, silent: false, again }));
        }
        let faulty = self.plan.faults.directory;
        if self.plan.outage.contains(&self.now) || (faulty && self.random.random_bool(0.05)) {
            let wait = self.random.random_range(0..100 * MILLISECOND);
            self.later(slot, wait, Input::Answer { attempt, check: None });
            return Ok(());
        }
        let slow = faulty && self.random.random_bool(0.1);
        let lost = faulty && self.random.random_bool(0.05);
        let there = self.random.random_range(100..if slow { 4 * SECOND } else { 10 * MILLISECOND });
        let back = self.random.random_range(100..if slow { 5 * SECOND } else { 20 * MILLISECOND });
        self.after(there, Event::Arrive { attempt, slot, run, lost, back });
        Ok(())
    }

    /// The directory checks the password and counts a failure, even if its answer is lost or the requesting process
    /// dies.
    pub(in super::super) fn arrive(&mut self, attempt: u64, slot: usize, run: Run, lost: bool, back: Micros) {
        let Some((pair, began)) = self.model.attempt(attempt).map(|attempt| (attempt.pair, attempt.began)) else {
            return;
        };
        let check = self.check_password(pair);
        self.report.received += 1;
        self.report.unchecked += u64::from(matches!(check, Check::Unchecked(_)));
        self.model.reached(attempt, check, self.directory.words(check).0);
        if let Some(exact) = &mut self.exact_model {
            exact.reached(pair, check);
        }
        self.note(|| format!("the directory: attempt {attempt} of {pair:?} by run {run}: {check:?}"));
        let (check, at) = if lost { (None, began + REQUEST_TIMEOUT) } else { (Some(check), self.now + back) };
        self.at(at, Event::Process { slot, run, input: Input::Answer { attempt, check } });
    }

    fn check_password(&mut self, pair: Pair) -> Check {
        if self.plan.refuses_version_2 && version(pair) == LdapVersion::V2 {
            Check::Unchecked(PROTOCOL_ERROR)
        } else if self.plan.faults.directory && self.random.random_bool(0.05) {
            Check::Unchecked(BUSY)
        } else if self.plan.checker_away.contains(&self.now) {
            Check::Wrong
        } else {
            let now = self.directory_time();
            self.directory.bind(pair.0, password(pair), now)
        }
    }

    /// The directory's answer has come, or the process has given up waiting for it.
    pub(in super::super) fn answer(&mut self, slot: usize, attempt: u64, check: Option<Check>) -> Result<(), String> {
        let Some(mut session) = self.process_mut(slot)?.upstream.remove(&attempt) else {
            return Err(format!("attempt {attempt} is answered twice"));
        };
        if self.fault == Some(Fault::LeasesAreForgotten) && attempt.is_multiple_of(16) {
            if let Some(exact) = &mut self.exact_model {
                exact.faulted(attempt);
            }
            return self.model.ended(attempt, None, Noticed::default(), self.now, self.tick(slot)).map(drop);
        }
        self.report.faults += u64::from(check.is_none());
        let answer = check.or((self.fault == Some(Fault::SilenceIsARefusal)).then_some(Check::Wrong));
        let outcome = answer.map_or(Outcome::Fault, |answer| Outcome::Verdict {
            verdict: verdict(self.directory.words(answer)),
            upstream: self.server_of(session.pair),
        });
        let (step, out) = self.next_step(slot, &mut session, StepResult::Answered(outcome))?;
        self.note_at(slot, || format!("attempt {attempt} is over: {check:?} {:?}", out.effects));
        let Step::PassAnswer(bind_outcome) = step else {
            return Err(format!("the answer to attempt {attempt} is not passed on: {step:?}"));
        };
        // The reference models must know the outcome of this bind before the identical binds that waited for it go on.
        let ended = self.check_learned(slot, attempt, bind_outcome.answer.map(|(_, class)| class), &out.effects)?;
        self.pass_on(slot, &mut session, out, Some(ended))?;
        self.check_ended(slot, &session, "passes the directory's answer on")
    }

    fn server_of(&self, (name, _): Pair) -> Arc<str> {
        if self.plan.has_server_per_name || self.fault == Some(Fault::OutagesAreNotNoticed) {
            format!("dc{name}").into()
        } else {
            "dc".into()
        }
    }
}
