//! The read that finds the account of a name that already has a known-good password.
//!
//! This happens if the user's logins came before `directory` was set, or during an outage of the service account, or
//! while an access rule hid the entry. No source can be blocked until the account is known, and a burst of guesses
//! would reach the directory and lock the account. So one bind reads the account, and the others wait behind it.
//!
//! That read has a short timeout, because the user must not wait long, and the timeout is the same for every password.
//! If only the known-good password gave up early, it would overtake 300 guesses that were sent before it, and an
//! attacker would have checked them all.

use std::time::Duration;

use super::screen::{AccountRead, account_of, is_first_read_awaited};
use super::{FlowContext, Stage};
use crate::decision::accounts::Read;
use crate::decision::step::{Driver, Step};
use crate::store::guess_queue::Awaited;
use crate::store::record::RecordKey;

impl<D: Driver> FlowContext<'_, D> {
    /// Applies the guess limit to a bind whose account was not known when the bind began. Returns `None` if its
    /// password may be evaluated.
    pub(super) fn screen_before_read(&mut self) -> Option<Step<D::Ticket>> {
        if self.flow.admission.screened.is_some() || self.flow.admission.record_key.is_some() {
            return None;
        }
        self.flow.protection.guess_limit()?;
        match account_of(self.driver, &self.flow.credential) {
            Some(_) if is_first_read_awaited(self.driver, &self.flow.credential) => {}
            Some((account, _)) => return self.screen(account, AccountRead::NotYet),
            None if self.is_first_read_due() => {}
            None => return None,
        }
        let Some(ticket) = self.enter_queue(RecordKey::Name(self.flow.credential.name), Awaited::FirstRead) else {
            return Some(self.read_first());
        };
        self.flow.stage = Stage::AwaitingFirstRead;
        Some(Step::AwaitIdentical(ticket))
    }

    /// Returns true if guessing is limited, and the name may have a known-good password that is sent without a read.
    pub(super) fn may_be_overtaken(&self) -> bool {
        self.flow.protection.guess_limit().is_some()
            && self.knows_login(Some(RecordKey::Name(self.flow.credential.name)))
    }

    fn is_first_read_due(&self) -> bool {
        let interval = self.flow.protection.reread_after.unwrap_or_default();
        self.accounts.is_read_due(&self.flow.credential.name, interval, self.now) && self.may_be_overtaken()
    }

    fn read_first(&mut self) -> Step<D::Ticket> {
        self.flow.stage = Stage::ReadingFirst;
        Step::Read { after: Duration::ZERO, is_needed: false }
    }

    pub(super) fn on_first_read(&mut self, read: Read) -> Step<D::Ticket> {
        if read.state().is_some() {
            return self.judge_after_read(read);
        }
        self.accounts.note(self.cache, self.flow.credential.name, &read, self.now);
        self.after_first_read()
    }

    /// Continues a bind that has waited for the first read of its account and has no read of its own, and lets the next
    /// waiting bind follow.
    ///
    /// If the previous bind reached no server, this bind does its own read, and keeps no other bind waiting. Otherwise,
    /// during an outage, twenty logins of a service would wait for their connections one after the other.
    pub(super) fn after_first_read(&mut self) -> Step<D::Ticket> {
        if let Some((account, _)) = account_of(self.driver, &self.flow.credential) {
            return self.screen_and_go_on(account, AccountRead::NotYet);
        }
        self.leave_queue();
        if self.is_first_read_due() { self.read_first() } else { self.judge_again() }
    }
}
