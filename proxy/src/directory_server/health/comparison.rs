//! Decides whether a server that answers can log people in, by comparing what it shows with what the others show.
//!
//! Many directories hide their entries from anonymous clients, and answer `noSuchObject` exactly as an empty replica
//! does. If that alone made a server degraded, all servers of such a site would be. So an entry that is reported as
//! missing counts only if another server shows it.

use super::degradation::{Degradation, Diagnosis};
use super::view::{BaseAnswer, Bases, BindAnswer, ServiceAccountView, View, answer_for};

/// Something that is wrong with a server.
#[derive(Debug)]
pub(super) struct Symptom {
    pub(super) diagnosis: Diagnosis,
    /// True if another suffix of the server works, so that this one matters only to the clients that use it.
    pub(super) is_partial: bool,
}

impl From<Degradation> for Symptom {
    fn from(degradation: Degradation) -> Self {
        Self { diagnosis: degradation.into(), is_partial: false }
    }
}

impl View {
    /// Returns why this server cannot replace the `working` ones. A symptom that they share is normal for the site, and
    /// does not count.
    pub fn obstacle_to_replacing(&self, working: &[&Self]) -> Option<Diagnosis> {
        let usual: Vec<Symptom> = working.iter().flat_map(|view| view.symptoms(&[], false)).collect();
        let mut symptoms = self.symptoms(working, false).into_iter().filter(|symptom| !symptom.is_partial);
        symptoms.find(|own| usual.iter().all(|it| it.diagnosis != own.diagnosis)).map(|symptom| symptom.diagnosis)
    }

    /// Returns what is wrong with this server. `others` are the current health check results of the other servers.
    /// `hides_entries` is true if logins have shown that this server has the entries that it reports as missing.
    ///
    /// Only answers to the same identity are compared. The service account sees more than an anonymous client, so a
    /// server that was read anonymously would look empty compared with one that was read as the service account.
    pub(super) fn symptoms(&self, others: &[&Self], hides_entries: bool) -> Vec<Symptom> {
        if self.is_unsynchronized {
            return vec![Degradation::NotSynchronized.into()];
        }
        let mut as_service_account = others.iter().filter_map(|other| other.as_service_account());
        let mut symptoms = match &self.service_account {
            ServiceAccountView::LoggedIn(own) => self.symptoms_of_bases(own, as_service_account, hides_entries),
            // If every server rejects the service account, the configuration is wrong and no server is to blame.
            ServiceAccountView::Missing if !hides_entries && as_service_account.next().is_some() => {
                vec![Degradation::Empty.into()]
            }
            ServiceAccountView::Missing | ServiceAccountView::Unknown | ServiceAccountView::Unanswered => {
                self.symptoms_of_bases(&self.anonymous, others.iter().map(|other| &other.anonymous), hides_entries)
            }
        };
        let bind_answer = self.bind_answer.and_then(|answer| match answer {
            BindAnswer::Checked => None,
            BindAnswer::Fails(degradation) => Some(degradation),
            BindAnswer::Errs(degradation) => others.iter().any(|other| other.checks_binds(self)).then_some(degradation),
        });
        symptoms.extend(bind_answer.map(Symptom::from));
        symptoms
    }

    /// Returns true if this server gives a normal answer to the health check's test bind. That shows that the error
    /// which the server `beside` gives is not usual for this directory.
    ///
    /// This server must have no fewer entries than `beside`. An empty replica rejects the invented name with a plain
    /// 49, whatever the directory normally does, and would make the populated server look like the broken one.
    fn checks_binds(&self, beside: &Self) -> bool {
        self.bind_answer == Some(BindAnswer::Checked) && !beside.has_more_than(self)
    }

    fn symptoms_of_bases<'a>(
        &self,
        own: &Bases,
        others: impl Iterator<Item = &'a Bases> + Clone,
        hides_entries: bool,
    ) -> Vec<Symptom> {
        let works = |answer: BaseAnswer| {
            answer.proves_entry() || answer == BaseAnswer::Unknown || (answer == BaseAnswer::Missing && hides_entries)
        };
        let is_any_working = own.iter().any(|(_, answer)| works(*answer));
        let (mut found, mut has_healthy_base) = (Vec::new(), false);
        for (base, answer) in own {
            let mut elsewhere = others.clone().filter_map(|other| answer_for(other, base));
            let works_elsewhere = elsewhere.clone().any(BaseAnswer::proves_entry);
            // A suffix that fails at every server while another one works, such as a database that only refers
            // elsewhere, is normal for the site. It counts only if it works at another server, or if nothing works
            // here.
            let degradation = match *answer {
                BaseAnswer::Fails(code) => (works_elsewhere || !is_any_working).then_some(Degradation::BaseFails(code)),
                BaseAnswer::Unanswered(limit) => {
                    (works_elsewhere || !is_any_working).then_some(Degradation::BaseUnanswered(limit))
                }
                BaseAnswer::Errs(code) => works_elsewhere.then_some(Degradation::BaseFails(code)),
                BaseAnswer::Dropped => works_elsewhere.then_some(Degradation::Disconnects),
                BaseAnswer::Missing => (works_elsewhere && !hides_entries).then_some(Degradation::Empty),
                BaseAnswer::Unsynchronized => {
                    elsewhere.any(|it| it == BaseAnswer::Synchronized).then_some(Degradation::Incomplete)
                }
                BaseAnswer::Synchronized
                | BaseAnswer::Entry
                | BaseAnswer::CsnUnanswered
                | BaseAnswer::Forbidden
                | BaseAnswer::Unknown => None,
            };
            // A suffix that every server reports as missing is most likely hidden, and may well be the one that holds
            // the users. So it counts as working. Otherwise an unused empty database on the same server would take the
            // whole server out of use.
            has_healthy_base |= degradation.is_none() && (works(*answer) || *answer == BaseAnswer::Missing);
            found.extend(degradation.map(|degradation| Diagnosis { degradation, base: Some(base.clone()) }));
        }
        let is_partial = has_healthy_base && !self.has_configured_bases;
        found.into_iter().map(|diagnosis| Symptom { diagnosis, is_partial }).collect()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::BaseAnswer::{
        Dropped, Entry, Errs, Fails, Forbidden, Missing, Synchronized, Unanswered, Unknown, Unsynchronized,
    };
    use super::Degradation::{BaseFails, BaseUnanswered, Empty, Incomplete};
    use super::*;

    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);

    impl View {
        fn degradation(&self, others: &[&Self]) -> Option<Degradation> {
            self.symptoms(others, false).first().map(|symptom| symptom.diagnosis.degradation)
        }
    }

    fn bases(answers: &[BaseAnswer]) -> Bases {
        answers.iter().enumerate().map(|(number, answer)| (format!("dc={number}"), *answer)).collect()
    }

    pub(in crate::directory_server::health) fn view(answers: &[BaseAnswer]) -> View {
        View { anonymous: bases(answers), ..View::default() }
    }

    #[test]
    fn a_failed_base_entry_search_degrades_a_server_if_it_works_elsewhere_or_all_base_searches_fail() {
        let table: [(&[BaseAnswer], &[BaseAnswer], Option<Degradation>); 19] = [
            (&[Dropped], &[Entry], Some(Degradation::Disconnects)),
            (&[Dropped], &[Dropped], None),
            (&[Errs(1)], &[Entry], Some(BaseFails(1))),
            (&[Errs(1)], &[Errs(1)], None),
            (&[Missing], &[Entry], Some(Empty)),
            (&[Missing], &[Forbidden], Some(Empty)),
            (&[Missing], &[Missing], None),
            (&[Missing], &[Unknown], None),
            (&[Unsynchronized], &[Synchronized], Some(Incomplete)),
            (&[Entry], &[Synchronized], None),
            (&[Forbidden], &[Synchronized], None),
            (&[Unknown], &[Synchronized], None),
            (&[Fails(10)], &[], Some(BaseFails(10))),
            (&[Unanswered(TIMEOUT)], &[Unknown], Some(BaseUnanswered(TIMEOUT))),
            (&[Missing, Entry], &[Missing, Entry], None),
            (&[Missing, Missing], &[Missing, Entry], Some(Empty)),
            (&[Fails(52), Entry], &[Fails(52), Entry], None),
            (&[Fails(52), Entry], &[Entry, Entry], Some(BaseFails(52))),
            (&[], &[Entry], None),
        ];
        for (own, other, expected) in table {
            assert_eq!(view(own).degradation(&[&view(other)]), expected, "{own:?} beside {other:?}");
        }
    }

    #[test]
    fn one_failing_suffix_degrades_a_server_only_partly_if_another_works_and_no_base_dns_are_configured() {
        let is_partial = |own: View, hides_entries| {
            let symptoms = own.symptoms(&[&view(&[Synchronized, Synchronized])], hides_entries);
            symptoms.iter().map(|symptom| symptom.is_partial).collect::<Vec<_>>()
        };
        assert_eq!(is_partial(view(&[Entry, Missing]), false), [true]);
        assert_eq!(is_partial(View { has_configured_bases: true, ..view(&[Entry, Missing]) }, false), [false]);
        assert_eq!(is_partial(view(&[Unsynchronized, Missing]), false), [false, false]);
        assert_eq!(is_partial(view(&[Missing, Fails(52)]), true), [true]);
        assert!(view(&[Missing, Missing]).symptoms(&[&view(&[Missing, Entry])], false)[0].is_partial);
    }

    #[test]
    fn an_error_for_the_health_check_bind_degrades_a_server_only_if_a_nonempty_server_answers_it_normally() {
        let binding = |base, code: Option<u32>| View { bind_answer: code.map(BindAnswer::of), ..view(&[base]) };
        let others = [(Entry, Some(49)), (Entry, Some(53)), (Entry, None), (Missing, Some(49))];
        let found = others.map(|(base, code)| binding(Entry, Some(53)).degradation(&[&binding(base, code)]));
        assert_eq!(found, [Some(Degradation::BindsFail(53)), None, None, None]);
        assert_eq!(binding(Entry, Some(52)).degradation(&[]), Some(Degradation::BindsFail(52)));
    }

    #[test]
    fn servers_are_compared_only_by_their_answers_to_the_same_bind_identity() {
        let reading =
            |answer| View { service_account: ServiceAccountView::LoggedIn(bases(&[answer])), ..view(&[Missing]) };
        let lacking = View { service_account: ServiceAccountView::Missing, ..view(&[Entry]) };
        assert_eq!(view(&[Missing]).degradation(&[&reading(Entry)]), None);
        assert_eq!(reading(Unsynchronized).degradation(&[&view(&[Synchronized])]), None);
        assert_eq!(reading(Unsynchronized).degradation(&[&reading(Synchronized)]), Some(Incomplete));
        assert_eq!(lacking.degradation(&[&reading(Missing)]), Some(Empty));
        assert_eq!(lacking.degradation(&[&lacking]), None);
        assert!(reading(Missing).has_more_than(&lacking));
    }

    #[test]
    fn a_health_check_detects_new_entries_when_the_base_entry_or_its_context_csn_appears() {
        let gains = |before, now| view(&[now]).has_more_than(&view(&[before]));
        let promoted = View { is_unsynchronized: true, ..View::default() };
        assert_eq!(promoted.degradation(&[]), Some(Degradation::NotSynchronized));
        assert!(promoted.may_be_incomplete() && View::default().has_more_than(&promoted));
        assert!(gains(Missing, Entry) && gains(Missing, Forbidden) && gains(Entry, Synchronized));
        assert!(
            !gains(Entry, Missing) && !gains(Forbidden, Entry) && !gains(Fails(52), Entry) && !gains(Missing, Unknown)
        );
    }
}
