//! Keeps the retries of old passwords within what the lockout verdict promises.
//!
//! The verdict allows one failure for each old password, and at most one [spare](crate::account::safety::spare_failures)
//! for all retries together. A limit on the failure count alone is not enough: retries would fill the count up to that
//! limit, and the old passwords that arrive afterward would lock the account.

use super::early_retry::LEVEL_AFTER_RETRY;
use super::evidence::{Evidence, time_since_change};
use crate::account::{AccountState, PasswordChange, decide};
use crate::store::record::Validity;

impl Evidence<'_> {
    /// Returns true if a retry at this failure count keeps the count within one failure for each password that has
    /// failed, plus `spare`.
    ///
    /// It does not matter which of those failures still count. Each of those passwords must pass this check before it
    /// fails again, and any other password adds just its own first failure. Until some password has failed twice,
    /// failures that have bypassed the proxy since its last one are left out.
    pub(super) fn fits_verdict(&self, failures: u32, spare: u32) -> bool {
        let Some(state) = self.state.filter(|_| self.is_repeat_of_old_password()) else { return true };
        let others = self.record.failures().filter(|(_, failed)| {
            failed.spent > 0
                && failed.presented.version == Some(state.password_version)
                && !self.password.has(failed.presented.password)
        });
        let is_first_retry = self.record.failures().all(|(_, failed)| failed.level < LEVEL_AFTER_RETRY)
            && self.record.failure(self.password).is_some();
        // Earlier failures may be the proxy's own, of passwords that the record has forgotten.
        let last_seen = self.record.failures().map(|(_, failed)| failed.spent).max();
        let failures = last_seen.filter(|_| is_first_retry && spare > 0).map_or(failures, |seen| seen.min(failures));
        failures <= others.count() as u32 + spare
    }

    /// Returns true if the directory has counted a failure of this password, and nothing shows that it is correct.
    pub fn is_repeat_of_old_password(&self) -> bool {
        let Some(state) = self.state else { return false };
        // Only a retry can show that such an account has a new password, and the verdict does not promise one failure.
        if state.passes_through || state.changed == PasswordChange::Hidden {
            return false;
        }
        let has_succeeded_last = self.has_succeeded_before() && !self.has_failed_under_name_since_success();
        if !self.has_failed() || has_succeeded_last || self.has_failed_without_change(state) {
            return false;
        }
        let current = state.password_version;
        let recorded = self.record.failure_under(self.password, current).or_else(|| self.record.failure(self.password));
        let (version, age) = match (recorded, self.name.failure) {
            (Some((_, failed)), _) if failed.spent == 0 => return false,
            (Some((at, failed)), _) => (failed.presented.version, self.now.since(at)),
            (None, Some(failure)) => (Some(failure.password_version), failure.age),
            (None, None) => return false,
        };
        // The user may have set this very password. Where any write looks like a change, that is no reason for another
        // attempt: a real change has cleared the failure count.
        let has_other_version = version.is_some_and(|version| !decide::is_same(version, current));
        // A failure at the moment of a change is recorded under the new version, and only some directories clear it.
        let depends_on_time = version.is_none() || state.directory.keeps_failures_after_change();
        let may_precede_change = depends_on_time && time_since_change(state).is_some_and(|time| time <= age);
        self.shows_any_write() || !(has_other_version || may_precede_change)
    }

    /// Returns true for a password that was correct, and that no visible change has replaced, or that only a suspect
    /// server has rejected. Its retries are how the proxy notices the end of a password backend outage.
    fn has_failed_without_change(&self, state: &AccountState) -> bool {
        // A routine login reads nothing, so the password version of the last login may be unknown.
        let was_last_login =
            self.name.was_last_login || self.record.successes().next().is_some_and(|it| self.password.has(it));
        let unexplained = self.record.failure(self.password).filter(|(_, it)| it.validity == Validity::ForTtl);
        self.record.has_succeeded_under(self.password, state.password_version)
            || unexplained.is_some_and(|(_, it)| was_last_login || it.presented.version == Some(state.password_version))
    }
}
