//! Decides whether a server that answers can log people in, by what it shows and what the others show. Pure.
//!
//! A server that hides an entry answers like one that lacks it. So only a difference between servers counts.

use std::fmt;

use bindproxy_status::UpstreamReason;

use crate::codec::code;

/// The reason why a server that answers is used only while no other is well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    /// It answers for its base entry with this result code.
    BaseFails(u32),
    BaseUnanswered,
    NotSynchronized,
    Empty,
    Incomplete,
    /// It answers binds below its base with this result code.
    BindsFail(u32),
    BindsUnanswered,
    /// It closes the connection at a bind, or at the read of its base entry.
    Disconnects,
    Distrusted,
}

/// A server's answer to the read of a base entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BaseAnswer {
    /// The entry with a `contextCSN`, which an OpenLDAP replica gets when its first copy is complete.
    Synchronized,
    /// The entry, which is known to have no `contextCSN`.
    Unsynchronized,
    /// The entry, which may have a `contextCSN` that is hidden or that nobody has looked for.
    Entry,
    /// The server has the entry, and may not show it.
    Forbidden,
    Missing,
    /// See [`is_server_fault`].
    Fails(u32),
    /// An internal error. Some servers always answer a stranger so.
    Errs(u32),
    Dropped,
    Unanswered,
    /// A refusal that says nothing about the entry.
    Unknown,
}

/// What the answer to a bind says about its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindAnswer {
    /// It is about the name or the password.
    Checked,
    /// No working server answers so.
    Fails(Sickness),
    /// Some working servers answer every unknown name so.
    Errs(Sickness),
}

/// The answers of one server to one identity, by base in lower case.
pub type Bases = Vec<(String, BaseAnswer)>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ReaderView {
    /// There is no reading account, or its login has shown nothing about this server.
    #[default]
    Unknown,
    /// The server refuses it, and may not have it.
    Missing,
    LoggedIn(Bases),
}

/// What one health check has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// True if a domain controller says so.
    pub is_unsynchronized: bool,
    pub anonymous: Bases,
    pub reader: ReaderView,
    /// What a bind of the proxy's own has shown, if there was one.
    pub of_binds: Option<BindAnswer>,
}

/// Returns true for the results with which a server says that it cannot look an entry up.
#[must_use]
pub fn is_server_fault(code: u32) -> bool {
    matches!(code, code::REFERRAL | code::BUSY | code::UNAVAILABLE)
}

impl BindAnswer {
    pub const UNANSWERED: Self = Self::Fails(Sickness::BindsUnanswered);
    pub const DROPPED: Self = Self::Errs(Sickness::Disconnects);

    #[must_use]
    pub fn of(result: u32) -> Self {
        match result {
            code::SUCCESS | code::INVALID_CREDENTIALS | code::NO_SUCH_OBJECT | code::CONSTRAINT_VIOLATION => {
                Self::Checked
            }
            _ if is_server_fault(result) => Self::Fails(Sickness::BindsFail(result)),
            _ => Self::Errs(Sickness::BindsFail(result)),
        }
    }
}

impl BaseAnswer {
    /// Returns how much of the directory the server has, if the answer tells.
    fn fill(self) -> Option<u8> {
        match self {
            Self::Missing => Some(0),
            Self::Unsynchronized | Self::Entry | Self::Forbidden => Some(1),
            Self::Synchronized => Some(2),
            Self::Fails(_) | Self::Errs(_) | Self::Dropped | Self::Unanswered | Self::Unknown => None,
        }
    }

    fn proves_entry(self) -> bool {
        self.fill() > Some(0)
    }
}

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

    #[must_use]
    pub fn errs_at_binds(&self) -> bool {
        matches!(self.of_binds, Some(BindAnswer::Errs(_)))
    }

    #[must_use]
    pub fn has_same_entries(&self, Self { is_unsynchronized, anonymous, reader, of_binds: _ }: &Self) -> bool {
        (&self.is_unsynchronized, &self.anonymous, &self.reader) == (is_unsynchronized, anonymous, reader)
    }

    /// Returns true if the server shows entries that it did not show `before`.
    #[must_use]
    pub fn has_more_than(&self, before: &Self) -> bool {
        match (&self.reader, &before.reader) {
            (_, _) if before.is_unsynchronized => !self.is_unsynchronized,
            (ReaderView::LoggedIn(_), ReaderView::Missing) => true,
            (ReaderView::LoggedIn(now), ReaderView::LoggedIn(before)) => has_more(now, before),
            (_, _) => has_more(&self.anonymous, &before.anonymous),
        }
    }

    /// Returns true if the server may be waiting for entries.
    #[must_use]
    pub fn may_get_more(&self) -> bool {
        let mut answers = self.as_reader().unwrap_or(&self.anonymous).iter();
        self.is_unsynchronized
            || self.reader == ReaderView::Missing
            || answers.any(|(_, it)| matches!(it, BaseAnswer::Missing | BaseAnswer::Unsynchronized | BaseAnswer::Entry))
    }

    /// Returns true if the directory is replicated by OpenLDAP, so that every complete server has a `contextCSN`.
    #[must_use]
    pub fn shows_replication(&self) -> bool {
        let mut answers = self.as_reader().into_iter().flatten().chain(&self.anonymous);
        answers.any(|(_, it)| matches!(it, BaseAnswer::Synchronized | BaseAnswer::Unsynchronized))
    }

    #[must_use]
    pub fn misses_base(&self) -> bool {
        self.missing_bases().next().is_some()
    }

    pub fn missing_bases(&self) -> impl Iterator<Item = &String> {
        let answers = self.as_reader().unwrap_or(&self.anonymous).iter();
        answers.filter(|(_, answer)| *answer == BaseAnswer::Missing).map(|(base, _)| base)
    }

    fn as_reader(&self) -> Option<&Bases> {
        match &self.reader {
            ReaderView::LoggedIn(bases) => Some(bases),
            ReaderView::Unknown | ReaderView::Missing => None,
        }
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

fn has_more(now: &Bases, before: &Bases) -> bool {
    now.iter().any(|(base, answer)| {
        answer_for(before, base).and_then(BaseAnswer::fill).is_some_and(|it| answer.fill() > Some(it))
    })
}

fn answer_for(bases: &Bases, base: &str) -> Option<BaseAnswer> {
    bases.iter().find_map(|(other, answer)| (other == base).then_some(*answer))
}

impl Sickness {
    #[must_use]
    pub fn lacks_entries(self) -> bool {
        self.reason() == UpstreamReason::EntriesMissing
    }

    #[must_use]
    pub fn reason(self) -> UpstreamReason {
        match self {
            Self::BaseFails(_) | Self::BaseUnanswered | Self::BindsFail(_) | Self::Disconnects => {
                UpstreamReason::DatabaseUnavailable
            }
            Self::NotSynchronized | Self::Empty | Self::Incomplete => UpstreamReason::EntriesMissing,
            Self::BindsUnanswered | Self::Distrusted => UpstreamReason::LoginsFail,
        }
    }
}

impl fmt::Display for Sickness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SAME_RULES: &str = "if it is no new replica, give it the access rules of the others";
        match self {
            Self::BaseFails(code) => write!(f, "the read of its base entry was answered with result {code}"),
            Self::BaseUnanswered => f.write_str("the read of its base entry gets no answer"),
            Self::NotSynchronized => f.write_str("it has not finished its first replication"),
            Self::Empty => {
                write!(f, "it denies the base entry or the reading account that another server has; {SAME_RULES}")
            }
            Self::Incomplete => f.write_str("its base entry lacks the contextCSN that another server shows"),
            Self::BindsFail(code) => write!(f, "binds are answered with result {code}"),
            Self::BindsUnanswered => f.write_str("binds get no answer"),
            Self::Disconnects => f.write_str("it closes the connection instead of answering"),
            Self::Distrusted => f.write_str("it refuses passwords that were right, for many accounts at once"),
        }
    }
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

    pub(in crate::upstream::server) fn view(answers: &[BaseAnswer]) -> View {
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
