//! The bind results of each directory product, worded as OpenLDAP 2.5, 389 Directory Server 2.3 and Samba 4.17 do.

use bindproxy_codec::code;

/// The directory product to imitate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Flavour {
    /// Answers every failure with 49 and no diagnostic message.
    #[default]
    OpenLdap,
    /// Distinguishes locked and expired accounts.
    DirectoryServer389,
    /// Answers 49 with a sub-code in the diagnostic message.
    ActiveDirectory,
}

/// The outcome of a bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Right,
    Wrong,
    /// No entry has this name, or the entry has no password.
    NoAccount,
    /// The account is locked. The password was not checked.
    Locked,
    /// The right password, which has expired.
    Expired,
    /// The right password, which the user must change first.
    MustChange,
    Disabled,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub code: u32,
    pub diagnostic: &'static str,
    /// The passwordPolicyResponse for a client that asked for one: `Some(None)` has no error.
    pub password_policy: Option<Option<u8>>,
}

const PASSWORD_EXPIRED: u8 = 0;
const ACCOUNT_LOCKED: u8 = 1;
const CHANGE_AFTER_RESET: u8 = 2;

macro_rules! active_directory {
    ($data:literal) => {
        concat!("80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data ", $data, ", v1db1")
    };
}

/// Returns the answer of this directory product.
pub(crate) fn verdict(flavour: Flavour, outcome: Outcome, tell_locked: bool) -> Verdict {
    let answer = |code, diagnostic, password_policy| Verdict { code, diagnostic, password_policy };
    let wrong = code::INVALID_CREDENTIALS;
    match flavour {
        Flavour::OpenLdap => match outcome {
            Outcome::Right => answer(code::SUCCESS, "", Some(None)),
            Outcome::MustChange => answer(code::SUCCESS, "", Some(Some(CHANGE_AFTER_RESET))),
            Outcome::Wrong | Outcome::NoAccount | Outcome::Disabled => answer(wrong, "", Some(None)),
            Outcome::Locked => answer(wrong, "", Some(tell_locked.then_some(ACCOUNT_LOCKED))),
            Outcome::Expired => answer(wrong, "", Some(Some(PASSWORD_EXPIRED))),
        },
        Flavour::DirectoryServer389 => match outcome {
            Outcome::Right => answer(code::SUCCESS, "", Some(None)),
            Outcome::MustChange => answer(code::SUCCESS, "", Some(Some(CHANGE_AFTER_RESET))),
            Outcome::Wrong | Outcome::NoAccount => answer(wrong, "", None),
            Outcome::Disabled => {
                answer(code::UNWILLING_TO_PERFORM, "Account inactivated. Contact system administrator.", None)
            }
            Outcome::Locked => answer(
                code::CONSTRAINT_VIOLATION,
                "Exceed password retry limit. Please try later.",
                Some(Some(ACCOUNT_LOCKED)),
            ),
            Outcome::Expired => answer(wrong, "password expired!", Some(Some(PASSWORD_EXPIRED))),
        },
        Flavour::ActiveDirectory => match outcome {
            Outcome::Right => answer(code::SUCCESS, "", None),
            Outcome::Wrong | Outcome::NoAccount => answer(wrong, active_directory!("52e"), None),
            Outcome::Locked => answer(wrong, active_directory!("775"), None),
            Outcome::Expired => answer(wrong, active_directory!("532"), None),
            Outcome::MustChange => answer(wrong, active_directory!("773"), None),
            Outcome::Disabled => answer(wrong, active_directory!("533"), None),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slapd_reveals_a_lock_only_with_ppolicy_use_lockout() {
        let silent = verdict(Flavour::OpenLdap, Outcome::Locked, false);
        assert_eq!(silent, verdict(Flavour::OpenLdap, Outcome::Wrong, false));
        assert_eq!(verdict(Flavour::OpenLdap, Outcome::Locked, true).password_policy, Some(Some(ACCOUNT_LOCKED)));
    }

    #[test]
    fn active_directory_gives_the_reason_in_the_diagnostic_message() {
        let wrong = verdict(Flavour::ActiveDirectory, Outcome::Wrong, false);
        assert!(wrong.code == 49 && wrong.diagnostic.contains("data 52e,"));
        assert!(verdict(Flavour::ActiveDirectory, Outcome::Locked, false).diagnostic.contains("data 775,"));
    }
}
