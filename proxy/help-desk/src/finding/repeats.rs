//! Distinguishes devices that repeat an incorrect password from an attacker's guesses and from a user's typos.

use std::collections::HashMap;

use bindproxy_core::store::ShortHash;

use super::failures::{Failures, WrongPassword};
use super::history::ThrottledPassword;
use crate::api::{FEW_PASSWORDS, Offender, Origin, STORED_PASSWORD_TRIES};

/// More repeated passwords than this indicate an attacker who cycles through a list, rather than devices.
const MAX_STORED_PASSWORDS: u32 = 6;

/// The devices that repeat a wrong password.
#[derive(Clone, Debug)]
pub(super) struct OldPasswords<'a> {
    /// The estimated number of devices: one for each password, and at least one for each source.
    pub(super) devices: u32,
    pub(super) places: Vec<OldPassword<'a>>,
    /// True if the cache has more old passwords than the known sources account for.
    pub(super) has_unknown_place: bool,
}

impl OldPasswords<'_> {
    /// Returns true if none of the passwords was sent since the cached failures were cleared. Each of them may be
    /// correct by now, such as a new password that was tried before it was set.
    pub(super) fn is_cleared(&self) -> bool {
        !self.has_unknown_place && !self.places.is_empty() && self.places.iter().all(|it| it.origin.total().is_cleared)
    }
}

/// A source, such as a mail server, behind which devices repeat an incorrect password.
#[derive(Clone, Debug)]
pub(super) struct OldPassword<'a> {
    pub(super) origin: Origin<'a>,
    /// The number of devices behind this source. Alice's phone, tablet and laptop may each send a token of their own
    /// through the mail server.
    pub(super) devices: u32,
}

/// The failures within a recent period.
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

    /// Returns true if more passwords were sent than the devices, two typos, and the correct password can explain.
    pub(super) fn are_guesses(&self) -> bool {
        let (cached, held_often) = self.stored();
        let is_guessing =
            |device: &&Offender| device.guesses() && device.other_passwords() > cached + held_often + FEW_PASSWORDS;
        // Guesses may be spread over many sources, so the passwords that no device repeats count too.
        let old = Origin::by_password(self.devices.iter().copied().filter(|device| device.has_old_password()));
        let repeated = |name: Option<ShortHash>| -> u32 {
            let is_own = |device: &&Offender| name.is_none_or(|name| device.short_hash.parse() == Ok(name));
            old.iter().map(Origin::total).filter(is_own).map(|device| device.wrong_passwords().max(1)).sum()
        };
        let once = |(name, passwords): (_, u32)| passwords.saturating_sub(repeated(name).max(cached));
        let wrong = passwords_by_name(&self.remembered).into_iter().map(once).max().unwrap_or(0);
        let throttled = self.throttled(|held| !held.is_stale).saturating_sub(held_often + 1);
        self.devices.iter().any(is_guessing) || wrong + throttled > FEW_PASSWORDS
    }

    /// Returns true if the directory has refused no more passwords than devices account for.
    pub(super) fn are_all_from_devices(&self) -> bool {
        let most = self.stored().0.max(FEW_PASSWORDS);
        !self.are_guesses() && self.devices.iter().all(|device| device.wrong_passwords() <= most)
    }

    /// The cache shows whether there is an old password, and the device tables add where it comes from. The tables
    /// alone decide only when the cache does not count the attempts: in shadow mode, and after a flush.
    pub(super) fn old_passwords(&self) -> OldPasswords<'a> {
        // Suppose that Alice's phone has tried twice, and the full table of devices has evicted it. The cache then
        // counts more attempts (its hits and the first failure) than the tables list. Two attempts from one source
        // indicate an old password, so assume that both came from one source.
        let listed_tries: u64 = self.all.devices.iter().map(Offender::certain_failures).sum();
        let is_old = |password: &&WrongPassword| is_stored(password) || password.hits >= listed_tries.max(1);
        let old: Vec<&WrongPassword> = self.tried().filter(is_old).collect();
        let mut senders = Origin::by_password(self.devices.iter().copied());
        senders.retain(|sender| {
            sender.repeats() || old.iter().any(|password| password.bits.overlaps(sender.total().wrong_password_bits))
        });
        Self::devices_of(&old, &senders)
    }

    /// Like [`Self::old_passwords`], with more evidence required: an attacker may send each guess twice, and the
    /// password bitmap of a source with many guesses seems to contain every password.
    pub(super) fn old_passwords_beside_guesses(&self) -> OldPasswords<'a> {
        let mut old: Vec<&WrongPassword> = self.tried().filter(|password| keeps_coming(password)).collect();
        if most_of_one_name(old.iter().copied()) > MAX_STORED_PASSWORDS {
            old.clear();
        }
        let sends =
            |sender: &Origin<'_>, password: &WrongPassword| password.bits.overlaps(sender.total().wrong_password_bits);
        let (guessing, mut senders): (Vec<_>, Vec<_>) =
            Origin::by_password(self.devices.iter().copied()).into_iter().partition(Origin::guesses);
        senders.retain(Origin::repeats);
        let mut unplaced = old.clone();
        unplaced.retain(|password| !senders.iter().any(|sender| sends(sender, password)));
        senders.extend(guessing.into_iter().filter(|sender| {
            unplaced.iter().any(|password| sends(sender, password)) || sender.total().has_device_among_guesses()
        }));
        Self::devices_of(&old, &senders)
    }

    /// Returns the time since the last guess, which is a password that no device repeats.
    pub(super) fn last_guess_seconds_ago(&self) -> Option<u64> {
        let wrong = self.tried().filter(|password| !keeps_coming(password));
        let wrong = wrong.map(|password| password.last_try_seconds_ago.unwrap_or(password.age_seconds));
        let throttled = self.all.history.throttled.iter();
        let throttled = throttled.filter(|held| !held.is_stale && u64::from(held.tries) < STORED_PASSWORD_TRIES);
        let dated = wrong.chain(throttled.map(|held| held.age.as_secs())).min();
        // A source's last attempt need not be a guess: it may come from a phone behind the same mail server as the
        // attacker.
        let has_device = |device: &Offender| {
            device.has_device_among_guesses()
                || self
                    .tried()
                    .any(|password| keeps_coming(password) && password.bits.overlaps(device.wrong_password_bits))
        };
        let sources = self.devices.iter().filter(|device| device.guesses() && (dated.is_none() || !has_device(device)));
        sources.map(|device| device.last_seen_seconds_ago).chain(dated).min()
    }

    fn devices_of(old: &[&WrongPassword], senders: &[Origin<'a>]) -> OldPasswords<'a> {
        let cached = most_of_one_name(old.iter().copied());
        let origins = Origin::by_place(senders.iter().flat_map(Origin::entries).copied());
        // Each of the other sources has at least one device.
        let other_places = u32::try_from(origins.len().saturating_sub(1)).unwrap_or(u32::MAX);
        // The passwords from a source include Alice's typos, so the number of old passwords in the cache limits how
        // many devices are assumed.
        let most = cached.saturating_sub(other_places);
        let place = |origin: Origin<'a>| {
            let of_one_name = origin.entries().iter().filter(|entry| entry.short_hash == origin.total().short_hash);
            let senders = u32::try_from(Origin::by_source(of_one_name.copied()).len()).unwrap_or(u32::MAX);
            OldPassword { devices: origin.total().wrong_passwords().min(most).max(senders), origin }
        };
        let places: Vec<OldPassword<'_>> = origins.into_iter().map(place).collect();
        OldPasswords {
            devices: places.iter().map(|place| place.devices + other_places).fold(cached, u32::max),
            has_unknown_place: cached > places.iter().map(|place| place.devices).sum(),
            places,
        }
    }

    /// Returns the cached passwords that were sent in this period, however long ago the directory refused them.
    fn tried(&self) -> impl Iterator<Item = &'a WrongPassword> {
        self.all
            .remembered
            .iter()
            .filter(|password| password.last_try_seconds_ago.is_none_or(|ago| ago <= self.seconds))
    }

    /// Returns how many repeatedly sent passwords are cached, and how many are only throttled.
    fn stored(&self) -> (u32, u32) {
        // A device that has been fixed still counts: the totals of its address still include its old password, which is
        // not a guess.
        let cached = most_of_one_name(self.all.remembered.iter().filter(|password| is_stored(password)));
        let held_often = self.throttled(|held| u64::from(held.tries) >= STORED_PASSWORD_TRIES);
        if cached + held_often > MAX_STORED_PASSWORDS { (0, 0) } else { (cached, held_often) }
    }

    fn throttled(&self, is_meant: impl Fn(&ThrottledPassword) -> bool) -> u32 {
        let recent = self.all.history.throttled.iter().filter(|held| held.age.as_secs() <= self.seconds);
        recent.map(|held| u32::from(is_meant(held))).sum()
    }
}

/// Returns true if the password was sent more often than a user retypes it, or an attacker repeats a guess.
fn keeps_coming(password: &WrongPassword) -> bool {
    password.hits.saturating_add(password.failures.into()) > 2
}

fn is_stored(password: &WrongPassword) -> bool {
    password.hits.saturating_add(password.failures.into()) >= STORED_PASSWORD_TRIES
}

fn most_of_one_name<'a>(passwords: impl IntoIterator<Item = &'a WrongPassword>) -> u32 {
    passwords_by_name(passwords).into_values().max().unwrap_or(0)
}

/// Counts the passwords of each name, because one password under three names looks like three.
fn passwords_by_name<'a>(passwords: impl IntoIterator<Item = &'a WrongPassword>) -> HashMap<Option<ShortHash>, u32> {
    let mut by_name = HashMap::new();
    for password in passwords {
        *by_name.entry(password.name).or_default() += 1;
    }
    by_name
}
