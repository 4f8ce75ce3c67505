//! A bind that may go to a directory.

use std::sync::Arc;

use super::Gate;
use super::comparison::Comparison;
use crate::account::AccountState;
use crate::account::decide::{self, Decision, Retention};
use crate::bind::{Class, Conclusion, Credential, Lease, Outcome, Remembered, Settled, Verdict};
use crate::cluster::handle::Report;
use crate::cluster::waiter::Waiter;
use crate::metrics::Would;
use crate::stats::PasswordCounter;

/// Permission to forward one bind, with the duty to report its outcome.
///
/// Dropping it without an outcome (after a panic, or at shutdown) counts as a transport error, so that the next waiting
/// bind gets its turn, here and at the owner of the name.
pub struct Attempt {
    pub(super) gate: Arc<Gate>,
    lease: Option<Lease>,
    /// Set if the owner of the name waits for the outcome.
    report: Option<Report>,
    /// What `Enforce` would have done. Set in shadow mode.
    pub(super) would: Option<Would>,
}

impl Attempt {
    pub(super) fn new(gate: Arc<Gate>, lease: Lease) -> Self {
        Self { gate, lease: Some(lease), report: None, would: None }
    }

    pub(super) fn gate(&self) -> &Arc<Gate> {
        &self.gate
    }

    /// Returns the password for the report about devices.
    #[must_use]
    pub fn password(&self) -> PasswordCounter {
        self.credential().map(|credential| PasswordCounter::one(&credential.digest)).unwrap_or_default()
    }

    /// Returns whether this is the password with which the name last logged in.
    #[must_use]
    pub fn is_last_good(&self) -> bool {
        self.credential().is_some_and(|credential| self.gate.cache.is_last_good(credential))
    }

    /// Returns true if this password failed or was held back before.
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.credential().is_some_and(|credential| {
            self.gate.cache.has_failed(credential, self.gate.time.now()) || self.gate.accounts.has_held_back(credential)
        })
    }

    /// Decides once more about a password that failed before, by the state at the server that would get the bind. A
    /// change comes to some servers later, and [`super::Recheck::settle`] may have seen another one.
    ///
    /// # Errors
    /// The password is still wrong at this server, and this is the answer.
    pub fn unless_still_wrong(self, state: &AccountState) -> Result<Self, Arc<Verdict>> {
        let now = self.gate.time.now();
        let remembered = self.credential().and_then(|credential| self.gate.cache.remembered(credential, now));
        match remembered {
            Some(Remembered { verdict, failure }) if decide::repeated(&failure, Some(state)) == Decision::Refuse => {
                self.conclude(Conclusion::Verdict(Arc::clone(&verdict)));
                Err(verdict)
            }
            Some(_) | None => Ok(self),
        }
    }

    /// Returns true for the first password after a flush of the name or a change of its password. It may use the reserve
    /// of the soft lockout, so that an administrator can let the owner in.
    #[must_use]
    pub fn is_first_after_flush(&self) -> bool {
        self.credential().is_some_and(|credential| self.gate.is_after_flush(&credential.name))
    }

    /// Ends an attempt that is not forwarded. Returns the answer, which cannot be told from that to a wrong password, and
    /// true if this has to be logged.
    #[must_use]
    pub fn hold_back(self) -> (Arc<Verdict>, bool) {
        let logs = self.credential().is_some_and(|credential| self.gate.accounts.hold_back(credential));
        let latest = self.credential().and_then(|credential| self.gate.cache.latest_answer(&credential.name));
        let verdict = latest.unwrap_or_else(|| Arc::new(Verdict::invalid_credentials()));
        self.conclude(Conclusion::Verdict(Arc::clone(&verdict)));
        (verdict, logs)
    }

    pub(super) fn credential(&self) -> Option<&Credential> {
        self.lease.as_ref().map(Lease::credential)
    }

    pub(super) fn report_to_owner(&mut self, report: Report) {
        self.report = Some(report);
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
        self.end(outcome, retention)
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

    fn end(&mut self, outcome: Outcome, retention: Retention) -> Option<Would> {
        let lease = self.lease.take()?;
        let name = lease.name();
        let comparison = self.would.map(|would| Comparison::of(would, &outcome, name));
        let retention = comparison.map_or(retention, |comparison| comparison.retention(retention));
        let settled = self.gate.cache.settle_by_state(lease, outcome, retention, self.gate.time.now());
        if settled.class == Some(Class::Success) {
            self.gate.record_success(&name);
        }
        let would = comparison.map(|comparison| comparison.finish(&self.gate, &settled));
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
        self.end(Outcome::Fault, Retention::Nothing);
    }
}
