//! Reports the rejections that may prove that a password is an old one, whose failure may be saved on the disk.

use super::FlowContext;
use super::events::Answered;
use crate::decision::step::{Driver, Request};
use crate::store::{Credential, Rejected};
use crate::time::Tick;

/// Reports that the proxy or the directory has rejected the password as incorrect. That proves nothing at a locked or
/// disabled account, where OpenDJ even counts the correct password as a failure.
#[cold]
pub(super) fn note_rejection<D: Driver>(driver: &D, credential: &Credential, why: Rejected, now: Tick) {
    if driver.accounts().last_read(&credential.name).is_some_and(|read| read.rejects_every_password) {
        return;
    }
    let Request { password, secret, .. } = driver.request();
    driver.cache().note_rejection(credential, (password, secret), why, now);
}

impl<D: Driver> FlowContext<'_, D> {
    /// Reports that the directory has found the password incorrect.
    pub(super) fn note_failure(&self, answered: &Answered<'_>) {
        if answered.is_for_expiry {
            return;
        }
        let credential = &self.flow.credential;
        // An account may have two valid passwords, and both fail during a lockout or an outage.
        let is_superseded =
            self.cache.shards().is_superseded(credential) && !self.flow.may_be_locked && !self.cache.suspects_outage();
        let is_replaced = is_superseded || answered.refused.is_some_and(|refused| refused.is_former_password());
        let why = if is_replaced { Rejected::AsReplaced } else { Rejected::AsIncorrect };
        note_rejection(self.driver, credential, why, self.now);
    }
}
