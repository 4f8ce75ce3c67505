//! One connection of a pool reads far more than `sharing.maxBacklogBytes`, while the others go on searching.

use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use bindproxy_tests::crowd;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::pool::{self, Answer, SUCCESS};
use bindproxy_tests::slapd::{self, ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};

use super::fixture::{self, SAME_CREDENTIALS, list};

const POOL: usize = 12;
const PHOTOS: usize = 1_000;

fn with_photos() -> &'static Slapd {
    static SHARED: OnceLock<Slapd> = OnceLock::new();
    let start = || Slapd::start(&Settings { entries: slapd::listed_people(PHOTOS, 20_000), ..Settings::default() });
    SHARED.get_or_init(start)
}

#[derive(Clone, Copy)]
enum Reader {
    Fast,
    /// Starts reading only after a second. Ten times during the read, it pauses until every other connection has
    /// completed a search.
    Slow,
}

fn read(pool: &mut [Connection], place: usize, reader: Reader, count: usize) -> Vec<Answer> {
    let (before, rest) = pool.split_at_mut(place);
    let (connection, after) = rest.split_first_mut().unwrap();
    let mut answers = Vec::new();
    let mut others_search = || {
        let others = before.iter_mut().chain(&mut *after);
        answers.extend(others.map(|other| pool::ask(other, &crowd::read(SUFFIX, "o"), &[])));
    };
    let large = match reader {
        Reader::Fast => thread::scope(|scope| {
            scope.spawn(|| (0..10).for_each(|_| others_search()));
            pool::ask(connection, &list(), &[])
        }),
        Reader::Slow => pool::ask_slowly(connection, &list(), &[], |entries| {
            if entries == 0 {
                thread::sleep(Duration::from_secs(1));
            }
            if entries % (count / 10) == 0 {
                others_search();
            }
        }),
    };
    [vec![large, pool::who_am_i(connection)], answers].concat()
}

/// A session shares only directory connections that are not older than itself, so the first and the last connection of
/// an application's pool behave differently. Both are tested.
fn photos_are_read_whole(policy: &str, open: fn(&Endpoint) -> Vec<Connection>) {
    let slapd = with_photos();
    let readers = [(0, Reader::Slow), (POOL - 1, Reader::Fast), (POOL - 2, Reader::Slow), (1, Reader::Fast)];
    let proxy = fixture::proxy(&slapd.endpoint(), policy);
    let client = |front: Endpoint| {
        let mut pool = open(&front);
        readers.iter().flat_map(|&(place, reader)| read(&mut pool, place, reader, PHOTOS)).collect()
    };
    let answers = pool::assert_same(|| client(slapd.endpoint()), || client(proxy.endpoint()));
    assert!(answers.iter().all(|answer| answer.end == SUCCESS), "{answers:?}");
    assert_eq!(answers.iter().filter(|answer| answer.entries == PHOTOS).count(), readers.len());
}

fn logged_in(front: &Endpoint) -> Vec<Connection> {
    pool::logged_in(front, ADMIN, ADMIN_PASSWORD, POOL)
}

fn anonymous(front: &Endpoint) -> Vec<Connection> {
    pool::anonymous(front, POOL)
}

#[test]
fn a_client_receives_all_of_a_large_search_result_with_photos() {
    photos_are_read_whole("", logged_in);
}

mod slow {
    use super::*;

    const SMALL_ENTRIES: usize = 50_000;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_slow_reader_gets_all_of_fifty_thousand_small_entries() {
        let settings = Settings { entries: slapd::listed_people(SMALL_ENTRIES, 200), ..Settings::default() };
        let slapd = Slapd::start(&settings);
        let client = |front: Endpoint| read(&mut logged_in(&front), 0, Reader::Slow, SMALL_ENTRIES);
        for policy in ["", SAME_CREDENTIALS] {
            let proxy = fixture::proxy(&slapd.endpoint(), policy);
            let answers = pool::assert_same(|| client(slapd.endpoint()), || client(proxy.endpoint()));
            assert_eq!((answers[0].end, answers[0].entries), (SUCCESS, SMALL_ENTRIES));
        }
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_anonymous_client_reads_a_large_answer_whole() {
        photos_are_read_whole("", anonymous);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_client_on_a_shared_connection_reads_a_large_answer_whole() {
        photos_are_read_whole(SAME_CREDENTIALS, logged_in);
    }
}
