//! Compares the directory's failure counter with the failures that the members have forwarded.
//!
//! No member keeps the time of every failure, so their number is an estimate. When in doubt, a failure counts as
//! forwarded: the help desk must not search the Wi-Fi for a device that comes through the proxy.

use std::collections::HashMap;
use std::time::Duration;

use super::account::Account;
use super::failures::{CLOCKS_DIFFER_SECONDS, Coverage, Failures, failures_needed};
use crate::api::{AccountReport, Offender};

/// A single unexplained failure is probably just a typo.
pub(super) const MIN_EXTERNAL_FAILURES: u64 = 2;
/// The proxy's history of an account has every failure up to this age, unless too many other incorrect passwords have
/// evicted it.
const HISTORY_MAX_AGE: Duration = Duration::from_secs(86_400);
/// A failure is evicted from an account's history when there are more than this many incorrect passwords.
const HISTORY_PASSWORDS: usize = 8;

/// Evidence that the directory has counted clearly more failures than the members know of.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExternalFailures<'a> {
    pub(super) counter: Counter,
    pub(super) forwarded: u64,
    /// Set if the members may have forwarded more failures than they have recorded.
    pub(super) gap: Option<&'a Coverage>,
}

/// The highest failure counter of any server.
#[derive(Clone, Copy, Debug)]
pub(super) enum Counter {
    Exactly(u32),
    /// A lower bound, because another server did not show its failure count, or was not asked.
    AtLeast(u32),
    /// The account is locked, and no server shows its counter.
    Hidden,
    /// The lock has outlasted the failures that caused it.
    Expired,
}

impl<'a> ExternalFailures<'a> {
    pub(super) fn of(account: &Account, failed: &'a Failures) -> Option<Self> {
        let Account::Read { unread, standbys, .. } = account else { return None };
        // The servers' failure counts are never added up: replicas copy them, and the PDC emulator of Active Directory
        // has the sum.
        let highest = account.all_reports().max_by_key(|report| {
            (report.failures, report.locked, report.failures_within_seconds.unwrap_or(u64::MAX))
        })?;
        let are_all_read = unread.is_empty() && standbys.iter().all(|standby| standby.account.is_some());
        let has_all_counters = are_all_read && account.all_reports().all(|report| !report.failures_hidden);
        let counter = match highest.failures {
            0 if !highest.locked => return None,
            0 if highest.failures_hidden => Counter::Hidden,
            0 => Counter::Expired,
            count if has_all_counters && !account.lacks_pdc_emulator() => Counter::Exactly(count),
            count => Counter::AtLeast(count),
        };
        let period = Period::of(highest, failed, account.has_one_server());
        let forwarded = forwarded(failed, &period);
        let gap = (!period.is_covered_by(&failed.coverage)).then_some(&failed.coverage);
        let is_clear = u64::from(failures_needed(highest)) >= forwarded.saturating_add(MIN_EXTERNAL_FAILURES);
        is_clear.then_some(Self { counter, forwarded, gap })
    }
}

/// The period whose failures a server's failure count may include.
pub(super) struct Period<'a> {
    /// Every failure that the server counts is at most this old.
    pub(super) max_age: Duration,
    /// Set if the account is locked. The directory then refuses every password, and counts none.
    lock: Option<&'a AccountReport>,
    /// True unless the server shows that its last failure happened a while ago.
    may_have_fresh_failure: bool,
}

impl<'a> Period<'a> {
    pub(super) fn of(report: &'a AccountReport, failed: &Failures, has_one_server: bool) -> Self {
        // If the server's clock is ten minutes ahead, a failure that was forwarded five minutes ago would look older
        // than all that the server counts.
        let by_directory = report.failures_within_seconds.filter(|_| !report.server.is_clock_unknown);
        let by_directory =
            by_directory.map(|seconds| Duration::from_secs(seconds.saturating_add(CLOCKS_DIFFER_SECONDS + 1)));
        // A login resets the failure count only at the server that it reaches, and one address may lead to several
        // servers. If a server still counts a failure from before the login, the login has not reset its count.
        let has_reset = |login: &Duration| {
            let last_failure = report.last_failure_seconds_ago.unwrap_or_default();
            has_one_server && last_failure <= login.as_secs().saturating_add(CLOCKS_DIFFER_SECONDS)
        };
        let by_login = failed.history.last_success.filter(has_reset);
        let max_age = by_directory.into_iter().chain(by_login).min().unwrap_or(Duration::MAX);
        let may_have_fresh_failure = report.last_failure_seconds_ago.is_none_or(|ago| ago <= CLOCKS_DIFFER_SECONDS);
        Self { max_age, lock: Some(report).filter(|report| report.locked), may_have_fresh_failure }
    }

    /// Returns true if the members' tables of failing devices reach back to the beginning of this period.
    pub(super) fn is_covered_by(&self, coverage: &Coverage) -> bool {
        matches!(coverage, Coverage::Exact(covered) if self.max_age <= *covered)
    }

    /// Returns true if the account was certainly locked the given number of seconds ago.
    pub(super) fn is_after_lock(&self, seconds_ago: u64) -> bool {
        let locked_ago = self.lock.and_then(|lock| lock.last_failure_seconds_ago);
        Some(seconds_ago.saturating_add(CLOCKS_DIFFER_SECONDS)) < locked_ago
    }

    fn contains(&self, age: Duration) -> bool {
        age < self.max_age && !self.is_after_lock(age.as_secs())
    }

    pub(super) fn overlaps(&self, device: &Offender) -> bool {
        device.last_seen_seconds_ago <= self.max_age.as_secs() && !self.is_after_lock(device.first_seen_seconds_ago)
    }
}

/// Returns how many of the failures of this period the members may have forwarded.
///
/// Each kind of evidence has a blind spot, so the highest number wins: the account's history has each password only
/// once, a flush empties the cache, and a crash empties the tables of devices.
pub(super) fn forwarded(failed: &Failures, period: &Period<'_>) -> u64 {
    let by_history = failed.history.refused.iter().filter(|age| period.contains(**age)).count() as u64;
    let dated = by_history.max(by_cache(failed, period));
    dated.max(by_devices(failed, period, dated > 0))
}

/// The cache copies a failure to the other names of its account, so the names are not added up.
fn by_cache(failed: &Failures, period: &Period<'_>) -> u64 {
    let mut by_name = HashMap::new();
    for password in failed.remembered.iter().filter(|password| password.age_seconds < period.max_age.as_secs()) {
        *by_name.entry(password.name).or_default() += u64::from(password.failures);
    }
    by_name.into_values().max().unwrap_or(0)
}

/// A device has one total of forwarded failures, however long ago they were. Alice's phone may have caused five
/// failures last month and been rejected by the proxy since, and those five must not hide today's failures on the
/// Wi-Fi.
fn by_devices(failed: &Failures, period: &Period<'_>, has_dated_failure: bool) -> u64 {
    let is_quiet = !has_dated_failure && history_covers(failed, period);
    let is_new = |device: &Offender| device.first_seen_seconds_ago < period.max_age.as_secs();
    // A failure that another member forwarded a moment ago is in that member's device table, but may not have reached
    // this member's history of the account yet.
    let is_fresh =
        |device: &Offender| period.may_have_fresh_failure && device.last_seen_seconds_ago <= CLOCKS_DIFFER_SECONDS;
    // Shadow mode forwards every attempt of a phone, but only the first is in the account's history.
    let is_undated = |device: &Offender| device.is_in_shadow || is_new(device) || is_fresh(device);
    let may_count = |device: &&Offender| period.overlaps(device) && (!is_quiet || is_undated(device));
    let active = failed.devices.iter().filter(may_count);
    let of_active: u64 = active.map(Offender::countable_failures).sum();

    let Coverage::Exact(recorded_for) = failed.coverage else { return of_active };
    let outside = failed.history.refused.iter().filter(|age| **age < recorded_for && !period.contains(**age));
    let of_all: u64 = failed.devices.iter().map(Offender::countable_failures).sum();
    of_active.min(of_all.saturating_sub(outside.count() as u64))
}

/// Returns true if a failure that was forwarded in this period would be in the account's history.
fn history_covers(failed: &Failures, period: &Period<'_>) -> bool {
    let refused = &failed.history.refused;
    // A member that has not answered may have forwarded the failure.
    if matches!(failed.coverage, Coverage::Untold(_)) {
        return false;
    }
    // If the account's state cannot be read, an attempt during the lockout is mistaken for a counted failure. In the
    // account's history, it then replaces the earlier failure of the same password.
    let may_have_replaced = refused.iter().any(|age| period.is_after_lock(age.as_secs()));
    if may_have_replaced || failed.history.refused_at_lock.is_some_and(|age| age < period.max_age) {
        return false;
    }
    refused.iter().any(|age| *age >= period.max_age)
        || (period.max_age <= HISTORY_MAX_AGE && refused.len() <= HISTORY_PASSWORDS)
}
