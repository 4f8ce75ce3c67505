//! The kinds of failed binds that the reports distinguish.

use super::password_counter::PasswordCounter;

/// What happened to a bind that was answered with code 49.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Failed {
    /// The directory rejected the bind.
    Forwarded(PasswordCounter),
    /// The proxy rejected the bind, because the directory had rejected its password before.
    Here(PasswordCounter),
    /// The proxy throttled the bind. The directory has not rejected its password, which may be correct.
    #[serde(rename = "HeldBack")]
    Throttled(PasswordCounter),
    /// The directory rejected the bind for a reason other than an incorrect password, for example because the account
    /// is locked.
    #[serde(rename = "Barred")]
    LockedOrDisabled { passwords: PasswordCounter, is_in_shadow: bool },
    /// The directory rejected the bind in shadow mode.
    InShadow {
        passwords: PasswordCounter,
        /// True if `Enforce` would have kept the bind from the directory.
        avoidable: bool,
    },
}

/// The kinds of one device's failed binds, and their passwords.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Tally {
    /// The binds that reached the directory.
    pub forwarded: u64,
    /// The part of `forwarded` that is [`Failed::LockedOrDisabled`].
    #[serde(rename = "barred")]
    pub locked_or_disabled: u64,
    #[serde(rename = "held_back")]
    pub throttled: u64,
    pub passwords: PasswordCounter,
    /// The part of `passwords` that the directory has rejected as incorrect.
    pub wrong_passwords: PasswordCounter,
}

impl Tally {
    #[inline]
    pub(super) fn of(failed: Failed) -> Self {
        let none = Self::default();
        match failed {
            Failed::Forwarded(passwords) | Failed::InShadow { passwords, avoidable: _ } => {
                Self { forwarded: 1, passwords, wrong_passwords: passwords, ..none }
            }
            Failed::Here(passwords) => Self { passwords, wrong_passwords: passwords, ..none },
            Failed::Throttled(passwords) => Self { throttled: 1, passwords, ..none },
            Failed::LockedOrDisabled { passwords, is_in_shadow: _ } => {
                Self { forwarded: 1, locked_or_disabled: 1, passwords, ..none }
            }
        }
    }

    #[inline]
    pub fn add(&mut self, other: Self) {
        let Self { forwarded, locked_or_disabled, throttled, passwords, wrong_passwords } = other;
        self.forwarded = self.forwarded.saturating_add(forwarded);
        self.locked_or_disabled = self.locked_or_disabled.saturating_add(locked_or_disabled);
        self.throttled = self.throttled.saturating_add(throttled);
        self.passwords = self.passwords.and(passwords);
        self.wrong_passwords = self.wrong_passwords.and(wrong_passwords);
    }
}
