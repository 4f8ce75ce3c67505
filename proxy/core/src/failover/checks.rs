//! What the health checks have seen at one address, and what it has lost since earlier ones.
//!
//! Errors and timeouts are judged by the latest checks. Missing entries are judged by the last answer that the server
//! gave to each request of the check. That way, no timeout can make an empty replica look healthy.

use std::sync::Arc;

use super::comparison::shortfall;
use super::degradation::{Degradation, Diagnosis};
use super::rules::Data;
use super::view::{BaseAnswer, Bases, ServiceAccountView, View};
use crate::time::ProcessTick;

#[derive(Debug)]
pub(super) struct Checks {
    pub(super) latest: Check,
    pub(super) previous: Option<Check>,
    /// When the latest check began.
    pub(super) at: ProcessTick,
    /// The start of the last check that saw other entries than the latest. The entries changed after that time.
    pub(super) changed_after: ProcessTick,
    /// The start of the first check that saw the same entries as the latest.
    pub(super) changed_at: ProcessTick,
    /// The start of the last check in which the service account logged in, and of the first that missed it.
    pub(super) last_login: ProcessTick,
    pub(super) account_missing_since: ProcessTick,
    baseline: Baseline,
}

#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) seen: View,
    /// The last answer that the server gave to each request, in this check or an earlier one.
    pub(super) answered: Arc<View>,
}

/// The most that the server has shown.
#[derive(Debug, Default)]
struct Baseline {
    anonymous: Bases,
    /// `None` if it has never accepted the service account.
    service_account: Option<Bases>,
    credentials: Option<u64>,
}

/// Something that a server has shown before, and now lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    Account,
    OfServiceAccount(Vec<Diagnosis>),
    Anonymous(Vec<Diagnosis>),
}

impl Checks {
    /// Adds a check. If it `is_decisive`, it counts as two.
    pub(super) fn after(before: Option<Self>, seen: View, at: ProcessTick, is_decisive: bool) -> Self {
        let mut checks = match before {
            None => Self {
                latest: Check { answered: Arc::new(seen.clone()), seen },
                previous: None,
                at,
                changed_after: ProcessTick(0),
                changed_at: at,
                last_login: ProcessTick(0),
                account_missing_since: at,
                baseline: Baseline::default(),
            },
            Some(before) => {
                let earlier = &before.latest.answered;
                let answered = Arc::new(seen.completed_by(earlier));
                let is_same = earlier.has_same_entries(&answered);
                Self {
                    changed_after: if is_same { before.changed_after } else { before.at },
                    changed_at: if is_same { before.changed_at } else { at },
                    account_missing_since: if earlier.lacks_service_account() {
                        before.account_missing_since
                    } else {
                        at
                    },
                    latest: Check { seen, answered },
                    previous: Some(before.latest),
                    at,
                    ..before
                }
            }
        };
        // Another password or account may not have reached this server yet, or may have fewer rights.
        if let Some(credentials) = checks.latest.seen.credentials
            && checks.baseline.credentials.replace(credentials) != Some(credentials)
        {
            checks.baseline.service_account = None;
        }
        if is_decisive {
            checks.previous = Some(checks.latest.clone());
        }
        if checks.latest.seen.has_new_login {
            checks.last_login = at;
        }
        checks.raise_baseline();
        checks
    }

    fn raise_baseline(&mut self) {
        let view = &self.latest.seen;
        if let Some(bases) = view.as_service_account() {
            raise(self.baseline.service_account.get_or_insert_default(), bases);
            // The service account sees everything, so anonymous clients see less only because of the access rules.
            if !view.has_unanswered_base() && self.loss(view, true).is_none() {
                self.baseline.anonymous.clear();
            }
        }
        raise(&mut self.baseline.anonymous, &self.latest.answered.anonymous);
    }

    /// Returns what the server lacks in `view`, although it had it before. `is_password_correct` is true if a rejection
    /// of the service account cannot be due to a changed password.
    pub(super) fn loss(&self, view: &View, is_password_correct: bool) -> Option<Loss> {
        let lost = |own, before| Some(shortfall(own, before, view.has_configured_bases)).filter(|it| !it.is_empty());
        match (&view.service_account, &self.baseline.service_account) {
            (ServiceAccountView::LoggedIn(own), before) => lost(own, before.as_ref()?).map(Loss::OfServiceAccount),
            (ServiceAccountView::Missing { is_certain }, Some(_)) if *is_certain || is_password_correct => {
                Some(Loss::Account)
            }
            _ => lost(&view.anonymous, &self.baseline.anonymous).map(Loss::Anonymous),
        }
    }

    /// Returns the evidence in `view` that the server is being rebuilt.
    pub(super) fn rebuild(&self, view: &View, is_password_correct: bool) -> Option<(Data, Diagnosis)> {
        if view.is_unsynchronized {
            return Some((Data::Rebuilding, Degradation::NotSynchronized.into()));
        }
        let (data, found) = match self.loss(view, is_password_correct)? {
            // A password that is changed one server at a time looks the same, and must not close the port.
            Loss::Account if self.loss(view, false).is_none() => (Data::Emptied, vec![Degradation::Empty.into()]),
            Loss::Account => (Data::Rebuilding, vec![Degradation::Empty.into()]),
            Loss::OfServiceAccount(found) => (Data::Rebuilding, found),
            Loss::Anonymous(found) => {
                let is_all = found.iter().all(|it| it.degradation == Degradation::Empty);
                // A server that delays its rejections may not have answered the service account yet.
                let is_pending = view.service_account == ServiceAccountView::Unanswered;
                let lacks_account = (is_pending || view.lacks_service_account()) && self.has_had_account();
                (if is_all && !lacks_account { Data::Emptied } else { Data::Rebuilding }, found)
            }
        };
        Some((data, Diagnosis { is_loss: true, ..found.into_iter().next()? }))
    }

    /// Returns true if the last two checks have each timed out while reading a base entry.
    pub(super) fn has_stalled(&self) -> bool {
        self.latest.seen.has_timeout() && self.previous.as_ref().is_some_and(|it| it.seen.has_timeout())
    }

    pub(super) fn has_had_account(&self) -> bool {
        self.baseline.service_account.is_some()
    }

    pub(super) fn may_have_lost_account(&self, view: &View) -> bool {
        view.lacks_service_account() && self.has_had_account()
    }

    /// Makes what is left after `loss` the new baseline.
    pub(super) fn accept(&mut self, loss: &Loss) {
        let view = &self.latest.answered;
        match loss {
            Loss::Account | Loss::OfServiceAccount(_) => {
                self.baseline.service_account = view.as_service_account().cloned()
            }
            Loss::Anonymous(_) => self.baseline.anonymous = view.anonymous.clone(),
        }
    }

    pub(super) fn reset_baseline(&mut self) {
        self.accept(&Loss::Account);
        self.accept(&Loss::Anonymous(Vec::new()));
    }

    /// Returns true if the server is replicated by OpenLDAP, so that every complete copy has a `contextCSN`.
    pub(super) fn shows_replication(&self) -> bool {
        let Baseline { anonymous, service_account, credentials: _ } = &self.baseline;
        let mut answers = service_account.iter().flatten().chain(anonymous).chain(self.latest.answered.bases());
        answers.any(|(_, it)| matches!(it, BaseAnswer::Synchronized | BaseAnswer::Unsynchronized))
    }
}

fn raise(baseline: &mut Bases, seen: &Bases) {
    for (base, answer) in seen {
        match baseline.iter_mut().find(|(known, _)| known == base) {
            Some((_, best)) if answer.completeness() > best.completeness() => *best = *answer,
            Some(_) => {}
            None => baseline.push((base.clone(), *answer)),
        }
    }
}
