//! The right password does not overtake guesses that are not counted yet, except at a listener in shadow mode.

use bindproxy_tests::front::Front;
use bindproxy_tests::guessing::{
    ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start, with_soft_lockout,
};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, request};

/// Opens a connection from the attacker's address for each password, and then sends all binds without waiting for an
/// answer.
pub(super) fn send_at_once(proxy: &Proxy, dn: &str, passwords: &[String]) -> Vec<Connection> {
    let accepted = || proxy.metric("bindproxy_connections_accepted_total", &[]);
    let before = accepted();
    let mut clients: Vec<_> = passwords.iter().map(|_| proxy.endpoint().connect_from(ATTACKER)).collect();
    wait::until_true("the connections", PATIENCE, || accepted() >= before + clients.len() as f64);
    // Wait until the proxy has started all sessions. A session that starts late would read its bind ahead of the
    // sessions that are already waiting for theirs, which would change the order.
    wait::until_true("the sessions to start", PATIENCE, || proxy.process().is_asleep());
    for (client, password) in clients.iter_mut().zip(passwords) {
        client.send(&request::message(1, &request::bind(dn, password)));
    }
    clients
}

pub(super) fn guesses_and_the_right_password(guesses: usize) -> Vec<String> {
    (0..guesses).map(|number| format!("guess-{number}")).chain([RIGHT.to_owned()]).collect()
}

#[test]
fn the_correct_password_sent_last_of_600_concurrent_binds_does_not_log_in() {
    let site = Site::start(&Settings::default());
    // The connections are spread evenly, so the worker that gets the right password has some 300 guesses before it.
    let proxy = start(&site.soft_lockout("").argument("--workers=2"));
    let dn = site.add_known_account("alice", &proxy.endpoint());
    let mut clients = send_at_once(&proxy, &dn, &guesses_and_the_right_password(599));
    assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0, "the owner, meanwhile");
    for (number, client) in clients.iter_mut().enumerate() {
        assert_eq!(client.frame().code(), 49, "bind {number}");
    }
    assert_eq!(site.slapd.binds(&dn) - site.slapd.refused_binds(&dn), 2, "the owner's two logins");
    assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &dn);
}

#[test]
fn a_listener_in_shadow_mode_neither_delays_binds_nor_blocks_sources() {
    let site = Site::start(&Settings::default());
    let held = Hold::new(|request| request.login().is_some_and(|(_, password)| password.starts_with("guess")));
    let directory = Front::before(site.slapd.endpoint(), held.clone());
    let address = ports::free_address();
    let listener = format!("name: trial, address: '{address}', cacheMode: Shadow");
    let proxy = start(&with_soft_lockout(&directory.endpoint(), "").listener(&listener).argument("--workers=1"));
    let front = proxy.endpoint();
    let shadow = Endpoint::tcp(address);
    let [dn, colleague] = ["alice", "bob"].map(|user| site.add_known_account(user, &front));

    let mut clients = send_at_once(&proxy, &dn, &guesses_and_the_right_password(4));
    held.wait_for(1);
    // Once the only worker thread has answered a later bind, it has seen all five earlier ones.
    assert_eq!(login_from(ATTACKER, &front, &colleague, RIGHT), 0);
    assert_eq!(login_from(ATTACKER, &shadow, &dn, RIGHT), 0, "while the guesses are not counted");
    assert_eq!(site.slapd.binds(&dn), 2, "the right password still waits at the other listener");
    held.release();
    let codes: Vec<u32> = clients.iter_mut().map(|client| client.frame().code()).collect();
    assert_eq!(codes, [49, 49, 49, 49, 0]);

    guess(&front, &dn, 4..GUESSES);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);
    assert_eq!(login_from(ATTACKER, &shadow, &dn, RIGHT), 0, "while the address is stopped");
}
