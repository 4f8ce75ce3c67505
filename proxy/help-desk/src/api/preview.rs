//! The soft lockout preview in the answer to `/api/v1/report`.

use bindproxy_core::account::people::Person;
use bindproxy_terminal::safe;
use serde::{Deserialize, Serialize};

use crate::words::{counted, number};

/// What soft lockout, with its default settings, would have done with the binds that were forwarded without it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SoftLockoutPreview {
    #[serde(flatten)]
    pub total: PreviewCounts,
    /// Since when the preview has run, if that is after the start of the first requested day (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// True if a member did not answer, or a full log has dropped entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_least: bool,
    /// The lockout threshold, if it is too low for soft lockout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_threshold: Option<u32>,
    /// One entry for each day on which something was counted, the oldest first.
    pub by_day: Vec<PreviewDay>,
    /// The affected accounts. Those with the most rejected logins come first.
    pub accounts: Vec<PreviewAccount>,
    /// The number of further accounts. Their names were lost in a restart.
    pub unnamed_accounts: u64,
}

/// The optional counts are missing if the lockout policy or the state of accounts is unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PreviewCounts {
    /// Lockouts with a failure that soft lockout would have withheld.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preventable_lockouts: Option<u64>,
    /// Lockouts by failures that bypassed the proxy. They are seen only if the account gets a bind while it is locked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_lockouts: Option<u64>,
    /// Successful logins that soft lockout would have rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejected_logins: Option<u64>,
    /// The part of `rejected_logins` that came after a failure which soft lockout would have withheld.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub estimated_rejected_logins: Option<u64>,
    pub unjudged_binds: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewDay {
    /// The date in UTC, as in `2026-12-22`.
    pub day: String,
    #[serde(flatten)]
    pub counts: PreviewCounts,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviewAccount {
    pub person: Person,
    #[serde(flatten)]
    pub counts: PreviewCounts,
    pub last_day: String,
}

impl PreviewCounts {
    pub fn zero(is_known: bool) -> Self {
        let zero = is_known.then_some(0);
        Self {
            preventable_lockouts: zero,
            external_lockouts: zero,
            rejected_logins: zero,
            estimated_rejected_logins: zero,
            unjudged_binds: 0,
        }
    }

    /// Returns the preventable lockouts, the rejected logins, and the external lockouts, as table cells.
    pub fn cells(&self) -> [String; 3] {
        let counts = [self.preventable_lockouts, self.rejected_logins, self.external_lockouts];
        counts.map(|count| count.map_or_else(|| "unknown".to_owned(), number))
    }
}

impl SoftLockoutPreview {
    /// States the benefit and the cost in one sentence.
    pub fn summary(&self) -> String {
        let Some((lockouts, logins)) = self.total.preventable_lockouts.zip(self.total.rejected_logins) else {
            return "Its benefit and its cost are unknown, because the proxy cannot read the lockout policy or the accounts."
                .to_owned();
        };
        let bound = if self.at_least { "at least " } else { "" };
        let (lockouts, logins) = (counted(lockouts, "lockout"), counted(logins, "successful login"));
        format!("It would have prevented {bound}{lockouts}, and rejected {bound}{logins}.")
    }

    /// Returns the limits of the counts, and the advice that applies.
    pub fn remarks(&self) -> Vec<String> {
        let PreviewCounts { preventable_lockouts, rejected_logins, estimated_rejected_logins, unjudged_binds, .. } =
            self.total;
        let remark = |count: u64, noun, text: &str| (count > 0).then(|| text.replace("{}", &counted(count, noun)));
        let advice = |threshold| {
            format!(
                "Raise the lockout threshold from {threshold} to at least 5 before you enable soft lockout. Otherwise, an \
                 old password and a typo can keep a user out."
            )
        };
        let blocks =
            "The preview cannot predict blocks. A user whose lockout is prevented can still be throttled or blocked.";
        let again = "A login resets the failure count, so the preview sees only the first rejection. Soft lockout could \
                     reject that user again until the failures expire.";
        let estimates = "The figure for {} is an estimate, because the directory had counted failures that soft lockout \
                         would have withheld.";
        let unjudged =
            "The preview could not judge {}, because of shadow mode, a bypass, or an account that it could not read.";
        [
            self.since.as_ref().map(|since| format!("The preview has run only since {}.", safe(since))),
            self.low_threshold.map(advice),
            (rejected_logins > Some(0)).then(|| again.to_owned()),
            remark(estimated_rejected_logins.unwrap_or(0), "login", estimates),
            (preventable_lockouts > Some(0)).then(|| blocks.to_owned()),
            remark(unjudged_binds, "bind", unjudged),
            remark(
                self.unnamed_accounts,
                "user",
                "The list omits {} from before a restart, because names are not saved.",
            ),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}
