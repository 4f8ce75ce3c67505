//! The parts of a visitor's directory account that decide whether a session is valid. Does no I/O.

use bindproxy_core::account::{AccountState, AccountStatus, PasswordChange};

use super::cookie::Role;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Authorization {
    Allowed(Rights),
    /// The account matches neither filter, or is gone.
    NotAllowed,
    /// An administrator has disabled the account, or the account has expired.
    Disabled,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rights {
    pub role: Role,
    /// See [`super::cookie::LoginCookie::password_version`].
    pub password_version: Option<u64>,
}

impl Authorization {
    /// `state` is `None` if the directory does not show it.
    pub(super) fn of(role: Option<Role>, state: Option<&AccountState>) -> Self {
        match role {
            None => Self::NotAllowed,
            Some(_) if state.is_some_and(is_disabled) => Self::Disabled,
            Some(role) => Self::Allowed(Rights { role, password_version: state.map(password_version) }),
        }
    }
}

impl Rights {
    /// Returns true if the password was changed since a sign-in, or the DN belongs to another account by now.
    pub(super) fn has_changed_since(self, signed_in_with: Option<u64>) -> bool {
        self.password_version.zip(signed_in_with).is_some_and(|(now, then)| now != then)
    }
}

/// Ignores every state that incorrect passwords can cause, or an attacker could sign out the help desk. This covers a
/// lockout and `NotNow`, which is also OpenLDAP's delay after a failure.
fn is_disabled(state: &AccountState) -> bool {
    match state.status {
        AccountStatus::Disabled | AccountStatus::Expired => true,
        AccountStatus::Usable
        | AccountStatus::MustChangePassword
        | AccountStatus::PasswordExpired
        | AccountStatus::NotNow
        | AccountStatus::Unsure(_) => false,
    }
}

fn password_version(state: &AccountState) -> u64 {
    match state.changed {
        PasswordChange::Never | PasswordChange::Password(_) | PasswordChange::Hidden => state.password_version.bits(),
        // The directory shows only that the entry was modified. If it records each login in the entry, the sign-in
        // itself would end the session, so use only the account's ID.
        PasswordChange::Entry(_) => u128::from_le_bytes(state.account.0) as u64,
    }
}
