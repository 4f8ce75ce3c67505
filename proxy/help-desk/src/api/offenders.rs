//! The answer to `/api/v1/offenders`.

use std::cmp::Reverse;
use std::collections::HashMap;

use bindproxy_core::account::people::Person;
use bindproxy_core::stats::{ACTIVE_FOR, PasswordCounter};
use serde::{Deserialize, Serialize};

/// A device or program that keeps presenting a wrong password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Offender {
    /// The bind name, or its short hash if the name has no account and may be a password.
    pub name: String,
    /// The account's user, if the directory was asked and knows one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Person>,
    /// The name as it appears in the log, such as `~1a2b3c4d`.
    #[serde(default)]
    pub short_hash: String,
    pub source: String,
    /// The name of the source in `applications` or `sources` of the configuration, as in `Mail server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_name: Option<String>,
    /// True if `source_name` is one of `applications`. The entry then covers all its addresses, and `source` is the latest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_application: bool,
    /// How to find the device behind the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// The listener that the client used last.
    pub listener: String,
    /// Failed binds that did not reach the directory, summed over all members that answered.
    pub suppressed: u64,
    /// The part of `suppressed` whose password the directory had not refused, so that it may be right.
    #[serde(default)]
    #[serde(rename = "heldBack")]
    pub throttled: u64,
    /// Binds that were rejected because the source was blocked. They are not part of `suppressed`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub blocked: u64,
    /// The amount by which `suppressed` may be too high. `suppressed` is too low only if the full table of devices has
    /// evicted one of an application's addresses.
    #[serde(default)]
    pub overcount: u64,
    /// Failed binds that reached the directory.
    #[serde(default)]
    pub forwarded: u64,
    /// The part of `forwarded` that the directory refused for another reason than the password, such as a lock.
    #[serde(default)]
    #[serde(rename = "barred")]
    pub locked_or_disabled: u64,
    /// The part of `forwarded` that was certainly sent after the account was locked. Used only in the human-readable
    /// explanation.
    #[serde(skip)]
    pub uncounted: u64,
    /// The approximate number of different passwords. 0 if it is not known.
    #[serde(default)]
    pub passwords: u32,
    /// The part of `passwords` that the directory has not found wrong.
    #[serde(default)]
    pub unchecked_passwords: u32,
    /// A small bitmap of the passwords' hashes, used to tell whether two addresses send the same ones. It never leaves
    /// the cluster.
    #[serde(skip)]
    pub password_bits: PasswordCounter,
    #[serde(skip)]
    pub wrong_password_bits: PasswordCounter,
    /// True if the listener is in shadow mode. Used only in the human-readable explanation.
    #[serde(skip)]
    pub is_in_shadow: bool,
    /// True if the account's cached failures were cleared after this device's last failed bind. Set only by `explain`.
    #[serde(skip)]
    pub is_cleared: bool,
    /// True if every bind that the proxy rejected was throttled, and no incorrect password was sent twice.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "onlyHeldBack")]
    pub only_throttled: bool,
    /// True if this device's failures caused the account's current lockout. Set only by `explain` and `locked`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub caused_lock: bool,
    /// Age of the first failed bind.
    pub first_seen_seconds_ago: u64,
    /// Age of the last failed bind.
    pub last_seen_seconds_ago: u64,
    /// Orders addresses that were last seen within the same second.
    #[serde(skip)]
    pub last_seen_milliseconds_ago: u64,
    /// Node names of the members that answered these binds.
    #[serde(default)]
    pub nodes: Vec<String>,
}

/// A key that is equal for all entries of one source (a client address or an application).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SourceKey<'a> {
    Application(&'a str),
    Address(&'a str),
}

impl<'a> SourceKey<'a> {
    pub fn new(application: Option<&'a str>, address: &'a str) -> Self {
        application.map_or(Self::Address(address), Self::Application)
    }
}

impl Offender {
    /// Returns the name of the source if it is one of `applications`.
    pub fn application(&self) -> Option<&str> {
        if self.is_application { self.source_name.as_deref() } else { None }
    }

    pub fn source_key(&self) -> SourceKey<'_> {
        SourceKey::new(self.application(), &self.source)
    }

    /// Returns one entry for each account and source, in order of first appearance. A device may send several names.
    pub fn by_account<'a>(devices: impl IntoIterator<Item = &'a Self>) -> Vec<Self> {
        let (mut merged, mut places) = (Vec::<Self>::new(), HashMap::new());
        for device in devices {
            let place = *places.entry((device.account(), device.source_key())).or_insert(merged.len());
            match merged.get_mut(place) {
                Some(known) => known.add_other_name(device),
                None => merged.push(device.clone()),
            }
        }
        merged
    }

    /// Returns the key for sorting a list of devices: those seen in the last day come first, and then the number of
    /// failures decides.
    pub fn rank(&self) -> impl Ord + use<> {
        let silent_for = self.last_seen_seconds_ago;
        (silent_for > ACTIVE_FOR.as_secs(), Reverse(self.certain_failures()), silent_for)
    }

    /// Returns a key that is equal for all known names of one account.
    pub fn account(&self) -> (&str, &str) {
        self.person.as_ref().map_or((&self.name, &self.short_hash), |person| (&person.dn, ""))
    }

    /// Adds the binds of the same name from another address.
    pub(super) fn add_other_address(&mut self, other: &Self) {
        self.add_other_name(other);
        self.password_bits = self.password_bits.and(other.password_bits);
        self.wrong_password_bits = self.wrong_password_bits.and(other.wrong_password_bits);
        let binds = self.certain_failures();
        let wrong_passwords = self.wrong_passwords().max(self.wrong_password_bits.number(binds));
        self.passwords = self.passwords.max(self.password_bits.number(binds));
        self.unchecked_passwords = self.passwords.saturating_sub(wrong_passwords);
    }

    pub(super) fn add_other_name(&mut self, other: &Self) {
        if other.last_seen_seconds_ago < self.last_seen_seconds_ago {
            self.source.clone_from(&other.source);
        }
        self.suppressed = self.suppressed.saturating_add(other.suppressed);
        self.throttled = self.throttled.saturating_add(other.throttled);
        self.blocked = self.blocked.saturating_add(other.blocked);
        self.uncounted = self.uncounted.saturating_add(other.uncounted);
        self.locked_or_disabled = self.locked_or_disabled.saturating_add(other.locked_or_disabled);
        self.overcount = self.overcount.saturating_add(other.overcount);
        self.forwarded = self.forwarded.saturating_add(other.forwarded);
        // Passwords are hashed with their name, so the same password under two names looks like two different
        // passwords.
        let wrong_passwords = self.wrong_passwords().max(other.wrong_passwords());
        self.passwords = self.passwords.max(other.passwords);
        self.unchecked_passwords = self.passwords.saturating_sub(wrong_passwords);
        self.only_throttled &= other.only_throttled;
        self.is_in_shadow |= other.is_in_shadow;
        self.is_cleared &= other.is_cleared;
        self.caused_lock |= other.caused_lock;
        self.first_seen_seconds_ago = self.first_seen_seconds_ago.max(other.first_seen_seconds_ago);
        self.last_seen_seconds_ago = self.last_seen_seconds_ago.min(other.last_seen_seconds_ago);
        let more: Vec<String> = other.nodes.iter().filter(|node| !self.nodes.contains(node)).cloned().collect();
        self.nodes.extend(more);
    }

    /// Returns the failed binds that certainly did not reach the directory.
    pub fn certainly_suppressed(&self) -> u64 {
        self.suppressed.saturating_sub(self.overcount)
    }

    /// Returns the binds that the proxy has certainly rejected itself, also during a block.
    pub fn certainly_rejected(&self) -> u64 {
        self.certainly_suppressed().saturating_add(self.blocked)
    }

    /// Returns the failed binds that certainly came from this device.
    pub fn certain_failures(&self) -> u64 {
        self.certainly_suppressed().saturating_add(self.forwarded)
    }

    /// Returns the failed binds whose password the directory has checked. Only they count towards a lock.
    pub fn checked_failures(&self) -> u64 {
        self.forwarded.saturating_sub(self.locked_or_disabled.max(self.uncounted))
    }

    /// Returns the failed binds that the directory may have counted.
    pub fn countable_failures(&self) -> u64 {
        self.forwarded.saturating_sub(self.uncounted)
    }

    /// Returns the number of different passwords that the directory has found wrong.
    pub fn wrong_passwords(&self) -> u32 {
        self.passwords.saturating_sub(self.unchecked_passwords)
    }

    /// Returns the number of different passwords that the device has sent, not counting one that may be correct.
    pub fn other_passwords(&self) -> u32 {
        self.passwords.saturating_sub(self.unchecked_passwords.min(1))
    }

    /// Returns true if a password that the directory has rejected was sent again. A typo is sent only once.
    pub fn repeats(&self) -> bool {
        self.repetitions() > 0
    }

    pub(super) fn repetitions(&self) -> u64 {
        // A bind to a locked account may have had the correct password, unless the device has sent only one password
        // and the directory has found it incorrect.
        let unchecked = if self.passwords == 1 && self.unchecked_passwords == 0 { 0 } else { self.locked_or_disabled };
        let wrong_binds = self.certain_failures().saturating_sub(self.throttled).saturating_sub(unchecked);
        // If the number of passwords is not known, assume one incorrect password.
        let has_wrong_password = self.wrong_passwords() > 0 || self.passwords == 0;
        if has_wrong_password { wrong_binds.saturating_sub(self.wrong_passwords().max(1).into()) } else { 0 }
    }

    /// Returns true if this source has sent more passwords than a legitimate user would. Through one mail server, Alice
    /// may mistype twice and have her correct password throttled, while her phone repeats an old one.
    pub fn guesses(&self) -> bool {
        let has_repeated = self.certain_failures() > u64::from(self.passwords);
        if has_repeated {
            return self.other_passwords() > FEW_PASSWORDS + 1;
        }
        // A user's typos accumulate over several days.
        let span = self.first_seen_seconds_ago.saturating_sub(self.last_seen_seconds_ago);
        let over_time = (span / SECONDS_PER_TYPING_ERROR).min(MAX_TYPING_ERRORS);
        u64::from(self.other_passwords()) > u64::from(FEW_PASSWORDS) + over_time
    }

    /// Returns true if one password is repeated more often than all guesses together, which indicates a device with an
    /// old password. The password count is exact only for small numbers.
    pub(crate) fn has_device_among_guesses(&self) -> bool {
        self.passwords <= PasswordCounter::EXACT_UP_TO && self.repetitions() > u64::from(self.passwords)
    }

    pub fn has_old_password(&self) -> bool {
        self.repeats() && !self.guesses()
    }
}

pub(super) fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A user may mistype twice, and the user's devices may have two old passwords. More passwords than this count as
/// guesses.
pub(crate) const FEW_PASSWORDS: u32 = 2;
const SECONDS_PER_TYPING_ERROR: u64 = 12 * 3600;
const MAX_TYPING_ERRORS: u64 = 14;

/// The answer to `/api/v1/offenders`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Offenders {
    /// The offenders seen in the last day come first. Ties are sorted by the number of failed binds.
    pub offenders: Vec<Offender>,
    /// True if there are more offenders than listed.
    #[serde(default)]
    pub truncated: bool,
    /// True if the offenders that were omitted have failed too rarely to be devices.
    #[serde(skip)]
    pub lacks_only_typing_errors: bool,
    /// The time at which a member left and its device counts were lost, if that was within the last day (RFC 3339,
    /// UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted_since: Option<String>,
    /// Node names of the members whose counts are included.
    #[serde(default)]
    pub answered: Vec<String>,
    /// Node names of the members that did not answer.
    #[serde(default)]
    pub missing: Vec<String>,
}

impl Offenders {
    /// Returns true if the list was truncated and may omit devices that send old passwords or guesses.
    pub fn may_lack_devices(&self) -> bool {
        self.truncated && !self.lacks_only_typing_errors
    }
}
