//! The kinds of failed binds that the reports keep apart.

use super::password_counter::PasswordCounter;

/// What happened to a bind that was answered with code 49.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Failed {
    /// The directory refused it.
    Forwarded(PasswordCounter),
    /// It was refused here, because the directory has refused its password.
    Here(PasswordCounter),
    /// It was refused here, although the directory has not refused its password. That may be the right one.
    HeldBack(PasswordCounter),
    /// The directory refused it, but not for a wrong password: the account is locked, for example.
    Barred { passwords: PasswordCounter, is_in_shadow: bool },
    /// The directory refused it in shadow mode.
    InShadow {
        passwords: PasswordCounter,
        /// True if `Enforce` would have kept it from the directory.
        avoidable: bool,
    },
}

/// The kinds of one device's failed binds, and their passwords.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Tally {
    /// The binds that reached the directory.
    pub forwarded: u64,
    /// The part of `forwarded` that is [`Failed::Barred`].
    pub barred: u64,
    pub held_back: u64,
    pub passwords: PasswordCounter,
    /// The part of `passwords` that the directory has found wrong.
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
            Failed::HeldBack(passwords) => Self { held_back: 1, passwords, ..none },
            Failed::Barred { passwords, is_in_shadow: _ } => Self { forwarded: 1, barred: 1, passwords, ..none },
        }
    }

    #[inline]
    pub fn add(&mut self, other: Self) {
        let Self { forwarded, barred, held_back, passwords, wrong_passwords } = other;
        self.forwarded = self.forwarded.saturating_add(forwarded);
        self.barred = self.barred.saturating_add(barred);
        self.held_back = self.held_back.saturating_add(held_back);
        self.passwords = self.passwords.and(passwords);
        self.wrong_passwords = self.wrong_passwords.and(wrong_passwords);
    }
}
