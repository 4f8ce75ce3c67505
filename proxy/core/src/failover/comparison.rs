//! Finds what is wrong with a server, by comparing its answers with its own earlier ones or with those of other servers.
//!
//! Many directories hide their entries from anonymous clients, and answer `noSuchObject` exactly as an empty replica
//! does. So a missing entry counts only if the server has shown it before, or if another server shows it.
//!
//! Many servers also list a database that nobody uses, such as the one that their installation package created. So
//! unless the base DNs are configured, a symptom counts only if no suffix is free of it.

use super::degradation::{Degradation, Diagnosis};
use super::view::{BaseAnswer, Bases, BindAnswer, View, answer_for};

fn at_base(degradation: Degradation, base: &str) -> Diagnosis {
    Diagnosis { base: Some(base.to_owned()), ..degradation.into() }
}

/// Returns the base entries and `contextCSN` values that `reference` shows and `own` lacks, the base entries first.
pub(super) fn shortfall(own: &Bases, reference: &Bases, counts_each: bool) -> Vec<Diagnosis> {
    let mut found = Vec::new();
    for (base, answer) in own {
        match (answer, answer_for(reference, base).filter(|it| it.proves_entry())) {
            (_, None) | (BaseAnswer::Fails(_), _) => {}
            (BaseAnswer::Missing, _) => found.push(at_base(Degradation::Empty, base)),
            (BaseAnswer::Unsynchronized, Some(BaseAnswer::Synchronized)) => {
                found.push(at_base(Degradation::Incomplete, base));
            }
            _ if counts_each => {}
            _ => return Vec::new(),
        }
    }
    found.sort_by_key(|it| it.degradation != Degradation::Empty);
    found
}

impl View {
    /// Returns why this server cannot replace the `working` ones. A symptom that they share is normal for the site, and
    /// does not count.
    pub fn obstacle_to_replacing(&self, working: &[&Self]) -> Option<Diagnosis> {
        let own_symptom = |view: &Self, others: &[&Self]| {
            let unsynchronized = view.is_unsynchronized.then(|| Degradation::NotSynchronized.into());
            unsynchronized.or_else(|| view.fault(view, others, view.has_configured_bases))
        };
        let is_unusual = |found: &Diagnosis| working.iter().all(|it| own_symptom(it, &[]).as_ref() != Some(found));
        let lack = || working.iter().find_map(|other| self.lack_beside(other, self.has_configured_bases));
        own_symptom(self, working).filter(is_unusual).or_else(lack)
    }

    /// Returns the answers of `other` to the identity with which this server was read. The service account sees more
    /// than an anonymous client, so a server that was read anonymously would look empty compared with its answers.
    fn comparable<'v>(&self, other: &'v Self) -> Option<&'v Bases> {
        if self.as_service_account().is_some() { other.as_service_account() } else { Some(&other.anonymous) }
    }

    /// Returns what `other` shows, and this server does not.
    pub(super) fn lack_beside(&self, other: &Self, counts_each: bool) -> Option<Diagnosis> {
        if self.lacks_service_account() && other.as_service_account().is_some() {
            return Some(Degradation::Empty.into());
        }
        shortfall(self.bases(), self.comparable(other)?, counts_each).into_iter().next()
    }

    /// Returns the error or timeout that a check has met. `answered` has the server's last real answers, and `others`
    /// the latest checks of the other servers.
    pub(super) fn fault(&self, answered: &Self, others: &[&Self], counts_each: bool) -> Option<Diagnosis> {
        let is_any_working = self.bases().iter().any(|(_, answer)| match answer {
            // At a server that shows nothing, a suffix that is reported as missing is most likely hidden.
            BaseAnswer::Missing => !answered.shows_base(),
            _ => !answer.is_fault(),
        });
        // A suffix that is reported as missing may also be the one in use, so failover must at least help the other.
        let has_missing = self.bases().iter().any(|(_, answer)| *answer == BaseAnswer::Missing);
        let may_work = is_any_working || (has_missing && !others.is_empty());
        let of_base = self.bases().iter().find_map(|(base, answer)| {
            let mut elsewhere = others.iter().filter_map(|other| answer_for(self.comparable(other)?, base));
            let (degradation, needs_comparison) = match *answer {
                _ if is_any_working && !counts_each => return None,
                // A suffix that fails at every server while another works, such as one that only refers elsewhere, is
                // normal for the site.
                BaseAnswer::Fails(code) => (Degradation::BaseFails(code), may_work),
                BaseAnswer::Unanswered(limit) => (Degradation::BaseUnanswered(limit), may_work),
                BaseAnswer::Errs(code) => (Degradation::BaseFails(code), true),
                BaseAnswer::Dropped => (Degradation::Disconnects, true),
                _ => return None,
            };
            (!needs_comparison || elsewhere.any(BaseAnswer::proves_entry)).then(|| at_base(degradation, base))
        });
        // An empty replica rejects the invented name with a plain 49, whatever the directory normally does, and would
        // make the populated server look like the broken one.
        let checks_binds = |other: &&Self| {
            other.bind_answer == Some(BindAnswer::Checked) && !(other.denies_something() && self.has_more_than(other))
        };
        of_base.or_else(|| match self.bind_answer? {
            BindAnswer::Checked => None,
            BindAnswer::Fails(degradation) => Some(degradation.into()),
            BindAnswer::Errs(degradation) => others.iter().any(checks_binds).then(|| degradation.into()),
        })
    }
}
