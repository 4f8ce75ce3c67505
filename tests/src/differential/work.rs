//! What applications do between their logins: listings, paged searches, virtual list views, large answers and large
//! requests. Does no I/O: the requests are encoded in [`super::searches`].

use proptest::prelude::{Just, Strategy, any};
use proptest::prop_oneof;
use proptest::sample::select;

/// The number of entries that the sorted and paged searches list.
pub const LISTED: u8 = 12;
/// Paged searches that a client can have unfinished at the same time.
pub const PAGED_SEARCHES: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    List,
    Sorted {
        reverse: bool,
        critical: bool,
    },
    /// A new virtual list view, around this position.
    View(u8),
    /// Moves the last virtual list view to another position.
    Scroll(u8),
    /// Starts one of the [`PAGED_SEARCHES`]. An earlier search with the same number stays unfinished.
    FirstPage {
        search: usize,
        size: u8,
        sorted: bool,
    },
    NextPage(usize),
    RemainingPages(usize),
    /// A page of size 0, which ends a paged search.
    NoMorePages(usize),
    /// A search that lists the test entries, with a control that no server knows.
    UnknownControl {
        critical: bool,
    },
    /// A search whose answer is larger than all buffers on its way.
    Photos(Reader),
    /// A request whose size is this percentage of the directory's limit for the client.
    Large(usize),
}

/// How a client reads a large answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    Fast,
    Slow,
    /// The client reads nothing for longer than the proxy waits for a client on a shared upstream connection.
    Stalling,
    /// Hangs up after the first entry.
    Leaving,
}

/// What a client does after it has sent its searches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Then {
    Stays,
    Unbinds,
    HangsUp,
}

impl Work {
    /// Whether a directory may keep state for this request on its connection, other than for plain paging.
    pub fn needs_own_connection(self) -> bool {
        match self {
            Self::Sorted { .. } | Self::View(_) | Self::Scroll(_) | Self::UnknownControl { .. } => true,
            Self::FirstPage { sorted, .. } => sorted,
            Self::List
            | Self::NextPage(_)
            | Self::RemainingPages(_)
            | Self::NoMorePages(_)
            | Self::Photos(_)
            | Self::Large(_) => false,
        }
    }
}

/// Whether `works` begin a paged search that they do not end.
pub fn leave_pages(works: &[Work]) -> bool {
    works.iter().enumerate().any(|(at, work)| {
        let &Work::FirstPage { search, .. } = work else { return false };
        !works[at..].iter().any(|later| [Work::RemainingPages(search), Work::NoMorePages(search)].contains(later))
    })
}

/// Generates requests that are cheap enough for all pooled clients to send at once.
pub fn light() -> impl Strategy<Value = Vec<Work>> {
    use Work::{NextPage, NoMorePages, RemainingPages};
    let position = || 1..=LISTED;
    let first = |search| {
        let sorted = proptest::bool::weighted(0.15);
        (2..=LISTED / 2, sorted).prop_map(move |(size, sorted)| Work::FirstPage { search, size, sorted })
    };
    let nested = |rest: &'static [Work]| (first(0), first(1)).prop_map(move |(a, b)| [&[a, b], rest].concat());
    prop_oneof![
        4 => Just(vec![Work::List]),
        2 => any::<(bool, bool)>().prop_map(|(reverse, critical)| vec![Work::Sorted { reverse, critical }]),
        1 => position().prop_map(|at| vec![Work::View(at)]),
        1 => (position(), position()).prop_map(|(at, to)| vec![Work::View(at), Work::Scroll(to)]),
        1 => position().prop_map(|to| vec![Work::Scroll(to)]),
        3 => first(0).prop_map(|first| vec![first, RemainingPages(0)]),
        1 => first(0).prop_map(|first| vec![first, NoMorePages(0)]),
        3 => first(0).prop_map(|first| vec![first]),
        4 => select(vec![NextPage(0), RemainingPages(0), NoMorePages(0)]).prop_map(|work| vec![work]),
        1 => nested(&[RemainingPages(1), RemainingPages(0)]),
        1 => nested(&[NextPage(0), NextPage(1)]),
        2 => any::<bool>().prop_map(|critical| vec![Work::UnknownControl { critical }]),
    ]
}

pub fn any_work() -> impl Strategy<Value = (Vec<Work>, Then)> {
    let reader = prop_oneof![
        4 => Just(Reader::Fast),
        3 => Just(Reader::Slow),
        1 => Just(Reader::Stalling),
        2 => Just(Reader::Leaving),
    ];
    let works = prop_oneof![
        36 => light(),
        1 => reader.prop_map(|reader| vec![Work::Photos(reader)]),
        1 => select(vec![1, 12, 60, 100]).prop_map(|percent| vec![Work::Large(percent)]),
    ];
    (works, prop_oneof![8 => Just(Then::Stays), 1 => Just(Then::Unbinds), 1 => Just(Then::HangsUp)])
}
