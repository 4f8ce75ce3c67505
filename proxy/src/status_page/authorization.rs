//! The parts of a visitor's directory account that decide whether a session is valid. Does no I/O.

use bindproxy_core::account::{AccountState, AccountStatus, PasswordChange};

use super::cookie::Role;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Authorization {
    Allowed(Rights),
    /// The account matches neither of the LDAP filters that grant a role on the status page, or no longer exists.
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
    /// `state` is `None` if the directory does not show the account's state.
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

/// Returns whether the account is disabled or has expired. States that incorrect passwords can cause do not count, or
/// an attacker could sign out the help desk. These are a lockout and `NotNow`, which includes OpenLDAP's delay after a
/// failure.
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
        // The directory shows only when the entry was modified, not when the password was. If it records each login in
        // the entry, the sign-in itself would end the session, so use only the account's ID.
        PasswordChange::Entry(_) => u128::from_le_bytes(state.account.0) as u64,
    }
}
