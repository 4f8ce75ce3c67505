//! News of the search cache that wait for the cluster's thread.

use crate::search_cache::news::{Change, News};

/// Beyond this, answers are dropped and changes are merged into one.
const MOST_NEWS: usize = 256;

#[derive(Default)]
pub(super) struct UntoldSearches(Vec<News>);

impl UntoldSearches {
    /// Adds news. Returns true for the first since [`Self::take`], for which the thread must be woken.
    pub(super) fn push(&mut self, news: News) -> bool {
        match (self.0.get_mut(MOST_NEWS - 1), news) {
            (None, news) => self.0.push(news),
            (Some(_), News::Answered(_)) => {}
            (Some(News::Changed(last)), News::Changed(change)) => {
                *last = Change::of_everything(last.until.max(change.until));
            }
            (Some(last @ News::Answered(_)), change @ News::Changed(_)) => *last = change,
        }
        self.0.len() == 1
    }

    pub(super) fn take(&mut self) -> Vec<News> {
        std::mem::take(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Tick;
    use crate::search_cache::news::{Reach, TermsId};

    #[test]
    fn a_change_that_finds_no_room_is_not_lost() {
        let mut untold = UntoldSearches::default();
        for until in (1..=1_000).chain([7]) {
            let change = Change { terms: TermsId(1), reach: Reach::Written(1), until: Tick(until) };
            assert_eq!(untold.push(News::Changed(change)), until == 1);
        }
        assert_eq!(untold.take()[MOST_NEWS - 1..], [News::Changed(Change::of_everything(Tick(1_000)))]);
    }
}
