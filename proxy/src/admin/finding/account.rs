//! The evidence about an account: what the directories say, and what the soft lockout makes of it.

use bindproxy_core::account::{AccountState, AccountStatus, DirectoryTime, Lock, PasswordChange};
use bindproxy_core::decision::judge::{AttemptsLeft, Budget, FailureCount};
use bindproxy_core::store::record::{Record, ServerTags};
use bindproxy_core::time::Tick;

use crate::admin::api::{AccountReport, HeldBack};
use crate::status::rfc3339;

/// What the directories say about an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Account {
    Read {
        /// One for each server that told the state.
        reports: Vec<AccountReport>,
        /// The servers that take binds, but did not tell it.
        unread: Vec<String>,
    },
    /// The directory has no account of this name.
    Missing,
    /// No directory answers.
    Down,
    /// The configuration has no `directory`, or it may not read accounts.
    Hidden,
}

/// What the soft lockout does with the passwords of an account now. The default is that it is off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    held_back_from: Option<u32>,
    held_back: Option<HeldBack>,
    holds_last_login_back: bool,
}

/// Proof that every server that takes binds has shown the account without an obstacle. Only [`Account::condition`]
/// creates it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Open(());

/// An obstacle that only the owner or an administrator of the directory can remove.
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
    Unsure(&'a str),
    Unread(&'a [String]),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Condition<'a> {
    Open(Open),
    Locked(&'a AccountReport),
    HeldBack { passwords: HeldBack, report: &'a AccountReport },
    Barred(Bar),
    Unknown(Unknown<'a>),
    Missing,
    Down,
}

impl Account {
    /// Creates the evidence of a single server.
    #[must_use]
    pub fn of(report: AccountReport) -> Self {
        Self::Read { reports: vec![report], unread: Vec::new() }
    }

    /// Returns the worst that any server says, because the next bind may go there.
    pub(super) fn condition(&self) -> Condition<'_> {
        let (reports, unread) = match self {
            Self::Read { reports, unread } if !reports.is_empty() => (reports, unread),
            Self::Read { .. } | Self::Hidden => return Condition::Unknown(Unknown::Hidden),
            Self::Missing => return Condition::Missing,
            Self::Down => return Condition::Down,
        };
        let barred = |bar, has: fn(&AccountReport) -> bool| reports.iter().any(has).then_some(Condition::Barred(bar));
        let held_back =
            || reports.iter().find_map(|report| Some(Condition::HeldBack { passwords: report.held_back?, report }));
        let unsure = || reports.iter().find_map(|report| report.unsure.as_deref()).map(Unknown::Unsure);
        barred(Bar::Disabled, |report| report.disabled)
            .or_else(|| reports.iter().find(|report| report.locked).map(Condition::Locked))
            .or_else(|| barred(Bar::AccountExpired, |report| report.account_expired))
            .or_else(|| barred(Bar::PasswordExpired, |report| report.password_expired))
            .or_else(|| barred(Bar::MustChangePassword, |report| report.must_change_password))
            .or_else(|| barred(Bar::NotNow, |report| report.not_now))
            .or_else(held_back)
            .or_else(|| unsure().map(Condition::Unknown))
            .or_else(|| (!unread.is_empty()).then_some(Condition::Unknown(Unknown::Unread(unread))))
            .unwrap_or(Condition::Open(Open(())))
    }

    pub(super) fn has_one_server(&self) -> bool {
        matches!(self, Self::Read { reports, unread } if reports.len() + unread.len() == 1)
    }
}

impl Protection {
    /// Asks the budget as a bind at `server` would. `reserve` is the configured one.
    #[must_use]
    pub fn of(state: &AccountState, server: &str, record: &Record, reserve: u32, now: Tick) -> Self {
        let Some(policy) = state.policy.limits() else { return Self::default() };
        let server = ServerTags::of_read(server, Some(state));
        let count = FailureCount { policy, record, state: Some(state), server, now };
        let budget = Budget { count, reserve, forgotten_at: record.failures_forgotten_at() };
        // The attempt that is kept is no obstacle while only devices fail, or the owner's password is known.
        let is_obstacle = match record.last_success() {
            // The record has a success one tick after it was sent.
            Some(at) => record.held_back().any(|held| held.at.next() >= at && !held.presented.is_stale),
            None => record.attempts_since_success().any(|presented| !presented.is_stale),
        };
        let held_back = match budget.left() {
            AttemptsLeft::Free => None,
            AttemptsLeft::Reserved => is_obstacle.then_some(HeldBack::Repeated),
            AttemptsLeft::Nothing => Some(HeldBack::Unproven),
        };
        Self { held_back_from: Some(budget.size()), held_back, holds_last_login_back: budget.holds_last_login_back() }
    }
}

impl AccountReport {
    #[must_use]
    pub fn of(state: &AccountState, protection: Protection) -> Self {
        let text = |time: DirectoryTime| rfc3339(time.unix_seconds());
        let age = |time: DirectoryTime| state.read_at.since(time).as_secs();
        let (password_changed, entry_changed) = match state.changed {
            PasswordChange::Never | PasswordChange::Hidden => (None, None),
            PasswordChange::Password(time) => (Some(text(time)), None),
            PasswordChange::Entry(time) => (None, Some(text(time))),
        };
        let until = match state.lock {
            Lock::Until(time) => Some(time),
            Lock::Open | Lock::Over | Lock::ForGood | Lock::Hidden => None,
        };
        let Protection { held_back_from, held_back, holds_last_login_back } = protection;
        let usable = Self {
            locked: state.lock.is_in_force(),
            locked_until: until.map(text),
            lock_hidden: state.lock == Lock::Hidden,
            failures_hidden: state.failures.is_none(),
            locked_for_seconds: until.map(|until| until.since(state.read_at).as_secs()),
            password_changed,
            entry_changed,
            failures: state.failures.unwrap_or(0),
            held_back_from,
            held_back,
            holds_last_login_back,
            max_failures: state.policy.limits().map(|policy| policy.max_failures),
            failures_within_seconds: state.failures_began.map(age),
            last_failure_seconds_ago: state.last_failure.map(age),
            ..Self::default()
        };
        match state.status {
            AccountStatus::Usable => usable,
            AccountStatus::MustChangePassword => Self { must_change_password: true, ..usable },
            AccountStatus::PasswordExpired => Self { must_change_password: true, password_expired: true, ..usable },
            AccountStatus::Disabled => Self { disabled: true, ..usable },
            AccountStatus::Expired => Self { account_expired: true, ..usable },
            AccountStatus::NotNow => Self { not_now: true, ..usable },
            AccountStatus::Unsure(why) => Self { unsure: Some(why.to_string()), ..usable },
        }
    }
}
