//! Makes the proxy's rejections look like the directory's while a name may be locked and its account cannot be read.
//!
//! A phone keeps sending the current password to a locked account, and OpenLDAP rejects it like an incorrect one. If
//! the cache then answered that password sooner than a guess, an attacker could test passwords without a limit.
//! Forwarding it is no solution, because an old password would count again as soon as the lockout ends. So a cached
//! password takes the steps of a guess, with [`Step::Imitate`] in place of [`Step::Send`].

use std::sync::Arc;

use super::{Flow, FlowContext, Forwarded, Stage};
use crate::decision::step::{Driver, Protection, RefusalReason, Step};
use crate::store::{BindCache, Credential, Outcome, PossibleLockout, Verdict};
use crate::time::Tick;

#[cold]
pub(super) fn possible_lockout<W>(
    cache: &BindCache<W>,
    credential: &Credential,
    protection: &Protection,
    now: Tick,
) -> Option<PossibleLockout> {
    if protection.reads_accounts() { None } else { cache.possible_lockout(credential, now) }
}

impl Flow {
    /// Returns true if the account cannot be read, and has enough failures that it may be locked.
    pub(super) fn may_be_locked_in<W>(&self, cache: &BindCache<W>) -> bool {
        !self.protection.reads_accounts() && cache.has_failures_of_lockout(&self.credential)
    }
}

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn possible_lockout(&self) -> Option<PossibleLockout> {
        possible_lockout(self.cache, &self.flow.credential, &self.flow.protection, self.now)
    }

    /// Returns the step that must precede this rejection, if the bind has the lease and would otherwise be forwarded.
    pub(super) fn imitate_directory(
        &mut self,
        verdict: &Arc<Verdict>,
        reason: RefusalReason,
    ) -> Option<Step<D::Ticket>> {
        self.flow.lease.as_ref()?;
        let PossibleLockout { response, duration } = self.possible_lockout()?;
        self.flow.stage = Stage::Imitating { verdict: response.unwrap_or_else(|| Arc::clone(verdict)), reason };
        Some(Step::Imitate { duration })
    }

    /// Notes how the directory has rejected a bind, if the name may be locked.
    pub(super) fn note_possible_lockout(&self, sent: &Forwarded, outcome: &Outcome) {
        let Outcome::Verdict { verdict, upstream: _ } = outcome else { return };
        if self.flow.protection.reads_accounts() {
            return;
        }
        // A configured rule may declare such a response an incorrect password.
        let is_wrong = self.cache.classify(verdict).is_wrong();
        let locked =
            (!is_wrong && verdict.says_locked() && verdict.fits_in_message()).then(|| Arc::new(verdict.clone()));
        if locked.is_some() || (is_wrong && self.flow.may_be_locked) {
            self.cache.note_possible_lockout(&self.flow.credential, locked.as_ref(), self.now.since(sent.at), self.now);
        }
    }
}
