//! A bind that a test takes through its steps one by one, so that several can overlap.

use super::site::Site;
use crate::decision::flow::{FirstLookup, Flow};
use crate::decision::login_queue::LoginRate;
use crate::decision::step::{Output, SlotResult, Step, StepResult};
use crate::store::{LdapVersion, Outcome, Source};

pub(super) struct Bind {
    login: (&'static str, &'static str),
    pub(super) flow: Box<Flow>,
    pub(super) step: Step<()>,
    pub(super) out: Output<()>,
}

impl Bind {
    pub(super) fn begin(site: &mut Site, name: &'static str, password: &'static str) -> Self {
        site.wait(0.01);
        let (credential, mut out) =
            (site.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes()), Output::default());
        let begun =
            Flow::begin(&(&*site, name, password), &credential, Source::local(), site.protection.clone(), &mut out);
        let FirstLookup::Open(flow, step) = begun else { panic!("it is remembered") };
        Self { login: (name, password), flow, step, out }
    }

    pub(super) fn tell(&mut self, site: &mut Site, happened: StepResult) -> &Step<()> {
        site.wait(0.01);
        self.step = self.flow.advance(&(&*site, self.login.0, self.login.1), happened, &mut self.out);
        &self.step
    }

    /// Performs all steps before the bind is sent.
    pub(super) fn prepare(mut self, site: &mut Site) -> Self {
        for _ in 0..20 {
            let happened = match self.step {
                Step::Lock { .. } => StepResult::Locked(Ok(())),
                Step::TakeSlot(_) => StepResult::Slot(SlotResult::Alone, LoginRate::Quiet),
                Step::Read { .. } => StepResult::Read(Some(site.read())),
                _ => break,
            };
            self.tell(site, happened);
        }
        self
    }

    pub(super) fn finish(mut self, site: &mut Site, outcome: Outcome) -> Self {
        assert!(matches!(self.step, Step::Send { .. }), "{:?}", self.step);
        self.tell(site, StepResult::Answered(outcome));
        self.prepare(site)
    }

    pub(super) fn send(self, site: &mut Site) -> Self {
        let outcome = site.answer(self.login.1);
        self.finish(site, outcome)
    }

    pub(super) fn release(&mut self) -> StepResult {
        StepResult::Released(Some(self.out.released.remove(0).1))
    }
}
