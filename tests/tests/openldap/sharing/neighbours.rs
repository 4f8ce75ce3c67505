//! One client does something unusual, and the other clients of the same account are unaffected.

use std::time::Duration;

use bindproxy_tests::crowd::{self, eager_proxy};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

#[test]
fn a_persistent_search_works_alongside_100_clients_that_share_connections() {
    let slapd = Slapd::start(&Settings { provides_sync: true, ..Settings::default() });
    let dn = slapd.add_user("mail", "right");
    let proxy = eager_proxy(&slapd.endpoint(), 2);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 100);
    let scratch = Scratch::new("sync");
    let mut ldapsearch = crowd::ldapsearch(&proxy.endpoint(), &dn, "right", PEOPLE);
    let follower = Process::start("ldapsearch", ldapsearch.args(["-E", "!sync=rp"]), &scratch.join("log"));
    for title in ["first", "second", "third"] {
        slapd.modify(&dn, &[(Change::Replace, "title", &[title.as_bytes()])]);
        wait::until_true("the change", PATIENCE, || follower.log().contains(&format!("title: {title}")));
        clients.iter_mut().for_each(|client| assert_eq!(crowd::search(client, &dn), 0));
    }
}

#[test]
fn a_client_cannot_take_the_last_connection_that_its_accounts_sessions_share_for_itself() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("shared-controls", "right");
    let proxy = eager_proxy(&slapd.endpoint(), 2);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 4);
    let unusual = |client: &mut Connection| {
        client.call_with(&crowd::read(&dn, "cn"), &[request::control("1.2.3", false, None)]).pop().unwrap()
    };
    assert_eq!(unusual(&mut clients[0]).code(), 0);
    let mut refused = clients.remove(1);
    refused.send(&request::message_with(9, &crowd::read(&dn, "cn"), &[request::control("1.2.3", false, None)]));
    assert_eq!(refused.frames_to_end(), []);
    wait::until_true("the cause in the log", PATIENCE, || proxy.log().contains("needs a connection of its own"));
    assert_eq!(unusual(&mut crowd::log_in(&proxy.endpoint(), &dn, "right")).code(), 0);
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));
}

mod slow {
    use super::*;

    /// Returns a directory with 50 MB of user entries, an account, and the search for all those entries.
    fn fifty_megabytes() -> (Slapd, String, Vec<u8>) {
        let text = "x".repeat(20_000);
        let entry =
            |number| format!("dn: uid={number},{PEOPLE}\nobjectClass: account\nuid: {number}\ndescription: {text}\n\n");
        let slapd = Slapd::start(&Settings { entries: (0..2_500).map(entry).collect(), ..Settings::default() });
        let dn = slapd.add_user("mail", "right");
        let everything = request::search(PEOPLE, request::Scope::One, &request::present("description"), &[], 0);
        (slapd, dn, request::message(9, &everything))
    }

    fn entries_before_result(client: &mut Connection) -> usize {
        std::iter::repeat_with(|| client.frame()).take_while(|frame| !frame.is_final()).count()
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_client_that_does_not_read_is_cut_off_only_if_others_need_its_connection() {
        let (slapd, dn, everything) = fifty_megabytes();
        let cut_off = |proxy: &Proxy| proxy.metric("bindproxy_shared_backlog_closed_total", &[]);
        for connections in [1, 2] {
            let proxy = eager_proxy(&slapd.endpoint(), connections);
            let mut clients = crowd::sharing(&proxy, &dn, "right", 12);
            let (mut slow, mut neighbour) = (clients.remove(0), clients.remove(0));
            let memory = proxy.process().resident_bytes();
            let searches = slapd.logged("SRCH base=\"ou=people");
            slow.send(&everything);
            wait::until_true("the search", PATIENCE, || slapd.logged("SRCH base=\"ou=people") > searches);
            if connections == 1 {
                wait::until_true("the client to be cut off", PATIENCE, || {
                    assert_eq!(crowd::search(&mut neighbour, &dn), 0);
                    cut_off(&proxy) == 1.0
                });
            } else {
                // Keep searching for longer than a client with a full backlog of unread answers may keep other clients
                // waiting.
                let watch = Stopwatch::start();
                while !watch.has_reached(Duration::from_secs(4)) {
                    assert_eq!(crowd::search(&mut neighbour, &dn), 0);
                    std::thread::sleep(Duration::from_millis(20));
                }
            }
            (0..100).for_each(|_| assert_eq!(crowd::search(&mut neighbour, &dn), 0));
            let grown = proxy.process().resident_bytes().saturating_sub(memory);
            assert!(grown < 32 << 20, "{grown} bytes");
            if connections == 1 {
                let frames = slow.frames_to_end();
                assert!(frames.len() < 2_500 && frames.iter().all(|frame| !frame.is_final()), "{:?}", frames.last());
                assert!(proxy.log().contains("raise upstreamPolicy.sharing.maxBacklogBytes"));
            } else {
                assert_eq!((entries_before_result(&mut slow), cut_off(&proxy)), (2_500, 0.0));
            }
        }
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn large_searches_of_anonymous_clients_do_not_wait_for_each_other() {
        let (slapd, dn, everything) = fifty_megabytes();
        let proxy = Configuration::in_front_of(&slapd.endpoint()).argument("--workers=1").start();
        let mut clients: Vec<Connection> = (0..10).map(|_| proxy.endpoint().connect()).collect();
        clients.iter_mut().for_each(|client| assert_eq!(crowd::search(client, &dn), 0));
        assert!(proxy.metric("bindproxy_shared_sessions", &[]) > 0.0);
        clients[6..].iter_mut().for_each(|client| client.send(&everything));
        // Read each client's results only after those of the clients before it have ended.
        clients[6..].iter_mut().for_each(|client| assert_eq!(entries_before_result(client), 2_500));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_unfinished_paged_search_gives_way_to_another_after_thirty_seconds() {
        let slapd = Slapd::shared();
        let dn = slapd.add_user("forgets-pages", "right");
        let proxy = eager_proxy(&slapd.endpoint(), 1);
        let mut clients = crowd::sharing(&proxy, &dn, "right", 2);
        let watch = Stopwatch::start();
        let (_, forgotten) = crowd::page(&mut clients[0], SUFFIX, b"");
        // The test client would time out before the first paged search gives way, so sleep for most of that time.
        std::thread::sleep(Duration::from_secs(26));
        let (_, cookie) = crowd::page(&mut clients[1], SUFFIX, b"");
        assert!(watch.elapsed() >= Duration::from_millis(29_900) && !cookie.is_empty(), "{:?}", watch.elapsed());
        crowd::assert_page_is_cut_off(&mut clients[0], SUFFIX, &forgotten);
        assert_eq!(crowd::page(&mut clients[1], SUFFIX, &cookie).0.code(), 0);
    }
}
