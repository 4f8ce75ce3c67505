//! Decides what the health checks show about the data of each address, by itself and beside the others.

use super::checks::{Check, Checks};
use super::degradation::{Degradation, Diagnosis};
use super::rules::{Data, Preference};
use super::view::View;

/// An address that a health check has reached.
pub(super) struct Checked<'a> {
    pub(super) checks: &'a Checks,
    pub(super) preference: Preference,
    pub(super) is_standby: bool,
    /// No server is compared with one that DNS no longer lists. After a move from OpenLDAP to 389 DS, the new servers
    /// would otherwise count as incomplete for as long as the old ones have clients.
    pub(super) is_listed: bool,
    /// False if its latest check is too old to show that an error is unusual.
    pub(super) is_present: bool,
}

#[derive(Default)]
pub(super) struct Findings {
    pub(super) lack: Option<(Data, Diagnosis)>,
    pub(super) fault: Option<Diagnosis>,
    /// True if the latest check has met a fault, even if that is not confirmed yet.
    pub(super) has_new_fault: bool,
    pub(super) remark: Option<Diagnosis>,
}

/// Returns the findings for each address.
///
/// It takes two checks in a row with a symptom. Otherwise a single `busy` from a primary under load would send all new
/// clients to the standby. One check without a symptom makes the server healthy again.
pub(super) fn findings(all: &[Option<Checked<'_>>]) -> Vec<Findings> {
    let of = |index: usize, own: &Checked<'_>| {
        let listed = all.iter().enumerate().filter(|(other, _)| *other != index);
        let others: Vec<_> = listed.filter_map(|(_, other)| other.as_ref().filter(|it| it.is_listed)).collect();
        let Checks { latest, previous, .. } = own.checks;
        let (lack, fault) = own.symptoms(latest, &others, all);
        let has_new_fault = fault.is_some();
        if lack.is_none() && fault.is_none() {
            return Findings { remark: own.remark(&others), ..Findings::default() };
        }
        match previous.as_ref().map(|check| own.symptoms(check, &others, all)) {
            None | Some((None, None)) => Findings { has_new_fault, ..Findings::default() },
            // A server that is empty anyway must not rank worse for a single error.
            Some((_, None)) if lack.is_some() => Findings { lack, has_new_fault, ..Findings::default() },
            Some(_) => Findings { lack, fault, has_new_fault, remark: None },
        }
    };
    all.iter().enumerate().map(|(index, own)| own.as_ref().map(|own| of(index, own)).unwrap_or_default()).collect()
}

impl Checked<'_> {
    fn symptoms(
        &self,
        check: &Check,
        others: &[&Self],
        all: &[Option<Self>],
    ) -> (Option<(Data, Diagnosis)>, Option<Diagnosis>) {
        let lack = match (self.rebuild(&check.answered, all), self.lack(&check.answered, others, all)) {
            // Beside a failing server, it must not get clients sooner because it has also lost its base entry.
            (Some((Data::Emptied, _)), lack @ Some((Data::LacksAccount, _))) => lack,
            (rebuild, lack) => rebuild.or(lack),
        };
        (lack, check.seen.fault(&check.answered, &latest_of(others), check.seen.has_configured_bases))
    }

    fn rebuild(&self, view: &View, all: &[Option<Self>]) -> Option<(Data, Diagnosis)> {
        let has_accepted_since = |other: &Self| {
            other.checks.last_login > self.checks.account_missing_since
                && other.checks.latest.answered.as_service_account().is_some()
        };
        self.checks.rebuild(view, view.lacks_service_account() && all.iter().flatten().any(has_accepted_since))
    }

    /// Returns the most that the server lacks beside one of the `others`. Their last answers count even if they are
    /// gone, so that an outage does not make an empty server look complete.
    fn lack(&self, view: &View, others: &[&Self], all: &[Option<Self>]) -> Option<(Data, Diagnosis)> {
        // If this server has had the service account, its rejection is a loss or a changed password.
        let without_account;
        let view = if self.checks.may_have_lost_account(view) {
            without_account = View { service_account: Default::default(), ..view.clone() };
            &without_account
        } else {
            view
        };
        let beside = |other: &&Self| {
            let found = view.lack_beside(&other.checks.latest.answered, view.has_configured_bases)?;
            let data = match (found.degradation, &found.base) {
                (Degradation::Incomplete, _) => Data::Partial,
                (_, None) => Data::LacksAccount,
                (_, Some(_)) if !self.is_standby && self.preference.is_before(other.preference) => return None,
                (_, Some(_)) => Data::Denies,
            };
            other.rebuild(&other.checks.latest.answered, all).is_none().then_some((data, found))
        };
        others.iter().filter_map(beside).max_by_key(|(data, _)| *data)
    }

    fn remark(&self, others: &[&Self]) -> Option<Diagnosis> {
        let Check { seen, answered } = &self.checks.latest;
        let lack = others.iter().find_map(|other| answered.lack_beside(&other.checks.latest.answered, true));
        lack.or_else(|| seen.fault(answered, &latest_of(others), true))
    }
}

fn latest_of<'a>(others: &[&Checked<'a>]) -> Vec<&'a View> {
    others.iter().filter(|it| it.is_present).map(|it| &it.checks.latest.seen).collect()
}
