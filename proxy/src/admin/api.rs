//! The types of the JSON API's answers, and the trait that provides them.

use serde::{Deserialize, Serialize};

use super::pod_status::PodStatus;
use super::reach::CheckReport;
use super::report::{DayReport, ShadowReport};
use super::sprays::SprayReport;
pub use crate::account::people::Person;
use crate::cluster::peers::{Awaited, ClusterReport};
use crate::config::SearchRule;
use crate::metrics::{BindDecision, BindResult, Metrics};
use crate::relay::RelayReport;
use crate::status::StateFileReport;

/// Provides the answers of the API. The methods run on the control thread and must not block. Those that concern the
/// whole cluster ask the other members, with a time limit.
pub trait AdminApi: Send + Sync {
    fn status(&self) -> StatusReport;
    /// Returns the part of the status that needs no token.
    fn pod_status(&self) -> PodStatus;
    /// Returns the devices that keep sending wrong passwords, at most `limit`, those with the most failed binds first.
    fn offenders(&self, limit: usize) -> Awaited<'_, Offenders>;
    /// Explains why somebody cannot log in. `who` is a login, a mail address, a part of a name, a bind name, or a short
    /// hash from the log (`~1a2b3c4d`).
    fn explain(&self, who: String) -> Awaited<'_, Result<Explanation, Unresolved>>;
    /// Returns the passwords that have failed for many accounts, and the accounts that have one.
    fn sprays(&self) -> Awaited<'_, SprayReport>;
    /// Returns the accounts that the directories have locked.
    fn locked(&self) -> Awaited<'_, LockedAccounts>;
    /// Forgets failed binds, here and at the other members. A name may be written as for [`Self::explain`], but not
    /// in part. `by` is the person who asked, if they logged in.
    fn flush(&self, request: FlushRequest, by: Option<String>) -> Awaited<'_, Result<FlushReport, Unresolved>>;
    /// Connects to each upstream and relay target.
    fn check(&self) -> Awaited<'_, CheckReport>;
    /// Returns the counts of the last `days` days, today included, and the devices to work through.
    fn report(&self, days: u32) -> Awaited<'_, Report>;
    /// Returns the active rules of the search cache.
    fn search_rules(&self) -> Vec<SearchRule> {
        Vec::new()
    }
    /// Updates the gauges that are only computed for a scrape. Called before the metrics are rendered.
    fn before_scrape(&self) {}
}

/// The status of the process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusReport {
    pub version: String,
    /// The hash of the active configuration.
    pub config_hash: String,
    /// The reason why the latest configuration was rejected, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_error: Option<String>,
    /// The time since which the configuration file differs from the active configuration (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_error_since: Option<String>,
    pub uptime_seconds: u64,
    /// True if new clients are accepted.
    pub ready: bool,
    pub draining: bool,
    pub cache: CacheReport,
    /// Absent without `cache.stateFile`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_file: Option<StateFileReport>,
    pub listeners: Vec<ListenerReport>,
    pub upstreams: Vec<UpstreamReport>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<RelayReport>,
    /// Binds since the process started.
    pub binds: BindCounts,
    /// The cluster as this member sees it. `None` without a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterReport>,
}

/// The size of the failed-bind cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CacheReport {
    /// Remembered failed binds.
    pub entries: u64,
    /// The most entries that the cache can hold.
    pub capacity: u64,
    /// Account names that the entries belong to.
    pub names: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListenerReport {
    pub name: String,
    /// Address and port, or the path of a unix socket.
    pub address: String,
    /// Open connections.
    pub active: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpstreamReport {
    pub name: String,
    /// Host and port, the path of a unix socket, or the name in `discover`.
    pub address: String,
    /// True if the server receives requests.
    pub up: bool,
    /// Connections in the pool that no session uses.
    pub idle: u64,
    /// Connections that a session uses.
    pub busy: u64,
    /// Connections that several sessions use.
    #[serde(default)]
    pub shared: u64,
    /// The sessions that use them. They change between the connections of their identity.
    #[serde(default)]
    pub shared_sessions: u64,
    /// The last error. Cleared when a server that was down is up again. With `discover`: what is wrong with the last
    /// answer of DNS.
    pub last_error: Option<String>,
    /// The servers that `discover` has found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointReport {
    /// Host and port.
    pub address: String,
    pub up: bool,
    /// That of the SRV record, or 0.
    pub priority: u16,
    /// That of the SRV record, or 0.
    pub weight: u16,
    /// Open connections, used and idle.
    pub connections: u32,
    pub last_error: Option<String>,
}

/// Binds since the process started, by the way they were decided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BindCounts {
    /// Forwarded to a directory.
    pub upstream: u64,
    /// The part of `upstream` that the directory rejected with result code 49.
    pub upstream_invalid_credentials: u64,
    /// Answered from the failed-bind cache.
    pub cache_rejected: u64,
    /// Answered with the result of an identical bind that was in progress.
    pub coalesced: u64,
    /// Refused by the soft lockout.
    #[serde(default)]
    pub lockout_refused: u64,
    /// Refused because their password is sprayed.
    #[serde(default)]
    pub spray_refused: u64,
    /// Without name and password.
    pub anonymous: u64,
    /// With any SASL mechanism.
    pub sasl: u64,
    /// Failed because no directory was available.
    pub unavailable: u64,
    /// Refused by a rule of the proxy.
    pub local_refused: u64,
    /// Failed binds that did not reach the directory, so it could not count them towards a lockout.
    pub lockout_attempts_prevented: u64,
}

impl BindCounts {
    /// Reads the counts from the metrics.
    #[must_use]
    pub fn of(metrics: &Metrics) -> Self {
        let decided = |decision| BindResult::ALL.iter().map(|result| metrics.bind_count(decision, *result)).sum();
        Self {
            upstream: decided(BindDecision::Upstream),
            upstream_invalid_credentials: metrics.bind_count(BindDecision::Upstream, BindResult::InvalidCredentials),
            cache_rejected: decided(BindDecision::CacheRejected),
            coalesced: decided(BindDecision::Coalesced),
            lockout_refused: decided(BindDecision::LockoutRefused),
            spray_refused: decided(BindDecision::SprayRefused),
            anonymous: decided(BindDecision::Anonymous),
            sasl: decided(BindDecision::Sasl),
            unavailable: decided(BindDecision::Unavailable),
            local_refused: decided(BindDecision::LocalRefusal),
            lockout_attempts_prevented: metrics.lockout_attempts_prevented(),
        }
    }
}

/// A device or program that keeps presenting a wrong password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Offender {
    /// The bind name, or its short hash if only members with an earlier version reported it.
    pub name: String,
    /// The owner of the account, if the directory was asked and knows one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Person>,
    /// The name as it appears in the log, such as `~1a2b3c4d`.
    #[serde(default)]
    pub short_hash: String,
    pub source: String,
    /// The name of the source in `sources` of the configuration, as in `Mail server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_name: Option<String>,
    /// How to find the device behind the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// The listener that the client used last.
    pub listener: String,
    /// Failed binds that did not reach the directory, summed over all members that answered.
    pub suppressed: u64,
    /// By how much `suppressed` may be too high. It is never too low.
    #[serde(default)]
    pub overcount: u64,
    /// Failed binds that reached the directory.
    #[serde(default)]
    pub forwarded: u64,
    /// The approximate number of different wrong passwords. 0 if all members that answered have an earlier version.
    #[serde(default)]
    pub passwords: u32,
    /// Age of the first failed bind.
    pub first_seen_seconds_ago: u64,
    /// Age of the last failed bind.
    pub last_seen_seconds_ago: u64,
    /// Node names of the members that answered these binds.
    #[serde(default)]
    pub nodes: Vec<String>,
}

impl Offender {
    /// Returns the failed binds that certainly did not reach the directory.
    #[must_use]
    pub fn certainly_suppressed(&self) -> u64 {
        self.suppressed.saturating_sub(self.overcount)
    }

    /// Returns the failed binds that certainly came from this device.
    #[must_use]
    pub fn certain_failures(&self) -> u64 {
        self.certainly_suppressed().saturating_add(self.forwarded)
    }

    #[must_use]
    pub fn guesses(&self) -> bool {
        self.passwords > FEW_PASSWORDS
    }

    /// Returns true if it has sent the same wrong password again. A typing error comes once.
    #[must_use]
    pub fn has_old_password(&self) -> bool {
        !self.guesses() && self.certain_failures() > u64::from(self.passwords.max(1))
    }
}

/// One person's devices may have two old passwords. More than this are guesses.
pub(super) const FEW_PASSWORDS: u32 = 2;

/// The answer to `/api/v1/offenders`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Offenders {
    /// Those with the most failed binds first.
    pub offenders: Vec<Offender>,
    /// True if there are more offenders than listed.
    #[serde(default)]
    pub truncated: bool,
    /// Node names of the members whose counts are included.
    #[serde(default)]
    pub answered: Vec<String>,
    /// Node names of the members that did not answer.
    #[serde(default)]
    pub missing: Vec<String>,
}

/// The people who match a part of a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct People {
    pub people: Vec<Person>,
    /// True if there are more.
    pub truncated: bool,
}

/// The answer to `/api/v1/report`: the failed binds of the last days, and the devices to work through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The number of days that were asked for. The last one is today.
    pub days: u32,
    /// The start of the counts, if it was later than that of the first day (RFC 3339, UTC). In a cluster, the time since
    /// which all members that answered have counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted_since: Option<String>,
    pub total: DayReport,
    /// One entry for each day on which something was counted, the oldest first.
    pub by_day: Vec<DayReport>,
    /// The comparison with the directory's answers. Missing if no listener is in shadow mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shadow: Option<ShadowReport>,
    /// The devices that sent wrong passwords on these days. Their counts begin with the first bind of each.
    pub devices: Offenders,
}

/// Everything that is known about a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// The name as given in the request.
    pub name: String,
    /// The owner of the account, if the directory knows one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Person>,
    /// The reason why this person can or cannot log in.
    #[serde(default)]
    pub finding: Finding,
    /// Whether the right password is accepted now. Missing if that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_log_in: Option<bool>,
    /// The finding as a sentence.
    #[serde(default)]
    pub sentence: String,
    /// The bind names that were looked up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bind_names: Vec<String>,
    /// No failure of this last stretch of time is missing in `devices`. Missing if that cannot be said of any time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded_for_seconds: Option<u64>,
    /// What to do now.
    #[serde(default)]
    pub next_steps: Vec<String>,
    /// The name as it appears in the log, such as `~1a2b3c4d`.
    pub short_hash: String,
    /// True if the directory recently accepted a password for this name.
    pub known_good: bool,
    /// True if a bind with this name is waiting for a directory.
    pub in_flight: bool,
    /// Remembered failed binds, one for each wrong password, merged over all members that answered.
    pub entries: Vec<ExplainedEntry>,
    /// A sentence that says what would happen to a bind now.
    pub next: String,
    /// The devices that send wrong passwords for this name, those with the most failed binds first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<Offender>,
    /// What each directory server says about the account. Empty if `directory` is not configured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<DirectoryReport>,
    /// True if there are more entries than listed.
    #[serde(default)]
    pub truncated: bool,
    /// The view of each member that answered.
    #[serde(default)]
    pub nodes: Vec<NodeExplanation>,
    /// Node names of the members that answered.
    #[serde(default)]
    pub answered: Vec<String>,
    /// Node names of the members that did not answer.
    #[serde(default)]
    pub missing: Vec<String>,
}

/// The answer to `/api/v1/locked`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockedAccounts {
    pub accounts: Vec<LockedAccount>,
    /// True if there are more.
    pub truncated: bool,
    /// The reason why locked accounts are not known. Missing if a directory told them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// An account that no password opens now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockedAccount {
    pub person: Person,
    pub account: AccountReport,
    pub finding: Finding,
    /// The finding as a sentence.
    pub sentence: String,
    /// The part of the sentence that tells the cause of the lock. Missing if the account is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The devices that sent wrong passwords, those with the most failed binds first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<Offender>,
}

/// The reason why somebody can or cannot log in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Finding {
    /// The account is open, and nothing keeps sending wrong passwords.
    NothingWrong,
    /// No lock is known, and some devices still send an old password.
    OldPassword,
    /// No lock is known, and somebody tries different passwords.
    Guesses,
    LockedByOldPassword,
    LockedByGuesses,
    /// The failures that are known here do not explain the lock.
    LockedElsewhere,
    /// The soft lockout or `spraying` holds back passwords that may be right.
    HeldBack,
    /// Also if the password has expired.
    MustChangePassword,
    Disabled,
    AccountExpired,
    /// The account is not valid yet, or not at this hour.
    NotNow,
    DirectoryDown,
    NoAccount,
    /// The directory does not say if the account is open.
    #[default]
    #[serde(other)]
    Unknown,
}

/// What one directory server says about an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryReport {
    /// The name of the upstream.
    pub upstream: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<AccountReport>,
    /// The reason why the state of the account is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The state of an account. Times are in RFC 3339, UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountReport {
    pub locked: bool,
    /// True if the directory refuses everything until the user has changed the password.
    #[serde(default)]
    pub must_change_password: bool,
    /// True if an administrator has disabled the account.
    #[serde(default)]
    pub disabled: bool,
    /// True if the password is too old. `must_change_password` is then true as well.
    #[serde(default)]
    pub password_expired: bool,
    /// True if the account's last day has passed.
    #[serde(default)]
    pub account_expired: bool,
    /// True if the account is not valid yet, or not at this hour.
    #[serde(default)]
    pub not_now: bool,
    /// The reason why the entry does not tell if the right password is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsure: Option<String>,
    /// Missing if an administrator has to unlock the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_until: Option<String>,
    /// The time until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_for_seconds: Option<u64>,
    /// Missing if the password was never changed, or the directory does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_changed: Option<String>,
    /// The last change of the entry, if the directory does not tell that of the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry_changed: Option<String>,
    /// Failed binds that count towards a lockout now.
    pub failures: u32,
    /// True if the directory hides the counter, so that `failures` says nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failures_hidden: bool,
    /// True if the directory hides the lock, so that `locked` says nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lock_hidden: bool,
    /// With so many failures, the soft lockout holds back passwords that were not right before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_back_from: Option<u32>,
    /// The passwords that the soft lockout holds back now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_back: Option<HeldBack>,
    /// The failure that locks the account, if the policy is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u32>,
    /// No failure that the directory keeps is older.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures_within_seconds: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure_seconds_ago: Option<u64>,
}

/// The passwords that the soft lockout does not try.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HeldBack {
    /// All but that of the last login.
    Unproven,
    /// New ones from where others have failed, until they are sent again after a pause. One attempt is left.
    Repeated,
}

/// The view of one member on a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeExplanation {
    pub node: String,
    /// True if this member knows that the directory recently accepted a password for this name.
    pub known_good: bool,
    /// True if a bind with this name is waiting for a directory at this member.
    pub in_flight: bool,
    pub entries: Vec<NodeEntry>,
}

/// One member's view of a remembered failed bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeEntry {
    /// Index into the explanation's `entries`, from 0.
    pub entry: usize,
    /// Time until the entry expires at this member.
    pub remaining_seconds: u64,
    /// Times that the directory rejected this password, as far as this member knows.
    pub failures: u32,
    /// Times that this member answered from the entry.
    pub hits: u64,
}

/// Why a question about somebody has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unresolved {
    Several(People),
    /// The directory has no such account, and no failure is known.
    Nobody,
    /// No member that answered can match the short hash to a name.
    UnknownShortHash {
        /// Node names of the members that did not answer.
        missing: Vec<String>,
    },
}

/// One remembered failed bind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExplainedEntry {
    /// Time since the failure was learned.
    pub age_seconds: u64,
    /// Time until the entry expires.
    pub remaining_seconds: u64,
    /// Times that the directory rejected this password.
    pub failures: u32,
    /// Times that the entry was used for an answer, summed over all members.
    pub hits: u64,
    /// The result code of the answer.
    pub result_code: u32,
    /// The diagnostic message of the answer.
    pub diagnostic: String,
    /// True if a bind with this password would be answered from the cache now.
    pub would_answer: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlushRequest {
    /// The failed binds of one name, written as in a bind or as a short hash.
    Name(String),
    All,
}

/// The result of a flush.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FlushReport {
    /// The bind names that were flushed. Empty for all names, and for a short hash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// Node names of the members that have flushed, the queried one first.
    pub acknowledged: Vec<String>,
    /// Node names of the members that did not answer.
    pub unreachable: Vec<String>,
    /// Removed entries of the queried process. If only other members know the short hash, the largest number that one
    /// of them removed.
    pub removed: u64,
    /// True if members that did not answer will flush when they are back. False only for a short hash that no member
    /// that answered knows.
    #[serde(default)]
    pub lasting: bool,
    /// A sentence that says so, if neither an account nor a failure has exactly this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_match: Option<String>,
}

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ErrorReport {
    /// The problem and its remedy.
    pub error: String,
    /// The existing paths, if the requested one does not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
}
