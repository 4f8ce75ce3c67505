//! A bind that may go to a directory.

use std::sync::Arc;

use bindproxy_core::account::decide::Retention;
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::{Conclusion, Credential, Lease, Outcome, Settled, StoreEffect, Verdict, VerdictClass};

use super::Gate;
use super::comparison::Comparison;
use crate::cluster::handle::Report;
use crate::cluster::waiter::Waiter;
use crate::metrics::Would;

/// Permission to forward one bind, with the duty to report its outcome.
///
/// Dropping it without an outcome (after a panic, or at shutdown) counts as a transport error, so that the next waiting
/// bind gets its turn, here and at the owner of the name.
pub struct Attempt {
    pub(super) gate: Arc<Gate>,
    credential: Credential,
    lease: Option<Lease>,
    /// Set if the owner of the name waits for the outcome.
    report: Option<Report>,
    /// What `Enforce` would have done. Set in shadow mode.
    pub(super) would: Option<Would>,
}

impl Attempt {
    pub(super) fn new(gate: Arc<Gate>, lease: Lease) -> Self {
        Self { gate, credential: *lease.credential(), lease: Some(lease), report: None, would: None }
    }

    /// Returns the password for the report about devices.
    #[must_use]
    pub fn password(&self) -> PasswordCounter {
        PasswordCounter::one(&self.credential.digest)
    }

    /// Ends an attempt that is answered without the directory. Identical ones get the same answer.
    pub fn refuse(self, verdict: &Arc<Verdict>) {
        self.conclude(Conclusion::Verdict(Arc::clone(verdict)));
    }

    #[must_use]
    pub fn credential(&self) -> &Credential {
        &self.credential
    }

    pub(super) fn report_to_owner(&mut self, report: Report) {
        self.report = Some(report);
    }

    /// Hashes the attempt anew if the hashing key has changed since it began, see [`bindproxy_core::store::BindCache::rehash`].
    pub fn rehash(&mut self, hash: impl FnOnce() -> Option<Credential>) -> bool {
        let Some(lease) = &mut self.lease else { return false };
        let has_changed = self.gate.cache.rehash(lease, hash);
        self.credential = *lease.credential();
        has_changed
    }

    pub(super) fn lease(&self) -> Option<&Lease> {
        self.lease.as_ref()
    }

    /// Shows the attempt its password, which it does not keep.
    pub fn inspect(&mut self, password: &[u8]) {
        if let Some(lease) = &mut self.lease {
            lease.inspect(password);
        }
    }

    /// Records the directory's answer, and answers or releases the binds that waited for it. `retention` says for how long
    /// to remember a wrong password. In shadow mode, returns what `Enforce` would have done.
    pub fn settle(mut self, outcome: Outcome, retention: Retention) -> Option<Would> {
        self.end(outcome, retention, |_, _| Vec::new())
    }

    /// Like [`Self::settle`]. `record` gets the meaning of the answer and what the cache made of it, and returns what else
    /// the other members must know before the next attempt begins.
    pub fn settle_with(
        mut self,
        outcome: Outcome,
        retention: Retention,
        record: impl FnOnce((Option<VerdictClass>, Retention), &[StoreEffect]) -> Vec<StoreEffect>,
    ) -> Option<Would> {
        self.end(outcome, retention, record)
    }

    /// Ends an attempt that was not forwarded, because an identical one was answered elsewhere.
    pub(super) fn conclude(mut self, conclusion: Conclusion) {
        if let Some(lease) = self.lease.take() {
            let settled = self.gate.cache.conclude(lease, conclusion.clone(), self.gate.time.now());
            self.follow(settled);
        }
        if let Some(report) = self.report.take() {
            report.conclude(conclusion);
        }
    }

    fn end(
        &mut self,
        outcome: Outcome,
        retention: Retention,
        record: impl FnOnce((Option<VerdictClass>, Retention), &[StoreEffect]) -> Vec<StoreEffect>,
    ) -> Option<Would> {
        let lease = self.lease.take()?;
        let name = lease.name();
        let comparison = self.would.map(|would| Comparison::of(would, &outcome, name));
        let retention = comparison.map_or(retention, |comparison| comparison.retention(retention));
        let mut settled = self.gate.cache.settle_by_state(lease, outcome, retention, self.gate.time.now());
        if settled.class == Some(VerdictClass::Success) {
            self.gate.record_success(&name);
        }
        let would = comparison.map(|comparison| comparison.finish(&self.gate, &settled));
        settled.effects.extend(record((settled.class, retention), &settled.effects));
        // The other members must receive the outcome before the owner releases the binds that wait there.
        let conclusion = self.follow(settled);
        if let Some(report) = self.report.take() {
            report.conclude(conclusion);
        }
        would
    }

    fn follow(&self, settled: Settled<Waiter>) -> Conclusion {
        let Settled { class: _, conclusion, released, effects } = settled;
        self.gate.learned(effects);
        self.gate.release(released);
        conclusion
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.end(Outcome::Fault, Retention::Nothing, |_, _| Vec::new());
    }
}
