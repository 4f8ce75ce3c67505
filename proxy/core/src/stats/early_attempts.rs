//! Removes from a device's statistics the attempts with a password that was accepted later.
//!
//! For example, a user tries a new password three times before it is set, and then logs in with it. The user's address
//! has repeated an incorrect password, but there is no device to find.

use super::failed::Tally;
use super::password_counter::PasswordCounter;
use super::ranking::Offender;
use crate::store::{AcceptedPassword, Digest, EntryExplanation, PasswordTrace, USUAL_ANSWER_TIME};

/// The most passwords that one name and source may have sent for their attempts to be removed: the accepted password
/// and two typos. More passwords than that are guesses, and their combined bits in the password counter would match any
/// password.
const MAX_PASSWORDS: u32 = 3;
/// If several passwords account for more binds than this, one of them comes from a device.
const MAX_TYPED_BINDS: u64 = 12;

impl Offender {
    /// Returns true if this name and source repeat an incorrect password, and have few enough passwords and binds for
    /// [`Self::without_early_attempts`].
    pub fn may_have_early_attempts(&self) -> bool {
        let passwords = self.tally.wrong_passwords.number(u64::MAX);
        (1..=MAX_PASSWORDS).contains(&passwords) && self.wrong_binds() > u64::from(passwords)
    }

    /// Returns the statistics of this name and source without the attempts whose password was accepted later, or `None`
    /// if nothing is left. `cached` has the cached failures of the name.
    pub fn without_early_attempts(self, accepted: &[AcceptedPassword], cached: &[EntryExplanation]) -> Option<Self> {
        let has_sent = |digest: &Digest| self.tally.wrong_passwords.includes(PasswordCounter::one(digest));
        let is_own = |accepted: &&AcceptedPassword| match accepted.known_by {
            PasswordTrace::Digest(digest) => accepted.at >= self.first_seen && has_sent(&digest),
            PasswordTrace::Failure { source, at } => {
                source == self.source.tag()
                    && self.first_seen <= at.after(USUAL_ANSWER_TIME)
                    && at <= self.last_seen.next()
            }
        };
        let early =
            accepted.iter().filter(is_own).max_by_key(|it| (matches!(it.known_by, PasswordTrace::Digest(_)), it.at));
        let Some(early) = early else { return Some(self) };
        let typos = u64::from(self.tally.wrong_passwords.number(u64::MAX).saturating_sub(1));
        let is_early =
            |digest: &Digest| matches!(early.known_by, PasswordTrace::Digest(it) if it.password() == digest.password());
        let others = || cached.iter().filter(|it| !is_early(&it.digest) && has_sent(&it.digest));
        // The statistics of a name and source have no count for each password. Only the cache shows whether a phone at
        // this address repeats a password other than the accepted one.
        let has_device =
            others().any(|it| it.hits > 0 || it.level > 1) || (typos > 0 && self.wrong_binds() > MAX_TYPED_BINDS);
        let ends_with_typo =
            others().any(|it| it.stamp.at() > early.at && it.stamp.at().after(USUAL_ANSWER_TIME) >= self.last_seen);
        if has_device || (self.last_seen > early.at && !ends_with_typo) {
            return Some(self);
        }
        let has_unchecked = self.tally.passwords != self.tally.wrong_passwords;
        let (throttled, locked_or_disabled) =
            if has_unchecked { (self.tally.throttled, self.tally.locked_or_disabled) } else { (0, 0) };
        let tally = Tally { forwarded: typos + locked_or_disabled, throttled, locked_or_disabled, ..self.tally };
        let failures = typos + throttled + locked_or_disabled;
        (failures > 0).then_some(Self { failures: failures + self.overcount, tally, ..self })
    }

    fn wrong_binds(&self) -> u64 {
        (self.failures - self.overcount)
            .saturating_sub(self.tally.throttled)
            .saturating_sub(self.tally.locked_or_disabled)
    }
}
