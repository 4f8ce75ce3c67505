//! The connections of a pool leave paged searches unfinished for a while.

use bindproxy_tests::pool;

use super::fixture::{self, as_directly, assert_all_have, pages_in_turn, pool_of};

#[test]
fn paged_searches_work_when_each_connection_reads_a_page_in_turn() {
    let pages = as_directly(&fixture::settings(), "", |slapd, front| {
        let mut pool = pool_of(slapd, front, "application", 10);
        [pages_in_turn(&mut pool, 4, 1), pages_in_turn(&mut pool, 4, 3)].concat()
    });
    assert_all_have(&pages, 4);
}

#[test]
fn paged_searches_work_when_each_anonymous_connection_reads_a_page_in_turn() {
    let pages = as_directly(&fixture::settings(), "", |_, front| {
        let mut pool = pool::anonymous(front, 10);
        [pages_in_turn(&mut pool, 4, 1), pages_in_turn(&mut pool, 4, 3)].concat()
    });
    assert_all_have(&pages, 4);
}

mod slow {
    use std::thread;
    use std::time::Duration;

    use super::*;

    /// Simulates a user who looks at the first page of results for a while, as other users run the same search.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_paged_search_survives_a_pause_of_32_seconds() {
        let pages = as_directly(&fixture::settings(), "", |slapd, front| {
            let (mut readers, mut others) = (Vec::new(), Vec::new());
            for mut pool in [pool_of(slapd, front, "application", 10), pool::anonymous(front, 10)] {
                readers.extend(pool.drain(..2).map(|connection| (connection, Vec::new())));
                others.extend(pool);
            }
            let mut next_pages = || -> Vec<_> {
                readers
                    .iter_mut()
                    .map(|(reader, cookie)| pool::page(reader, &fixture::list(), 10, cookie, &[]))
                    .collect()
            };
            let first = next_pages();
            thread::sleep(Duration::from_secs(32));
            [first, pages_in_turn(&mut others, 10, 1), next_pages()].concat()
        });
        assert_all_have(&pages, 10);
    }
}
