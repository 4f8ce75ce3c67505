//! Anonymous clients that share a few connections to slapd.

use std::thread;
use std::time::Duration;

use bindproxy_tests::ldap::{Connection, Frame};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change, PAGED_RESULTS, Scope};
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::wait::{PATIENCE, Stopwatch};
use bindproxy_tests::{ber, crowd};

fn sharing(slapd: &Slapd, more: &str) -> Proxy {
    let fields = format!("connectTimeoutSeconds: 60, sharing: {{mode: Anonymous, {more}}}");
    Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", &fields).argument("--workers=1").start()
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
    let slapd = Slapd::start(&Settings::default());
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
fn paged_searches_of_anonymous_clients_that_share_connections_return_all_entries() {
    let slapd = Slapd::shared();
    let users: Vec<String> = (0..30).map(|user| format!("page-{user}")).collect();
    users.iter().for_each(|uid| drop(slapd.add_user(uid, "right")));
    let proxy = sharing(slapd, "connections: 1");
    let read_all = || {
        let mut client = proxy.endpoint().connect();
        let (mut found, mut cookie) = (0, Vec::new());
        let search = request::search(PEOPLE, Scope::One, &request::present("uid"), &["uid"], 0);
        loop {
            let page = request::control(PAGED_RESULTS, true, Some(&request::page(7, &cookie)));
            // Send an ordinary search, which can use a shared connection, just before the paged search.
            client.send(&[request::message(1, &entry("page-0")), request::message_with(2, &search, &[page])].concat());
            let mut answers: Vec<Frame> = Vec::new();
            while answers.iter().filter(|answer| answer.is_final()).count() < 2 {
                answers.push(client.frame());
            }
            // Once the client has a dedicated connection, slapd may interleave the answers to both searches.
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
fn idle_anonymous_clients_survive_a_restart_of_the_directory() {
    let mut slapd = Slapd::start(&Settings::default());
    slapd.add_user("survivor", "right");
    let policy = "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1}, sharing: {mode: Anonymous}";
    let proxy =
        Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy).argument("--workers=1").start();
    let mut clients: Vec<Connection> = (0..20).map(|_| proxy.endpoint().connect()).collect();
    let search = |client: &mut Connection| client.try_code(&entry("survivor"));
    clients.iter_mut().for_each(|client| assert_eq!(search(client), Some(0)));
    slapd.stop();
    clients.drain(..10).for_each(|mut client| assert_eq!(client.try_call(&entry("survivor")), []));
    slapd.start_again();
    proxy.wait_for_metric("bindproxy_upstream_up", &[("upstream", "directory")], 1.0);
    clients.iter_mut().for_each(|client| assert_eq!(search(client), Some(0)));
}

/// RFC 2696: the next page must be asked for on the connection of the first.
#[test]
fn a_paged_search_briefly_keeps_its_directory_connection_although_another_client_waits_for_it() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("behind-pages", "right");
    let policy = "maxConnections: 1, connectTimeoutSeconds: 60";
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy).start();
    let mut reader = proxy.endpoint().connect();
    let watch = Stopwatch::start();
    assert!(!crowd::page(&mut reader, SUFFIX, b"").1.is_empty());
    let mut other = proxy.endpoint().connect();
    // Less than the 30 s for which the paging client would keep a connection that no other client needs.
    other.set_patience(PATIENCE);
    assert_eq!(other.bind(&dn, "right"), 0);
    assert!(watch.has_reached(Duration::from_secs(1)), "{:?}", watch.elapsed());
    assert_eq!(slapd.binds(&dn), 1);
}

/// Returns the first client that uses the proxy's only directory connection in shared mode. Later clients then share
/// that connection.
fn first_to_share(proxy: &Proxy) -> Connection {
    let mut clients = [(); 2].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| assert_eq!(crowd::search(client, SUFFIX), 0));
    proxy.wait_for_metric("bindproxy_shared_sessions", &[], 1.0);
    let [_, second] = clients;
    second
}

/// slapd closes a connection after a request that it cannot decode, and with more than 100 waiting requests.
#[test]
fn a_hostile_client_cannot_end_the_connection_of_others() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = sharing(&slapd, "connections: 1, maxInFlight: 90");
    let mut other = first_to_share(&proxy);
    let mut connection_of_other = || {
        assert_eq!(crowd::search(&mut other, PEOPLE), 0);
        let log = slapd.log();
        let search = log.lines().rfind(|line| line.contains(&format!("SRCH base=\"{PEOPLE}"))).unwrap();
        search.split(' ').find(|word| word.starts_with("conn=")).unwrap().to_owned()
    };
    let before = connection_of_other();

    let parts = ber::sequence(&[&ber::element(0x80, b"a"), &ber::element(0x81, b"b"), &ber::element(0x82, b"c")]);
    let substrings = ber::constructed(0xA4, &[&ber::octets("cn"), &parts]);
    let not = ber::constructed(0xA2, &[&request::present("sn")]);
    let filter = ber::constructed(0xA0, &[&request::equals("uid", "a"), &not, &substrings]);
    let search = request::search("o=a", Scope::Base, &filter, &["cn"], 0);
    let mut searches = Vec::new();
    for place in 2..search.len() {
        for octet in [0, 0xFF, search[place] + 1, search[place] ^ 0x20] {
            let mut damaged = search.clone();
            damaged[place] = octet;
            searches.push(damaged);
        }
    }
    // A client whose directory connection is lost may have to wait until the proxy next probes the server, so send many
    // searches at once.
    for some in searches.chunks(80) {
        thread::scope(|scope| {
            for damaged in some {
                let mut hostile = proxy.endpoint().connect();
                hostile.call(&crowd::read(SUFFIX, "o"));
                scope.spawn(move || hostile.try_call(damaged));
            }
        });
        assert_eq!(connection_of_other(), before);
    }
    assert!(slapd.logged(" DISCONNECT ") > 0);

    let mut hostile = proxy.endpoint().connect();
    let pair = [request::message(1, &crowd::read(SUFFIX, "o")), request::message(2, &request::abandon(1))].concat();
    hostile.send(&[pair.repeat(2_000), request::message(3, &crowd::read(SUFFIX, "o"))].concat());
    while hostile.frame().message_id() != 3 {}
    assert_eq!(connection_of_other(), before);
}

/// The rest of an answer may be on its way when the client abandons the search.
#[test]
fn an_abandoned_search_does_not_disturb_the_next() {
    let slapd = Slapd::shared();
    for number in 0..8 {
        let long = slapd.add_user(&format!("abandoned-{number}"), "right");
        slapd.modify(
            &long,
            &[(Change::Add, "description", &[&vec![b'x'; 100_000]]), (Change::Add, "title", &[b"long"])],
        );
    }
    let proxy = sharing(slapd, "connections: 1");
    let mut client = first_to_share(&proxy);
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
