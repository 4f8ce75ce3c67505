//! Decides from the record of an account whether a password that has failed is still known-bad.

use super::evidence::Evidence;
use crate::account::decide::{self, CurrentVersion, RememberedFailure, SETTLING_TIME};
use crate::account::{AccountState, PasswordVersion};
use crate::store::record::{FailedAttempt, Record, Validity};
use crate::time::Tick;

/// A failure that applies to every name of its account.
pub(in crate::decision) struct ValidFailure {
    pub failure: (Tick, FailedAttempt),
    /// The password version under which the failure may be cached for a name.
    pub version: Option<PasswordVersion>,
}

impl Evidence<'_> {
    /// Returns the failure that makes the password known-bad, whichever of the account's names it came with.
    pub fn valid_failure(&self) -> Option<ValidFailure> {
        let (&Self { record, password, forgotten_at, now, .. }, state) = (self, self.state?);
        let current = state.password_version;
        let failure @ (at, failed) = record.failure_under(password, current)?;
        let changed_unseen = record.changed_unseen(current);
        if forgotten_at >= Some(at) || changed_unseen > Some(at) {
            return None;
        }
        let version = match failed.validity {
            Validity::ThisNameOnly => return None,
            Validity::ForTtl => Some(decide::for_ttl(current)),
            Validity::Settling if !has_settled(record, state, failure) => None,
            Validity::Settling | Validity::UntilChange => Some(current),
        };
        // The failure of a former password stays valid during the first moments after a password change, even if its
        // TTL is over. Only afterward can we tell whether there was a second change within the same second.
        let is_live = now < failed.until || (version.is_none() && decide::is_settling(state));
        let password_version = version.unwrap_or(decide::for_ttl(current));
        let remembered = RememberedFailure { password_version, is_live, age: now.since(at) };
        let current_version = CurrentVersion::of(state, changed_unseen.is_some());
        decide::repeated(&remembered, current_version).refuses().then_some(ValidFailure { failure, version })
    }
}

/// Returns true once it is clear that there was no second password change in the same second as the last one.
///
/// Suppose the former password failed just after a change. A second change could have set it again invisibly, and the
/// correct password would then be rejected for a day. But that change would have cleared the failure count, and no
/// other password would have succeeded since. So an uncleared count, or a success with another password, rules it out.
fn has_settled(record: &Record, state: &AccountState, failure @ (failed_at, _): (Tick, FailedAttempt)) -> bool {
    !decide::is_settling(state)
        && (count_rules_out_change(record, state, failure)
            || record.has_success_under(state.password_version, failed_at))
}

/// Returns true if the account has failures, and no password change can have cleared this one from the count.
///
/// A failure count that later failures alone can explain proves nothing. Otherwise, a typo after a second password
/// change would hide that the change cleared the count. The counts recorded at those later failures are checked as
/// well, because this failure may have expired from the count since.
fn count_rules_out_change(record: &Record, state: &AccountState, (failed_at, failed): (Tick, FailedAttempt)) -> bool {
    let Some(count) = state.failures.filter(|count| *count > 0) else { return false };
    if state.directory.keeps_failures_after_change() {
        return true;
    }
    let is_later_in_same_count = |(at, later): &(Tick, FailedAttempt)| {
        *at > failed_at
            && later.spent > 0
            && later.shown_by == failed.shown_by
            && later.presented.version == failed.presented.version
    };
    let mut later_failures = 0;
    for (at, later) in record.failures().filter(is_later_in_same_count) {
        later_failures += 1;
        if at.since(failed_at) >= SETTLING_TIME && later.spent > later_failures {
            return true;
        }
    }
    count > later_failures
}
