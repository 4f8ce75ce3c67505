//! What a connection is allowed to do is decided by its last bind, however that was answered.

use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

/// RFC 4511 section 4.2.1: a failed bind leaves the connection anonymous. If the proxy simply answered from its cache,
/// the upstream connection would keep its previous identity.
#[test]
fn a_bind_rejected_by_the_proxy_makes_the_connection_anonymous() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("identity", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "stale"), 49);
    let mut connection = proxy.endpoint().connect();
    for _ in 0..3 {
        assert_eq!(connection.bind(&dn, "right"), 0);
        assert_eq!(connection.who_am_i(), format!("dn:{dn}"));
        let before = slapd.binds(&dn);
        assert_eq!(connection.bind(&dn, "stale"), 49);
        assert_eq!(slapd.binds(&dn), before, "answered from the cache");
        assert_eq!(connection.who_am_i(), "");
    }
}

/// A session never inherits the identity of an earlier session on the same pooled upstream connection.
#[test]
fn a_new_session_is_anonymous_on_a_reused_upstream_connection() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", "maxConnections: 1").start();
    let dn = slapd.add_user("inherited", "right");
    for _ in 0..3 {
        let mut connection = proxy.endpoint().connect();
        assert_eq!(connection.who_am_i(), "");
        assert_eq!(connection.bind(&dn, "right"), 0);
        assert_eq!(connection.who_am_i(), format!("dn:{dn}"));
        connection.send(&request::message(99, &request::unbind()));
        assert!(connection.frames_to_end().is_empty());
    }
}

/// If a failed login is the first request on a directory connection, that connection may still have the identity of the
/// proxy's client certificate.
#[test]
fn with_a_client_certificate_the_proxy_binds_anonymously_before_reusing_a_connection_whose_login_failed() {
    let slapd = Slapd::start(&Settings { demands_certificates: true, ..Settings::default() });
    let dn = slapd.add_user("mistypes", "right");
    let upstream = Endpoint { identity: Some(slapd.authority().client("proxy", "bindproxy")), ..slapd.ldaps() };
    let policy = "maxConnections: 1, connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 60}";
    let proxy = Configuration::in_front_of(&upstream).section("upstreamPolicy", policy).argument("--workers=1").start();
    wait::until_true("the first health check", PATIENCE, || slapd.logged("SRCH attr=contextCSN") > 0);
    let mut refused = proxy.endpoint().connect();
    assert_eq!(refused.bind(&dn, "wrong"), 49);
    assert_eq!(proxy.endpoint().connect().who_am_i(), "");
    let requests = || {
        let log = slapd.log();
        let login = log.lines().find(|line| line.contains(&format!("BIND dn=\"{dn}\"")))?;
        let connection = format!("{} op=", login.split(' ').find(|word| word.starts_with("conn="))?);
        let requests = log.lines().filter_map(|line| Some(line.split_once(&connection)?.1.to_owned()));
        let requests: Vec<_> = requests.filter(|it| it.contains("method=") || it.contains("WHOAMI")).collect();
        (requests.len() >= 3).then_some(requests)
    };
    wait::until_true("the log", PATIENCE, || requests().is_some());
    let requests = requests().unwrap();
    assert_eq!(requests[0], format!("0 BIND dn=\"{dn}\" method=128"), "{requests:?}");
    assert!(requests[1].contains("BIND dn=\"\"") && requests[2].contains("WHOAMI"), "{requests:?}");
    assert_eq!(refused.who_am_i(), "");
}

#[test]
fn an_anonymous_bind_ends_an_identity() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("reset", "right");
    let mut connection = proxy.endpoint().connect();
    assert_eq!(connection.bind(&dn, "right"), 0);
    assert_eq!(connection.bind("", ""), 0);
    assert_eq!(connection.who_am_i(), "");
}

/// Requests that are pipelined behind a bind run with the identity that results from that bind, even if the bind is
/// answered from the cache.
#[test]
fn requests_pipelined_after_a_bind_wait_for_its_answer() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("pipelined", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "stale"), 49);
    let who = request::extended(request::WHO_AM_I, None);
    let mut connection = proxy.endpoint().connect();
    for round in 0..5 {
        let first = 1 + round * 4;
        let mut burst = request::message(first, &request::bind(&dn, "right"));
        burst.extend(request::message(first + 1, &who));
        burst.extend(request::message(first + 2, &request::bind(&dn, "stale")));
        burst.extend(request::message(first + 3, &who));
        connection.send(&burst);
        let answers: Vec<_> = (0..4).map(|_| connection.frame()).collect();
        let ids: Vec<u32> = answers.iter().map(bindproxy_tests::ldap::Frame::message_id).collect();
        assert_eq!(ids, [first, first + 1, first + 2, first + 3]);
        assert_eq!((answers[0].code(), answers[2].code()), (0, 49));
        assert_eq!(answers[1].extended_value(), Some(format!("dn:{dn}").as_bytes()));
        assert!(answers[3].extended_value().is_none_or(<[u8]>::is_empty), "{:?}", answers[3]);
    }
}

/// What apache and FreeRADIUS do: search as one identity, bind as the user on the same connection,
/// and go on.
#[test]
fn one_connection_can_alternate_between_searches_and_user_binds() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let service = slapd.add_user("service", "service");
    let dn = slapd.add_user("customer", "right");
    let mut connection = proxy.endpoint().connect();
    for password in ["right", "stale", "right", "stale", "stale"] {
        assert_eq!(connection.bind(&service, "service"), 0);
        let search = request::search(PEOPLE, Scope::One, &request::equals("uid", "customer"), &["uid"], 0);
        let found = connection.call(&search);
        assert_eq!(found.len(), 2, "one entry and the result: {found:?}");
        assert_eq!(connection.bind(&dn, password), if password == "right" { 0 } else { 49 });
    }
    assert_eq!(slapd.binds(&dn), 3, "two logins and one failure");
}

/// RFC 4511 section 4.2.1: a server may answer outstanding operations before a bind, or drop them.
/// The proxy gives them a second for their answers.
#[test]
fn operations_outstanding_before_a_bind_are_answered() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("outstanding", "right");
    let search = request::search(SUFFIX, Scope::Subtree, &request::equals("uid", "outstanding"), &["uid"], 0);
    let mut connection = proxy.endpoint().connect();
    for _ in 0..10 {
        let (first, second) = (connection.next_id(), connection.next_id());
        let mut burst = request::message(first, &search);
        burst.extend(request::message(second, &request::bind(&dn, "right")));
        let watch = Stopwatch::start();
        connection.send(&burst);
        let ids = std::iter::repeat_with(|| connection.frame().message_id());
        let before_bind: Vec<u32> = ids.take_while(|&id| id != second).collect();
        assert!(before_bind == [first, first] || watch.has_reached(Duration::from_secs(1)), "{before_bind:?}");
    }
}

/// slapd keeps the text of a failed SASL bind with the connection and adds it to later answers.
#[test]
fn the_text_of_a_failed_sasl_bind_reaches_no_other_client() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", "maxConnections: 1").start();
    slapd.add_user("told", "right");
    let wrong = request::bind_sasl("PLAIN", Some(b"\0told\0wrong"));
    let later = request::bind_sasl("PLAIN", None);
    let expected = slapd.endpoint().connect().ask(&later);
    let mut first = proxy.endpoint().connect();
    assert_eq!(first.ask(&wrong).code(), 49);
    drop(first);
    assert_eq!(proxy.endpoint().connect().ask(&later), expected);
}

/// slapd forgets a login in clear text when TLS starts.
#[test]
fn start_tls_ends_a_login() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("before-tls", "right");
    for secured in [slapd.start_tls(), proxy.start_tls()] {
        let clear = Endpoint::tcp(secured.socket_address());
        let mut client = clear.connect();
        assert_eq!(client.bind(&dn, "right"), 0);
        assert_eq!(client.ask(&request::extended(request::START_TLS, None)).code(), 0);
        assert_eq!(client.upgrade(&secured).unwrap().who_am_i(), "");
    }
}

/// An abandon normally has no answer, but between two SASL steps slapd answers it with message ID 0. That ends neither
/// the connection nor the exchange.
#[test]
fn an_abandon_inside_a_sasl_exchange_ends_neither_the_exchange_nor_the_connection() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    slapd.add_user("abandons", "right");
    let mut connection = proxy.endpoint().connect();
    assert_eq!(connection.ask(&request::bind_sasl("PLAIN", None)).code(), 14);
    let mut burst = request::message(7, &request::search("", Scope::Base, &request::present("objectClass"), &[], 0));
    burst.extend(request::message(8, &request::abandon(7)));
    burst.extend(request::message(9, &request::bind_sasl("PLAIN", Some(b"\0abandons\0right"))));
    connection.send(&burst);
    let bind = std::iter::repeat_with(|| connection.frame()).find(|answer| answer.message_id() == 9);
    assert_eq!(bind.map(|answer| answer.code()), Some(0));
}
