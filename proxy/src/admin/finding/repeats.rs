//! Tells the devices that repeat a wrong password from guesses, and from an owner's typing errors.

use std::collections::HashMap;

use bindproxy_core::store::ShortHash;

use super::failures::{Failures, WrongPassword};
use super::history::HeldBackPassword;
use crate::admin::api::{FEW_PASSWORDS, Offender};

/// A password that has come so often is stored in a device: a guesser has no reason to repeat one.
const STORED_PASSWORD_TRIES: u64 = 5;
/// More stored passwords than this are a list that somebody goes through again and again.
const MAX_STORED_PASSWORDS: u32 = 6;

/// A source behind which devices repeat a wrong password.
#[derive(Clone, Copy, Debug)]
pub(super) struct OldPassword<'a> {
    pub(super) source: &'a Offender,
    /// Alice's phone, tablet and laptop may each send a token of their own through the mail server.
    pub(super) devices: u32,
}

/// The failures of the last stretch of time.
pub(super) struct Recent<'a> {
    all: &'a Failures,
    seconds: u64,
    pub(super) devices: Vec<&'a Offender>,
    pub(super) remembered: Vec<WrongPassword>,
}

impl<'a> Recent<'a> {
    pub(super) fn within(all: &'a Failures, seconds: u64) -> Self {
        let devices = all.devices.iter().filter(|device| device.last_seen_seconds_ago <= seconds);
        let remembered = all.remembered.iter().filter(|password| password.age_seconds <= seconds);
        Self { all, seconds, devices: devices.collect(), remembered: remembered.copied().collect() }
    }

    /// Returns true if more passwords have come than devices, two typing errors and the right one account for.
    pub(super) fn are_guesses(&self) -> bool {
        let (cached, held_often) = self.stored();
        let is_guessing =
            |device: &&Offender| device.guesses() && device.other_passwords() > cached + held_often + FEW_PASSWORDS;
        // Guesses may be spread over many sources, so the passwords that no device repeats count too.
        let repeated = |name: Option<ShortHash>| -> u32 {
            let old = self.devices.iter().filter(|device| device.has_old_password());
            let own = old.filter(|device| name.is_none_or(|name| device.short_hash.parse() == Ok(name)));
            own.map(|device| device.wrong_passwords().max(1)).sum()
        };
        let once = |(name, passwords): (_, u32)| passwords.saturating_sub(repeated(name).max(cached));
        let wrong = passwords_by_name(&self.remembered).into_iter().map(once).max().unwrap_or(0);
        let held_back = self.held_back(|held| !held.is_stale).saturating_sub(held_often + 1);
        self.devices.iter().any(is_guessing) || wrong + held_back > FEW_PASSWORDS
    }

    /// Returns true if the directory has refused no more passwords than devices account for.
    pub(super) fn are_all_from_devices(&self) -> bool {
        let most = self.stored().0.max(FEW_PASSWORDS);
        !self.are_guesses() && self.devices.iter().all(|device| device.wrong_passwords() <= most)
    }

    /// Returns one entry for each source, because a device may send several names of the account.
    pub(super) fn with_old_password(&self) -> Vec<OldPassword<'a>> {
        let mut sources: Vec<&Offender> = Vec::new();
        for &device in self.devices.iter().filter(|device| device.repeats()) {
            if sources.iter().all(|known| known.source_key() != device.source_key()) {
                sources.push(device);
            }
        }
        let of_other_sources = sources.iter().skip(1).map(|_| 1).sum();
        let most = self.stored().0.saturating_sub(of_other_sources);
        sources.into_iter().map(|source| OldPassword { source, devices: source.wrong_passwords().min(most) }).collect()
    }

    /// Returns the numbers of passwords that keep coming, and are in the cache or only held back.
    fn stored(&self) -> (u32, u32) {
        let is_stored =
            |password: &&WrongPassword| password.hits.saturating_add(password.failures.into()) >= STORED_PASSWORD_TRIES;
        // The cache may have refused a password for days, so its age does not tell when it last came.
        let cached = passwords_by_name(self.all.remembered.iter().filter(is_stored)).into_values().max().unwrap_or(0);
        let held_often = self.held_back(|held| u64::from(held.tries) >= STORED_PASSWORD_TRIES);
        if cached + held_often > MAX_STORED_PASSWORDS { (0, 0) } else { (cached, held_often) }
    }

    fn held_back(&self, is_meant: impl Fn(&HeldBackPassword) -> bool) -> u32 {
        let recent = self.all.history.held_back.iter().filter(|held| held.age.as_secs() <= self.seconds);
        recent.map(|held| u32::from(is_meant(held))).sum()
    }
}

/// Counts the passwords of each name, because one password under three names looks like three.
fn passwords_by_name<'a>(passwords: impl IntoIterator<Item = &'a WrongPassword>) -> HashMap<Option<ShortHash>, u32> {
    let mut by_name = HashMap::new();
    for password in passwords {
        *by_name.entry(password.name).or_default() += 1;
    }
    by_name
}
