//! Decides whether a known-bad password is tried again, because its failure may not have been about the password.

use super::budget::RETRY_RESERVE;
use super::evidence::Evidence;
use crate::account::safety::SPARE_FAILURES;
use crate::account::{AccountPolicy, AccountState, Lock, Lockout};
use crate::store::record::Validity;

/// The TTL escalation level of a cached failure whose password was retried after its first TTL and failed again.
pub(in crate::decision) const LEVEL_AFTER_RETRY: u8 = 2;

impl Evidence<'_> {
    /// Returns true if the directory may have rejected a correct password, and the failure count leaves room to find out.
    ///
    /// An access rule that disables an account, and an outage of saslauthd, both look like an incorrect password. The
    /// first ends with a modification of the entry. Nothing shows the end of the second, so a password that has never
    /// succeeded gets one retry after its TTL, but only once the failure count is 0. Otherwise, every old password from
    /// before the installation would cost two failures. If the server was suspect, the failure ends with its TTL anyway.
    pub fn deserves_retry(&self) -> bool {
        let Some(state) = self.state else { return false };
        let Some((at, failed)) = self.record.failure_under(self.password, state.password_version) else { return false };
        // A later login with another password shows that the account works, and that this password is incorrect.
        if self.record.last_success() > Some(at) || !self.has_room_for_retry(state) {
            return false;
        }
        let has_succeeded = self.record.successes().any(|tag| self.password.has(tag));
        if state.is_edited_since_failure {
            return !has_succeeded || self.record.has_succeeded_under(self.password, state.password_version);
        }
        !has_succeeded
            && state.failures == Some(0)
            && state.directory.hides_backend_outages()
            && failed.validity == Validity::UntilChange
            && failed.level < LEVEL_AFTER_RETRY
            && self.now.since(at) >= self.ttl
    }

    /// A job may edit the entry all the time, and each edit lets an old password fail again. These retries must not use
    /// the attempts that are reserved below the lockout threshold.
    fn has_room_for_retry(&self, state: &AccountState) -> bool {
        if state.checks_no_password() || state.lock == Lock::Hidden {
            return false;
        }
        let is_known_to_never_lock =
            matches!(state.policy, AccountPolicy::Own(Lockout::Never) | AccountPolicy::Assumed(Lockout::Never));
        match (self.threshold, state.failures) {
            (None, failures) => is_known_to_never_lock || failures == Some(0),
            (Some(threshold), Some(0)) => threshold > 1,
            (Some(threshold), Some(failures)) => {
                failures.saturating_add(RETRY_RESERVE) < threshold && self.fits_verdict(failures, SPARE_FAILURES)
            }
            (Some(_), None) => false,
        }
    }
}
