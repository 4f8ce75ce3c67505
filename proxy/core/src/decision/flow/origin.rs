//! Keeps a rejection from 127.0.0.2 from answering or throttling the local clients of a known-good password.
//!
//! A directory may let an account log in only from 127.0.0.1, and rejects a remote client's correct password like an
//! incorrect one. Such a failure is cached as usual, but is in doubt until the password fails for a local client too.

use super::FlowContext;
use super::judgment::Basis;
use crate::account::decide::Refused;
use crate::client_origin::ClientOrigin;
use crate::decision::judge::PasswordClass;
use crate::decision::step::{Driver, Step};
use crate::store::{Credential, Doubt, Lease, Outcome, VerdictClass};
use crate::time::Tick;

/// Returns true if the bind must not be answered with the failure of its password.
#[inline]
pub(super) fn is_due_own_attempt<D: Driver>(driver: &D, credential: &Credential, now: Tick) -> bool {
    driver.origin() == Some(ClientOrigin::Local) && driver.cache().is_in_doubt(credential, now)
}

impl<D: Driver> FlowContext<'_, D> {
    /// Sends the bind like a known-good one, if only remote clients have failed with its password.
    #[inline]
    pub(super) fn send_if_in_doubt(&mut self) -> Option<Step<D::Ticket>> {
        is_due_own_attempt(self.driver, &self.flow.credential, self.now).then(|| self.send_own_attempt())
    }

    #[cold]
    fn send_own_attempt(&mut self) -> Step<D::Ticket> {
        if self.flow.lease.is_none() {
            return self.look_up_again();
        }
        if let Some(record_key) = self.cache.record_of(&self.flow.credential).map(|(record_key, _)| record_key) {
            self.select_record(record_key);
        }
        // A success is recorded despite the earlier failure only if the bind does not count as a routine login.
        self.flow.admission.judgment.update(Basis::Read(PasswordClass::Unknown));
        self.flow.admission.is_last_good = true;
        self.send(self.forwarded(None), None)
    }

    /// Notes from which origin the directory has given its answer. Call it before the cache learns that answer, or a
    /// local client could get a failure that is not marked yet.
    #[inline]
    pub(super) fn note_origin(&mut self, lease: &Lease, outcome: &Outcome, refused: Option<Refused<'_>>) {
        let (Some(origin), Outcome::Verdict { verdict, upstream: _ }) = (self.driver.origin(), outcome) else { return };
        let (credential, class) = (lease.credential(), self.cache.classify(verdict));
        if origin == ClientOrigin::Remote
            && class == VerdictClass::Success
            && self.accounts.remote_logins.note(credential.name)
            && self.cache.is_in_doubt(credential, self.now)
        {
            self.out.effects.extend(self.cache.set_doubt(lease, Doubt::Resolved, self.now));
        }
        if !class.is_wrong() {
            return;
        }
        // A password change is the likely cause if the account shows one, or has logged in from 127.0.0.2 before.
        // Another attempt would then only bring the account closer to a lockout.
        let shows_change = refused.is_some_and(|it| it.is_former_password());
        let was_in_doubt = self.cache.is_in_doubt(credential, self.now);
        let is_unexplained =
            || self.cache.shards().is_last_good(credential) && !self.accounts.remote_logins.take(&credential.name);
        let doubt = match origin {
            ClientOrigin::Remote if !shows_change && (was_in_doubt || is_unexplained()) => Doubt::Open,
            ClientOrigin::Remote | ClientOrigin::Local if was_in_doubt => Doubt::Resolved,
            ClientOrigin::Remote | ClientOrigin::Local => return,
        };
        self.out.effects.extend(self.cache.set_doubt(lease, doubt, self.now));
    }
}
