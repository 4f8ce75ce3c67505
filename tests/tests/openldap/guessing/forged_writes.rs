//! An attacker gains nothing from a write that only seems to succeed. The same holds for a real unlock, because the
//! proxy cannot tell the two apart.

use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, PEOPLE, Settings, Slapd};
use bindproxy_tests::{crowd, front};

use crate::every_directory::pasted_names::run;
use crate::transaction::Transaction;

/// An address book, to which the colleague may write.
const BOOK: &str = "ou=book,ou=people,dc=example,dc=org";

/// A function that writes to the entry of the given user, or only appears to the proxy to do so.
type Write = fn(&Slapd, &Endpoint, &str);

fn unlock(user: &str) -> Vec<u8> {
    request::modify(&Slapd::dn(user), &[(Change::Replace, "pwdAccountLockedTime", &[])])
}

fn under_the_id_of_an_abandoned_search(front: &Endpoint, write: &[u8]) {
    let search = request::search("", Scope::Base, &request::present("objectClass"), &["1.1"], 0);
    let mut client = front.connect();
    // slapd may stop an abandoned search before it has answered, so try a few times.
    for id in (1..20).step_by(2) {
        client.send(&request::message(id, &search));
        std::thread::yield_now();
        client.send(&[request::message(id + 1, &request::abandon(id)), request::message(id, write)].concat());
    }
    client.send(&request::message(100, &search));
    while client.frame().message_id() != 100 {}
}

fn in_a_transaction_that_a_bind_discards(slapd: &Slapd, front: &Endpoint, user: &str) {
    let colleague = Slapd::dn("colleague");
    let mut discarded = Transaction::start(crowd::log_in(front, &colleague, RIGHT));
    discarded.write(slapd, &unlock(user));
    assert_eq!(discarded.client.bind(&colleague, RIGHT), 0);
    let mut committed = Transaction::start(discarded.client);
    committed.write(slapd, &request::modify(BOOK, &[(Change::Replace, "description", &[b"mine"])]));
    committed.end(true);
}

fn by_a_rename_in_an_address_book(_: &Slapd, front: &Endpoint, user: &str) {
    let mut colleague = crowd::log_in(front, &Slapd::dn("colleague"), RIGHT);
    front::add(&mut colleague, &format!("uid=card,{BOOK}"), &[("objectClass", "account")]);
    assert_eq!(colleague.ask(&request::modify_dn(&format!("uid=card;{BOOK}"), &format!("uid={user}"))).code(), 0);
    assert_eq!(colleague.ask(&request::delete(&format!("uid={user},{BOOK}"))).code(), 0);
}

const WRITES: [(&str, Write); 5] = [
    ("unlock", |_, front, user| under_the_id_of_an_abandoned_search(front, &unlock(user))),
    ("password", |_, front, user| {
        under_the_id_of_an_abandoned_search(front, &request::replace_password(&Slapd::dn(user), "his"));
    }),
    ("transaction", in_a_transaction_that_a_bind_discards),
    ("rename", by_a_rename_in_an_address_book),
    ("real", |_, front, user| assert_eq!(crowd::log_in(front, ADMIN, ADMIN_PASSWORD).ask(&unlock(user)).code(), 0)),
];

/// Starts a site at which the service account cannot see the accounts whose names begin with `hidden`.
fn site() -> Site {
    let access = vec![
        format!("to dn.subtree={BOOK} by users write"),
        format!("to dn.regex=^uid=hidden[^,]*,{PEOPLE}$ by anonymous auth by * none"),
        "to * by * read".to_owned(),
    ];
    let site = Site::start(&Settings { access, ..Settings::default() });
    front::add(&mut site.slapd.admin(), BOOK, &[("objectClass", "organizationalUnit")]);
    site.add_account("colleague");
    site
}

/// Sends guesses, and calls `write` after every two. If a write reset the proxy's guess count, the count would never
/// reach the point at which the directory would have locked the account.
fn guess_and_write(slapd: &Slapd, front: &Endpoint, user: &str, guesses: usize, write: Write) {
    for first in (0..guesses).step_by(2) {
        guess(front, &Slapd::dn(user), first..first + 2);
        write(slapd, front, user);
    }
}

#[test]
fn an_attacker_cannot_reset_the_guess_count_or_get_unblocked_by_sending_ldap_writes() {
    let site = site();
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let mut guessed = Vec::new();
    for (user, write) in WRITES {
        let dn = site.add_known_account(user, &front);
        guess_and_write(&site.slapd, &front, user, 40, write);
        if login_from(ATTACKER, &front, &dn, RIGHT) == 0 {
            guessed.push(user);
        }
        assert_eq!(login_from(USER, &front, &dn, RIGHT), 0, "{user}");
    }
    assert!(guessed.is_empty(), "the guesser has logged in as {guessed:?}");
}

#[test]
fn after_an_unlock_a_source_stays_blocked_until_a_flush() {
    let site = site();
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    guess(&front, &dn, 0..GUESSES);
    assert_eq!(crowd::log_in(&front, ADMIN, ADMIN_PASSWORD).ask(&unlock("alice")).code(), 0);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);
    assert!(run(&proxy, &["explain", &dn]).contains("Flush after an unlock"));
    run(&proxy, &["flush", &dn]);
    assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 0);
}

#[test]
fn an_unreadable_account_gets_another_login_attempt_after_a_flush_but_not_after_an_ldap_write() {
    let site = site();
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("hidden", &front);
    guess_and_write(&site.slapd, &front, "hidden", 20, by_a_rename_in_an_address_book);
    assert!(site.slapd.refused_binds(&dn) <= 3 && !site.slapd.locked(&dn), "{}", site.slapd.refused_binds(&dn));

    assert_eq!(login_from([127, 0, 0, 9].into(), &front, &dn, "takes the last attempt"), 49);
    let reset = request::replace_password(&dn, "new");
    assert_eq!(crowd::log_in(&front, ADMIN, ADMIN_PASSWORD).ask(&reset).code(), 0);
    assert_eq!(login_from(USER, &front, &dn, "new"), 49, "the proxy cannot see the reset");
    let explained = run(&proxy, &["explain", &dn]);
    assert!(explained.contains("(flush), even after an unlock or a password reset"), "{explained}");
    run(&proxy, &["flush", &dn]);
    assert_eq!(login_from(USER, &front, &dn, "new"), 0);
}
