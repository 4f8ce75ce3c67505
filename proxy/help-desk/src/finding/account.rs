//! The evidence about an account: what the directories report, and how soft lockout treats the account as a result.

use std::time::Duration;

use bindproxy_core::account::{
    AccountState, AccountStatus, DirectoryTime, Kind, Lock, LockEnd, PasswordChange, UnknownStatus,
};
use bindproxy_core::decision::judge::{
    Accepted, AccountView, Forecast, KnownPassword, Outlook, PasswordClass, Reason, Ruling,
};
use bindproxy_core::store::record::Record;

use crate::api::{AccountReport, BlockReport, DirectoryReport, Product, Refusals, Remedy, ServerFacts, Throttled};
use crate::words::rfc3339;

/// For this long, a login shows that no time limit of a password policy has passed. An older login may precede the limit.
const LOGIN_PROVES_POLICY_FOR: Duration = Duration::from_secs(15 * 60);

/// What the directories say about an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Account {
    Read {
        /// One report for each server in use that returned the account's state.
        reports: Vec<AccountReport>,
        /// The servers that receive binds, but did not return the account's state.
        unread: Vec<String>,
        /// The reachable servers that get no logins now. Their state does not decide whether the user can log in.
        standbys: Vec<DirectoryReport>,
    },
    /// The directory has no account of this name.
    Missing,
    /// No directory answers.
    Down,
    /// The directory was asked, but has not shown the account.
    Hidden {
        /// A block of the account's sources after too many guesses, which began while the account could still be read.
        block: Option<BlockReport>,
    },
    /// The directory was not asked, because the configuration has no `directory`.
    NotConfigured,
    /// The directory was not asked, because only a hash or a part of the name is known.
    Nameless,
}

/// What the proxy does with the passwords of an account now. The default is that it refuses none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    throttled_from: Option<u32>,
    pub(super) throttled: Option<Throttled>,
    pub(super) refusals: Refusals,
}

impl Account {
    /// Creates the account's state from the report of a single server.
    pub fn of(report: AccountReport) -> Self {
        Self::Read { reports: vec![report], unread: Vec::new(), standbys: Vec::new() }
    }

    /// Returns the report of each server in use. Empty unless the account was read.
    pub(super) fn reports(&self) -> &[AccountReport] {
        if let Self::Read { reports, .. } = self { reports } else { &[] }
    }

    pub(super) fn standbys(&self) -> &[DirectoryReport] {
        if let Self::Read { standbys, .. } = self { standbys } else { &[] }
    }

    /// Returns the reports of all servers. A standby may be the only one that shows some failures.
    pub(super) fn all_reports(&self) -> impl Iterator<Item = &AccountReport> {
        self.reports().iter().chain(self.standbys().iter().filter_map(|standby| standby.account.as_ref()))
    }

    /// Returns, for each kind of password, the most restrictive result of any server.
    pub(super) fn refusals(&self) -> Refusals {
        self.reports().iter().map(|report| report.refusals).fold(Refusals::default(), |one, other| Refusals {
            spent: one.spent.max(other.spent),
            known: one.known.max(other.known),
            is_last_login_refused: one.is_last_login_refused || other.is_last_login_refused,
            throttles_unknown: one.throttles_unknown || other.throttles_unknown,
            unknown: one.unknown.max(other.unknown),
            unrefuted: one.unrefuted.max(other.unrefuted),
            failed: one.failed.max(other.failed),
            has_failed_after_login: one.has_failed_after_login || other.has_failed_after_login,
        })
    }

    /// Returns the block that covers the most sources. A replica that has not received a password change may still show
    /// a block that has ended at the other servers.
    pub fn block(&self) -> Option<&BlockReport> {
        if let Self::Hidden { block } = self {
            return block.as_ref();
        }
        let blocks = self.reports().iter().filter_map(|report| report.block.as_ref());
        blocks.max_by_key(|block| (block.all_sources, block.sources.len()))
    }

    pub(super) fn product(&self) -> Option<Product> {
        self.reports().iter().find_map(|report| report.server.product)
    }

    /// Returns true if every domain controller that was read reports only its own failures, because none is the PDC
    /// emulator.
    pub(super) fn lacks_pdc_emulator(&self) -> bool {
        let has = |role| self.all_reports().any(|report| report.server.is_pdc_emulator == Some(role));
        has(false) && !has(true)
    }

    /// Returns true if the account was read at every server in use, and each server would reveal a lockout.
    pub(super) fn shows_locks(&self) -> bool {
        matches!(self, Self::Read { reports, unread, .. } if unread.is_empty() && reports.iter().all(|it| !it.lock_hidden))
    }

    pub(super) fn has_one_server(&self) -> bool {
        matches!(self, Self::Read { reports, unread, standbys } if reports.len() + unread.len() + standbys.len() == 1)
    }
}

impl Protection {
    /// Evaluates the account with the same code that decides real binds.
    pub fn of(account: &AccountView<'_>) -> Self {
        let forecast = account.forecast();
        let throttled = match forecast.unknown.now {
            Ruling::Send if forecast.has_failing_source && may_need_last_attempt(&forecast, account.record) => {
                Some(Throttled::Repeated)
            }
            Ruling::Send => None,
            Ruling::Refuse(Reason::NotRepeated) => Some(Throttled::Repeated),
            Ruling::Refuse(_) => Some(Throttled::Unproven),
        };
        let throttled_from = account.policy().zip(account.reserve).map(|(policy, it)| policy.budget(it));
        Self { throttled_from, throttled, refusals: refusals(&forecast, account) }
    }
}

/// Returns true if the user's login may depend on the account's last attempt, which soft lockout reserves for a
/// repeated password. It does not while only devices fail, or while the password of the last login is known-good and
/// the user has not been throttled since.
fn may_need_last_attempt(forecast: &Forecast, record: &Record) -> bool {
    let is_known_good =
        |it: &KnownPassword| it.outlook.class == PasswordClass::KnownGood && it.accepted != Accepted::BeforeChange;
    let login = record.last_success();
    // The account's record stores a success with a time one tick after its bind was sent.
    let was_throttled = record.throttled().any(|held| Some(held.at.next()) >= login && !held.presented.is_stale);
    let has_known_good = login.is_some() && forecast.known.first().is_some_and(is_known_good);
    was_throttled || (!has_known_good && record.attempts_since_success().any(|presented| !presented.is_stale))
}

fn refusals(forecast: &Forecast, account: &AccountView<'_>) -> Refusals {
    let remedy = |it: Outlook| if it.after_flush.is_sent_by_second_try() { Remedy::Flush } else { Remedy::ResetCount };
    let unrefuted = forecast.refused_candidates().filter(|it| !it.has_failed_since_change);
    // A password that worked until the password change, and has failed since, is simply the old one.
    let failed = || {
        forecast.refused_candidates().filter(|it| it.has_failed_since_change && it.accepted != Accepted::BeforeChange)
    };
    let last_login = forecast.known.first().filter(|_| account.record.last_success().is_some());
    Refusals {
        spent: account.spent().unwrap_or(0),
        known: u32::try_from(forecast.known.iter().filter(|it| it.is_refused()).count()).unwrap_or(u32::MAX),
        is_last_login_refused: last_login.is_some_and(|it| it.outlook.now != Ruling::Send),
        throttles_unknown: forecast.unknown.now != Ruling::Send || forecast.has_failing_source,
        unknown: (!forecast.unknown.now.is_sent_by_second_try()).then(|| remedy(forecast.unknown)),
        unrefuted: unrefuted.map(|it| remedy(it.outlook)).max(),
        failed: failed().map(|it| remedy(it.outlook)).max(),
        has_failed_after_login: failed().any(|it| it.accepted == Accepted::SinceChange),
    }
}

impl AccountReport {
    /// Omits the rejections that this server's failure count would cause, because the next password goes to another
    /// server.
    ///
    /// Alice has failed three times at DC2, and has since logged in at DC1. DC2 still shows 3 failures, but no password
    /// is throttled because of them.
    pub fn of_spare(self) -> Self {
        Self { throttled: None, refusals: Refusals::default(), block: None, ..self }
    }

    /// Drops the doubt whether a policy's maximum password age or idle limit applies, if a recent login has disproved
    /// it. A login says nothing about hidden attributes, which an administrator may have changed since.
    #[must_use]
    pub fn after_login(self, state: &AccountState, last_login: Option<Duration>) -> Self {
        let is_about_time =
            matches!(state.status, AccountStatus::Unsure(UnknownStatus::WhichPolicy | UnknownStatus::Idle));
        let is_disproved = is_about_time && last_login.is_some_and(|age| age < LOGIN_PROVES_POLICY_FOR);
        if is_disproved { Self { unsure: None, ..self } } else { self }
    }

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
            Lock::Open | Lock::Over | Lock::Permanent | Lock::Hidden => None,
        };
        let Protection { throttled_from, throttled, refusals } = protection;
        let product = match state.directory {
            Kind::OpenLdap => Product::OpenLdap,
            Kind::DirectoryServer389 => Product::DirectoryServer389,
            Kind::FreeIpa => Product::FreeIpa,
            Kind::ActiveDirectory => Product::ActiveDirectory,
            Kind::OpenDj => Product::OpenDj,
        };
        let usable = Self {
            locked: state.lock.is_in_force(),
            lock_end_unknown: state.lock_end != LockEnd::Known,
            lock_may_be_over: state.lock_end == LockEnd::MayBeOver,
            locked_until: until.map(text),
            lock_hidden: state.lock == Lock::Hidden,
            failures_hidden: state.failures.is_none(),
            locked_for_seconds: until.map(|until| until.since(state.read_at).as_secs()),
            password_changed,
            entry_changed,
            failures: state.failures.unwrap_or(0),
            throttled_from,
            throttled,
            refusals,
            max_failures: state.policy.limits().map(|policy| policy.max_failures),
            failures_within_seconds: state.failures_began.map(age),
            last_failure_seconds_ago: state.last_failure.map(age),
            server: ServerFacts { product: Some(product), ..ServerFacts::default() },
            dn: Some(state.dn.to_string()),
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
