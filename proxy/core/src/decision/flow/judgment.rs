//! Tracks whether a bind's password is known-good.

use crate::decision::judge::{Evidence, PasswordClass};

/// Whether the bind's password is currently considered known-good. A known-good password is sent even if taking the
/// account's mutex or reading the account fails.
#[derive(Clone, Copy, Default)]
#[cfg_attr(test, derive(Hash))]
pub(super) struct Judgment {
    is_good: bool,
}

/// The information that decides whether a password is considered known-good.
#[derive(Clone, Copy)]
pub(super) enum Basis<'a> {
    /// The name's last login used this password, and the account needs no read.
    LastLogin,
    /// The account's record, before a read.
    Record(&'a Evidence<'a>),
    /// The class of the password after a read.
    Read(PasswordClass),
}

impl Judgment {
    #[inline]
    pub(super) fn update(&mut self, basis: Basis<'_>) {
        self.is_good = match basis {
            Basis::LastLogin | Basis::Read(PasswordClass::KnownGood) => true,
            Basis::Record(evidence) => evidence.is_good(),
            Basis::Read(PasswordClass::ProbablyGood | PasswordClass::Stale | PasswordClass::Unknown) => false,
            // Only shadow mode sends a known-bad password. If the password was known-good before the account read and
            // now succeeds, it may have raced with a password change, and must not be recorded as known-good again.
            Basis::Read(PasswordClass::KnownBad) => self.is_good,
        };
    }

    #[inline]
    pub(super) fn is_good(self) -> bool {
        self.is_good
    }
}
