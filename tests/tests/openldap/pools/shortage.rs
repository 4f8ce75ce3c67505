//! More clients stay connected than `sharing.aboveConnections`. Some of them share connections, and the others are
//! unaffected.

use std::collections::HashSet;

use bindproxy_tests::crowd;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::pool::{self, Answer};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};

use super::fixture::{self, PEOPLE_LISTED, assert_all_have, pages_in_turn, pool_of};

const ABOVE_40: &str = "sharing: {aboveConnections: 40}";
const BEGINNING: &str = "clients begin to share connections";

fn is_sharing(proxy: &Proxy) -> f64 {
    proxy.metric("bindproxy_upstream_sharing", &[("upstream", "directory")])
}

fn sort_and_page(pool: &mut [Connection]) -> Vec<Answer> {
    let sorted: Vec<Answer> = pool.iter_mut().map(fixture::sorted).collect();
    assert_all_have(&sorted, PEOPLE_LISTED);
    [sorted, pages_in_turn(pool, 10, PEOPLE_LISTED / 10)].concat()
}

fn assert_sorts_and_pages_as_directly(slapd: &Slapd, pool: &mut [Connection]) {
    let mut direct: Vec<Connection> = pool.iter().map(|_| slapd.admin()).collect();
    pool::assert_same(|| sort_and_page(&mut direct), || sort_and_page(pool));
}

/// Returns, for each client, slapd's number for the connection on which that client's search arrives.
fn connections_of(slapd: &Slapd, label: &str, clients: &mut [Connection]) -> Vec<String> {
    let bases: Vec<String> = (0..clients.len()).map(|number| Slapd::dn(&format!("{label}-{number}"))).collect();
    clients.iter_mut().zip(&bases).for_each(|(client, base)| assert_eq!(crowd::search(client, base), 32));
    let log = slapd.log();
    let connection = |base| {
        let search = format!("SRCH base=\"{base}\"");
        let line = log.lines().find(|line| line.contains(&search)).unwrap();
        line.split(' ').find(|word| word.starts_with("conn=")).unwrap().to_owned()
    };
    bases.iter().map(connection).collect()
}

fn wait_until_about_40_are_open(slapd: &Slapd) {
    wait::until_true("at most 44 open connections", PATIENCE, || slapd.connections().open <= 44);
}

#[test]
fn only_the_account_with_the_most_clients_shares_connections_and_only_as_far_as_needed() {
    let slapd = Slapd::start(&fixture::settings());
    let proxy = fixture::proxy(&slapd.endpoint(), ABOVE_40);
    let mut small = pool_of(&slapd, &proxy.endpoint(), "small", 10);
    let before = connections_of(&slapd, "before", &mut small);
    assert_eq!((is_sharing(&proxy), proxy.log().matches(BEGINNING).count()), (0.0, 0));

    let mut large = pool_of(&slapd, &proxy.endpoint(), "large", 100);
    wait_until_about_40_are_open(&slapd);
    let used: HashSet<String> = connections_of(&slapd, "large", &mut large).into_iter().collect();
    assert!((15..=34).contains(&used.len()), "the large group uses {} connections", used.len());
    assert_eq!((is_sharing(&proxy), proxy.log().matches(BEGINNING).count()), (1.0, 1));
    assert_eq!(connections_of(&slapd, "after", &mut small), before);
    assert_sorts_and_pages_as_directly(&slapd, &mut small);

    drop(large);
    wait::until_true("the end of sharing", PATIENCE, || is_sharing(&proxy) == 0.0);
}

/// The sessions that have run a paged search are opened in between the others, so the test cannot pass merely because
/// of their age.
#[test]
fn a_session_that_has_run_a_paged_search_is_the_last_to_be_moved_to_a_shared_connection() {
    let slapd = Slapd::start(&fixture::settings());
    let proxy = fixture::proxy(&slapd.endpoint(), ABOVE_40);
    let front = proxy.endpoint();
    let (mut paged, mut plain) = (Vec::new(), Vec::new());
    for (number, connection) in pool_of(&slapd, &front, "application", 36).into_iter().enumerate() {
        if number % 5 == 0 { paged.push(connection) } else { plain.push(connection) }
    }
    assert_all_have(&pages_in_turn(&mut paged, 10, PEOPLE_LISTED / 10), 10);
    let before = connections_of(&slapd, "before", &mut paged);

    let person = |number| crowd::log_in(&front, &slapd.add_user(&format!("person-{number}"), "right"), "right");
    let _people = pool::rested((0..20).map(person).collect());
    wait_until_about_40_are_open(&slapd);
    let used = connections_of(&slapd, "plain", &mut plain);
    assert!(before.iter().all(|connection| !used.contains(connection)), "{before:?} and {used:?}");
    assert_eq!(connections_of(&slapd, "after", &mut paged), before);
    assert_sorts_and_pages_as_directly(&slapd, &mut paged);
}

mod slow {
    use bindproxy_tests::request;

    use super::*;

    const DEFAULT_MAX_CONNECTIONS: isize = 1_000;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn five_thousand_clients_of_one_account_do_not_disturb_the_connection_pools_of_other_applications() {
        let slapd = Slapd::start(&fixture::settings());
        let proxy = fixture::proxy(&slapd.endpoint(), "");
        let front = proxy.endpoint();
        let mut earlier = pool_of(&slapd, &front, "earlier", 10);
        let dn = slapd.add_user("mail", "right");
        let mut clients: Vec<Connection> = (0..5_000).map(|_| crowd::log_in(&front, &dn, "right")).collect();
        let mut later = pool_of(&slapd, &front, "later", 10);

        let who = request::message(9, &request::extended(request::WHO_AM_I, None));
        clients.iter_mut().for_each(|client| client.send(&who));
        for client in &mut clients {
            assert_eq!(client.frame().extended_value(), Some(format!("dn:{dn}").as_bytes()));
        }
        let connections = slapd.connections();
        println!("{connections:?}");
        assert!(connections.peak <= DEFAULT_MAX_CONNECTIONS);
        assert_sorts_and_pages_as_directly(&slapd, &mut earlier);
        assert_sorts_and_pages_as_directly(&slapd, &mut later);
        assert_eq!((is_sharing(&proxy), proxy.log().matches(BEGINNING).count()), (1.0, 1));
    }
}
