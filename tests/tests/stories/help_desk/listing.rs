//! Compares the list of locked users with the result of the next bind.

use serde_json::Value;

use super::oracle::Bind;

/// What the list of locked users says about one account. `None` if the list says that it may be incomplete.
#[derive(Debug)]
pub(super) struct Listing {
    is_locked: Option<bool>,
    is_blocked: Option<bool>,
    is_throttled: Option<bool>,
    /// True if the account is listed as throttled, and no password is said to work.
    is_kept_out: bool,
}

impl Listing {
    pub(super) fn of(locked: &Value, dn: &str) -> Self {
        let is_own = |row: &Value| row["person"]["dn"].as_str().is_some_and(|it| it.eq_ignore_ascii_case(dn));
        let has = |list: &str, may_lack: bool| {
            let is_listed = locked[list].as_array().is_some_and(|rows| rows.iter().any(is_own));
            (is_listed || !may_lack).then_some(is_listed)
        };
        Self {
            is_locked: has("accounts", locked["truncated"] == true || locked["error"].is_string()),
            is_blocked: has("stopped", locked["unlistedStopped"].is_u64()),
            is_throttled: has("heldBack", locked["moreHeldBack"] == true),
            is_kept_out: (locked["heldBack"].as_array().into_iter().flatten())
                .any(|row| is_own(row) && row["knownGoodWorks"] == false),
        }
    }

    /// The list can know of an account only if one of its binds was throttled, or spent the failure budget.
    pub(super) fn judge_throttling(&self, explained: &Value, was_throttled: bool, gets_in: bool) -> Vec<String> {
        let says_throttled = explained["finding"] == "heldBack"
            && explained["sentence"].as_str().is_some_and(|it| it.contains("throttles every password"));
        let checks = [
            (self.is_kept_out && gets_in, "a user for whom no password is said to work logs in"),
            (self.is_throttled == Some(false) && says_throttled && was_throttled, "the list lacks a throttled account"),
        ];
        checks.into_iter().filter(|(is_false, _)| *is_false).map(|(_, what)| what.to_owned()).collect()
    }

    pub(super) fn judge(&self, bind: &Bind, gets_in: bool, was_blocked: bool) -> Vec<String> {
        let checks = [
            (self.is_locked == Some(true) && gets_in, "a user who is listed as locked out logs in"),
            (self.is_locked == Some(false) && bind.was_locked, "the list lacks a locked account"),
            (self.is_blocked == Some(false) && was_blocked, "the list lacks a blocked account"),
        ];
        checks.into_iter().filter(|(is_false, _)| *is_false).map(|(_, what)| what.to_owned()).collect()
    }
}
