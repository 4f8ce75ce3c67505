//! What the recent health checks have seen at one address.
//!
//! Errors and timeouts are judged by the latest checks. Missing entries are judged by the *last answered view*: the
//! last answer that the server gave to each request of the check. That way, no timeout can make an empty replica look
//! healthy.

use bindproxy_core::time::ProcessTick;

use super::comparison::Symptom;
use super::degradation::Degradation;
use super::view::{ServiceAccountView, View};

#[derive(Debug)]
pub(super) struct LastChecks {
    pub(super) latest: Check,
    pub(super) previous: Option<Check>,
    /// When the latest check began.
    pub(super) at: ProcessTick,
    /// The start of the last check that saw different entries than the latest check. The entries changed after that
    /// time.
    pub(super) changed_after: ProcessTick,
}

#[derive(Debug)]
pub(super) struct Check {
    pub(super) seen: View,
    /// The last answer that the server gave to each request, in this check or an earlier one.
    pub(super) answered: View,
    /// True if the anonymous answers have changed since the service account last got one, as they do after a rebuild.
    is_service_account_outdated: bool,
}

/// The health check results of one address, with which other addresses are compared.
#[derive(Debug)]
pub struct ComparedViews {
    /// What the latest check has seen, or `None` if that check is too old.
    pub latest: Option<View>,
    pub answered: View,
    /// When the last successful check of the address began.
    pub checked: ProcessTick,
}

impl LastChecks {
    pub(super) fn after(before: Option<Self>, seen: View, at: ProcessTick) -> Self {
        let Some(before) = before else {
            let latest = Check { answered: seen.clone(), seen, is_service_account_outdated: false };
            return Self { latest, previous: None, at, changed_after: ProcessTick(0) };
        };
        let answered = seen.completed_by(&before.latest.answered);
        let is_service_account_outdated = seen.service_account == ServiceAccountView::Unanswered
            && (before.latest.is_service_account_outdated || answered.anonymous != before.latest.answered.anonymous);
        let changed_after =
            if before.latest.answered.has_same_entries(&answered) { before.changed_after } else { before.at };
        Self {
            latest: Check { seen, answered, is_service_account_outdated },
            previous: Some(before.latest),
            at,
            changed_after,
        }
    }

    /// Returns true if `holds` is true for the results of both of the last two checks.
    pub(super) fn both(&self, holds: fn(&View) -> bool) -> bool {
        holds(&self.latest.seen) && self.previous.as_ref().is_some_and(|previous| holds(&previous.seen))
    }
}

impl Check {
    /// Returns true if one of the `others` that still responds has shown a `contextCSN` that this server lacks.
    pub(super) fn lacks_context_csn_of(&self, others: &[&ComparedViews]) -> bool {
        let responding: Vec<&View> = others.iter().filter(|it| it.latest.is_some()).map(|it| &it.answered).collect();
        let symptoms = self.answered.symptoms(&responding, true);
        symptoms.iter().any(|it| it.diagnosis.degradation == Degradation::Incomplete && !it.is_partial)
    }

    /// Returns what is wrong with the server, missing entries first.
    ///
    /// The earlier answers of the `others` count only against a server that `has_lacked_entries` already. Otherwise, a
    /// change of the access rules would take the last working server out of use while another one stalls.
    pub(super) fn symptoms(
        &self,
        others: &[&ComparedViews],
        has_lacked_entries: bool,
        hides_entries: bool,
    ) -> Vec<Symptom> {
        let latest: Vec<&View> = others.iter().filter_map(|other| other.latest.as_ref()).collect();
        let mut symptoms = if has_lacked_entries {
            self.symptoms_beside_all_answers(others, hides_entries)
        } else {
            self.answered.symptoms(&latest, hides_entries)
        };
        symptoms.retain(|symptom| symptom.diagnosis.degradation.lacks_entries());
        let faults = self.seen.symptoms(&latest, hides_entries).into_iter();
        symptoms.extend(
            faults.filter(|symptom| self.is_service_account_outdated || !symptom.diagnosis.degradation.lacks_entries()),
        );
        symptoms
    }

    /// Until the service account has read this server, also compare with what the service account sees at the `others`.
    /// Otherwise, an empty replica that is down would become healthy when the other servers stop showing their entries
    /// to anonymous clients.
    fn symptoms_beside_all_answers(&self, others: &[&ComparedViews], hides_entries: bool) -> Vec<Symptom> {
        let mut views: Vec<View> = others.iter().map(|other| other.answered.clone()).collect();
        if matches!(self.answered.service_account, ServiceAccountView::Unknown | ServiceAccountView::Unanswered) {
            let seen_by_service_account = others.iter().filter_map(|other| other.answered.as_service_account());
            views.extend(seen_by_service_account.map(|bases| View { anonymous: bases.clone(), ..View::default() }));
        }
        self.answered.symptoms(&Vec::from_iter(&views), hides_entries)
    }
}
