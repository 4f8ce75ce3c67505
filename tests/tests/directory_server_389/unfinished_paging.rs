//! 389 DS closes a connection when the time limit of an unfinished paged search on it has passed, even after a new bind.

use std::thread;
use std::time::Duration;

use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::pool::{self, End, SUCCESS};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::{ber, crowd};

const TIME_LIMIT_SECONDS: i32 = 2;
const READ: &[u8] = b"(targetattr=\"ou || objectClass\")(version 3.0; acl \"list\"; allow (read, search) \
                      userdn=\"ldap:///anyone\";)";

/// Adds an entry with three entries below it that everybody may read, and returns its DN.
pub(crate) fn add_list(server: &dyn TestDirectory, name: &str) -> String {
    let base = format!("ou={name},dc=example,dc=org");
    let mut admin = server.admin();
    let unit: (&str, &[&[u8]]) = ("objectClass", &[b"organizationalUnit"]);
    assert_eq!(admin.ask(&request::add(&base, &[unit, ("aci", &[READ])])).code(), 0);
    for number in 0..3 {
        assert_eq!(admin.ask(&request::add(&format!("ou={number},{base}"), &[unit])).code(), 0);
    }
    base
}

/// With one worker thread, each client gets the directory connection that the previous client released.
fn proxy(server: &DirectoryServer389, sharing: &str) -> Proxy {
    let policy = format!("sharing: {{{sharing}}}");
    Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", &policy).argument("--workers=1").start()
}

fn read_the_first_page(connection: &mut Connection, base: &str) {
    let (scope, aliases, size_limit) = (ber::integer(10, Scope::One as i32), ber::integer(10, 0), ber::integer(2, 0));
    let (time_limit, filter) = (ber::integer(2, TIME_LIMIT_SECONDS), request::present("objectClass"));
    let (base, types_only, attributes) = (ber::octets(base), ber::boolean(false), ber::sequence(&[]));
    let search =
        ber::constructed(0x63, &[&base, &scope, &aliases, &size_limit, &time_limit, &types_only, &filter, &attributes]);
    let mut cookie = Vec::new();
    let page = pool::page(connection, &search, 1, &mut cookie, &[]);
    assert_eq!((page.end, page.entries, cookie.is_empty()), (SUCCESS, 1, false));
}

/// Lets the clients search until the time limit of the unfinished paged search has long passed.
fn go_on_searching(clients: &mut [Connection], base: &str) -> Vec<End> {
    let mut ends = Vec::new();
    for _ in 0..TIME_LIMIT_SECONDS + 3 {
        thread::sleep(Duration::from_secs(1));
        ends.extend(clients.iter_mut().map(|client| pool::ask(client, &crowd::read(base, "ou"), &[]).end));
    }
    ends
}

fn the_next_clients_stay_connected(name: &str, sharing: &str, logs_in: bool) {
    let server = DirectoryServer389::shared();
    let base = add_list(server, name);
    let [reader, other] = ["reader", "other"].map(|role| server.add_user(&format!("{name}-{role}"), "right"));
    let proxy = proxy(server, sharing);
    let client = |front: Endpoint| {
        let mut connection = if logs_in { crowd::log_in(&front, &reader, "right") } else { front.connect() };
        read_the_first_page(&mut connection, &base);
        pool::unbind(connection);
        go_on_searching(&mut [(); 2].map(|()| crowd::log_in(&front, &other, "right")), &base)
    };
    let ends = pool::assert_same(|| client(server.endpoint()), || client(proxy.endpoint()));
    assert!(ends.iter().all(|&end| end == SUCCESS), "{ends:?}");
}

#[test]
fn an_unfinished_paged_search_does_not_disconnect_later_clients_by_default() {
    the_next_clients_stay_connected("unfinished-default", "", true);
}

#[test]
fn an_unfinished_paged_search_does_not_disconnect_later_clients_without_connection_sharing() {
    the_next_clients_stay_connected("unfinished-off", "mode: Off", true);
}

#[test]
fn an_unfinished_anonymous_paged_search_does_not_disconnect_later_clients() {
    the_next_clients_stay_connected("unfinished-anonymous", "", false);
}

fn the_others_keep_the_shared_connection(name: &str, then: fn(Connection) -> Option<Connection>) {
    let server = DirectoryServer389::shared();
    let base = add_list(server, name);
    let dn = server.add_user(name, "right");
    let proxy = proxy(server, "mode: SameCredentials");
    let mut clients = crowd::sharing(&proxy, &dn, "right", 12);
    let mut reader = clients.remove(10);
    read_the_first_page(&mut reader, &base);
    let _reader = then(reader);
    let ends = go_on_searching(&mut clients, &base);
    assert!(ends.iter().all(|&end| end == SUCCESS), "{ends:?}");

    let log = server.log();
    let search = log.lines().find(|line| line.contains(&format!("SRCH base=\"{base}\" scope=1"))).unwrap();
    let connection = search.split_inclusive(' ').find(|word| word.starts_with("conn=")).unwrap();
    let timeout = log.lines().find(|line| line.contains(connection) && line.contains(" - T"));
    assert_eq!(timeout, None);
}

#[test]
fn other_clients_keep_a_shared_connection_after_a_client_stops_paging_and_leaves() {
    the_others_keep_the_shared_connection("unfinished-leaves", |reader| {
        pool::unbind(reader);
        None
    });
}

#[test]
fn other_clients_keep_a_shared_connection_after_a_client_stops_paging_and_stays() {
    the_others_keep_the_shared_connection("unfinished-stays", Some);
}

/// If the proxy continued the paged search on another connection, 389 DS would end it with success before its last
/// entry.
#[test]
fn an_anonymous_client_that_loses_its_connection_between_two_pages_is_disconnected() {
    let server = DirectoryServer389::shared();
    let base = add_list(server, "unfinished-shortage");
    let other = server.add_user("unfinished-shortage", "right");
    let policy = "maxConnections: 1, connectTimeoutSeconds: 60";
    let proxy = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", policy).start();
    let search = request::search(&base, Scope::One, &request::present("objectClass"), &["ou"], 0);
    let mut reader = proxy.endpoint().connect();
    let mut cookie = Vec::new();
    assert_eq!(pool::page(&mut reader, &search, 1, &mut cookie, &[]).end, SUCCESS);

    pool::unbind(crowd::log_in(&proxy.endpoint(), &other, "right"));
    let next = pool::page(&mut reader, &search, 1, &mut cookie, &[]);
    assert!(matches!(next.end, End::Closed), "{:?} with {} entries", next.end, next.entries);
}
