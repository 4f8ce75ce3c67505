//! The evidence about the wrong passwords of an account that passed through the proxies.

use std::time::Duration;

use bindproxy_core::stats::{ACTIVE_FOR, PasswordCounter};
use bindproxy_core::store::{EntryExplanation, ShortHash};

use super::history::History;
use crate::api::{AccountReport, ExplainedEntry, Offender};
use crate::words::length;

/// A directory reports times in whole seconds, and the proxy's ages are rounded too.
pub(super) const CLOCKS_DIFFER_SECONDS: u64 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failures {
    /// The failing devices, from the members' device tables. A crash empties these tables, and busier devices evict
    /// others from them.
    pub devices: Vec<Offender>,
    /// The incorrect passwords in the cache. The cache survives crashes and the eviction of devices, but does not
    /// identify devices.
    pub remembered: Vec<WrongPassword>,
    /// The time since the last login, if its password is still known-good.
    pub last_login: Option<Duration>,
    pub coverage: Coverage,
    pub history: History,
}

impl Failures {
    /// Returns true if repetitions of a password may be unrecorded: it failed before the tables of failing devices
    /// began, and those tables are less than a day old. After a crash, Alice's phone looks like a single typo until its
    /// next attempt.
    pub(super) fn may_lack_repeats(&self) -> bool {
        match self.coverage {
            Coverage::Exact(covered) => {
                covered < ACTIVE_FOR && self.remembered.iter().any(|password| self.is_older_than(covered, password))
            }
            Coverage::Untold(_) => !self.remembered.is_empty(),
            Coverage::Nameless => false,
        }
    }

    /// Returns true if the password failed before the period that the tables of failing devices cover. Ages are in
    /// whole seconds, so if they are equal, the password counts as older only if no device is listed.
    fn is_older_than(&self, covered: Duration, password: &WrongPassword) -> bool {
        password.age_seconds > covered.as_secs()
            || (password.age_seconds == covered.as_secs() && self.devices.is_empty())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongPassword {
    /// The bind name that the password was sent with, if known.
    pub name: Option<ShortHash>,
    /// The time since the directory last rejected the password.
    pub age_seconds: u64,
    /// The time since the password was last sent, if every member reports that.
    pub last_try_seconds_ago: Option<u64>,
    pub bits: PasswordCounter,
    /// How often the directory rejected the password.
    pub failures: u32,
    /// How often the cache rejected the password.
    pub hits: u64,
    /// False if the next attempt with the password would reach the directory.
    pub is_still_refused: bool,
}

impl From<&EntryExplanation> for WrongPassword {
    fn from(entry: &EntryExplanation) -> Self {
        let name = Some(ShortHash(entry.name.short()));
        Self {
            name,
            age_seconds: entry.age.as_secs(),
            last_try_seconds_ago: Some(entry.last_hit.unwrap_or(Duration::MAX).min(entry.age).as_secs()),
            bits: PasswordCounter::one(&entry.digest),
            failures: u32::from(entry.level).max(1),
            hits: entry.hits.into(),
            is_still_refused: !entry.remaining.is_zero(),
        }
    }
}

impl From<&ExplainedEntry> for WrongPassword {
    fn from(entry: &ExplainedEntry) -> Self {
        let name = entry.short_hash.as_ref().and_then(|name| name.parse().ok());
        Self {
            name,
            age_seconds: entry.age_seconds,
            last_try_seconds_ago: entry.last_try_seconds_ago,
            bits: entry.password_bits,
            failures: entry.failures,
            hits: entry.hits,
            is_still_refused: entry.would_answer || entry.uncertain,
        }
    }
}

/// How complete the tables of devices are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// Every member has recorded every failure within this most recent period.
    Exact(Duration),
    /// These members did not answer, or run a version that does not report its coverage.
    Untold(Vec<String>),
    /// SASL logins have failed, whose names the proxy does not see.
    Nameless,
}

impl Coverage {
    /// Explains why the members' tables of failing devices may lack a failure.
    pub(super) fn gap(&self) -> String {
        match self {
            Self::Exact(time) => format!("bindproxy has a full record of only the last {}", length(time.as_secs())),
            Self::Untold(members) => format!("the data from {} is missing", members.join(", ")),
            Self::Nameless => "SASL logins have failed, and bindproxy cannot see their account names".to_owned(),
        }
    }
}

/// Returns how many failures it took to lock the account: its failure count, or else the lockout threshold. Failures
/// stop counting after the observation window, which a lockout may outlast.
pub(super) fn failures_needed(report: &AccountReport) -> u32 {
    Some(report.failures).filter(|failures| *failures > 0).or(report.max_failures).unwrap_or(2)
}
