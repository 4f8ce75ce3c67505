//! The evidence about the wrong passwords of an account that passed through the proxies.

use std::collections::HashMap;
use std::time::Duration;

use bindproxy_core::store::{EntryExplanation, ShortHash};

use crate::admin::api::{AccountReport, ExplainedEntry, FEW_PASSWORDS, Offender};

/// A device that was silent for longer no longer sends an old password.
const STILL_SECONDS: u64 = 24 * 3600;
/// A directory tells its times in whole seconds, and the ages here are rounded too.
const CLOCKS_DIFFER_SECONDS: u64 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failures {
    /// From the tables of devices, which a restart empties and busier devices displace.
    pub devices: Vec<Offender>,
    /// From the cache, which outlasts both, but knows no devices.
    pub remembered: Vec<WrongPassword>,
    /// The time since the last login, if its password is still known as right.
    pub last_login: Option<Duration>,
    pub record: Record,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongPassword {
    /// The name that it came with, if that is known.
    pub name: Option<ShortHash>,
    /// The time since the directory last refused it.
    pub age_seconds: u64,
    /// Times that the directory refused it.
    pub failures: u32,
}

impl From<&EntryExplanation> for WrongPassword {
    fn from(entry: &EntryExplanation) -> Self {
        let name = Some(ShortHash(entry.name.short()));
        Self { name, age_seconds: entry.age.as_secs(), failures: u32::from(entry.level).max(1) }
    }
}

impl From<&ExplainedEntry> for WrongPassword {
    fn from(entry: &ExplainedEntry) -> Self {
        let name = entry.short_hash.as_ref().and_then(|name| name.parse().ok());
        Self { name, age_seconds: entry.age_seconds, failures: entry.failures }
    }
}

/// How complete the tables of devices are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Every member has every failure of this last stretch of time.
    Exact(Duration),
    /// These members did not answer, or have a version that does not tell.
    Untold(Vec<String>),
    /// SASL logins have failed, whose names the proxy does not see.
    Nameless,
}

/// What has happened lately to an account that is not known to be locked.
#[derive(Clone, Debug)]
pub(super) enum Seen<'a> {
    Guesses,
    /// One entry for each source; never empty.
    OldPassword(Vec<&'a Offender>),
    /// Too few to tell more than the time since the last one, in seconds.
    Few(u64),
    Nothing(&'a Record),
}

/// The cause of a lock.
#[derive(Clone, Debug)]
pub(super) enum Cause<'a> {
    Guesses,
    /// Empty if only the cache knows of it.
    OldPassword(Vec<&'a Offender>),
    /// Failures passed here, but fewer than the lock took.
    TooFew,
    Elsewhere(Unseen),
    /// No failure is known, and the record does not cover the time in question.
    Unknown(&'a Record),
}

/// Proof that the record covers all failures of a lock, and has none. Only [`Failures::cause`] creates it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unseen {
    later_ones: bool,
}

impl Unseen {
    /// Returns true if logins failed here while the account was already locked.
    pub(super) fn has_later_ones(self) -> bool {
        self.later_ones
    }
}

impl Failures {
    pub(super) fn seen(&self) -> Seen<'_> {
        let (devices, remembered) = self.within(STILL_SECONDS);
        let old = with_old_password(&devices);
        if are_guesses(&devices, &remembered) {
            return Seen::Guesses;
        }
        if !old.is_empty() {
            return Seen::OldPassword(old);
        }
        let ages = devices.iter().map(|device| device.last_seen_seconds_ago);
        let last = ages.chain(remembered.iter().map(|password| password.age_seconds)).min();
        last.map_or(Seen::Nothing(&self.record), Seen::Few)
    }

    /// `has_one_server`: a login resets the counter only at the server that it reaches.
    pub(super) fn cause(&self, lock: &AccountReport, has_one_server: bool) -> Cause<'_> {
        let by_directory = lock.failures_within_seconds.map(|seconds| seconds.saturating_add(CLOCKS_DIFFER_SECONDS));
        let by_login = self.last_login.filter(|_| has_one_server);
        let in_question = by_directory.map(Duration::from_secs).into_iter().chain(by_login).min();
        let (all, remembered) = self.within(in_question.map_or(u64::MAX, |time| time.as_secs().saturating_add(1)));

        // A locked account refuses the right password too, so that its owner looks like a device with an old one.
        let locked_ago = lock.last_failure_seconds_ago.unwrap_or_default();
        let (later, devices): (Vec<&Offender>, Vec<&Offender>) =
            all.iter().partition(|device| device.first_seen_seconds_ago + CLOCKS_DIFFER_SECONDS < locked_ago);
        let is_earlier = |device: &Offender| device.first_seen_seconds_ago > locked_ago + CLOCKS_DIFFER_SECONDS;
        let counted = |device: &&&Offender| match self.remembered.is_empty() {
            true => is_earlier(device),
            // The cache keeps only some guesses, and counts no repeats in shadow mode.
            false => !remembered.is_empty() && (device.guesses() || is_never_stopped(device)),
        };
        let of_devices: u64 = devices.iter().filter(counted).map(|device| device.forwarded).sum();
        let passed = of_devices.max(remembered.iter().map(|password| u64::from(password.failures)).sum());
        // The count ends with its window, which a lock may outlast.
        let needed = Some(lock.failures).filter(|failures| *failures > 0).or(lock.max_failures).unwrap_or(2);

        let old = with_old_password(&devices);
        let is_repeated = !old.is_empty() || remembered.iter().any(|password| password.failures > 1);
        match &self.record {
            _ if passed >= needed.into() && is_repeated && !are_guesses(&devices, &remembered) => {
                Cause::OldPassword(old)
            }
            _ if passed >= needed.into() => Cause::Guesses,
            _ if !devices.is_empty() || !remembered.is_empty() => Cause::TooFew,
            Record::Exact(covered) if in_question.is_some_and(|time| time <= *covered) => {
                Cause::Elsewhere(Unseen { later_ones: !later.is_empty() })
            }
            record => Cause::Unknown(record),
        }
    }

    fn within(&self, seconds: u64) -> (Vec<&Offender>, Vec<WrongPassword>) {
        let devices = self.devices.iter().filter(|device| device.last_seen_seconds_ago <= seconds);
        let remembered = self.remembered.iter().filter(|password| password.age_seconds <= seconds);
        (devices.collect(), remembered.copied().collect())
    }
}

fn is_never_stopped(device: &Offender) -> bool {
    device.passwords <= 1 && device.certainly_suppressed() == 0
}

/// Guesses may be spread over many sources, so the passwords that no device repeats count too. They count for each name,
/// because one password under three names looks like three.
fn are_guesses(devices: &[&Offender], remembered: &[WrongPassword]) -> bool {
    let mut by_name: HashMap<Option<ShortHash>, u32> = HashMap::new();
    remembered.iter().for_each(|password| *by_name.entry(password.name).or_default() += 1);
    let repeated = |name: Option<ShortHash>| -> u32 {
        let old = devices.iter().filter(|device| device.has_old_password());
        let own = old.filter(|device| name.is_none_or(|name| device.short_hash.parse() == Ok(name)));
        own.map(|device| device.passwords.max(1)).sum()
    };
    devices.iter().any(|device| device.guesses())
        || by_name.into_iter().any(|(name, passwords)| passwords.saturating_sub(repeated(name)) > FEW_PASSWORDS)
}

/// Returns one entry for each source, because a device may send several names of the account.
fn with_old_password<'a>(devices: &[&'a Offender]) -> Vec<&'a Offender> {
    let mut old: Vec<&Offender> = Vec::new();
    for &device in devices.iter().filter(|device| device.has_old_password()) {
        if old.iter().all(|known| known.source != device.source) {
            old.push(device);
        }
    }
    old
}
