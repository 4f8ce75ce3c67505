//! Concludes from the account's state and its failures why a user can or cannot log in.

use std::cmp::Reverse;
use std::time::Duration;

use bindproxy_core::stats::obstacles::Obstacle;

use super::account::{Account, Protection};
use super::cause::{Cause, Seen};
use super::external_failures::ExternalFailures;
use super::failures::Failures;
use super::last_answer::LastAnswer;
use super::throttling::last_login_passes;
use crate::api::{AccountReport, BlockReport, Finding, Offender, Refusals, Remedy, Throttled};

/// Why somebody can or cannot log in, with the evidence for it.
#[derive(Clone, Debug)]
pub struct Diagnosis<'a> {
    pub account: &'a Account,
    pub(super) failed: &'a Failures,
    /// The diagnosis for logins from a source that is not blocked.
    pub(super) case: Case<'a>,
    pub refusals: Refusals,
    /// Set if some failures seem to have bypassed the proxy.
    pub(super) external: Option<ExternalFailures<'a>>,
    pub(super) may_lack_repeats: bool,
    /// The directory's last answer to a bind. Set only if no read of the account's state provides better information.
    pub(super) last_answer: Option<LastAnswer>,
    /// Set while `bindproxy bypass` forwards every bind.
    pub(super) bypass: Option<Bypass>,
}

#[derive(Clone, Debug)]
pub(super) struct Bypass {
    /// The block that would apply without the bypass.
    pub(super) suspended: Option<BlockReport>,
}

#[derive(Clone, Debug)]
pub(super) enum Case<'a> {
    Open(Seen<'a>),
    Unknown(Unknown<'a>, Seen<'a>),
    Throttled { passwords: Throttled, seen: Seen<'a> },
    StaleThrottled(Remedy),
    SprayRefused,
    Locked(&'a AccountReport, Cause<'a>),
    LockedOrDisabled(Bar),
    Missing,
    Down,
}

/// An obstacle that only the user or an administrator of the directory can remove.
#[derive(Clone, Copy, Debug)]
pub(super) enum Bar {
    Disabled,
    AccountExpired,
    PasswordExpired,
    MustChangePassword,
    NotNow,
}

/// The reason why it is not known if the right password is accepted.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unknown<'a> {
    Hidden,
    Silent,
    NotConfigured,
    Nameless,
    Unsure(&'a str),
    Unread(&'a [String]),
}

impl Unknown<'_> {
    /// Returns true if no server has returned the account's state.
    pub(super) fn lacks_account(self) -> bool {
        match self {
            Self::Hidden | Self::Silent | Self::NotConfigured | Self::Nameless => true,
            Self::Unsure(_) | Self::Unread(_) => false,
        }
    }
}

impl<'a> Case<'a> {
    /// Returns the most severe state that any server in use reports.
    fn of(account: &'a Account, failed: &'a Failures) -> Self {
        let unknown = |why| Self::Unknown(why, failed.seen());
        let (reports, unread) = match account {
            Account::Read { reports, unread, .. } if !reports.is_empty() => (reports, unread),
            Account::Read { .. } | Account::Hidden { .. } => return unknown(Unknown::Hidden),
            Account::NotConfigured => return unknown(Unknown::NotConfigured),
            Account::Nameless => return unknown(Unknown::Nameless),
            Account::Missing => return Self::Missing,
            Account::Down => return Self::Down,
        };
        let locked_or_disabled =
            |bar, has: fn(&AccountReport) -> bool| reports.iter().any(has).then_some(Self::LockedOrDisabled(bar));
        let throttled = |passwords| {
            let is_throttled = reports.iter().any(|report| report.throttled == Some(passwords));
            is_throttled.then(|| Self::Throttled { passwords, seen: failed.seen() })
        };
        // A domain controller counts only its own failures. With its count of 1, a single typo would seem to explain a
        // lockout that took five failures, so the highest counter is used, which is that of the PDC emulator.
        let lock = account.all_reports().filter(|report| report.locked).min_by_key(|report| Reverse(report.failures));
        let lock = lock.filter(|_| reports.iter().any(|report| report.locked));
        locked_or_disabled(Bar::Disabled, |report| report.disabled)
            .or_else(|| lock.map(|lock| Self::Locked(lock, failed.cause(lock, account.has_one_server()))))
            .or_else(|| locked_or_disabled(Bar::AccountExpired, |report| report.account_expired))
            .or_else(|| locked_or_disabled(Bar::PasswordExpired, |report| report.password_expired))
            .or_else(|| locked_or_disabled(Bar::MustChangePassword, |report| report.must_change_password))
            .or_else(|| locked_or_disabled(Bar::NotNow, |report| report.not_now))
            .or_else(|| throttled(Throttled::Unproven))
            .or_else(|| account.refusals().unrefuted.map(Self::StaleThrottled))
            .or_else(|| throttled(Throttled::Repeated))
            .or_else(|| reports.iter().find_map(|report| Some(unknown(Unknown::Unsure(report.unsure.as_ref()?)))))
            .unwrap_or_else(|| {
                if unread.is_empty() { Self::Open(failed.seen()) } else { unknown(Unknown::Unread(unread)) }
            })
    }
}

impl<'a> Diagnosis<'a> {
    pub fn of(account: &'a Account, failed: &'a Failures) -> Self {
        let case = Case::of(account, failed);
        let is_explained = matches!(&case, Case::Locked(_, cause) if cause.is_known());
        let external = ExternalFailures::of(account, failed).filter(|_| !is_explained);
        Self {
            account,
            failed,
            case,
            refusals: account.refusals(),
            external,
            may_lack_repeats: failed.may_lack_repeats(),
            last_answer: None,
            bypass: None,
        }
    }

    /// Adds how soft lockout treats a name whose account is missing or hidden. Soft lockout counts the failures of such
    /// a name itself.
    #[must_use]
    pub fn without_account(self, protection: Protection) -> Self {
        if matches!(self.case, Case::Down) {
            return self;
        }
        let throttled = |passwords| Case::Throttled { passwords, seen: self.failed.seen() };
        Self { case: protection.throttled.map_or(self.case, throttled), refusals: protection.refusals, ..self }
    }

    /// Records that the servers do not respond. Binds then hang too, whatever soft lockout would do.
    #[must_use]
    pub fn without_response(self) -> Self {
        if matches!(self.case, Case::Down) {
            return self;
        }
        Self { case: Case::Unknown(Unknown::Silent, self.failed.seen()), ..self }
    }

    /// Notes that a device may have repeated a password without the proxy recording the repetition.
    #[must_use]
    pub fn with_lost_repeats(self) -> Self {
        Self { may_lack_repeats: true, ..self }
    }

    /// Adds what the directory has answered to a bind since the last login, unless a read of the account provides
    /// better information.
    #[must_use]
    pub fn after_answer(self, obstacle: Obstacle, age: Duration) -> Self {
        let last_answer = LastAnswer::of(obstacle, age);
        match &self.case {
            Case::Unknown(unknown, _) if unknown.lacks_account() => Self { last_answer, ..self },
            // The account's state shows that Alice may log in only at some hosts, but not whether the proxy's host is
            // among them.
            Case::Unknown(..) if obstacle != Obstacle::Locked => Self { last_answer, ..self },
            Case::Open(_) if matches!(obstacle, Obstacle::Idle | Obstacle::Restricted | Obstacle::Unknown) => {
                let unsure = Unknown::Unsure("the entry does not show whether that is still the case");
                Self { case: Case::Unknown(unsure, self.failed.seen()), last_answer, ..self }
            }
            _ => self,
        }
    }

    /// Returns all devices, with `caused_lock` set on those that have caused the lockout.
    pub fn devices(&self) -> Vec<Offender> {
        let causes = match &self.case {
            Case::Locked(lock, cause) => self.failed.sources_of_lock(lock, cause, self.account.has_one_server()),
            _ => Vec::new(),
        };
        let marked =
            |device: &Offender| Offender { caused_lock: causes.contains(&device.source_key()), ..device.clone() };
        self.failed.devices.iter().map(marked).collect()
    }

    pub(super) fn last_login_passes(&self) -> bool {
        last_login_passes(self.refusals, self.failed.last_login)
    }

    /// Records that a sprayed password was rejected for the account. If another condition rejects every password, that
    /// condition is still reported as the reason.
    #[must_use]
    pub fn after_spray_refusal(self) -> Self {
        match self.case {
            Case::Open(..) | Case::Unknown(..) => Self { case: Case::SprayRefused, ..self },
            _ => self,
        }
    }

    /// Returns true if the correct password would be rejected without the proxy too. That is reported in preference to
    /// a blocked source.
    pub(super) fn is_refused_by_directory(&self) -> bool {
        match self.case {
            Case::Locked(..) | Case::LockedOrDisabled(_) | Case::Missing | Case::Down => true,
            Case::Open(_)
            | Case::Unknown(..)
            | Case::Throttled { .. }
            | Case::StaleThrottled(_)
            | Case::SprayRefused => false,
        }
    }

    pub fn finding(&self) -> Finding {
        if self.account.block().is_some() && !self.is_refused_by_directory() {
            return Finding::Blocked;
        }
        match &self.case {
            Case::Open(Seen::Guesses(_)) | Case::Unknown(_, Seen::Guesses(_)) => Finding::Guesses,
            Case::Open(Seen::OldPassword(_)) | Case::Unknown(_, Seen::OldPassword(_)) => Finding::OldPassword,
            Case::Open(Seen::Few(_) | Seen::Nothing(_)) => Finding::NothingWrong,
            Case::Unknown(_, Seen::Few(_) | Seen::Nothing(_)) => Finding::Unknown,
            Case::Throttled { .. } | Case::StaleThrottled(_) | Case::SprayRefused => Finding::Throttled,
            Case::Locked(_, Cause::Guesses) => Finding::LockedByGuesses,
            Case::Locked(_, Cause::OldPassword(_)) => Finding::LockedByOldPassword,
            Case::Locked(..) => Finding::LockedElsewhere,
            Case::LockedOrDisabled(Bar::Disabled) => Finding::Disabled,
            Case::LockedOrDisabled(Bar::AccountExpired) => Finding::AccountExpired,
            Case::LockedOrDisabled(Bar::PasswordExpired | Bar::MustChangePassword) => Finding::MustChangePassword,
            Case::LockedOrDisabled(Bar::NotNow) => Finding::NotNow,
            Case::Missing => Finding::NoAccount,
            Case::Down => Finding::DirectoryDown,
        }
    }

    /// Returns whether the user can log in with the correct password, or `None` if that is not known or depends on the
    /// application.
    pub fn can_log_in(&self) -> Option<bool> {
        if let Some(block) = self.account.block()
            && !self.is_refused_by_directory()
        {
            return block.all_sources.then_some(false);
        }
        match self.case {
            Case::Open(..) => Some(true),
            Case::Unknown(..) | Case::Throttled { .. } | Case::StaleThrottled(_) | Case::SprayRefused => None,
            // A name that has logged in without an account may be a root DN.
            Case::Missing => self.failed.last_login.is_none().then_some(false),
            Case::Locked(lock, _) if lock.lock_may_be_over => None,
            Case::Locked(..) | Case::LockedOrDisabled(_) | Case::Down => Some(false),
        }
    }
}
