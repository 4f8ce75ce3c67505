//! Says what to do if a password that the proxy refuses is the right one after all.
//!
//! An access rule, or an outage of the password backend, makes the directory reject a correct password as if it were
//! incorrect. That is rare, whereas a phone with an old password is common. So the advice is shown as a step only if
//! there is evidence for it, and otherwise as a note in the details.

use super::cause::Seen;
use super::diagnosis::{Case, Diagnosis};
use super::sentence::FLUSH;
use crate::api::Remedy;

enum Advice {
    Step(String),
    Note(String),
}

impl Diagnosis<'_> {
    pub(super) fn step_for_right_password(&self) -> Option<String> {
        match self.advice_for_right_password()? {
            Advice::Step(step) => Some(step),
            Advice::Note(_) => None,
        }
    }

    /// Returns what to do if a rejected password is correct after all, for cases in which that is unlikely.
    pub fn note(&self) -> Option<String> {
        match self.advice_for_right_password()? {
            Advice::Step(_) => None,
            Advice::Note(note) => Some(note),
        }
    }

    fn advice_for_right_password(&self) -> Option<Advice> {
        match (&self.case, self.refusals.failed) {
            (
                Case::Open(Seen::OldPassword(_))
                | Case::Unknown(_, Seen::OldPassword(_))
                | Case::Throttled { seen: Seen::OldPassword(_), .. },
                Some(remedy),
            ) => Some(self.advice_after_failure(remedy)),
            (Case::Unknown(unknown, _), _) if unknown.lacks_account() => self.advice_without_account(),
            _ => None,
        }
    }

    fn advice_after_failure(&self, remedy: Remedy) -> Advice {
        let is_told = matches!(self.case, Case::Throttled { .. }) && self.refusals.unknown == Some(Remedy::ResetCount);
        let what = if is_told { format!("reset the failure count first. Then {FLUSH}") } else { self.advice(remedy) };
        let text = format!(
            "If the password that failed is correct, for example because the account was temporarily disabled, \
             {what}."
        );
        if self.refusals.has_failed_after_login { Advice::Step(text) } else { Advice::Note(text) }
    }

    /// Without the account's state, the proxy sees neither the end of a lockout nor a password change, and keeps
    /// rejecting the passwords that failed before them. But if Alice has logged in since, she has a password that
    /// works.
    fn advice_without_account(&self) -> Option<Advice> {
        let refused = self.failed.remembered.iter().filter(|password| password.is_still_refused);
        let last_failure_seconds_ago = refused.map(|password| password.age_seconds).min()?;
        let has_logged_in_since = self.failed.last_login.is_some_and(|ago| ago.as_secs() < last_failure_seconds_ago);
        let text =
            format!("If the password is now correct, for example after an unlock or a password change, {FLUSH}.");
        Some(if has_logged_in_since { Advice::Note(text) } else { Advice::Step(text) })
    }
}
