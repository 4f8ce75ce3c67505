//! Explains why a directory rejects the service account.

use std::fmt;

use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::store::{PolicyError, Verdict};

use crate::codec::code;
use bindproxy_core::failover::lacks_logon_server;

const STRONGER_AUTH_REQUIRED: u32 = 8;
const INVALID_DN_SYNTAX: u32 = 34;

/// A directory's rejection of the service account. It contains none of the directory's message text, because that may
/// contain names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub code: u32,
    reason: Reason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    /// Code 49 alone, which OpenLDAP also sends for a locked account.
    Unspecified,
    NameOrPassword,
    NoSuchAccount,
    Locked,
    Disabled,
    Idle,
    AccountExpired,
    PasswordExpired,
    MustChange,
    NotNowOrHere,
    Restricted,
    NeedsTls,
    NoLogonServer,
    Other,
}

/// Parts of the diagnostic message: the sub-codes of Active Directory, then the words of 389 Directory Server
/// and FreeIPA.
const DIAGNOSTIC_MARKERS: [(&str, Reason); 21] = [
    (", data 52e,", Reason::NameOrPassword),
    (", data 525,", Reason::NoSuchAccount),
    (", data 57,", Reason::NoSuchAccount),
    (", data 52f,", Reason::Restricted),
    (", data 569,", Reason::Restricted),
    (", data 530,", Reason::NotNowOrHere),
    (", data 531,", Reason::NotNowOrHere),
    (", data 532,", Reason::PasswordExpired),
    (", data 533,", Reason::Disabled),
    (", data 701,", Reason::AccountExpired),
    (", data 773,", Reason::MustChange),
    (", data 775,", Reason::Locked),
    ("exceed password retry limit", Reason::Locked),
    ("too many failed logins", Reason::Locked),
    ("entry permanently locked", Reason::Locked),
    ("kerberos principal) is expired", Reason::AccountExpired),
    ("account inactivity limit", Reason::Idle),
    ("account inactiv", Reason::Disabled),
    ("password expired", Reason::PasswordExpired),
    ("no such entry", Reason::NoSuchAccount),
    ("no such suffix", Reason::NoSuchAccount),
];

/// Returns what the rejection of any user's bind says about the account. A bare 49 says nothing, although it may hide a
/// lockout.
pub fn obstacle_in(verdict: &Verdict) -> Option<Obstacle> {
    match Refusal::of(verdict.code(), Some(verdict)).reason {
        Reason::Locked => Some(Obstacle::Locked),
        Reason::Disabled => Some(Obstacle::Disabled),
        Reason::Idle => Some(Obstacle::Idle),
        Reason::AccountExpired => Some(Obstacle::AccountExpired),
        Reason::PasswordExpired => Some(Obstacle::PasswordExpired),
        Reason::MustChange => Some(Obstacle::MustChangePassword),
        Reason::NotNowOrHere => Some(Obstacle::NotNowOrHere),
        Reason::Restricted => Some(Obstacle::Restricted),
        Reason::Unspecified if verdict.tells_of_expiry() => Some(Obstacle::PasswordExpired),
        Reason::Unspecified
        | Reason::NameOrPassword
        | Reason::NoSuchAccount
        | Reason::NeedsTls
        | Reason::NoLogonServer
        | Reason::Other => None,
    }
}

/// Returns true if the directory has rejected an account, and not the request, the connection, or an unknown name.
pub fn is_about_account(verdict: &Verdict) -> bool {
    let is_rejection = matches!(
        verdict.code(),
        code::INVALID_CREDENTIALS
            | code::CONSTRAINT_VIOLATION
            | code::INSUFFICIENT_ACCESS_RIGHTS
            | code::UNWILLING_TO_PERFORM
    );
    is_rejection && !Refusal::of(verdict.code(), Some(verdict)).is_of_missing_account()
}

impl Refusal {
    /// `verdict` is the whole answer, if it is known.
    pub(super) fn of(code: u32, verdict: Option<&Verdict>) -> Self {
        let diagnostic = String::from_utf8_lossy(verdict.map_or(&[], Verdict::diagnostic)).to_lowercase();
        let signed = DIAGNOSTIC_MARKERS.iter().find_map(|(sign, reason)| diagnostic.contains(sign).then_some(*reason));
        let reason = signed.unwrap_or(match (verdict.and_then(Verdict::password_policy_error), code) {
            (Some(PolicyError::AccountLocked), _) => Reason::Locked,
            (Some(PolicyError::PasswordExpired), _) => Reason::PasswordExpired,
            (Some(PolicyError::ChangeAfterReset), _) => Reason::MustChange,
            _ if verdict.is_some_and(lacks_logon_server) => Reason::NoLogonServer,
            (_, code::INVALID_CREDENTIALS) => Reason::Unspecified,
            (_, code::NO_SUCH_OBJECT | INVALID_DN_SYNTAX) => Reason::NoSuchAccount,
            (_, code::CONFIDENTIALITY_REQUIRED | STRONGER_AUTH_REQUIRED) => Reason::NeedsTls,
            _ => Reason::Other,
        });
        Self { code, reason }
    }

    /// Returns true if the password must be changed. Some directories report this along with a successful result.
    pub(super) fn must_change_password(self) -> bool {
        self.reason == Reason::MustChange
    }

    /// Returns true if the directory may have counted the attempt as a failure.
    pub(super) fn may_count(self) -> bool {
        matches!(self.reason, Reason::Unspecified | Reason::NameOrPassword | Reason::Restricted)
    }

    pub(super) fn is_of_missing_account(self) -> bool {
        self.reason == Reason::NoSuchAccount
    }

    pub(super) fn of_missing_account(self) -> Self {
        Self { reason: Reason::NoSuchAccount, ..self }
    }

    pub fn cause(self) -> &'static str {
        self.cause_and_remedy().0
    }

    fn cause_and_remedy(self) -> (&'static str, &'static str) {
        const CORRECT: &str = "correct directory.bindDN or the contents of directory.passwordFile";
        const NEW_PASSWORD: &str = "set a new password, and save it in directory.passwordFile";
        match self.reason {
            Reason::Unspecified => ("the name or the password is incorrect, or the account is locked", CORRECT),
            Reason::NameOrPassword => ("the name or the password is incorrect", CORRECT),
            Reason::NoSuchAccount => {
                ("no account has this name", "correct directory.bindDN, or wait until this server has its entries")
            }
            Reason::Locked => ("the account is locked", "unlock it, or wait until the lockout ends"),
            Reason::Disabled => ("the account is disabled", "enable it"),
            Reason::Idle => ("the account is disabled, because it has not been used for too long", "enable it"),
            Reason::AccountExpired => ("the account has expired", "extend it"),
            Reason::PasswordExpired => ("its password has expired", NEW_PASSWORD),
            Reason::MustChange => ("its password must be changed", NEW_PASSWORD),
            Reason::NotNowOrHere => ("the account may not log in at this time or from this host", "allow that"),
            Reason::Restricted => (
                "a restriction of the account forbids this login",
                "remove it from the group Protected Users, and allow it to log on from the network",
            ),
            Reason::NeedsTls => ("it accepts passwords only over TLS", "set tls.mode on the upstream"),
            Reason::NoLogonServer => (
                "it finds no logon server to check the password",
                "restore its link to a writable domain controller, or let it cache the password of this account",
            ),
            Reason::Other => ("it gives no known reason", "read the directory's log"),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cause, remedy) = self.cause_and_remedy();
        let code = self.code;
        write!(f, "the directory rejects directory.bindDN with result {code}: {cause}; {remedy}")?;
        if self.may_count() {
            f.write_str(
                "; until then, the proxy retries only if a retry cannot lock the account; if the cause was in the \
                 directory, run `bindproxy flush` with that name to allow one more attempt",
            )?;
        }
        Ok(())
    }
}
