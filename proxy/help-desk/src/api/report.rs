//! The answer to `/api/v1/report`.

use serde::{Deserialize, Serialize};

use super::offenders::Offenders;
use super::preview::SoftLockoutPreview;

/// The answer to `/api/v1/report`: the failed binds of the last days, and the devices to fix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The number of days that were asked for. The last one is today.
    pub days: u32,
    /// The time at which counting began, if that was after the start of the first requested day (RFC 3339, UTC). In a
    /// cluster, the time since which all members that answered have counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted_since: Option<String>,
    /// True if the counts of lockouts, and of correct passwords that shadow mode would have rejected, are only lower
    /// bounds. That happens if a table was full, or not all members share their counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_least: bool,
    pub total: DayReport,
    /// One entry for each day on which something was counted, the oldest first.
    pub by_day: Vec<DayReport>,
    /// The comparison of shadow mode's decisions with the directory's answers. Missing if no listener is in shadow
    /// mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shadow: Option<ShadowReport>,
    /// Missing unless the cache is enforced with `directory` and without `softLockout`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub soft_lockout_preview: Option<SoftLockoutPreview>,
    /// The devices that sent incorrect passwords on these days. Each device's counts start at its first bind.
    pub devices: Offenders,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DayReport {
    /// The date in UTC, as in `2026-12-22`. Empty for the total.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub day: String,
    /// Failed binds that did not reach the directory.
    pub refused: u64,
    /// The part of `refused` whose password may be right. Missing if there is none.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[serde(rename = "heldBack")]
    pub throttled: u64,
    /// Failed binds that the directory refused.
    pub forwarded: u64,
    /// Lockouts that did not happen because of the cache. Missing if the directory's lockout policy is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockouts_prevented: Option<u64>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// What `Enforce` would have done with the binds of the listeners in shadow mode.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ShadowReport {
    pub listeners: Vec<String>,
    /// The start of shadow mode, if it was after counting began (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// All failed binds.
    pub failed: u64,
    /// The failed binds that would not have reached the directory.
    pub avoidable: u64,
    /// Right passwords that would have been refused. Must be 0 before you switch to `Enforce`.
    pub right_passwords: u64,
    /// True if `softLockout` is configured. Shadow mode does not simulate it, so `Enforce` may reject more.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excludes_soft_lockout: bool,
    /// Missing if the state of accounts or the directory's lockout policy cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockouts: Option<ShadowLockouts>,
}

/// The accounts that the directory locked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ShadowLockouts {
    pub total: u64,
    /// The lockouts that `Enforce` would have prevented.
    pub preventable: u64,
}
