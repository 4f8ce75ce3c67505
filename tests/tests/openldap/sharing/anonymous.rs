//! Anonymous clients that share a few connections to slapd (`upstreamPolicy.sharing`).

use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::{Connection, Frame};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change, PAGED_RESULTS, Scope};
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::wait::Stopwatch;

fn sharing(slapd: &Slapd, more: &str) -> Proxy {
    let fields = format!("sharing: {{mode: Anonymous, {more}}}");
    Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", &fields).start()
}

fn entry(uid: &str) -> Vec<u8> {
    request::search(&Slapd::dn(uid), Scope::Base, &request::present("objectClass"), &["uid"], 0)
}

fn connections(slapd: &Slapd) -> usize {
    slapd.logged(" ACCEPT from ")
}

/// All clients use the same message IDs.
#[test]
fn every_client_gets_its_own_answers() {
    let Some(slapd) = Slapd::start(&Settings::default()) else { return };
    let users: Vec<String> = (0..300).map(|user| format!("shared-{user}")).collect();
    let mut admin = slapd.admin();
    for uid in &users {
        let attributes: [(&str, &[&[u8]]); 4] =
            [("objectClass", &[b"inetOrgPerson"]), ("uid", &[uid.as_bytes()]), ("cn", &[b"c"]), ("sn", &[b"s"])];
        assert_eq!(admin.ask(&request::add(&Slapd::dn(uid), &attributes)).code(), 0);
    }
    let proxy = sharing(&slapd, "");
    let mut clients: Vec<Connection> = users.iter().map(|_| proxy.endpoint().connect()).collect();
    let before = connections(&slapd);
    for _ in 0..10 {
        for (client, uid) in clients.iter_mut().zip(&users) {
            client.send(&request::message(7, &entry(uid)));
        }
        for (client, uid) in clients.iter_mut().zip(&users) {
            let (found, done) = (client.frame(), client.frame());
            assert_eq!((found.message_id(), done.message_id(), done.code()), (7, 7, 0));
            assert_eq!(found.values("uid"), [uid.as_bytes()]);
        }
    }
    let opened = connections(&slapd) - before;
    assert!(opened <= 20, "{opened} connections");
}

/// Cookies of paged searches belong to a connection (RFC 2696).
#[test]
fn paged_searches_are_complete() {
    let Some(slapd) = Slapd::shared() else { return };
    let users: Vec<String> = (0..30).map(|user| format!("page-{user}")).collect();
    users.iter().for_each(|uid| drop(slapd.add_user(uid, "right")));
    let proxy = sharing(slapd, "connections: 1");
    let read_all = || {
        let mut client = proxy.endpoint().connect();
        let (mut found, mut cookie) = (0, Vec::new());
        let search = request::search(PEOPLE, Scope::One, &request::present("uid"), &["uid"], 0);
        loop {
            let page = request::control(PAGED_RESULTS, true, Some(&request::page(7, &cookie)));
            // A search that can be shared comes before the page.
            client.send(&[request::message(1, &entry("page-0")), request::message_with(2, &search, &[page])].concat());
            let mut answers: Vec<Frame> = Vec::new();
            while answers.iter().filter(|answer| answer.is_final()).count() < 2 {
                answers.push(client.frame());
            }
            // On a connection of its own, slapd may answer both at the same time.
            let page: Vec<&Frame> = answers.iter().filter(|answer| answer.message_id() == 2).collect();
            let done = page.last().unwrap();
            assert_eq!(done.code(), 0, "{done:?}");
            found += page.iter().filter(|frame| !frame.values("uid").is_empty()).count();
            cookie = request::cookie(&done.control(PAGED_RESULTS).expect("a cookie"));
            if cookie.is_empty() {
                return found;
            }
        }
    };
    thread::scope(|scope| {
        let clients: Vec<_> = (0..12).map(|_| scope.spawn(read_all)).collect();
        for client in clients {
            assert!(client.join().unwrap() >= users.len());
        }
    });
}

#[test]
fn anonymous_clients_survive_a_restart_of_the_directory() {
    let Some(mut slapd) = Slapd::start(&Settings::default()) else { return };
    slapd.add_user("survivor", "right");
    let proxy = sharing(&slapd, "");
    let mut clients: Vec<Connection> = (0..20).map(|_| proxy.endpoint().connect()).collect();
    let mut codes = |expected: u32| {
        for client in &mut clients {
            assert_eq!(client.call(&entry("survivor")).last().unwrap().code(), expected);
        }
    };
    codes(0);
    slapd.stop();
    codes(52);
    slapd.start_again();
    proxy.wait_for_metric("bindproxy_upstream_up", &[("upstream", "directory")], 1.0);
    codes(0);
}

#[test]
fn a_client_that_does_not_read_is_cut_off() {
    let Some(slapd) = Slapd::shared() else { return };
    let long = slapd.add_user("long-entry", "right");
    slapd.modify(&long, &[(Change::Add, "description", &[&vec![b'x'; 1 << 20]])]);
    slapd.add_user("short-entry", "right");
    let proxy = sharing(slapd, "connections: 1, maxBacklogBytes: 1048576");
    let mut slow = proxy.endpoint().connect();
    let whole = request::search(&long, Scope::Base, &request::present("objectClass"), &["description"], 0);
    for id in 1..=50 {
        slow.send(&request::message(id, &whole));
    }
    let mut others = proxy.endpoint().connect();
    for _ in 0..1_000 {
        let watch = Stopwatch::start();
        assert_eq!(others.call(&entry("short-entry")).last().unwrap().code(), 0);
        assert!(watch.elapsed() < Duration::from_secs(1), "{:?}", watch.elapsed());
    }
    let mut answered = 0;
    while let Ok(Some(frame)) = slow.try_frame() {
        answered += usize::from(frame.is_final());
    }
    assert!(answered < 50, "{answered} answers to a client that did not read");
}

/// The rest of an answer may be on its way when the client abandons the search.
#[test]
fn an_abandoned_search_does_not_disturb_the_next() {
    let Some(slapd) = Slapd::shared() else { return };
    for number in 0..8 {
        let long = slapd.add_user(&format!("abandoned-{number}"), "right");
        slapd.modify(
            &long,
            &[(Change::Add, "description", &[&vec![b'x'; 100_000]]), (Change::Add, "title", &[b"long"])],
        );
    }
    let proxy = sharing(slapd, "connections: 1");
    let mut client = proxy.endpoint().connect();
    let whole = request::search(PEOPLE, Scope::One, &request::equals("title", "long"), &["description"], 0);
    for round in 0..50 {
        let [abandoned, next] = [1, 3].map(|id| round * 10 + id);
        client.send(&request::message(abandoned, &whole));
        thread::sleep(Duration::from_micros(u64::from(round) * 100));
        let both = [request::message(round * 10 + 2, &request::abandon(abandoned)), request::message(next, &whole)];
        client.send(&both.concat());
        let last =
            std::iter::repeat_with(|| client.frame()).find(|frame| frame.message_id() == next && frame.is_final());
        assert_eq!(last.map(|frame| frame.code()), Some(0), "round {round}");
    }
}
