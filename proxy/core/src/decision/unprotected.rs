//! The reasons why soft lockout may forward a password without being sure that its failure will not lock the account.

use super::accounts::{Found, Read};
use crate::account::{AccountPolicy, AccountState, Lock, PasswordChange};

/// The reason why soft lockout could not guarantee that a forwarded password will not lock the account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UnprotectedAttempt {
    /// No account was found for the name.
    UnresolvedName,
    /// The account could not be read at all.
    Unreadable,
    HiddenCounter,
    HiddenLock,
    HiddenChange,
    UnknownPolicy,
    /// More logins of the account are in flight than its threshold allows.
    TooManyLogins,
    /// This failure may lock the account. Either the password is known-good but could have been changed unnoticed, or
    /// the entry lists failures that look too old to count, and nothing has confirmed the directory's clock.
    LastAttempt,
    /// No source can be blocked for the account, and the number of throttled or waiting passwords is so high that the
    /// directory must decide about further ones.
    TooManyGuesses,
}

impl UnprotectedAttempt {
    /// Returns the reason why the soft lockout cannot guarantee to protect this account.
    pub(super) fn of_read(read: &Read) -> Option<Self> {
        match &read.found {
            Found::Nobody => Some(Self::UnresolvedName),
            Found::Unreadable | Found::Late => Some(Self::Unreadable),
            Found::Account(state) if state.policy.is_exempt() => None,
            Found::Account(AccountState { failures: None, .. }) => Some(Self::HiddenCounter),
            Found::Account(AccountState { policy: AccountPolicy::Assumed(_) | AccountPolicy::Unknown, .. }) => {
                Some(Self::UnknownPolicy)
            }
            Found::Account(AccountState { lock: Lock::Hidden, .. }) => Some(Self::HiddenLock),
            Found::Account(AccountState { changed: PasswordChange::Hidden, .. }) => Some(Self::HiddenChange),
            Found::Account(AccountState { failures: Some(failures), doubtful_failures: doubtful @ 1.., .. }) => {
                read.policy().filter(|it| it.would_lock(failures + doubtful)).map(|_| Self::LastAttempt)
            }
            Found::Account(_) => None,
        }
    }
}
