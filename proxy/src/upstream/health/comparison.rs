//! Decides whether a server that answers can log people in, by what it shows and what the others show.
//!
//! A server that hides an entry answers like one that lacks it. So only a difference between servers counts.

use super::sickness::Sickness;
use super::view::{BaseAnswer, Bases, BindAnswer, ReaderView, View, answer_for};

impl View {
    /// `others` are the views of the other servers at this moment.
    #[must_use]
    pub fn sickness(&self, others: &[&Self]) -> Option<Sickness> {
        if self.is_unsynchronized {
            return Some(Sickness::NotSynchronized);
        }
        let mut as_reader = others.iter().filter_map(|other| other.as_reader());
        let of_entries = match &self.reader {
            ReaderView::LoggedIn(own) => sickness_of_bases(own, as_reader),
            ReaderView::Missing if as_reader.next().is_some() => Some(Sickness::Empty),
            ReaderView::Missing | ReaderView::Unknown => {
                sickness_of_bases(&self.anonymous, others.iter().map(|other| &other.anonymous))
            }
        };
        of_entries.or_else(|| match self.of_binds? {
            BindAnswer::Checked => None,
            BindAnswer::Fails(sickness) => Some(sickness),
            BindAnswer::Errs(sickness) => others.iter().any(|other| other.checks_binds(self)).then_some(sickness),
        })
    }

    /// An empty server refuses an unknown name as a good one does.
    fn checks_binds(&self, beside: &Self) -> bool {
        self.of_binds == Some(BindAnswer::Checked) && !beside.has_more_than(self)
    }
}

fn sickness_of_bases<'a>(own: &Bases, others: impl Iterator<Item = &'a Bases> + Clone) -> Option<Sickness> {
    let has_working_base = own.iter().any(|(_, answer)| answer.proves_entry() || *answer == BaseAnswer::Unknown);
    own.iter().find_map(|(base, answer)| {
        let mut elsewhere = others.clone().filter_map(|other| answer_for(other, base));
        // A server may list a base that nobody uses.
        let is_needed = !has_working_base || elsewhere.clone().any(BaseAnswer::proves_entry);
        match *answer {
            BaseAnswer::Fails(code) => is_needed.then_some(Sickness::BaseFails(code)),
            BaseAnswer::Errs(code) => elsewhere.any(BaseAnswer::proves_entry).then_some(Sickness::BaseFails(code)),
            BaseAnswer::Dropped => elsewhere.any(BaseAnswer::proves_entry).then_some(Sickness::Disconnects),
            BaseAnswer::Unanswered => is_needed.then_some(Sickness::BaseUnanswered),
            BaseAnswer::Missing => elsewhere.any(BaseAnswer::proves_entry).then_some(Sickness::Empty),
            BaseAnswer::Unsynchronized => {
                elsewhere.any(|it| it == BaseAnswer::Synchronized).then_some(Sickness::Incomplete)
            }
            BaseAnswer::Synchronized | BaseAnswer::Entry | BaseAnswer::Forbidden | BaseAnswer::Unknown => None,
        }
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::BaseAnswer::{
        Dropped, Entry, Errs, Fails, Forbidden, Missing, Synchronized, Unanswered, Unknown, Unsynchronized,
    };
    use super::Sickness::{BaseFails, BaseUnanswered, Empty, Incomplete};
    use super::*;

    fn bases(answers: &[BaseAnswer]) -> Bases {
        answers.iter().enumerate().map(|(number, answer)| (format!("dc={number}"), *answer)).collect()
    }

    pub(in crate::upstream::health) fn view(answers: &[BaseAnswer]) -> View {
        View { anonymous: bases(answers), ..View::default() }
    }

    #[test]
    fn a_server_is_judged_beside_another() {
        let table: [(&[BaseAnswer], &[BaseAnswer], Option<Sickness>); 19] = [
            (&[Dropped], &[Entry], Some(Sickness::Disconnects)),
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
            (&[Unanswered], &[Unknown], Some(BaseUnanswered)),
            (&[Missing, Entry], &[Missing, Entry], None),
            (&[Missing, Missing], &[Missing, Entry], Some(Empty)),
            (&[Fails(52), Entry], &[Fails(52), Entry], None),
            (&[Fails(52), Entry], &[Entry, Entry], Some(BaseFails(52))),
            (&[], &[Entry], None),
        ];
        for (own, other, expected) in table {
            assert_eq!(view(own).sickness(&[&view(other)]), expected, "{own:?} beside {other:?}");
        }
    }

    #[test]
    fn an_error_for_a_bind_counts_only_beside_a_filled_server_that_checks_it() {
        let binding = |base, code: Option<u32>| View { of_binds: code.map(BindAnswer::of), ..view(&[base]) };
        let others = [(Entry, Some(49)), (Entry, Some(53)), (Entry, None), (Missing, Some(49))];
        let found = others.map(|(base, code)| binding(Entry, Some(53)).sickness(&[&binding(base, code)]));
        assert_eq!(found, [Some(Sickness::BindsFail(53)), None, None, None]);
        assert_eq!(binding(Entry, Some(52)).sickness(&[]), Some(Sickness::BindsFail(52)));
    }

    #[test]
    fn only_the_answers_to_the_same_identity_are_compared() {
        let reading = |answer| View { reader: ReaderView::LoggedIn(bases(&[answer])), ..view(&[Missing]) };
        let lacking = View { reader: ReaderView::Missing, ..view(&[Entry]) };
        assert_eq!(view(&[Missing]).sickness(&[&reading(Entry)]), None);
        assert_eq!(reading(Unsynchronized).sickness(&[&view(&[Synchronized])]), None);
        assert_eq!(reading(Unsynchronized).sickness(&[&reading(Synchronized)]), Some(Incomplete));
        assert_eq!(lacking.sickness(&[&reading(Missing)]), Some(Empty));
        assert_eq!(lacking.sickness(&[&lacking]), None);
        assert!(reading(Missing).has_more_than(&lacking));
    }

    #[test]
    fn a_server_has_more_when_its_base_entry_or_the_end_of_its_copy_appears() {
        let gains = |before, now| view(&[now]).has_more_than(&view(&[before]));
        let promoted = View { is_unsynchronized: true, ..View::default() };
        assert_eq!(promoted.sickness(&[]), Some(Sickness::NotSynchronized));
        assert!(promoted.may_get_more() && View::default().has_more_than(&promoted));
        assert!(gains(Missing, Entry) && gains(Missing, Forbidden) && gains(Entry, Synchronized));
        assert!(
            !gains(Entry, Missing) && !gains(Forbidden, Entry) && !gains(Fails(52), Entry) && !gains(Missing, Unknown)
        );
    }
}
