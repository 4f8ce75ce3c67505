//! Decides about one password of one account, in two pure functions.
//!
//! [`classify`] says what kind of password it is, from the [`Evidence`]. [`rule`] says whether that kind is sent, from
//! the account's [`Budget`]. Neither writes anything, so a bind and `explain` can both ask them. Before either looks at
//! the password, [`GuessLimit`] says whether its source is blocked.

mod budget;
mod early_retry;
mod evidence;
mod forecast;
mod limit;
mod retry;
mod spare_failure;
mod spent;
mod wrong;

use self::budget::AttemptsLeft;
pub(super) use self::budget::Budget;
pub(super) use self::budget::RETRY_RESERVE;
pub(super) use self::early_retry::LEVEL_AFTER_RETRY;
pub(super) use self::evidence::{Evidence, LoginSinceChange, NameMemory, tries};
pub use self::forecast::{Accepted, AccountView, Forecast, KnownPassword, Outlook};
pub(super) use self::limit::{BindOfBlockedSource, Guess, GuessLimit, is_uncounted};
pub use self::limit::{Block, BlockedSources};
pub use self::retry::{CachedAttempt, NextTry};
pub(super) use self::spent::FailureCount;
pub(super) use self::wrong::ValidFailure;
use crate::store::record::SourceTag;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasswordClass {
    /// The directory has accepted the password, and it has not been changed since.
    KnownGood,
    /// The directory has accepted the password, and it is not certain that it was changed since. In a directory that
    /// shows all writes alike, the entry may only have a new telephone number.
    ProbablyGood,
    /// The directory has rejected the password, and nothing has happened since that could have made it correct.
    KnownBad,
    /// Most likely an old password that is stored in a device: it was known-good before a change, or it has failed and
    /// keeps being sent.
    Stale,
    /// Nothing is known about the password. It may be the user's new password, a typo, or a guess.
    Unknown,
}

/// What protects an account from being locked.
#[derive(Clone, Copy, Debug)]
pub(super) enum Guard<'a> {
    /// No known policy would lock the account, or the guess limit leaves the decision to the directory.
    NoLockout,
    /// Account state tracking (`directory`) without `softLockout`. The budget only limits retries of passwords that
    /// have already failed.
    Retries(Budget<'a>),
    SoftLockout(Budget<'a>),
    /// No account has the name, and `unresolvedNames: Refuse` applies to it.
    UnresolvedName,
}

impl<'a> Guard<'a> {
    pub(super) fn of_soft_lockout(budget: Budget<'a>) -> Self {
        if budget.limit.is_some_and(|limit| limit.leaves_it_to_directory()) {
            Self::NoLockout
        } else {
            Self::SoftLockout(budget)
        }
    }

    /// Returns the account's failure count, if soft lockout checks it against a failure budget.
    pub(super) fn spent(&self) -> Option<u32> {
        match self {
            Self::SoftLockout(budget) => Some(budget.count.spent()),
            Self::NoLockout | Self::Retries(_) | Self::UnresolvedName => None,
        }
    }

    /// Returns the account's failure count if, without soft lockout, this password may add to its own earlier failure.
    pub(super) fn spent_before_repeat(&self, evidence: &Evidence<'_>) -> Option<u32> {
        match self {
            Self::Retries(budget) if budget.count.counter() > Some(0) && evidence.is_repeat_of_old_password() => {
                Some(budget.count.spent())
            }
            Self::NoLockout | Self::Retries(_) | Self::SoftLockout(_) | Self::UnresolvedName => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ruling {
    Send,
    Refuse(Reason),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    RememberedAsWrong,
    /// No account has the name, and such names are rejected.
    NoAccount,
    /// One more failure would lock the account.
    WouldLock,
    /// The password is unknown, and the proxy has itself forwarded as many failures as the failure budget allows.
    BudgetSpent,
    /// The password is unknown. It gets the attempt that is kept for the user when it is sent again after a pause.
    NotRepeated,
    /// The password is stale, and its failure would leave no attempt for an unknown password.
    WouldLeaveNoAttempt,
}

pub(super) fn classify(evidence: &Evidence<'_>) -> PasswordClass {
    if (evidence.is_refused_by_name() || evidence.valid_failure().is_some()) && !evidence.deserves_retry() {
        PasswordClass::KnownBad
    } else if evidence.is_good() {
        PasswordClass::KnownGood
    } else if evidence.may_still_be_good() {
        PasswordClass::ProbablyGood
    } else if evidence.has_succeeded_before() || evidence.is_stale_without_success() {
        // After a password change, a phone keeps sending the password that worked until then. The proxy cannot
        // distinguish that from a job that sets the same password again, so the correct password is stale after such a
        // job too.
        PasswordClass::Stale
    } else {
        PasswordClass::Unknown
    }
}

/// Decides whether a password of this class is forwarded. `source` stands for the client's address.
pub(super) fn rule(class: PasswordClass, evidence: &Evidence<'_>, source: SourceTag, guard: &Guard<'_>) -> Ruling {
    let send_if = |is_sent, otherwise| if is_sent { Ruling::Send } else { Ruling::Refuse(otherwise) };
    let password = evidence.password;
    match (class, guard) {
        (PasswordClass::KnownBad, _) => Ruling::Refuse(Reason::RememberedAsWrong),
        (PasswordClass::KnownGood, _) | (_, Guard::NoLockout) => Ruling::Send,
        (_, Guard::UnresolvedName) => Ruling::Refuse(Reason::NoAccount),
        // A password change gives the phone's old password a second chance. A proxy that reads no accounts would have
        // kept it in the cache, so it must not be the failure that locks the account.
        (PasswordClass::Stale, Guard::Retries(budget)) if evidence.has_failed() => {
            send_if(budget.allows_retry(evidence), Reason::WouldLeaveNoAttempt)
        }
        (_, Guard::Retries(_)) => Ruling::Send,
        // `Free` means that an attempt is left for the user even if this one fails. With a failure budget of 3, that is
        // the case at 0 and 1 failures. After a password change it is also the case at 2, or a phone's old password and
        // one typo would cost the user a second try. The remaining attempt must not be one whose failure locks the
        // account, so with a threshold of 3, `Free` applies only at 0 failures.
        (_, Guard::SoftLockout(budget)) if budget.left() == AttemptsLeft::Free => Ruling::Send,
        // This is most likely the correct password, and only an attribute such as the telephone number has changed, so
        // it may use the attempts that are reserved beyond the failure budget. But if the password was changed after
        // all, its failure must not lock the account.
        (PasswordClass::ProbablyGood, Guard::SoftLockout(budget)) => send_if(!budget.would_lock(), Reason::WouldLock),
        (PasswordClass::Stale, Guard::SoftLockout(budget)) if budget.would_lock() => Ruling::Refuse(Reason::WouldLock),
        // A phone polls every minute. If it could take the failure budget's last attempt, the user would never get it.
        // But a job may have set the same password again, which makes the correct one stale, so the help desk can grant
        // an attempt with a flush.
        (PasswordClass::Stale, Guard::SoftLockout(budget)) => send_if(
            budget.is_stale_freed_by_flush(password) && !evidence.has_failed_since_change(),
            Reason::WouldLeaveNoAttempt,
        ),
        (PasswordClass::Unknown, Guard::SoftLockout(budget)) => match budget.left() {
            // An attacker sends a different password each time, whereas the user retypes the same one, a second or more
            // later. So the last attempt goes to a repeated password, or to an address from which no other unknown
            // password has failed.
            AttemptsLeft::Free | AttemptsLeft::OneForUser => send_if(
                budget.is_repeated(password) || !budget.is_source_guessing(source, password),
                Reason::NotRepeated,
            ),
            _ if budget.would_lock() => Ruling::Refuse(Reason::WouldLock),
            // The failure budget was used up outside the proxy, such as by a mapped drive with NTLM, or by an attacker
            // before the proxies restarted. Without the proxy, the user's login would now reset the failure count, so
            // the user gets an attempt. The first try looks like a guess, but the second does not.
            AttemptsLeft::SpentElsewhere => send_if(budget.is_repeated(password), Reason::NotRepeated),
            AttemptsLeft::SpentByProxy => Ruling::Refuse(Reason::BudgetSpent),
        },
    }
}
