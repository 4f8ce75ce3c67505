//! The reasons why the soft lockout may forward a password without being sure that its failure locks nobody.

use super::accounts::{Found, Read};
use crate::account::{AccountPolicy, AccountState, Lock, PasswordChange};

/// The reason why the soft lockout could not make sure that a forwarded password locks nobody.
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
    /// More logins of the account are in flight than its threshold has room for.
    TooManyLogins,
    /// This failure may lock the account. Either the password is good but could have been changed unnoticed, or the
    /// entry lists failures that look too old to count, and nothing has confirmed the directory's clock.
    LastAttempt,
    /// Nobody is stopped for the account, and so many passwords were held back, or are waiting, that the directory must
    /// decide about the next ones.
    TooManyGuesses,
}

impl UnprotectedAttempt {
    /// Returns the reason why the soft lockout cannot be sure about this account.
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
