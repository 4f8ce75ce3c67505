//! The answers to `/api/v1/explain` and `/api/v1/locked`.

use std::collections::HashSet;

use bindproxy_core::account::people::Person;
use bindproxy_core::stats::PasswordCounter;
use serde::{Deserialize, Serialize};

use super::account::{AccountReport, DirectoryReport};
use super::block::BlockReport;
use super::elsewhere::Elsewhere;
use super::offenders::{Offender, is_zero};
use super::origin::Origin;
use crate::words::counted;

/// The people who match part of a name, or appear in a list. Empty if no name in the list was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct People {
    pub people: Vec<Person>,
    /// True if more people match than are listed.
    pub truncated: bool,
    /// True if nobody matches the text, and these people match only some of its words.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suggested: bool,
}

/// Everything that is known about a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// The name as given in the request.
    pub name: String,
    /// The account's user, if the directory knows one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Person>,
    /// True if no user has exactly this name, and the answer is about the only user whose name contains it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suggested: bool,
    /// The reason why this person can or cannot log in.
    #[serde(default)]
    pub finding: Finding,
    /// Whether the right password is accepted now. Missing if that is not known, or depends on the application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_log_in: Option<bool>,
    /// The reason why the user cannot log in, as a sentence.
    #[serde(default)]
    pub sentence: String,
    /// The beginning of the sentence, without its punctuation, if the whole is too long for a heading.
    #[serde(skip)]
    pub headline: Option<String>,
    /// The time since the last login, while its password is known-good.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_login_seconds_ago: Option<u64>,
    /// The bind names that were looked up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bind_names: Vec<String>,
    /// The length of the most recent period for which `devices` includes every failure. Missing if there is no such
    /// period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded_for_seconds: Option<u64>,
    /// What to do now.
    #[serde(default)]
    pub next_steps: Vec<String>,
    /// The command at the end of the step that unlocks the account, which the status page shows as code.
    #[serde(skip)]
    pub unlock_command: Option<String>,
    /// What to do if a rejected password is correct after all. Missing if one of the next steps covers that, or if the
    /// password is a former one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Set while every password is refused from some sources, after too many guesses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "stop")]
    pub block: Option<BlockReport>,
    /// Set if the directory has counted at least two failures more than the members know of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elsewhere: Option<Elsewhere>,
    /// The name as it appears in the log, such as `~1a2b3c4d`.
    pub short_hash: String,
    /// True if the directory recently accepted a password for this name.
    pub known_good: bool,
    /// True if a bind with this name is waiting for a directory.
    pub in_flight: bool,
    /// Remembered failed binds, one for each name and wrong password, merged over all members that answered.
    pub entries: Vec<ExplainedEntry>,
    /// A sentence that says what would happen to a bind now.
    pub next: String,
    /// The devices that send wrong passwords for this name, sorted as the `offenders` command sorts them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<Offender>,
    /// What each directory server says about the account. Empty if `directory` is not configured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<DirectoryReport>,
    /// True if there are more entries than listed.
    #[serde(default)]
    pub truncated: bool,
    /// What each member that answered knows about the name.
    #[serde(default)]
    pub nodes: Vec<NodeExplanation>,
    /// Node names of the members that answered.
    #[serde(default)]
    pub answered: Vec<String>,
    /// Node names of the members that did not answer.
    #[serde(default)]
    pub missing: Vec<String>,
}

impl Explanation {
    /// Returns two lists of sources: those to show with the diagnosis, and those to show separately because they would
    /// be mistaken for the cause of a lockout. A phone whose correct password is rejected only because of the lockout
    /// is in neither list.
    pub fn sources(&self) -> (Vec<Origin<'_>>, Vec<Origin<'_>>) {
        if !matches!(self.finding, Finding::LockedByOldPassword | Finding::LockedByGuesses | Finding::LockedElsewhere) {
            return (Origin::by_source(&self.devices), Vec::new());
        }
        let (causes, others): (Vec<_>, Vec<_>) = self.devices.iter().partition(|device| device.caused_lock);
        let [causes, mut others] = [causes, others].map(Origin::by_source);
        others.retain(|source| source.repeats() || source.guesses());
        (causes, others)
    }
}

/// The answer to `/api/v1/locked`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockedAccounts {
    pub accounts: Vec<LockedAccount>,
    /// True if there may be more locked accounts than listed, even if `accounts` is empty.
    pub truncated: bool,
    /// The limit at which the directory gave up the search, with the fix. Missing if there are just too many locked
    /// accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub truncated_by: Option<String>,
    /// The reason why locked accounts are not known. Missing if a directory listed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The accounts that the proxies refuse after too many guesses, whether or not the directory has locked them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "stopped")]
    pub blocked: Vec<BlockedAccount>,
    /// True if the list of blocked accounts (`stopped` in JSON) may be incomplete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "moreStopped")]
    pub more_blocked: bool,
    /// The number of blocked accounts that are missing from the list (`stopped` in JSON), for example because a restart
    /// has lost their names.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[serde(rename = "unlistedStopped")]
    pub unlisted_blocked: u64,
    /// The accounts for which soft lockout throttles every unknown password.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "heldBack")]
    pub throttled: Vec<ThrottledAccount>,
    /// True if the list of throttled accounts (`heldBack` in JSON) may be incomplete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "moreHeldBack")]
    pub more_throttled: bool,
}

impl LockedAccounts {
    /// Returns true if all lists are empty and known to be complete.
    pub fn has_no_one(&self) -> bool {
        self.people() == 0 && self.error.is_none() && !self.may_lack_people()
    }

    /// Returns the number of different users in all lists.
    pub fn people(&self) -> usize {
        let locked = self.accounts.iter().map(|account| &account.person.dn);
        let blocked = self.blocked.iter().map(|account| &account.person.dn);
        let throttled = self.throttled.iter().map(|account| &account.person.dn);
        locked.chain(blocked).chain(throttled).collect::<HashSet<_>>().len()
    }

    pub fn may_lack_people(&self) -> bool {
        self.truncated || self.more_blocked || self.more_throttled
    }

    /// Says that the list may lack throttled accounts.
    pub fn missing_throttled(&self) -> Option<&'static str> {
        self.more_throttled.then_some(
            "Some accounts whose passwords bindproxy throttles may be missing from this list. Look up a user by name.",
        )
    }

    /// Says which blocked accounts the list lacks.
    pub fn missing_blocks(&self) -> Option<String> {
        let missing = match self.unlisted_blocked {
            0 if !self.more_blocked => return None,
            0 => "Some accounts that bindproxy has blocked after too many guesses may be missing from this list"
                .to_owned(),
            count => format!(
                "After too many guesses, bindproxy has blocked {} that it cannot name here, unless a \
                 password change has ended the block",
                counted(count, "account")
            ),
        };
        Some(format!("{missing}. Look up a user by name."))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlockedAccount {
    pub person: Person,
    #[serde(rename = "stop")]
    pub block: BlockReport,
    pub sentence: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ThrottledAccount {
    pub person: Person,
    /// True if the password of the last login is still forwarded.
    pub known_good_works: bool,
    pub sentence: String,
}

/// An account to which no password can log in now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LockedAccount {
    pub person: Person,
    pub account: AccountReport,
    pub finding: Finding,
    /// The reason why the user cannot log in, as a sentence.
    pub sentence: String,
    /// The part of the sentence that states the cause of the lockout. Missing if the account is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The devices whose binds have failed, including binds that failed because of the lockout. Sorted as the
    /// `offenders` command sorts them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<Offender>,
}

impl LockedAccount {
    /// Returns one entry for each source whose failures have caused the lock.
    pub fn causes(&self) -> Vec<Origin<'_>> {
        Origin::by_source(self.devices.iter().filter(|device| device.caused_lock))
    }
}

/// The reason why somebody can or cannot log in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Finding {
    /// The account is not locked, and no device keeps sending incorrect passwords through the proxy.
    NothingWrong,
    /// No lock is known, and some devices still send an old password.
    OldPassword,
    /// No lockout is known, and an attacker is trying different passwords.
    Guesses,
    LockedByOldPassword,
    LockedByGuesses,
    /// The account is locked, but the failures that the proxy knows of do not explain the lockout.
    LockedElsewhere,
    /// Soft lockout or `spraying` throttles passwords that may be correct.
    #[serde(rename = "heldBack")]
    Throttled,
    /// After too many guesses, the soft lockout refuses every password from some sources, or from all.
    #[serde(rename = "stopped")]
    Blocked,
    /// The user must change the password, or the password has expired.
    MustChangePassword,
    Disabled,
    AccountExpired,
    /// The account is not valid yet, or not at this hour.
    NotNow,
    DirectoryDown,
    NoAccount,
    /// It is not known whether the account is locked.
    #[default]
    #[serde(other)]
    Unknown,
}

/// What one cluster member knows about a name.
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

/// What one cluster member knows about a cached failure.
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

/// The reason why a query about a user has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unresolved {
    Several(People),
    /// The directory has no such account, and no failure is known.
    Nobody {
        /// The people who may be meant.
        similar: Vec<Person>,
    },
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
    /// The name that came with the password, as it appears in the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short_hash: Option<String>,
    /// Time since the failure was learned.
    pub age_seconds: u64,
    /// The remaining TTL of the cached failure. If `directory` is configured, the state of the account may end the
    /// rejection earlier or later.
    pub remaining_seconds: u64,
    /// Times that the directory rejected this password.
    pub failures: u32,
    /// Times that the entry was used for an answer, summed over all members.
    pub hits: u64,
    /// Time since the password last came to any member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_try_seconds_ago: Option<u64>,
    /// A few bits derived from the password's hash, used to find the devices that send it. They never leave the
    /// cluster.
    #[serde(skip)]
    pub password_bits: PasswordCounter,
    /// The result code of the answer.
    pub result_code: u32,
    /// The diagnostic message of the answer.
    pub diagnostic: String,
    /// True if a bind with this password would be refused now without asking the directory.
    pub would_answer: bool,
    /// True if the rejection depends on the client's address or on the server, or is not known. `would_answer` is then
    /// false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
}

impl ExplainedEntry {
    /// Says whether the password is still refused.
    pub fn still_refused(&self) -> &'static str {
        match (self.would_answer, self.uncertain) {
            (true, _) => "yes",
            (false, true) => "maybe",
            (false, false) => "no",
        }
    }
}
