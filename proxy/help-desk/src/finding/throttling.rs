//! Describes which passwords of an account soft lockout throttles, for `explain` and the list of locked users.

use std::time::Duration;

use crate::api::{AccountReport, Person, Refusals, Throttled, ThrottledAccount};
use crate::words::{counted, shortened};

impl ThrottledAccount {
    /// Returns `None` unless soft lockout throttles every unknown password of an account that could otherwise be used.
    /// `last_login` is the time since the last login, if its password is still known-good.
    pub fn of(person: &Person, report: &AccountReport, last_login: Option<Duration>) -> Option<Self> {
        let is_blocked = report.block.as_ref().is_some_and(|block| block.all_sources);
        let is_unusable = report.disabled || report.account_expired || report.password_expired;
        if report.throttled != Some(Throttled::Unproven) || is_unusable || is_blocked {
            return None;
        }
        Some(Self {
            person: person.clone(),
            known_good_works: last_login_passes(report.refusals, last_login),
            sentence: sentence(&shortened(person.name()), Throttled::Unproven, report.refusals, last_login),
        })
    }
}

pub(super) fn last_login_passes(refusals: Refusals, last_login: Option<Duration>) -> bool {
    last_login.is_some() && !refusals.is_last_login_refused
}

pub(super) fn sentence(who: &str, passwords: Throttled, refusals: Refusals, last_login: Option<Duration>) -> String {
    let after = format!("after {}, bindproxy throttles", counted(refusals.spent.into(), "failure"));
    match passwords {
        Throttled::Unproven if last_login_passes(refusals, last_login) => format!(
            "{who} cannot log in with a new password: {after} every password except the one used for the last login."
        ),
        Throttled::Unproven => format!("{who} cannot log in for now: {after} every password to prevent a lockout."),
        Throttled::Repeated => {
            format!("{who} may need two attempts: {after} a new password until it is sent again after a pause.")
        }
    }
}
