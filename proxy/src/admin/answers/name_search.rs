//! The outcome of a search for a name. It ensures that a failed search is never reported as "no such person".

use bindproxy_core::account::invisible::InvisibleLogins;
use bindproxy_core::account::suffixes;
use bindproxy_help_desk::api::{Explanation, Finding};
use bindproxy_status::UnprotectedReason;

use super::directory_lookup::{DirectoryLookup, Matches};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NameSearch {
    /// A directory has looked at all accounts, and lets the proxy read them.
    Complete,
    /// No search is possible: `directory` is not set, or the accounts are hidden from the service account.
    Impossible,
    /// The search has failed or was cut short, for this reason.
    Failed(String),
}

impl NameSearch {
    pub(super) fn of(lookup: &DirectoryLookup, answer: &Result<Matches, String>) -> Self {
        match answer {
            Ok(Matches { cut_by: Some(limit), .. }) => Self::Failed(limit.to_string()),
            Ok(found) if found.directory.readable.is_ok() => Self::Complete,
            Err(problem) if lookup.targets.service_account.is_some() => Self::Failed(problem.clone()),
            Ok(_) | Err(_) => Self::Impossible,
        }
    }

    /// Downgrades a search that found no entry if accounts like `name` are hidden, because the empty result then proves
    /// nothing.
    pub(super) fn unless_hidden(self, lookup: &DirectoryLookup, name: &str) -> Self {
        let Some(service_account) = lookup.targets.service_account.as_ref().filter(|_| self == Self::Complete) else {
            return self;
        };
        let has_gap =
            lookup.targets.iter().any(|it| service_account.invisible_logins(&it.name, InvisibleLogins::is_gap));
        let mut directories = lookup.targets.iter().filter_map(|it| service_account.directory(&it.name));
        let is_in_hidden_base =
            directories.any(|it| it.bases_without_accounts.iter().any(|base| suffixes::is_within(name, base)));
        if is_in_hidden_base {
            Self::Failed("its base DN shows no account to the service account".to_owned())
        } else if has_gap {
            Self::Failed(UnprotectedReason::InvisibleAccounts.to_string())
        } else {
            self
        }
    }

    /// Returns the sentence about a failed search.
    pub(super) fn failure(&self) -> Option<String> {
        let Self::Failed(problem) = self else { return None };
        Some(format!("The search for this name may have missed the account: {problem}."))
    }

    /// Puts the notice of a failed search before the help desk's other steps, because those may be about another user.
    pub(super) fn added_to(&self, mut explanation: Explanation) -> Explanation {
        if let Some(failure) = self.failure()
            && explanation.finding != Finding::DirectoryDown
        {
            explanation.next_steps.insert(0, format!("Notify the directory administrators. {failure}"));
        }
        explanation
    }
}
