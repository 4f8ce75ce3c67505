//! Works out what is behind the failures of an account: a device, guesses, or something that is not known here.

use std::cmp::Reverse;

use bindproxy_core::stats::ACTIVE_FOR;

use super::external_failures::{self, MIN_EXTERNAL_FAILURES, Period};
use super::failures::{Coverage, Failures, failures_needed};
use super::repeats::{OldPasswords, Recent};
use crate::api::{AccountReport, Offender, SourceKey};

/// What has happened lately to an account that is not known to be locked.
#[derive(Clone, Debug)]
pub(super) enum Seen<'a> {
    Guesses(Guessing<'a>),
    OldPassword(OldPasswords<'a>),
    /// Too few failures to identify a cause. Holds the seconds since the last failure.
    Few(u64),
    Nothing(&'a Coverage),
}

/// More different passwords were sent than the user alone would explain.
#[derive(Clone, Debug)]
pub(super) struct Guessing<'a> {
    /// The time since the last guess, if the guessing has ended.
    pub(super) ended_seconds_ago: Option<u64>,
    /// The devices that repeat an old password during the guessing. There may be none.
    pub(super) old: OldPasswords<'a>,
}

/// Guessing has ended after this time without a guess, or with a login.
const GUESSING_ENDS_AFTER_SECONDS: u64 = 300;

/// The cause of a lock.
#[derive(Clone, Debug)]
pub(super) enum Cause<'a> {
    Guesses,
    OldPassword(OldPasswords<'a>),
    /// An old password has caused some of the failures, and the others bypassed the proxy.
    OldPasswordAndElsewhere(OldPasswords<'a>),
    /// Enough logins to explain the lockout were rejected around the moment it began, but the lockout hides whether
    /// their passwords were incorrect.
    RefusedAtLock,
    /// Some failures passed through the proxy, but too few to cause the lockout.
    TooFew,
    /// The proxy's record covers the whole period that led to the lockout, and contains no failures. Logins may have
    /// failed through the proxy during the lockout.
    Elsewhere {
        has_later_ones: bool,
    },
    /// Too few failures are known, and the proxy's record does not cover the period that led to the lockout.
    Unknown(&'a Coverage),
}

impl Cause<'_> {
    pub(super) fn is_known(&self) -> bool {
        matches!(self, Self::Guesses | Self::OldPassword(_))
    }
}

impl Failures {
    pub(super) fn seen(&self) -> Seen<'_> {
        let recent = Recent::within(self, ACTIVE_FOR.as_secs());
        if recent.are_guesses() {
            let has_ended = |ago: &u64| {
                let last_login = self.last_login.into_iter().chain(self.history.last_success).min();
                *ago >= GUESSING_ENDS_AFTER_SECONDS || last_login.is_some_and(|login| login.as_secs() <= *ago)
            };
            let ended_seconds_ago = recent.last_guess_seconds_ago().filter(has_ended);
            return Seen::Guesses(Guessing { ended_seconds_ago, old: recent.old_passwords_beside_guesses() });
        }
        let old = recent.old_passwords();
        if old.devices > 0 {
            return Seen::OldPassword(old);
        }
        let failed = recent.devices.iter().filter(|device| device.forwarded > 0 || !device.only_throttled);
        let ages = failed.map(|device| device.last_seen_seconds_ago);
        let last = ages.chain(recent.remembered.iter().map(|password| password.age_seconds)).min();
        last.map_or(Seen::Nothing(&self.coverage), Seen::Few)
    }

    /// Determines the cause of a lockout. `has_one_server` matters because a login resets the failure count only at the
    /// server that it reaches.
    pub(super) fn cause(&self, lock: &AccountReport, has_one_server: bool) -> Cause<'_> {
        let period = Period::of(lock, self, has_one_server);
        let mut recent = Recent::within(self, period.max_age.as_secs());

        // A locked account rejects the correct password too, so its user looks like a device with an old password.
        let has_later_ones = recent.devices.iter().any(|device| period.is_after_lock(device.first_seen_seconds_ago));
        recent.devices.retain(|device| !period.is_after_lock(device.first_seen_seconds_ago));
        let Recent { devices, remembered, .. } = &recent;
        let of_devices: u64 = devices.iter().copied().map(Offender::checked_failures).sum();
        let passed = of_devices.max(remembered.iter().map(|password| u64::from(password.failures)).sum());
        // Alice mistyped at the webmail last week, and tries it three times now that failures on the Wi-Fi have locked
        // her out. The webmail's total number of failures would explain the lockout, but none of them is among the
        // failures that the directory counts.
        let forwarded = external_failures::forwarded(self, &period);
        let passed = passed.min(forwarded);
        let needed = u64::from(failures_needed(lock));

        let old = recent.old_passwords();
        let is_repeated = old.devices > 0 || remembered.iter().any(|password| password.failures > 1);
        let has_failed_in_period = |device: &Offender| {
            let is_new = device.first_seen_seconds_ago <= period.max_age.as_secs() && device.checked_failures() > 0;
            is_new || remembered.iter().any(|it| it.hits > 0 && it.bits.overlaps(device.wrong_password_bits))
        };
        if passed >= needed {
            if is_repeated && recent.are_all_from_devices() { Cause::OldPassword(old) } else { Cause::Guesses }
        } else if forwarded >= needed && self.history.refused_at_lock.is_some_and(|age| age < period.max_age) {
            Cause::RefusedAtLock
        } else if !period.is_covered_by(&self.coverage) {
            // In shadow mode, the cache has only the first failure of Alice's phone. The later ones were lost with a
            // member's table of failing devices.
            Cause::Unknown(&self.coverage)
        } else if forwarded + MIN_EXTERNAL_FAILURES <= needed && passed > 0 && senders(&old).any(has_failed_in_period) {
            Cause::OldPasswordAndElsewhere(old)
        } else if !devices.is_empty() || !remembered.is_empty() || forwarded > 0 {
            Cause::TooFew
        } else {
            Cause::Elsewhere { has_later_ones }
        }
    }

    /// Returns the sources whose failures have caused a lockout. A source may appear more than once.
    pub(super) fn sources_of_lock(
        &self,
        lock: &AccountReport,
        cause: &Cause<'_>,
        has_one_server: bool,
    ) -> Vec<SourceKey<'_>> {
        let fits_cause = |device: &Offender| match cause {
            Cause::Guesses => true,
            Cause::OldPassword(old) | Cause::OldPasswordAndElsewhere(old) => {
                senders(old).any(|sender| sender.source_key() == device.source_key())
            }
            Cause::RefusedAtLock | Cause::TooFew | Cause::Elsewhere { .. } | Cause::Unknown(_) => false,
        };
        let period = Period::of(lock, self, has_one_server);
        let may_count = |device: &&Offender| period.overlaps(device) && device.checked_failures() > 0;
        let mut devices: Vec<&Offender> = self.devices.iter().filter(may_count).collect();

        // A device has a single failure total, however old its failures are. Alice's phone may have caused one failure
        // last week and been rejected by the proxy since. So a device that was seen earlier is named only if the new
        // devices do not explain the lockout.
        let is_earlier = |device: &Offender| device.first_seen_seconds_ago >= period.max_age.as_secs();
        devices.sort_by_key(|device| (is_earlier(device), !fits_cause(device), Reverse(device.checked_failures())));
        let mut unexplained = u64::from(failures_needed(lock));
        let mut sources = Vec::new();
        for device in devices {
            if is_earlier(device) && unexplained == 0 {
                break;
            }
            unexplained = unexplained.saturating_sub(device.checked_failures());
            if fits_cause(device) {
                sources.push(device.source_key());
            }
        }
        sources
    }
}

fn senders<'a>(old: &OldPasswords<'a>) -> impl Iterator<Item = &'a Offender> {
    old.places.iter().flat_map(|place| place.origin.entries()).copied()
}
